//! The latest process of each peer, which the hello message of every link names.

use super::Membership;
use crate::api::peer::recovery::ProcessId;
use crate::common::types::NodeId;

/// The process at the other end of the latest link to a peer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PeerProcess {
    pub(crate) id: ProcessId,
    /// Whether this node had caught up before its first link to the process.
    pub(crate) is_newcomer: bool,
    /// Whether the process has only version 2 of the peer protocol.
    has_version_2: bool,
}

impl Membership {
    pub(crate) fn on_hello(&mut self, peer: NodeId, incarnation: u64) {
        let id = ProcessId::of(incarnation);
        if self.process(peer).is_none_or(|known| known.id != id) {
            let is_newcomer = self.catching_up_from.is_empty();
            self.processes.insert(peer, PeerProcess { id, is_newcomer, has_version_2: false });
        }
    }

    pub(crate) fn limit_to_version_2(&mut self, peer: NodeId) {
        if let Some(process) = self.processes.get_mut(&peer) {
            process.has_version_2 = true;
        }
    }

    /// Returns whether `peer` is known to understand the messages of version 3 of the peer protocol.
    pub(crate) fn has_version_3(&self, peer: NodeId) -> bool {
        self.process(peer).is_some_and(|process| !process.has_version_2)
    }

    /// Returns the latest process of `peer`, or `None` if this process has had no link to that node.
    pub(crate) fn process(&self, peer: NodeId) -> Option<PeerProcess> {
        self.processes.get(&peer).copied()
    }
}
