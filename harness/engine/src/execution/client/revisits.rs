//! Moves a share of the operations to the places where a fault is most likely to show, for `revisits`.
//!
//! A plan cannot do that, because it does not know when a node will have started. Only the node of an operation and the
//! key of a read change. A read gets a key that its client has read before, so the cold keys stay unread.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;
use hearsay_plan::{Plan, PlannedOperation, Zones};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::{Action, Setting, stream};
use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};

/// The time for which a node gets more operations after it has served the first one.
const AFTER_FIRST_SUCCESS: u64 = 1_000 * NS_PER_MS;
/// The time after which a node that has not served gets its usual share again.
const AFTER_RETURN_MAX: u64 = 5_000 * NS_PER_MS;
/// The smallest number of keys from which a read chooses.
const NEWEST_KEYS_MIN: usize = 8;

/// The state of the faults that all clients follow. Times are in nanoseconds since the start of the run.
#[derive(Debug, Default)]
pub(crate) struct Revisits {
    percent: u32,
    sticky_clients: u32,
    zones: Zones,
    /// Whether a fault is active.
    pub(crate) is_in_fault: bool,
    /// The nodes that have just returned or joined, each with the time until which they get more operations.
    returned: BTreeMap<NodeId, u64>,
}

/// The successful reads of one client.
#[derive(Debug, Default)]
pub(super) struct PastReads {
    /// The keys, in the order of their first reads.
    keys: Vec<String>,
    known: BTreeSet<String>,
    /// The key and the node of the previous operation, if that was such a read.
    previous: Option<(String, NodeId)>,
}

impl PastReads {
    /// Chooses among the newest 8, 16, 32 or more keys, with equal chances. A node most often loses its latest writes.
    fn choose_key(&self, rng: &mut impl Rng) -> Option<&String> {
        let doublings = self.keys.len().div_ceil(NEWEST_KEYS_MIN).next_power_of_two().ilog2();
        let newest = NEWEST_KEYS_MIN << rng.random_range(0..=doublings);
        self.keys[self.keys.len().saturating_sub(newest)..].choose(rng)
    }
}

impl Revisits {
    pub(super) fn new(plan: &Plan) -> Revisits {
        let load = plan.workload.load();
        let percent = load.settings.get(Setting::Revisits).unwrap_or(0) as u32;
        Revisits { percent, sticky_clients: load.sticky_clients, zones: plan.zones.clone(), ..Revisits::default() }
    }

    pub(crate) fn note_return(&mut self, node: NodeId, now: u64) {
        self.returned.insert(node, now + AFTER_RETURN_MAX);
    }

    /// Records an operation that has succeeded. `read_key` is its key if it was a read.
    pub(super) fn note_success(&mut self, reads: &mut PastReads, node: NodeId, read_key: Option<&str>, now: u64) {
        if let Some(until) = self.returned.get_mut(&node) {
            *until = (*until).min(now + AFTER_FIRST_SUCCESS);
        }
        if self.percent == 0 {
            return;
        }
        let Some(key) = read_key else { return };
        if reads.known.insert(key.to_owned()) {
            reads.keys.push(key.to_owned());
        }
        reads.previous = Some((key.to_owned(), node));
    }

    /// Changes an operation that starts at `now`, if it is in the share that follows the faults.
    pub(super) fn redirect(&mut self, reads: &mut PastReads, operation: &mut PlannedOperation, now: u64) {
        let previous = reads.previous.take();
        if self.percent == 0 {
            return;
        }
        let mut rng = stream(operation.at_ms, "revisit", operation.client.into());
        if !rng.random_ratio(self.percent, 100) {
            return;
        }

        self.returned.retain(|_, until| now < *until);
        let may_use = |node: &&NodeId| match operation.client < self.sticky_clients {
            true => **node == operation.node,
            false => self.zones.index_of(**node) == self.zones.index_of(operation.node),
        };
        let returned = Vec::from_iter(self.returned.keys().filter(may_use));
        let old_key = if let Some(node) = returned.choose(&mut rng) {
            operation.node = **node;
            reads.choose_key(&mut rng).cloned()
        } else {
            previous.filter(|(_, node)| self.is_in_fault && *node != operation.node).map(|(key, _)| key)
        };
        if let Action::Read { key } = &mut operation.action
            && let Some(old_key) = old_key
        {
            *key = old_key;
        }
    }
}
