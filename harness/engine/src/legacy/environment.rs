//! The released environment, which has all responsibilities in one trait.

use std::cell::{RefCell, RefMut};
use std::pin::pin;
use std::time::Duration;

use async_trait::async_trait;
use futures::future::{Either, select};
use hearsay_checkers::{Case, FinalState, ReportedVersions};
use hearsay_core::NodeId;
use hearsay_faults::{HarnessResult, Primitives};
use hearsay_plan::internal::Plan;

use crate::client::Failover;
use crate::facts::Facts;
use crate::internal;
use crate::record::faults::FaultLine;
use crate::record::metrics::Sample;
use crate::record::observation::{Observation, Reply};
use crate::record::outcome::{RunOutcome, UnstartedOperations};
use crate::schedule::polls::Topic;
use crate::store::Observed;

/// An environment whose nodes have been started.
#[async_trait(?Send)]
pub trait Environment {
    /// Returns the primitive operations on nodes, network, disks and clocks.
    fn primitives(&self) -> &dyn Primitives;

    /// Forms a cluster out of the started nodes. The error is a message for the user.
    async fn set_up(&self) -> Result<(), String> {
        Ok(())
    }

    /// Returns the maximum time to wait for all nodes to become ready.
    fn ready_within(&self) -> Duration;

    /// Returns the interval between polls of the cluster. Polling loads the nodes, so large
    /// clusters are polled less often.
    fn look_interval(&self) -> Duration;

    /// Returns the interval between samples of the nodes' counters.
    fn sample_interval(&self) -> Duration;

    /// Returns the time by which a deadline is extended so far, because the machine has delayed the
    /// run. The deadline is `limit` after `began`, and all three are in nanoseconds.
    fn extension(&self, _began: u64, _limit: u64) -> u64 {
        0
    }

    /// Completes when the run must end early. Otherwise it never completes.
    async fn ended_early(&self);

    /// Prepares the clients after the nodes have become ready.
    async fn prepare_clients(&self) {}

    /// Starts the run's clock and begins recording the history.
    fn begin_load(&self) -> HarnessResult<()>;

    /// Runs all clients until they finish or the workload ends, and waits for their open
    /// operations. Returns the counts of operations that never started.
    async fn clients(&self) -> HarnessResult<UnstartedOperations>;

    /// Returns the routes of the clients, if they can fail over to other zones.
    fn failover(&self) -> Option<&Failover> {
        None
    }

    /// Reports that the cluster has recovered after the last fault was healed.
    fn cluster_recovered(&self) {}

    /// Ends the workload, so that clients start no more operations.
    fn end_load(&self);

    /// Runs the final readers. In the `command` workload, stops the drivers and runs the checks instead.
    async fn final_reads(&self) -> HarnessResult<()>;

    /// Asks a node of a subject for its local state. `keys` are the registers to read for
    /// [`Topic::Replicas`], and `timeout` applies to each request.
    async fn inspect(&self, _node: NodeId, _topic: Topic, _keys: &[&str], _timeout: Duration) -> Reply {
        Reply::Silent("this environment cannot poll nodes".to_owned())
    }

    /// Returns the history recorded so far. It is needed only for a subject.
    async fn history(&self) -> HarnessResult<Case> {
        Ok(Case::default())
    }

    /// Returns the versions in the history that [`Environment::history`] last returned.
    fn versions(&self) -> HarnessResult<ReportedVersions> {
        Ok(ReportedVersions::default())
    }

    // Results, which are stored as the run proceeds.

    /// Appends a line to `faults.jsonl`.
    fn keep_fault_line(&self, line: &FaultLine<'_>) -> HarnessResult<()>;

    /// Appends a line to `metrics.jsonl`.
    fn keep_sample(&self, sample: &Sample<'_>) -> HarnessResult<()>;

    /// Appends a line to `observations.jsonl`.
    fn keep_observation(&self, _observation: &Observation) -> HarnessResult<()> {
        Ok(())
    }

    /// Records that the trigger of the fault with this id did not fire.
    fn keep_unfired_trigger(&self, _id: &str) {}

    /// Stores the phases and fault windows observed so far.
    fn keep_observed(&self, observed: &Observed) -> HarnessResult<()>;

    /// Stores the final contents of the replicas.
    fn keep_final_state(&self, state: &FinalState) -> HarnessResult<()>;

    // Progress reporting.

    /// Reports the start of a phase, with its duration if that is known.
    fn phase(&self, _name: &str, _duration: Option<Duration>) {}

    /// Reports that a fault became active.
    fn fault_begins(&self, _id: &str, _description: &str) {}

    /// Reports that a fault was healed.
    fn fault_ends(&self, _id: &str) {}

    /// Returns whether the node's process is running.
    fn runs(&self, node: NodeId) -> bool {
        self.primitives().runs(node)
    }
}

/// Runs `work` and returns its result, or `None` if the run ends early first.
pub async fn unless_ended<T>(environment: &dyn Environment, work: impl Future<Output = T>) -> Option<T> {
    match select(environment.ended_early(), pin!(work)).await {
        Either::Left(_) => None,
        Either::Right((result, _)) => Some(result),
    }
}

/// Executes a plan in a released environment.
pub(super) async fn run(plan: &Plan, environment: &dyn Environment) -> RunOutcome {
    let released = Released { environment, facts: RefCell::default() };
    let outcome = internal::run(plan, &released).await;
    released.facts.take().unfired_triggers.iter().for_each(|id| environment.keep_unfired_trigger(id));
    outcome
}

/// Implements the current traits for a released environment.
struct Released<'a> {
    environment: &'a dyn Environment,
    facts: RefCell<Facts>,
}

#[async_trait(?Send)]
impl internal::Cluster for Released<'_> {
    fn primitives(&self) -> &dyn Primitives {
        self.environment.primitives()
    }

    async fn set_up(&self) -> Result<(), String> {
        self.environment.set_up().await
    }

    fn ready_within(&self) -> Duration {
        self.environment.ready_within()
    }

    fn look_interval(&self) -> Duration {
        self.environment.look_interval()
    }

    fn lost_time(&self, began: u64, limit: u64) -> u64 {
        self.environment.extension(began, limit)
    }

    async fn ended_early(&self) {
        self.environment.ended_early().await
    }

    fn runs(&self, node: NodeId) -> bool {
        self.environment.runs(node)
    }
}

#[async_trait(?Send)]
impl internal::Workload for Released<'_> {
    async fn prepare_clients(&self) {
        self.environment.prepare_clients().await
    }

    fn begin_load(&self) -> HarnessResult<()> {
        self.environment.begin_load()
    }

    async fn clients(&self) -> HarnessResult<UnstartedOperations> {
        self.environment.clients().await
    }

    fn failover(&self) -> Option<&Failover> {
        self.environment.failover()
    }

    fn end_load(&self) {
        self.environment.end_load()
    }

    async fn final_reads(&self) -> HarnessResult<()> {
        self.environment.final_reads().await
    }
}

#[async_trait(?Send)]
impl internal::Inspection for Released<'_> {
    async fn inspect(&self, node: NodeId, topic: Topic, keys: &[&str], timeout: Duration) -> Reply {
        self.environment.inspect(node, topic, keys, timeout).await
    }

    async fn history(&self) -> HarnessResult<Case> {
        self.environment.history().await
    }

    fn versions(&self) -> HarnessResult<ReportedVersions> {
        self.environment.versions()
    }
}

impl internal::Recorder for Released<'_> {
    fn sample_interval(&self) -> Duration {
        self.environment.sample_interval()
    }

    fn keep_fault_line(&self, line: &FaultLine<'_>) -> HarnessResult<()> {
        self.environment.keep_fault_line(line)
    }

    fn keep_sample(&self, sample: &Sample<'_>) -> HarnessResult<()> {
        self.environment.keep_sample(sample)
    }

    fn keep_observation(&self, observation: &Observation) -> HarnessResult<()> {
        self.environment.keep_observation(observation)
    }

    fn keep_observed(&self, observed: &Observed) -> HarnessResult<()> {
        self.environment.keep_observed(observed)
    }

    fn keep_final_state(&self, state: &FinalState) -> HarnessResult<()> {
        self.environment.keep_final_state(state)
    }

    fn facts(&self) -> RefMut<'_, Facts> {
        self.facts.borrow_mut()
    }
}

impl internal::Progress for Released<'_> {
    fn phase(&self, name: &str, duration: Option<Duration>) {
        self.environment.phase(name, duration)
    }

    fn fault_begins(&self, id: &str, description: &str) {
        self.environment.fault_begins(id, description)
    }

    fn fault_ends(&self, id: &str) {
        self.environment.fault_ends(id)
    }

    fn cluster_recovered(&self) {
        self.environment.cluster_recovered()
    }
}
