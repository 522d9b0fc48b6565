//! Nodes that speak Maelstrom's protocol, as the system of a run.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Context;
use futures::FutureExt;
use futures::future::BoxFuture;
use futures::future::join_all;
use hearsay_core::NodeId;
use hearsay_engine::RunOutcome;
use hearsay_engine::client::ClientSettings;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::{Plan, PlannedOperation, subject};
use hearsay_sandbox::firewall::{Firewall, FirewallKind};
use hearsay_sandbox::progress::Progress;
use hearsay_sandbox::{
    DiskPlace, Machine, Network, NodeDied, NodePlaces, Nodes, Operator, Place, Sandbox, System, execute_on,
};
use hearsay_workloads::{MaelstromWorkload, WorkloadSpec};
use serde_json::Value;
use tokio::sync::mpsc;

use super::client::{Client, kind_of, look, probe};
use super::firewall::RouterFirewall;
use super::router::Router;
use crate::client::SubjectClient;
use crate::node_command::command;
use crate::settle;

/// Virtual machines and interpreters take their time to start, all at once on a small machine.
const READY_WITHIN: Duration = Duration::from_secs(60);
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// Carries out a plan whose nodes speak Maelstrom's protocol.
///
/// # Panics
/// They do not.
pub(crate) async fn execute(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    sandbox: &Sandbox,
    progress: &Progress,
) -> RunOutcome {
    let network = plan.subject.as_ref().and_then(hearsay_plan::Subject::maelstrom).expect("they speak it");
    let router = Router::new(plan, network, kind_of(&plan.workload));
    let start = || Cluster::start(plan, directory, sandbox, router.clone());
    let mut outcome = execute_on(plan, directory, firewall, progress, start).await;
    outcome.notes.extend(router.net().tally.notes());
    outcome
}

/// The running nodes.
struct Cluster {
    network: Arc<Network>,
    nodes: Nodes,
    router: Router,
    workload: Arc<WorkloadSpec>,
    settle_within: Duration,
    clients: AtomicU64,
}

impl Cluster {
    fn start(
        plan: &Plan,
        directory: &RunDirectory,
        sandbox: &Sandbox,
        router: Router,
    ) -> anyhow::Result<(Cluster, mpsc::Receiver<NodeDied>)> {
        let subject = plan.subject.clone().context("the plan does not specify a subject")?;
        let members = &plan.cluster.members;
        let network = Arc::new(Network::create(sandbox, members).context("could not create the network")?);
        let (data, logs) = (std::path::absolute(directory.data())?, std::path::absolute(directory.logs())?);
        let place = |node: &NodeId| {
            let log = logs.join(format!("{node}.log"));
            (*node, NodePlaces { log, disk: DiskPlace::Plain(data.join(node.to_string())) })
        };
        let pipes = Arc::new(Pipes { network: Arc::clone(&network), router: router.clone() });
        let disks = data.clone();
        let factory = Arc::new(move |node: NodeId| {
            let disk = disks.join(node.to_string()).display().to_string();
            let place = subject::Place { node, data: &disk, files: &disk, members: &[], member: "" };
            command(&subject, &place.command(&subject.start))
        });
        let (nodes, died) = Nodes::new(pipes, factory, members.iter().map(place).collect::<BTreeMap<_, _>>());
        nodes.isolate(sandbox);
        for &node in members {
            nodes.start(node)?;
        }
        let settle_within = Duration::from_millis(plan.phases.converge_within_ms);
        let workload = Arc::new(plan.workload.clone());
        Ok((Cluster { network, nodes, router, workload, settle_within, clients: AtomicU64::new(0) }, died))
    }

    /// What each node has; `None`: it does not say.
    async fn held(&self) -> Vec<Option<Vec<Value>>> {
        let names: Vec<String> = self.nodes.all().iter().map(ToString::to_string).collect();
        let looks = join_all(names.iter().map(|node| look(&self.router, &self.workload, node))).await;
        looks.into_iter().map(|value| Some(vec![value.ok()?])).collect()
    }
}

/// Starts nodes in their namespaces, with standard input and output in the hands of the router; what they complain goes to their log.
struct Pipes {
    network: Arc<Network>,
    router: Router,
}

impl Place for Pipes {
    fn spawn(&self, node: NodeId, mut command: Command) -> io::Result<Child> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = self.network.spawn_in_node(node, command)?;
        let (stdin, stdout) = (child.stdin.take().expect("it is piped"), child.stdout.take().expect("it is piped"));
        if let Err(error) = self.router.connect(&node.to_string(), stdin, stdout) {
            // Nobody else knows of it yet.
            child.kill()?;
            child.wait()?;
            return Err(error);
        }
        Ok(child)
    }
}

/// Finds out whether nodes answer.
struct Prober {
    router: Router,
    workload: Arc<WorkloadSpec>,
}

impl Operator for Prober {
    fn serves(&self, node: NodeId) -> BoxFuture<'_, Result<(), String>> {
        async move { probe(&self.router, &self.workload, &node.to_string()).await }.boxed()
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
        let (router, workload) = (self.router.clone(), Arc::clone(&self.workload));
        let firewall = RouterFirewall { router: router.clone(), kernel };
        Machine::new(Box::new(firewall), self.nodes.clone()).with_operator(Arc::new(Prober { router, workload }))
    }

    fn ready_within(&self) -> Duration {
        READY_WITHIN
    }

    /// Waits until all nodes have the same, where they are to have it in the end.
    async fn settle(&self) {
        if kind_of(&self.workload).is_eventual() {
            settle::until_equal(self.settle_within, LOOK_INTERVAL, || self.held()).await;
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
        let (workload, keys) = (kind_of(&self.workload), self.workload.load().keys);
        let logs = if workload == MaelstromWorkload::Kafka { 0..keys } else { 0..0 };
        let session = Client {
            router: self.router.clone(),
            workload,
            name: format!("c{}", self.clients.fetch_add(1, Ordering::Relaxed) + 1),
            offsets: logs.map(|key| (format!("k{key}"), 0)).collect(),
        };
        SubjectClient::new(slot, settings.overdue_skip_ms, operations, Arc::clone(&self.workload), Box::new(session))
    }
}
