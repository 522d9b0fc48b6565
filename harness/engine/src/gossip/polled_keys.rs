//! Chooses the registers that a poll reads. Each key costs one request, so a poll during the workload
//! reads the keys that are in use and only a few of the others.

use std::collections::BTreeSet;

use hearsay_plan::internal::Plan;
use hearsay_support::internal::SortedSet;
use hearsay_workloads::Action;

use super::NS_PER_MS;

/// The number of keys that each poll reads in rotation.
const ROTATING_KEYS: usize = 32;
/// The time after a planned change for which its key is in use.
const IN_USE: u64 = 1_000 * NS_PER_MS;

/// The registers that a plan changes. Times are in nanoseconds.
pub(crate) struct PolledKeys<'a> {
    /// The time and the key of each change, sorted by time.
    changes: Vec<(u64, &'a str)>,
    /// The first change of each key.
    first_changes: Vec<(u64, &'a str)>,
}

fn until<'c, 'a>(changes: &'c [(u64, &'a str)], time: u64) -> &'c [(u64, &'a str)] {
    &changes[..changes.partition_point(|(at, _)| *at <= time)]
}

impl<'a> PolledKeys<'a> {
    pub(crate) fn of(plan: &'a Plan) -> PolledKeys<'a> {
        let changes = plan.operations.iter().filter_map(|operation| match &operation.action {
            Action::Write { key, .. } | Action::Delete { key } => Some((operation.at_ms * NS_PER_MS, key.as_str())),
            _ => None,
        });
        let (mut changes, mut seen) = (Vec::from_iter(changes), BTreeSet::new());
        changes.sort_unstable();
        let first_changes = changes.iter().copied().filter(|(_, key)| seen.insert(*key)).collect();
        PolledKeys { changes, first_changes }
    }

    /// Returns every key that may have changed by `now`.
    pub(crate) fn all(&self, now: u64) -> Vec<&'a str> {
        until(&self.first_changes, now).iter().map(|(_, key)| *key).collect()
    }

    /// Returns the sorted keys for a node that was last polled at `previous`, or `None` if that is
    /// all of them. `cursor` is the node's position in the rotation.
    pub(crate) fn some(&self, previous: u64, now: u64, cursor: &mut usize) -> Option<Vec<&'a str>> {
        let all = until(&self.first_changes, now);
        let rotating = all[*cursor..].iter().chain(all).take(ROTATING_KEYS);
        let in_use = until(&self.changes, now).iter().rev().take_while(|(at, _)| at + IN_USE >= previous);
        let keys: SortedSet<&str> = rotating.chain(in_use).map(|(_, key)| *key).collect();

        *cursor = (*cursor + ROTATING_KEYS) % all.len().max(1);
        (keys.len() < all.len()).then(|| keys.into_iter().collect())
    }
}
