//! Range clocks: per token, dots that a store has accounted for although its node clock can't say so.
//!
//! A node clock's base speaks for all keys at once, so it stops at a dot that only an absent member can tell of, or that was lost with a
//! disk; and deletes whose vectors lie beyond it would keep their containers. But a neighbour's clock may be further. Having compared
//! everything with that neighbour is the same as having joined its container of every shared key, of those that neither stores, too.
//! So what its clock said before the comparison holds here from then on, for the shared tokens. The absent member is not needed for that,
//! and what it alone keeps is covered by nobody's clock.
//!
//! Range clocks only strip and fill. Exchanges, the log and the making of dots go by the node clock.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{CausalStore, VersionVector, codec};
use crate::common::types::{Key, NodeId};
use crate::ring::{Token, TokenSet};
use crate::storage::batch::WriteBatch;

/// Entries of vectors in one message; what is beyond them is not vouched for.
const ENTRIES_MAX: usize = 16_384;

/// Version vectors by ascending token, each for the tokens up to the next one's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeClocks(Vec<(u64, VersionVector)>);

impl RangeClocks {
    fn at(&self, token: Token) -> Option<&VersionVector> {
        self.0[..self.0.partition_point(|(first, _)| *first <= token.0)].last().map(|(_, vector)| vector)
    }

    /// What is accounted for of a key.
    pub(super) fn of(&self, key: &Key) -> Option<&VersionVector> {
        // Most stores have none, and are spared the hash.
        if self.0.is_empty() { None } else { self.at(Token::of_key(key)) }
    }

    /// What either covers of these tokens, and nothing of others.
    fn join_within(&self, other: &RangeClocks, tokens: &TokenSet) -> RangeClocks {
        let mut edges: Vec<u64> =
            self.0.iter().chain(&other.0).map(|(first, _)| *first).chain(tokens.edges()).collect();
        edges.sort_unstable();
        let joined =
            |token| [self, other].into_iter().filter_map(move |clocks| clocks.at(token)).flat_map(|it| it.iter());
        let piece = |first| (first, joined(Token(first)).filter(|_| tokens.contains(Token(first))).collect());
        let mut pieces: Vec<(u64, VersionVector)> = edges.into_iter().map(piece).collect();
        pieces.dedup_by(|a, b| a.1 == b.1);
        RangeClocks(pieces.into_iter().skip_while(|(_, vector)| vector.is_empty()).collect())
    }
}

impl CausalStore {
    /// Whether the node clock still fails to cover what deletes waited for when this was last asked.
    pub(crate) fn is_behind(&mut self) -> bool {
        let is_open = |(actor, counter)| !self.is_settled() || self.clock.base(actor) < counter;
        let is_behind = self.awaited.iter().any(is_open);
        self.awaited = self.bare.values().take(super::store::STEP).flat_map(|bare| bare.vector().iter()).collect();
        is_behind
    }

    /// What this store accounts for of the tokens that it shares with a peer.
    pub(super) fn vouch(&self, peer: NodeId) -> RangeClocks {
        let bases = RangeClocks([(0, self.clock.bases())].into());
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

    /// Takes over what a peer vouched for before everything was compared with it, and lets go of tokens that are not held.
    pub(super) fn adopt(&mut self, vouched: &RangeClocks, durable: &mut WriteBatch) {
        let joined = self.range_clocks.join_within(vouched, &self.table.ranges().collect());
        if joined != self.range_clocks {
            codec::put(durable, codec::RANGE_CLOCKS.into(), &joined);
            self.range_clocks = joined;
        }
    }
}
