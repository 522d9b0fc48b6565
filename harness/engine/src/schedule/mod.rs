//! Derives the operations, the order of the faults and the membership of the ring from a plan.

pub mod load;
pub mod non_members;
pub mod timeline;

use hearsay_core::NodeId;

/// Joins node names with spaces.
pub fn list<'a>(nodes: impl Iterator<Item = &'a NodeId>) -> String {
    nodes.map(NodeId::to_string).collect::<Vec<_>>().join(" ")
}
