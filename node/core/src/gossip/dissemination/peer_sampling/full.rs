//! Full membership: every member is a peer, whether its link is up or not.
//!
//! Messages to a member that is down are lost. The digest exchange recovers them when the member
//! returns.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::{Change, PeerSamplerContext, Peers};
use crate::common::types::NodeId;

#[derive(Debug)]
pub(in crate::gossip::dissemination) struct Full {
    identity: NodeId,
    /// The members in ascending order. All nodes in a process share the list.
    members: Arc<[NodeId]>,
}

impl Full {
    pub(super) fn new(identity: NodeId, members: Arc<[NodeId]>) -> Full {
        Full { identity, members }
    }

    pub(super) fn peers(&self) -> Peers<'_> {
        Peers::All { members: &self.members, identity: self.identity }
    }

    /// Replaces the member list, and reports removed members as `Down` and new members as `Up`.
    pub(super) fn on_members(&mut self, context: &mut PeerSamplerContext<'_>, members: Arc<[NodeId]>) {
        let before = core::mem::replace(&mut self.members, members);
        // Returns the peers that are in `list` but not in `other`, each paired with `change`.
        let others = |list: &[NodeId], other: &[NodeId], change| -> Vec<(NodeId, Change)> {
            let new = list.iter().filter(|node| **node != self.identity && other.binary_search(node).is_err());
            new.map(|node| (*node, change)).collect()
        };
        context.changes.extend(others(&before, &self.members, Change::Down));
        context.changes.extend(others(&self.members, &before, Change::Up));
    }

    /// Reports every other member as a new neighbor.
    pub(super) fn start(&mut self, context: &mut PeerSamplerContext<'_>) {
        context.changes.extend(self.peers().iter().map(|peer| (peer, Change::Up)));
    }
}
