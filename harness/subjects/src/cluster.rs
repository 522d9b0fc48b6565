//! Sets up and runs the nodes of a subject in the sandbox, including their files, disks and
//! processes.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::process::{Child, Command};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, io};

use anyhow::Context;
use futures::future::LocalBoxFuture;
use hearsay_core::NodeId;
use hearsay_engine::client::ClientSettings;
use hearsay_engine::facts::Facts;
use hearsay_engine::non_members::all_nodes;
use hearsay_engine::store::RunDirectory;
use hearsay_engine::{Reply, RunOutcome, Topic};
use hearsay_faults::ActionError;
use hearsay_faults::{HarnessError, HarnessResult};
use hearsay_plan::subject::StopSignal;
use hearsay_plan::{Plan, PlannedOperation, Subject};
use hearsay_sandbox::cluster::make_disks_with;
use hearsay_sandbox::disk::{DiskKind, DiskOptions};
use hearsay_sandbox::firewall::{Firewall, FirewallKind};
use hearsay_sandbox::progress::Progress;
use hearsay_sandbox::recorder::Line;
use hearsay_sandbox::{
    CommandFactory, DiskPlace, Machine, Network, NodeDied, NodePlaces, Nodes, Sandbox, System, execute_on,
};
use nix::sys::signal::Signal;
use tokio::sync::mpsc;

use hearsay_engine::{CommandEnd, Copies};
use hearsay_plan::steps;

use crate::client::SubjectClient;
use crate::client_side::{ClientSide, READY_TIMEOUT};
use crate::member_lists::MemberLists;
use crate::node_command::{Start, start_command};
use crate::operator::SubjectOperator;
use crate::places::Places;
use crate::prober::Prober;
use crate::programs::{self, AssertionFiles, Programs};
use crate::versions::has_upgrade;
use crate::{Endpoints, clients, maelstrom};

/// Executes a subject's plan on real processes. Failures are reported as problems in the outcome.
pub async fn execute(
    plan: &Plan,
    directory: &RunDirectory,
    firewall: FirewallKind,
    disks: DiskKind,
    sandbox: &Sandbox,
    progress: &Progress,
) -> RunOutcome {
    boxed_run(plan, directory, firewall, disks, sandbox, progress).await
}

/// Boxes the run, so that it is compiled once, with this crate's optimization level instead of the
/// caller's.
#[inline(never)]
fn boxed_run<'a>(
    plan: &'a Plan,
    directory: &'a RunDirectory,
    firewall: FirewallKind,
    disks: DiskKind,
    sandbox: &'a Sandbox,
    progress: &'a Progress,
) -> LocalBoxFuture<'a, RunOutcome> {
    if plan.subject.as_ref().is_some_and(|subject| subject.maelstrom().is_some()) {
        let run = maelstrom::execute(plan, directory, firewall, sandbox, progress);
        return Box::pin(crate::redaction::redacted_run(plan, run));
    }
    let run = execute_on(plan, directory, firewall, progress, move || Cluster::spawn(plan, directory, sandbox, disks));
    Box::pin(crate::redaction::redacted_run(plan, run))
}

/// Starts a subject's processes in their nodes' network namespaces. It also finds processes that
/// have left their process group, as PostgreSQL's do.
struct NodeNamespaces(Arc<Network>, Arc<Places>);

impl hearsay_sandbox::Place for NodeNamespaces {
    fn spawn(&self, node: NodeId, command: Command) -> io::Result<Child> {
        self.0.spawn_in_node(node, command)
    }

    fn network(&self) -> Option<&Network> {
        Some(&self.0)
    }

    fn processes(&self, node: NodeId) -> Vec<u32> {
        self.0.processes_in_node(node)
    }

    fn stop_signal_of(&self, node: NodeId) -> Signal {
        match self.1.subject_of(node).stop_signal {
            None | Some(StopSignal::Terminate) => Signal::SIGTERM,
            Some(StopSignal::Interrupt) => Signal::SIGINT,
            Some(StopSignal::Quit) => Signal::SIGQUIT,
        }
    }

    /// Some systems, such as NATS, exit with code 1 on a signal.
    fn is_orderly(&self, code: i32) -> bool {
        code == 1
    }

    fn may_abort(&self) -> bool {
        true
    }
}

/// The running nodes of a subject.
pub struct Cluster {
    network: Arc<Network>,
    nodes: Nodes,
    pub(crate) operator: Arc<SubjectOperator>,
    /// The subject of the plan, whose parameters are not filled in.
    stored: Subject,
    clients: ClientSide,
    programs: Option<Programs>,
    assertions: Arc<AssertionFiles>,
    plain_disks: Option<String>,
}

impl Cluster {
    /// Creates the network, disks and files, and starts the nodes without waiting until they are
    /// ready. [`System::set_up`] starts those with `depends_on`. The channel reports nodes that exit unexpectedly.
    ///
    /// # Errors
    /// Returns an error if any step fails. Processes that were already started end with the
    /// sandbox.
    pub fn spawn(
        plan: &Plan,
        directory: &RunDirectory,
        sandbox: &Sandbox,
        disks: DiskKind,
    ) -> anyhow::Result<(Cluster, mpsc::Receiver<NodeDied>)> {
        let stored = plan.subject.clone().context("the plan does not specify a subject")?;
        let subject = stored.filled_in()?;

        let members = &Vec::from_iter(all_nodes(plan).into_iter().chain(subject.job_nodes()));
        let network = Network::build(sandbox, members, &subject.host_names(), plan.affects_names());
        let network = Arc::new(network.context("could not create the network")?);
        let endpoints = Endpoints::new(Arc::clone(&network), &Vec::from_iter(all_nodes(plan)))
            .with_zones(&plan.zones)
            .with_settings(&plan.workload.load().settings)
            .with_initial_members(plan.cluster.members.len());

        let (mut disks, plain_disks) = make_disks_with(members, sandbox, disks, DiskOptions::from_plan(plan))?;
        let absolute =
            |path: &Path| std::path::absolute(path).with_context(|| format!("could not resolve the path {path:?}"));
        let data = absolute(&directory.data())?;
        let logs = absolute(&directory.logs())?;
        let mut folders = BTreeMap::new();
        let mut node_places = BTreeMap::new();
        for &node in members {
            let name = node.to_string();
            let disk = disks.remove(&node).map_or_else(|| DiskPlace::Plain(data.join(&name)), DiskPlace::Served);
            let files = sandbox.scratch().join("subject").join(&name);
            fs::create_dir_all(&files).with_context(|| format!("could not create {}", files.display()))?;
            folders.insert(node, (disk.path().display().to_string(), files.display().to_string()));
            node_places.insert(node, NodePlaces { log: logs.join(format!("{name}.log")), disk });
        }

        let members = MemberLists::new(
            plan,
            members.iter().map(|&node| (node, network.node_address(node).to_string())).collect(),
        );
        let scripts = sandbox.scratch().join("scripts");
        if subject.uses_scripts() {
            write_scripts(&scripts).with_context(|| format!("could not write to {}", scripts.display()))?;
        }
        let mut places =
            Places::new(subject, members, folders, &scripts.display().to_string(), has_upgrade(plan), &plan.zones);
        let assertions = AssertionFiles::create(plan, sandbox.scratch().join("assertions"))
            .context("could not prepare the files for assertions")?;
        let written = programs::create_directories(plan, directory)?;
        let shared = written.iter().map(|path| path.as_path()).chain([scripts.as_path(), assertions.root()]);
        places.load_images(sandbox, &Vec::from_iter(shared.filter(|path| path.exists())))?;
        let places = Arc::new(places);
        for &(node, _) in places.members.all.iter() {
            places.write_files(node, &places.subject_of(node).files)?;
        }

        let log = logs.join("clients.log");
        let clients = clients::of(&places, endpoints.clone(), log.clone()).map_err(anyhow::Error::msg)?;

        let (nodes, died) = Nodes::new(
            Arc::new(NodeNamespaces(Arc::clone(&network), Arc::clone(&places))),
            start_command_factory(&places, &node_places, Arc::clone(&assertions), sandbox),
            node_places,
        );
        nodes.isolate(sandbox);
        nodes.supervise(&places.subject, plan);
        crate::services::start_independent(&places, &nodes, &network)?;

        let prober = Arc::new(Prober::new(plan, Arc::clone(&places), clients));
        let operator = Arc::new(SubjectOperator {
            places,
            endpoints,
            prober: Arc::clone(&prober),
            log,
            nodes: nodes.clone(),
            known_versions: Default::default(),
            has_found_leader: false.into(),
            health: all_nodes(plan).into_iter().map(|node| (node, Default::default())).collect(),
        });

        let clients = ClientSide::new(plan, prober);
        let programs = Programs::new(plan, directory, &operator, &assertions)?;
        let cluster = Cluster { network, nodes, operator, stored, clients, programs, assertions, plain_disks };
        Ok((cluster, died))
    }
}

/// Writes the embedded client programs to a new directory.
fn write_scripts(directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    hearsay_workloads::scripts().iter().try_for_each(|(name, text)| fs::write(directory.join(name), text))
}

impl Cluster {
    /// Runs the subject's `setup` commands. The error is a message for the user.
    pub(crate) async fn run_setup(&self, listen_within: Duration) -> Result<(), ActionError> {
        if self.operator.places.subject.setup.is_empty() {
            return Ok(());
        }
        self.operator.set_up(listen_within).await.map_err(|error| ActionError(error.to_string()))?;
        // In production, the setup has reached the disk long before the first power cut. Some systems
        // rely on that, and never sync their identity or their layout.
        self.nodes
            .sync_disks()
            .map_err(|error| ActionError(format!("could not sync the disks after the setup: {error}")))
    }
}

/// Returns the factory for the commands that start a node for the first time, after a stop, after
/// a wipe, or after an upgrade.
fn start_command_factory(
    places: &Arc<Places>,
    node_places: &BTreeMap<NodeId, NodePlaces>,
    assertions: Arc<AssertionFiles>,
    sandbox: &Sandbox,
) -> CommandFactory {
    let places = Arc::clone(places);
    let disks: BTreeMap<NodeId, DiskPlace> =
        node_places.iter().map(|(&node, paths)| (node, paths.disk.clone())).collect();
    let last_starts = Mutex::new(BTreeMap::new());
    let scratch = sandbox.scratch().to_owned();
    Arc::new(move |node| {
        let versions = places.versions_of(node);
        let key = (node, versions.is_upgraded());
        let preparing = scratch.join(format!("preparing-{node}"));
        let was_interrupted = fs::remove_file(&preparing).is_ok();

        let has_old_data = versions.has_old_data.swap(false, Ordering::Relaxed);

        let mut last_starts = last_starts.lock().unwrap_or_else(PoisonError::into_inner);
        let start = match last_starts.get(&key) {
            None if versions.is_upgraded() => Start::Upgraded,
            None if places.members.is_spare(node) => Start::Wiped,
            None => Start::First,
            // If the disk cannot be inspected, start normally and let the node report the error.
            Some(_) if disks[&node].is_empty().unwrap_or(false) => Start::Wiped,
            Some(_) if has_old_data => Start::Upgraded,
            // The server must not be blamed for files that a fault left half prepared.
            Some(&last) if was_interrupted => last,
            Some(_) => Start::Again,
        };
        last_starts.insert(key, start);

        places.members.advance(node, true);
        let version = versions.current();
        let mut subject = version.subject.clone();
        assertions.configure(&node.to_string(), &mut subject.environment);
        start_command(&subject, version.image.as_ref(), &places.of(node), start, &preparing)
    })
}

impl System for Cluster {
    type Client = SubjectClient;

    fn network(&self) -> &Arc<Network> {
        &self.network
    }

    fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    fn machine(&self, firewall: Box<dyn Firewall>) -> Machine {
        Machine::new(firewall, self.nodes.clone()).with_operator(self.operator.clone())
    }

    async fn set_up(&self) -> Result<(), ActionError> {
        self.operator.start_in_order(READY_TIMEOUT).await.map_err(|error| ActionError(error.message))?;
        self.run_setup(READY_TIMEOUT).await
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

    fn preload_client(&self, plan: &Plan) -> Option<Box<dyn hearsay_engine::PreloadClient + '_>> {
        self.clients.preload_client(plan, Some(&self.network))
    }

    fn start_programs(&self, load_began: Instant) {
        self.assertions.begin_load(load_began);
        if let Some(programs) = &self.programs {
            programs.start(load_began);
        }
    }

    async fn finish_programs(&self, load_began: Instant) -> anyhow::Result<()> {
        self.programs.as_ref().context("the workload has no programs")?.finish(load_began).await
    }

    async fn cancel_programs(&self) {
        if let Some(programs) = &self.programs {
            programs.cancel().await;
        }
    }

    fn add_facts(&self, facts: &mut Facts) {
        facts.programs = self.programs.iter().flat_map(Programs::exits).collect();
        facts.driver_traffic = self.programs.as_ref().map(Programs::traffic);
        facts.assertions = self.assertions.finish();
        facts.probed = self.operator.prober.probed_nodes();
    }

    async fn settle(&self) {
        self.clients.settle(&[]).await;
    }

    async fn settle_without(&self, lost: &[NodeId]) {
        self.clients.settle(lost).await;
    }

    async fn inspect(&self, node: NodeId, topic: Topic, keys: &[&str], timeout: Duration) -> Reply {
        let _request = self.network.harness_request();
        self.clients.inspect(node, topic, keys, timeout).await
    }

    async fn run_command(&self, command: &steps::Command, node: NodeId) -> CommandEnd {
        self.operator.run_step(command, node, self.assertions.root()).await
    }

    fn configure(&self, node: NodeId, parameters: &BTreeMap<String, String>) -> HarnessResult<()> {
        let configured = self.operator.places.configure(node, &self.stored, parameters);
        configured.map_err(|error| HarnessError(self.operator.redact(&format!("{error:#}"))))
    }

    async fn read_copies(&self, node: NodeId, keys: &[&str]) -> Result<Copies, ActionError> {
        let _request = self.network.harness_request();
        self.clients.read_copies(node, keys).await
    }

    fn probe_events(&self) -> Vec<Line> {
        self.clients.probe_events()
    }

    async fn notes(&self) -> Vec<String> {
        let of_images = self.operator.image_notes().await.into_iter();
        of_images.chain(self.clients.untested_deletes()).collect()
    }

    fn plain_disks(&self) -> Option<&str> {
        self.plain_disks.as_deref()
    }

    fn client(
        &self,
        slot: (u64, u64),
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
    ) -> SubjectClient {
        self.clients.client(slot, settings, operations)
    }
}
