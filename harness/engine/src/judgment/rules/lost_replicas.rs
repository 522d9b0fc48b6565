//! Withdraws the failures that the stale replica of a lost node can explain.
//!
//! After a partial partition that is never healed, a lost node may still answer some of the remaining nodes, which are
//! its *neighbors*. Its replica need not converge, and a correct system that reads from one replica may choose it for a
//! final read. Hearsay kills its own lost nodes before those reads. A subject's node keeps running, because it may be
//! the leader. A half-connected node that still serves is judged. It counts as lost here only if the placement of the
//! keys is unknown, because it may then be cut off from all other replicas of a key.
//!
//! A violation remains if a node returns a result that no neighbor has returned. It also remains if all nodes lack a
//! write that the lost node must have.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_checkers::record::{Datum, RecordedOperation};
use hearsay_checkers::{Case, EventType, Judgement, Kind, Reason, Verdict, judge, lost_writes};
use hearsay_core::NodeId;
use hearsay_plan::{PRELOAD, Preload};
use hearsay_support::NS_PER_MS;

use super::final_reads::{checks_commits, only_lacks_data, require_every_node};
use crate::facts::{Defect, Findings, RecoveryFacts};
use crate::judgment::Run;
use crate::judgment::models::polls;
use crate::record::{final_reads_from, spans};
use crate::schedule::list;

const ADVICE: &str = "Cut that node off from all others, or let the system read from a quorum.";

pub(super) fn stale_lost_replica(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let facts = run.facts.recovery.as_ref()?;
    let neighbors = &facts.neighbors_of_lost;
    let is_polled =
        verdict.checker == CONVERGENCE && verdict.kinds.iter().any(|found| !found.is(Kind::FinalReadDiffers));
    if verdict.judgement != Judgement::Violated || !only_lacks_data(run.plan, verdict) || is_polled {
        return None;
    }

    // The user's programs do not know which nodes are lost, and their history need not name the nodes.
    if run.written_history().is_some() && verdict.checker != PRELOAD {
        let nodes = neighbors | &facts.lost_servers;
        let advice = "End the run with a crash instead of a partition, or let the programs read from a quorum.";
        return (!nodes.is_empty()).then(|| withdraw(verdict, &nodes, advice));
    }
    if neighbors.is_empty() || run.plan?.abilities().lists_entries {
        return None;
    }

    if verdict.checker == PRELOAD {
        return (!proves_preload_defect(run, verdict, neighbors)).then(|| withdraw(verdict, neighbors, ADVICE));
    }

    let from = final_reads_from(run.case)?;
    // A dequeue changes the data, so a stale replica cannot answer it, and the check cannot omit it.
    if run.spans().iter().any(|span| span.time.start >= from && matches!(span.f, "dequeue" | "drain")) {
        return None;
    }

    let prove = |case: Case| Some((find_violation(run, &case, &verdict.checker)?, case));
    let proof = without_doubtful_reads(run.case, from, neighbors, Agreement::Doubted).and_then(prove).or_else(|| {
        // `convergence` compares the reads with the polls, so it cannot disregard the late writes.
        let case = without_doubtful_reads(run.case, from, neighbors, Agreement::Trusted);
        if verdict.checker == CONVERGENCE {
            return None;
        }
        prove(without_late_writes(case?, from, facts, spread_until(run)?)?)
    });
    let Some((proof, case)) = proof else { return Some(withdraw(verdict, neighbors, ADVICE)) };

    let reliable = BTreeSet::from_iter(spans(&case).iter().filter(|span| span.is_ok()).map(|span| span.index));
    let cites_doubt = verdict.operations.iter().any(|index| !reliable.contains(index));
    cites_doubt.then(|| Verdict { explanation: proof.explanation, operations: proof.operations, ..verdict.clone() })
}

fn withdraw(verdict: &Verdict, readers: &BTreeSet<NodeId>, advice: &str) -> Verdict {
    let reason = format!(
        "The final reads through {} may have come from a lost node or another replica that is cut off, and need \
         not converge. {advice} The reads showed this:",
        list(readers.iter())
    );
    let mut withdrawn = super::cleared(verdict).unknown(Reason::Ambiguous, reason);
    withdrawn.explanation.extend(verdict.explanation.iter().cloned());
    withdrawn
}

fn proves_preload_defect(run: &Run<'_>, verdict: &Verdict, neighbors: &BTreeSet<NodeId>) -> bool {
    let check = run.facts.preload.as_ref().and_then(|facts| facts.check.as_ref());
    check.is_none_or(|check| {
        let spares_neighbors = |found: &Findings| found.counts.keys().all(|node| !neighbors.contains(&NodeId(*node)));
        // Every node returned preloaded keys before the first fault, but the lost node can have missed a later change.
        let lacks_change = [Defect::Stale, Defect::Resurrected].iter().any(|it| check.findings.contains_key(it));
        let is_strict = run.plan.is_some_and(|plan| Preload::is_strict(&plan.expect));
        let is_loss = !verdict.liveness && (is_strict || !lacks_change);
        check.is_local || is_loss || check.findings.values().any(spares_neighbors)
    })
}

/// Returns the time before which every write had `converge_within` without a fault to reach all replicas.
fn spread_until(run: &Run<'_>) -> Option<u64> {
    let limit = run.plan?.phases.converge_within_ms * NS_PER_MS;
    let mut faults = Vec::from_iter(&run.case.faults);
    faults.sort_by_key(|fault| fault.from);

    let mut calm_since = 0;
    let mut until = 0;
    for fault in faults {
        let calm = calm_since.min(fault.from)..fault.from;
        let latest = calm.end.saturating_sub(limit + run.records.delays.lost(calm.clone()));
        if latest > calm.start {
            until = latest;
        }
        calm_since = calm_since.max(fault.to);
    }
    Some(until)
}

/// Checks a model on a part of the run's history, with the rules that add failures.
fn find_violation(run: &Run<'_>, case: &Case, model: &str) -> Option<Verdict> {
    let verdict = polls::check_case(run, case, model, run.semantics());
    let verdict = verdict.or_else(|| judge(case, &[model], &run.options(model)).ok()?.pop())?;
    if verdict.judgement == Judgement::Violated {
        return Some(verdict);
    }
    require_every_node(case, &verdict).or_else(|| run.plan.is_some_and(checks_commits).then(|| lost_writes(case))?)
}

/// Makes the writes indeterminate that a lost node can have missed.
fn without_late_writes(mut case: Case, from: u64, facts: &RecoveryFacts, spread_until: u64) -> Option<Case> {
    let recording = case.recording.as_mut()?;
    let operations = recording.operations().ok()?.all;
    let (reads, earlier): (Vec<_>, Vec<_>) = operations.iter().partition(|it| it.invoked_at() >= Some(from));
    let reads = BTreeSet::from_iter(reads.into_iter().map(request_of));
    let lost = BTreeSet::from_iter(facts.lost.iter().map(NodeId::to_string));

    let late = earlier.into_iter().filter(|write| {
        // A single lost node has the writes that it acknowledged.
        let is_own = lost.len() == 1 && write.invocation.node.as_deref().is_some_and(|node| lost.contains(node));
        let is_late = write.is_ok() && write.ended_at() >= Some(spread_until);
        is_late && !is_own && !reads.contains(&request_of(write))
    });
    let late = BTreeSet::from_iter(late.filter_map(|write| Some(write.completion?.index)));
    for it in recording.records.iter_mut().filter(|record| late.contains(&record.index)) {
        it.kind = EventType::Info;
    }
    Some(case)
}

fn request_of<'r>(operation: &RecordedOperation<'r>) -> (&'r str, Option<&'r Datum>, &'r Datum) {
    (operation.f(), operation.key(), operation.argument())
}

/// The treatment of a result that all nodes return. They may all have forwarded their reads to a lost node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Agreement {
    Doubted,
    Trusted,
}

/// Returns the case without the reads that a lost node can explain, or `None` if no final read would remain.
fn without_doubtful_reads(case: &Case, from: u64, neighbors: &BTreeSet<NodeId>, agreement: Agreement) -> Option<Case> {
    let neighbors = BTreeSet::from_iter(neighbors.iter().map(NodeId::to_string));
    let mut reliable = case.clone();
    if let Some((recording, copy)) = case.recording.as_ref().zip(reliable.recording.as_mut()) {
        let operations = recording.operations().ok()?.all;
        let attempts = operations.iter().map(|it| Attempt {
            request: request_of(it),
            node: it.invocation.node.as_deref().unwrap_or_default(),
            is_final: it.invoked_at() >= Some(from),
            result: it.result(),
        });
        let doubts = find_doubts(&Vec::from_iter(attempts), &neighbors, agreement)?;
        let doubtful = operations.iter().zip(doubts).filter(|(_, is_doubtful)| *is_doubtful);
        let records = doubtful.flat_map(|(read, _)| [Some(read.invocation), read.completion]).flatten();
        let removed = BTreeSet::from_iter(records.map(|record| record.index));
        copy.records.retain(|record| !removed.contains(&record.index));
    } else {
        let attempts = case.history.operations.iter().map(|it| Attempt {
            request: (it.f.as_str(), &it.key),
            node: it.node.as_deref().unwrap_or_default(),
            is_final: it.invoked >= from,
            result: it.acknowledged().map(|_| (it.value, &it.siblings)),
        });
        let mut doubts = find_doubts(&Vec::from_iter(attempts), &neighbors, agreement)?.into_iter();
        reliable.history.operations.retain(|_| doubts.next() != Some(true));
    }
    Some(reliable)
}

/// An operation in either form of a history.
struct Attempt<'a, Q, R> {
    /// The function and its arguments, which all final reads of a key share.
    request: Q,
    node: &'a str,
    is_final: bool,
    /// The result, if the operation succeeded.
    result: Option<R>,
}

/// Returns whether each operation is doubtful, or `None` if all final reads are.
///
/// Any node may forward a read to a neighbor, so a node is doubtful if its last result equals a result of a neighbor.
fn find_doubts<Q: Ord, R: Ord>(
    attempts: &[Attempt<'_, Q, R>],
    neighbors: &BTreeSet<String>,
    agreement: Agreement,
) -> Option<Vec<bool>> {
    let mut last_results: BTreeMap<&Q, BTreeMap<&str, &R>> = BTreeMap::new();
    let mut of_neighbors = BTreeSet::new();
    for read in attempts.iter().filter(|attempt| attempt.is_final) {
        let Some(result) = &read.result else { continue };
        last_results.entry(&read.request).or_default().insert(read.node, result);
        of_neighbors.extend(neighbors.contains(read.node).then_some((&read.request, result)));
    }

    let reliable_nodes = BTreeMap::from_iter(last_results.iter().map(|(request, results)| {
        let agree = agreement == Agreement::Trusted && results.values().min() == results.values().max();
        let candidates = results.iter().filter(|(node, _)| !neighbors.contains(**node));
        let reliable = candidates.filter(|(_, result)| agree || !of_neighbors.contains(&(*request, **result)));
        (*request, Vec::from_iter(reliable.map(|(node, _)| *node)))
    }));
    // A checker would mistake an earlier read for the final read of a key that has none.
    let is_doubtful = |attempt: &Attempt<'_, Q, R>| {
        let nodes = reliable_nodes.get(&&attempt.request);
        nodes.is_some_and(|nodes| nodes.is_empty() || (attempt.is_final && !nodes.contains(&attempt.node)))
    };
    reliable_nodes.values().any(|nodes| !nodes.is_empty()).then(|| attempts.iter().map(is_doubtful).collect())
}
