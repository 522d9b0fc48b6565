//! Formats times, values and lists for explanations.

pub(crate) use hearsay_support::counted;

/// Formats a time such as `12.301 s`.
pub(crate) fn format_seconds(nanoseconds: u64) -> String {
    format!("{}.{:03} s", nanoseconds / 1_000_000_000, nanoseconds / 1_000_000 % 1_000)
}

/// Formats a value as a number or `null`.
pub(crate) fn format_value(value: Option<u64>) -> String {
    value.map_or_else(|| "null".to_owned(), |value| value.to_string())
}

/// Joins items as `n1`, `n1 and n2` or `n1, n2 and n3`.
pub(crate) fn listed<S: AsRef<str>>(items: &[S]) -> String {
    match items {
        [] => "none".to_owned(),
        [only] => only.as_ref().to_owned(),
        [first @ .., last] => {
            let first: Vec<&str> = first.iter().map(AsRef::as_ref).collect();
            format!("{} and {}", first.join(", "), last.as_ref())
        }
    }
}

/// Returns the text with its first letter in upper case.
pub(crate) fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

/// Times of at least this many nanoseconds (about three years) are treated as Unix times.
pub(crate) const UNIX_TIME_MIN: u64 = 100_000_000_000_000_000;

/// Quotes an argument for a shell if that is necessary.
pub(crate) fn shell_quoted(text: &str) -> String {
    if text.chars().all(|letter| letter.is_alphanumeric() || "=,._-/@+:".contains(letter)) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
