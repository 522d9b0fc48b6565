//! Formats times, values and lists for explanations.

use hearsay_support::durations::timestamp;
pub use hearsay_support::shell_quoted;

pub use hearsay_support::counted;

/// Formats a time such as `12.301 s`.
pub fn format_seconds(nanoseconds: u64) -> String {
    timestamp(nanoseconds, 3) + " s"
}

/// Formats a value as a number or `null`.
pub fn format_value(value: Option<u64>) -> String {
    value.map_or_else(|| "null".to_owned(), |value| value.to_string())
}

/// Joins items as `n1`, `n1 and n2` or `n1, n2 and n3`.
pub fn listed<S: AsRef<str>>(items: &[S]) -> String {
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
pub fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

/// Times of at least this many nanoseconds (about three years) are treated as Unix times.
pub const UNIX_TIME_MIN: u64 = 100_000_000_000_000_000;
