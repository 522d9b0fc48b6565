//! Reports that a node gives about itself, its peers, the ring and repairs.
//!
//! The *ring* divides the keys into *ranges*, each of which ends at a *token* and is replicated by
//! several members. A node *compares* itself with another replica to fetch the data that it lacks.
//! A *hint* is a write that a node stores for an unreachable replica.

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
    /// The name of the node's zone, or `None` if the cluster does not place replicas by zone.
    // `wire::status` encodes this field.
    #[serde(skip)]
    pub zone: Option<String>,
    /// A number chosen at boot that identifies the process.
    pub incarnation: u64,
    /// Its wall clock when it answered.
    pub wall: WallTime,
    /// Whether the node answers replica reads. It does so only after it has compared its data with
    /// every other replica of its ranges. With sloppy quorums, the cluster must also have replaced the
    /// fallback copies of a lost disk.
    pub ready: bool,
    /// The peers with which the node has not yet compared its data. Empty if `ready` is true.
    pub catching_up_from: Vec<NodeId>,
    /// Every other member. In a large cluster, only the watched peers: those that share a range
    /// with the node or were used recently.
    pub peers: Vec<PeerStatus>,
    /// Keys stored, tombstones included.
    pub keys: u64,
    /// A digest of all stored data, computed from the data rather than from the Merkle trees. Equal
    /// stores have equal digests.
    pub state_digest: [u8; 32],
    /// Merkle root per owned range: (end token of the range, root).
    pub merkle_roots: Vec<(u64, [u8; 32])>,
    /// Every counter by name.
    pub counters: BTreeMap<String, u64>,
    /// The node's position in the overlay, if there is one. It lists only the newest broadcast.
    pub overlay: Option<Box<OverlayReport>>,
}

/// The state of a peer, according to the responding node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerStatus {
    /// The peer.
    pub peer: NodeId,
    /// Whether a connection is open.
    pub linked: bool,
    /// Whether the failure detector considers the peer alive.
    pub alive: bool,
}

/// The state of the ring, according to the responding node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingReport {
    /// The node that answers.
    pub node: NodeId,
    /// Identifies the set of members. Nodes that know the same members have the same view, and 0 is
    /// the view of the configuration.
    pub view: u64,
    /// Every member, those that left included.
    pub members: Vec<MemberReport>,
    /// The number of ranges whose owners are about to change.
    pub ranges_pending: u64,
    /// The number of ranges that the node owns but does not serve until it has synchronized them.
    pub ranges_unsure: u64,
    /// The peers with which the node is synchronizing those ranges.
    pub comparing_with: Vec<NodeId>,
    /// The number of finished comparisons in this view, and the total number.
    pub compared: (u64, u64),
    /// While the node is leaving: the number of members that have taken over its ranges, and the
    /// number that must do so.
    pub taken_over: (u64, u64),
    /// While the node is leaving: the members for which it still holds hints. It stays until they
    /// have received the hints or have been removed.
    pub kept_for: Vec<NodeId>,
}

/// A member of the ring.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberReport {
    /// The member's ID.
    pub node: NodeId,
    /// The member's lifecycle phase.
    pub phase: Phase,
    /// The dead member whose tokens this member took over.
    pub replaces: Option<NodeId>,
    /// The member's address. Empty if the configured address applies.
    pub address: Vec<u8>,
    /// The number of ranges that the member serves.
    pub ranges: u64,
    /// The share of the ring that these ranges cover, in ten-thousandths, counting all replicas.
    pub share: u32,
}

/// The result of a repair with one neighbor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepairReport {
    /// The neighbour.
    pub peer: NodeId,
    /// The number of ranges that both nodes replicate.
    pub ranges_compared: u64,
    /// The number of ranges that differed.
    pub ranges_differing: u64,
    /// Leaves that were compared key by key.
    pub leaves_compared: u64,
    /// Keys sent to the neighbour.
    pub keys_sent: u64,
    /// Keys that the neighbour sent.
    pub keys_received: u64,
    /// The number of requests sent.
    pub rounds: u64,
}
