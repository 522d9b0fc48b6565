//! Finds the period in which each violation arose, and the faults of that period. No verdict depends on the result.
//!
//! ```text
//! replicas.rs    from the polls of a key's replicas
//! views.rs       from the polls of the nodes' views
//! operations.rs  from the operations of a counterexample
//! counters.rs    from the reads of a counter
//! outages.rs     from the operations that kept failing
//! preload.rs     from the final check of the preloaded keys
//! ```

mod counters;
mod operations;
mod outages;
mod preload;
mod replicas;
mod views;

use std::collections::BTreeSet;

use hearsay_checkers::gossip::CONVERGENCE;
use hearsay_checkers::{Judgement, Verdict};
use hearsay_plan::{PRELOAD, Plan};
use hearsay_workloads::{Expectation, MEMBERSHIP, RESTARTS};

use super::models::forbidden_logs::first_match_time;
use super::models::recovery::{damaged_at, older_difference};
use super::{Findings, Run};
use crate::record::{FaultReport, ProblemKind, SECOND};
use crate::report::{JudgedVerdict, LISTED_MAX, Onset, describe_loss, explains_each_kind};
use crate::schedule::Topic;

/// A fault that begins this soon after a change can still prevent its replication.
const REPLICATION_TIME: u64 = SECOND;

/// A system can do damage this long after a heal, for example when the sides of a partition merge.
const SETTLING_TIME: u64 = 2 * SECOND;

/// An onset whose faults are not known yet.
#[derive(Default)]
struct Located {
    onset: Onset,
    /// The sentence that states the period, unless the explanation has one.
    sentence: Option<String>,
    /// Whether a replica has missed a change. Only then can a later fault be responsible.
    is_missed_change: bool,
    /// The sentence that tells a loss from a lag.
    fate: Option<String>,
}

impl Located {
    fn described(onset: Onset, sentence: String) -> Located {
        Located { onset, sentence: Some(sentence), ..Located::default() }
    }

    fn at(time: u64) -> Located {
        Located { onset: Onset { from: time, to: time, ..Onset::default() }, ..Located::default() }
    }
}

/// Returns the onsets of the violations that have an expectation, and adds them to their explanations.
pub(super) fn locate(run: &Run<'_>, findings: &mut Findings) -> Vec<Onset> {
    let Some(plan) = run.plan else { return Vec::new() };
    let faults = &run.record.outcome.faults;
    let matters =
        |it: &&mut JudgedVerdict| it.verdict.judgement == Judgement::Violated && it.expectation != Expectation::Any;
    let damaged = findings.verdicts.iter().find_map(|judged| damaged_at(&judged.verdict));
    let mut onsets = Vec::new();
    for JudgedVerdict { verdict, .. } in findings.verdicts.iter_mut().filter(matters) {
        let has_rule = findings.rules.iter().any(|rule| rule.model.as_ref() == Some(&verdict.checker));
        for (position, Located { mut onset, sentence, is_missed_change, fate }) in
            of_verdict(run, plan, verdict, has_rule).into_iter().enumerate()
        {
            onset.model.clone_from(&verdict.checker);
            onset.kind = verdict.kinds.get(position).map(|found| found.kind.clone()).unwrap_or_default();
            add_faults(plan, faults, &mut onset, is_missed_change);
            // The polls can show the damage of a fault only after the next one has begun.
            if (onset.key.is_some() && verdict.checker != CONVERGENCE) || older_difference(verdict).is_some() {
                add_healed_fault(faults, &mut onset);
            }
            verdict.explanation.extend(fate);
            // Without a fault, the counterexample has all there is to say. A failed recovery names its own fault.
            if position == 0
                && !faults.is_empty()
                && (damaged_at(verdict).is_none() || older_difference(verdict).is_some() || sentence.is_some())
            {
                let end = if explains_each_kind(verdict) { verdict.kinds.len() } else { usize::MAX };
                let end = end.min(verdict.explanation.len());
                let loss =
                    earlier_loss(plan, faults, &onset).filter(|loss| damaged.is_none_or(|time| loss.from < Some(time)));
                let loss = if has_rule { None } else { loss.map(describe_loss) };
                let sentences = [sentence, Some(onset.describe_faults(faults)), loss];
                verdict.explanation.splice(end..end, sentences.into_iter().flatten());
            }
            onsets.push(onset);
        }
    }

    if findings.problems.iter().any(|problem| problem.kind == ProblemKind::NodeDied) {
        let mut onset = Onset { model: RESTARTS.to_owned(), ..at_end(run).onset };
        add_faults(plan, faults, &mut onset, false);
        onsets.push(onset);
    }
    onsets
}

/// Returns the onsets of the first kinds of a violation. If a rule has examined the verdict, its counterexample stays.
fn of_verdict(run: &Run<'_>, plan: &Plan, verdict: &mut Verdict, has_rule: bool) -> Vec<Located> {
    let located = match verdict.checker.as_str() {
        CONVERGENCE if Topic::from_plan(plan) == Some(Topic::Replicas) => {
            return replicas::locate(run, plan, verdict, has_rule);
        }
        CONVERGENCE if verdict.operations.is_empty() => operations::of_last_changes(run, plan),
        MEMBERSHIP => views::locate(run, plan, verdict),
        PRELOAD => preload::locate(run, plan),
        RESTARTS => Some(at_end(run)),
        _ if let Some(earlier) = before_blamed_fault(run, plan, verdict) => Some(earlier),
        _ if let Some(time) = first_match_time(verdict).or(older_difference(verdict)).or(damaged_at(verdict)) => {
            Some(Located::at(time))
        }
        _ => operations::of_counterexample(run, verdict),
    };
    Vec::from_iter(located)
}

/// Locates the damage of a failed recovery, if it is older than the fault that the verdict blames.
fn before_blamed_fault(run: &Run<'_>, plan: &Plan, verdict: &Verdict) -> Option<Located> {
    let damaged = damaged_at(verdict)?;
    outages::locate(run, verdict, damaged).or_else(|| views::earlier_suspicion(run, plan, verdict, damaged))
}

/// Returns the moment of an exit, which ends its run.
fn at_end(run: &Run<'_>) -> Located {
    let last_operation = run.spans().iter().map(|span| span.time.start).max();
    Located::at(last_operation.or(run.record.outcome.phases.last().map(|phase| phase.to)).unwrap_or(0))
}

/// Selects the faults of an onset. If it has some already, they are the candidates.
fn add_faults(plan: &Plan, faults: &[FaultReport], onset: &mut Onset, is_missed_change: bool) {
    let is_candidate = |fault: &FaultReport| onset.faults.is_empty() || onset.faults.contains(&fault.id);
    let injected = || faults.iter().filter(|fault| fault.from.is_some() && !fault.left_out && is_candidate(fault));
    let has_ended = |fault: &&FaultReport| fault.to.is_some_and(|to| to < onset.from);
    let mut chosen = Vec::from_iter(injected().filter(|fault| fault.from <= Some(onset.to) && !has_ended(fault)));
    if chosen.is_empty() {
        let is_imminent = |from: u64| is_missed_change && (onset.to..onset.to + REPLICATION_TIME).contains(&from);
        chosen.extend(injected().filter(has_ended).max_by_key(|fault| fault.to));
        chosen.extend(injected().filter(|fault| fault.from.is_some_and(is_imminent)).min_by_key(|fault| fault.from));
    }
    if is_missed_change && chosen.len() > LISTED_MAX {
        // A node that is away is seen again only much later, so the faults of the other nodes fill the period.
        let is_early = |fault: &FaultReport| fault.from <= Some(onset.from + REPLICATION_TIME);
        let causes =
            |fault: &&FaultReport| is_early(fault) && onset.node.as_ref().is_some_and(|it| affects(plan, fault, it));
        if chosen.iter().any(causes) {
            chosen.retain(causes);
        }
    }
    if chosen.len() > LISTED_MAX {
        let affects_node = |fault: &FaultReport| onset.node.as_ref().is_some_and(|node| affects(plan, fault, node));
        chosen.sort_by_key(|fault| (!discards_data(plan, fault), !affects_node(fault)));
    }

    onset.faults = Vec::from_iter(chosen.into_iter().map(|fault| fault.id.clone()));
    let planned = plan.faults.iter().filter(|planned| onset.faults.contains(&planned.id));
    let kinds: BTreeSet<&str> = planned.map(|planned| planned.fault.kind()).collect();
    onset.fault_kinds = kinds.into_iter().map(str::to_owned).collect();
}

/// Returns whether a fault discards data by itself, which a crash or a partition does not.
fn discards_data(plan: &Plan, fault: &FaultReport) -> bool {
    let Some(planned) = plan.faults.iter().find(|planned| planned.id == fault.id) else { return false };
    !planned.fault.erased_nodes().is_empty()
        || matches!(planned.fault.kind(), "power-cut" | "failing-disk" | "full-disk")
}

/// Returns whether a fault could keep a change from a node. A fault of the network may do so for any node.
fn affects(plan: &Plan, fault: &FaultReport, node: &str) -> bool {
    let is_on_links = plan.faults.iter().any(|planned| planned.id == fault.id && planned.fault.pairs().is_some());
    is_on_links || fault.nodes.split([' ', '(', ')']).any(|name| name == node)
}

/// Adds the fault that ended just before an onset. It does not count among the kinds, which group similar failures.
fn add_healed_fault(faults: &[FaultReport], onset: &mut Onset) {
    let is_recent = |to: u64| to < onset.from && onset.from <= to + SETTLING_TIME;
    let healed =
        faults.iter().filter(|fault| fault.from.is_some() && !fault.left_out && fault.to.is_some_and(is_recent));
    if let Some(fault) = healed.max_by_key(|fault| fault.to)
        && onset.faults.len() < LISTED_MAX
        && !onset.faults.contains(&fault.id)
    {
        onset.faults.insert(0, fault.id.clone());
    }
}

/// Returns the latest loss of a disk before an onset of `convergence`, if a fault like those of the onset had come before
/// that loss. The onset is that of the first wrong key, so that loss may be what made the fault harmful.
fn earlier_loss<'a>(plan: &Plan, faults: &'a [FaultReport], onset: &Onset) -> Option<&'a FaultReport> {
    let earlier = faults.iter().filter(|it| it.to.is_some_and(|to| to < onset.from) && !onset.faults.contains(&it.id));
    let earlier = Vec::from_iter(earlier.filter_map(|it| {
        let planned = plan.faults.iter().find(|planned| planned.id == it.id)?;
        Some((it, &planned.fault))
    }));
    let (loss, _) = earlier.iter().rfind(|(_, fault)| !fault.erased_nodes().is_empty())?;
    let was_harmless = earlier
        .iter()
        .any(|(it, fault)| it.to < loss.from && onset.fault_kinds.iter().any(|kind| kind == fault.kind()));
    (onset.model == CONVERGENCE && onset.node.is_some() && was_harmless).then_some(loss)
}

/// Formats a time precisely enough to order a change and a poll.
fn moment(nanoseconds: u64) -> String {
    format!("{:.2} s", nanoseconds as f64 / 1e9)
}
