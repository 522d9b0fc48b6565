//! The Merkle tree of one token range.
//!
//! Source: *Database Internals*, chapter 12 ("Merkle trees"); the Dynamo paper, section 4.7. A complete binary tree of
//! 2^depth leaves; a leaf covers the keys of an even share of the range's tokens.
//!
//! Invariants:
//! - A hash depends on the content alone, never on the order it came about in: an empty leaf is all zero, an inner node is
//!   all zero when both children are, else blake3(left || right).
//! - The hash of a leaf is the sum of its keys' digests, and their number. So a write costs the key that changed and not the leaf, and
//!   no hashing. Sums can be forged by whoever chooses values by the million for that purpose; replicas of one cluster have no reason to.
//! - Hashes above the leaves are made anew only when somebody asks, and only on the paths of leaves that changed.
//!
//! Only what is not zero is kept, so that a deep tree of a small store costs little memory.
//!
//! Left out: fan-outs other than 2 (an exchange skips levels instead), and what a digest is made of (see [`super::table::Table`]).

#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::common::hash::Digest;

/// A hash in a tree; all zero for nothing.
pub type Hash = [u8; 32];

/// The hash of nothing.
pub const EMPTY: Hash = [0; 32];

/// Deepest tree that can be made: positions are 32 bits wide.
pub const DEPTH_MAX: u8 = 30;

/// Neighbouring leaves kept in one piece, as a power of 2: few enough that a store of few keys stays small, enough that the map of the
/// pieces stays in the processor's cache.
const PAGE_BITS: u32 = 4;

/// What a leaf holds.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Leaf {
    lanes: [u64; 2],
    keys: u32,
    /// Whether the hashes above are out of date. Then it is in the tree's list.
    dirty: bool,
}

type Page = [Leaf; 1 << PAGE_BITS];

impl Leaf {
    fn lanes_of(digest: &Digest) -> [u64; 2] {
        let number = u128::from_be_bytes(*digest);
        [(number >> 64) as u64, number as u64]
    }

    fn add(&mut self, digest: &Digest) {
        for (lane, number) in self.lanes.iter_mut().zip(Leaf::lanes_of(digest)) {
            *lane = lane.wrapping_add(number);
        }
        self.keys += 1;
    }

    fn subtract(&mut self, digest: &Digest) {
        for (lane, number) in self.lanes.iter_mut().zip(Leaf::lanes_of(digest)) {
            *lane = lane.wrapping_sub(number);
        }
        self.keys -= 1;
        assert!(self.keys > 0 || self.lanes == [0; 2], "an empty leaf has a sum");
    }

    fn hash(&self) -> Hash {
        let mut hash = EMPTY;
        hash[..8].copy_from_slice(&self.lanes[0].to_be_bytes());
        hash[8..16].copy_from_slice(&self.lanes[1].to_be_bytes());
        hash[16..20].copy_from_slice(&self.keys.to_be_bytes());
        hash
    }
}

/// A tree of 2^depth leaves.
#[derive(Clone, Debug)]
pub struct MerkleTree {
    depth: u8,
    /// Leaves by their position without its last bits.
    leaves: BTreeMap<u32, Box<Page>>,
    /// Hashes above the leaves by heap number (root 1, children of n are 2n and 2n + 1), the zero ones left out.
    hashes: BTreeMap<u32, Hash>,
    /// Positions of the leaves that changed since the last refresh, each once.
    dirty: Vec<u32>,
}

impl MerkleTree {
    /// The tree of an empty range.
    ///
    /// # Panics
    /// Deeper than [`DEPTH_MAX`].
    pub fn new(depth: u8) -> MerkleTree {
        assert!(depth <= DEPTH_MAX, "a Merkle tree of depth {depth}, the limit is {DEPTH_MAX}");
        MerkleTree { depth, leaves: BTreeMap::new(), hashes: BTreeMap::new(), dirty: Vec::new() }
    }

    /// A key of a leaf had this digest, and has that one now; `None`: it was not there, or is not any more.
    ///
    /// # Panics
    /// No such leaf, or one that is empty without a digest that it never had.
    pub fn change(&mut self, leaf: u32, before: Option<&Digest>, after: Option<&Digest>) {
        let changed = self.change_unseen(leaf, before, after);
        if !core::mem::replace(&mut changed.dirty, true) {
            self.dirty.push(leaf);
        }
    }

    /// The same, and the hashes above are taken for up to date.
    pub(crate) fn change_unseen(&mut self, leaf: u32, before: Option<&Digest>, after: Option<&Digest>) -> &mut Leaf {
        assert!(leaf >> self.depth == 0, "leaf {leaf} in a tree of depth {}", self.depth);
        let page = self.leaves.entry(leaf >> PAGE_BITS).or_default();
        let leaf = &mut page[place_in_page(leaf)];
        if let Some(digest) = after {
            leaf.add(digest);
        }
        if let Some(digest) = before {
            leaf.subtract(digest);
        }
        leaf
    }

    /// Leaves that changed since the last refresh.
    pub fn dirty_count(&self) -> usize {
        self.dirty.len()
    }

    /// Brings all hashes up to date.
    pub fn refresh(&mut self) {
        if self.dirty.is_empty() {
            return;
        }
        let mut changed = core::mem::take(&mut self.dirty);
        changed.sort_unstable();
        for &leaf in &changed {
            let page = self.leaves.get_mut(&(leaf >> PAGE_BITS)).expect("a leaf that changed is kept");
            page[place_in_page(leaf)].dirty = false;
            if page.iter().all(|leaf| leaf.keys == 0 && !leaf.dirty) {
                self.leaves.remove(&(leaf >> PAGE_BITS));
            }
        }
        for level in (0..self.depth).rev() {
            changed.iter_mut().for_each(|position| *position >>= 1);
            changed.dedup();
            changed.retain(|&position| {
                let children = [position << 1, position << 1 | 1].map(|child| self.get(level + 1, child));
                let hash = parent_hash(&children);
                let number = 1 << level | position;
                let before = if hash == EMPTY { self.hashes.remove(&number) } else { self.hashes.insert(number, hash) };
                before.unwrap_or(EMPTY) != hash
            });
        }
    }

    /// The hash of a node; level 0 is the root. `None`: no such node.
    ///
    /// # Panics
    /// With dirty leaves: the answer would be of a state that never was.
    pub fn hash(&self, level: u8, position: u32) -> Option<Hash> {
        assert!(self.dirty.is_empty(), "a Merkle tree was asked before it was refreshed");
        (level <= self.depth && position >> level == 0).then(|| self.get(level, position))
    }

    fn get(&self, level: u8, position: u32) -> Hash {
        if level < self.depth {
            return self.hashes.get(&(1 << level | position)).copied().unwrap_or(EMPTY);
        }
        let page = self.leaves.get(&(position >> PAGE_BITS));
        page.map_or(EMPTY, |page| page[place_in_page(position)].hash())
    }
}

fn place_in_page(leaf: u32) -> usize {
    (leaf & ((1 << PAGE_BITS) - 1)) as usize
}

fn parent_hash(children: &[Hash; 2]) -> Hash {
    if *children == [EMPTY, EMPTY] { EMPTY } else { blake3::hash(children.as_flattened()).into() }
}
