//! The part of a run that differs between real processes and the simulated subject of the tests.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use hearsay_core::NodeId;
use hearsay_engine::client::ClientSettings;
use hearsay_engine::{CommandEnd, Copies, PreloadClient, Reply, Topic};
use hearsay_faults::ActionError;
use hearsay_faults::{HarnessResult, Primitives};
use hearsay_plan::steps::Command;
use hearsay_plan::{Plan, PlannedOperation};

use crate::process::restarts::Stage;
use crate::recorder::{Line, Recorder};
use crate::system::Client;

/// Started nodes, with their machine and their clients. Errors of the type `String` are messages for the user.
#[async_trait(?Send)]
pub trait Testbed {
    /// The type of the clients.
    type Client: Client;

    /// Returns the primitive operations on the nodes and their machine.
    fn primitives(&self) -> &dyn Primitives;

    /// Returns the number of nodes, including the spare nodes and those of jobs.
    fn node_count(&self) -> usize;

    /// Forms a cluster out of the started nodes.
    async fn set_up(&self) -> Result<(), ActionError>;

    /// Returns the maximum time to wait for all nodes to become ready.
    fn ready_within(&self) -> Duration;

    /// Prepares the clients after the nodes have become ready.
    async fn prepare_clients(&self);

    /// Measures the system, and returns the plan that fits its speed, unless `plan` does.
    async fn calibrate(&self, plan: &Plan, startup: Duration) -> Option<Plan>;

    /// Returns a new client for the preloaded keys of a subject.
    fn preload_client(&self, plan: &Plan) -> Option<Box<dyn PreloadClient + '_>>;

    /// Returns the used percentage of the fullest disk.
    fn disk_percent(&self) -> u64;

    /// Makes the contents of the nodes' disks durable.
    fn sync_disks(&self) -> HarnessResult<()>;

    /// Makes the primitives use the clock and the counts of the history, and starts the drivers of the workload.
    fn begin_load(&self, recorder: &Recorder);

    /// Announces a stage of the run, which decides whether a node may be restarted.
    fn begin_stage(&self, stage: Stage);

    /// Creates a client. `slot` is its index and the number of slots.
    fn client(
        &self,
        slot: (u64, u64),
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
    ) -> Self::Client;

    /// Asks a node for its local state. `timeout` applies to each request.
    async fn inspect(&self, node: NodeId, topic: Topic, keys: &[&str], timeout: Duration) -> Reply;

    /// Reads some keys at one node, without the other nodes if the client can do that.
    async fn read_copies(&self, node: NodeId, keys: &[&str]) -> Result<Copies, ActionError>;

    /// Runs the command of a step, with the placeholders of `node`.
    async fn run_command(&self, command: &Command, node: NodeId) -> CommandEnd;

    /// Changes some parameters of the subject for one node.
    fn configure(&self, node: NodeId, parameters: &BTreeMap<String, String>) -> HarnessResult<()>;

    /// Returns the latest line of a node's log that matches the pattern of a step.
    fn latest_log_line(&self, node: NodeId, pattern: &str) -> Option<(Instant, String)>;

    /// Waits before the final reads until no writes are still propagating, except to the `lost` nodes.
    async fn settle(&self, lost: &[NodeId]);

    /// Stops the drivers of the `command` workload, and runs its checks.
    async fn finish_programs(&self, load_began: Instant) -> anyhow::Result<()>;

    /// Returns the events of requests outside the workload that are evidence of a violation.
    fn probe_events(&self) -> Vec<Line>;
}
