//! The parts of a run on a subject that need only its sessions: the clients of the workload, the calibration, the
//! preload and the polls. Real clusters and the simulated subject of the tests share them.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::future::join_all;
use hearsay_core::NodeId;
use hearsay_engine::client::ClientSettings;
use hearsay_engine::load::keys_of;
use hearsay_engine::non_members::all_nodes;
use hearsay_engine::{Copies, PreloadClient, Reply, Topic};
use hearsay_faults::ActionError;
use hearsay_plan::{Plan, PlannedOperation};
use hearsay_sandbox::Network;
use hearsay_sandbox::recorder::Line;

use crate::client::preload::SubjectPreloadClient;
use crate::client::{ClientFactory, SubjectClient};
use crate::clients::Clients;
use crate::inspect::Inspector;
use crate::member_lists::MemberLists;
use crate::places::Places;
use crate::prober::Prober;
use crate::{latency, settle};

/// The startup timeout. A system that is not tuned for tests can take more than a minute to start
/// on a busy machine.
pub const READY_TIMEOUT: Duration = Duration::from_secs(180);
/// Replicas count as converged when they have been equal and unchanged for this long.
const SETTLED_FOR: Duration = Duration::from_secs(1);

/// The clients of one run.
pub struct ClientSide {
    prober: Arc<Prober>,
    factory: ClientFactory,
    inspector: Inspector,
    /// Polls the nodes for the steps, concurrently with the other polls.
    step_inspector: Inspector,
    /// Whether the client has `read-local`.
    has_local_reads: bool,
    /// The keys on which all nodes must converge at the end, and the timeout for convergence.
    convergence: Option<(BTreeSet<String>, Duration)>,
    /// The keys that replace those of `convergence` if the plan was fitted.
    fitted_keys: OnceLock<BTreeSet<String>>,
}

impl ClientSide {
    pub(crate) fn new(plan: &Plan, prober: Arc<Prober>) -> ClientSide {
        let within = Duration::from_millis(plan.phases.converge_within_ms);
        ClientSide {
            prober,
            factory: ClientFactory::new(plan),
            inspector: Inspector::default(),
            step_inspector: Inspector::default(),
            has_local_reads: plan.has_local_reads(),
            convergence: plan.expect.contains_key("eventual").then(|| (keys_of(plan), within)),
            fitted_keys: OnceLock::new(),
        }
    }

    /// Creates the clients of nodes that have neither addresses nor files. Returns `None` if the plan has no subject.
    pub fn in_process(plan: &Plan, clients: Clients) -> Option<ClientSide> {
        let nodes = all_nodes(plan);
        let members = MemberLists::new(plan, nodes.iter().map(|node| (*node, node.to_string())).collect());
        let directories = nodes.iter().map(|node| (*node, Default::default())).collect();
        let places = Places::new(plan.subject.clone()?, members, directories, "", false, &plan.zones);
        Some(ClientSide::new(plan, Arc::new(Prober::new(plan, Arc::new(places), clients))))
    }

    /// Checks that a node responds to a client's read. The error describes the failure.
    pub async fn reads(&self, node: NodeId) -> Result<(), ActionError> {
        if self.prober.can_read(node) { self.prober.reads(node).await } else { Ok(()) }
    }

    /// Finds out which operations the client supports, and starts its programs.
    pub async fn prepare(&self) {
        let nodes = Vec::from_iter(self.prober.places.servers());
        self.factory.probe_support(|| self.prober.probe_session(), &nodes).await;
        self.factory.start_programs(|| self.prober.session(), &nodes).await;
    }

    /// Measures the system, and returns the plan that fits its speed, unless `plan` does.
    pub async fn calibrate(&self, plan: &Plan, startup: Duration) -> Option<Plan> {
        let fitted = plan.fitted(latency::measure(&self.prober, plan, startup).await?)?;
        self.factory.set_sessions(fitted.workload.sessions());
        self.fitted_keys.get_or_init(|| keys_of(&fitted));
        Some(fitted)
    }

    /// Returns a new client for the preloaded keys of a subject.
    pub fn preload_client<'a>(&self, plan: &Plan, network: Option<&'a Network>) -> Option<Box<dyn PreloadClient + 'a>> {
        let sends_deletes = self.factory.untested_deletes().is_none();
        Some(Box::new(SubjectPreloadClient::new(plan, self.prober.session(), network, sends_deletes)?))
    }

    /// Creates a client. `slot` is its index and the number of slots.
    pub fn client(
        &self,
        slot: (u64, u64),
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
    ) -> SubjectClient {
        let session = self.factory.take_started_program().unwrap_or_else(|| self.prober.session());
        self.factory.client(slot, settings, operations, session)
    }

    /// Asks a node for its local state. `timeout` applies to each request.
    pub async fn inspect(&self, node: NodeId, topic: Topic, keys: &[&str], timeout: Duration) -> Reply {
        self.inspector.inspect(&self.prober, node, topic, keys, timeout).await
    }

    /// Reads some keys at one node, without the other nodes if the client can do that.
    pub async fn read_copies(&self, node: NodeId, keys: &[&str]) -> Result<Copies, ActionError> {
        match self.has_local_reads {
            true => self.step_inspector.read_replica(&self.prober, node, keys).await,
            false => self.step_inspector.read_through(&self.prober, node, keys).await,
        }
    }

    /// Waits before the final reads until no writes are still propagating.
    pub async fn settle(&self, lost: &[NodeId]) {
        let Some((keys, within)) = &self.convergence else { return };
        let keys = self.fitted_keys.get().unwrap_or(keys);
        let servers = || self.prober.places.servers().filter(|node| !lost.contains(node));
        let read_all_replicas = || join_all(servers().map(|node| self.prober.held(node, keys)));
        settle::until_equal(*within, SETTLED_FOR, read_all_replicas).await;
    }

    /// Returns the events of requests outside the workload that are evidence of a violation.
    pub fn probe_events(&self) -> Vec<Line> {
        self.prober.probes.events()
    }

    /// Returns a note for the report if the clients omit the planned deletes.
    pub fn untested_deletes(&self) -> Option<String> {
        self.factory.untested_deletes()
    }
}
