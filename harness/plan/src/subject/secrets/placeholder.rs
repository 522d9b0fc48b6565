//! The placeholders that stand for secrets.

use super::Secret;

/// The start of the name of a secret's placeholder.
pub(in crate::subject) const PLACEHOLDER_PREFIX: &str = "secret.";
/// The name of the placeholder for a `{` in `files`, where `{brace}` is ordinary text.
pub(in crate::subject) const LITERAL_BRACE: &str = "literal.brace";

pub(in crate::subject) fn placeholder_for(id: &str) -> String {
    format!("{{{PLACEHOLDER_PREFIX}{id}}}")
}

/// Returns the name of the secret for the name of a placeholder.
pub(in crate::subject) fn id_in(name: &str) -> Option<&str> {
    name.strip_prefix(PLACEHOLDER_PREFIX).map(|id| id.strip_suffix("...").unwrap_or(id))
}

pub(in crate::subject) fn numbered(stem: &str, number: usize) -> String {
    if number == 1 { stem.to_owned() } else { format!("{stem}_{number}") }
}

/// Returns the value of a secret parameter as a replay command shows it, with the placeholder of the secret `id`.
pub(crate) fn conceal_parameter(id: &str, value: &str) -> String {
    let mut number = 0;
    replace_literal_parts(value, |_, _| {
        number += 1;
        placeholder_for(&numbered(id, number))
    })
}

/// Replaces the text between the placeholders of a secret value, except for separators, ports and switches.
/// `replace` receives the index of each such part.
pub(in crate::subject) fn replace_literal_parts(value: &str, mut replace: impl FnMut(usize, &str) -> String) -> String {
    let mut result = String::new();
    for (index, (part, is_placeholder)) in split_at_placeholders(value).into_iter().enumerate() {
        let is_separator = part != value && part.len() <= ":65535".len() && !part.contains(char::is_alphabetic);
        if is_placeholder || is_separator || Secret(part.to_owned()).is_switch() {
            result += part;
        } else {
            result += &replace(index, part);
        }
    }
    result
}

/// Splits a text into parts, each with whether it has the form of a placeholder. `${name}` does not, because it is a
/// shell variable.
pub(in crate::subject) fn split_at_placeholders(text: &str) -> Vec<(&str, bool)> {
    let is_in_name = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || "_-.".contains(letter);
    let mut parts = Vec::new();
    let mut copied = 0;
    for (open, _) in text.match_indices('{').filter(|(open, _)| !text[..*open].ends_with('$')) {
        let rest = &text[open + 1..];
        let length = rest.find(|letter| !is_in_name(letter)).unwrap_or(rest.len());
        if length > 0 && rest[length..].starts_with('}') {
            let end = open + length + 2;
            parts.extend([(&text[copied..open], false), (&text[open..end], true)]);
            copied = end;
        }
    }
    parts.push((&text[copied..], false));
    parts.retain(|(part, _)| !part.is_empty());
    parts
}
