//! Follows the differences between the nodes while the workload runs.
//!
//! The replicas of a busy key differ most of the time. Such a difference has an age only while one replica keeps the
//! same value. Every write has its own value, so a replica cannot have changed and returned to it between two polls.
//! A counter's sum is treated like such a value. Each element of a set and each message has a difference of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::changes::Changes;
use super::deliveries::Deliveries;
use super::membership::misjudged;
use super::replicas::{describe, differ, replicas};
use super::state::{Contents, NodeState, State};
use super::update::{Item, Node, Update};
use crate::checker::case::Case;
use crate::cluster::facts::node_number;
use crate::verdict::kind::Kind;
use hearsay_history::util::text::counted;

/// The shortest time for which a view must be wrong to count as a relapse, in nanoseconds.
const RELAPSE_MIN: u64 = 1_000_000_000;
/// The longest time for which a view can be right between two relapses that count as one difference.
const RESPITE_MAX: u64 = 10_000_000_000;

/// The periods in which a view became wrong without a fault, again and again.
#[derive(Clone, Copy, Debug)]
struct Relapses {
    first: u64,
    latest: u64,
    /// The time until which another relapse continues these, if the view is right now.
    watched_until: Option<u64>,
    /// Whether the polls of the view stopped for a while during these periods.
    spans_gap: bool,
}

/// The rhythm in which a node has answered the polls.
#[derive(Clone, Copy, Debug)]
struct Rhythm {
    latest: u64,
    shortest_interval: u64,
}

/// The thing about which the nodes are wrong.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Difference {
    /// The replicas of a key have different values.
    Values(String),
    /// Fewer nodes store a key than in the warm-up.
    Copies(String),
    /// The view of the first node is wrong about the second node.
    View(Node, Node),
    /// Only some replicas of a set have an element.
    Element(String, u64),
    /// Only some of the nodes that owe a message have delivered it.
    Message(u64),
}

impl Difference {
    /// Returns the key, unless the difference concerns a view or a message.
    pub fn key(&self) -> Option<&str> {
        match self {
            Difference::Values(key) | Difference::Copies(key) | Difference::Element(key, _) => Some(key),
            Difference::View(..) | Difference::Message(_) => None,
        }
    }

    /// Returns the kind of violation that the difference is if it lasts.
    pub fn kind(&self, state: &State) -> Kind {
        match self {
            Difference::Values(_) | Difference::Element(..) | Difference::Message(_) => Kind::ReplicasDiffer,
            Difference::Copies(_) => Kind::LostReplica,
            Difference::View(_, peer) if state.faults.outside.contains(peer) => Kind::FormerMember,
            Difference::View(..) => Kind::MissingMember,
        }
    }

    /// Describes the difference in the latest answers, as a clause.
    pub fn describe(&self, state: &State) -> String {
        let nodes_without = |item: Item| {
            let nodes = state.members().filter(|(_, known)| !known.contents.contains_key(&item));
            Vec::from_iter(nodes.map(|(node, _)| node.to_string())).join(" ")
        };
        match self {
            Difference::Values(key) if state.setup.contents == Contents::Counters => {
                let sum = |values: &[u64]| values.first().map_or(0, |bits| bits.cast_signed());
                let sums =
                    replicas(state.members(), key).into_iter().map(|(node, it)| format!("{node} has {}", sum(it)));
                format!("the replicas of {key} still differed ({})", Vec::from_iter(sums).join(", "))
            }
            Difference::Element(key, element) => {
                let nodes = nodes_without(Item::Value(key.clone(), *element));
                format!("the replicas of {key} still differed (the element {element} was missing only on {nodes})")
            }
            Difference::Message(message) => {
                format!("message {message} was still missing on {}", nodes_without(Item::Number(*message)))
            }
            Difference::Values(key) => {
                format!("the replicas of {key} still differed ({})", describe(&replicas(state.members(), key)))
            }
            Difference::Copies(key) => {
                let copies = counted(replicas(state.members(), key).len() as u64, "replica");
                format!("{key} had only {copies}, and every key had more in the warm-up")
            }
            Difference::View(node, peer) if state.faults.lost.contains(peer) => {
                format!("the view of {node} still contained the failed node {peer}")
            }
            Difference::View(node, peer) if state.faults.outside.contains(peer) => {
                format!("the view of {node} still contained the former member {peer}")
            }
            Difference::View(node, peer) => format!("the view of {node} still lacked {peer}"),
        }
    }

    /// Returns the time until which the polls of all concerned nodes have confirmed the difference.
    pub fn confirmed_until(&self, state: &State) -> u64 {
        match self {
            Difference::View(node, _) => state.polled.get(node).map_or(0, |known| known.timelines.asked("")),
            _ => polled_until(state, self.key().unwrap_or_default()),
        }
    }

    /// Returns whether the difference ends only after the cluster has given up a node, which is no convergence.
    pub fn awaits_failover(&self, state: &State) -> bool {
        match self {
            Difference::Copies(_) => true,
            Difference::View(_, peer) => state.faults.lost.contains(peer),
            _ => false,
        }
    }
}

fn polled_until(state: &State, key: &str) -> u64 {
    state.members().map(|(_, known)| known.timelines.asked(key)).min().unwrap_or(0)
}

/// Returns the time since which a node has had its value of a key, if it has one.
fn held_since(known: &NodeState, key: &str) -> Option<u64> {
    let latest = known.timelines.of(key).last()?;
    latest.new.as_ref().is_some_and(|values| !values.is_empty()).then_some(latest.seen)
}

fn known_keys(state: &State) -> BTreeSet<&str> {
    state.members().flat_map(|(_, known)| known.contents.keys()).filter_map(Item::key).collect()
}

/// Returns the smallest number of replicas among the keys for which every initial member has answered.
pub fn count_copies(state: &State) -> Option<usize> {
    // A node that has not been asked for a key looks like a replica without a value.
    let is_complete = |key: &&str| {
        let first_seen = |known: &NodeState| Some(known.timelines.of(key).first()?.seen);
        let earliest = state.members().filter_map(|(_, known)| first_seen(known)).min();
        let has_answered =
            |known: &NodeState| first_seen(known).is_some() || earliest <= Some(known.timelines.asked(key));
        earliest.is_some() && state.members().all(|(_, known)| has_answered(known))
    };
    let initial = || state.polled.iter().filter(|(node, _)| !state.setup.outside.contains(node));
    let keys = known_keys(state).into_iter().filter(is_complete);
    keys.map(|key| replicas(initial().map(|(node, known)| (*node, known)), key).len()).min()
}

/// The differences in the latest answers.
#[derive(Debug, Default)]
pub struct Differences {
    /// The time of the first answer that showed each difference.
    open: BTreeMap<Difference, u64>,
    relapses: BTreeMap<Difference, Relapses>,
    rhythms: BTreeMap<Node, Rhythm>,
    /// The views that have been right since the latest fault, or `None` while a fault is active.
    were_right: Option<BTreeSet<Difference>>,
    is_warmed_up: bool,
    /// The smallest number of replicas of a key in the warm-up, or 0 if it is unknown.
    copies: usize,
    /// The nodes that are or were members.
    members: BTreeSet<Node>,
    deliveries: Deliveries,
}

impl Differences {
    /// Notes that a client has published a message through a node, or will do so.
    pub fn note_publish(&mut self, message: u64, node: Node, invoked: u64) {
        self.deliveries.note_publish(message, node, invoked);
    }

    /// Notes all publishes of a history.
    pub fn note_publishes(&mut self, case: &Case) {
        for publish in Changes::of(case).all {
            if let Some((message, node)) = publish.value.zip(node_number(&publish.node)) {
                self.note_publish(message, Node(node), publish.invoked);
            }
        }
    }

    /// Follows an update that has been applied to `state`.
    pub fn follow(&mut self, state: &State, update: &Update) {
        match update {
            Update::Faults { time, faults } => {
                self.members
                    .extend(state.members().map(|(node, _)| node).chain(&state.setup.polled - &state.setup.outside));
                // Any fault with a known effect ends the warm-up, and so does a change of the members.
                let has_moved = faults.outside != state.setup.outside;
                if !self.is_warmed_up && (!faults.is_calm() || has_moved) {
                    self.end_warmup(state);
                }
                self.relapses.clear();
                self.were_right = (self.is_warmed_up && faults.is_calm()).then(BTreeSet::new);
                if has_moved {
                    self.open.retain(|difference, _| !matches!(difference, Difference::View(node, _) if faults.outside.contains(node)));
                }
                if state.setup.contents != Contents::Views {
                    self.compare_again(state, has_moved, *time);
                }
            }
            Update::Answer { time, node, .. } if state.setup.contents == Contents::Views => {
                let Some((node, view)) = state.members().find(|(member, _)| member == node) else { return };
                let wrong: BTreeSet<Node> = misjudged(state, node, view).collect();
                self.skip_gap(node, *time);
                for &peer in &state.setup.all {
                    self.set_view(Difference::View(node, peer), wrong.contains(&peer), *time);
                }
                // The other nodes may not have answered yet after a gap.
                self.relapses.retain(|view, relapses| {
                    let is_own = matches!(view, Difference::View(owner, _) if *owner == node);
                    !is_own || relapses.watched_until.is_none_or(|until| *time <= until)
                });
            }
            Update::Answer { time, node, added, removed, .. } => {
                for item in added {
                    if let Item::Number(message) = item {
                        self.deliveries.note_delivery(state, *node, *message, *time);
                    }
                }
                for item in removed {
                    // A removal is a new change, which has its own time to spread.
                    if let (Contents::Sets, Item::Value(key, element)) = (state.setup.contents, item) {
                        self.open.remove(&Difference::Element(key.clone(), *element));
                    }
                }
                for item in added.iter().chain(removed) {
                    self.compare(state, item, *time);
                }
            }
            _ => {}
        }
    }

    fn end_warmup(&mut self, state: &State) {
        // Replicas could move to nodes that are not polled.
        let shows_copies = state.setup.polled == state.setup.all && state.setup.contents == Contents::Registers;
        self.copies = if shows_copies { count_copies(state).unwrap_or(0) } else { 0 };
        self.is_warmed_up = true;
    }

    /// Compares the nodes after a change of the faults. A restart can end the duty to deliver a message.
    fn compare_again(&mut self, state: &State, has_moved: bool, time: u64) {
        // Only a former member may know the item of an open difference.
        let item_of = |difference: &Difference| match difference {
            Difference::Message(message) => Some(Item::Number(*message)),
            Difference::Element(key, element) if has_moved => Some(Item::Value(key.clone(), *element)),
            Difference::Values(key) | Difference::Copies(key) if has_moved => Some(Item::NotStored(key.clone())),
            _ => None,
        };
        let mut items = BTreeSet::from_iter(self.open.keys().filter_map(item_of));
        if has_moved {
            items.extend(state.members().flat_map(|(_, known)| known.contents.keys()).cloned());
        }
        for item in &items {
            self.compare(state, item, time);
        }
    }

    /// Compares the nodes in the part of their state to which an item belongs.
    fn compare(&mut self, state: &State, item: &Item, time: u64) {
        let difference = match item {
            Item::Number(message) => Difference::Message(*message),
            Item::Value(key, element) if state.setup.contents == Contents::Sets => {
                Difference::Element(key.clone(), *element)
            }
            Item::Value(key, _) | Item::NotStored(key) => return self.compare_values(state, key, time),
        };
        let exists = differ(&self.sides(state, &difference));
        self.set(difference, exists, time);
    }

    /// Returns each node's side in a difference between replicas. An element or a message counts as one value.
    fn sides<'a>(&self, state: &'a State, difference: &Difference) -> Vec<(Node, &'a [u64])> {
        let side = |has_item: bool| if has_item { &[1][..] } else { &[] };
        match difference {
            Difference::Values(key) | Difference::Copies(key) => replicas(state.members(), key),
            Difference::Element(key, element) => {
                let item = Item::Value(key.clone(), *element);
                state.members().map(|(node, known)| (node, side(known.contents.contains_key(&item)))).collect()
            }
            Difference::Message(message) => {
                let has = |member| self.deliveries.has(state, member, *message);
                state.members().filter_map(|member| Some((member.0, side(has(member)?)))).collect()
            }
            Difference::View(..) => Vec::new(),
        }
    }

    /// Returns the time until which the polls have confirmed a difference between two nodes that serve and reach each
    /// other, or `None` if the active faults explain the difference.
    pub fn unexplained_until(&self, state: &State, difference: &Difference) -> Option<u64> {
        self.unexplained_periods(state, difference).into_iter().map(|period| period.end).max()
    }

    /// Returns a period for each such pair of nodes. For the values of a key, it begins when the older of the two values
    /// arrived, because an older value of a third node says nothing about this pair. Otherwise it begins at 0.
    pub fn unexplained_periods(&self, state: &State, difference: &Difference) -> Vec<Range<u64>> {
        let connects = |one, other| state.faults.connects(one, other) && state.is_serving(one);
        let confirmed = || 0..difference.confirmed_until(state);
        match difference {
            Difference::Copies(_) => Vec::from_iter(state.faults.is_calm().then(confirmed)),
            Difference::View(node, peer) => {
                let peer = if state.faults.outside.contains(peer) { node } else { peer };
                Vec::from_iter(connects(*node, *peer).then(confirmed))
            }
            _ => {
                let key = difference.key().unwrap_or_default();
                let asked = |node: &Node| state.polled[node].timelines.asked(key);
                let has_values = matches!(difference, Difference::Values(_));
                let arrived = |node: &Node| if has_values { held_since(&state.polled[node], key) } else { None };
                let sides = self.sides(state, difference);
                let mut periods = Vec::new();
                for (position, (one, values)) in sides.iter().enumerate() {
                    for (other, other_values) in &sides[..position] {
                        if values != other_values && connects(*one, *other) && state.is_serving(*other) {
                            let from = arrived(one).into_iter().chain(arrived(other)).min().unwrap_or(0);
                            periods.push(from..asked(one).min(asked(other)));
                        }
                    }
                }
                periods
            }
        }
    }

    fn compare_values(&mut self, state: &State, key: &str, time: u64) {
        let replicas = replicas(state.members(), key);
        let departed = self.members.iter().filter(|node| state.faults.outside.contains(node)).count();
        self.set(Difference::Values(key.to_owned()), differ(&replicas), time);
        self.set(Difference::Copies(key.to_owned()), replicas.len() + departed < self.copies, time);
    }

    /// Extends the watch of a node's view by the time for which its polls have stopped, as they do if the machine stalls.
    fn skip_gap(&mut self, node: Node, time: u64) {
        let rhythm = self.rhythms.entry(node).or_insert(Rhythm { latest: time, shortest_interval: u64::MAX });
        let interval = time.saturating_sub(std::mem::replace(&mut rhythm.latest, time));
        if interval > 0 {
            rhythm.shortest_interval = rhythm.shortest_interval.min(interval);
        }
        let gap = interval.saturating_sub(rhythm.shortest_interval);
        if gap >= RELAPSE_MIN {
            for (view, relapses) in &mut self.relapses {
                if matches!(view, Difference::View(owner, _) if *owner == node) {
                    relapses.watched_until = relapses.watched_until.map(|until| until + gap);
                    relapses.spans_gap = true;
                }
            }
        }
    }

    /// Returns whether a view has become wrong several times, and the polls have stopped in between. A stall of the
    /// machine may then have caused each relapse.
    pub fn spans_gap(&self, view: &Difference) -> bool {
        self.relapses.get(view).is_some_and(|relapses| relapses.spans_gap && relapses.first < relapses.latest)
    }

    /// A view that is wrong for a third of the time has one lasting difference.
    fn set_view(&mut self, view: Difference, is_wrong: bool, time: u64) {
        let Some(were_right) = &mut self.were_right else { return self.set(view, is_wrong, time) };
        if !is_wrong {
            if let Some(relapses) = self.relapses.get_mut(&view).filter(|it| it.watched_until.is_none()) {
                let length = Some(time - relapses.latest).filter(|length| *length >= RELAPSE_MIN);
                relapses.watched_until = Some(time + length.map_or(0, |length| RESPITE_MAX.min(2 * length)));
            }
            self.open.remove(&view);
            were_right.insert(view);
        } else if !self.open.contains_key(&view) {
            let earlier = self.relapses.get(&view).filter(|it| it.watched_until >= Some(time));
            let first = earlier.map_or(time, |relapses| relapses.first);
            let spans_gap = earlier.is_some_and(|relapses| relapses.spans_gap);
            if were_right.contains(&view) {
                self.relapses.insert(view.clone(), Relapses { first, latest: time, watched_until: None, spans_gap });
            }
            self.open.insert(view, first);
        }
    }

    /// Returns whether a view has become wrong without a fault, so recently that it may not have recovered.
    pub fn has_relapse(&self) -> bool {
        !self.relapses.is_empty()
    }

    fn set(&mut self, difference: Difference, exists: bool, time: u64) {
        if exists {
            self.open.entry(difference).or_insert(time);
        } else {
            self.open.remove(&difference);
        }
    }

    /// Returns each difference with the time since which it has not changed.
    pub fn ages<'a>(&'a self, state: &'a State) -> impl Iterator<Item = (&'a Difference, u64)> {
        self.open.iter().map(|(difference, first_seen)| {
            let unchanged_since = match difference {
                Difference::Values(key) => state.members().filter_map(|(_, known)| held_since(known, key)).min(),
                _ => None,
            };
            (difference, unchanged_since.unwrap_or(0).max(*first_seen))
        })
    }
}
