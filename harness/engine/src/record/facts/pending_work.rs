//! The hints that a subject's nodes have reported.

use serde::{Deserialize, Serialize};

/// The name of the count of undelivered hints in a node's pending work.
pub(crate) const HINTS: &str = "hints";

/// The reports of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PendingWork {
    /// The most hints in any report.
    pub(crate) hints_max: u64,
    /// The hints at the end of the latest wait for pending work, if the node reported them.
    pub(crate) hints_left: Option<u64>,
}
