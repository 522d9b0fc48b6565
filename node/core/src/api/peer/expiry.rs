//! The messages that keep a store from outliving the tombstones that it lacks.

use serde::{Deserialize, Serialize};

use crate::common::types::{NodeId, WallTime};

/// A message about the removal of expired tombstones. Control lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExpiryMessage {
    /// States that the receiver has all the tombstones that the sender had at this time.
    Receipt(WallTime),
    /// Confirms that the receipt is durable.
    ReceiptStored(WallTime),
    /// Asks whether the receiver's store is at least as recent as this time.
    Check(WallTime),
    /// Confirms that it is. An outdated node does not answer.
    Current(WallTime),
    /// Asks whether this node has been absent for the grace period.
    AskAbsent(NodeId),
    /// Confirms that it has. The sender does not answer otherwise.
    Absent(NodeId),
    /// Reports that the sender has given up on the stores of this node that are older than this time.
    GivenUp(NodeId, WallTime),
}
