//! Ranges of keys and their bounds.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::types::Key;

/// A position in the byte order of keys. Unlike a key, it may be empty or one byte longer than the
/// longest key.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct KeyBound(#[serde(with = "serde_bytes")] pub Vec<u8>);

impl KeyBound {
    /// Longest bound, in bytes.
    pub const LENGTH_MAX: usize = Key::LENGTH_MAX + 1;

    /// Returns the smallest bound that is greater than `key`.
    pub fn behind(key: &Key) -> KeyBound {
        let mut bound = key.0.clone();
        bound.push(0);
        KeyBound(bound)
    }
}

/// A half-open range of keys in byte order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRange {
    /// The inclusive start.
    pub from: KeyBound,
    /// The exclusive end, or `None` if the range is unbounded.
    pub to: Option<KeyBound>,
}

impl KeyRange {
    /// All keys that begin with `prefix`.
    pub fn prefix(prefix: &[u8]) -> KeyRange {
        // The range ends at the next prefix. A prefix of only 0xff bytes has no successor.
        let last_below_max = prefix.iter().rposition(|&byte| byte != 0xff);
        let to = last_below_max.map(|last| {
            let mut to = prefix[..=last].to_vec();
            to[last] += 1;
            KeyBound(to)
        });
        KeyRange { from: KeyBound(prefix.to_vec()), to }
    }

    /// Returns whether the range contains `key`.
    pub fn contains(&self, key: &Key) -> bool {
        key.0 >= self.from.0 && self.to.as_ref().is_none_or(|to| key.0 < to.0)
    }

    /// Returns whether both bounds are within the length limit.
    pub(crate) fn is_valid(&self) -> bool {
        self.from.0.len() <= KeyBound::LENGTH_MAX
            && self.to.as_ref().is_none_or(|to| to.0.len() <= KeyBound::LENGTH_MAX)
    }
}
