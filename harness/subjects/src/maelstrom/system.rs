//! Starts the nodes that use Maelstrom's protocol, and presents them to the sandbox as a [`System`].

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Context;
use futures::future::{BoxFuture, join_all};
use futures::{FutureExt, TryFutureExt};
use hearsay_core::NodeId;
use hearsay_engine::RunOutcome;
use hearsay_engine::client::ClientSettings;
use hearsay_engine::report::ProblemKind;
use hearsay_engine::store::RunDirectory;
use hearsay_faults::ActionError;
use hearsay_plan::{Plan, PlannedOperation, subject};
use hearsay_sandbox::firewall::{Firewall, FirewallKind};
use hearsay_sandbox::progress::Progress;
use hearsay_sandbox::{
    DiskPlace, Machine, Network, NodeDied, NodePlaces, Nodes, Operator, Place, Sandbox, System, execute_on,
};
use hearsay_workloads::WorkloadSpec;
use serde_json::Value;
use tokio::sync::mpsc;

use super::client::{MaelstromSession, kind_of, probe, read_state};
use super::firewall::RouterFirewall;
use super::names::NodeNames;
use super::router::Router;
use super::rpc::Caller;
use crate::client::{ClientFactory, SubjectClient};
use crate::node_command::command;
use crate::settle;

/// The startup timeout. Many interpreters that start at once on a small machine can be slow.
const READY_WITHIN: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Executes a plan whose nodes use Maelstrom's protocol.
///
/// # Panics
/// Panics if the plan has no subject, or if its subject uses another client.
pub(crate) async fn execute(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    sandbox: &Sandbox,
    progress: &Progress,
) -> RunOutcome {
    let subject = plan.subject.as_ref().expect("the plan has a subject");
    let settings = subject.maelstrom().expect("the subject uses Maelstrom's protocol");
    let names = NodeNames::new(&plan.cluster.members, &subject.node_names);
    let router = Router::new(names, settings, kind_of(&plan.workload), plan.seed);
    let start = || Cluster::start(plan, directory, sandbox, router.clone());
    let mut outcome = execute_on(plan, directory, firewall, progress, start).await;
    let net = router.net();
    outcome.notes.extend(net.names.note().into_iter().chain(net.statistics.notes()));

    // The history of such a run may show no violation, but the run must not pass.
    if let Some(message) = net.statistics.protocol_problem() {
        outcome.problem(ProblemKind::ProtocolError, message);
    }
    let failed_echoes = net.statistics.failed_echoes;
    if failed_echoes > 0 && plan.faults.is_empty() {
        let message =
            format!("{failed_echoes} of the echo requests timed out or failed, although there were no faults");
        outcome.problem(ProblemKind::ProtocolError, message);
    }
    outcome
}

/// The running nodes.
struct Cluster {
    network: Arc<Network>,
    nodes: Nodes,
    router: Router,
    workload: Arc<WorkloadSpec>,
    settle_within: Duration,
    /// The number of clients that have been created.
    clients: AtomicU64,
    factory: ClientFactory,
}

impl Cluster {
    fn start(
        plan: &Plan,
        directory: &RunDirectory,
        sandbox: &Sandbox,
        router: Router,
    ) -> anyhow::Result<(Cluster, mpsc::Receiver<NodeDied>)> {
        let subject = plan.subject.as_ref().context("the plan does not specify a subject")?.filled_in()?;
        let members = &plan.cluster.members;
        let network = Arc::new(Network::create(sandbox, members).context("could not create the network")?);

        let data = std::path::absolute(directory.data())?;
        let logs = std::path::absolute(directory.logs())?;
        let place = |node: &NodeId| {
            let log = logs.join(format!("{node}.log"));
            (*node, NodePlaces { log, disk: DiskPlace::Plain(data.join(node.to_string())) })
        };

        let pipes = Arc::new(Pipes { network: Arc::clone(&network), router: router.clone() });
        let disks = data.clone();
        let zones = plan.zones.clone();
        let factory = Arc::new(move |node: NodeId| {
            let disk = disks.join(node.to_string()).display().to_string();
            let place = subject::Place { node, data: &disk, files: &disk, members: &[], member: "" };
            command(&subject, &place.command(&subject.in_zone(zones.name_of(node)).start))
        });

        let (nodes, died) = Nodes::new(pipes, factory, members.iter().map(place).collect::<BTreeMap<_, _>>());
        nodes.isolate(sandbox);
        for &node in members {
            nodes.start(node)?;
        }

        let settle_within = Duration::from_millis(plan.phases.converge_within_ms);
        let workload = Arc::new(plan.workload.clone());
        let factory = ClientFactory::new(plan);
        Ok((Cluster { network, nodes, router, workload, settle_within, clients: AtomicU64::new(0), factory }, died))
    }

    /// Returns the state of each node, or `None` for a node that cannot be read.
    async fn node_states(&self) -> Vec<Option<Vec<Value>>> {
        let nodes = self.nodes.all();
        let states = join_all(nodes.iter().map(|&node| read_state(&self.router, &self.workload, node))).await;
        states.into_iter().map(|state| Some(vec![state.ok()??])).collect()
    }
}

/// Starts nodes in their namespaces and connects their standard input and output to the router.
/// Standard error goes to the node's log.
struct Pipes {
    network: Arc<Network>,
    router: Router,
}

impl Place for Pipes {
    fn spawn(&self, node: NodeId, mut command: Command) -> io::Result<Child> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = self.network.spawn_in_node(node, command)?;
        let stdin = child.stdin.take().expect("the stream is piped");
        let stdout = child.stdout.take().expect("the stream is piped");
        if let Err(error) = self.router.connect(node, stdin, stdout) {
            // The sandbox does not track this process yet, so it would not clean it up.
            child.kill()?;
            child.wait()?;
            return Err(error);
        }
        Ok(child)
    }
}

/// Checks whether nodes respond.
struct Prober {
    router: Router,
    workload: Arc<WorkloadSpec>,
}

impl Operator for Prober {
    fn serves(&self, node: NodeId) -> BoxFuture<'_, Result<(), ActionError>> {
        probe(&self.router, &self.workload, node).map_err(ActionError).boxed()
    }
}

impl System for Cluster {
    type Client = SubjectClient;

    fn network(&self) -> &Arc<Network> {
        &self.network
    }

    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    fn machine(&self, kernel: Box<dyn Firewall>) -> Machine {
        let router = self.router.clone();
        let workload = Arc::clone(&self.workload);
        let firewall = RouterFirewall { router: router.clone(), kernel };
        Machine::new(Box::new(firewall), self.nodes.clone()).with_operator(Arc::new(Prober { router, workload }))
    }

    fn ready_within(&self) -> Duration {
        READY_WITHIN
    }

    /// In an eventually consistent workload, waits until all nodes return the same state.
    async fn settle(&self) {
        if kind_of(&self.workload).is_eventual() {
            settle::until_equal(self.settle_within, POLL_INTERVAL, || self.node_states()).await;
        }
    }

    fn plain_disks(&self) -> Option<&str> {
        None
    }

    fn client(
        &self,
        slot: (u64, u64),
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
    ) -> SubjectClient {
        let workload = kind_of(&self.workload);
        let name = format!("c{}", self.clients.fetch_add(1, Ordering::Relaxed) + 1);
        let caller = Caller { router: self.router.clone(), name };
        self.factory.client(slot, settings, operations, Box::new(MaelstromSession { caller, workload }))
    }
}
