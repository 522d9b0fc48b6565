//! The successors of the items that take a plan. They accept every kind of fault.

use std::time::Duration;

use hearsay_engine::RunOutcome;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::v2::Plan;
use hearsay_sandbox::disk::DiskKind;
use hearsay_sandbox::progress::Progress;
use hearsay_sandbox::{FirewallKind, NodeDied, Sandbox};
use tokio::sync::mpsc;

use crate::{Cluster, Trouble};

/// Starts the subject of a plan, writes a value through the first node that accepts it, reads it
/// through every node, and stops the subject. Returns how long the nodes took to become ready, which must be at
/// most `within`.
///
/// # Errors
/// Returns the first failure.
#[inline]
pub async fn check(
    plan: &Plan,
    directory: &RunDirectory,
    sandbox: &Sandbox,
    within: Duration,
) -> Result<Duration, Trouble> {
    crate::internal::check(&plan.into(), directory, sandbox, within).await
}

/// Executes a subject's plan on real processes. Failures are reported as problems in the outcome.
#[inline]
pub async fn execute(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    disks: DiskKind,
    sandbox: &Sandbox,
    progress: &Progress,
) -> RunOutcome {
    crate::internal::execute(&plan.into(), directory, firewall, disks, sandbox, progress).await
}

/// Makes everything available that a plan needs beyond what `missing` checks. Call
/// it before entering the sandbox, which has no network. `announce` receives progress messages.
///
/// # Errors
/// Returns a message with a suggested fix if an image cannot be fetched or a program is missing.
#[inline]
pub fn prepare(plan: &Plan, announce: impl Fn(&str)) -> Result<(), String> {
    crate::internal::prepare(&plan.into(), announce)
}

impl Cluster {
    /// Creates the network, disks and files, and starts the nodes without waiting until they are
    /// ready. `System::set_up` starts those with `depends_on`. The channel reports nodes that exit unexpectedly.
    ///
    /// # Errors
    /// Returns an error if any step fails. Processes that were already started end with the
    /// sandbox.
    #[inline]
    pub fn launch(
        plan: &Plan,
        directory: &RunDirectory,
        sandbox: &Sandbox,
        disks: DiskKind,
    ) -> anyhow::Result<(Cluster, mpsc::Receiver<NodeDied>)> {
        Self::spawn(&plan.into(), directory, sandbox, disks)
    }
}
