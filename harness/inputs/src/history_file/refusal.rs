//! Rejects files whose first bytes show that they are not a history. This runs before format
//! detection, so that the error can be specific.

/// The help line of most messages.
pub(super) const EXPECTED: &str = "help: give a history, such as a run's history.jsonl or Jepsen's history.edn";

/// Returns an error message if text with this beginning cannot be a history. `is_entire_text` means
/// that the beginning is the entire text.
pub(super) fn refusal(beginning: &[u8], is_entire_text: bool) -> Option<String> {
    if beginning.is_empty() && is_entire_text {
        return Some(format!("the file is empty\n{EXPECTED}"));
    }
    if let Some((format_name, command)) = unsupported_archive(beginning) {
        return Some(format!(
            "the file is compressed or archived with {format_name}\nhelp: extract the history with `{command}`"
        ));
    }
    let is_control = |byte: &u8| matches!(byte, 0..=8 | 14..=26 | 28..=31);
    // A power cut can leave NUL bytes after the last record. The importer checks that nothing else
    // follows them.
    let text_end = beginning.iter().rposition(|byte| *byte != 0 && !byte.is_ascii_whitespace());
    if let Some(at) = beginning[..text_end.map_or(beginning.len(), |end| end + 1)].iter().position(is_control) {
        let byte = beginning[at];
        return Some(format!(
            "the file is not text: it has the byte 0x{byte:02x} at offset {at}\n{EXPECTED}, in UTF-8, or in UTF-16 with a byte order mark"
        ));
    }
    let is_blank_or_comment = |line: &[u8]| match line.trim_ascii_start() {
        [] | [b';', ..] | [b'/', b'/', ..] => true,
        [b'#', rest @ ..] => !matches!(rest.first(), Some(b'{' | b'_' | b':' | b'a'..=b'z')),
        _ => false,
    };
    if is_entire_text && beginning.split(|byte| *byte == b'\n').all(is_blank_or_comment) {
        return Some(format!("the file has only blank lines and comments\n{EXPECTED}"));
    }
    None
}

/// Recognizes unsupported compression and archive formats. Returns the format's name and the
/// command that extracts it.
fn unsupported_archive(beginning: &[u8]) -> Option<(&'static str, &'static str)> {
    Some(match beginning {
        [0x1f, 0x8b, ..] => ("gzip twice", "gunzip -k FILE"),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => ("zstd twice", "unzstd FILE"),
        [b'P', b'K', 3, 4, ..] => ("zip", "unzip FILE"),
        [0xfd, b'7', b'z', b'X', b'Z', ..] => ("xz", "unxz -k FILE"),
        [b'B', b'Z', b'h', b'1'..=b'9', ..] => ("bzip2", "bunzip2 -k FILE"),
        [4, 0x22, 0x4d, 0x18, ..] => ("lz4", "unlz4 FILE"),
        [b'7', b'z', 0xbc, 0xaf, ..] => ("7-Zip", "7z x FILE"),
        _ if beginning.get(257..262) == Some(b"ustar") => ("tar", "tar xf FILE"),
        _ => return None,
    })
}
