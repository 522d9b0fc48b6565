//! The message size limits and leaf spans on which both sides of a Merkle exchange must agree.
//! In a Merkle exchange, two replicas compare hash trees to find the keys on which they differ. A
//! *question* is one request of the initiating replica. A *page* lists the keys of a *span*, which
//! is a leaf of the tree or a part of a leaf. A *token* is a key's hashed position on the ring.
//!
//! Invariant: a message within these limits is smaller than two thirds of the frame limit. A
//! received message that exceeds them is ignored.

use crate::api::peer::LeafPage;
use crate::common::types::Key;
use crate::ring::{RangeId, Token, TokenRange};
use crate::storage::table::{Record, Table};

/// The maximum number of tree nodes in one question.
pub(super) const NODES_MAX: usize = 1024;
/// The default number of levels that one question descends.
pub(super) const LEVELS_PER_QUESTION: u8 = 4;
/// The maximum number of leaves in one question.
pub(super) const LEAF_PAGES_MAX: usize = 128;
/// The maximum total number of keys in the leaves of one question.
pub(super) const LEAF_ENTRIES_MAX: usize = 512;
/// The maximum number of versions in one message.
pub(super) const VERSIONS_MAX: usize = 4096;
/// The size of keys and values in bytes at which a message is considered full.
pub(super) const PAYLOAD_MAX: usize = 256 * 1024;
/// An upper bound on the encoded size of an entry's timestamp, digest and lengths.
const ENTRY_OVERHEAD: usize = 40;

/// Returns an upper bound on the encoded size of a key with its timestamp and digest.
pub(super) fn key_size(key: &Key) -> usize {
    key.0.len() + ENTRY_OVERHEAD
}

/// Returns an upper bound on the encoded size of a key with its version.
pub(super) fn version_size(key: &Key, version: &impl Record) -> usize {
    key_size(key) + version.payload_bytes()
}

/// Returns whether a received key and version are within the length limits.
pub(super) fn is_storable(key: &Key, version: &impl Record) -> bool {
    (1..=Key::LENGTH_MAX).contains(&key.0.len()) && version.is_storable()
}

/// A sort key for the table's order within a range.
pub(super) type Position<'a> = (u64, &'a [u8]);

/// Returns the sort key of `key`, whose token is `token`, within `range`.
pub(super) fn position(range: TokenRange, token: Token, key: &Key) -> Position<'_> {
    (range.offset(token), &key.0)
}

/// The keys of a leaf after `after`, up to and including `until`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LeafSpan {
    pub(super) range: RangeId,
    pub(super) leaf: u32,
    pub(super) after: Option<Key>,
    pub(super) until: Option<Key>,
}

impl LeafSpan {
    /// Returns the span of a valid page. The page must name a leaf of an owned range, and its
    /// bounds must be in that leaf and in order.
    pub(super) fn of_page(page: &LeafPage, table: &Table<impl Record>) -> Option<LeafSpan> {
        let span = LeafSpan {
            range: RangeId(page.range),
            leaf: page.leaf,
            after: page.after.clone(),
            until: page.until.clone(),
        };
        let tokens = table.token_range(span.range)?;
        let in_leaf = |key: &Key| table.leaf_of(key) == Some((span.range, span.leaf));
        let ends_in_leaf = [&span.after, &span.until].into_iter().flatten().all(in_leaf);
        let in_order = match (&span.after, &span.until) {
            (Some(after), Some(until)) => {
                position(tokens, Token::of_key(after), after) < position(tokens, Token::of_key(until), until)
            }
            _ => true,
        };
        (page.leaf >> table.depth() == 0 && ends_in_leaf && in_order).then_some(span)
    }

    /// Whether the key belongs to this span.
    pub(super) fn contains(&self, table: &Table<impl Record>, key: &Key) -> bool {
        let Some(tokens) = table.token_range(self.range) else { return false };
        let key_position = position(tokens, Token::of_key(key), key);
        table.leaf_of(key) == Some((self.range, self.leaf))
            && self.after.as_ref().is_none_or(|after| key_position > position(tokens, Token::of_key(after), after))
            && self.until.as_ref().is_none_or(|until| key_position <= position(tokens, Token::of_key(until), until))
    }
}
