//! Ranges of keys and their bounds.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::types::Key;

/// A place among the keys in the order of their bytes; unlike a key it may be empty, or one byte longer than the longest.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct KeyBound(#[serde(with = "serde_bytes")] pub Vec<u8>);

impl KeyBound {
    /// Longest bound, in bytes.
    pub const LENGTH_MAX: usize = Key::LENGTH_MAX + 1;

    /// Right behind a key: no other key lies between.
    pub fn behind(key: &Key) -> KeyBound {
        let mut bound = key.0.clone();
        bound.push(0);
        KeyBound(bound)
    }
}

/// Keys in the order of their bytes, from `from` (with it) up to `to` (without it; `None`: to the last).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRange {
    /// Where it begins.
    pub from: KeyBound,
    /// Where it ends.
    pub to: Option<KeyBound>,
}

impl KeyRange {
    /// All keys that begin with `prefix`.
    pub fn prefix(prefix: &[u8]) -> KeyRange {
        // The next prefix; one of 0xff alone has none.
        let kept = prefix.iter().rposition(|&byte| byte != 0xff);
        let to = kept.map(|last| {
            let mut to = prefix[..=last].to_vec();
            to[last] += 1;
            KeyBound(to)
        });
        KeyRange { from: KeyBound(prefix.to_vec()), to }
    }

    /// Whether the key belongs to it.
    pub fn contains(&self, key: &Key) -> bool {
        key.0 >= self.from.0 && self.to.as_ref().is_none_or(|to| key.0 < to.0)
    }

    /// Whether both ends are short enough for keys to lie there.
    pub(crate) fn is_valid(&self) -> bool {
        self.from.0.len() <= KeyBound::LENGTH_MAX
            && self.to.as_ref().is_none_or(|to| to.0.len() <= KeyBound::LENGTH_MAX)
    }
}
