//! A replica's in-memory table, ordered by token, with a Merkle tree for each owned range.
//!
//! A key's *token* is its position on the consistent-hash ring, and an *owned range* is a section
//! of the ring that this node replicates. A *leaf* is a leaf of a range's Merkle tree. `planted!`
//! guards a bug that tests can enable.
//!
//! Invariants:
//! - Each key holds the greatest version ever merged (see [`Version`]). Merging is idempotent,
//!   commutative and associative.
//! - Equal contents have equal roots and digests, regardless of the history of changes.
//! - Digests cover a canonical form (key, timestamp, kind and value) that does not depend on the
//!   build.
//! - The table holds only keys of owned ranges. Callers check received keys with [`Table::owns`].
//!
//! The *table order* within a range is clockwise by token, then by key. A leaf covers a contiguous
//! share of the tokens and is therefore a contiguous part of the table.
//!
//! The table is not durable: the replica writes the same versions to its disk. There are no
//! snapshots, so hashes always reflect the current state.

mod checksums;
mod coded;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Bound;

use super::index_key::IndexKey;
use super::merkle::{EMPTY, Hash, MerkleTree};
use super::symbols::SymbolPrefix;
use crate::common::collect::by_insertion;
pub use crate::common::hash::Digest;
use crate::common::hash::first_bytes;
use crate::common::key_range::KeyRange;
use crate::common::types::{Key, Value, Version};
use crate::planted;
use crate::planted::Planted;
use crate::ring::{RangeId, Token, TokenRange};

/// Returns the canonical digest of a key and its version: BLAKE3 over the key's length, the key,
/// the kind (absent, tombstone or value), the timestamp and the value.
pub fn version_digest(key: &Key, version: Option<&Version>) -> Digest {
    record_digest(key, version)
}

/// A value that a table can store: a last-write-wins [`Version`] or a dotted causal container.
pub trait Record: Clone + fmt::Debug {
    /// Hashes the canonical form of the record, which begins with a byte for its kind. Equal forms
    /// mean equal records.
    fn hash_canonical(&self, hasher: &mut blake3::Hasher);
    /// Returns the timestamp that decides between two records, or 0 if this kind of record is
    /// merged instead of replaced.
    fn stamp(&self) -> u64;
    /// Returns the encoded size in bytes, excluding the key and a constant overhead.
    fn payload_bytes(&self) -> usize;
    /// Returns whether a received record is within the length limits.
    fn is_storable(&self) -> bool;
    /// Returns whether the record has several values.
    fn has_siblings(&self) -> bool {
        false
    }

    /// Returns whether the record is only sent to peers and never stored in the table.
    fn is_absent(&self) -> bool {
        false
    }
}

impl Record for Version {
    fn hash_canonical(&self, hasher: &mut blake3::Hasher) {
        match &self.value {
            None => {
                let mut header = [1; 9];
                header[1..].copy_from_slice(&self.stamp.0.to_be_bytes());
                hasher.update(&header);
            }
            Some(value) => {
                // One buffer avoids the overhead of several hasher calls.
                let mut header = [2; 17];
                header[1..9].copy_from_slice(&self.stamp.0.to_be_bytes());
                header[9..].copy_from_slice(&(value.0.len() as u64).to_be_bytes());
                hasher.update(&header);
                hasher.update(&value.0);
            }
        }
    }
    fn stamp(&self) -> u64 {
        self.stamp.0
    }
    fn payload_bytes(&self) -> usize {
        self.value.as_ref().map_or(0, |value| value.0.len())
    }
    fn is_storable(&self) -> bool {
        self.payload_bytes() <= Value::LENGTH_MAX
    }
}

/// The canonical digest of a key with its record, or with none.
pub fn record_digest<V: Record>(key: &Key, record: Option<&V>) -> Digest {
    let mut hasher = blake3::Hasher::new();
    hash_record(&mut hasher, key, record);
    first_bytes(hasher.finalize().as_bytes())
}

/// Hashes a key and the canonical form of its record. A zero byte stands for no record.
fn hash_record<V: Record>(hasher: &mut blake3::Hasher, key: &Key, record: Option<&V>) {
    hasher.update(&(key.0.len() as u64).to_be_bytes());
    hasher.update(&key.0);
    match record {
        None => {
            hasher.update(&[0]);
        }
        Some(record) => record.hash_canonical(hasher),
    }
}

/// Returns the digest that replicas store and compare. It equals [`version_digest`] unless a bug is
/// planted.
pub(crate) fn stored_digest(planted: Planted, key: &Key, version: Option<&Version>) -> Digest {
    if planted!(planted, DigestWithoutStamp) {
        let unstamped = version.map(|version| Version { stamp: crate::common::types::WallTime(0), ..version.clone() });
        return version_digest(key, unstamped.as_ref());
    }
    version_digest(key, version)
}

/// Returns whether the stored version wins over the incoming `version`.
pub(crate) fn keeps(planted: Planted, stored: &Version, version: &Version) -> bool {
    if planted!(planted, TieBrokenByArrival) {
        return stored.stamp > version.stamp || stored == version;
    }
    stored >= version
}

/// The sort key of a table entry: its token, then its key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SortKey {
    token: u64,
    key: Key,
}

impl SortKey {
    /// Builds a lookup key. Cloning the key is cheaper than searching for the first key with its
    /// token.
    fn of(token: Token, key: &Key) -> SortKey {
        SortKey { token: token.0, key: key.clone() }
    }
}

/// A record with the cached digest of its key and contents.
#[derive(Clone, Debug)]
struct Stored<V> {
    version: V,
    digest: Digest,
}

/// A range that this node replicates, with its Merkle tree.
#[derive(Clone, Debug)]
struct OwnedRange {
    tokens: TokenRange,
    tree: MerkleTree,
    /// The coded symbols, if the table maintains them and the range has ever held a record.
    symbols: Option<Box<SymbolPrefix>>,
    /// The sums of the digests, if the range has ever held a record.
    checksums: Option<Box<checksums::Checksums>>,
}

impl OwnedRange {
    /// Replaces the digest `before` of the key at `token` with `after` in the tree. `None` means
    /// that the key is absent.
    fn change_tree(&mut self, depth: u8, token: Token, before: Option<&Digest>, after: Option<&Digest>) {
        self.tree.change(leaf_at(self.tokens, depth, token), before, after);
        self.checksums.get_or_insert_default().change(token, before, after);
    }
}

/// An entry of a Merkle leaf, with the data that two replicas compare.
#[derive(Clone, Copy, Debug)]
pub struct LeafItem<'a, V = Version> {
    /// The key's token.
    pub token: Token,
    /// The key.
    pub key: &'a Key,
    /// Its version.
    pub version: &'a V,
    /// The digest of the key and its version.
    pub digest: Digest,
}

/// The number of groups into which [`Table::weighted_digests`] divides the keys.
pub const KEY_GROUPS: usize = 128;

/// The records of a replica, with a Merkle tree for each owned range.
#[derive(Clone, Debug)]
pub struct Table<V = Version> {
    data: BTreeMap<SortKey, Stored<V>>,
    /// An index of the keys in byte order, with their tokens.
    keys: BTreeMap<IndexKey, Token>,
    /// Owned ranges by their end.
    ranges: BTreeMap<u64, OwnedRange>,
    depth: u8,
    /// The number of coded symbols per range, or 0 if the table maintains none.
    symbol_capacity: usize,
    keys_with_siblings: usize,
    planted: Planted,
}

impl<V: Record> Table<V> {
    /// Returns an empty table over disjoint ranges, each with a tree of 2^depth leaves.
    ///
    /// # Panics
    /// Panics if `depth` exceeds [`super::merkle::DEPTH_MAX`].
    pub fn new(owned: &[TokenRange], depth: u8) -> Table<V> {
        Table {
            data: BTreeMap::new(),
            keys: BTreeMap::new(),
            ranges: empty_ranges(owned, depth),
            depth,
            symbol_capacity: 0,
            keys_with_siblings: 0,
            planted: Planted::NONE,
        }
    }

    /// Returns the table with a planted bug enabled.
    pub(crate) fn with(self, planted: Planted) -> Table<V> {
        Table { planted, ..self }
    }

    /// The bug planted in the replica.
    pub(crate) fn planted(&self) -> Planted {
        self.planted
    }

    /// Replaces the owned ranges with the disjoint ranges `owned`. Removes the keys outside them
    /// and returns those keys in token order.
    pub fn hold(&mut self, owned: &[TokenRange]) -> Vec<Key> {
        let mut changed = Vec::new();
        for (until, former) in core::mem::replace(&mut self.ranges, empty_ranges(owned, self.depth)) {
            match self.ranges.get_mut(&until).filter(|range| range.tokens == former.tokens) {
                Some(range) => *range = former,
                None => changed.push(former.tokens),
            }
        }

        // Only the keys of the changed ranges are visited, because the node serves no request in the meantime.
        let mut moved = Vec::new();
        let mut removed = Vec::new();
        for (sort_key, stored) in changed.into_iter().flat_map(|range| self.span(range, 0, range.width(), None)) {
            match self.range_of(Token(sort_key.token)) {
                Some(_) => moved.push((Token(sort_key.token), stored.digest)),
                None => removed.push(sort_key.clone()),
            }
        }
        for (token, digest) in moved {
            let range = owned_range_at(&mut self.ranges, token);
            range.change_tree(self.depth, token, None, Some(&digest));
            range.change_symbols(self.symbol_capacity, token, None, Some(&digest));
        }
        if planted!(self.planted, SymbolsNotRebuilt) {
            for range in self.ranges.values_mut() {
                range.symbols = None;
            }
        }
        // The first range may wrap around, and then begins with the highest tokens.
        let wrapped = removed.windows(2).position(|pair| pair[0] > pair[1]).map_or(0, |last| last + 1);
        removed.rotate_left(wrapped);
        for sort_key in &removed {
            let stored = self.data.remove(sort_key).expect("the key was found just now");
            self.keys_with_siblings -= usize::from(stored.version.has_siblings());
            self.keys.remove(&sort_key.key);
        }
        removed.into_iter().map(|sort_key| sort_key.key).collect()
    }

    /// Whether the key lies in an owned range.
    pub fn owns(&self, key: &Key) -> bool {
        self.owns_token(Token::of_key(key))
    }

    pub(crate) fn owns_token(&self, token: Token) -> bool {
        self.range_of(token).is_some()
    }

    /// The owned range that the key lies in.
    pub fn owned_range(&self, key: &Key) -> Option<RangeId> {
        self.range_of(Token::of_key(key)).map(TokenRange::id)
    }

    /// Returns the record of `key`, which may be a tombstone.
    pub fn get(&self, key: &Key) -> Option<&V> {
        self.get_at(Token::of_key(key), key)
    }

    /// Returns the record of `key`, for callers that already have its token.
    pub(crate) fn get_at(&self, token: Token, key: &Key) -> Option<&V> {
        Some(&self.stored(token, key)?.version)
    }

    /// Returns the [`record_digest`] of `key` and its stored record, if any.
    pub fn digest(&self, key: &Key) -> Digest {
        self.digest_at(Token::of_key(key), key)
    }

    pub(crate) fn digest_at(&self, token: Token, key: &Key) -> Digest {
        self.stored(token, key).map_or_else(|| record_digest::<V>(key, None), |stored| stored.digest)
    }

    /// Stores a record, replacing any existing record.
    ///
    /// # Panics
    /// Panics if the key is not in an owned range.
    pub fn put(&mut self, key: Key, record: V) {
        self.put_at(Token::of_key(&key), key, record);
    }

    pub(crate) fn put_at(&mut self, token: Token, key: Key, record: V) {
        let stored = Stored { digest: record_digest(&key, Some(&record)), version: record };
        let after = stored.digest;
        self.keys_with_siblings += usize::from(stored.version.has_siblings());
        let range = owned_range_at(&mut self.ranges, token);
        let before = match self.data.entry(SortKey { token: token.0, key }) {
            Entry::Occupied(mut entry) => {
                self.keys_with_siblings -= usize::from(entry.get().version.has_siblings());
                Some(entry.insert(stored).digest)
            }
            Entry::Vacant(entry) => {
                self.keys.insert(IndexKey::new(entry.key().key.clone()), token);
                entry.insert(stored);
                None
            }
        };
        range.change_tree(self.depth, token, before.as_ref(), Some(&after));
        range.change_symbols(self.symbol_capacity, token, before.as_ref(), Some(&after));
    }

    /// Removes a key and returns its record. Unless the record is an expired tombstone, repair will
    /// later restore it from other replicas.
    pub fn remove(&mut self, key: &Key) -> Option<V> {
        let token = Token::of_key(key);
        let stored = self.data.remove(&SortKey::of(token, key))?;
        self.keys.remove(key);
        self.keys_with_siblings -= usize::from(stored.version.has_siblings());
        let range = owned_range_at(&mut self.ranges, token);
        range.change_tree(self.depth, token, Some(&stored.digest), None);
        range.change_symbols(self.symbol_capacity, token, Some(&stored.digest), None);
        Some(stored.version)
    }

    /// Keys held, tombstones included.
    pub fn len(&self) -> usize {
        self.data.len()
    }

    /// Whether no key is held.
    pub fn is_empty(&self) -> bool {
        self.data.is_empty()
    }

    /// Returns the entries after `after` in byte order of their keys. `None` starts at the first
    /// key.
    pub fn scan<'a>(&'a self, after: Option<&Key>) -> impl Iterator<Item = (&'a Key, &'a V)> + use<'a, V> {
        let begin = after.map_or(Bound::Unbounded, Bound::Excluded);
        let keys = self.keys.range::<Key, _>((begin, Bound::Unbounded));
        keys.map(|(entry, token)| {
            (entry.key(), self.get_at(*token, entry.key()).expect("both orders hold the same keys"))
        })
    }

    /// Keys of a range in the order of their bytes, with their versions.
    pub fn scan_range<'a>(&'a self, range: &KeyRange) -> impl Iterator<Item = (&'a Key, &'a V)> + use<'a, V> {
        let from = Bound::Included(Key(range.from.0.clone()));
        let to = range.to.as_ref().map_or(Bound::Unbounded, |to| Bound::Excluded(Key(to.0.clone())));
        // A range that ends before it begins is empty, not a panic.
        let is_reversed = range.to.as_ref().is_some_and(|to| *to <= range.from);
        let keys = (!is_reversed).then(|| self.keys.range::<Key, _>((from, to)));
        let keys = keys.into_iter().flatten();
        keys.map(|(entry, token)| {
            (entry.key(), self.get_at(*token, entry.key()).expect("both orders hold the same keys"))
        })
    }

    /// Returns a digest of all entries, computed without the trees or the cached digests.
    pub fn state_digest(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        // Iterate in token order, because key order would need a lookup for each key.
        for (sort_key, stored) in &self.data {
            hash_record(&mut hasher, &sort_key.key, Some(&stored.version));
        }
        hasher.finalize().into()
    }

    /// Returns the end token and digest of each owned range, computed like [`Table::state_digest`].
    /// An empty range has a zero digest. Two replicas agree on a range exactly if its digests are
    /// equal.
    pub fn range_digests(&self) -> Vec<(u64, [u8; 32])> {
        let digest = |range: &OwnedRange| {
            let mut hasher = blake3::Hasher::new();
            let mut empty = true;
            for (sort_key, stored) in self.span(range.tokens, 0, range.tokens.width(), None) {
                hash_record(&mut hasher, &sort_key.key, Some(&stored.version));
                empty = false;
            }
            if empty { EMPTY } else { hasher.finalize().into() }
        };
        self.ranges.iter().map(|(&until, range)| (until, digest(range))).collect()
    }

    /// Returns the number of records that have several values.
    pub(crate) fn keys_with_siblings(&self) -> usize {
        self.keys_with_siblings
    }

    /// Returns the entries whose tokens exceed `after`, in token order.
    pub(crate) fn after_token(&self, after: Option<u64>) -> impl Iterator<Item = (u64, &Key, &V)> {
        let begin = after.map_or(0, |token| u128::from(token) + 1);
        self.piece((begin, 1 << 64), None).map(|(sort_key, stored)| (sort_key.token, &sort_key.key, &stored.version))
    }

    /// Returns the number of records that match `predicate`.
    pub fn count(&self, predicate: impl Fn(&V) -> bool) -> usize {
        self.data.values().filter(|stored| predicate(&stored.version)).count()
    }

    /// The owned ranges, ascending by their end.
    pub fn ranges(&self) -> impl Iterator<Item = TokenRange> + '_ {
        self.ranges.values().map(|range| range.tokens)
    }

    /// The tokens of an owned range.
    pub fn token_range(&self, range: RangeId) -> Option<TokenRange> {
        self.ranges.get(&range.0).map(|range| range.tokens)
    }

    /// Levels of the trees below their roots.
    pub fn depth(&self) -> u8 {
        self.depth
    }

    /// Root of each owned range's tree by the range's end.
    pub fn merkle_roots(&mut self) -> Vec<(u64, Hash)> {
        let ends: Vec<u64> = self.ranges.keys().copied().collect();
        let root = |until| (until, self.node_hash(RangeId(until), 0, 0).expect("an owned range has a root"));
        ends.into_iter().map(root).collect()
    }

    /// Returns the hash of a tree node, where level 0 is the root. Returns `None` if the range is
    /// not owned or has no such node.
    pub fn node_hash(&mut self, range: RangeId, level: u8, position: u32) -> Option<Hash> {
        let tree = &mut self.ranges.get_mut(&range.0)?.tree;
        tree.refresh();
        tree.hash(level, position)
    }

    /// Returns the owned range and the leaf that contain `key`.
    pub fn leaf_of(&self, key: &Key) -> Option<(RangeId, u32)> {
        let token = Token::of_key(key);
        let range = self.range_of(token)?;
        Some((range.id(), leaf_at(range, self.depth, token)))
    }

    /// Returns a leaf's entries after `after` in table order, or nothing if there is no such leaf.
    /// `after` must be in the leaf, and `None` starts at its first key.
    pub fn leaf<'a>(
        &'a self,
        range: RangeId,
        leaf: u32,
        after: Option<&Key>,
    ) -> impl Iterator<Item = LeafItem<'a, V>> + use<'a, V> {
        let owned = if leaf >> self.depth == 0 { self.ranges.get(&range.0) } else { None };
        let items = owned.map(|range| {
            let (begin, end) = leaf_offsets(range.tokens, self.depth, leaf);
            self.span(range.tokens, begin, end, after)
        });
        items.into_iter().flatten().map(|(sort_key, stored)| LeafItem {
            token: Token(sort_key.token),
            key: &sort_key.key,
            version: &stored.version,
            digest: stored.digest,
        })
    }

    /// Returns the entries whose tokens are at offsets `begin..end` from the start of `range`, in
    /// clockwise order. If `after` is given, the result starts after that key.
    fn span<'a>(
        &'a self,
        range: TokenRange,
        begin: u128,
        end: u128,
        after: Option<&Key>,
    ) -> impl Iterator<Item = (&'a SortKey, &'a Stored<V>)> + use<'a, V> {
        // The span may wrap around zero, so it is read in two pieces: up to the greatest token, and
        // from zero onward.
        let first = u128::from(range.after.wrapping_add(1));
        let low = first + begin;
        let high = first + end; // Not wrapped yet, so up to 2^65.
        const RING_SIZE: u128 = 1 << 64;
        let before_wrap = (low.min(RING_SIZE), high.min(RING_SIZE));
        let after_wrap = (low.max(RING_SIZE) - RING_SIZE, high.max(RING_SIZE) - RING_SIZE);
        let after = after.map(|key| (Token::of_key(key).0, key));
        let resumes_after_wrap =
            after.is_some_and(|(token, _)| u128::from(token) < after_wrap.1 && u128::from(token) >= after_wrap.0);
        let before = self.piece(before_wrap, if resumes_after_wrap { None } else { after });
        let before = before.filter(move |_| !resumes_after_wrap);
        before.chain(self.piece(after_wrap, if resumes_after_wrap { after } else { None }))
    }

    /// Returns the entries with tokens in `begin..end`, after `after` if it is given.
    fn piece<'a>(
        &'a self,
        span: (u128, u128),
        after: Option<(u64, &Key)>,
    ) -> impl Iterator<Item = (&'a SortKey, &'a Stored<V>)> + use<'a, V> {
        let (begin, end) = span;
        // An end of 2^64 does not fit in a token, so use the inclusive last token.
        let bounds = (begin < end).then(|| (begin as u64, (end - 1) as u64));
        let items = bounds.map(|(first, last)| {
            let begin = match after {
                Some((token, key)) => Bound::Excluded(SortKey::of(Token(token), key)),
                None => Bound::Included(SortKey { token: first, key: Key(Vec::new()) }),
            };
            let items = self.data.range((begin, Bound::Unbounded));
            items.take_while(move |(sort_key, _)| sort_key.token <= last)
        });
        items.into_iter().flatten()
    }

    fn stored(&self, token: Token, key: &Key) -> Option<&Stored<V>> {
        self.data.get(&SortKey::of(token, key))
    }

    /// Returns the owned range that contains `token`, if any.
    pub(crate) fn range_of(&self, token: Token) -> Option<TokenRange> {
        // Find the first end at or after the token, wrapping around past the last end.
        let next = self.ranges.range(token.0..).next().or_else(|| self.ranges.iter().next())?;
        let range = next.1.tokens;
        range.contains(token).then_some(range)
    }
}

impl Table {
    /// Stores the version if it is greater than the stored version, and returns whether it did.
    ///
    /// # Panics
    /// Panics if the key is not in an owned range.
    pub fn merge(&mut self, key: Key, version: Version) -> bool {
        self.merge_at(Token::of_key(&key), key, version)
    }

    /// Merges like [`Table::merge`], for callers that already have the key's token.
    pub(crate) fn merge_at(&mut self, token: Token, key: Key, version: Version) -> bool {
        let planted = self.planted;
        let is_delete = version.value.is_none();
        let range = owned_range_at(&mut self.ranges, token);

        let (before, after) = match self.data.entry(SortKey { token: token.0, key }) {
            Entry::Occupied(entry) if keeps(planted, &entry.get().version, &version) => return false,
            Entry::Occupied(mut entry) => {
                let digest = if planted!(planted, StaleDigest) {
                    entry.get().digest
                } else {
                    stored_digest(planted, &entry.key().key, Some(&version))
                };
                (Some(entry.insert(Stored { version, digest }).digest), digest)
            }
            Entry::Vacant(entry) => {
                let digest = stored_digest(planted, &entry.key().key, Some(&version));
                self.keys.insert(IndexKey::new(entry.key().key.clone()), token);
                entry.insert(Stored { version, digest });
                (None, digest)
            }
        };

        if planted!(planted, MerkleMissesDeletes) && is_delete {
            range.checksums.get_or_insert_default().change(token, before.as_ref(), Some(&after));
            range.tree.change_without_marking_dirty(
                leaf_at(range.tokens, self.depth, token),
                before.as_ref(),
                Some(&after),
            );
        } else {
            range.change_tree(self.depth, token, before.as_ref(), Some(&after));
        }
        if !(planted!(planted, SymbolsMissDeletes) && is_delete) {
            range.change_symbols(self.symbol_capacity, token, before.as_ref(), Some(&after));
        }
        true
    }
}

fn empty_ranges(owned: &[TokenRange], depth: u8) -> BTreeMap<u64, OwnedRange> {
    let range = |&tokens: &TokenRange| {
        (tokens.until, OwnedRange { tokens, tree: MerkleTree::new(depth), symbols: None, checksums: None })
    };
    by_insertion(owned.iter().map(range))
}

/// Returns the owned range that contains `token`.
///
/// # Panics
/// Panics if the token is not in an owned range.
fn owned_range_at(ranges: &mut BTreeMap<u64, OwnedRange>, token: Token) -> &mut OwnedRange {
    // This is the same search as in `Table::range_of`.
    let until = ranges.range(token.0..).next().or_else(|| ranges.iter().next()).map(|(&until, _)| until);
    let range = until.and_then(|until| ranges.get_mut(&until)).filter(|range| range.tokens.contains(token));
    range.expect("a key of another node's range was merged into the table")
}

/// The leaf that a token of the range lies in.
fn leaf_at(range: TokenRange, depth: u8, token: Token) -> u32 {
    let leaf = (u128::from(range.offset(token)) << depth) / range.width();
    u32::try_from(leaf).expect("a token inside the range has a leaf below 2^depth")
}

/// Returns the offsets `begin..end` in `range` of the tokens that [`leaf_at`] maps to `leaf`.
fn leaf_offsets(range: TokenRange, depth: u8, leaf: u32) -> (u128, u128) {
    let bound = |leaf: u128| (leaf * range.width()).div_ceil(1 << depth);
    (bound(u128::from(leaf)), bound(u128::from(leaf) + 1))
}
