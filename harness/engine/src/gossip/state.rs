//! Replays observations to reconstruct the latest answer of each node.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::NodeId;
use hearsay_faults::ActiveFaults;
use hearsay_plan::Plan;

use super::observation::{Faults, Item, Observation};
use super::{NS_PER_MS, Topic, polled_nodes};
use crate::blame::Delays;
use crate::non_members::{NonMembers, all_nodes};

/// The knowledge about one polled node.
#[derive(Debug, Default)]
pub(crate) struct NodeState {
    /// The items of the latest answer, each with the number of its occurrences.
    pub(crate) contents: BTreeMap<Item, u32>,
    /// The time of the first answer that had each item.
    pub(crate) first_seen: BTreeMap<Item, u64>,
    /// The items that an answer has lacked after an earlier answer had them.
    pub(crate) removed: BTreeSet<Item>,
    /// The items that occurred twice in one answer, before any restart.
    pub(crate) repeated: BTreeSet<Item>,
    /// The number of valid answers.
    pub(crate) answers: u64,
    /// The time of the latest answer that differed from the previous answer.
    pub(crate) changed: u64,
    /// The error of the latest poll, if it got no valid answer.
    pub(crate) error: Option<String>,
    /// The latest time at which the node was stopped or restarting.
    pub(crate) restarted: Option<u64>,
    /// The time of the first answer after the latest restart.
    pub(crate) serving_since: Option<u64>,
}

impl NodeState {
    /// Returns the items that `items` adds to the latest answer, and the items that it removes.
    pub(crate) fn difference(&self, items: Vec<Item>) -> (Vec<Item>, Vec<Item>) {
        let mut unmatched: BTreeMap<&Item, u32> = self.contents.iter().map(|(item, count)| (item, *count)).collect();
        let mut added = items;
        added.retain(|item| match unmatched.get_mut(item) {
            Some(count @ 1..) => {
                *count -= 1;
                false
            }
            _ => true,
        });
        let removed = unmatched.into_iter().flat_map(|(item, count)| (0..count).map(move |_| item.clone()));
        (added, removed.collect())
    }

    /// Returns whether the latest answer contains a number.
    pub(crate) fn has(&self, number: u64) -> bool {
        self.contents.contains_key(&Item::Number(number))
    }

    fn apply_answer(&mut self, time: u64, added: &[Item], removed: &[Item]) {
        for item in removed {
            self.removed.insert(item.clone());
            match self.contents.get_mut(item) {
                Some(count @ 2..) => *count -= 1,
                _ => drop(self.contents.remove(item)),
            }
        }
        for item in added {
            let count = self.contents.entry(item.clone()).or_default();
            *count += 1;
            if *count > 1 && self.restarted.is_none() {
                self.repeated.insert(item.clone());
            }
            self.first_seen.entry(item.clone()).or_insert(time);
        }
        if !added.is_empty() || !removed.is_empty() {
            self.changed = time;
        }
        self.serving_since.get_or_insert(time);
        self.answers += 1;
        self.error = None;
    }
}

/// The knowledge about a cluster after some of its observations.
#[derive(Debug)]
pub(crate) struct State {
    pub(crate) topic: Topic,
    /// All nodes, including those that are not polled.
    pub(crate) all: BTreeSet<NodeId>,
    pub(crate) polled: BTreeMap<NodeId, NodeState>,
    pub(crate) faults: Faults,
    /// The time at which the latest fault ended.
    pub(crate) healed: u64,
    /// The first malformed answer.
    pub(crate) invalid: Option<(NodeId, String)>,
    /// The time between the end of the workload and the last round, once the polls have ended.
    pub(crate) waited: Option<u64>,
    /// The plan's `converge_within`, in nanoseconds.
    pub(crate) converge_within: u64,
    /// Whether the plan has any fault.
    pub(crate) has_faults: bool,
    /// Whether the plan skews a clock.
    pub(crate) has_skew: bool,
    /// The delays of the machine, which are known only after the run.
    pub(crate) delays: Delays,
}

impl State {
    /// Returns the state before the first observation.
    pub(crate) fn new(plan: &Plan, topic: Topic) -> State {
        State {
            topic,
            all: all_nodes(plan),
            polled: polled_nodes(plan).into_iter().map(|node| (node, NodeState::default())).collect(),
            faults: Faults { outside: NonMembers::of(plan).nodes().clone(), ..Faults::default() },
            healed: 0,
            invalid: None,
            waited: None,
            converge_within: plan.phases.converge_within_ms * NS_PER_MS,
            has_faults: !plan.faults.is_empty(),
            has_skew: !ActiveFaults::of(plan.faults.iter().map(|planned| &planned.fault)).skewed.is_empty(),
            delays: Delays::default(),
        }
    }

    /// Updates the state with the next observation.
    pub(crate) fn apply(&mut self, observation: &Observation) {
        match observation {
            Observation::Faults { time, faults } => {
                let joined_or_left = self.faults.outside.symmetric_difference(&faults.outside).copied();
                for node in self.faults.stopped().chain(faults.stopped()).chain(joined_or_left) {
                    self.polled
                        .entry(node)
                        .and_modify(|state| (state.restarted, state.serving_since) = (Some(*time), None));
                }
                (self.faults, self.healed) = (faults.clone(), *time);
            }
            Observation::Answer { time, node, added, removed, .. } => {
                self.polled.entry(*node).and_modify(|state| state.apply_answer(*time, added, removed));
            }
            Observation::Silent { node, reason, .. } | Observation::Invalid { node, reason, .. } => {
                self.polled.entry(*node).and_modify(|state| state.error = Some(reason.clone()));
                if matches!(observation, Observation::Invalid { .. }) {
                    self.invalid.get_or_insert_with(|| (*node, reason.clone()));
                }
            }
            Observation::End { waited, .. } => self.waited = Some(*waited),
        }
    }

    /// Returns the time between two moments that the nodes could use.
    pub(crate) fn usable(&self, from: u64, to: u64) -> u64 {
        to.saturating_sub(from) - self.delays.lost(from..to)
    }

    /// Returns whether the nodes had more than `converge_within` without faults between two moments.
    pub(crate) fn could_converge(&self, from: u64, to: u64) -> bool {
        self.usable(from.max(self.healed), to) > self.converge_within
    }

    /// Returns the polled nodes that are members of the cluster.
    pub(crate) fn members(&self) -> impl Iterator<Item = (NodeId, &NodeState)> + Clone {
        self.polled.iter().filter(|(node, _)| !self.faults.outside.contains(node)).map(|(node, state)| (*node, state))
    }

    /// Returns the polled nodes that are up and have answered at least once.
    pub(crate) fn running(&self) -> impl Iterator<Item = (NodeId, &NodeState)> + Clone {
        self.members().filter(|(node, state)| self.faults.is_up(*node) && state.answers > 0)
    }

    /// Returns the members whose latest poll got no valid answer, each with the reason.
    pub(crate) fn silent(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.members().filter_map(|(node, state)| match &state.error {
            None if state.answers == 0 => Some((node, "it was never polled")),
            error => Some((node, error.as_deref()?)),
        })
    }

    /// Returns the time at which the latest change in any node's answers was seen.
    pub(crate) fn last_change(&self) -> u64 {
        self.members().map(|(_, state)| state.changed).max().unwrap_or(0)
    }
}
