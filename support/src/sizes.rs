//! Parses and formats sizes in bytes. Files, flags and messages all use these functions.

use bytesize::ByteSize;

/// A text is not a size.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a size; write a size such as 500MB or 2GiB")]
pub struct InvalidSize(String);

/// Parses a size such as `500MB`, `1.5GiB` or `4096`.
///
/// # Errors
/// Returns an error if the text is not a number with an optional unit, or if the size is too large.
pub fn parse_size(text: &str) -> Result<u64, InvalidSize> {
    match text.parse() {
        // The library saturates.
        Ok(ByteSize(bytes)) if bytes < u64::MAX => Ok(bytes),
        _ => Err(InvalidSize(text.to_owned())),
    }
}

/// Formats a size such as `1.5 GiB`. A multiple of 1,000 gets a decimal unit, because a user wrote it that way.
pub fn format_size(bytes: u64) -> String {
    let display = ByteSize(bytes).display();
    if bytes.is_multiple_of(1_000) && !bytes.is_multiple_of(1 << 20) { display.si() } else { display.iec() }.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_decimal_or_binary_units() {
        for (text, bytes) in [("7", 7), ("12kB", 12_000), ("500M", 500_000_000), ("1GiB", 1 << 30), ("1.5 KiB", 1_536)]
        {
            assert_eq!(parse_size(text), Ok(bytes));
        }
        for text in ["", "MB", "-1", "99999999999GB", "3 apples"] {
            assert!(parse_size(text).is_err(), "{text}");
        }
        assert_eq!([format_size(500_000_000), format_size(200 << 20)], ["500.0 MB", "200.0 MiB"]);
    }
}
