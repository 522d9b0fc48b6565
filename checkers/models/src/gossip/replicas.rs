//! Checks that the replicas of a subject's registers converge.
//!
//! All replicas of a key must end with the same values and keep them. The rules for the agreed value,
//! for the final reads and for the evidence of repair are those of Hearsay's own node.

use std::collections::{BTreeMap, BTreeSet};

use super::CONVERGENCE;
use super::changes::Changes;
use super::conclusion::{Conclusion, seconds};
use super::state::{NodeState, State};
use super::timeline::KeyPolls;
use super::update::{Item, Node};
use crate::checker::case::{FinalEntry, FinalState};
use crate::checker::semantics::{ClockFault, Semantics};
use crate::cluster::facts::{Facts, Outage};
use crate::cluster::final_state::{find_differing_read, find_lost_changes, format_values};
use crate::cluster::repairs::{Arrival, Repairs};
use crate::cluster::siblings::{self, SiblingCounts, WrongSibling, find_wrong_siblings};
use crate::cluster::write_order::WriteOrder;
use crate::verdict::kind::Kind;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::by_key::{Origin, RunKey, run_keys};
use hearsay_history::event::{OpIndex, Operation, Outcome};
use hearsay_history::siblings::encode_siblings;
use hearsay_history::util::text::counted;

/// The maximum number of replicas that an explanation lists.
const LISTED_MAX: usize = 8;

/// Returns the values of a key at each of `nodes` that is a replica of it.
pub(super) fn replicas<'a>(nodes: impl Iterator<Item = (Node, &'a NodeState)>, key: &str) -> Vec<(Node, &'a [u64])> {
    nodes.filter_map(|(node, state)| Some((node, state.timelines.values(key, u64::MAX)?))).collect()
}

/// Returns the time of the first answer in which any node had a value.
fn first_seen(state: &State, key: &str, value: u64) -> Option<u64> {
    let item = Item::Value(key.to_owned(), value);
    state.polled.values().filter_map(|known| known.first_seen.get(&item).copied()).min()
}

pub(super) fn differ(replicas: &[(Node, &[u64])]) -> bool {
    replicas.iter().any(|(_, values)| *values != replicas[0].1)
}

/// Returns the number of keys whose running replicas differ in their latest answers.
pub fn keys_differing(state: &State) -> usize {
    let items = state.running().flat_map(|(_, node)| node.contents.keys());
    let keys: BTreeSet<&String> =
        items.filter_map(|item| if let Item::Value(key, _) = item { Some(key) } else { None }).collect();
    keys.into_iter().filter(|key| differ(&replicas(state.running(), key))).count()
}

pub(super) fn describe(replicas: &[(Node, &[u64])]) -> String {
    let describe = |(node, values): &(Node, &[u64])| format!("{node} has {}", format_values(values));
    let rest = if replicas.len() > LISTED_MAX { ", and so on" } else { "" };
    replicas.iter().take(LISTED_MAX).map(describe).collect::<Vec<_>>().join(", ") + rest
}

/// A value that a replica had although no successful write explains it.
struct Unwritten<'a> {
    key: &'a str,
    value: u64,
    node: Node,
    time: u64,
    failed_write: Option<OpIndex>,
}

impl Unwritten<'_> {
    fn add_to(&self, conclusion: &mut Conclusion) {
        let Unwritten { key, value, node, time, failed_write } = *self;
        let problem = match failed_write {
            Some(_) => "although the write of that value failed",
            None => "which no client wrote to that key",
        };
        conclusion.definite.add(Kind::UnwrittenValue, failed_write, || {
            format!("At {}, the replica of {key} on {node} had the value {value}, {problem}.", seconds(time))
        });
    }
}

/// Finds such values in all answers of the run.
fn find_unwritten<'a>(state: &'a State, keys: &[RunKey<'_>]) -> Vec<Unwritten<'a>> {
    let mut found = Vec::new();
    for (node, node_state) in state.members() {
        for (item, time) in &node_state.first_seen {
            let Item::Value(key, value) = item else { continue };
            let history = keys.binary_search_by_key(&key.as_str(), |history| history.key).ok().map(|at| &keys[at]);
            let failed_write = match history.map(|history| (history, history.origin(*value, u64::MAX))) {
                None | Some((_, Origin::Unwritten)) => None,
                Some((history, Origin::FailedWrite(write))) => Some(history.operation(write).index),
                Some(_) => continue,
            };
            found.push(Unwritten { key, value: *value, node, time: *time, failed_write });
        }
    }
    found
}

/// Finds a replica of a key that changed after the nodes had agreed at the deadline.
fn check_stable(state: &State, key: &str, conclusion: &mut Conclusion) {
    let Some(deadline) = state.deadline else { return };
    let mut latest = state.members().filter_map(|(node, known)| Some((node, known.timelines.of(key).last()?)));
    if let Some((node, step)) = latest.find(|(_, step)| step.seen > deadline && step.is_continuous) {
        let [old, new] = [&step.old, &step.new].map(|values| format_values(values.as_deref().unwrap_or_default()));
        conclusion.pending.add(Kind::ReplicasChange, None, || {
            format!(
                "The agreement did not last: at {}, {key} on {node} changed from {old} to {new}.",
                seconds(step.seen)
            )
        });
    }
}

/// The input of the comparison of each key.
struct Comparison<'a> {
    state: &'a State,
    changes: &'a Changes,
    facts: &'a Facts<'a>,
    /// If the registers keep siblings, a wrong sibling of each key that has any.
    wrong_siblings: Option<BTreeMap<&'a str, WrongSibling<'a>>>,
    sibling_counts: Option<SiblingCounts>,
}

impl<'a> Comparison<'a> {
    fn new(state: &'a State, changes: &'a Changes, facts: &'a Facts<'a>, keys: &[RunKey<'_>]) -> Comparison<'a> {
        let siblings = facts.semantics.has_client_contexts().then(|| {
            // Only the keys whose replicas agree are examined, so one replica stands for all.
            let entry = |history: &RunKey<'_>| {
                let content = Some(encode_siblings(replicas(state.members(), history.key).first()?.1));
                Some(FinalEntry { node: String::new(), key: history.key.to_owned(), value: None, stamp: 0, content })
            };
            let entries = keys.iter().filter_map(entry).collect();
            let agreed = FinalState { entries, replication: 1, ..FinalState::default() };
            let (wrong, counts) = find_wrong_siblings(&changes.history, &agreed, facts, false);
            (wrong.into_iter().map(|sibling| (sibling.key, sibling)).collect(), counts)
        });
        let (wrong_siblings, sibling_counts) = siblings.unzip();
        Comparison { state, changes, facts, wrong_siblings, sibling_counts }
    }
}

/// Checks the values on which the replicas of a key agree against the history and its final reads.
fn check_agreed(
    comparison @ &Comparison { state, changes, .. }: &Comparison<'_>,
    key: &RunKey<'_>,
    replicas: &[(Node, &[u64])],
    conclusion: &mut Conclusion,
) {
    if key.duplicate.is_some() {
        return;
    }
    let Some((_, agreed)) = replicas.first() else { return };
    match &comparison.wrong_siblings {
        Some(wrong) => {
            if let Some(WrongSibling { kind, sentence, operations, .. }) = wrong.get(&key.key) {
                let sentence = || format!("{sentence} The replicas agreed on {}.", format_values(agreed));
                conclusion.pending.add(*kind, operations.first().copied(), sentence);
            }
        }
        None => check_order(comparison, key, replicas, conclusion),
    }

    let was_stored = |value| first_seen(state, key.key, value).is_some();
    let lists_siblings = comparison.wrong_siblings.is_some();
    if let Some((read, sentence)) =
        changes.final_reads.and_then(|from| find_differing_read(key, from, agreed, lists_siblings, was_stored))
    {
        conclusion.pending.add(Kind::FinalReadDiffers, Some(read), || sentence);
    }
}

/// Finds an acknowledged change that has replaced the values on which the replicas of a key agree.
fn check_order(
    &Comparison { state, facts, .. }: &Comparison<'_>,
    key: &RunKey<'_>,
    replicas: &[(Node, &[u64])],
    conclusion: &mut Conclusion,
) {
    let (_, agreed) = replicas[0];
    let stored: Vec<_> = if agreed.is_empty() { vec![None] } else { agreed.iter().copied().map(Some).collect() };
    let polls = KeyPolls::new(state, facts, key);
    let order = WriteOrder { polls: Some(&polls), ..WriteOrder::new(facts) };
    // A sibling may outlive later writes, but it may not return to a replica that has dropped it.
    let returned =
        stored.chunks(1).filter(|sibling| stored.len() > 1 && sibling[0].is_some_and(|value| polls.was_dropped(value)));
    let mut losses =
        [&stored[..]].into_iter().chain(returned).flat_map(|stored| find_lost_changes(key, stored, &order).lost);
    if let Some(lost) = losses.next() {
        let sentence = || lost.explain_stored(&describe(replicas)).join(" ");
        conclusion.pending.add(Kind::LostWrite, lost.operations.first().copied(), sentence);
    }
}

/// Counts the keys whose replicas were repaired at any time of the run.
fn find_repairs<'a>(state: &State, changes: &'a Changes, facts: &'a Facts<'a>, keys: &[RunKey<'_>]) -> Repairs<'a> {
    let mut repairs = Repairs::new(&changes.history, facts);
    for (&Node(node), known) in &state.polled {
        for &RunKey { key, .. } in keys {
            let mut add = |value: Option<u64>, lacked_at, seen| {
                if let Some(change) = repairs.last_change(key, seen, |change| change.value == value) {
                    let visible_at = change.acknowledged().or_else(|| first_seen(state, key, value?));
                    repairs
                        .add(&Arrival { change, visible_at, node, lacked_at, seen }, |from, to| state.usable(from, to));
                }
            };
            for step in known.timelines.of(key) {
                let overlaps = |outage: &&Outage| outage.period.start <= step.seen && step.after <= outage.period.end;
                let outages = || facts.outages.iter().filter(overlaps);
                // The old value that a backup brings back is no repair.
                if !step.is_continuous && outages().any(|outage| outage.rolled_back_to.is_some()) {
                    continue;
                }

                let is_wiped = outages().any(|outage| outage.emptied.contains(&node));
                let arrivals = step.arrivals().into_iter().filter(|value| value.is_some() || !is_wiped);
                for value in arrivals {
                    add(value, step.after, step.seen);
                }
            }
            // A node that refills its disk before it answers shows no transition.
            for &seen in &known.returns {
                let values = known.timelines.values(key, seen + 1).unwrap_or_default();
                for value in values {
                    add(Some(*value), 0, seen);
                }
            }
        }
    }
    repairs
}

fn last_acknowledged_write<'a>(history: &RunKey<'a>) -> Option<&'a Operation> {
    history.writes.iter().map(|write| history.operation(*write)).rfind(|write| write.outcome == Outcome::Ok)
}

/// Compares the latest values of one key.
fn compare_key(
    comparison: &Comparison<'_>,
    history: &RunKey<'_>,
    replicas: &[(Node, &[u64])],
    conclusion: &mut Conclusion,
) {
    check_stable(comparison.state, history.key, conclusion);
    if differ(replicas) {
        conclusion.pending.add(Kind::ReplicasDiffer, last_acknowledged_write(history).map(|write| write.index), || {
            format!("The replicas of {} did not converge: {}.", history.key, describe(replicas))
        });
    } else {
        check_agreed(comparison, history, replicas, conclusion);
    }
}

/// Compares the latest answers.
fn compare(state: &State, changes: &Changes, facts: &Facts<'_>, keys: &[RunKey<'_>]) -> Conclusion {
    let mut conclusion = Conclusion::default();
    let mut compared = 0;
    let mut differing = 0;
    let mut has_key_without_replica = false;
    let comparison = Comparison::new(state, changes, facts, keys);
    for history in keys {
        let replicas = replicas(state.members(), history.key);
        let acknowledged = last_acknowledged_write(history);
        compared += usize::from(replicas.len() > 1 && acknowledged.is_some());
        has_key_without_replica |= replicas.is_empty() && acknowledged.is_some();

        differing += usize::from(differ(&replicas));
        compare_key(&comparison, history, &replicas, &mut conclusion);
    }

    conclusion.evidence.extend(comparison.sibling_counts.into_iter().flat_map(SiblingCounts::evidence));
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
    conclusion
}

/// Returns the verdict of `convergence` for a run.
pub fn check_with(state: &State, changes: &Changes, facts: &Facts<'_>) -> Verdict {
    let keys = run_keys(&changes.history);
    let mut conclusion = compare(state, changes, facts, &keys);
    for unwritten in find_unwritten(state, &keys).iter() {
        unwritten.add_to(&mut conclusion);
    }

    let repairs = find_repairs(state, changes, facts, &keys);
    conclusion.summary += &repairs.report(&mut conclusion.evidence);
    if let Some(reason) = repairs.untested() {
        conclusion.untested.get_or_insert_with(|| format!("{} {reason}", conclusion.summary));
    }
    let has_success = |from| {
        changes.history.operations.iter().any(|read: &Operation| read.invoked >= from && read.outcome == Outcome::Ok)
    };
    if changes.final_reads.is_some_and(|from| !has_success(from)) {
        conclusion
            .untested
            .get_or_insert_with(|| "No final read succeeded, so clients may not see the agreed values.".to_owned());
    }
    let mut verdict = conclusion.verdict(CONVERGENCE, state);
    verdict.assumptions.extend(facts.semantics.has_client_contexts().then(|| siblings::ASSUMPTION.to_owned()));
    verdict
}

/// Returns each key that violates `convergence`, with a verdict that concerns only that key.
pub fn violations_by_key(state: &State, changes: &Changes, facts: &Facts<'_>) -> Vec<(String, Verdict)> {
    let keys = run_keys(&changes.history);
    let mut conclusions: BTreeMap<&str, Conclusion> = BTreeMap::new();
    let comparison = Comparison::new(state, changes, facts, &keys);
    for history in &keys {
        let replicas = replicas(state.members(), history.key);
        compare_key(&comparison, history, &replicas, conclusions.entry(history.key).or_default());
    }
    for unwritten in find_unwritten(state, &keys) {
        unwritten.add_to(conclusions.entry(unwritten.key).or_default());
    }

    let verdicts = conclusions.into_iter().map(|(key, it)| (key.to_owned(), it.verdict(CONVERGENCE, state)));
    verdicts.filter(|(_, verdict)| verdict.judgement == Judgement::Violated).collect()
}

/// Returns whether the latest answers of a run satisfy `convergence`.
pub fn has_converged_with(state: &State, changes: &Changes, facts: &Facts<'_>) -> bool {
    compare(state, changes, facts, &run_keys(&changes.history)).pending.is_empty()
}

/// Returns the order of writes if the size and the time of a clock fault are unknown.
fn assumed_semantics(state: &State) -> Semantics {
    let unbounded = ClockFault { from: 0, to: u64::MAX, ahead: u64::MAX, behind: u64::MAX };
    Semantics { clock_faults: Vec::from_iter(state.setup.has_skew.then_some(unbounded)), ..Semantics::default() }
}

/// Returns the verdict of `convergence`. Unlike [`check_with`], it requires no evidence of repair.
pub fn check(state: &State, changes: &Changes) -> Verdict {
    check_with(state, changes, &Facts::new(&assumed_semantics(state)))
}

/// Returns whether the latest answers satisfy `convergence`.
pub fn has_converged(state: &State, changes: &Changes) -> bool {
    has_converged_with(state, changes, &Facts::new(&assumed_semantics(state)))
}
