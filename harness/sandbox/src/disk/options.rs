//! The configuration of a disk, with all defaults resolved.

use std::time::Duration;

use hearsay_faults::kinds::FailureMode;
use hearsay_plan::Plan;
use hearsay_plan::disk::{DiskSettings, Semantics};

/// The configuration of a [`Disk`](super::Disk).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskOptions {
    /// The capacity in bytes. Memory is allocated only as data is written.
    pub size: u64,
    /// The rules for which changes a sync makes durable.
    pub semantics: Semantics,
    /// The age at which dirty data becomes durable without a sync. `None` disables writeback and
    /// periodic journal commits.
    pub writeback: Option<Duration>,
    /// How syncs behave while the disk is failing.
    pub failure_mode: FailureMode,
}

impl DiskOptions {
    /// Returns the options for the nodes of a plan.
    pub fn from_plan(plan: &Plan) -> DiskOptions {
        let default_mode = if plan.subject.is_some() { FailureMode::TransientReboot } else { FailureMode::Permanent };
        let mut settings = plan.disk;
        settings.size = Some(plan.disk_size());
        DiskOptions::new(&settings, plan.disk_failure.unwrap_or(default_mode))
    }

    fn new(settings: &DiskSettings, failure_mode: FailureMode) -> DiskOptions {
        DiskOptions {
            size: settings.size.unwrap_or_default().bytes(),
            semantics: settings.semantics.unwrap_or_default(),
            writeback: settings.writeback.unwrap_or_default().delay(),
            failure_mode,
        }
    }
}

impl Default for DiskOptions {
    fn default() -> DiskOptions {
        DiskOptions::new(&DiskSettings::default(), FailureMode::Permanent)
    }
}
