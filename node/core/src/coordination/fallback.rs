//! Sloppy quorums: the choice of fallback replicas for replicas that are marked down.
//!
//! Each replica that is down gets the next live node of its zone after the replicas on the ring.
//! Leaving nodes come last.
//! Coordinators that agree on which nodes are down therefore choose the same fallbacks.
//! A fallback stores the write as a hint for the replica, apart from its own data (see
//! [`crate::repair::handoff`]). Under `dcc` it creates no dots, and its clock does not cover the
//! write.
//!
//! A sloppy quorum guarantees that the write is stored, but not that every quorum read sees it. A
//! fallback's copy is read only while the read's coordinator also considers the replica down.
//!
//! Source: the Dynamo paper, section 4.6; Riak's fallback partitions.

use alloc::vec::Vec;

use super::context::Context;
use crate::common::types::{Key, NodeId};
use crate::ring::topology::Phase;

/// The maximum number of nodes examined per replica. It bounds the ring walk when most of the
/// cluster is unreachable.
const WALK_PER_REPLICA: usize = 8;

/// A node that substitutes for a replica that is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fallback {
    pub(super) node: NodeId,
    /// The replica that it substitutes for.
    pub(super) owner: NodeId,
}

/// Returns a fallback for each of `replicas` that is marked down, in order, until no candidates
/// remain. The result is empty unless quorums are sloppy.
pub(super) fn choose_fallbacks(cx: &Context<'_>, key: &Key, replicas: &[NodeId]) -> Vec<Fallback> {
    if !cx.node.config.sloppy {
        return Vec::new();
    }
    let dead = replicas.iter().copied().filter(|node| !cx.is_usable(*node));
    let successors = cx.membership.ring().walk(key).skip(replicas.len()).take(WALK_PER_REPLICA * replicas.len());
    // A pending owner receives the write anyway, and one acknowledgement cannot count for both
    // roles.
    let pending = cx.membership.pending_owners(key);
    let usable = successors.filter(|node| cx.is_usable(*node) && !pending.contains(node));
    // A leaving node would have to transfer the hint immediately.
    let (leaving, mut free): (Vec<NodeId>, Vec<NodeId>) =
        usable.partition(|node| cx.membership.topology().phase(*node) == Some(Phase::Leaving));
    free.extend(leaving);
    let zone_of = |node| cx.membership.topology().zone_of(node);
    let substitute = |owner| {
        let position = free.iter().position(|node| zone_of(*node) == zone_of(owner))?;
        Some(Fallback { node: free.remove(position), owner })
    };
    dead.filter_map(substitute).collect()
}
