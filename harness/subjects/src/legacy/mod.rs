//! The released functions and methods that take a frozen plan. They convert it and call their
//! successors.

pub(crate) mod clients;
pub mod v2;

pub use clients::{CLIENTS, Request, Session};

use std::time::Duration;

use hearsay_engine::RunOutcome;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::Plan;
use hearsay_sandbox::disk::DiskKind;
use hearsay_sandbox::progress::Progress;
use hearsay_sandbox::{FirewallKind, NodeDied, Sandbox};
use tokio::sync::mpsc;

use crate::{Cluster, Trouble};

/// The released form of [`v2::check`].
///
/// # Errors
/// Returns the error of that function.
pub async fn check(
    plan: &Plan,
    directory: &RunDirectory,
    sandbox: &Sandbox,
    within: Duration,
) -> Result<Duration, Trouble> {
    v2::check(&plan.into(), directory, sandbox, within).await
}

/// The released form of [`v2::execute`].
pub async fn execute(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    disks: DiskKind,
    sandbox: &Sandbox,
    progress: &Progress,
) -> RunOutcome {
    v2::execute(&plan.into(), directory, firewall, disks, sandbox, progress).await
}

/// The released form of [`v2::prepare`].
///
/// # Errors
/// Returns the error of that function.
pub fn prepare(plan: &Plan, announce: impl Fn(&str)) -> Result<(), String> {
    v2::prepare(&plan.into(), announce)
}

impl Cluster {
    /// The released form of [`Self::launch`].
    ///
    /// # Errors
    /// Returns the error of that function.
    #[inline]
    pub fn start(
        plan: &Plan,
        directory: &RunDirectory,
        sandbox: &Sandbox,
        disks: DiskKind,
    ) -> anyhow::Result<(Cluster, mpsc::Receiver<NodeDied>)> {
        Self::launch(&plan.into(), directory, sandbox, disks)
    }
}
