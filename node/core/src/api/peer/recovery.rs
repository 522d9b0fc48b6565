//! The messages that keep writes safe while the cluster recovers from a lost disk or a dead member.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::common::types::NodeId;

/// Identifies one process of a node. It is a hash of the incarnation, so two IDs have no order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessId([u8; 4]);

impl ProcessId {
    pub(crate) fn of(incarnation: u64) -> ProcessId {
        ProcessId(((incarnation ^ (incarnation >> 32)) as u32).to_be_bytes())
    }
}

/// The processes that a replica knew when it answered a coordinator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CrashVector {
    /// The replica's own process.
    pub own: ProcessId,
    /// The latest process of each other replica that has had a link to this process.
    pub peers: Vec<(NodeId, ProcessId)>,
}

/// A request or a reply after the possible loss of data. Control lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecoveryMessage {
    /// Asks for [`RecoveryMessage::Epoch`].
    AskEpoch,
    /// Under `dcc`, the lowest epoch in which the sender creates dots.
    Epoch(u64),
    /// Asks the receiver to take a step. The number identifies the recovery.
    Request(u64, RecoveryStep),
    /// Confirms that the sender has completed the step.
    Done(u64, RecoveryStep),
    /// Answers [`RecoveryStep::Introduce`] if the sender had caught up before it met the receiver's process.
    Established(u64),
    /// A step in the removal of a dead member. The number identifies the proposer's request.
    Removal(u64, RemovalStep),
}

/// The messages with which most members agree on a removal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemovalStep {
    /// Asks for consent to the removal of this node.
    Propose(NodeId),
    /// Promises that the sender consents to the removal of no other node.
    Consent,
    /// Ends the consent to a request that has failed.
    Withdraw,
}

/// The steps that replace the lost copies of writes with a sloppy quorum, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecoveryStep {
    /// A neighbor confirms that the cluster is new, so that nothing can have been lost.
    Introduce,
    /// A member no longer counts the acknowledgments of the lost disk.
    Forget,
    /// A member has delivered its fallback copies.
    Deliver,
    /// A member has compared itself with all of its neighbors.
    Compare,
}
