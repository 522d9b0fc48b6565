//! The traits that abstract the system under test, with its nodes and clients. Hearsay's own
//! cluster ([`crate::cluster`]) and third-party systems implement them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_engine::client::{ClientSettings, Next, Schedule};
use hearsay_engine::facts::Facts;
use hearsay_engine::{CommandEnd, Copies, Reply, Topic};
use hearsay_faults::ActionError;
use hearsay_faults::{HarnessError, HarnessResult};
use hearsay_plan::steps::Command;
use hearsay_plan::{Plan, PlannedOperation};

use crate::firewall::Firewall;
use crate::recorder::Line;
use crate::{Machine, Network, Nodes};

/// A system under test whose nodes have been started.
pub trait System {
    /// The type of the system's clients.
    type Client: Client;

    /// Returns the network that connects the nodes.
    fn network(&self) -> &Arc<Network>;

    /// Returns the nodes' processes.
    fn nodes(&self) -> &Nodes;

    /// Returns the fault primitives for this system.
    fn machine(&self, firewall: Box<dyn Firewall>) -> Machine;

    /// Forms a cluster out of the started nodes. The error is a message for the user. By default it
    /// returns immediately.
    fn set_up(&self) -> impl Future<Output = Result<(), ActionError>> {
        std::future::ready(Ok(()))
    }

    /// Returns the maximum time to wait for all nodes to become ready.
    fn ready_within(&self) -> Duration;

    /// Prepares the clients after the nodes have become ready. By default it returns immediately.
    fn prepare_clients(&self) -> impl Future<Output = ()> {
        std::future::ready(())
    }

    /// Measures the system, and returns the plan that fits its speed, unless `plan` does.
    fn calibrate(&self, _plan: &Plan, _startup: Duration) -> impl Future<Output = Option<Plan>> {
        std::future::ready(None)
    }

    /// Returns a new client for the preloaded keys of a third-party system.
    fn preload_client(&self, _plan: &Plan) -> Option<Box<dyn hearsay_engine::PreloadClient + '_>> {
        None
    }

    /// Starts the drivers of the `command` workload. It is called when any workload begins.
    fn start_programs(&self, _load_began: Instant) {}

    /// Stops the drivers of the `command` workload, and runs its checks.
    fn finish_programs(&self, _load_began: Instant) -> impl Future<Output = anyhow::Result<()>> {
        std::future::ready(Ok(()))
    }

    /// Kills the drivers and checks that still run.
    fn cancel_programs(&self) -> impl Future<Output = ()> {
        std::future::ready(())
    }

    /// Adds the results of the programs and the reported assertions, after the nodes have stopped.
    fn add_facts(&self, _facts: &mut Facts) {}

    /// Waits before the final reads until no writes are still propagating, for at most as long as
    /// the plan allows. By default it returns immediately.
    fn settle(&self) -> impl Future<Output = ()> {
        std::future::ready(())
    }

    /// Works like [`System::settle`], and need not wait for the `lost` nodes.
    fn settle_without(&self, _lost: &[NodeId]) -> impl Future<Output = ()> {
        self.settle()
    }

    /// Asks a node of a third-party system for its local state. `keys` are the registers to read,
    /// and `timeout` applies to each request.
    fn inspect(&self, _node: NodeId, _topic: Topic, _keys: &[&str], _timeout: Duration) -> impl Future<Output = Reply> {
        std::future::ready(Reply::Silent("this system's client cannot read a node's local state".to_owned()))
    }

    /// Runs the command of a step, with the placeholders of `node`.
    fn run_command(&self, _command: &Command, _node: NodeId) -> impl Future<Output = CommandEnd> {
        std::future::ready(CommandEnd::Error("this system has no commands".to_owned()))
    }

    /// Changes some parameters for one node.
    fn configure(&self, _node: NodeId, _parameters: &BTreeMap<String, String>) -> HarnessResult<()> {
        Err(HarnessError("this system has no parameters".to_owned()))
    }

    /// Reads some keys at one node of a third-party system, without the other nodes if its client can do that.
    fn read_copies(&self, _node: NodeId, _keys: &[&str]) -> impl Future<Output = Result<Copies, ActionError>> {
        std::future::ready(Err("this system's client cannot read a node's local state".into()))
    }

    /// Returns the events of requests outside the workload that are evidence of a violation. They are
    /// appended to the history. By default there are none.
    fn probe_events(&self) -> Vec<Line> {
        Vec::new()
    }

    /// Returns notes for the report, after the nodes have stopped. By default there are none.
    fn notes(&self) -> impl Future<Output = Vec<String>> {
        std::future::ready(Vec::new())
    }

    /// Returns the reason why the nodes use plain directories, if emulated disks were wanted.
    fn plain_disks(&self) -> Option<&str>;

    /// Creates a client. `slot` is its index and the number of slots, and `operations` must be
    /// sorted by time.
    fn client(
        &self,
        slot: (u64, u64),
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
    ) -> Self::Client;
}

/// A sequential client.
pub trait Client: Send + 'static {
    /// The request of one operation.
    type Call: Send;

    /// Returns the next step at `now`, in nanoseconds since the start of the run. A call comes with
    /// its invocation, which must be recorded first.
    fn next(&mut self, now: u64) -> Next<(Line, Self::Call)>;

    /// Cancels the call that `next` returned. This is valid only before it is recorded or sent.
    fn withdraw(&mut self);

    /// Makes the call, waits for at most `timeout` and returns the completion to record.
    fn call(&mut self, call: Self::Call, timeout: Duration) -> impl Future<Output = Line> + Send;

    /// Returns the number of operations that were skipped because they were overdue.
    fn skipped(&self) -> u64;

    /// Returns the number of operations that have not started yet.
    fn remaining(&self) -> usize;

    /// Returns the schedule that holds the remaining operations. Without it, a client uses only one session.
    fn schedule(&mut self) -> Option<&mut Schedule> {
        None
    }

    /// Returns whether this client, as a final reader, decides for itself which operations to
    /// execute. Otherwise the final reads end for each key with the first successful read.
    fn chooses_final_reads(&self) -> bool {
        false
    }
}
