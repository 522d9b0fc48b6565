//! Replays updates to reconstruct the latest answer of each node.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::ops::Range;

use super::timeline::Timelines;
use super::update::{Faults, Item, Node, Update};

/// Measures the part of a period that the nodes could not use, because the machine was overloaded.
pub trait LostTime: Debug {
    /// Returns the unusable nanoseconds in a period, at most its length.
    fn lost_in(&self, period: Range<u64>) -> u64;
}

/// The kind of local state in the answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Contents {
    /// The values of registers.
    #[default]
    Registers,
    /// The elements of sets.
    Sets,
    /// The sums of counters. A sum is the bits of an `i64`, and 0 has no item.
    Counters,
    /// The members that a node considers alive.
    Views,
    /// The delivered messages. A restarted node may lack the earlier ones.
    Messages,
    /// The delivered messages, of which every node must have all.
    AllMessages,
}

/// The facts about a run that the polls do not show. Times are in nanoseconds.
#[derive(Debug, Default)]
pub struct Setup {
    /// The kind of local state in the answers.
    pub contents: Contents,
    /// All nodes, including those that are not polled.
    pub all: BTreeSet<Node>,
    /// The nodes that are polled.
    pub polled: BTreeSet<Node>,
    /// The nodes that are not members at the start.
    pub outside: BTreeSet<Node>,
    /// The nodes that are killed in order to be replaced, or are lost. Their failures never end.
    pub replaced: BTreeSet<Node>,
    /// The time that the nodes have to agree.
    pub converge_within: u64,
    /// The time that a node has to notice a failure.
    pub detect_within: Option<u64>,
    /// The length of a failure after which a run does not pass unless some node has noticed a failure.
    pub notice_within: Option<u64>,
    /// The planned start of the first upgrade, or 0. Earlier failures test only the old version.
    pub upgrade_at: u64,
    /// Whether the run has any fault.
    pub has_faults: bool,
    /// Whether the run skews a clock.
    pub has_skew: bool,
    /// The delays of the machine, which are known only after the run.
    pub delays: Option<Box<dyn LostTime>>,
}

/// The knowledge about one polled node.
#[derive(Debug, Default)]
pub(crate) struct NodeState {
    /// The items of the latest answer, each with the number of its occurrences.
    pub(crate) contents: BTreeMap<Item, u32>,
    /// The time of the first answer that had each item.
    pub(crate) first_seen: BTreeMap<Item, u64>,
    /// The successive values of each register.
    pub(crate) timelines: Timelines,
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
    /// The time of the first answer after each start.
    pub(crate) returns: Vec<u64>,
}

/// Returns the items that `items` adds to `known`, and the items that it removes.
fn difference(known: &mut dyn Iterator<Item = (&Item, &u32)>, items: Vec<Item>) -> (Vec<Item>, Vec<Item>) {
    let mut unmatched: BTreeMap<&Item, u32> = known.map(|(item, count)| (item, *count)).collect();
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

impl NodeState {
    /// Returns the items of some keys in the latest answer, with their counts.
    fn contents_of<'a>(&'a self, keys: &[&str]) -> impl Iterator<Item = (&'a Item, &'a u32)> {
        let values = |key: &&str| {
            self.contents.range(Item::Value((*key).to_owned(), 0)..=Item::Value((*key).to_owned(), u64::MAX))
        };
        let not_stored = |key: &&str| self.contents.get_key_value(&Item::NotStored((*key).to_owned()));
        keys.iter().flat_map(values).chain(keys.iter().filter_map(not_stored))
    }

    /// Returns whether the latest answer contains a number.
    pub(crate) fn has(&self, number: u64) -> bool {
        self.contents.contains_key(&Item::Number(number))
    }

    fn apply_answer(&mut self, contents: Contents, asked: u64, time: u64, added: &[Item], removed: &[Item]) {
        for item in removed {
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
        // Each transition of a set would store all of its elements again.
        let changed = if contents == Contents::Sets { Vec::new() } else { added.iter().chain(removed).collect() };
        self.timelines.add_answer(asked, time, changed.into_iter(), &self.contents, self.restarted);
        self.returns.extend(self.serving_since.is_none().then_some(time));
        self.serving_since.get_or_insert(time);
        self.answers += 1;
        self.error = None;
    }
}

/// The knowledge about a cluster after some of its updates.
#[derive(Debug)]
pub struct State {
    pub(crate) setup: Setup,
    pub(crate) polled: BTreeMap<Node, NodeState>,
    pub(crate) faults: Faults,
    /// The time at which the latest fault ended.
    pub(crate) healed: u64,
    /// The first malformed answer.
    pub(crate) invalid: Option<(Node, String)>,
    /// The value in the first malformed answer, if the node is at fault.
    pub(crate) corrupt: Option<String>,
    /// The time between the end of the workload and the last round, once the polls have ended.
    pub(crate) waited: Option<u64>,
    /// The time after which the replicas may not change.
    pub(crate) deadline: Option<u64>,
}

impl State {
    /// Returns the state before the first update.
    pub fn new(setup: Setup) -> State {
        State {
            polled: setup.polled.iter().map(|node| (*node, NodeState::default())).collect(),
            faults: Faults { outside: setup.outside.clone(), ..Faults::default() },
            healed: 0,
            invalid: None,
            corrupt: None,
            waited: None,
            deadline: None,
            setup,
        }
    }

    /// Returns the effects of the active faults.
    pub fn faults(&self) -> &Faults {
        &self.faults
    }

    /// Returns whether a condition holds for every polled member.
    pub fn all_members(&self, condition: impl Fn(Node) -> bool) -> bool {
        self.members().all(|(node, _)| condition(node))
    }

    /// Returns whether a node has answered since it last started.
    pub fn is_serving(&self, node: Node) -> bool {
        self.polled.get(&node).is_some_and(|state| state.serving_since.is_some())
    }

    /// Returns the latest time at which a restarted or new member began to answer, or 0.
    pub fn latest_return(&self) -> u64 {
        let restarted = self.members().filter(|(_, state)| state.restarted.is_some());
        restarted.filter_map(|(_, state)| state.serving_since).max().unwrap_or(0)
    }

    /// Returns whether a replica has gone back to an earlier value without a restart.
    pub fn has_relapsed(&self) -> bool {
        self.polled.values().any(|state| state.timelines.has_relapsed)
    }

    /// Returns whether any answer was malformed.
    pub fn has_invalid_answer(&self) -> bool {
        self.invalid.is_some()
    }

    /// Returns the items that a node's new answer adds to its latest answer, and the items that it removes.
    pub fn difference(&self, node: Node, items: Vec<Item>) -> (Vec<Item>, Vec<Item>) {
        difference(&mut self.polled.get(&node).into_iter().flat_map(|state| &state.contents), items)
    }

    /// Works like [`State::difference`] for an answer that covers only some keys. The other keys cost no time.
    pub fn difference_in(&self, node: Node, keys: &[&str], items: Vec<Item>) -> (Vec<Item>, Vec<Item>) {
        difference(&mut self.polled.get(&node).into_iter().flat_map(|state| state.contents_of(keys)), items)
    }

    /// Applies the next update.
    pub fn apply(&mut self, update: &Update) {
        match update {
            Update::Faults { time, faults } => {
                let joined_or_left = self.faults.outside.symmetric_difference(&faults.outside).copied();
                for node in self.faults.stopped().chain(faults.stopped()).chain(joined_or_left) {
                    self.polled
                        .entry(node)
                        .and_modify(|state| (state.restarted, state.serving_since) = (Some(*time), None));
                }
                self.setup.replaced.extend(&faults.lost);
                self.faults = faults.clone();
                self.healed = *time;
            }
            Update::Answer { time, asked, node, added, removed } => {
                if let Some(state) = self.polled.get_mut(node) {
                    state.apply_answer(self.setup.contents, *asked, *time, added, removed);
                }
            }
            Update::Silent { node, reason, .. } | Update::Invalid { node, reason, .. } => {
                self.polled.entry(*node).and_modify(|state| state.error = Some(reason.clone()));
                if let Update::Invalid { corrupt, .. } = update
                    && self.invalid.is_none()
                {
                    self.invalid = Some((*node, reason.clone()));
                    self.corrupt = corrupt.clone();
                }
            }
            Update::Scope { node, keys } => {
                self.polled.entry(*node).and_modify(|state| state.timelines.scope = Some(keys.clone()));
            }
            Update::Deadline { time } => self.deadline = Some(*time),
            Update::End { waited, .. } => self.waited = Some(*waited),
        }
    }

    /// Returns the time between two moments that the nodes could use.
    pub(crate) fn usable(&self, from: u64, to: u64) -> u64 {
        to.saturating_sub(from) - self.setup.delays.as_ref().map_or(0, |delays| delays.lost_in(from..to))
    }

    /// Returns whether the nodes had more than `converge_within` without faults between two moments.
    pub(crate) fn could_converge(&self, from: u64, to: u64) -> bool {
        self.usable(from.max(self.healed), to) > self.setup.converge_within
    }

    /// Returns the polled nodes that are members of the cluster.
    pub(crate) fn members(&self) -> impl Iterator<Item = (Node, &NodeState)> + Clone {
        self.polled.iter().filter(|(node, _)| !self.faults.outside.contains(node)).map(|(node, state)| (*node, state))
    }

    /// Returns the polled nodes that are up and have answered at least once.
    pub(crate) fn running(&self) -> impl Iterator<Item = (Node, &NodeState)> + Clone {
        self.members().filter(|(node, state)| self.faults.is_up(*node) && state.answers > 0)
    }

    /// Returns the members whose latest poll got no valid answer, each with the reason.
    pub(crate) fn silent(&self) -> impl Iterator<Item = (Node, &str)> {
        self.members().filter_map(|(node, state)| match &state.error {
            None if state.answers == 0 => Some((node, "it was never polled")),
            error => Some((node, error.as_deref()?)),
        })
    }

    /// Returns the time at which the latest change in any node's answers was seen.
    pub fn last_change(&self) -> u64 {
        self.members().map(|(_, state)| state.changed).max().unwrap_or(0)
    }
}
