//! Presents the model store to the environment of real runs.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use hearsay_core::NodeId;
use hearsay_engine::client::ClientSettings;
use hearsay_engine::{CommandEnd, Copies, PreloadClient, Reply, Topic};
use hearsay_faults::ActionError;
use hearsay_faults::{HarnessError, HarnessResult, Primitives};
use hearsay_plan::steps::Command;
use hearsay_plan::{Plan, PlannedOperation};
use hearsay_sandbox::recorder::{Line, Recorder};
use hearsay_sandbox::{Stage, Testbed};
use hearsay_subjects::{READY_TIMEOUT, SubjectClient};

use crate::machine::Machine;

const NO_PROGRAMS: &str = "the simulated subject cannot run programs";

#[async_trait(?Send)]
impl Testbed for Machine {
    type Client = SubjectClient;

    fn primitives(&self) -> &dyn Primitives {
        self
    }

    fn node_count(&self) -> usize {
        self.store.lock().ids().count()
    }

    async fn set_up(&self) -> Result<(), ActionError> {
        Ok(())
    }

    fn ready_within(&self) -> Duration {
        READY_TIMEOUT
    }

    async fn prepare_clients(&self) {
        self.clients.prepare().await;
    }

    async fn calibrate(&self, plan: &Plan, startup: Duration) -> Option<Plan> {
        self.clients.calibrate(plan, startup).await
    }

    fn preload_client(&self, plan: &Plan) -> Option<Box<dyn PreloadClient + '_>> {
        self.clients.preload_client(plan, None)
    }

    fn disk_percent(&self) -> u64 {
        let Some(capacity) = self.behavior.disk_writes else { return 0 };
        let store = self.store.lock();
        let writes = store.ids().map(|node| store.node(node).disk.writes()).max().unwrap_or(0);
        (writes as u64 * 100 / capacity).min(100)
    }

    fn sync_disks(&self) -> HarnessResult<()> {
        let mut store = self.store.lock();
        for node in store.ids() {
            store.node_mut(node).disk.sync();
        }
        Ok(())
    }

    fn begin_load(&self, recorder: &Recorder) {
        self.recorder.get_or_init(|| recorder.clone());
    }

    /// The nodes never exit by themselves, so they need no restart policy.
    fn begin_stage(&self, _stage: Stage) {}

    fn client(
        &self,
        slot: (u64, u64),
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
    ) -> SubjectClient {
        self.clients.client(slot, settings, operations)
    }

    async fn inspect(&self, node: NodeId, topic: Topic, keys: &[&str], timeout: Duration) -> Reply {
        self.clients.inspect(node, topic, keys, timeout).await
    }

    async fn read_copies(&self, node: NodeId, keys: &[&str]) -> Result<Copies, ActionError> {
        self.clients.read_copies(node, keys).await
    }

    async fn run_command(&self, _command: &Command, _node: NodeId) -> CommandEnd {
        CommandEnd::Error(NO_PROGRAMS.to_owned())
    }

    fn configure(&self, _node: NodeId, _parameters: &BTreeMap<String, String>) -> HarnessResult<()> {
        Err(HarnessError(NO_PROGRAMS.to_owned()))
    }

    /// The nodes write no logs.
    fn latest_log_line(&self, _node: NodeId, _pattern: &str) -> Option<(Instant, String)> {
        None
    }

    async fn settle(&self, lost: &[NodeId]) {
        self.clients.settle(lost).await;
    }

    async fn finish_programs(&self, _load_began: Instant) -> anyhow::Result<()> {
        anyhow::bail!(NO_PROGRAMS)
    }

    fn probe_events(&self) -> Vec<Line> {
        self.clients.probe_events()
    }
}
