//! The messages with which nodes measure round-trip times and trade far neighbors for near ones.
//!
//! In a *trade*, the *initiator* replaces its *old* neighbor with a *candidate*. The neighbor that
//! the candidate *displaces* connects to the old neighbor.

use serde::{Deserialize, Serialize};

use crate::common::types::NodeId;

/// A round-trip time in units of 0.1 ms. It saturates at 6.5 s.
pub(crate) type Cost = u16;

/// Identifies a trade by the link that its initiator gives up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TradeId {
    /// The node that started the trade.
    pub initiator: NodeId,
    /// The neighbor that the initiator gives up.
    pub old: NodeId,
}

/// The summed costs of the links of a trade, as far as they are known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Costs {
    /// The cost of the links that the trade removes.
    pub before: Cost,
    /// The cost of the links that the trade adds.
    pub after: Cost,
}

/// A message of the search for near neighbors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProximityMessage {
    /// Requests a PONG with the same nonce.
    Ping(u16),
    /// Answers a PING.
    Pong(u16),
    /// Asks the candidate to replace one of its neighbors with the initiator.
    Offer(TradeId, Costs),
    /// Asks the displaced neighbor to replace the candidate with the old neighbor.
    Replace(TradeId, Costs),
    /// Asks the old neighbor to replace the initiator with the displaced neighbor.
    Switch(TradeId),
    /// Reports that the sender has changed its view as requested.
    Accept(TradeId),
    /// Reports that the sender takes no part in the trade.
    Refuse(TradeId),
}

impl ProximityMessage {
    /// Returns whether every node in the message can be a member. Node IDs start at 1.
    pub(crate) fn is_valid(self) -> bool {
        match self {
            Self::Ping(_) | Self::Pong(_) => true,
            Self::Offer(id, _) | Self::Replace(id, _) | Self::Switch(id) | Self::Accept(id) | Self::Refuse(id) => {
                id.initiator.0 > 0 && id.old.0 > 0
            }
        }
    }
}
