//! Chooses the keys that a poll reads. Each key costs one request, so a poll during the workload
//! reads the keys that are in use and only a few of the others.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use hearsay_core::NodeId;
use hearsay_plan::{Plan, PlannedOperation, Preload};
use hearsay_support::NS_PER_MS;
use hearsay_workloads::Action;

use crate::schedule::Topic;

/// The number of keys that each poll reads in rotation.
const ROTATING_KEYS: usize = 32;
/// The time after a planned change for which its key is in use.
const IN_USE: u64 = 1_000 * NS_PER_MS;

/// A key is cold this long after its last planned use, even if its clients are late.
const COLD_AFTER: u64 = 1_500 * NS_PER_MS;

/// The registers, sets or counters that a plan changes. Times are in nanoseconds.
#[derive(Default)]
pub(crate) struct PolledKeys {
    has_collections: bool,
    /// The time and the key of each change, sorted by time.
    changes: Vec<(u64, Rc<str>)>,
    /// The first change of each key.
    first_changes: Vec<(u64, Rc<str>)>,
    /// The time of the last operation on each key that changes.
    last_uses: BTreeMap<Rc<str>, u64>,
}

fn until(changes: &[(u64, Rc<str>)], time: u64) -> &[(u64, Rc<str>)] {
    &changes[..changes.partition_point(|(at, _)| *at <= time)]
}

impl PolledKeys {
    /// Returns the keys of a plan. The steps of a scenario may run at any time. Their sets and counters are omitted,
    /// because a read could change the course of the scenario.
    pub(crate) fn of(plan: &Plan) -> PolledKeys {
        let planned = |action: Action| PlannedOperation { at_ms: 0, client: 0, node: NodeId(1), action };
        let has_collections = Topic::from_plan(plan) == Some(Topic::Collections);
        let mut keys = PolledKeys { has_collections, ..PolledKeys::default() };
        let of_steps = plan.steps.iter().filter_map(|step| Some(step.operation()?.action.clone()));
        let preloaded =
            plan.preloaded_step_keys().into_iter().map(|index| Action::Write { key: Preload::key(index), value: 0 });
        if !has_collections {
            keys.add(&Vec::from_iter(of_steps.chain(preloaded).map(planned)));
        }
        keys.add(&plan.operations);
        keys
    }

    /// Adds operations that are later than all earlier ones.
    pub(crate) fn add(&mut self, operations: &[PlannedOperation]) {
        let changes = operations.iter().filter(|operation| match operation.action {
            Action::Write { .. } | Action::Delete { .. } => true,
            Action::Add { .. } | Action::Update { .. } | Action::Remove { .. } => self.has_collections,
            _ => false,
        });
        let changes = changes.map(|operation| (operation.at_ms * NS_PER_MS, Rc::from(operation.action.key())));
        let mut changes: Vec<(u64, Rc<str>)> = changes.collect();
        changes.sort_unstable();
        self.first_changes
            .extend(changes.iter().filter(|(_, key)| self.last_uses.insert(key.clone(), 0).is_none()).cloned());
        self.changes.append(&mut changes);
        for operation in operations {
            if let Some(last_use) = self.last_uses.get_mut(&Rc::from(operation.action.key())) {
                *last_use = (operation.at_ms * NS_PER_MS).max(*last_use);
            }
        }
    }

    /// Returns the number of keys that may have changed by `now`.
    pub(crate) fn count(&self, now: u64) -> usize {
        until(&self.first_changes, now).len()
    }

    /// Returns every key that may have changed by `now`. A slow poll gives its last keys more time, so the
    /// keys that were used last, which are the most likely to differ, come first.
    pub(crate) fn all(&self, now: u64) -> Vec<Rc<str>> {
        let mut keys =
            Vec::from_iter(until(&self.first_changes, now).iter().map(|(_, key)| (self.last_uses.get(key), key)));
        keys.sort_by_key(|(last_use, _)| Reverse(*last_use));
        keys.into_iter().map(|(_, key)| key.clone()).collect()
    }

    /// Returns the `count` keys that went cold last, in sorted order. If a node can answer for only a few
    /// keys during a fault, these are the most likely to need a repair.
    pub(crate) fn newest_cold(&self, now: u64, count: usize) -> Vec<Rc<str>> {
        let is_cold = |key: &&Rc<str>| self.last_uses.get(*key).is_some_and(|last_use| last_use + COLD_AFTER <= now);
        let mut keys = BTreeSet::new();
        for key in until(&self.changes, now).iter().rev().map(|(_, key)| key).filter(is_cold) {
            if keys.insert(key.clone()) && keys.len() == count {
                break;
            }
        }
        keys.into_iter().collect()
    }

    /// Returns the sorted keys for a node that was last polled at `previous`, or `None` if that is
    /// all of them. `cursor` is the node's position in the rotation.
    pub(crate) fn some(&self, previous: u64, now: u64, cursor: &mut usize) -> Option<Vec<Rc<str>>> {
        let all = until(&self.first_changes, now);
        let rotating = all[*cursor..].iter().chain(all).take(ROTATING_KEYS);
        let in_use = until(&self.changes, now).iter().rev().take_while(|(at, _)| at + IN_USE >= previous);
        let keys: BTreeSet<Rc<str>> = rotating.chain(in_use).map(|(_, key)| key.clone()).collect();

        *cursor = (*cursor + ROTATING_KEYS) % all.len().max(1);
        (keys.len() < all.len()).then(|| keys.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use hearsay_plan::{campaign, make_plan};

    use super::*;

    #[test]
    fn a_poll_of_many_replicas_reads_the_keys_in_use_and_the_others_in_turn() {
        let text = "campaign: c\ncluster: {nodes: 3}\nworkload: {register: {keys: 10, key_life: 1s, rate: 200}}\nphases: {warmup: 60s}";
        let plan = make_plan(&campaign::parse("c.yaml", text).unwrap(), 1);
        let mut keys = PolledKeys::default();
        keys.add(&plan.operations);
        let now = 60_000 * NS_PER_MS;
        let mut cursor = 0;
        assert_eq!(keys.some(0, 0, &mut cursor), None);

        let polls: Vec<_> = (0..20).map(|_| keys.some(now, now, &mut cursor).unwrap()).collect();
        assert!(polls.iter().all(|poll| poll.len() < 50 && poll.contains(&"k599".into())), "{polls:?}");
        assert_eq!(BTreeSet::from_iter(polls.concat()), BTreeSet::from_iter(keys.all(now)));
    }
}
