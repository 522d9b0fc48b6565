//! Checks `hints-drained` on the pending work that a subject's nodes have reported.

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_checkers::{Case, CheckOptions, FinalNode, FinalState, Judgement, Kind, Reason, Verdict, judge};
use hearsay_plan::{Plan, members_at_end};

use super::polls;
use crate::judgment::Run;
use crate::record::final_reads_from;
use crate::schedule::{HINTS_DRAINED, may_stop_nodes};

const NO_HINT: &str = "No poll found a hint, so hinted handoff was not tested. Write while a replica is down, and keep it down for longer.";

const MAYBE_DISCARDED: &str = "No hint is left and no node was stopped, but the replicas still differ. The nodes may have \
    discarded their hints instead of delivering them.";

/// Returns the verdict, unless the model or the run is of another kind.
pub(super) fn check(run: &Run<'_>, model: &str) -> Option<Verdict> {
    let plan = run.plan.filter(|plan| model == HINTS_DRAINED && plan.abilities().reports_pending_work)?;
    if plan.lasting_index().is_some() {
        let reason = "The nodes cannot deliver their hints for a node that a lasting fault has taken.";
        return Some(Verdict::new(model).unknown(Reason::NotApplicable, reason));
    }
    if final_reads_from(run.case).is_none() {
        return Some(Verdict::new(model).unknown(Reason::NotObserved, "The run ended before the hints were due."));
    }

    let reports = || run.facts.pending_work.values();
    if reports().all(|it| it.hints_max == 0) {
        let (reason, sentence) = match reports().any(|it| it.hints_left.is_some()) {
            true => (Reason::NothingToJudge, NO_HINT),
            false => (Reason::NotObserved, "No node reported a count with the name `hints` in its pending work."),
        };
        return Some(Verdict::new(model).unknown(reason, sentence));
    }

    let nodes = members_at_end(plan).into_iter().filter(|node| plan.serves_clients(*node)).map(|node| {
        let reports = run.facts.pending_work.get(&node).copied().unwrap_or_default();
        FinalNode {
            node: node.to_string(),
            hints_pending: reports.hints_left,
            hints_kept: Some(reports.hints_max),
            dot_log: None,
            second_exchange: None,
            gossip: None,
        }
    });
    let final_state = Some(FinalState { nodes: nodes.collect(), ..FinalState::default() });
    let verdict = judge(&Case { final_state, ..Case::default() }, &[model], &CheckOptions::default()).ok()?.pop()?;
    if verdict.judgement == Judgement::Holds && lacks_hinted_writes(run, plan) {
        return Some(Verdict::new(model).unknown(Reason::NotObserved, MAYBE_DISCARDED));
    }
    Some(verdict)
}

/// Returns whether the replicas differ at the end, although no fault can have destroyed a hint.
fn lacks_hinted_writes(run: &Run<'_>, plan: &Plan) -> bool {
    if plan.faults.iter().any(|planned| may_stop_nodes(plan, &planned.fault)) {
        return false;
    }
    let convergence = polls::check(run, CONVERGENCE, run.semantics());
    convergence.is_some_and(|verdict| verdict.has(Kind::ReplicasDiffer))
}
