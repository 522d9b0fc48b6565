//! The ways in which a failing disk rejects syncs.

use serde::{Deserialize, Serialize};

/// The behavior of a disk during a `failing-disk` fault. It is the same for all faults of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureMode {
    /// Every sync fails. The nodes are rebooted when the fault ends.
    Permanent,
    /// A sync that has dirty pages to write fails and marks them clean, so a retry succeeds. Only
    /// the nodes that exited are rebooted when the fault ends.
    Transient,
    /// Syncs fail as in [`FailureMode::Transient`], but all nodes are rebooted when the fault ends.
    TransientReboot,
}

impl FailureMode {
    /// Returns the mode that has this name in a campaign.
    pub fn named(name: &str) -> Option<FailureMode> {
        match name {
            "permanent" => Some(FailureMode::Permanent),
            "transient" => Some(FailureMode::Transient),
            "transient-reboot" => Some(FailureMode::TransientReboot),
            _ => None,
        }
    }
}
