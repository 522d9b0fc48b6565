//! Sloppy quorums: which nodes take the place of replicas that are held for dead.
//!
//! The next nodes on the ring behind the replicas that are not held for dead, one for each, in the order of the ring, nodes that
//! leave last; so every coordinator that holds the same nodes for dead finds the same *fallback replicas*. What one of them takes
//! it keeps apart from its own data, with the name of the replica (see [`crate::repair::handoff`]); under `dcc` it makes no dots, and its
//! clock says nothing of it.
//!
//! A sloppy quorum promises that the write is kept, not that every quorum read sees it: a fallback's copy is read only while
//! the coordinator of the read holds the replica for dead, too.
//!
//! Source: the Dynamo paper, section 4.6; Riak's fallback partitions.

use alloc::vec::Vec;

use super::context::Context;
use crate::common::types::{Key, NodeId};
use crate::ring::topology::Phase;

/// Nodes looked at for each fallback before it is left out: bounds the walk when most of the cluster is out of reach.
const WALK_PER_REPLICA: usize = 8;

/// A node in place of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fallback {
    pub(super) node: NodeId,
    /// The replica whose place it takes.
    pub(super) owner: NodeId,
}

/// Fallbacks for the replicas of a key that are held for dead, in the order of these; fewer if there are no more nodes.
/// None unless quorums are sloppy.
pub(super) fn choose_fallbacks(cx: &Context<'_>, key: &Key, replicas: &[NodeId]) -> Vec<Fallback> {
    if !cx.node.config.sloppy {
        return Vec::new();
    }
    let dead = replicas.iter().copied().filter(|node| !cx.is_usable(*node));
    let behind = cx.membership.ring().walk(key).skip(replicas.len()).take(WALK_PER_REPLICA * replicas.len());
    // Who will own the key is sent the write anyway, and can't acknowledge both with one word.
    let pending = cx.membership.pending_for(key);
    let mut free: Vec<NodeId> = behind.filter(|node| cx.is_usable(*node) && !pending.contains(node)).collect();
    // Who leaves would have to give away at once what it takes.
    free.sort_by_key(|node| cx.membership.topology().phase(*node) == Some(Phase::Leaving));
    dead.zip(free).map(|(owner, node)| Fallback { node, owner }).collect()
}
