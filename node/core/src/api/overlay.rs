//! A node's report on its position in the overlay: its neighbors and the routes of recent
//! broadcasts.
//!
//! The *overlay* is the graph of neighbors along which broadcasts travel. Under *full membership*,
//! every member is a neighbor. Otherwise, the neighbors are a small set called the *active view*.
//!
//! Diagrams and measurements use these reports. Ages come from the node's monotonic clock, so wall
//! clock skew does not affect them.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::peer::dissemination::MessageId;
use crate::common::types::NodeId;

/// The maximum number of broadcasts in a report.
pub(crate) const BROADCASTS_MAX: usize = 64;

/// Answer to [`super::client::ClientRequest::Overlay`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OverlayReport {
    /// The node that answers.
    pub node: NodeId,
    /// A number chosen at boot that identifies the process.
    pub incarnation: u64,
    /// Whether the node uses full membership, in which case `active` lists all members.
    pub is_full: bool,
    /// The neighbors in ascending order: the active view, or all members under full membership.
    pub active: Vec<OverlayPeer>,
    /// The passive view: candidates to replace a neighbor.
    pub passive: Vec<NodeId>,
    /// Up to 64 of the node's most recent broadcasts, newest first.
    pub broadcasts: Vec<OverlayBroadcast>,
}

/// A neighbor in the overlay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OverlayPeer {
    /// The neighbor's ID.
    pub peer: NodeId,
    /// Whether broadcasts are pushed to the neighbor. Otherwise, they are only announced, or the
    /// protocol has no eager links.
    pub eager: bool,
}

/// Describes how a broadcast reached a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OverlayBroadcast {
    /// The ID of the broadcast.
    pub id: MessageId,
    /// The peer that sent it, or `None` at its origin.
    pub from: Option<NodeId>,
    /// The number of hops that the broadcast traveled, which is 0 at its origin.
    pub hops: u16,
    /// The time since it arrived, in microseconds.
    pub age_us: u64,
}
