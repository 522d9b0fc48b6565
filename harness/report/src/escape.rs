//! Makes text safe to print.
//!
//! Messages quote histories, campaign files and node logs. Such text could move the cursor of a
//! terminal, or contain a workflow command that GitHub Actions would execute. Hearsay's own text
//! has no colors or other control sequences, so complete messages are escaped when they are
//! printed.

use std::fmt::Write;

/// Escapes control characters other than newline, and disarms GitHub workflow commands.
///
/// The runner recognizes `::` at the start of a line, after any white space, and `##[` anywhere.
pub fn text(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    let mut only_blanks_so_far = true;
    for (at, c) in text.char_indices() {
        let starts_command = only_blanks_so_far && text[at..].starts_with("::");
        if starts_command || c == '[' && escaped.ends_with("##") {
            escaped.push('\\');
        }
        match c {
            '\t' | '\r' => escaped.extend(c.escape_default()),
            _ if !is_unsafe(c) => escaped.push(c),
            _ if c.is_ascii() => write!(escaped, "\\x{:02x}", u32::from(c)).expect("writing to a String cannot fail"),
            _ => escaped.extend(c.escape_unicode()),
        }
        only_blanks_so_far = c == '\n' || only_blanks_so_far && c.is_whitespace();
    }
    escaped
}

/// Escapes the same characters in one line of JSON, without changing the value that it encodes.
///
/// In compact JSON, all of them can occur only inside strings, where `\uXXXX` is valid.
pub fn json(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for c in json.chars() {
        if is_unsafe(c) || c == '[' && escaped.ends_with("##") {
            write!(escaped, "\\u{:04x}", u32::from(c)).expect("writing to a String cannot fail");
        } else {
            escaped.push(c);
        }
    }
    escaped
}

/// Whether `c` is a control character, a Unicode line separator, or reorders the text around it.
fn is_unsafe(c: char) -> bool {
    c != '\n' && (c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_text_is_unchanged() {
        let ordinary = "n1 → n2: größe [1, 2] at [::1]:7000, std::io # x ## y\n\n  C:\\dir\n";
        assert_eq!(text(ordinary), ordinary);
    }

    #[test]
    fn control_characters_become_visible() {
        assert_eq!(text("\x1b[2Ja\rb\tc\0\x7f\u{9b}\u{202e}\n"), "\\x1b[2Ja\\rb\\tc\\x00\\x7f\\u{9b}\\u{202e}\n");
    }

    #[test]
    fn workflow_commands_are_disarmed() {
        for (command, disarmed) in [
            ("::error::x", "\\::error::x"),
            ("a\n \u{a0} ::add-mask::x\n::y", "a\n \u{a0} \\::add-mask::x\n\\::y"),
            ("a\r::error::x", "a\\r::error::x"),
            ("log: ###[error]x", "log: ###\\[error]x"),
        ] {
            assert_eq!(text(command), disarmed);
            assert_eq!(text(disarmed), disarmed, "escaping twice changes nothing");
        }
    }

    #[test]
    fn json_keeps_its_value() {
        let value = serde_json::json!({"##": ["##[error]\x1b\x7f\u{9b}\u{2028}\n::error::x"]});
        let escaped = json(&value.to_string());
        assert!(!escaped.contains("##[") && escaped.chars().all(|c| c.is_ascii_graphic()), "{escaped}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&escaped).unwrap(), value);
    }
}
