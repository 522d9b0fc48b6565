//! The successors of the items that take a plan. They accept every kind of fault.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;

use hearsay_engine::RunOutcome;
use hearsay_engine::client::ClientSettings;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::PlannedOperation;
use hearsay_plan::v2::Plan;
use tokio::sync::mpsc;

use crate::cluster::Cluster;
use crate::disk::{DiskKind, DiskOptions};
use crate::progress::Progress;
use crate::{Client, FirewallKind, LiveHistory, NodeDied, Sandbox, System};

/// Executes a plan on real processes. Failures are reported as problems in the outcome.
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

/// Executes a plan like `execute`, on the system that `start` starts. The channel reports nodes
/// that exit unexpectedly.
#[inline]
pub async fn execute_on<S: System>(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    progress: &Progress,
    start: impl FnOnce() -> anyhow::Result<(S, mpsc::Receiver<NodeDied>)>,
) -> RunOutcome {
    crate::internal::execute_on(&plan.into(), directory, firewall, progress, start).await
}

/// Runs the final readers of a plan. `client` creates a reader, as `System::client` does.
///
/// # Errors
/// Returns an error if the history cannot be written or read back.
#[inline]
pub async fn read_final_state<C: Client>(
    plan: &Plan,
    history: &impl LiveHistory,
    client: impl Fn((u64, u64), ClientSettings, VecDeque<PlannedOperation>) -> C,
) -> anyhow::Result<()> {
    crate::internal::read_final_state(&plan.into(), history, client).await
}

/// Serves a started system until the sandbox ends. `wait` replaces the system's startup timeout.
/// `on_ready` runs before the user's command starts, and `warn` reports unexpected exits.
///
/// # Errors
/// Returns an error if the cluster does not become ready.
#[inline]
pub async fn serve(
    plan: &Plan,
    directory: &RunDirectory,
    (system, deaths): (impl System, mpsc::Receiver<NodeDied>),
    firewall: FirewallKind,
    wait: Option<Duration>,
    on_ready: impl FnOnce(),
    warn: impl Fn(&str),
) -> anyhow::Result<Infallible> {
    crate::internal::serve(&plan.into(), directory, (system, deaths), firewall, wait, on_ready, warn).await
}

impl Cluster {
    /// Creates the network, certificates and configurations, and starts all nodes without waiting
    /// for them. The channel reports nodes that exit unexpectedly.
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

    /// Waits until all nodes serve and clients reach them.
    ///
    /// # Errors
    /// Returns the condition that was still unmet at the timeout.
    #[inline]
    pub async fn await_health(&self, plan: &Plan) -> Result<Duration, String> {
        self.wait_for_health(&plan.into()).await
    }
}

impl DiskOptions {
    /// Returns the options for the nodes of a plan.
    #[inline]
    pub fn of_plan(plan: &Plan) -> DiskOptions {
        Self::from_plan(&plan.into())
    }
}
