//! Finds the promises of a subject that the steps of a scenario test, and the parts that each promise does not cover.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_faults::reading::{Fields, Mistake, Reader};
use hearsay_workloads::{Expectation, Level, WorkloadSpec};

use super::promises;
use crate::Subject;
use crate::preload::PRELOAD;
use crate::script::{Exemption, Exemptions, Operation, STEPS, Step, Task, starts_workload, verbs};
use crate::subject::Direction;

/// The replicas must agree in the end, whatever the levels of the operations.
const AT_EVERY_LEVEL: [&str; 2] = ["convergence", "eventual"];

/// The default expectations of a scenario on a subject.
#[derive(Default)]
pub(super) struct Promised {
    pub(super) expect: BTreeMap<String, Expectation>,
    pub(super) exemptions: Exemptions,
}

/// Returns the promises that `named` does not change, without those that cover no operation of the scenario.
pub(super) fn scenario_promises(
    fields: &Fields<'_>,
    steps: &[Step],
    workload: &WorkloadSpec,
    subject: &Subject,
    named: &BTreeMap<String, Expectation>,
    reader: &mut Reader,
) -> Option<Promised> {
    let operations = Vec::from_iter(steps.iter().filter_map(Step::operation));
    let has_programs = workload.command().is_some_and(|spec| spec.programs().next().is_some());
    let has_load = starts_workload(steps) || has_programs;
    if operations.is_empty() && !has_load {
        return Some(Promised::default());
    }

    // The history has the first values of preloaded keys, and the writes of the workload.
    let has_commands = steps.iter().any(|step| matches!(&step.task, Task::Command(command) if !command.is_check));
    let mut of_commands = BTreeSet::new();
    if has_commands {
        of_commands = unwritten_keys(&operations);
        of_commands.retain(|key| !is_written_elsewhere(key, fields, has_load));
    }

    let mut promised = Promised::default();
    for (model, mut expectation) in promises(fields, workload, subject, true, reader)? {
        if named.contains_key(&model) {
            continue;
        }
        let mut exemption =
            Exemption { keys: of_commands.iter().map(|key| (*key).to_owned()).collect(), ..Exemption::default() };
        let is_exempt = |exemption: &Exemption, operation: &Operation| exemption.keys.contains(operation.action.key());
        if !has_load && operations.iter().all(|operation| is_exempt(&exemption, operation)) {
            continue;
        }

        let must_hold = expectation == Expectation::Holds;
        for weaker in operations.iter().filter(|it| must_hold && !is_covered(it, &model, workload, subject)) {
            if is_read(weaker) {
                exemption.read_levels.extend(weaker.level.clone());
            } else {
                exemption.keys.insert(weaker.action.key().to_owned());
            }
        }
        // A transaction has no single key.
        let covers_nothing = !has_load && operations.iter().all(|operation| is_exempt(&exemption, operation));
        if exemption.keys.contains("") && !covers_nothing {
            let message = format!("the promise `{model}` does not cover the level of every transaction");
            let help = format!("add `{model}: holds` or `{model}: any` to `expect`");
            reader.note(Mistake::new(fields.get(STEPS)?.place, message).help(help));
            return None;
        }

        if covers_nothing {
            expectation = Expectation::Any;
        } else if exemption != Exemption::default() {
            promised.exemptions.insert(model.clone(), exemption);
        }
        promised.expect.insert(model, expectation);
    }
    Some(promised)
}

fn is_read(operation: &Operation) -> bool {
    verbs::is_read(&operation.verb, &operation.action)
}

/// Returns the keys that the steps read but never change.
fn unwritten_keys<'a>(operations: &[&'a Operation]) -> BTreeSet<&'a str> {
    let mut keys = BTreeSet::from_iter(operations.iter().map(|operation| operation.action.key()));
    for change in operations.iter().filter(|operation| !is_read(operation)) {
        keys.remove(change.action.key());
    }
    keys
}

/// Returns whether a key can be a key of the background workload or of the preload. A transaction has an empty key.
fn is_written_elsewhere(key: &str, fields: &Fields<'_>, has_load: bool) -> bool {
    let is_generated = key.is_empty() || key.strip_prefix('k').is_some_and(|number| number.parse::<u64>().is_ok());
    (has_load && is_generated) || (fields.get(PRELOAD).is_some() && crate::Preload::index_of(key.as_bytes()).is_some())
}

/// Returns whether the subject promises a model at the level of an operation.
fn is_covered(operation: &Operation, model: &str, workload: &WorkloadSpec, subject: &Subject) -> bool {
    let Some(name) = &operation.level else { return true };
    if AT_EVERY_LEVEL.contains(&model) {
        return true;
    }
    let direction = if is_read(operation) { Direction::Read } else { Direction::Write };
    if !subject.levels.names(direction).is_empty() {
        let mut at_level = subject.clone();
        at_level.levels.select(direction, name.clone());
        return at_level.promised_checkers(workload.name()).get(model) != Some(&false);
    }

    let usual = if is_read(operation) { workload.read_level() } else { workload.write_level() };
    name.parse()
        .is_ok_and(|level| level == Level::All || level == usual || (level, usual) == (Level::Quorum, Level::One))
}
