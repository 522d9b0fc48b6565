//! Follows the polled state of each node over time: its replica of a key, or its view of the members.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::gossip::Item;
use hearsay_core::NodeId;

use super::Observation;

/// Consecutive polls of one node that had the same result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Period {
    /// The sorted values of a key, or the numbers of the nodes in a view. It is `None` while the node is no member, or
    /// no replica of the key.
    pub state: Option<Vec<u64>>,
    /// The time of each poll, in nanoseconds. There is at least one.
    pub times: Vec<u64>,
}

impl Period {
    /// Returns the time of the first poll.
    pub fn first(&self) -> u64 {
        self.times[0]
    }

    /// Returns the time of the last poll.
    pub fn last(&self) -> u64 {
        self.times[self.times.len() - 1]
    }

    /// Appends a poll to the periods of a node.
    pub fn add(periods: &mut Vec<Period>, time: u64, state: Option<&[u64]>) {
        match periods.last_mut().filter(|latest| latest.state.as_deref() == state) {
            Some(latest) => latest.times.push(time),
            None => periods.push(Period { state: state.map(<[u64]>::to_vec), times: vec![time] }),
        }
    }
}

/// The periods of each node.
pub type Timeline = BTreeMap<NodeId, Vec<Period>>;

/// Returns the timeline of each key. A view has no key, so its timeline has the key `None`.
pub fn timelines<'a>(observations: &[Observation], keys: &[Option<&'a str>]) -> BTreeMap<Option<&'a str>, Timeline> {
    let mut all = BTreeMap::from_iter(keys.iter().map(|key| (*key, Timeline::new())));
    let mut contents: BTreeMap<(NodeId, Option<&str>), BTreeSet<&Item>> = BTreeMap::new();
    let mut scopes = BTreeMap::new();
    let mut outside = None;
    for observation in observations {
        match observation {
            Observation::Scope { node, keys, .. } => _ = scopes.insert(*node, keys),
            Observation::Faults { time, faults } => {
                // A node that joins was no member until this moment.
                let earlier = outside.replace(&faults.outside).into_iter().flatten();
                for node in earlier.chain(&faults.outside) {
                    for timeline in all.values_mut() {
                        Period::add(timeline.entry(*node).or_default(), *time, None);
                    }
                }
            }
            Observation::Answer { time, node, added, removed, .. } => {
                for item in removed.iter().filter(|item| keys.contains(&item.key())) {
                    contents.entry((*node, item.key())).or_default().remove(&item);
                }
                for item in added.iter().filter(|item| keys.contains(&item.key())) {
                    contents.entry((*node, item.key())).or_default().insert(item);
                }

                let scope = scopes.remove(node);
                let is_polled = |key: Option<&str>| {
                    scope.zip(key).is_none_or(|(scope, key)| scope.binary_search_by(|it| it.as_str().cmp(key)).is_ok())
                };
                for (key, timeline) in all.iter_mut().filter(|(key, _)| is_polled(**key)) {
                    let items = contents.get(&(*node, *key)).into_iter().flatten();
                    let state: Option<Vec<u64>> = items.map(|item| number_of(item)).collect();
                    Period::add(timeline.entry(*node).or_default(), *time, state.as_deref());
                }
            }
            _ => {}
        }
    }
    all
}

fn number_of(item: &Item) -> Option<u64> {
    if let Item::Number(number) | Item::Value(_, number) = item { Some(*number) } else { None }
}
