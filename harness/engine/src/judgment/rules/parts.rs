//! Checks a model again on a part of a run.

use std::borrow::Cow;
use std::collections::BTreeSet;

use hearsay_checkers::{Case, CheckOptions, EventType, Judgement, Needs, OpIndex, Operation, Outcome, Verdict};
use hearsay_plan::Measure;
use hearsay_workloads::Expectation;

use super::Rule;
use crate::judgment::models::limits::{Measurement, measurements};
use crate::judgment::models::{check_all, properties};
use crate::judgment::{Findings, Run};
use crate::record::{Facts, REACTION_MAX, RunRecord, TIMER_MIN};
use crate::schedule::final_reads::PHASE;

/// Returns the record that the run would have left if it had crashed at `end`.
pub(super) fn record_before(run: &Run<'_>, end: u64) -> RunRecord<'static> {
    let mut case = run.case.clone();
    let mut records = run.records.clone();
    records.facts = records.facts.map(|facts| Facts { steps: facts.steps, ..Facts::default() });
    if end < u64::MAX {
        case.history.operations.retain(|operation| operation.invoked < end);
        for open in case.history.operations.iter_mut().filter(|operation| operation.completed >= Some(end)) {
            *open = Operation { completed: None, outcome: Outcome::Info, error: None, ..open.clone() };
        }
        if let Some(it) = &mut case.recording {
            it.records.retain(|record| record.time < Some(end));
        }
        case.final_state = None;
        records.observations.retain(|observation| observation.time() < end);

        // The success rate of a part of a phase says nothing, and an open operation has not failed.
        let first_open = run.spans().iter().find(|span| span.time.end >= end).map_or(end, |span| span.time.start);
        case.phases.retain(|phase| phase.from <= end && phase.name != PHASE);
        for phase in &mut case.phases {
            phase.to = if phase.to <= end { phase.to.min(first_open).max(phase.from) } else { phase.from };
        }
    }
    RunRecord { case: Some(Cow::Owned(case)), records: Cow::Owned(records), ..RunRecord::default() }
}

/// Returns a record before `end` in which some operations have failed.
pub(super) fn record_without(run: &Run<'_>, end: u64, omitted: &BTreeSet<OpIndex>) -> Option<RunRecord<'static>> {
    let mut record = record_before(run, end);
    let Case { history, recording, .. } = record.case.as_mut()?.to_mut();
    history.operations.retain(|operation| !omitted.contains(&operation.index));
    if let Some(recording) = recording {
        let operations = recording.operations().ok()?.all.into_iter().filter(|it| omitted.contains(&it.index()));
        for position in Vec::from_iter(operations.filter_map(|operation| operation.ended)) {
            recording.records[position as usize].kind = EventType::Fail;
        }
    }
    Some(record)
}

/// Returns the verdict on the limits if a counter had exceeded its maximum before the first delay or incident, or if a
/// measure did before `end` and by more than the delays explain. No delay explains memory.
pub(super) fn early_excess(run: &Run<'_>, verdict: &Verdict, end: u64) -> Option<Verdict> {
    let is_exceeded = |name: &String, max: u64| {
        let Some(measure) = Measure::named(name) else { return run.records.early_counts.get(name) > Some(&max) };
        measurements(run, measure).into_iter().any(|Measurement { level, .. }| {
            let lost = run.records.delays.lost(level.time.start.saturating_sub(REACTION_MAX)..level.time.end);
            level.value > max && level.time.end <= end && (lost < TIMER_MIN || measure == Measure::Memory)
        })
    };
    run.plan?.limits.iter().any(|(name, (_, max))| is_exceeded(name, *max)).then(|| verdict.clone())
}

/// Returns the violation of a model in another record of the run, if it stands under the rules about single models.
pub(super) fn check_again(run: &Run<'_>, record: RunRecord<'_>, model: &str, options: CheckOptions) -> Option<Verdict> {
    let verdict = verdict_in(run, record, model, options)?;
    (verdict.judgement == Judgement::Violated && properties(model).needs != Needs::Records).then_some(verdict)
}

/// Returns the verdict of a model in another record of the run, after the rules about single models.
pub(super) fn verdict_in(run: &Run<'_>, record: RunRecord<'_>, model: &str, options: CheckOptions) -> Option<Verdict> {
    let expect = [(model.to_owned(), Expectation::Holds)].into();
    let part = Run::new(run.plan, &record).with_options(&expect, Some(&|_| options.clone()));
    let mut findings = Findings::new(&part, check_all(&part, &expect), &[]);
    super::apply(&part, &mut findings, Rule::revises_models);
    Some(findings.verdicts.pop()?.verdict)
}
