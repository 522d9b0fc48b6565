//! The consistent-hash ring, which assigns keys to nodes.
//!
//! Source: *Database Internals*, chapter 12, and the Dynamo paper (section 4.2). A *token* is a
//! position on the ring. Each key hashes to a token, and each member has `vnodes` tokens (its
//! virtual nodes), which divide the ring into *ranges*. A key's *preference list* holds its
//! replicas: the first N distinct nodes clockwise from its token, where N is the replication
//! factor. With zones, the walk skips the nodes of each zone that already has its replicas, like
//! Cassandra's `NetworkTopologyStrategy`.
//!
//! Invariants:
//! - The ring depends only on the set of members, `vnodes`, `replication` and the zones, not on the
//!   order of the members.
//! - The ranges partition the token space: each token is in exactly one range.
//! - Each range has min(N, members) distinct replicas.
//!
//! Two members may get the same token. Both stay at that position, with the smaller ID first, and
//! the position delimits only one range.
//!
//! A ring is immutable. A membership change creates a new ring (see [`topology`]). Weights and
//! racks are not implemented.

#[cfg(test)]
mod tests;
mod token_set;
pub mod topology;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::common::collect::by_insertion;
use crate::common::hash::{first_bytes, hash_of};
use crate::common::types::{Key, NodeId};

pub use token_set::TokenSet;

/// A position on the ring of 2^64 tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token(pub u64);

impl Token {
    /// Returns the token of a key: the first 8 bytes of its BLAKE3 hash, big-endian.
    pub fn of_key(key: &Key) -> Token {
        Token(u64::from_be_bytes(first_bytes(blake3::hash(&key.0).as_bytes())))
    }

    /// Returns the token of a virtual node.
    fn of_vnode(node: NodeId, vnode: u16) -> Token {
        Token(u64::from_be_bytes(hash_of(&[b"hearsay token", &node.0.to_be_bytes(), &vnode.to_be_bytes()])))
    }
}

/// Names a range by the last token in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RangeId(pub u64);

/// The tokens clockwise after `after`, up to and including `until`. A range may wrap around zero.
/// Equal ends denote the entire ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TokenRange {
    /// The last token of the preceding range.
    pub after: u64,
    /// Last token of this range.
    pub until: u64,
}

impl TokenRange {
    /// Returns the ID of the range.
    pub fn id(self) -> RangeId {
        RangeId(self.until)
    }

    /// Returns the number of tokens in the range, from 1 to 2^64.
    pub fn width(self) -> u128 {
        match self.until.wrapping_sub(self.after) {
            0 => 1 << 64,
            width => u128::from(width),
        }
    }

    /// Returns the clockwise distance from the range's first token to `token`. It is less than
    /// [`TokenRange::width`] if the range contains the token.
    pub fn offset(self, token: Token) -> u64 {
        token.0.wrapping_sub(self.after).wrapping_sub(1)
    }

    /// Whether the token lies in the range.
    pub fn contains(self, token: Token) -> bool {
        u128::from(self.offset(token)) < self.width()
    }
}

/// The ring of a cluster, with a precomputed preference list for every range.
#[derive(Clone, Debug)]
pub struct Ring {
    /// Ends of the ranges, ascending, distinct.
    ends: Vec<u64>,
    /// The concatenated preference lists in the order of `ends`. Each has `copies` nodes if
    /// `starts` is empty.
    preference: Vec<NodeId>,
    /// The start of each list, followed by the end of the last list. Empty if all lists have the
    /// same length.
    starts: Vec<u32>,
    /// Length of each preference list.
    copies: usize,
    /// Ranges that each member is a replica of, ascending.
    owned: BTreeMap<NodeId, Vec<RangeId>>,
}

impl Ring {
    /// Builds the ring of these members, ignoring duplicates. With fewer than `replication`
    /// members, every member holds every key.
    ///
    /// # Panics
    /// Panics if there are no members, virtual nodes or replicas. A validated configuration rules
    /// this out.
    pub fn new(members: &[NodeId], vnodes: u16, replication: u8) -> Ring {
        assert!(vnodes > 0, "a ring needs at least one virtual node a member");
        let members: BTreeSet<NodeId> = members.iter().copied().collect();
        let places = members
            .iter()
            .flat_map(|&node| (0..vnodes).map(move |vnode| (Token::of_vnode(node, vnode).0, node)))
            .collect();
        Ring::from_places(places, replication)
    }

    /// Builds a ring from the end token and preference list of each range.
    fn from_lists(lists: Vec<(u64, Vec<NodeId>)>, copies: usize) -> Ring {
        assert!(!lists.is_empty(), "a ring needs at least one range");
        assert!(lists.is_sorted_by(|a, b| a.0 < b.0), "the ranges are in ascending order");
        let mut ring =
            Ring { ends: Vec::new(), preference: Vec::new(), starts: alloc::vec![0], copies, owned: BTreeMap::new() };
        for (end, nodes) in lists {
            ring.ends.push(end);
            for &node in &nodes {
                ring.owned.entry(node).or_default().push(RangeId(end));
            }
            ring.preference.extend(nodes);
            ring.starts.push(u32::try_from(ring.preference.len()).expect("members times tokens is far below 2^32"));
        }
        ring
    }

    /// Builds a ring from the positions of the virtual nodes, given as (token, member) pairs.
    fn from_places(places: Vec<(u64, NodeId)>, replication: u8) -> Ring {
        Ring::from_places_in_zones(places, &[replication], &|_| 0)
    }

    /// Builds a ring on which each zone has the number of replicas in `factors`, or all of its members.
    fn from_places_in_zones(mut places: Vec<(u64, NodeId)>, factors: &[u8], zone_of: &dyn Fn(NodeId) -> usize) -> Ring {
        places.sort_unstable();
        places.dedup();
        let members: BTreeSet<NodeId> = places.iter().map(|&(_, node)| node).collect();
        let size = |zone| members.iter().filter(|node| zone_of(**node) == zone).count();
        let quotas: Vec<usize> =
            factors.iter().enumerate().map(|(zone, &factor)| size(zone).min(factor.into())).collect();
        let copies = quotas.iter().sum();
        let mut missing = quotas.clone();
        assert!(copies > 0, "a ring needs at least one member and one replica");

        let mut ring = Ring {
            ends: Vec::with_capacity(places.len()),
            preference: Vec::with_capacity(places.len() * copies),
            starts: Vec::new(),
            copies,
            owned: by_insertion(members.iter().map(|&node| (node, Vec::new()))),
        };
        for (first, &(token, _)) in places.iter().enumerate() {
            if ring.ends.last() == Some(&token) {
                continue; // a second node at the same place
            }
            ring.ends.push(token);
            let begin = ring.preference.len();
            missing.copy_from_slice(&quotas);
            for &(_, node) in places[first..].iter().chain(&places[..first]) {
                if ring.preference.len() == begin + copies {
                    break;
                }
                let missing = &mut missing[zone_of(node)];
                if *missing > 0 && !ring.preference[begin..].contains(&node) {
                    *missing -= 1;
                    ring.preference.push(node);
                    ring.owned.get_mut(&node).expect("every place belongs to a member").push(RangeId(token));
                }
            }
            assert_eq!(ring.preference.len(), begin + copies, "a walk round the ring meets every member");
        }
        ring
    }

    /// Returns the token of `key`.
    pub fn token(&self, key: &Key) -> Token {
        Token::of_key(key)
    }

    /// The key's preference list: its replicas, all distinct, in the order of the ring.
    pub fn replicas(&self, key: &Key) -> &[NodeId] {
        self.replicas_at(Token::of_key(key))
    }

    /// The preference list of the range that this token lies in.
    pub fn replicas_at(&self, token: Token) -> &[NodeId] {
        self.list(self.index_at(token))
    }

    /// Returns every member once, clockwise from the key's token. The replicas come first, in the
    /// order of [`Ring::replicas`], followed by the fallback candidates.
    pub fn walk(&self, key: &Key) -> impl Iterator<Item = NodeId> + '_ {
        let first = self.index_at(Token::of_key(key));
        let mut seen = BTreeSet::new();
        (0..self.ends.len())
            .flat_map(move |step| self.list((first + step) % self.ends.len()))
            .copied()
            .filter(move |node| seen.insert(*node))
    }

    /// Whether the node is one of the key's replicas.
    pub fn is_replica(&self, node: NodeId, key: &Key) -> bool {
        self.replicas(key).contains(&node)
    }

    /// The preference list of a range; `None`: no such range.
    pub fn range_replicas(&self, range: RangeId) -> Option<&[NodeId]> {
        Some(self.list(self.ends.binary_search(&range.0).ok()?))
    }

    /// The tokens of a range; `None`: no such range.
    pub fn range(&self, range: RangeId) -> Option<TokenRange> {
        Some(self.range_at_index(self.ends.binary_search(&range.0).ok()?))
    }

    /// The range that this token lies in.
    pub fn range_at(&self, token: Token) -> TokenRange {
        self.range_at_index(self.index_at(token))
    }

    /// Every range, ascending by its end.
    pub fn ranges(&self) -> impl Iterator<Item = TokenRange> + '_ {
        (0..self.ends.len()).map(|index| self.range_at_index(index))
    }

    /// Returns the ranges that `node` replicates, in ascending order. A non-member has none.
    pub fn owned_ranges(&self, node: NodeId) -> &[RangeId] {
        self.owned.get(&node).map_or(&[], Vec::as_slice)
    }

    /// Returns the token ranges that `node` replicates, as input for
    /// [`crate::storage::table::Table::new`].
    pub fn owned_token_ranges(&self, node: NodeId) -> Vec<TokenRange> {
        self.owned_ranges(node).iter().filter_map(|&range| self.range(range)).collect()
    }

    /// The ends of the ranges that both nodes are replicas of, ascending.
    pub fn shared_ranges(&self, a: NodeId, b: NodeId) -> Vec<u64> {
        let shared = |range: &RangeId| self.range_replicas(*range).is_some_and(|nodes| nodes.contains(&b));
        self.owned_ranges(a).iter().filter(|range| shared(range)).map(|range| range.0).collect()
    }

    /// The other nodes that share a range with this one, ascending.
    pub fn neighbours(&self, node: NodeId) -> Vec<NodeId> {
        let replicas = self.owned_ranges(node).iter().filter_map(|&range| self.range_replicas(range)).flatten();
        let distinct: BTreeSet<NodeId> = replicas.copied().filter(|&other| other != node).collect();
        distinct.into_iter().collect()
    }

    /// Whether the node is a member.
    pub fn is_member(&self, node: NodeId) -> bool {
        self.owned.contains_key(&node)
    }

    /// Every member, ascending.
    pub fn members(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.owned.keys().copied()
    }

    /// Replicas of each key: the configured N, or all members if there are fewer.
    pub fn copies(&self) -> usize {
        self.copies
    }

    /// Returns the index in `ends` of the range that contains `token`.
    fn index_at(&self, token: Token) -> usize {
        // The ring wraps around: tokens after the last end belong to the first range.
        self.ends.partition_point(|&end| end < token.0) % self.ends.len()
    }

    /// Returns the preference list of the range at `index`.
    fn list(&self, index: usize) -> &[NodeId] {
        if let (Some(&begin), Some(&end)) = (self.starts.get(index), self.starts.get(index + 1)) {
            return &self.preference[begin as usize..end as usize];
        }
        &self.preference[index * self.copies..(index + 1) * self.copies]
    }

    fn range_at_index(&self, index: usize) -> TokenRange {
        let before = index.checked_sub(1).unwrap_or(self.ends.len() - 1);
        TokenRange { after: self.ends[before], until: self.ends[index] }
    }
}
