//! Checks that the replicas of a subject's registers converge.
//!
//! All replicas of a key must end with the same values, and every value must have been written. The
//! check does not prescribe which of two concurrent writes wins, because systems resolve conflicts in
//! different ways. Writes are concurrent unless the system knew the first when the second began.

use std::collections::{BTreeMap, BTreeSet};

use super::CONVERGENCE;
use super::changes::{Change, Changes};
use super::conclusion::{Conclusion, seconds};
use super::state::{NodeState, State};
use super::update::{Item, Node};
use crate::history::event::Outcome;
use crate::util::text::counted;
use crate::verdict::Verdict;

/// The maximum number of replicas that an explanation lists.
const LISTED_MAX: usize = 8;

/// Returns a node's values of a key in ascending order, or `None` if it is not a replica of the key.
fn values(node: &NodeState, key: &str) -> Option<Vec<u64>> {
    if node.contents.contains_key(&Item::NotStored(key.to_owned())) {
        return None;
    }
    let items = node.contents.range(Item::Value(key.to_owned(), 0)..=Item::Value(key.to_owned(), u64::MAX));
    Some(items.filter_map(|(item, _)| if let Item::Value(_, value) = item { Some(*value) } else { None }).collect())
}

/// Returns the values of a key at each of `nodes` that is a replica of it.
fn replicas<'a>(nodes: impl Iterator<Item = (Node, &'a NodeState)>, key: &str) -> Vec<(Node, Vec<u64>)> {
    nodes.filter_map(|(node, state)| Some((node, values(state, key)?))).collect()
}

fn differ(replicas: &[(Node, Vec<u64>)]) -> bool {
    replicas.iter().any(|(_, values)| *values != replicas[0].1)
}

/// Returns the number of keys whose running replicas differ in their latest answers.
pub fn keys_differing(state: &State) -> usize {
    let items = state.running().flat_map(|(_, node)| node.contents.keys());
    let keys: BTreeSet<&String> =
        items.filter_map(|item| if let Item::Value(key, _) = item { Some(key) } else { None }).collect();
    keys.into_iter().filter(|key| differ(&replicas(state.running(), key))).count()
}

fn describe(replicas: &[(Node, Vec<u64>)]) -> String {
    let describe = |(node, values): &(Node, Vec<u64>)| match values[..] {
        [] => format!("{node} has no value"),
        [value] => format!("{node} has {value}"),
        _ => format!("{node} has {values:?}"),
    };
    let rest = if replicas.len() > LISTED_MAX { ", and so on" } else { "" };
    replicas.iter().take(LISTED_MAX).map(describe).collect::<Vec<_>>().join(", ") + rest
}

/// Returns an acknowledged change that replaced all of the values on which the replicas of a key
/// agree. `changes` are the changes of that key.
fn lost_change<'a>(state: &State, changes: &[&'a Change], replicas: &[(Node, Vec<u64>)]) -> Option<&'a Change> {
    let (_, agreed) = replicas.first()?;
    let sources = |value: Option<u64>| -> Vec<&Change> {
        changes.iter().copied().filter(|change| change.value == value && change.outcome != Outcome::Fail).collect()
    };
    let deletes = sources(None);
    let kept = if agreed.is_empty() {
        deletes.clone()
    } else {
        agreed.iter().flat_map(|value| sources(Some(*value))).collect()
    };
    if kept.len() < agreed.len() {
        return None;
    }

    let replaces = |later: &Change, earlier: &Change| {
        let had_value = |node: Node| {
            let Some(item) = earlier.value.map(|value| Item::Value(earlier.key.clone(), value)) else { return false };
            let known = &state.polled[&node];
            // Deleting the winner of a conflict brings the loser back in some systems, such as CouchDB.
            known.first_seen.get(&item).is_some_and(|seen| *seen < later.invoked)
                && (deletes.is_empty() || !known.removed.contains(&item))
        };
        let was_acknowledged = earlier.outcome == Outcome::Ok && earlier.ended < later.invoked;
        let is_known_everywhere = match earlier.value {
            Some(_) => replicas.iter().all(|(node, _)| had_value(*node)),
            None => was_acknowledged && state.could_converge(earlier.ended, later.invoked),
        };

        // During and after a fault, a node may base a write on the stale copy of another replica.
        let receiver = replicas.iter().find(|(node, _)| !state.setup.has_faults && node.to_string() == later.node);
        let has_same_receiver = was_acknowledged && earlier.node == later.node && deletes.is_empty();
        let is_known_to_receiver = receiver.is_some_and(|(node, _)| has_same_receiver || had_value(*node));

        // With skewed clocks, last-write-wins may keep the earlier of two writes.
        !state.setup.has_skew && (is_known_everywhere || is_known_to_receiver)
    };
    let mut acknowledged = changes.iter().copied().filter(|change| change.outcome == Outcome::Ok);
    acknowledged.rfind(|later| kept.iter().rev().all(|earlier| replaces(later, earlier)))
}

fn describe_loss(lost: &Change, replicas: &[(Node, Vec<u64>)]) -> String {
    let Change { key, index, node, .. } = lost;
    if replicas.iter().all(|(_, values)| values.is_empty()) {
        return format!("No replica of {key} has a value, although a write ({index}) was acknowledged.");
    }

    let change = lost.value.map_or_else(|| "delete".to_owned(), |value| format!("write of {value}"));
    format!(
        "The replicas of {key} lost the {change} ({index}) that {node} acknowledged at {}. They agree on an older \
         value that it replaced: {}.",
        seconds(lost.ended),
        describe(replicas)
    )
}

/// Evaluates `convergence` on the answers so far.
fn convergence(state: &State, changes: &Changes) -> Conclusion {
    let mut conclusion = Conclusion::default();
    let mut by_key: BTreeMap<&str, Vec<&Change>> = BTreeMap::new();
    let mut writes = BTreeMap::new();
    for change in &changes.0 {
        by_key.entry(&change.key).or_default().push(change);
        writes.insert((change.key.as_str(), change.value), change);
    }
    for (node, node_state) in state.members() {
        for (item, time) in &node_state.first_seen {
            let Item::Value(key, value) = item else { continue };
            let write = writes.get(&(key.as_str(), Some(*value)));
            let problem = match write {
                None => "which no client wrote to that key",
                Some(write) if write.outcome == Outcome::Fail => "although the write of that value failed",
                Some(_) => continue,
            };
            conclusion.definite.add("unwritten-value", write.map(|write| write.index), || {
                format!("At {}, the replica of {key} on {node} had the value {value}, {problem}.", seconds(*time))
            });
        }
    }
    let (mut compared, mut differing, mut has_key_without_replica) = (0, 0, false);
    for (key, changes) in &by_key {
        let replicas = replicas(state.members(), key);
        let acknowledged = changes.iter().rfind(|change| change.outcome == Outcome::Ok && change.value.is_some());
        compared += usize::from(replicas.len() > 1 && acknowledged.is_some());
        has_key_without_replica |= replicas.is_empty() && acknowledged.is_some();
        if differ(&replicas) {
            differing += 1;
            conclusion.pending.add("replicas-differ", acknowledged.map(|write| write.index), || {
                format!("The replicas of {key} did not converge: {}.", describe(&replicas))
            });
        } else if let Some(lost) = lost_change(state, changes, &replicas) {
            conclusion.pending.add("lost-write", Some(lost.index), || describe_loss(lost, &replicas));
        }
    }

    conclusion.count("keys_compared", compared);
    conclusion.count("keys_differing", differing);
    if has_key_without_replica {
        conclusion.untested = Some("Every node answered `not-a-replica` for a key that was written.".to_owned());
    } else if compared == 0 {
        conclusion.untested = Some("There is nothing to compare: no key that was written has two replicas.".to_owned());
    }
    let after = conclusion.measure_convergence(state, changes);
    conclusion.summary =
        format!("The replicas of {} agreed {after} after the last write or fault.", counted(compared as u64, "key"));
    if state.setup.has_skew {
        conclusion.summary.push_str(" Lost overwrites were not checked, because the run skews clocks.");
    }
    conclusion
}

/// Returns the verdict of `convergence`.
pub fn check(state: &State, changes: &Changes) -> Verdict {
    convergence(state, changes).verdict(CONVERGENCE, state)
}

/// Returns whether the latest answers satisfy `convergence`.
pub fn has_converged(state: &State, changes: &Changes) -> bool {
    convergence(state, changes).pending.is_empty()
}
