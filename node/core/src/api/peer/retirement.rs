//! The message with which nodes agree to retire former actors. `repair::retirement` describes the
//! protocol.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::common::types::NodeId;

/// A step that each member takes in each epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RetirementStep {
    /// The member creates no more dots in lower epochs.
    Entered,
    /// None of the member's hints has a dot of a lower epoch.
    Drained,
}

/// One node's knowledge of the members' progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetirementReport {
    /// The highest epoch in which each member has taken each step.
    pub progress: Vec<(NodeId, RetirementStep, u64)>,
    /// The epoch on the sender's wall clock.
    pub now: u64,
    /// Whether this report answers another. The receiver answers only if it does not.
    pub is_reply: bool,
}
