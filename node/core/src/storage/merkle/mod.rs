//! The Merkle tree of one token range, which is a section of the consistent-hash ring. Two replicas
//! compare their trees to find the keys on which they differ.
//!
//! Source: *Database Internals*, chapter 12 ("Merkle trees"); the Dynamo paper, section 4.7. The
//! tree is a complete binary tree with 2^depth leaves, each covering an equal share of the range's
//! tokens.
//!
//! Invariants:
//! - A hash depends only on the content, not on the order of changes. An empty leaf is zero. An
//!   inner node is zero if both children are, and blake3(left || right) otherwise.
//! - A leaf's hash is the sum of its keys' digests together with their count, so a write updates it
//!   without rehashing the leaf. An attacker who tries millions of values could forge a sum, but
//!   replicas of one cluster have no reason to.
//! - Inner hashes are recomputed lazily, and only on the paths above changed leaves.
//!
//! Only nonzero hashes are stored, so a deep tree over a small store uses little memory.
//!
//! The fan-out is always 2, and an exchange skips levels instead. [`super::table::Table`] defines
//! the digests.

#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::common::hash::Digest;

/// The hash of a tree node. It is all zeros for an empty subtree.
pub type Hash = [u8; 32];

/// The hash of an empty subtree.
pub const EMPTY: Hash = [0; 32];

/// The maximum depth, limited by the 32-bit positions.
pub const DEPTH_MAX: u8 = 30;

/// The base-2 logarithm of the number of adjacent leaves stored in one page. Small pages keep a
/// sparse store small, and large pages keep the page map in the CPU cache.
const PAGE_BITS: u32 = 4;

/// The sum and the number of the digests in a leaf.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Leaf {
    /// The sum of the digests, as two 64-bit halves that wrap independently.
    lanes: [u64; 2],
    keys: u32,
    /// Whether the hashes above this leaf are out of date. A dirty leaf is in the tree's `dirty`
    /// list.
    dirty: bool,
}

/// Adjacent leaves that are allocated together.
type Page = [Leaf; 1 << PAGE_BITS];

impl Leaf {
    /// Splits a digest into its two 64-bit halves.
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
    /// The pages of leaves, keyed by leaf position shifted right by `PAGE_BITS`.
    leaves: BTreeMap<u32, Box<Page>>,
    /// The nonzero inner hashes by heap index: the root is 1, and the children of n are 2n and 2n +
    /// 1.
    hashes: BTreeMap<u32, Hash>,
    /// Positions of the leaves that changed since the last refresh, each once.
    dirty: Vec<u32>,
}

impl MerkleTree {
    /// Returns the tree of an empty range.
    ///
    /// # Panics
    /// Panics if `depth` exceeds [`DEPTH_MAX`].
    pub fn new(depth: u8) -> MerkleTree {
        assert!(depth <= DEPTH_MAX, "a Merkle tree of depth {depth}, the limit is {DEPTH_MAX}");
        MerkleTree { depth, leaves: BTreeMap::new(), hashes: BTreeMap::new(), dirty: Vec::new() }
    }

    /// Replaces the digest `before` of a key in `leaf` with `after`. `None` means that the key is
    /// absent.
    ///
    /// # Panics
    /// Panics if the leaf does not exist, or if it becomes empty after the removal of a digest that
    /// it never had.
    pub fn change(&mut self, leaf: u32, before: Option<&Digest>, after: Option<&Digest>) {
        let changed = self.change_without_marking_dirty(leaf, before, after);
        if !core::mem::replace(&mut changed.dirty, true) {
            self.dirty.push(leaf);
        }
    }

    /// Updates a leaf like [`MerkleTree::change`], but does not mark it dirty, so the hashes above
    /// it are not recomputed.
    pub(crate) fn change_without_marking_dirty(
        &mut self,
        leaf: u32,
        before: Option<&Digest>,
        after: Option<&Digest>,
    ) -> &mut Leaf {
        assert!(leaf >> self.depth == 0, "leaf {leaf} in a tree of depth {}", self.depth);
        let page = self.leaves.entry(leaf >> PAGE_BITS).or_default();
        let leaf = &mut page[index_in_page(leaf)];
        if let Some(digest) = after {
            leaf.add(digest);
        }
        if let Some(digest) = before {
            leaf.subtract(digest);
        }
        leaf
    }

    /// Returns the number of leaves that changed since the last refresh.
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
            let page = self.leaves.get_mut(&(leaf >> PAGE_BITS)).expect("a dirty leaf is stored");
            page[index_in_page(leaf)].dirty = false;
            if page.iter().all(|leaf| leaf.keys == 0 && !leaf.dirty) {
                self.leaves.remove(&(leaf >> PAGE_BITS));
            }
        }

        // Recompute the parents level by level, and continue only above hashes that changed.
        for level in (0..self.depth).rev() {
            for position in &mut changed {
                *position >>= 1;
            }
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

    /// Returns the hash of a node, or `None` if there is no such node. Level 0 is the root.
    ///
    /// # Panics
    /// Panics if leaves have changed since the last refresh, because the hashes would be
    /// inconsistent.
    pub fn hash(&self, level: u8, position: u32) -> Option<Hash> {
        assert!(self.dirty.is_empty(), "a Merkle tree was asked before it was refreshed");
        (level <= self.depth && position >> level == 0).then(|| self.get(level, position))
    }

    /// Returns the hash of a node without checking that the tree is up to date.
    fn get(&self, level: u8, position: u32) -> Hash {
        if level < self.depth {
            return self.hashes.get(&(1 << level | position)).copied().unwrap_or(EMPTY);
        }
        let page = self.leaves.get(&(position >> PAGE_BITS));
        page.map_or(EMPTY, |page| page[index_in_page(position)].hash())
    }
}

fn index_in_page(leaf: u32) -> usize {
    (leaf & ((1 << PAGE_BITS) - 1)) as usize
}

fn parent_hash(children: &[Hash; 2]) -> Hash {
    if *children == [EMPTY, EMPTY] { EMPTY } else { blake3::hash(children.as_flattened()).into() }
}
