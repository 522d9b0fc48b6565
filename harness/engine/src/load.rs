//! What the load of a run needs to know of its plan: who asks for what, when, and how long it is waited for.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use hearsay_core::{Conflict, NodeId};
use hearsay_workloads::{Action, Level};

use super::client::ClientSettings;
use hearsay_plan::{Plan, PlannedOperation, members_at_end};

/// What the load of a run needs to know of its plan.
#[derive(Clone, Debug)]
pub struct Load {
    settings: ClientSettings,
    is_sloppy: bool,
    timeout: Duration,
    clients: u32,
    readers: Vec<NodeId>,
}

/// Nodes that the final reads go through, at most; of more nodes, as many that lie evenly between them.
const READERS_MAX: usize = 250;

impl Load {
    /// Of a plan.
    pub fn of(plan: &Plan) -> Load {
        let register = plan.workload.load();
        let settings = ClientSettings {
            kind: plan.workload.kind(),
            causal: plan.cluster.conflict == Conflict::Dcc,
            value_bytes: usize::try_from(register.value_bytes).unwrap_or(usize::MAX),
            read_level: node_level(register.read_level),
            write_level: node_level(register.write_level),
            read_primaries: register.read_primaries.map(node_level),
            write_primaries: register.write_primaries.map(node_level),
            overdue_skip_ms: register.overdue_skip_ms,
        };
        let timeout = Duration::from_millis(register.client_timeout_ms);
        let members = members_at_end(plan);
        let count = members.len().min(READERS_MAX);
        let readers = (0..count).map(|reader| members[reader * members.len() / count]).collect();
        Load { settings, is_sloppy: plan.cluster.sloppy, timeout, clients: register.clients, readers }
    }

    /// Longest wait of a client for an answer.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// What all its clients have in common.
    pub fn settings(&self) -> ClientSettings {
        self.settings
    }

    /// The same of the final readers. They ask a key's own replicas: a coordinator may hold one for dead a little longer than it was, and
    /// the empty answer of a fallback replica would pass for a loss.
    pub fn final_settings(&self) -> ClientSettings {
        let own = self.is_sloppy.then_some(self.settings.read_level);
        ClientSettings { read_primaries: self.settings.read_primaries.or(own), ..self.settings }
    }

    /// Clients take the first slots, the final readers the rest.
    pub fn slots(&self) -> u64 {
        u64::from(self.clients) + self.readers.len() as u64
    }

    /// The nodes that the final reads go through, each with the slot of its reader.
    pub fn readers(&self) -> impl Iterator<Item = (NodeId, u64)> + '_ {
        self.readers.iter().copied().zip(u64::from(self.clients)..)
    }
}

/// The operations of each client.
pub fn operations_by_client(plan: &Plan) -> BTreeMap<u32, VecDeque<PlannedOperation>> {
    let mut by_client: BTreeMap<u32, VecDeque<_>> = BTreeMap::new();
    let each = plan.operations.len() / plan.workload.load().clients.max(1) as usize * 9 / 8;
    for operation in &plan.operations {
        by_client.entry(operation.client).or_insert_with(|| VecDeque::with_capacity(each)).push_back(operation.clone());
    }
    by_client
}

/// Every key of a plan.
pub fn keys_of(plan: &Plan) -> BTreeSet<String> {
    let actions = plan.operations.iter().map(|operation| &operation.action);
    let keys = actions.filter(|action| !matches!(action, Action::Scan { .. })).map(Action::key);
    // One by one: `collect` would sort all operations first.
    let mut distinct = BTreeSet::new();
    distinct.extend(keys);
    distinct.into_iter().map(str::to_owned).collect()
}

/// The node's own type for the same thing.
fn node_level(level: Level) -> hearsay_core::Level {
    match level {
        Level::One => hearsay_core::Level::One,
        Level::Two => hearsay_core::Level::Two,
        Level::Three => hearsay_core::Level::Three,
        Level::Quorum => hearsay_core::Level::Quorum,
        Level::All => hearsay_core::Level::All,
        Level::Count(count) => hearsay_core::Level::Count(count),
        Level::Any => hearsay_core::Level::Any,
    }
}
