//! The released functions and methods that take a frozen plan. They convert it and call their
//! successors.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;

use hearsay_engine::RunOutcome;
use hearsay_engine::client::ClientSettings;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::{Plan, PlannedOperation};
use tokio::sync::mpsc;

use crate::cluster::Cluster;
use crate::disk::{DiskKind, DiskOptions};
use crate::doctor::Check;
use crate::progress::Progress;
use crate::{Client, FirewallKind, LiveHistory, NodeDied, Sandbox, System, v2};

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

/// The released form of [`v2::execute_on`].
pub async fn execute_on<S: System>(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    progress: &Progress,
    start: impl FnOnce() -> anyhow::Result<(S, mpsc::Receiver<NodeDied>)>,
) -> RunOutcome {
    v2::execute_on(&plan.into(), directory, firewall, progress, start).await
}

/// The released form of [`v2::read_final_state`].
///
/// # Errors
/// Returns the error of that function.
pub async fn read_final_state<C: Client>(
    plan: &Plan,
    history: &impl LiveHistory,
    client: impl Fn((u64, u64), ClientSettings, VecDeque<PlannedOperation>) -> C,
) -> anyhow::Result<()> {
    v2::read_final_state(&plan.into(), history, client).await
}

/// The released form of [`v2::serve`].
///
/// # Errors
/// Returns the error of that function.
pub async fn serve(
    plan: &Plan,
    directory: &RunDirectory,
    cluster: (impl System, mpsc::Receiver<NodeDied>),
    firewall: FirewallKind,
    wait: Option<Duration>,
    on_ready: impl FnOnce(),
    warn: impl Fn(&str),
) -> anyhow::Result<Infallible> {
    v2::serve(&plan.into(), directory, cluster, firewall, wait, on_ready, warn).await
}

/// The released form of [`crate::doctor::examine_plan`].
#[inline]
pub fn examine_for(plan: &Plan, firewall: FirewallKind, disks: DiskKind) -> Vec<Check> {
    crate::doctor::examine_plan(&plan.into(), firewall, disks)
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

    /// The released form of [`Self::await_health`].
    ///
    /// # Errors
    /// Returns the error of that function.
    pub async fn wait_until_healthy(&self, plan: &Plan) -> Result<Duration, String> {
        self.await_health(&plan.into()).await
    }
}

impl DiskOptions {
    /// The released form of [`Self::of_plan`].
    #[inline]
    pub fn for_plan(plan: &Plan) -> DiskOptions {
        Self::of_plan(&plan.into())
    }
}

/// Checks every feature that a plan uses. A feature is required if all of the plan's faults need
/// it, or if one fault has no effect without it.
#[inline]
pub fn examine_plan(plan: &hearsay_plan::v2::Plan, firewall: FirewallKind, disks: DiskKind) -> Vec<Check> {
    crate::doctor::examine_requirements(&plan.into(), firewall, disks)
}
