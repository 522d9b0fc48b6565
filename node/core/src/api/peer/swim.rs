//! The messages of `detection: swim`. They travel as datagrams.
//!
//! Two nodes link only if they agree on `detection`, so a node without SWIM never receives them.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::common::types::NodeId;

/// A step of a probe, with piggybacked updates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SwimMessage {
    /// The request or the answer.
    pub step: ProbeStep,
    /// The sender's incarnation number. It refutes every suspicion with a lower number.
    pub incarnation: u32,
    /// Recent suspicions and refutations.
    pub updates: Vec<(NodeId, Standing)>,
}

/// The requests and answers of direct and indirect probes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProbeStep {
    /// Asks for [`ProbeStep::Ack`].
    Ping,
    /// Answers a ping.
    Ack,
    /// Asks the receiver to ping these nodes for the sender.
    PingRequest(Vec<NodeId>),
    /// Reports that a node of a [`ProbeStep::PingRequest`] has answered.
    IndirectAck(NodeId),
}

/// The gossiped state of a member. The greater of two values is the newer one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Standing {
    /// A number that only the member raises. It is not stored, and is unrelated to the incarnation
    /// numbers of processes and of the cluster metadata.
    pub incarnation: u32,
    /// Whether a node suspects the member in this incarnation.
    pub is_suspected: bool,
}
