//! Withdraws the failures that the stale replica of a lost node can explain.
//!
//! After a partial partition that is never healed, a lost node may still answer some of the remaining nodes, which are
//! its *neighbors*. Its replica need not converge, and a correct system that reads from one replica may choose it for a
//! final read. Hearsay kills its own lost nodes before those reads. A subject's node keeps running, because it may be
//! the leader.

use std::collections::BTreeSet;

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_checkers::internal::READ_DIFFERS;
use hearsay_checkers::{Case, Judgement, Reason, Verdict, judge, lost_writes};
use hearsay_core::NodeId;
use hearsay_plan::internal::PRELOAD;
use hearsay_support::internal::{SortedMap, SortedSet};

use super::final_reads::{checks_commits, only_lacks_data, require_every_node};
use crate::facts::Findings;
use crate::judgment::Run;
use crate::judgment::models::polls;
use crate::record::final_reads_from;
use crate::schedule::list;

const ADVICE: &str = "Cut that node off from all others, or let the system read from a quorum.";

pub(super) fn stale_lost_replica(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let facts = run.facts.recovery.as_ref()?;
    let neighbors = &facts.neighbors_of_lost;
    let is_polled = verdict.checker == CONVERGENCE && verdict.kinds.iter().any(|found| found.kind != READ_DIFFERS);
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

    match without_doubtful_reads(run.case, final_reads_from(run.case)?, neighbors) {
        Some(case) if verdict.checker == CONVERGENCE => {
            let proof = polls::check_case(run, &case, CONVERGENCE, run.semantics());
            let proof = proof.filter(|proof| proof.judgement == Judgement::Violated);
            // The first verdict may cite a doubtful read.
            let proof = proof.map(|proof| Verdict { evidence: verdict.evidence.clone(), ..proof });
            Some(proof.unwrap_or_else(|| withdraw(verdict, neighbors, ADVICE)))
        }
        Some(case) if lacks_data(run, &case, &verdict.checker) => None,
        _ => Some(withdraw(verdict, neighbors, ADVICE)),
    }
}

fn withdraw(verdict: &Verdict, readers: &BTreeSet<NodeId>, advice: &str) -> Verdict {
    let reason = format!(
        "The final reads through {} may have come from a lost node, whose replica need not converge. {advice} The \
         reads showed this:",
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
        check.is_local || !verdict.liveness || check.findings.values().any(spares_neighbors)
    })
}

fn lacks_data(run: &Run<'_>, case: &Case, model: &str) -> bool {
    let is_violated = |it: &Verdict| it.judgement == Judgement::Violated || require_every_node(case, it).is_some();
    (run.plan.is_some_and(checks_commits) && lost_writes(case).is_some())
        || judge(case, &[model], &run.options(model)).is_ok_and(|verdicts| verdicts.iter().any(is_violated))
}

/// Returns the case without the reads that a lost node can explain, or `None` if no final read would remain.
fn without_doubtful_reads(case: &Case, from: u64, neighbors: &BTreeSet<NodeId>) -> Option<Case> {
    let neighbors = SortedSet::from_iter(neighbors.iter().map(NodeId::to_string));
    let mut reliable = case.clone();
    if let Some((recording, copy)) = case.recording.as_ref().zip(reliable.recording.as_mut()) {
        let operations = recording.operations().ok()?.all;
        let attempts = operations.iter().map(|it| Attempt {
            request: (it.f(), it.key(), it.argument()),
            node: it.invocation.node.as_deref().unwrap_or_default(),
            is_final: it.invoked_at() >= Some(from),
            result: it.result(),
        });
        let doubts = find_doubts(&Vec::from_iter(attempts), &neighbors)?;
        let doubtful = operations.iter().zip(doubts).filter(|(_, is_doubtful)| *is_doubtful);
        let records = doubtful.flat_map(|(read, _)| [Some(read.invocation), read.completion]).flatten();
        let removed = SortedSet::from_iter(records.map(|record| record.index));
        copy.records.retain(|record| !removed.contains(&record.index));
    } else {
        let attempts = case.history.operations.iter().map(|it| Attempt {
            request: (it.f.as_str(), &it.key),
            node: it.node.as_deref().unwrap_or_default(),
            is_final: it.invoked >= from,
            // The field `error` of a successful read holds its siblings.
            result: it.acknowledged().map(|_| (it.value, &it.error)),
        });
        let mut doubts = find_doubts(&Vec::from_iter(attempts), &neighbors)?.into_iter();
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
/// However, if all nodes agree, no client can read the missing data, and only the neighbors are doubtful.
fn find_doubts<Q: Ord, R: Ord>(attempts: &[Attempt<'_, Q, R>], neighbors: &SortedSet<String>) -> Option<Vec<bool>> {
    let mut last_results: SortedMap<&Q, SortedMap<&str, &R>> = SortedMap::new();
    let mut of_neighbors = SortedSet::new();
    for read in attempts.iter().filter(|attempt| attempt.is_final) {
        let Some(result) = &read.result else { continue };
        last_results.entry(&read.request).or_default().insert(read.node, result);
        of_neighbors.extend(neighbors.contains(read.node).then_some((&read.request, result)));
    }

    let reliable_nodes = SortedMap::from_iter(last_results.iter().map(|(request, results)| {
        let agree = results.values().min() == results.values().max();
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
