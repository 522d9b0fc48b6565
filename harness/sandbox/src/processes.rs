//! The testbed of real processes: a [`System`] on a [`Machine`].

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use hearsay_core::NodeId;
use hearsay_engine::client::ClientSettings;
use hearsay_engine::store::RunDirectory;
use hearsay_engine::store::log_times::LogClock;
use hearsay_engine::{CommandEnd, Copies, PreloadClient, Reply, Topic};
use hearsay_faults::ActionError;
use hearsay_faults::{HarnessError, HarnessResult, Primitives};
use hearsay_plan::steps::Command;
use hearsay_plan::{Plan, PlannedOperation};

use crate::logs::log_time;
use crate::machine::Machine;
use crate::process::restarts::Stage;
use crate::recorder::{Line, Recorder};
use crate::resources::Sampler;
use crate::system::System;
use crate::testbed::Testbed;

/// A started system in a sandbox.
pub(crate) struct ProcessTestbed<'a, S> {
    pub(crate) system: &'a S,
    pub(crate) machine: &'a Machine,
    pub(crate) directory: &'a RunDirectory,
    /// Whether the run stores the disk operations and the log lines of the nodes.
    pub(crate) records_events: bool,
    pub(crate) sampler: Cell<Option<Sampler>>,
}

#[async_trait(?Send)]
impl<S: System> Testbed for ProcessTestbed<'_, S> {
    type Client = S::Client;

    fn primitives(&self) -> &dyn Primitives {
        self.machine
    }

    fn node_count(&self) -> usize {
        self.system.nodes().all().len()
    }

    async fn set_up(&self) -> Result<(), ActionError> {
        self.system.set_up().await
    }

    fn ready_within(&self) -> Duration {
        self.system.ready_within()
    }

    async fn prepare_clients(&self) {
        self.system.prepare_clients().await;
    }

    async fn calibrate(&self, plan: &Plan, startup: Duration) -> Option<Plan> {
        self.system.calibrate(plan, startup).await
    }

    fn preload_client(&self, plan: &Plan) -> Option<Box<dyn PreloadClient + '_>> {
        self.system.preload_client(plan)
    }

    fn disk_percent(&self) -> u64 {
        self.system.nodes().disk_percent()
    }

    fn sync_disks(&self) -> HarnessResult<()> {
        self.system.nodes().sync_disks().map_err(|error| HarnessError(format!("{error:#}")))
    }

    fn begin_load(&self, recorder: &Recorder) {
        self.machine.follow(recorder);
        // Without this file, the logs only lack their times.
        let _ = LogClock::save(self.directory, log_time(recorder.start()));
        if self.records_events {
            self.machine.events.record(recorder.start());
        }
        self.sampler.set(Some(Sampler::start(self.system.nodes().clone(), self.directory, recorder.start())));
        self.system.start_programs(recorder.start());
    }

    fn begin_stage(&self, stage: Stage) {
        self.system.nodes().begin_stage(stage);
    }

    fn client(&self, slot: (u64, u64), settings: ClientSettings, operations: VecDeque<PlannedOperation>) -> S::Client {
        self.system.client(slot, settings, operations)
    }

    async fn inspect(&self, node: NodeId, topic: Topic, keys: &[&str], timeout: Duration) -> Reply {
        self.system.inspect(node, topic, keys, timeout).await
    }

    fn configure(&self, node: NodeId, parameters: &BTreeMap<String, String>) -> HarnessResult<()> {
        self.system.configure(node, parameters)
    }

    async fn read_copies(&self, node: NodeId, keys: &[&str]) -> Result<Copies, ActionError> {
        self.system.read_copies(node, keys).await
    }

    async fn run_command(&self, command: &Command, node: NodeId) -> CommandEnd {
        self.system.run_command(command, node).await
    }

    fn latest_log_line(&self, node: NodeId, pattern: &str) -> Option<(Instant, String)> {
        self.machine.events.latest_line(node, pattern)
    }

    async fn settle(&self, lost: &[NodeId]) {
        self.system.settle_without(lost).await;
    }

    async fn finish_programs(&self, load_began: Instant) -> anyhow::Result<()> {
        self.system.finish_programs(load_began).await
    }

    fn probe_events(&self) -> Vec<Line> {
        self.system.probe_events()
    }
}
