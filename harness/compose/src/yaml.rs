//! Writes YAML for people to edit: with comments, and with short collections on one line.

use std::collections::{BTreeMap, BTreeSet};

const WIDTH: usize = 100;

/// The entries of one map. The methods append to `text`.
pub(crate) struct Block<'a> {
    pub(crate) text: &'a mut String,
    pub(crate) indent: usize,
}

impl Block<'_> {
    pub(crate) fn line(&mut self, line: &str) {
        self.text.extend([&" ".repeat(self.indent), line, "\n"]);
    }

    pub(crate) fn comment(&mut self, comment: &str) {
        let mut line = "#".to_owned();
        for word in comment.split(|letter| letter == ' ' || needs_escape(letter)) {
            if self.indent + line.len() + word.len() >= WIDTH && line.len() > 1 {
                self.line(&line);
                "#  ".clone_into(&mut line);
            }
            line.extend([" ", word]);
        }
        self.line(&line);
    }

    pub(crate) fn optional(&mut self, key: &str, value: Option<&str>) {
        if let Some(value) = value {
            self.line(&format!("{key}: {}", scalar(value)));
        }
    }

    pub(crate) fn list<'a>(&mut self, key: &str, items: impl IntoIterator<Item = &'a String>) {
        let items: Vec<String> = items.into_iter().map(|item| scalar(item)).collect();
        let line = format!("{key}: [{}]", items.join(", "));
        if self.indent + line.len() <= WIDTH {
            self.line(&line);
        } else {
            self.line(&format!("{key}:"));
            for item in &items {
                self.line(&format!("  - {item}"));
            }
        }
    }

    /// Writes a set unless it is empty.
    pub(crate) fn set(&mut self, key: &str, items: &BTreeSet<String>) {
        if !items.is_empty() {
            self.list(key, items);
        }
    }

    /// Writes a map unless it is empty.
    pub(crate) fn map(&mut self, key: &str, entries: &BTreeMap<String, String>) {
        if !entries.is_empty() {
            self.line(&format!("{key}:"));
            for (name, value) in entries {
                self.line(&format!("  {}: {}", scalar(name), scalar(value)));
            }
        }
    }
}

/// Quotes a text, unless it is certainly a string in every position and version of YAML.
pub(crate) fn scalar(text: &str) -> String {
    const WORDS: [&str; 12] = ["true", "false", "yes", "no", "y", "n", "on", "off", "null", "inf", "infinity", "nan"];
    let stem = text.trim_start_matches(['-', '.']);
    let is_plain = stem.starts_with(|letter: char| letter.is_ascii_alphabetic() || letter == '/')
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./=:@".contains(letter))
        && !text.ends_with(':')
        && !WORDS.contains(&stem.to_ascii_lowercase().as_str());
    if is_plain {
        return text.to_owned();
    }

    // A JSON string is valid YAML, except for a few characters that JSON does not escape.
    let escape = |letter| if needs_escape(letter) { format!("\\u{:04x}", u32::from(letter)) } else { letter.into() };
    serde_json::Value::from(text).to_string().chars().map(escape).collect()
}

fn needs_escape(letter: char) -> bool {
    letter.is_control() || matches!(letter, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')
}
