//! Turns an event that happened into a pattern that also matches its repetitions.
//!
//! Repetitions differ in numbers, hashes, times and random names. The rules are heuristics that know
//! no particular system. A pattern always matches the event from which it was made.

use crate::event::{Event, FileOperation, Operation};

/// The number of constant words that identify a log message.
const WORDS_MAX: usize = 10;
const DATE_WORDS: [&str; 19] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec", "Mon", "Tue", "Wed", "Thu",
    "Fri", "Sat", "Sun",
];

impl Event {
    /// Returns the pattern of an event that happened. Returns `None` for a log line that has no
    /// constant word or that continues another line.
    pub fn generalized(&self) -> Option<Event> {
        let general = |file: &FileOperation| {
            // The first write to a file is a different step from the later ones.
            let previous = if file.operation == Operation::Write { file.previous } else { None };
            FileOperation::new(file.operation, path_pattern(&file.path), previous)
        };

        Some(match self {
            Event::Before(file) => Event::Before(general(file)),
            Event::After(file) => Event::After(general(file)),
            Event::Log(line) => Event::Log(line_pattern(line)?),
            Event::LeaderChange => Event::LeaderChange,
        })
    }
}

/// Splits text into words, each with the separator that follows it. Either part can be empty.
fn words(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let is_separator = |letter: char| !letter.is_alphanumeric();
    text.split_inclusive(is_separator).map(move |piece| piece.split_at(piece.trim_end_matches(is_separator).len()))
}

fn is_hexadecimal(word: &str) -> bool {
    !word.is_empty() && word != "db" && word.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn has_digit(word: &str) -> bool {
    word.contains(|letter: char| letter.is_ascii_digit())
}

/// Returns whether upper and lower case alternate more often than they do in a camel-case name.
fn has_random_case(word: &str) -> bool {
    let capitals = word.bytes().skip(1).filter(u8::is_ascii_uppercase).count();
    word.len() >= 6 && capitals * 4 > word.len() && word.bytes().any(|byte| byte.is_ascii_lowercase())
}

fn path_pattern(path: &str) -> String {
    let mut pattern = String::new();
    for (word, separator) in words(path) {
        let stem = word.trim_end_matches(|letter: char| letter.is_ascii_digit());
        let is_numbered_name = stem.len() >= 3 && stem.bytes().all(|byte| byte.is_ascii_lowercase());

        if word.starts_with("tmp") && word.len() > 3 {
            pattern += "tmp*";
        } else if is_numbered_name && stem != word && !is_hexadecimal(stem) {
            pattern += &format!("{stem}*");
        } else if has_digit(word) || is_hexadecimal(word) || has_random_case(word) {
            pattern += "*";
        } else {
            pattern += word;
        }
        pattern += &glob::Pattern::escape(separator);
    }
    pattern
}

fn line_pattern(line: &str) -> Option<String> {
    if line.starts_with(['\t']) || line.starts_with("  ") {
        return None;
    }

    // A phrase is a run of constant words that only single spaces separate.
    let mut pattern = String::new();
    let mut count = 0;
    let mut continues_phrase = false;
    for (word, separator) in words(line) {
        let is_constant = !word.is_empty() && !has_digit(word) && !has_random_case(word) && !DATE_WORDS.contains(&word);
        if is_constant && count < WORDS_MAX {
            if count > 0 {
                pattern += if continues_phrase { " " } else { ".*" };
            }
            pattern += word;
            count += 1;
        }
        continues_phrase = is_constant && separator == " ";
    }
    (count > 0).then_some(pattern)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn variable_parts_become_wildcards() {
        for (path, expected) in [
            ("version-2/log.1000000a1", "version-*/log.*"),
            ("version-2/log.ff", "version-*/log.*"),
            ("member/snap/db", "member/snap/db"),
            ("currentEpoch.tmp", "currentEpoch.tmp"),
            ("segment12/tmpxyzzy", "segment*/tmp*"),
            ("state.xKqWrt", "state.*"),
        ] {
            assert_eq!(path_pattern(path), expected);
        }

        for (line, expected) in [
            ("voted for 10.0.0.2 in term 7", Some("voted for.*in term")),
            ("7:M 29 Dec 2026 04:00:01.1 * Ready to accept", Some("M.*Ready to accept")),
            ("\tat org.example.Main.run", None),
            ("12 34", None),
        ] {
            assert_eq!(line_pattern(line).as_deref(), expected);
        }
    }

    proptest! {
        #[test]
        fn a_pattern_matches_its_own_event(path in r"[a-zA-F0-9*?\[\]é_-]{1,9}(/[a-z0-9*]{1,5}\.?){0,2}", line in r"\PC{0,40}") {
            for event in [Event::Before(FileOperation::new(Operation::Write, path, None)), Event::Log(line)] {
                let Some(pattern) = event.generalized() else { continue };
                prop_assert!(pattern.matcher().unwrap().matches(&event, None), "{pattern}");
            }
        }
    }
}
