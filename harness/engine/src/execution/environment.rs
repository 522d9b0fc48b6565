//! The interface between the engine and the real or simulated environment that executes a plan. Each trait is one
//! responsibility.

use std::cell::RefMut;
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use async_trait::async_trait;
use futures::future::{Either, FutureExt, LocalBoxFuture, select};
use hearsay_checkers::{Case, FinalState, ReportedVersions};
use hearsay_core::NodeId;
use hearsay_faults::ActionError;
use hearsay_faults::{HarnessError, HarnessResult, Primitives};
use hearsay_plan::Plan;
use hearsay_plan::steps::Command;

use super::{Clock, CommandEnd, Copies, Failover, Pace, PreloadClient, StepRequest, StepResponse};
use crate::record::{Facts, FaultLine, Observation, Reply, Sample, UnstartedOperations};
use crate::schedule::Topic;
use crate::store::Observed;

/// An environment whose nodes have been started.
pub trait Environment: Clock + Cluster + Workload + Inspection + Recorder + Progress {}

impl<T: Cluster + Workload + Inspection + Recorder + Progress> Environment for T {}

/// The nodes, and the machine on which they run.
#[async_trait(?Send)]
pub trait Cluster {
    /// Returns the primitive operations on nodes, network, disks and clocks.
    fn primitives(&self) -> &dyn Primitives;

    /// Forms a cluster out of the started nodes. The error is a message for the user.
    async fn set_up(&self) -> Result<(), ActionError> {
        Ok(())
    }

    /// Returns the maximum time to wait for all nodes to become ready.
    fn ready_within(&self) -> Duration;

    /// Returns the interval between polls of the cluster. Polling loads the nodes, so large
    /// clusters are polled less often.
    fn look_interval(&self) -> Duration;

    /// Returns the time by which a deadline is extended so far, because the machine has delayed the
    /// run. The deadline is `limit` after `began`, and all three are in nanoseconds.
    fn lost_time(&self, _began: u64, _limit: u64) -> u64 {
        0
    }

    /// Returns the used percentage of the fullest disk, or 0 if the disks have no size of their own.
    fn disk_percent(&self) -> u64 {
        0
    }

    /// Completes when the run must end early. Otherwise it never completes.
    async fn ended_early(&self);

    /// Returns whether the node's process is running.
    fn runs(&self, node: NodeId) -> bool {
        self.primitives().runs(node)
    }
}

impl<T: Cluster> Clock for T {
    fn now(&self) -> u64 {
        self.primitives().now()
    }

    fn sleep_until(&self, time: u64) -> LocalBoxFuture<'_, ()> {
        self.primitives().sleep_until(time)
    }

    fn extension(&self, began: u64, limit: u64) -> u64 {
        self.lost_time(began, limit)
    }
}

/// The clients.
#[async_trait(?Send)]
pub trait Workload {
    /// Prepares the clients after the nodes have become ready.
    async fn prepare_clients(&self) {}

    /// Measures a subject whose plan awaits calibration, and returns the plan that replaces it, if any.
    /// `startup` is the time that the cluster needed to start.
    async fn calibrate(&self, _startup: Duration) -> HarnessResult<Option<&Plan>> {
        Ok(None)
    }

    /// Returns a new client for the preloaded keys of a subject.
    fn preload_client(&self) -> Option<Box<dyn PreloadClient + '_>> {
        None
    }

    /// Ends the writes of a preload, and makes the contents of the nodes' disks durable.
    fn end_preload(&self) -> HarnessResult<()> {
        Ok(())
    }

    /// Starts the run's clock and begins recording the history.
    fn begin_load(&self) -> HarnessResult<()>;

    /// Runs all clients until they finish or the workload ends, and waits for their open
    /// operations. Returns the counts of operations that never started.
    async fn clients(&self) -> HarnessResult<UnstartedOperations>;

    /// Returns the routes of the clients, if they can fail over to other zones.
    fn failover(&self) -> Option<&Failover> {
        None
    }

    /// Returns the pace that the clients follow. Without it, waits do not extend the run.
    fn pace(&self) -> Option<&Pace> {
        None
    }

    /// Ends the workload, so that clients start no more operations.
    fn end_load(&self);

    /// Runs the final readers. In the `command` workload, stops the drivers and runs the checks instead.
    async fn final_reads(&self) -> HarnessResult<()>;

    /// Sends the operation of a step, records it in the history, and waits for its completion. The step's client
    /// has no other open operation.
    async fn perform(&self, _request: StepRequest) -> HarnessResult<StepResponse> {
        Err(HarnessError("this environment cannot run the operations of a scenario".to_owned()))
    }
}

/// The ways to examine a subject, whose nodes report no status.
#[async_trait(?Send)]
pub trait Inspection {
    /// Runs the command of a step, with the placeholders of `node`.
    async fn run_command(&self, _command: &Command, _node: NodeId) -> CommandEnd {
        CommandEnd::Error("this environment cannot run commands".to_owned())
    }

    /// Changes some parameters of the subject for one node.
    fn configure(&self, _node: NodeId, _parameters: &BTreeMap<String, String>) -> HarnessResult<()> {
        Err(HarnessError("this environment has no parameters".to_owned()))
    }

    /// Reads some keys at one node of a subject, without the other nodes if its client can do that.
    async fn read_copies(&self, _node: NodeId, _keys: &[&str]) -> Result<Copies, ActionError> {
        Err("this environment cannot poll nodes".into())
    }

    /// Returns the latest line of a node's log that matches the pattern of a step, with its time in nanoseconds.
    fn latest_log_line(&self, _node: NodeId, _pattern: &str) -> Option<(u64, String)> {
        None
    }

    /// Asks a node of a subject for its local state. `keys` are the registers to read for
    /// [`Topic::Replicas`], and `timeout` applies to each request.
    async fn inspect(&self, _node: NodeId, _topic: Topic, _keys: &[&str], _timeout: Duration) -> Reply {
        Reply::Silent("this environment cannot poll nodes".to_owned())
    }

    /// Returns the history recorded so far. It is needed only for a subject.
    async fn history(&self) -> HarnessResult<Case> {
        Ok(Case::default())
    }

    /// Returns the versions in the history that [`Inspection::history`] last returned.
    fn versions(&self) -> HarnessResult<ReportedVersions> {
        Ok(ReportedVersions::default())
    }
}

/// The record, which is stored as the run proceeds.
pub trait Recorder {
    /// Returns the interval between samples of the nodes' counters.
    fn sample_interval(&self) -> Duration;

    /// Appends a line to `faults.jsonl`.
    fn keep_fault_line(&self, line: &FaultLine<'_>) -> HarnessResult<()>;

    /// Appends a line to `metrics.jsonl`.
    fn keep_sample(&self, sample: &Sample<'_>) -> HarnessResult<()>;

    /// Appends a line to `observations.jsonl`.
    fn keep_observation(&self, _observation: &Observation) -> HarnessResult<()> {
        Ok(())
    }

    /// Stores the phases and fault windows observed so far.
    fn keep_observed(&self, observed: &Observed) -> HarnessResult<()>;

    /// Stores the final contents of the replicas.
    fn keep_final_state(&self, state: &FinalState) -> HarnessResult<()>;

    /// Returns the facts so far.
    fn facts(&self) -> RefMut<'_, Facts>;
}

/// The receiver of the progress of a run.
pub trait Progress {
    /// Reports the start of a phase, with its duration if that is known.
    fn phase(&self, _name: &str, _duration: Option<Duration>) {}

    /// Reports how many of the current phase's items are done.
    fn progress(&self, _done: u64, _total: u64) {}

    /// Reports that a fault became active.
    fn fault_begins(&self, _id: &str, _description: &str) {}

    /// Reports that a fault was healed.
    fn fault_ends(&self, _id: &str) {}

    /// Reports that the cluster has recovered after the last fault was healed.
    fn cluster_recovered(&self) {}
}

/// Runs `work` and returns its result, or `None` if the run ends early first.
pub(crate) async fn unless_ended<T>(environment: &dyn Environment, work: impl Future<Output = T>) -> Option<T> {
    if let Either::Right((result, _)) = select(environment.ended_early(), pin!(work)).await {
        Some(result)
    } else {
        None
    }
}

/// Runs `work` and returns its result, or `None` if `end` completes first. If both are ready, `work` wins.
pub(crate) async fn before<T>(end: impl Future, work: impl Future<Output = T>) -> Option<T> {
    if let Either::Left((result, _)) = select(pin!(work), pin!(end)).await { Some(result) } else { None }
}

/// Runs `work` and returns its result. `background` runs until then.
pub(crate) async fn alongside<T>(background: impl Future, work: impl Future<Output = T>) -> T {
    select(pin!(work), pin!(background.then(|_| std::future::pending()))).await.factor_first().0
}
