//! The name of a fault that a subject defines.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::Endpoint;

const LENGTH_MAX: usize = 32;

/// The name of a custom fault. It is stored inline, because a [`Variant`](crate::Variant) is `Copy`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct FaultName([u8; LENGTH_MAX]);

impl FaultName {
    /// The valid names, for error messages.
    pub const ALLOWED: &'static str =
        "1 to 32 lowercase letters, digits, hyphens and underscores, other than a node's name";

    /// Returns the name as text.
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).expect("a name is ASCII").trim_end_matches('\0')
    }
}

/// A text that cannot name a custom fault.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid fault name `{0}`\nhelp: use {allowed}", allowed = FaultName::ALLOWED)]
pub struct InvalidFaultName(String);

impl FromStr for FaultName {
    type Err = InvalidFaultName;

    fn from_str(text: &str) -> Result<FaultName, InvalidFaultName> {
        let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte);
        // Shrinking renumbers every string in a fault that looks like a node's name.
        let is_node = matches!(Endpoint::try_from(text.to_owned()), Ok(Endpoint::Node(_)));
        if !(1..=LENGTH_MAX).contains(&text.len()) || !text.bytes().all(is_allowed) || is_node {
            return Err(InvalidFaultName(text.to_owned()));
        }
        let mut bytes = [0; LENGTH_MAX];
        bytes[..text.len()].copy_from_slice(text.as_bytes());
        Ok(FaultName(bytes))
    }
}

impl TryFrom<String> for FaultName {
    type Error = InvalidFaultName;

    fn try_from(text: String) -> Result<FaultName, InvalidFaultName> {
        text.parse()
    }
}

impl From<FaultName> for String {
    fn from(name: FaultName) -> String {
        name.as_str().to_owned()
    }
}

impl fmt::Display for FaultName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for FaultName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_names_are_accepted() {
        for name in ["a", "step-down", "n3x", "clients", &"x".repeat(LENGTH_MAX)] {
            assert_eq!(name.parse::<FaultName>().unwrap().as_str(), name);
        }
        for name in ["", "Step", "a b", "n3", "a\0", "é", &"x".repeat(LENGTH_MAX + 1)] {
            assert!(name.parse::<FaultName>().is_err(), "{name:?}");
        }
    }
}
