//! Range clocks, which record per token range the dots that a store has accounted for beyond its
//! node clock.
//! A *token* is a key's position on the ring. A *dot* identifies a write, and the *node clock*
//! lists
//! the dots that a node has seen. Its *base* is the counter up to which it has no gaps. A key's
//! *container* holds its values and a *vector* of the dots seen for the key. *Stripping* removes
//! the
//! vector entries that a clock covers, and *filling* restores them. The container of a deleted key
//! can be removed once its vector is empty.
//!
//! The base of a node clock applies to all keys, so it stops at a dot that only an absent member
//! has or that was lost with a disk. Deletes whose vectors lie beyond that base would keep their
//! containers forever. A neighbor's clock may be further ahead. A full comparison with that
//! neighbor is equivalent to joining its container for every shared key, including keys that
//! neither node stores. Its clock from before the comparison is therefore valid here for the shared
//! tokens. This does not need the absent member, and no clock covers the writes that only that
//! member has.
//!
//! Range clocks are used only to strip and fill. Exchanges, the dot log and new dots use the node
//! clock.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{CausalStore, VersionVector, codec};
use crate::common::types::NodeId;
use crate::ring::{Token, TokenSet};
use crate::storage::batch::WriteBatch;

/// The maximum number of vector entries in one message. Further entries are not vouched for.
const ENTRIES_MAX: usize = 16_384;

/// Version vectors sorted by start token. Each applies up to the start of the next.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeClocks(Vec<(u64, VersionVector)>);

impl RangeClocks {
    /// Returns the clocks in which one vector applies to all tokens.
    pub(crate) fn uniform(vector: VersionVector) -> RangeClocks {
        RangeClocks([(0, vector)].into())
    }

    /// Returns the vector that applies to `token`.
    pub(super) fn vector_at(&self, token: Token) -> Option<&VersionVector> {
        self.0[..self.0.partition_point(|(first, _)| *first <= token.0)].last().map(|(_, vector)| vector)
    }

    /// Returns the join of both range clocks, restricted to `tokens`.
    fn join_within(&self, other: &RangeClocks, tokens: &TokenSet) -> RangeClocks {
        let mut edges: Vec<u64> =
            self.0.iter().chain(&other.0).map(|(first, _)| *first).chain(tokens.edges()).collect();
        edges.sort_unstable();
        let joined = |token| {
            [self, other]
                .into_iter()
                .filter_map(move |clocks| clocks.vector_at(token))
                .flat_map(|token_vector| token_vector.iter())
        };
        let piece = |first| {
            let vector =
                if tokens.contains(Token(first)) { joined(Token(first)).collect() } else { VersionVector::default() };
            (first, vector)
        };
        let mut pieces: Vec<(u64, VersionVector)> = edges.into_iter().map(piece).collect();
        pieces.dedup_by(|a, b| a.1 == b.1);
        RangeClocks(pieces.into_iter().skip_while(|(_, vector)| vector.is_empty()).collect())
    }
}

impl CausalStore {
    /// Returns whether the node clock still lacks dots that deletes were waiting for at the
    /// previous call.
    pub(crate) fn is_behind(&mut self) -> bool {
        let is_missing = |(actor, counter)| !self.is_settled() || self.clock.base(actor) < counter;
        let is_behind = self.awaited.iter().any(is_missing);
        self.awaited = self.bare.values().take(super::store::STEP).flat_map(|bare| bare.vector().iter()).collect();
        self.epochs.is_stalled = is_behind && self.is_settled();
        is_behind
    }

    /// Removes the entries that the node clock covers. That clock must be valid for all held tokens.
    pub(super) fn strip_range_clocks(&mut self, durable: &mut WriteBatch) {
        let pieces = &mut self.range_clocks.0;
        for (_, vector) in pieces.iter_mut() {
            vector.retain(|actor, counter| counter > self.clock.base(actor));
        }
        pieces.dedup_by(|a, b| a.1 == b.1);
        if pieces.first().is_some_and(|(_, vector)| vector.is_empty()) {
            pieces.remove(0);
        }
        codec::put(durable, codec::RANGE_CLOCKS.into(), &self.range_clocks);
    }

    /// Returns the dots that this store accounts for in the token ranges that it shares with
    /// `peer`.
    pub(super) fn vouch(&self, peer: NodeId) -> RangeClocks {
        let bases = RangeClocks::uniform(self.clock.bases());
        let own = bases.join_within(&bases, &self.spoken_for());
        let mut vouched =
            own.join_within(&self.range_clocks, &self.ring.owned_token_ranges(peer).into_iter().collect());
        let mut entries = 0;
        for (_, vector) in &mut vouched.0 {
            entries += vector.len();
            vector.retain(|_, _| entries <= ENTRIES_MAX);
        }
        vouched
    }

    /// Adopts the clocks that a peer vouched for before a full comparison, and discards the clocks
    /// of tokens that are not held.
    pub(super) fn adopt(&mut self, vouched: &RangeClocks, durable: &mut WriteBatch) {
        let joined = self.range_clocks.join_within(vouched, &self.table.ranges().collect());
        if joined != self.range_clocks {
            codec::put(durable, codec::RANGE_CLOCKS.into(), &joined);
            self.range_clocks = joined;
        }
    }
}
