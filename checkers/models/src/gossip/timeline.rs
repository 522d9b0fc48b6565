//! Records the successive values of each replica, and derives an order of writes from them.

use std::collections::{BTreeMap, BTreeSet};

use super::state::State;
use super::update::{Item, Node};
use crate::cluster::facts::{Facts, node_number};
use crate::cluster::write_order::Polls;
use hearsay_history::by_key::{Origin, RunKey};
use hearsay_history::event::{Function, OpIndex, Operation};

/// The number of a replica's latest transitions in which a repeated value is noticed.
const RELAPSE_DISTANCE_MAX: usize = 16;
/// The time by which the effects of a fault can precede its recorded start.
const INJECTION_TIME: u64 = 1_000_000_000;

/// A difference between two consecutive polls of one key at one node.
#[derive(Debug)]
pub(crate) struct Transition {
    /// The start of the first poll, or 0.
    pub(crate) after: u64,
    /// The end of the second poll.
    pub(crate) seen: u64,
    /// The sorted values in each poll, or `None` if the node was not a replica.
    pub(crate) old: Option<Vec<u64>>,
    pub(crate) new: Option<Vec<u64>>,
    /// Whether the node was a replica in both polls, and did not restart between them.
    pub(crate) is_continuous: bool,
}

impl Transition {
    /// Returns the values that arrived. `None` is a delete.
    pub(crate) fn arrivals(&self) -> Vec<Option<u64>> {
        match (self.old.as_deref().unwrap_or_default(), self.new.as_deref()) {
            ([_, ..], Some([])) => vec![None],
            (old, new) => new.into_iter().flatten().filter(|value| !old.contains(value)).copied().map(Some).collect(),
        }
    }
}

/// The transitions of all keys at one node.
#[derive(Debug, Default)]
pub(crate) struct Timelines {
    transitions: BTreeMap<String, Vec<Transition>>,
    /// The start of the latest poll of all keys.
    all_asked: u64,
    /// The start of the latest poll of each key that has been polled since then.
    asked: BTreeMap<String, u64>,
    first_answer: Option<u64>,
    /// The keys that the next answer covers, unless it covers all.
    pub(crate) scope: Option<Vec<String>>,
    /// Whether a replica has gone back to an earlier value without a restart.
    pub(crate) has_relapsed: bool,
}

impl Timelines {
    pub(crate) fn of(&self, key: &str) -> &[Transition] {
        self.transitions.get(key).map_or(&[], Vec::as_slice)
    }

    /// Returns the values of a key in the last answer before `time`, or `None` if the node was not a replica.
    pub(crate) fn values(&self, key: &str, time: u64) -> Option<&[u64]> {
        let all = self.of(key);
        all[..all.partition_point(|step| step.seen < time)].last().map_or(Some(&[]), |step| step.new.as_deref())
    }

    /// Returns the start of the latest poll that covered a key.
    pub(crate) fn asked(&self, key: &str) -> u64 {
        self.asked.get(key).copied().unwrap_or(self.all_asked)
    }

    /// Records an answer that `changed` some items, which resulted in `contents`.
    pub(crate) fn add_answer<'a>(
        &mut self,
        asked: u64,
        seen: u64,
        changed: impl Iterator<Item = &'a Item>,
        contents: &BTreeMap<Item, u32>,
        restarted: Option<u64>,
    ) {
        for key in changed.filter_map(Item::key).collect::<BTreeSet<_>>() {
            let items = contents.range(Item::Value(key.to_owned(), 0)..=Item::Value(key.to_owned(), u64::MAX));
            let values =
                items.filter_map(|(item, _)| if let Item::Value(_, value) = item { Some(*value) } else { None });
            let new = (!contents.contains_key(&Item::NotStored(key.to_owned()))).then(|| values.collect::<Vec<_>>());
            let old = self.values(key, u64::MAX).map(<[u64]>::to_vec);
            if old == new {
                continue;
            }

            let after = self.asked(key);
            let is_continuous = restarted < Some(after) && old.is_some() && new.is_some();
            let steps = self.transitions.entry(key.to_owned()).or_default();
            let mut recent = steps.iter().rev().take(RELAPSE_DISTANCE_MAX).take_while(|step| step.is_continuous);
            self.has_relapsed |= is_continuous && new != Some(Vec::new()) && recent.any(|step| step.old == new);
            steps.push(Transition { after, seen, old, new, is_continuous });
        }

        self.first_answer.get_or_insert(seen);
        match self.scope.take() {
            Some(keys) => self.asked.extend(keys.into_iter().map(|key| (key, asked))),
            None => {
                self.all_asked = asked;
                self.asked = BTreeMap::new();
            }
        }
    }
}

/// The polls of one key.
pub(super) struct KeyPolls<'a> {
    state: &'a State,
    facts: &'a Facts<'a>,
    key: &'a RunKey<'a>,
    /// For each change and node, the node's transitions from the first that showed the change.
    sightings: BTreeMap<OpIndex, BTreeMap<Node, &'a [Transition]>>,
}

impl<'a> KeyPolls<'a> {
    pub(super) fn new(state: &'a State, facts: &'a Facts<'a>, key: &'a RunKey<'a>) -> KeyPolls<'a> {
        let source = |step: &Transition, value: Option<u64>| match value.map(|value| key.origin(value, step.seen)) {
            Some(Origin::Written(at)) => Some(key.writes[at as usize]),
            Some(_) => None,
            // Deletes look alike, so a poll identifies only the first.
            None => {
                let begun = key.deletes.partition_point(|delete| key.operation(*delete).invoked < step.seen);
                (begun == 1 && step.is_continuous).then(|| key.deletes[0])
            }
        };

        let mut sightings: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
        for (node, known) in &state.polled {
            let steps = known.timelines.of(key.key);
            for (at, step) in steps.iter().enumerate() {
                for change in step.arrivals().into_iter().filter_map(|value| source(step, value)) {
                    sightings.entry(key.operation(change).index).or_default().entry(*node).or_insert(&steps[at..]);
                }
            }
        }
        KeyPolls { state, facts, key, sightings }
    }

    fn sightings(&self, change: &Operation) -> impl Iterator<Item = &'a [Transition]> {
        self.sightings.get(&change.index).into_iter().flat_map(|by_node| by_node.values().copied())
    }

    /// Returns whether a running replica has dropped a value.
    pub(super) fn was_dropped(&self, value: u64) -> bool {
        let has_value = |values: &Option<Vec<u64>>| values.as_ref().is_some_and(|values| values.contains(&value));
        let mut steps = self.state.polled.values().flat_map(|known| known.timelines.of(self.key.key));
        steps.any(|step| step.is_continuous && has_value(&step.old) && !has_value(&step.new))
    }

    /// Returns whether a node had `earlier` when `later` began, and cannot have forgotten it.
    fn knew(&self, node: Node, earlier: &Operation, later: &Operation) -> bool {
        let steps = self.sightings.get(&earlier.index).and_then(|by_node| by_node.get(&node));
        let Some([first, rest @ ..]) = steps else { return false };
        let may_have_forgotten = || {
            let ended = latest_effect(later);
            receiver(later) == Some(node)
                && rest.iter().take_while(|step| step.after < ended).any(|step| !step.is_continuous)
        };
        first.seen < later.invoked && !may_have_forgotten()
    }

    /// Returns whether every replica had `earlier` when `later` began.
    fn all_knew(&self, earlier: &Operation, later: &Operation) -> bool {
        let replicas = self.state.members().filter(|(node, known)| {
            let was_member =
                known.timelines.first_answer < Some(later.invoked) || !self.state.setup.outside.contains(node);
            (was_member || receiver(later) == Some(*node))
                && known.timelines.values(self.key.key, later.invoked).is_some()
        });
        let mut replicas = replicas.peekable();
        replicas.peek().is_some() && replicas.all(|(node, _)| self.knew(node, earlier, later))
    }

    fn writes(&self) -> impl Iterator<Item = &Operation> {
        self.key.writes.iter().map(|write| self.key.operation(*write))
    }

    fn deletes(&self) -> impl Iterator<Item = &Operation> {
        self.key.deletes.iter().map(|delete| self.key.operation(*delete))
    }

    /// Returns whether a write can have lost a conflict whose winner a client then deleted.
    fn may_outlive_rival(&self, write: &Operation) -> bool {
        let Some(deleted_until) = self.deletes().map(latest_effect).max() else { return false };
        let was_replaced = self.sightings(write).any(|steps| steps.len() > 1);
        // Polls can miss the winner if it arrived after them, or if a delete removed it before them.
        let polled_from = self.sightings(write).map(|steps| steps[0].after).min().unwrap_or(0);
        let later_deletes = || self.deletes().filter(|delete| write.invoked < latest_effect(delete));
        let has_early_delete = later_deletes().any(|delete| !self.all_knew(write, delete));
        let may_win = |rival: &Operation| {
            was_replaced || has_early_delete || (write.invoked < deleted_until && polled_from < latest_effect(rival))
        };

        let conflicts = |rival: &Operation| {
            rival.index != write.index && !self.all_knew(write, rival) && !self.all_knew(rival, write)
        };
        self.writes().any(|rival| rival.invoked < deleted_until && may_win(rival) && conflicts(rival))
    }

    /// Returns whether a write can have created a key again while the replicas had different tombstones. Each replica
    /// then extends its own tombstone, so the value has several versions, and a later change replaces only one.
    fn may_conflict_with_itself(&self, write: &Operation) -> bool {
        let is_earlier = |change: &&Operation| change.index != write.index && change.invoked < latest_effect(write);
        let shared_writes = self.writes().filter(|earlier| self.all_knew(earlier, write));
        let present_since = shared_writes.map(|earlier| earlier.invoked).max();

        let may_be_deleted = self.deletes().filter(is_earlier).any(|it| present_since < Some(latest_effect(it)));
        may_be_deleted && self.writes().chain(self.deletes()).filter(is_earlier).any(|it| !self.all_knew(it, write))
    }
}

/// Returns the time by which a change took effect, if it did. An indeterminate change has no such limit.
fn latest_effect(change: &Operation) -> u64 {
    change.acknowledged().unwrap_or(u64::MAX)
}

fn receiver(change: &Operation) -> Option<Node> {
    node_number(change.node.as_deref()?).map(Node)
}

/// Returns whether a transition ended with the result of a change.
fn shows(step: &Transition, change: &Operation) -> bool {
    step.new.as_ref().is_some_and(|values| change.value.map_or(values.is_empty(), |value| values.contains(&value)))
}

impl Polls for KeyPolls<'_> {
    fn replacement(&self, earlier: &Operation, later: &Operation) -> Option<&'static str> {
        let KeyPolls { state, facts, key, .. } = self;
        // With skewed clocks, last-write-wins may keep the earlier of two changes.
        let visible_at = self.sightings(earlier).map(|steps| steps[0].seen).chain(earlier.acknowledged()).min()?;
        if !facts.semantics.precedes(visible_at, later) {
            return None;
        }
        if facts.semantics.real_time_writes {
            return Some("a replica had it");
        }

        let shows_overwrite = |steps: &[Transition]| {
            let mut steps = steps[1..].iter().take_while(|step| step.is_continuous);
            steps.any(|step| step.seen > later.invoked && shows(step, later) && !shows(step, earlier))
        };
        if self.sightings(earlier).any(shows_overwrite) {
            return Some("a replica later replaced it, and it had taken effect");
        }

        // A node that does not store the key cannot base a logical clock on its value. A node that
        // stores no key at all only forwards requests.
        let receiver = receiver(later).and_then(|node| Some((node, state.polled.get(&node)?)));
        let receiver = receiver.filter(|(_, known)| {
            known.first_seen.range(Item::Value(String::new(), 0)..Item::NotStored(String::new())).next().is_some()
        });
        let is_replica = |timelines: &Timelines| {
            [later.invoked, u64::MAX].iter().all(|time| timelines.values(key.key, *time).is_some())
        };
        if receiver.is_some_and(|(_, known)| !is_replica(&known.timelines)) {
            return None;
        }

        if self.all_knew(earlier, later) {
            return Some("every replica had it");
        }
        let healed = facts.outages.iter().map(|outage| outage.period.end).max().unwrap_or(0);
        if earlier.f == Function::Delete && state.could_converge(visible_at.max(healed), later.invoked) {
            return Some("it had more than `converge_within` to spread");
        }

        // During and after a fault, a node may base a write on the stale copy of another replica.
        let first_fault = facts.outages.iter().map(|outage| outage.period.start).min().unwrap_or(0);
        let is_early = later.acknowledged().is_some_and(|end| state.usable(end, first_fault.max(end)) > INJECTION_TIME);
        if state.setup.has_faults && !is_early {
            return None;
        }
        let (node, _) = receiver?;
        let has_acknowledged = earlier.node == later.node
            && earlier.acknowledged().is_some_and(|time| time < later.invoked)
            && (key.deletes.is_empty() || !facts.deletes_reveal_conflicts);
        (has_acknowledged || self.knew(node, earlier, later)).then_some("the receiving node had it")
    }

    fn may_return(&self, write: &Operation) -> bool {
        self.facts.deletes_reveal_conflicts && (self.may_outlive_rival(write) || self.may_conflict_with_itself(write))
    }
}
