//! The membership workload. The harness polls each node for the members that it considers alive.
//!
//! The polls are not planned operations. The planned operations are a few reads, which show whether
//! the nodes serve clients.

use serde::{Deserialize, Serialize};

use crate::register::RegisterSpec;

/// The name of the checker that compares the nodes' views with the live nodes.
pub const MEMBERSHIP: &str = "membership";

/// Parameters of the membership workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MembershipSpec {
    /// The timing of the clients. The mix consists only of reads.
    pub load: RegisterSpec,
    /// The pause between two polls of a node, in milliseconds.
    pub interval_ms: u64,
    /// The time in milliseconds within which a failed node must leave every view.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detect_within_ms: Option<u64>,
}

impl MembershipSpec {
    /// The checkers that apply to this workload.
    pub const CHECKERS: &'static [&'static str] = &[MEMBERSHIP, "availability"];

    /// Creates the parameters.
    pub fn new(load: RegisterSpec, interval_ms: u64, detect_within_ms: Option<u64>) -> MembershipSpec {
        MembershipSpec { load, interval_ms, detect_within_ms }
    }
}
