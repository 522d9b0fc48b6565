//! Wraps text between words.

/// Joins words into a first line of at most `first` characters, and further lines of at most `rest`
/// characters. A longer word gets a line of its own. The result has at least one line.
pub fn wrap_words(words: impl IntoIterator<Item = impl AsRef<str>>, first: usize, rest: usize) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in words {
        let word = word.as_ref();
        let limit = if lines.is_empty() { first } else { rest };
        if !line.is_empty() && line.chars().count() + 1 + word.chars().count() > limit {
            lines.push(std::mem::take(&mut line));
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(word);
    }
    lines.push(line);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_filled_up_to_their_limits() {
        assert_eq!(wrap_words("a b cc dd overlong e".split(' '), 3, 5), ["a b", "cc dd", "overlong", "e"]);
        assert_eq!(wrap_words([""; 0], 3, 5), [""]);
    }
}
