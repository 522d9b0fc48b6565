//! Reads the shared options that earlier releases stored.

use alloc::string::{String, ToString};

/// Normalizes the value of a shared option. Release 0.1.1 stored one option even with a sign or leading zeros.
pub(super) fn option_value(name: &str, value: &str) -> String {
    match value.parse::<u32>() {
        Ok(number) if name == "broadcast_retention_kib" => number.to_string(),
        _ => value.to_string(),
    }
}
