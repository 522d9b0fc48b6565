//! The facts that the model `recovery` needs in addition to the history and the polls.

use serde::{Deserialize, Serialize};

/// The conditions under which a run waited for its cluster. Times are in nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecoveryFacts {
    /// The time that the cluster got to recover.
    pub(crate) limit: u64,
    /// The time at which the injection of the first fault began.
    pub(crate) warmup_end: Option<u64>,
    /// The requirements that the probes still missed when the limit had passed after the last fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) unmet: Option<String>,
}
