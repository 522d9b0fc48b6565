//! The `target` key of an entry in a campaign's faults.

use hearsay_core::NodeId;

/// The nodes among which one entry of a campaign's faults chooses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// All nodes.
    Any,
    /// The leader at the time of the injection.
    Leader,
    /// These nodes, in ascending order.
    Nodes(Vec<NodeId>),
    /// The nodes of one zone, which each fault chooses at random.
    Zone,
}
