//! The rules about the keys of a scenario that a promise cannot judge. A command changes keys without
//! an operation, and a step can use a level that a promise does not cover.

use std::collections::BTreeSet;

use hearsay_checkers::{Judgement, OpIndex, Outcome, Reason, Verdict};
use hearsay_plan::steps::{Task, is_read};

use super::cleared;
use super::parts::{check_again, record_before, record_without, verdict_in};
use crate::judgment::Run;
use crate::judgment::models::is_of_clients;
use crate::record::{Observation, RunRecord, StepStatus, is_write};

/// Checks a violated promise again without the keys and the reads that it does not cover.
pub(super) fn uncovered_steps(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let model = verdict.checker.as_str();
    let plan = run.plan?;
    // A model that a check of a stored run names is a question about the entire history, and not a promise.
    if verdict.judgement != Judgement::Violated || !run.is_entire {
        return None;
    }
    let exemption = plan.exemptions.get(model)?;

    let mut reads = BTreeSet::new();
    for (step, report) in plan.steps.iter().zip(&run.facts.steps) {
        let Some((read, from)) = step.operation().zip(report.from) else { continue };
        if is_read(&read.verb, &read.action) && read.level.as_ref().is_some_and(|it| exemption.read_levels.contains(it))
        {
            let time = from..=report.to.unwrap_or(u64::MAX);
            let key = read.action.key();
            let attempts = run.spans().iter().filter(|span| {
                let is_during_step = time.contains(&span.time.start) && time.contains(&span.time.end);
                is_during_step && span.is_ok() && !is_write(plan, span) && (key.is_empty() || span.key == Some(key))
            });
            reads.extend(attempts.map(|span| span.index));
        }
    }

    let keys = BTreeSet::from_iter(exemption.keys.iter().map(String::as_str));
    let mut revised = verdict_in(run, without_keys(run, &keys, reads)?, model, run.options(model))?;
    let levels = exemption.read_levels.iter().map(|level| format!("the reads at the level {level}"));
    let parts = Vec::from_iter(keys.iter().map(|key| format!("the key {key}")).chain(levels));
    revised.assumptions.push(format!("The promise does not cover {}.", parts.join(", ")));
    Some(revised)
}

/// Withdraws a violation that needs a key whose result the scenario states after a command. The history lacks the
/// changes of the command, and the scenario says that the result is correct.
pub(super) fn changed_by_command(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    if verdict.judgement != Judgement::Violated || verdict.liveness || !is_of_clients(run, verdict) {
        return None;
    }
    let steps = run.plan?.steps.iter().zip(&run.facts.steps);
    let mut later = steps.skip_while(|(step, _)| !matches!(&step.task, Task::Command(it) if !it.is_check));
    let (_, command) = later.next()?;
    let began = command.from?;
    let done = later.filter(|(_, report)| report.status == StepStatus::Done);
    let stated = done.filter_map(|(step, _)| step.operation()).filter(|operation| operation.returns.is_some());
    let keys = BTreeSet::from_iter(stated.map(|operation| operation.action.key()));

    // A transaction has no single key.
    let model = verdict.checker.as_str();
    let remains = |record| check_again(run, record, model, run.options(model)).is_some();
    let has_later_operations = run.spans().iter().any(|span| span.time.start >= began);
    if !has_later_operations || (!keys.contains("") && without_keys(run, &keys, BTreeSet::new()).is_none_or(remains)) {
        return None;
    }
    if remains(record_before(run, began)) {
        return None;
    }

    let sentence = format!(
        "{} may have changed a key whose result the scenario states, and the history lacks that change. Give the \
         command its own keys, or expect `{model}: any`.",
        command.title()
    );
    let revised = Verdict { explanation: verdict.explanation.clone(), ..cleared(verdict) };
    Some(revised.unknown(Reason::NotObserved, sentence))
}

/// Returns the record without the operations and the polled values of some keys, and without some further `operations`.
/// Returns `None` if it has none of them.
fn without_keys(run: &Run<'_>, keys: &BTreeSet<&str>, mut operations: BTreeSet<OpIndex>) -> Option<RunRecord<'static>> {
    let is_omitted = |key: Option<&str>| key.is_some_and(|key| keys.contains(key));
    let spans = run.spans().iter().filter(|span| is_omitted(span.key) && span.outcome != Outcome::Fail);
    operations.extend(spans.map(|span| span.index));
    if operations.is_empty() {
        return None;
    }

    let mut record = record_without(run, u64::MAX, &operations)?;
    for observation in &mut record.records.to_mut().observations {
        if let Observation::Answer { added, removed, .. } = observation {
            added.retain(|item| !is_omitted(item.key()));
            removed.retain(|item| !is_omitted(item.key()));
        }
    }
    Some(record)
}
