//! Compares each node's view of the cluster with the nodes that are alive, and measures the failure
//! detector as in Chen, Toueg and Aguilera, *On the quality of service of failure detectors*, 2002.
//!
//! A peer has *failed* for a node if no chain of running nodes can carry a packet from the peer to
//! the node. A partition that leaves an indirect path is therefore not a failure. All pairs that
//! fail at the same moment count as one failure.

use std::collections::{BTreeMap, BTreeSet};

use super::conclusion::{Conclusion, Findings, seconds};
use super::state::{NodeState, Setup, State};
use super::update::{Item, Node, Update};
use super::{MEMBERSHIP, NS_PER_MS};
use crate::verdict::Verdict;
use crate::verdict::kind::Kind;

/// A suspicion is false only if the two nodes have been up and connected for this long. A detector
/// may report a real failure shortly after it has ended.
const GRACE_NS: u64 = 5_000 * NS_PER_MS;

/// The evidence with the start of the first failure that a node did not notice in time.
const UNDETECTED_SINCE: &str = "undetected_since_ms";

/// A node and one of its peers.
type Pair = (Node, Node);

/// Returns the pairs of a running node and a member that has failed for it.
pub fn failed_pairs(state: &State) -> BTreeSet<Pair> {
    let faults = &state.faults;
    let mut failed = BTreeSet::new();
    for &node in state.setup.all.iter().filter(|node| faults.is_up(**node)) {
        let mut unheard: Vec<Node> = state.setup.all.difference(&faults.outside).copied().collect();
        unheard.retain(|peer| *peer != node);
        let mut receivers = vec![node];
        while let Some(receiver) = receivers.pop() {
            let is_heard = |peer: &mut Node| faults.is_up(*peer) && !faults.blocked.contains(&(*peer, receiver));
            receivers.extend(unheard.extract_if(.., is_heard));
        }
        failed.extend(unheard.into_iter().map(|peer| (node, peer)));
    }
    failed
}

/// Returns whether a node's latest view contains a peer.
fn lists(view: &NodeState, peer: Node) -> bool {
    view.has(peer.0.into())
}

/// Returns the nodes about which a view is wrong in a cluster without faults.
pub(super) fn misjudged(state: &State, node: Node, view: &NodeState) -> impl Iterator<Item = Node> {
    let is_wrong = move |peer: &Node| *peer != node && lists(view, *peer) == state.faults.outside.contains(peer);
    state.setup.all.difference(&state.faults.half_connected).copied().filter(is_wrong)
}

/// Returns the differences between the latest views and the members.
fn wrong_views(state: &State) -> Findings {
    let mut findings = Findings::default();
    for (node, view) in state.members() {
        for peer in misjudged(state, node, view) {
            match lists(view, peer) {
                true if state.faults.lost.contains(&peer) => findings.add(Kind::FormerMember, None, || {
                    format!("The view of {node} still contains {peer}, which has failed permanently.")
                }),
                true => findings.add(Kind::FormerMember, None, || {
                    format!("The view of {node} still contains {peer}, which is not a member of the cluster.")
                }),
                false => findings.add(Kind::MissingMember, None, || {
                    format!("The view of {node} lacks {peer}, although both nodes are up and no fault is active.")
                }),
            }
        }
    }
    findings
}

/// Returns whether the latest views contain exactly the members.
pub fn has_converged(state: &State) -> bool {
    wrong_views(state).is_empty()
}

/// Counts the failed peers that are still in a view, and the reachable peers that are missing from a
/// view. `failed` comes from [`failed_pairs`].
pub fn view_errors(state: &State, failed: &BTreeSet<Pair>) -> [usize; 2] {
    let mut stale = 0;
    let mut missing = 0;
    for (node, view) in state.running() {
        for &peer in state.setup.all.difference(&state.faults.half_connected).filter(|peer| **peer != node) {
            let has_failed = failed.contains(&(node, peer)) || state.faults.outside.contains(&peer);
            stale += usize::from(has_failed && lists(view, peer));
            missing += usize::from(!has_failed && !lists(view, peer));
        }
    }
    [stale, missing]
}

/// Returns whether some running node has removed a failed peer from its view, or `None` if no such node has one.
pub fn has_noticed_failure(state: &State) -> Option<bool> {
    let failed = failed_pairs(state);
    let failed_peers = |node| failed.range((node, Node(0))..=(node, Node(u16::MAX))).map(|(_, peer)| *peer);
    state.running().flat_map(|(node, view)| failed_peers(node).map(|peer| !lists(view, peer))).max()
}

/// A failed peer that is still in a node's view.
struct Unnoticed {
    since: u64,
    /// Whether the node has answered since the failure began.
    has_answered: bool,
    is_overdue: bool,
    /// Whether the peer has outlasted `detect_within`, if the delays of the machine are ignored.
    is_late: bool,
}

/// The detection of one failure.
#[derive(Default)]
struct Failure {
    /// The time until the latest node removed a failed peer from its view.
    took: Option<u64>,
    /// Whether a node still listed a failed peer when the failure ended.
    was_missed: bool,
}

/// Measures a failure detector in one pass over the updates.
struct Measurement {
    state: State,
    failed: BTreeSet<Pair>,
    unnoticed: BTreeMap<Pair, Unnoticed>,
    /// The start of the failure of each failed peer that has left a node's view.
    noticed: BTreeMap<Pair, u64>,
    /// The duration of the longest failure that a node noticed.
    longest_noticed: u64,
    /// The usable time for which a failed peer was known to stay in a view at most.
    longest_unnoticed: u64,
    /// Whether a failure ended unnoticed after `detect_within`.
    has_missed_long_failure: bool,
    /// The failures, by start time.
    failures: BTreeMap<u64, Failure>,
    /// The latest time at which a fault justified a suspicion, by pair.
    disturbed: BTreeMap<Pair, u64>,
    /// The time at which each node was last asked for a view that it then returned.
    asked: BTreeMap<Node, u64>,
    /// The end of the latest fault and the nodes that have not had a correct view since, until all
    /// views are correct.
    recovering: Option<(u64, BTreeSet<Node>)>,
    heals: usize,
    recoveries: Vec<u64>,
    /// The time and the node of each suspicion that no fault justified.
    false_suspicions: Vec<(u64, Node)>,
    overdue: Findings,
    /// The start of the first failure that was overdue.
    overdue_since: Option<u64>,
}

impl Measurement {
    /// Returns whether the active faults justify a suspicion between two nodes.
    fn is_disturbed(&self, pair: Pair) -> bool {
        let (node, peer) = pair;
        let faults = &self.state.faults;
        let is_affected = |node: Node| !faults.is_up(node) || faults.restarting.contains(&node);
        let is_cut_off = self.failed.contains(&(node, peer)) || self.failed.contains(&(peer, node));
        faults.other || is_affected(node) || is_affected(peer) || is_cut_off
    }

    fn apply_faults(&mut self, time: u64, update: &Update) {
        let before = self.state.faults.clone();
        for &node in self.state.polled.keys() {
            for &peer in &self.state.setup.all {
                if self.is_disturbed((node, peer)) {
                    self.disturbed.insert((node, peer), time);
                }
            }
        }
        self.state.apply(update);

        let mut failed = failed_pairs(&self.state);
        let faults = &self.state.faults;
        for &peer in self.state.setup.replaced.intersection(&faults.outside) {
            failed.extend(self.state.setup.all.iter().filter(|node| faults.is_up(**node)).map(|node| (*node, peer)));
        }
        for ((node, _), unnoticed) in self.unnoticed.extract_if(.., |pair, _| !failed.contains(pair)) {
            let failure = self.failures.entry(unnoticed.since).or_default();
            failure.was_missed |= unnoticed.has_answered && self.state.faults.is_up(node);
            self.has_missed_long_failure |= unnoticed.is_late;
        }
        for (_, since) in self.noticed.extract_if(.., |pair, _| !failed.contains(pair)) {
            if since >= self.state.setup.upgrade_at {
                self.longest_noticed = self.longest_noticed.max(time.saturating_sub(since));
            }
        }

        for &(node, peer) in failed.difference(&self.failed) {
            // The view of a node that has just started or resumed is not known yet.
            if before.is_up(node) && self.state.polled.get(&node).is_some_and(|view| lists(view, peer)) {
                self.unnoticed.insert(
                    (node, peer),
                    Unnoticed { since: time, has_answered: false, is_overdue: false, is_late: false },
                );
                self.failures.entry(time).or_default();
            }
        }
        self.failed = failed;
        if !self.state.faults.is_calm() {
            self.recovering = None;
        } else if !before.is_calm() || before.outside != self.state.faults.outside {
            self.heals += 1;
            self.recovering = Some((time, self.state.members().map(|(node, _)| node).collect()));
        }
    }

    /// Returns the reason why the run did not test `detect_within`, if there is one.
    fn untested(&self) -> Option<String> {
        let Some(limit) = self.state.setup.detect_within else { return self.lack_of_detection() };
        let reason =
            if self.has_missed_long_failure {
                "the machine was overloaded during a failure that a node did not notice"
            } else if self.noticed.iter().any(|((_, peer), since)| {
                self.state.setup.replaced.contains(peer) && *since >= self.state.setup.upgrade_at
            }) {
                return None;
            } else if self.longest_noticed < limit && self.state.setup.upgrade_at > 0 {
                "no failure after the upgrade was observed for that long"
            } else if self.longest_noticed < limit {
                "no failure was observed for that long"
            } else {
                return None;
            };
        Some(format!(
            "`detect_within` ({}) was not tested, because {reason}. Add a longer crash, pause or partition, or lower \
             `detect_within`.",
            seconds(limit)
        ))
    }

    /// Describes a run in which a long failure went unnoticed, and so did all others.
    fn lack_of_detection(&self) -> Option<String> {
        let limit = self.state.setup.notice_within.filter(|limit| self.longest_unnoticed >= *limit)?;
        let help = "Set `detect_within` to the time that the failure detector may need.";
        let sentence = format!("No node ever noticed a failure, although one lasted for {}. {help}", seconds(limit));
        self.failures.values().all(|failure| failure.took.is_none()).then_some(sentence)
    }

    /// Updates the figures with an answer that has already been applied to the state.
    fn measure_answer(&mut self, node: Node, asked: u64, time: u64, removed: &[Item]) {
        let Some(view) = self.state.polled.get(&node) else { return };

        // A peer left the view at some time after the previous poll began.
        let earliest = self.asked.insert(node, asked).unwrap_or(0);
        for &peer in self.state.setup.all.iter().filter(|peer| **peer != node) {
            let pair = (node, peer);
            if removed.contains(&Item::Number(peer.0.into())) && !lists(view, peer) {
                let is_recent = |disturbed: &u64| disturbed + GRACE_NS >= earliest;
                let is_justified = self.is_disturbed(pair) || self.disturbed.get(&pair).is_some_and(is_recent);
                self.false_suspicions.extend((!is_justified).then_some((time, node)));
            }

            let Some(unnoticed) = self.unnoticed.get_mut(&pair) else { continue };
            let since = unnoticed.since;
            if !lists(view, peer) {
                self.failures.entry(since).or_default().took = Some(time.saturating_sub(since));
                self.unnoticed.remove(&pair);
                self.noticed.insert(pair, since);
                continue;
            }

            unnoticed.has_answered = true;
            self.longest_unnoticed = self.longest_unnoticed.max(self.state.usable(since, asked));
            let Some(limit) = self.state.setup.detect_within.filter(|limit| asked >= since + limit) else { continue };
            unnoticed.is_late = true;
            if !unnoticed.is_overdue && self.state.usable(since, asked) >= limit {
                unnoticed.is_overdue = true;
                self.overdue_since.get_or_insert(since);
                self.overdue.add(Kind::Undetected, None, || {
                    format!(
                        "{peer} was down, paused or cut off from {node} from {} on, but was still in its view {} \
                         later. `detect_within` allows {}.",
                        seconds(since),
                        seconds(asked - since),
                        seconds(limit)
                    )
                });
            }
        }

        if let Some((healed, wrong)) = self.recovering.as_mut().filter(|(healed, _)| asked >= *healed) {
            match misjudged(&self.state, node, view).next() {
                Some(_) => wrong.insert(node),
                None => wrong.remove(&node),
            };
            if wrong.is_empty() {
                self.recoveries.push(time.saturating_sub(*healed));
                self.recovering = None;
            }
        }
    }
}

/// Returns the start of the first failure that a node did not notice in time, in nanoseconds.
pub fn undetected_since(verdict: &Verdict) -> Option<u64> {
    verdict.evidence.get(UNDETECTED_SINCE).map(|since_ms| *since_ms as u64 * NS_PER_MS)
}

/// Returns the times at which a node removed a peer from its view without a fault that justified it, each with that node.
pub fn false_suspicions(setup: Setup, updates: impl Iterator<Item = Update>) -> Vec<(u64, Node)> {
    measure(setup, updates).false_suspicions
}

fn measure(setup: Setup, updates: impl Iterator<Item = Update>) -> Measurement {
    let mut measurement = Measurement {
        state: State::new(setup),
        failed: BTreeSet::new(),
        unnoticed: BTreeMap::new(),
        noticed: BTreeMap::new(),
        longest_noticed: 0,
        longest_unnoticed: 0,
        has_missed_long_failure: false,
        failures: BTreeMap::new(),
        disturbed: BTreeMap::new(),
        asked: BTreeMap::new(),
        recovering: None,
        heals: 0,
        recoveries: Vec::new(),
        false_suspicions: Vec::new(),
        overdue: Findings::default(),
        overdue_since: None,
    };
    for update in updates {
        match &update {
            Update::Faults { time, .. } => measurement.apply_faults(*time, &update),
            Update::Answer { time, asked, node, removed, .. } => {
                measurement.state.apply(&update);
                measurement.measure_answer(*node, *asked, *time, removed);
            }
            _ => measurement.state.apply(&update),
        }
    }
    measurement
}

/// Returns the verdict of `membership`, with the figures of the failure detector as evidence.
pub fn check(setup: Setup, updates: impl Iterator<Item = Update>) -> Verdict {
    let measurement = measure(setup, updates);
    let untested = measurement.untested();
    let overdue_since = measurement.overdue_since;
    let Measurement { state, mut failures, unnoticed, heals, recoveries, false_suspicions, overdue, .. } = measurement;
    for unnoticed in unnoticed.values() {
        failures.entry(unnoticed.since).or_default().was_missed = true;
    }
    let detections: Vec<u64> =
        failures.values().filter(|failure| !failure.was_missed).filter_map(|failure| failure.took).collect();
    let mut conclusion =
        Conclusion { definite: overdue, pending: wrong_views(&state), untested, ..Conclusion::default() };
    let members = state.setup.all.len() - state.faults.outside.len();
    conclusion.summary = match state.faults.lost.len() + state.faults.half_connected.len() {
        0 => format!("After all faults were healed, every view contained all {members} members."),
        _ => format!(
            "The views of the {members} remaining nodes contained each other, and no node that they cannot hear."
        ),
    };
    if !failures.is_empty() && failures.values().all(|failure| failure.took.is_none()) {
        conclusion.summary.push_str(" No node ever noticed a failure; set `detect_within` to require that.");
    }
    conclusion.count("failures", failures.len());
    conclusion.count("failures_detected", detections.len());
    conclusion.durations("detect", detections);
    conclusion
        .evidence
        .extend(overdue_since.map(|since| (UNDETECTED_SINCE.to_owned(), since.div_ceil(NS_PER_MS) as f64)));
    conclusion.count("heals", heals);
    conclusion.count("recoveries", recoveries.len());
    conclusion.durations("recover", recoveries);
    conclusion.count("false_suspicions", false_suspicions.len());
    conclusion.verdict(MEMBERSHIP, &state)
}
