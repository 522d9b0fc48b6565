//! Encodes the numbers of a history as values.
//!
//! A value is decimal text, so that `hearsay kv scan` shows it. A large value repeats its number
//! (`311|311|311|3`), so that bytes from another value can be detected.

use hearsay_core::Value;

use crate::record::ReplyError;

/// The number that a history records for bytes that no client wrote. No workload writes it, so the
/// checkers report a read of it as a read of an unwritten value.
pub const FOREIGN_VALUE: u64 = u64::MAX;

/// The element or sum that is recorded for bytes that no client wrote. It fits a signed integer.
pub(super) const FOREIGN_NUMBER: u64 = i64::MAX as u64;

/// Separates the repetitions of a number in a large value.
const SEPARATOR: u8 = b'|';

/// Encodes a number as decimal text.
pub fn encode_value(number: u64) -> Value {
    Value(number.to_string().into_bytes())
}

/// Encodes a number as a value of `bytes` bytes, or longer if the number itself is longer.
pub fn encode_value_of(number: u64, bytes: usize) -> Value {
    let mut text = number.to_string().into_bytes();
    if text.len() < bytes {
        text.push(SEPARATOR);
        text = text.repeat(bytes.div_ceil(text.len()));
        text.truncate(bytes);
    }
    Value(text)
}

/// A value that no client wrote. The text is the error of the operation that returned it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ForeignValue(pub String);

/// Decodes the number in a value.
///
/// # Errors
/// Returns a message for the history if [`encode_value_of`] cannot have produced the bytes.
pub fn decode_value(value: &Value) -> Result<u64, ForeignValue> {
    let digits = value.0.split(|byte| *byte == SEPARATOR).next().unwrap_or_default();
    let number = std::str::from_utf8(digits).ok().and_then(|text| text.parse::<u64>().ok());
    let repeats = value.0.get(digits.len() + 1..).is_none_or(|rest| value.0.starts_with(rest));
    let is_encoding_of = |number: u64| repeats && itoa::Buffer::new().format(number).as_bytes() == digits;
    match number {
        Some(number) if number != FOREIGN_VALUE && is_encoding_of(number) => Ok(number),
        _ => Err(ForeignValue(describe_corrupt_value(value))),
    }
}

/// Returns the error message for bytes that no client wrote.
pub(super) fn describe_corrupt_value(value: &Value) -> String {
    let shown = value.0.get(..32).unwrap_or(&value.0).escape_ascii();
    ReplyError::CorruptReply.encode(format!("{} bytes that no client wrote: {shown}", value.0.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_round_trip_and_other_bytes_are_corrupt() {
        for number in [0, 7, 10, u64::MAX - 1] {
            assert_eq!(decode_value(&encode_value(number)), Ok(number));
            for bytes in [1, 2, 5, 64, 65_536] {
                let value = encode_value_of(number, bytes);
                assert!(value.0.len() >= bytes);
                assert_eq!(decode_value(&value), Ok(number));
            }
        }
        for bytes in [
            &b""[..],
            b"x",
            b"07",
            b"+7",
            b"7 ",
            b"\xff",
            b"18446744073709551615",
            b"18446744073709551616",
            b"|7",
            b"7|8",
            b"12|12|13",
            b"12|12\n12|",
        ] {
            let error = decode_value(&Value(bytes.to_vec())).unwrap_err();
            assert!(error.to_string().contains("no client wrote"), "{error}");
        }
    }
}
