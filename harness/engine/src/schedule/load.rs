//! Extracts the client settings, operations and final readers from a plan.
//!
//! `dcc` (dotted causal containers) is the conflict mode that keeps concurrent values.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use hearsay_checkers::{AvailabilityBounds, ProcessId};
use hearsay_core::{Level, NodeId};
use hearsay_plan::{Plan, PlannedOperation, SMALL_CLUSTER_MAX, members_at_end};
use hearsay_workloads::{Action, DataKind, Level as PlannedLevel};

/// The settings that all clients of a run share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientSettings {
    /// The kind of data that the keys hold.
    pub kind: DataKind,
    /// Whether concurrent writes are kept as siblings.
    pub causal: bool,
    /// The minimum size of a register's value, in bytes.
    pub value_bytes: usize,
    /// The consistency level of reads.
    pub read_level: Level,
    /// The consistency level of writes and deletes.
    pub write_level: Level,
    /// The number of a read's replicas that must be primary rather than fallback replicas.
    pub read_primaries: Option<Level>,
    /// The number of a write's replicas that must be primary rather than fallback replicas.
    pub write_primaries: Option<Level>,
    /// An operation that is overdue by more than this many milliseconds is skipped.
    pub overdue_skip_ms: u64,
}

/// The client configuration of a run.
#[derive(Clone, Debug)]
pub struct Load {
    settings: ClientSettings,
    is_sloppy: bool,
    timeout: Duration,
    clients: u32,
    /// The number of sessions of all clients of the workload together.
    sessions: u64,
    /// The number of clients of the steps, each of which has one session.
    step_clients: u64,
    readers: Vec<NodeId>,
    /// The readers that keep their slots, but make no reads.
    lost: Vec<NodeId>,
}

/// The maximum number of nodes that read every key. In a larger cluster, the readers are spread
/// evenly over the members.
const READERS_MAX: usize = 250;

impl Load {
    /// Extracts the configuration from a plan.
    pub fn from_plan(plan: &Plan) -> Load {
        let workload = plan.workload.load();
        let settings = ClientSettings {
            kind: plan.workload.kind(),
            causal: plan.abilities().keeps_siblings,
            value_bytes: usize::try_from(workload.value_bytes).unwrap_or(usize::MAX),
            read_level: node_level(workload.read_level),
            write_level: node_level(workload.write_level),
            read_primaries: workload.read_primaries.map(node_level),
            write_primaries: workload.write_primaries.map(node_level),
            overdue_skip_ms: workload.overdue_skip_ms,
        };
        let timeout = Duration::from_millis(workload.client_timeout_ms);
        let members: Vec<NodeId> = members_at_end(plan).into_iter().filter(|node| plan.serves_clients(*node)).collect();
        let readers = match is_scanned(plan) {
            true if reads_through_replicas(plan) => members,
            true => spread(&members, SMALL_CLUSTER_MAX),
            false => spread(&members, READERS_MAX),
        };
        let clients = workload.clients;
        let sessions = plan.workload_sessions();
        let step_clients = plan.sessions() - sessions;
        Load {
            settings,
            is_sloppy: plan.cluster.sloppy,
            timeout,
            clients,
            sessions,
            step_clients,
            readers,
            lost: plan.lost_nodes.clone(),
        }
    }

    /// Returns the time that a client waits for a response.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Returns the settings that all clients share.
    pub fn settings(&self) -> ClientSettings {
        self.settings
    }

    /// Returns the settings of the final readers.
    ///
    /// With sloppy quorums, they require primary replicas. A coordinator may still suspect a
    /// replica that has recovered, and a fallback replica's empty response would look like data
    /// loss.
    pub fn final_settings(&self) -> ClientSettings {
        let primaries = self.is_sloppy.then_some(self.settings.read_level);
        ClientSettings { read_primaries: self.settings.read_primaries.or(primaries), ..self.settings }
    }

    /// Returns the number of client slots. The workload takes the first, then come the steps and the final readers.
    pub fn slots(&self) -> u64 {
        self.sessions + self.step_clients + self.readers.len() as u64
    }

    /// Returns the slots of a client's sessions. The first slot is the client's index.
    pub fn session_slots(&self, client: u32) -> impl Iterator<Item = u64> + use<> {
        (u64::from(client)..self.sessions).step_by(self.clients as usize)
    }

    /// Returns the client of a process in the history, or `None` if it does not belong to the workload.
    pub fn client_of(&self, process: ProcessId) -> Option<u32> {
        let slot = process.0 % self.slots();
        (slot < self.sessions).then(|| (slot % u64::from(self.clients)) as u32)
    }

    /// Returns the nodes that serve final reads, each with the slot of its reader.
    pub fn readers(&self) -> impl Iterator<Item = (NodeId, u64)> + '_ {
        self.readers
            .iter()
            .copied()
            .zip(self.sessions + self.step_clients..)
            .filter(|(node, _)| !self.lost.contains(node))
    }
}

/// Returns whether the run scans the stored keys of every node.
pub(crate) fn is_scanned(plan: &Plan) -> bool {
    plan.abilities().lists_entries && !plan.workload.kind().is_fully_replicated()
}

/// Returns whether each key's final reads go through its replicas. The process numbers of a stored history
/// depend on the result, because it determines the number of readers.
pub(crate) fn reads_through_replicas(plan: &Plan) -> bool {
    plan.cluster.members.len() > SMALL_CLUSTER_MAX && plan.workload.load().settings.routing().is_some()
}

/// Returns at most `count` evenly spaced items.
pub(crate) fn spread<T: Clone>(items: &[T], count: usize) -> Vec<T> {
    let count = count.min(items.len());
    (0..count).map(|index| items[index * items.len() / count].clone()).collect()
}

/// Groups the plan's operations by client.
pub fn operations_by_client(plan: &Plan) -> BTreeMap<u32, VecDeque<PlannedOperation>> {
    let mut by_client: BTreeMap<u32, VecDeque<_>> = BTreeMap::new();
    let capacity = plan.operations.len() / plan.workload.load().clients.max(1) as usize * 9 / 8;
    for operation in &plan.operations {
        let queue = by_client.entry(operation.client).or_insert_with(|| VecDeque::with_capacity(capacity));
        queue.push_back(operation.clone());
    }
    by_client
}

/// Returns every key that the plan uses, excluding scan prefixes.
pub fn keys_of(plan: &Plan) -> BTreeSet<String> {
    let actions = plan.actions().filter(|action| !matches!(action, Action::Scan { .. }));
    // Insert the keys one by one, because `collect` would first sort all operations.
    let mut distinct = BTreeSet::new();
    distinct.extend(actions.flat_map(|action| plan.workload.keys(action)));
    distinct.into_iter().map(str::to_owned).collect()
}

/// Returns the success rates that the campaign requires.
pub(crate) fn availability(plan: &Plan) -> AvailabilityBounds {
    let percent = plan.workload.load().success_in_faults_percent;
    let share = percent.map(|percent| f64::from(percent) / 100.0);
    let default = AvailabilityBounds::default();
    // Maelstrom requires a single rate, whether or not faults are active.
    let overall = if plan.workload.name() == "maelstrom" { share } else { None };
    AvailabilityBounds {
        success_share_faults_min: share,
        success_share_calm_min: overall.unwrap_or(default.success_share_calm_min),
        ..default
    }
}

/// Converts a workload's consistency level to the node's type.
pub(crate) fn node_level(level: PlannedLevel) -> Level {
    match level {
        PlannedLevel::One => Level::One,
        PlannedLevel::Two => Level::Two,
        PlannedLevel::Three => Level::Three,
        PlannedLevel::Quorum => Level::Quorum,
        PlannedLevel::All => Level::All,
        PlannedLevel::LOCAL_ONE => Level::LOCAL_ONE,
        PlannedLevel::LOCAL_QUORUM => Level::LOCAL_QUORUM,
        PlannedLevel::EACH_QUORUM => Level::EACH_QUORUM,
        PlannedLevel::Count(count) => Level::Count(count),
        PlannedLevel::Any => Level::Any,
    }
}
