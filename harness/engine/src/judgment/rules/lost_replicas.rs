//! Withdraws the failures that the stale replica of a lost node can explain.
//!
//! After a partial partition that is never healed, a lost node may still answer some of the remaining nodes. Its replica
//! need not converge, and a correct system that reads from one replica may choose it for a final read. Hearsay kills its
//! own lost nodes before those reads. A subject's node keeps running, because it may be the leader.

use std::collections::BTreeSet;

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_checkers::internal::READ_DIFFERS;
use hearsay_checkers::{Case, EventType, Judgement, Reason, Verdict, judge, lost_writes};
use hearsay_core::NodeId;
use hearsay_plan::internal::PRELOAD;
use hearsay_support::internal::{SortedMap, SortedSet};

use super::final_reads::{checks_commits, only_lacks_data, require_every_node};
use crate::judgment::Run;
use crate::record::{Span, final_reads_from};
use crate::schedule::list;

pub(super) fn stale_lost_replica(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let neighbors = &run.facts.recovery.as_ref()?.neighbors_of_lost;
    let lacks_data = verdict.judgement == Judgement::Violated && only_lacks_data(run.plan, verdict);
    if neighbors.is_empty() || !lacks_data || run.plan_with_clients()?.abilities().lists_entries {
        return None;
    }

    let names = SortedSet::from_iter(neighbors.iter().map(NodeId::to_string));
    let is_neighbor = |node: Option<&str>| node.is_some_and(|node| names.iter().any(|name| name == node));
    let is_proven = match verdict.checker.as_str() {
        PRELOAD => proves_preload_defect(run, verdict, neighbors),
        CONVERGENCE => {
            let is_cited = |read: &Span<'_>| verdict.operations.contains(&read.index);
            verdict.kinds.iter().any(|found| found.kind != READ_DIFFERS)
                || run.spans().iter().any(|read| is_cited(read) && !is_neighbor(read.node))
        }
        model => is_missing_at_other_nodes(run, model, &is_neighbor),
    };
    let reason = format!(
        "The final reads through {} may have come from a lost node, whose replica need not converge. Cut that node \
         off from all others, or let the system read from a quorum. The reads showed this:",
        list(neighbors.iter())
    );
    let mut withdrawn = (!is_proven).then(|| super::cleared(verdict).unknown(Reason::Ambiguous, reason))?;
    withdrawn.explanation.extend(verdict.explanation.iter().cloned());
    Some(withdrawn)
}

fn proves_preload_defect(run: &Run<'_>, verdict: &Verdict, neighbors: &BTreeSet<NodeId>) -> bool {
    let check = run.facts.preload.as_ref().and_then(|facts| facts.check.as_ref());
    check.is_none_or(|check| {
        let mut nodes = check.findings.values().flat_map(|findings| findings.counts.keys());
        check.is_local || !verdict.liveness || nodes.any(|node| !neighbors.contains(&NodeId(*node)))
    })
}

/// Returns whether a model is also violated without the final reads through the neighbors.
fn is_missing_at_other_nodes(run: &Run<'_>, model: &str, is_neighbor: &dyn Fn(Option<&str>) -> bool) -> bool {
    let (Some(from), Some(recording)) = (final_reads_from(run.case), &run.case.recording) else { return true };
    let reads = run.spans().iter().filter(|read| read.time.start >= from && read.is_ok());
    let (doubtful, reliable): (Vec<_>, Vec<_>) = reads.partition(|read| is_neighbor(read.node));
    let read_keys = SortedSet::from_iter(reliable.iter().map(|read| read.key));
    // A checker would mistake an earlier read of a key for its final read.
    if doubtful.iter().any(|read| !read_keys.contains(&read.key)) {
        return false;
    }

    let mut recording = recording.clone();
    let mut is_doubtful: SortedMap<String, bool> = SortedMap::new();
    recording.records.retain(|record| {
        let is_doubtful = is_doubtful.entry(record.process.to_string()).or_default();
        if record.kind == EventType::Invoke {
            *is_doubtful = record.time >= Some(from) && is_neighbor(record.node.as_deref());
        }
        !*is_doubtful
    });
    let case = Case { recording: Some(recording), phases: run.case.phases.clone(), ..Case::default() };

    let is_violated = |it: &Verdict| it.judgement == Judgement::Violated || require_every_node(&case, it).is_some();
    (run.plan.is_some_and(checks_commits) && lost_writes(&case).is_some())
        || judge(&case, &[model], &run.options(model)).is_ok_and(|verdicts| verdicts.iter().any(is_violated))
}
