//! The value of a secret, and the ways to remove it from a text.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use serde::Deserialize;

use super::placeholder::split_at_placeholders;

/// Values that switch a feature on or off. They are not secret under any name.
const SWITCHES: [&str; 14] =
    ["", "0", "1", "true", "false", "yes", "no", "on", "off", "none", "null", "enabled", "disabled", "default"];
/// The length from which output is searched for a value that mixes letters, digits or other characters.
const MIXED_CHARS_MIN: usize = 4;
/// The length from which output is searched for any value.
const PLAIN_CHARS_MIN: usize = 6;
/// The length from which even a word or a number does not occur by coincidence.
const UNIQUE_CHARS_MIN: usize = 16;
/// The length from which a piece of Base64 does not occur by coincidence.
const BASE64_CHARS_MIN: usize = 7;

/// A secret. Its `Debug` output is redacted, and it cannot be displayed or serialized.
#[derive(Clone, PartialEq, Eq, Deserialize)]
#[serde(transparent)]
pub struct Secret(pub(in crate::subject) String);

impl Secret {
    /// The text that replaces a secret in output.
    pub const REDACTED: &str = "[redacted]";

    /// Returns the text of the secret.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Returns whether the value is a short word or number, which other data can contain by coincidence.
    pub fn is_plain(&self) -> bool {
        let length = self.0.chars().count();
        let is_word_or_number = self.0.chars().all(char::is_alphabetic) || !self.0.contains(char::is_alphabetic);
        length < PLAIN_CHARS_MIN || (is_word_or_number && length < UNIQUE_CHARS_MIN)
    }

    pub(super) fn is_switch(&self) -> bool {
        SWITCHES.iter().any(|switch| switch.eq_ignore_ascii_case(self.0.trim()))
    }

    /// Returns whether texts are searched for the value. Replacing `db` or `5432` everywhere would
    /// make the output unreadable, and would reveal the value anyway.
    pub(in crate::subject) fn is_distinctive(&self) -> bool {
        let text = self.0.trim();
        let is_mixed = !text.chars().all(char::is_alphabetic) && !text.chars().all(char::is_numeric);
        !self.is_switch() && text.chars().count() >= if is_mixed { MIXED_CHARS_MIN } else { PLAIN_CHARS_MIN }
    }

    /// Returns the ways in which programs commonly print the secret, longest first: as it is, in Base64,
    /// and escaped for C, JSON, SQL, a shell or a URL.
    pub fn spellings(&self) -> Vec<String> {
        let json = serde_json::Value::from(self.expose()).to_string();
        let percent_encode = |byte: u8| match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            true => char::from(byte).to_string(),
            false => format!("%{byte:02X}"),
        };
        let url: String = self.0.bytes().map(percent_encode).collect();
        let escape_unit = |unit: u16| match u8::try_from(unit) {
            Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
            _ => format!("\\u{unit:04x}"),
        };

        let mut all = vec![
            self.0.clone(),
            self.0.trim().to_owned(),
            self.0.replace('\\', "\\\\").replace('"', "\\\""),
            json[1..json.len() - 1].to_owned(),
            self.0.replace('\'', "''"),
            self.0.replace('\'', r"'\''"),
            json[1..json.len() - 1].encode_utf16().map(escape_unit).collect(),
            self.0.as_bytes().escape_ascii().to_string(),
            self.0.replace('\'', r#"'"'"'"#),
            url.replace("%2F", "/"),
            url.replace("%20", "+"),
            url,
        ];
        // A logger may put a prefix before each line of a key.
        all.extend(self.0.lines().map(str::trim).filter(|line| line.len() >= UNIQUE_CHARS_MIN).map(str::to_owned));

        all.extend(in_base64(self.0.as_bytes()));
        all.retain(|spelling| !spelling.is_empty());
        sort_longest_first(&mut all);
        all
    }

    /// Replaces every [spelling](Secret::spellings) of the secret in `text` with `[redacted]`.
    pub fn redact(&self, text: &str) -> String {
        redact(text, &self.spellings())
    }

    /// Replaces the secret in an argument or a setting with `placeholder`. Other placeholders and the names of shell
    /// variables stay, even if they contain the secret.
    pub(crate) fn conceal(&self, text: &str, placeholder: &str) -> String {
        if self.0.contains('{') {
            return replace_outside_variables(text, &self.0, placeholder);
        }
        let conceal = |(part, is_placeholder): (&str, bool)| match is_placeholder {
            true => part.to_owned(),
            false => replace_outside_variables(part, &self.0, placeholder),
        };
        split_at_placeholders(text).into_iter().map(conceal).collect()
    }

    /// Replaces the secret in regular expressions with an escaped `placeholder`.
    pub(crate) fn conceal_in_patterns<'a>(
        &self,
        patterns: impl IntoIterator<Item = &'a mut String>,
        placeholder: &str,
    ) {
        for pattern in patterns {
            let concealed = replace_once(pattern, &self.0, &in_pattern(placeholder));
            // A short secret can coincide with part of the pattern's syntax, or of another placeholder.
            let is_inside_placeholder = concealed.contains(r"\{\{") || concealed.contains(r"\{secret.\{");
            if concealed != *pattern && !is_inside_placeholder && regex::Regex::new(&concealed).is_ok() {
                *pattern = concealed;
            }
        }
    }

    /// Undoes [`Secret::conceal_in_patterns`].
    pub(crate) fn fill_in_patterns<'a>(&self, patterns: impl IntoIterator<Item = &'a mut String>, placeholder: &str) {
        for pattern in patterns {
            *pattern = pattern.replace(&in_pattern(placeholder), &self.0);
        }
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Secret::REDACTED)
    }
}

/// Returns the Base64 characters that depend only on `bytes`, for each position that these can have in a longer text
/// such as the `USER:PASSWORD` of an HTTP header.
fn in_base64(bytes: &[u8]) -> Vec<String> {
    let mut spellings = Vec::new();
    for offset in 0..3 {
        let shifted = [&[0; 2][..offset], bytes].concat();
        let own = (offset * 8).div_ceil(6)..shifted.len() * 8 / 6;
        if own.len() >= BASE64_CHARS_MIN {
            spellings.extend([STANDARD, URL_SAFE].map(|engine| engine.encode(&shifted)[own.clone()].to_owned()));
        }
    }
    spellings
}

pub(super) fn sort_longest_first(spellings: &mut Vec<String>) {
    spellings.sort_by(|a, b| (b.len(), b).cmp(&(a.len(), a)));
    spellings.dedup();
}

pub(super) fn redact(text: &str, spellings: &[String]) -> String {
    let mut text = text.to_owned();
    for spelling in spellings {
        if text.contains(spelling) {
            text = replace_once(&text, spelling, Secret::REDACTED);
        }
    }
    text
}

fn in_pattern(placeholder: &str) -> String {
    placeholder.replace('{', r"\{").replace('}', r"\}")
}

/// Replaces `secret` with `marker`, but not inside a marker, so that a second call changes nothing.
fn replace_once(text: &str, secret: &str, marker: &str) -> String {
    text.split(marker).map(|part| part.replace(secret, marker)).collect::<Vec<_>>().join(marker)
}

/// Replaces `from` with `to`, except after `$` or `${`, where a shell expects the name of a variable.
pub(in crate::subject) fn replace_outside_variables(text: &str, from: &str, to: &str) -> String {
    let is_variable = |start: usize| text[..start].ends_with('$') || text[..start].ends_with("${");
    let mut result = String::new();
    let mut copied = 0;
    for (start, _) in text.match_indices(from).filter(|(start, _)| !is_variable(*start)) {
        result.extend([&text[copied..start], to]);
        copied = start + from.len();
    }
    result + &text[copied..]
}
