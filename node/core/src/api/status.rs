//! Reports that a node gives about itself, its peers, the ring and repairs.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::overlay::OverlayReport;
use crate::common::types::{NodeId, WallTime};
use crate::ring::topology::Phase;

/// Answer to [`ClientRequest::Status`](super::client::ClientRequest::Status).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusReport {
    /// The node that answers.
    pub node: NodeId,
    /// Drawn at boot: another value means another process.
    pub incarnation: u64,
    /// Its wall clock when it answered.
    pub wall: WallTime,
    /// Whether it answers replica reads (it has compared itself with every other replica of its ranges).
    pub ready: bool,
    /// Peers it has not yet compared itself with; empty when `ready`.
    pub catching_up_from: Vec<NodeId>,
    /// Every other member; in a large cluster those that the node watches now: they share a range with it, or were used lately.
    pub peers: Vec<PeerStatus>,
    /// Keys stored, tombstones included.
    pub keys: u64,
    /// Digest of all that is stored, taken from the data itself, not from the Merkle trees. Equal stores give equal digests.
    pub state_digest: [u8; 32],
    /// Merkle root per owned range: (end token of the range, root).
    pub merkle_roots: Vec<(u64, [u8; 32])>,
    /// Every counter by name.
    pub counters: BTreeMap<String, u64>,
    /// Its place in the overlay, where there is one, with the newest broadcast alone.
    pub overlay: Option<Box<OverlayReport>>,
}

/// A peer as the node asked sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerStatus {
    /// The peer.
    pub peer: NodeId,
    /// Whether a connection is open.
    pub linked: bool,
    /// Whether the failure detector holds it for alive.
    pub alive: bool,
}

/// The ring as the node asked sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingReport {
    /// The node that answers.
    pub node: NodeId,
    /// Names the members it knows: equal on two nodes that know the same. 0: those of the configuration.
    pub view: u64,
    /// Every member, those that left included.
    pub members: Vec<MemberReport>,
    /// Ranges that will have another owner.
    pub ranges_pending: u64,
    /// Ranges that the node asked owns and does not serve before it has made sure of them.
    pub ranges_unsure: u64,
    /// Whom it compares itself with for that.
    pub comparing_with: Vec<NodeId>,
    /// Comparisons done in this view, and all that there are to do.
    pub compared: (u64, u64),
    /// If the node asked is leaving: who took its ranges over, and all who have to.
    pub taken_over: (u64, u64),
    /// If it is leaving: for whom it still keeps writes that they missed. It stays until they have taken them, or are out for good.
    pub kept_for: Vec<NodeId>,
}

/// A member of the ring.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberReport {
    /// Which one.
    pub node: NodeId,
    /// Where it is in its life.
    pub phase: Phase,
    /// The dead member whose tokens it took.
    pub replaces: Option<NodeId>,
    /// Where others reach it; empty: as configured.
    pub address: Vec<u8>,
    /// Ranges it serves.
    pub ranges: u64,
    /// Ten thousandths of the ring that these are, all replicas counted.
    pub share: u32,
}

/// What a repair found with one neighbour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepairReport {
    /// The neighbour.
    pub peer: NodeId,
    /// Ranges that both are replicas of.
    pub ranges_compared: u64,
    /// Those that differed.
    pub ranges_differing: u64,
    /// Leaves that were compared key by key.
    pub leaves_compared: u64,
    /// Keys sent to the neighbour.
    pub keys_sent: u64,
    /// Keys that the neighbour sent.
    pub keys_received: u64,
    /// Questions asked.
    pub rounds: u64,
}
