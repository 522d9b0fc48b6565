//! The replicated map of cluster members and options, and the rules for merging its records.
//!
//! [`crate::gossip::metadata`] spreads the map through the cluster.

pub(crate) mod map;
pub(crate) mod members;
pub(crate) mod options;
