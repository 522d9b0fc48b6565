//! Quotes the arguments of the commands that messages suggest.

/// Returns `text` as one argument for a shell. `NAME=VALUE` and lists with commas need no quotes.
pub fn shell_quoted(text: &str) -> String {
    // No argument can contain a NUL character.
    let quote = |text: &str| shlex::try_quote(&text.replace('\0', "")).unwrap_or_default().into_owned();
    let is_plain = !text.is_empty() && text.split(['=', ',']).all(|part| part.is_empty() || quote(part) == part);
    if is_plain { text.to_owned() } else { quote(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_stays_one_argument() {
        for plain in ["store/a-1/plan.yaml", "order=file,time"] {
            assert_eq!(shell_quoted(plain), plain);
        }
        for text in ["", "my store/it's", "a=$(b)", "{a,b}", "~"] {
            assert_ne!(shell_quoted(text), text);
            assert_eq!(shlex::split(&shell_quoted(text)).unwrap(), [text]);
        }
    }
}
