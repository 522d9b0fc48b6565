//! What a replica stores, in memory, in the order of the ring, with a Merkle tree over each owned range.
//!
//! Invariants:
//! - Under each key lies the greatest version ever merged (last write wins, see [`Version`]); merging is idempotent,
//!   commutative and associative.
//! - Equal contents have equal roots and digests, whatever the history of inserts, updates and removals was.
//! - Digests cover the canonical version (key, stamp, kind, value), never an encoding that may differ between builds.
//! - Only keys of owned ranges are held; the caller asks [`Table::owns`] about keys from outside.
//!
//! The *table's order* within a range is clockwise by token, then by key. So a leaf, which covers a contiguous share of
//! the range's tokens, is a contiguous piece of the table.
//!
//! Left out: durability (the replica writes the same versions to its store) and snapshots: hashes are of the state at the
//! moment they are asked for.

#[cfg(test)]
mod tests;

use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Bound;

use super::merkle::{EMPTY, Hash, MerkleTree};
pub use crate::common::hash::Digest;
use crate::common::hash::first_bytes;
use crate::common::key_range::KeyRange;
use crate::common::types::{Key, Value, Version};
use crate::planted;
use crate::planted::Planted;
use crate::ring::{RangeId, Token, TokenRange};

/// The canonical digest of what is stored under a key: blake3 over the key's length, the key, the kind (absent, tombstone,
/// value), the stamp and the value.
pub fn version_digest(key: &Key, version: Option<&Version>) -> Digest {
    record_digest(key, version)
}

/// What a table can hold under a key: a last-write-wins [`Version`], or a dotted causal container.
pub trait Record: Clone + fmt::Debug {
    /// Feeds the canonical form, which begins with a byte for its kind: equal forms, equal records.
    fn hash_canonical(&self, hasher: &mut blake3::Hasher);
    /// The stamp by which the greater of two records wins; 0 for records that are joined.
    fn stamp(&self) -> u64;
    /// Bytes on the wire besides the key and a constant.
    fn payload_bytes(&self) -> usize;
    /// Whether one from outside may be stored.
    fn is_storable(&self) -> bool;
    /// Whether it is told to others but never in the table.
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
                // In one piece: each call has its price.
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

/// [`version_digest`], as replicas store and compare it.
pub(crate) fn stored_digest(planted: Planted, key: &Key, version: Option<&Version>) -> Digest {
    if planted!(planted, DigestWithoutStamp) {
        let unstamped = version.map(|version| Version { stamp: crate::common::types::WallTime(0), ..version.clone() });
        return version_digest(key, unstamped.as_ref());
    }
    version_digest(key, version)
}

/// Whether what is stored stays when `version` comes.
pub(crate) fn keeps(planted: Planted, stored: &Version, version: &Version) -> bool {
    if planted!(planted, TieBrokenByArrival) {
        return stored.stamp > version.stamp || stored == version;
    }
    stored >= version
}

/// A key at its place in the table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    token: u64,
    key: Key,
}

impl Place {
    /// To look up. The copy of the key costs less than a search for the first key of its token.
    fn of(token: Token, key: &Key) -> Place {
        Place { token: token.0, key: key.clone() }
    }
}

#[derive(Clone, Debug)]
struct Stored<V> {
    version: V,
    digest: Digest,
}

#[derive(Clone, Debug)]
struct OwnedRange {
    tokens: TokenRange,
    tree: MerkleTree,
}

/// A key of a leaf, as the exchange sees it.
#[derive(Clone, Copy, Debug)]
pub struct LeafItem<'a, V = Version> {
    /// Where the key lies.
    pub token: Token,
    /// The key.
    pub key: &'a Key,
    /// Its version.
    pub version: &'a V,
    /// Their digest.
    pub digest: Digest,
}

/// Groups of keys in [`Table::weighted_digests`].
pub const KEY_GROUPS: usize = 128;

/// What a replica stores.
#[derive(Clone, Debug)]
pub struct Table<V = Version> {
    data: BTreeMap<Place, Stored<V>>,
    /// The same keys in the order of their bytes, with their tokens.
    keys: BTreeMap<Key, Token>,
    /// Owned ranges by their end.
    ranges: BTreeMap<u64, OwnedRange>,
    depth: u8,
    planted: Planted,
}

impl<V: Record> Table<V> {
    /// An empty table over disjoint ranges, each with a tree of 2^depth leaves.
    ///
    /// # Panics
    /// A depth above [`super::merkle::DEPTH_MAX`].
    pub fn new(owned: &[TokenRange], depth: u8) -> Table<V> {
        let range = |&tokens: &TokenRange| (tokens.until, OwnedRange { tokens, tree: MerkleTree::new(depth) });
        let ranges = owned.iter().map(range).collect();
        Table { data: BTreeMap::new(), keys: BTreeMap::new(), ranges, depth, planted: Planted::NONE }
    }

    /// The same with a planted bug.
    pub(crate) fn with(self, planted: Planted) -> Table<V> {
        Table { planted, ..self }
    }

    /// The bug planted in the replica.
    pub(crate) fn planted(&self) -> Planted {
        self.planted
    }

    /// Owns these ranges, disjoint, from now on, and forgets what lies in none of them: those keys, in the table's order.
    pub fn hold(&mut self, owned: &[TokenRange]) -> Vec<Key> {
        let planted = self.planted;
        let former = core::mem::replace(self, Table::new(owned, self.depth).with(planted));
        let mut forgotten = Vec::new();
        for (place, stored) in former.data {
            let token = Token(place.token);
            let Some(range) = self.range_of(token) else {
                forgotten.push(place.key);
                continue;
            };
            let tree = &mut self.ranges.get_mut(&range.until).expect("the range was found just now").tree;
            tree.change(leaf_at(range, self.depth, token), None, Some(&stored.digest));
            self.keys.insert(place.key.clone(), token);
            self.data.insert(place, stored);
        }
        forgotten
    }

    /// Whether the key lies in an owned range.
    pub fn owns(&self, key: &Key) -> bool {
        self.range_of(Token::of_key(key)).is_some()
    }

    /// The owned range that the key lies in.
    pub fn owned_range(&self, key: &Key) -> Option<RangeId> {
        self.range_of(Token::of_key(key)).map(TokenRange::id)
    }

    /// What is stored under a key; a version may be a tombstone.
    pub fn get(&self, key: &Key) -> Option<&V> {
        self.get_at(Token::of_key(key), key)
    }

    /// The same, by the key's token: for who needs it again.
    pub(crate) fn get_at(&self, token: Token, key: &Key) -> Option<&V> {
        Some(&self.stored(token, key)?.version)
    }

    /// [`record_digest`] of what is stored under a key.
    pub fn digest(&self, key: &Key) -> Digest {
        self.digest_at(Token::of_key(key), key)
    }

    pub(crate) fn digest_at(&self, token: Token, key: &Key) -> Digest {
        self.stored(token, key).map_or_else(|| record_digest::<V>(key, None), |stored| stored.digest)
    }

    /// Stores a record in place of what is there.
    ///
    /// # Panics
    /// The key lies in no owned range.
    pub fn put(&mut self, key: Key, record: V) {
        let token = Token::of_key(&key);
        let stored = Stored { digest: record_digest(&key, Some(&record)), version: record };
        let after = stored.digest;
        let (tree, leaf) = leaf_of_owned(&mut self.ranges, self.depth, token);
        let before = match self.data.entry(Place { token: token.0, key }) {
            Entry::Occupied(mut place) => Some(place.insert(stored).digest),
            Entry::Vacant(place) => {
                self.keys.insert(place.key().key.clone(), token);
                place.insert(stored);
                None
            }
        };
        tree.change(leaf, before.as_ref(), Some(&after));
    }

    /// Forgets a key and gives back what was stored. Only for expired tombstones: anything else comes back by repair.
    pub fn remove(&mut self, key: &Key) -> Option<V> {
        let token = Token::of_key(key);
        let stored = self.data.remove(&Place::of(token, key))?;
        self.keys.remove(key);
        let (tree, leaf) = leaf_of_owned(&mut self.ranges, self.depth, token);
        tree.change(leaf, Some(&stored.digest), None);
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

    /// Keys behind `after` (`None`: from the first) in the order of their bytes, with their versions.
    pub fn scan<'a>(&'a self, after: Option<&Key>) -> impl Iterator<Item = (&'a Key, &'a V)> + use<'a, V> {
        let begin = after.map_or(Bound::Unbounded, Bound::Excluded);
        let keys = self.keys.range::<Key, _>((begin, Bound::Unbounded));
        keys.map(|(key, token)| (key, self.get_at(*token, key).expect("both orders hold the same keys")))
    }

    /// Keys of a range in the order of their bytes, with their versions.
    pub fn scan_range<'a>(&'a self, range: &KeyRange) -> impl Iterator<Item = (&'a Key, &'a V)> + use<'a, V> {
        let from = Bound::Included(Key(range.from.0.clone()));
        let to = range.to.as_ref().map_or(Bound::Unbounded, |to| Bound::Excluded(Key(to.0.clone())));
        // A range that ends before it begins is empty, not a panic.
        let turned = range.to.as_ref().is_some_and(|to| *to <= range.from);
        let keys = (!turned).then(|| self.keys.range::<Key, _>((from, to)));
        let keys = keys.into_iter().flatten();
        keys.map(|(key, token)| (key, self.get_at(*token, key).expect("both orders hold the same keys")))
    }

    /// Digest of everything held, straight from keys and versions: no tree and no stored digest has a part in it.
    pub fn state_digest(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        // In the order of the tokens: that of the keys would look each of them up again.
        for (place, stored) in &self.data {
            hash_record(&mut hasher, &place.key, Some(&stored.version));
        }
        hasher.finalize().into()
    }

    /// Digest of each owned range by its end, made like [`Table::state_digest`]; zero for an empty range. Two replicas
    /// agree on a range exactly if these are equal.
    pub fn range_digests(&self) -> Vec<(u64, [u8; 32])> {
        let digest = |range: &OwnedRange| {
            let mut hasher = blake3::Hasher::new();
            let mut empty = true;
            for (place, stored) in self.span(range.tokens, 0, range.tokens.width(), None) {
                hash_record(&mut hasher, &place.key, Some(&stored.version));
                empty = false;
            }
            if empty { EMPTY } else { hasher.finalize().into() }
        };
        self.ranges.iter().map(|(&until, range)| (until, digest(range))).collect()
    }

    /// For groups of keys a byte each: the sum of their digests, times the weight of the range that they lie in.
    pub fn weighted_digests(&self, weight: impl Fn(RangeId) -> u8) -> [u8; KEY_GROUPS] {
        let mut sums = [0_u8; KEY_GROUPS];
        for range in self.ranges.values() {
            let weight = weight(range.tokens.id());
            for (place, stored) in self.span(range.tokens, 0, range.tokens.width(), None) {
                let sum = &mut sums[place.token as usize % KEY_GROUPS];
                *sum = sum.wrapping_add(weight.wrapping_mul(stored.digest[0]));
            }
        }
        sums
    }

    /// Keys whose record is such.
    pub fn count(&self, is_such: impl Fn(&V) -> bool) -> usize {
        self.data.values().filter(|stored| is_such(&stored.version)).count()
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

    /// Hash of a node of a range's tree, level 0 being the root; `None`: the range is not owned, or has no such node.
    pub fn node_hash(&mut self, range: RangeId, level: u8, position: u32) -> Option<Hash> {
        let tree = &mut self.ranges.get_mut(&range.0)?.tree;
        tree.refresh();
        tree.hash(level, position)
    }

    /// Which leaf of which owned range a key lies in.
    pub fn leaf_of(&self, key: &Key) -> Option<(RangeId, u32)> {
        let token = Token::of_key(key);
        let range = self.range_of(token)?;
        Some((range.id(), leaf_at(range, self.depth, token)))
    }

    /// A leaf's keys behind `after` (`None`: from the first) in the table's order; none if there is no such leaf. `after`
    /// must lie in the leaf.
    pub fn leaf<'a>(
        &'a self,
        range: RangeId,
        leaf: u32,
        after: Option<&Key>,
    ) -> impl Iterator<Item = LeafItem<'a, V>> + use<'a, V> {
        let owned = self.ranges.get(&range.0).filter(|_| leaf >> self.depth == 0);
        let items = owned.map(|range| {
            let (begin, end) = leaf_offsets(range.tokens, self.depth, leaf);
            self.span(range.tokens, begin, end, after)
        });
        items.into_iter().flatten().map(|(place, stored)| LeafItem {
            token: Token(place.token),
            key: &place.key,
            version: &stored.version,
            digest: stored.digest,
        })
    }

    /// What is stored at offsets `begin..end` of a range, behind `after` if it is given, clockwise.
    fn span<'a>(
        &'a self,
        range: TokenRange,
        begin: u128,
        end: u128,
        after: Option<&Key>,
    ) -> impl Iterator<Item = (&'a Place, &'a Stored<V>)> + use<'a, V> {
        // At most two pieces: up to the greatest token, and from zero on.
        let first = u128::from(range.after.wrapping_add(1));
        let (low, high) = (first + begin, first + end); // no circle yet: up to 2^65
        const CIRCLE: u128 = 1 << 64;
        let before_zero = (low.min(CIRCLE), high.min(CIRCLE));
        let behind_zero = (low.max(CIRCLE) - CIRCLE, high.max(CIRCLE) - CIRCLE);
        let after = after.map(|key| (Token::of_key(key).0, key));
        let after_is_behind_zero =
            after.is_some_and(|(token, _)| u128::from(token) < behind_zero.1 && u128::from(token) >= behind_zero.0);
        let before = self.piece(before_zero, after.filter(|_| !after_is_behind_zero));
        let before = before.filter(move |_| !after_is_behind_zero);
        before.chain(self.piece(behind_zero, after.filter(|_| after_is_behind_zero)))
    }

    /// What is stored at tokens `begin..end`, behind `after` if it is given.
    fn piece<'a>(
        &'a self,
        (begin, end): (u128, u128),
        after: Option<(u64, &Key)>,
    ) -> impl Iterator<Item = (&'a Place, &'a Stored<V>)> + use<'a, V> {
        // An end of 2^64 has no token of its own: the last one stands for it.
        let bounds = (begin < end).then(|| (begin as u64, (end - 1) as u64));
        let items = bounds.map(|(first, last)| {
            let begin = match after {
                Some((token, key)) => Bound::Excluded(Place::of(Token(token), key)),
                None => Bound::Included(Place { token: first, key: Key(Vec::new()) }),
            };
            let items = self.data.range((begin, Bound::Unbounded));
            items.take_while(move |(place, _)| place.token <= last)
        });
        items.into_iter().flatten()
    }

    fn stored(&self, token: Token, key: &Key) -> Option<&Stored<V>> {
        self.data.get(&Place::of(token, key))
    }

    pub(crate) fn range_of(&self, token: Token) -> Option<TokenRange> {
        // The first end at or behind the token; behind the last end the circle closes.
        let next = self.ranges.range(token.0..).next().or_else(|| self.ranges.iter().next())?;
        let range = next.1.tokens;
        range.contains(token).then_some(range)
    }
}

impl Table {
    /// Takes the version if it is greater than the stored one; says whether it did.
    ///
    /// # Panics
    /// The key lies in no owned range.
    pub fn merge(&mut self, key: Key, version: Version) -> bool {
        self.merge_at(Token::of_key(&key), key, version)
    }

    /// The same, by the key's token.
    pub(crate) fn merge_at(&mut self, token: Token, key: Key, version: Version) -> bool {
        let planted = self.planted;
        let is_delete = version.value.is_none();
        let (tree, leaf) = leaf_of_owned(&mut self.ranges, self.depth, token);
        let (before, after) = match self.data.entry(Place { token: token.0, key }) {
            Entry::Occupied(place) if keeps(planted, &place.get().version, &version) => return false,
            Entry::Occupied(mut place) => {
                let digest = if planted!(planted, StaleDigest) {
                    place.get().digest
                } else {
                    stored_digest(planted, &place.key().key, Some(&version))
                };
                (Some(place.insert(Stored { version, digest }).digest), digest)
            }
            Entry::Vacant(place) => {
                let digest = stored_digest(planted, &place.key().key, Some(&version));
                self.keys.insert(place.key().key.clone(), token);
                place.insert(Stored { version, digest });
                (None, digest)
            }
        };
        if planted!(planted, MerkleMissesDeletes) && is_delete {
            tree.change_unseen(leaf, before.as_ref(), Some(&after));
        } else {
            tree.change(leaf, before.as_ref(), Some(&after));
        }
        true
    }
}

/// The tree and the leaf of a token.
///
/// # Panics
/// The token lies in no owned range.
fn leaf_of_owned(ranges: &mut BTreeMap<u64, OwnedRange>, depth: u8, token: Token) -> (&mut MerkleTree, u32) {
    // As in `Table::range_of`.
    let until = ranges.range(token.0..).next().or_else(|| ranges.iter().next()).map(|(&until, _)| until);
    let range = until.and_then(|until| ranges.get_mut(&until)).filter(|range| range.tokens.contains(token));
    let range = range.expect("a key of another node's range was merged into the table");
    (&mut range.tree, leaf_at(range.tokens, depth, token))
}

/// The leaf that a token of the range lies in.
fn leaf_at(range: TokenRange, depth: u8, token: Token) -> u32 {
    let leaf = (u128::from(range.offset(token)) << depth) / range.width();
    u32::try_from(leaf).expect("a token inside the range has a leaf below 2^depth")
}

/// Offsets `begin..end` of a leaf's tokens in its range: the ones that [`leaf_at`] maps to it.
fn leaf_offsets(range: TokenRange, depth: u8, leaf: u32) -> (u128, u128) {
    let bound = |leaf: u128| (leaf * range.width()).div_ceil(1 << depth);
    (bound(u128::from(leaf)), bound(u128::from(leaf) + 1))
}
