//! The keys of the indexes that are sorted in byte order.

use core::borrow::Borrow;

use crate::common::types::Key;

const PREFIX_BYTES: usize = 16;

/// A key with a copy of its first bytes. It sorts like the key itself.
///
/// A transfer inserts keys at random positions of an index. The copy decides most comparisons, each of which
/// would otherwise read another allocation and miss the CPU's cache.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct IndexKey {
    /// The first bytes as big-endian numbers, padded with zeros.
    prefix: (u64, u64),
    key: Key,
}

impl IndexKey {
    pub(super) fn new(key: Key) -> IndexKey {
        let length = key.0.len().min(PREFIX_BYTES);
        let mut bytes = [0; PREFIX_BYTES];
        bytes[..length].copy_from_slice(&key.0[..length]);
        let number = u128::from_be_bytes(bytes);
        IndexKey { prefix: ((number >> 64) as u64, number as u64), key }
    }

    pub(super) fn key(&self) -> &Key {
        &self.key
    }
}

impl Borrow<Key> for IndexKey {
    fn borrow(&self) -> &Key {
        &self.key
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn index_keys_sort_like_their_keys() {
        let endings: [&[u8]; 6] = [&[], &[0], &[0, 0], &[0, 255], &[1], &[255, 0]];
        let with_length = |length| endings.map(|ending| Key([&alloc::vec![1; length], ending].concat()));
        let keys = Vec::from_iter((0..PREFIX_BYTES + 2).flat_map(with_length));
        for first in &keys {
            for second in &keys {
                assert_eq!(IndexKey::new(first.clone()).cmp(&IndexKey::new(second.clone())), first.cmp(second));
            }
        }
    }
}
