//! Implements the engine's [`Environment`](hearsay_engine::Environment) for a [`Testbed`]. It drives the clients, and writes the files of the
//! run directory.
//!
//! This module and the clients take their time from Tokio. The tests pause that clock to run a simulated subject.

use std::cell::{OnceCell, RefCell, RefMut};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use hearsay_checkers::{Case, FinalState};
use hearsay_core::NodeId;
use hearsay_faults::ActionError;
use tokio::sync::watch;

use crate::overload::{Monitor, nanoseconds};
use crate::process::restarts::Stage;
use crate::progress::Progress;
use crate::recorder::{Recorder, RecorderError, RecorderWriter};
use crate::step_clients::StepClients;
use crate::stop::{Stop, stop_for, until_ended_early};
use crate::testbed::Testbed;
use crate::{load, run_files};
use hearsay_engine::client::Failover;
use hearsay_engine::facts::Facts;
use hearsay_engine::metrics::Sample;
use hearsay_engine::store::{JsonLines, Observed, RunDirectory, StoreError, load_case, write_json};
use hearsay_engine::{
    Cluster, CommandEnd, Copies, FaultLine, Observation, Pace, Reply, StepRequest, StepResponse, Topic,
    UnstartedOperations,
};
use hearsay_faults::{HarnessError, HarnessResult, Primitives};
use hearsay_plan::Plan;
use hearsay_plan::steps::Command;

/// The minimum interval between polls of the cluster.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The poll interval per node, which determines the interval in large clusters.
const POLL_INTERVAL_PER_NODE: Duration = Duration::from_millis(5);
/// The minimum interval between samples of the nodes' counters.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// Returns the interval between polls of a cluster.
pub(super) fn poll_interval(node_count: usize) -> Duration {
    POLL_INTERVAL.max(POLL_INTERVAL_PER_NODE * node_count as u32)
}

/// The environment of one run.
pub struct LiveEnvironment<'a, T: Testbed> {
    plan: &'a Plan,
    /// The plan that replaces `plan` after the calibration. Only its workload differs.
    fitted: OnceCell<Plan>,
    failover: Option<Failover>,
    pace: Pace,
    directory: &'a RunDirectory,
    testbed: &'a T,
    step_clients: StepClients<T>,
    monitor: &'a Monitor,
    stop: &'a watch::Sender<Option<Stop>>,
    progress: &'a Progress,
    recording: OnceCell<(Recorder, RecorderWriter)>,
    facts: RefCell<Facts>,
    faults: RefCell<JsonLines>,
    metrics: RefCell<JsonLines>,
    /// The file of observations, if the run polls its nodes.
    observations: RefCell<Option<JsonLines>>,
}

impl<'a, T: Testbed> LiveEnvironment<'a, T> {
    /// Creates the files to which the run appends.
    ///
    /// # Errors
    /// Returns an error if a file cannot be created.
    pub fn new(
        plan: &'a Plan,
        directory: &'a RunDirectory,
        testbed: &'a T,
        monitor: &'a Monitor,
        stop: &'a watch::Sender<Option<Stop>>,
        progress: &'a Progress,
    ) -> Result<Self, StoreError> {
        Ok(LiveEnvironment {
            plan,
            fitted: OnceCell::new(),
            failover: Failover::from_plan(plan),
            pace: Pace::new(plan),
            directory,
            testbed,
            step_clients: StepClients::new(plan),
            monitor,
            stop,
            progress,
            recording: OnceCell::new(),
            facts: RefCell::default(),
            faults: RefCell::new(JsonLines::create(&directory.faults())?),
            metrics: RefCell::new(JsonLines::create(&directory.metrics())?),
            observations: RefCell::new(
                Topic::from_plan(plan).map(|_| JsonLines::create(&directory.observations())).transpose()?,
            ),
        })
    }

    /// Returns the plan that the run follows, which the calibration may have fitted.
    pub fn current_plan(&self) -> &Plan {
        self.fitted.get().unwrap_or(self.plan)
    }

    /// Appends the probes that are evidence of a violation to the history.
    pub fn record_probes(&self) {
        if let Some((recorder, _)) = self.recording.get() {
            // The writer returns the same error when it finishes.
            let _ = self.testbed.probe_events().into_iter().try_for_each(|event| recorder.record(event).map(drop));
        }
    }

    /// Stores the delays of the machine, for a run that `ended` at this time.
    ///
    /// # Errors
    /// Returns an error if a file cannot be written.
    pub fn save_delays(&self, ended: Instant) -> Result<(), StoreError> {
        self.monitor.delays(self.load_began(), ended).save(self.directory)
    }

    /// Returns the facts that the engine has recorded.
    pub fn take_facts(&self) -> Facts {
        self.facts.take()
    }

    /// Stores the facts, and completes the plan and the history.
    ///
    /// # Errors
    /// Returns an error if a file cannot be written.
    pub fn finish(mut self, facts: Facts) -> anyhow::Result<()> {
        let pinned = run_files::pin_preload(self.current_plan(), self.directory, &facts);
        let saved = run_files::save_facts(self.plan, self.directory, facts);
        let written = self.recording.take().map_or(Ok(()), |(_, writer)| writer.finish().map(drop));

        saved?;
        pinned?;
        // If the recorder failed, its error was already reported as the reason for stopping.
        if !matches!(*self.stop.borrow(), Some(Stop::Recorder(_))) {
            written?;
        }
        Ok(())
    }

    /// Returns the time at which the workload began, if it has.
    pub(crate) fn load_began(&self) -> Option<Instant> {
        self.recording.get().map(|(recorder, _)| recorder.start())
    }

    /// Waits for the recorder to stop with an error.
    pub(crate) async fn recorder_failed(&self) -> RecorderError {
        while self.recording.get().is_none() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        self.recorder().failed().await
    }

    fn recorder(&self) -> &Recorder {
        &self.recording.get().expect("the load has begun").0
    }
}

#[async_trait(?Send)]
impl<T: Testbed> Cluster for LiveEnvironment<'_, T> {
    fn primitives(&self) -> &dyn Primitives {
        self.testbed.primitives()
    }

    async fn set_up(&self) -> Result<(), ActionError> {
        self.testbed.set_up().await
    }

    fn ready_within(&self) -> Duration {
        self.testbed.ready_within()
    }

    fn look_interval(&self) -> Duration {
        poll_interval(self.testbed.node_count())
    }

    fn lost_time(&self, began: u64, limit: u64) -> u64 {
        let elapsed = Duration::from_nanos(self.primitives().now().saturating_sub(began));
        nanoseconds(self.monitor.extension(elapsed, Duration::from_nanos(limit)))
    }

    fn disk_percent(&self) -> u64 {
        self.testbed.disk_percent()
    }

    async fn ended_early(&self) {
        until_ended_early(&mut self.stop.subscribe()).await;
    }
}

#[async_trait(?Send)]
impl<T: Testbed> hearsay_engine::Workload for LiveEnvironment<'_, T> {
    async fn prepare_clients(&self) {
        // The cluster is ready, so no restart policy may hide an exit in a probe, the preload or the calibration.
        self.testbed.begin_stage(Stage::BeforeFaults);
        self.testbed.prepare_clients().await;
    }

    async fn calibrate(&self, startup: Duration) -> HarnessResult<Option<&Plan>> {
        if self.plan.calibration.is_none() || !self.plan.has_adjustable_load() {
            return Ok(None);
        }
        self.progress.phase("measuring the latency", None);
        let Some(fitted) = self.testbed.calibrate(self.plan, startup).await else { return Ok(None) };
        self.progress.phase(&format!("fitting the load to {} operations", fitted.operations.len()), None);
        fitted.save(&self.directory.plan()).map_err(harness_error)?;
        Ok(Some(self.fitted.get_or_init(|| fitted)))
    }

    fn preload_client(&self) -> Option<Box<dyn hearsay_engine::PreloadClient + '_>> {
        self.testbed.preload_client(self.current_plan())
    }

    fn end_preload(&self) -> HarnessResult<()> {
        // A preload uses the entire machine on purpose.
        self.monitor.restart_summary();
        self.testbed.sync_disks()
    }

    fn begin_load(&self) -> HarnessResult<()> {
        let start = tokio::time::Instant::now().into_std();
        let (recorder, writer) = Recorder::create(&self.directory.history(), start).map_err(harness_error)?;
        self.testbed.begin_load(&recorder);

        // The task that refreshes the progress line ends with the runtime.
        let progress = self.progress.clone();
        let counted = recorder.clone();
        tokio::spawn(async move { progress.refresh(&counted).await });
        let first = self.recording.set((recorder, writer));
        assert!(first.is_ok(), "the load begins once");
        Ok(())
    }

    async fn clients(&self) -> HarnessResult<UnstartedOperations> {
        let stop = self.stop.subscribe();
        load::run(self.current_plan(), &self.pace, self.failover.as_ref(), self.testbed, self.recorder(), &stop)
            .await
            .map_err(harness_error)
    }

    fn failover(&self) -> Option<&Failover> {
        self.failover.as_ref()
    }

    fn pace(&self) -> Option<&Pace> {
        Some(&self.pace)
    }

    fn end_load(&self) {
        stop_for(self.stop, Stop::LoadEnded);
    }

    async fn final_reads(&self) -> HarnessResult<()> {
        if self.plan.workload.command().is_some() {
            return self.testbed.finish_programs(self.recorder().start()).await.map_err(harness_error);
        }
        crate::final_reads::run(
            &self.pace.executed(self.current_plan()),
            self.directory,
            self.testbed,
            self.recorder(),
            self.monitor,
        )
        .await
        .map_err(harness_error)
    }

    async fn perform(&self, request: StepRequest) -> HarnessResult<StepResponse> {
        self.step_clients.perform(self.testbed, self.recorder(), request).await.map_err(harness_error)
    }
}

#[async_trait(?Send)]
impl<T: Testbed> hearsay_engine::Inspection for LiveEnvironment<'_, T> {
    async fn run_command(&self, command: &Command, node: NodeId) -> CommandEnd {
        self.testbed.run_command(command, node).await
    }

    fn configure(&self, node: NodeId, parameters: &BTreeMap<String, String>) -> HarnessResult<()> {
        self.testbed.configure(node, parameters)
    }

    async fn read_copies(&self, node: NodeId, keys: &[&str]) -> Result<Copies, ActionError> {
        self.testbed.read_copies(node, keys).await
    }

    fn latest_log_line(&self, node: NodeId, pattern: &str) -> Option<(u64, String)> {
        let (time, line) = self.testbed.latest_log_line(node, pattern)?;
        Some((nanoseconds(time.checked_duration_since(self.recorder().start())?), line))
    }

    async fn inspect(&self, node: NodeId, topic: Topic, keys: &[&str], timeout: Duration) -> Reply {
        self.testbed.inspect(node, topic, keys, timeout).await
    }

    async fn history(&self) -> HarnessResult<Case> {
        self.recorder().flush().map_err(harness_error)?;
        load_case(self.directory.path()).map_err(harness_error)
    }

    fn versions(&self) -> HarnessResult<hearsay_checkers::ReportedVersions> {
        Ok(hearsay_engine::Records::load(self.directory).map_err(harness_error)?.versions)
    }
}

impl<T: Testbed> hearsay_engine::Recorder for LiveEnvironment<'_, T> {
    fn sample_interval(&self) -> Duration {
        SAMPLE_INTERVAL.max(4 * self.look_interval())
    }

    fn keep_fault_line(&self, line: &FaultLine<'_>) -> HarnessResult<()> {
        run_files::append_fault_line(&mut self.faults.borrow_mut(), line).map_err(harness_error)
    }

    fn keep_sample(&self, sample: &Sample<'_>) -> HarnessResult<()> {
        self.metrics.borrow_mut().append(sample).map_err(harness_error)
    }

    fn keep_observation(&self, observation: &Observation) -> HarnessResult<()> {
        self.observations.borrow_mut().iter_mut().try_for_each(|file| file.append(observation)).map_err(harness_error)
    }

    fn keep_observed(&self, observed: &Observed) -> HarnessResult<()> {
        write_json(&self.directory.phases(), observed).map_err(harness_error::<StoreError>)
    }

    fn keep_final_state(&self, state: &FinalState) -> HarnessResult<()> {
        write_json(&self.directory.final_state(), state).map_err(harness_error::<StoreError>)
    }

    fn facts(&self) -> RefMut<'_, Facts> {
        self.facts.borrow_mut()
    }
}

impl<T: Testbed> hearsay_engine::Progress for LiveEnvironment<'_, T> {
    fn phase(&self, name: &str, lasts: Option<Duration>) {
        self.progress.phase(name, lasts);
    }

    fn progress(&self, done: u64, total: u64) {
        self.progress.advance(done, total);
    }

    fn fault_begins(&self, id: &str, description: &str) {
        self.testbed.begin_stage(Stage::Faults);
        self.progress.fault_begins(id, description);
    }

    fn fault_ends(&self, id: &str) {
        // Only the exits after the last heal can show a crash loop.
        self.testbed.begin_stage(Stage::Faults);
        self.progress.fault_ends(id);
    }

    fn cluster_recovered(&self) {
        self.testbed.begin_stage(Stage::Recovered);
    }
}

fn harness_error<E: std::fmt::Display>(error: E) -> HarnessError {
    HarnessError(format!("{error:#}"))
}
