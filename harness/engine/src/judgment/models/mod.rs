//! Finds the verdict of each model of a run. The registry of the checkers has the models of histories, and
//! [`RUN_MODELS`] has the others.

pub(crate) mod assertions;
pub(crate) mod forbidden_logs;
mod hints;
mod history;
pub(crate) mod limits;
pub(crate) mod polls;
pub(crate) mod preload;
pub(crate) mod programs;
pub(crate) mod recovery;
pub(crate) mod repairs;
pub(crate) mod steps;

use hearsay_checkers::{Needs, OrderOfWrites, Properties, Reason, Semantics, Timing, UnknownChecker, Verdict, find};
use hearsay_plan::steps::STEPS;
use hearsay_plan::{FORBIDDEN_LOGS, PRELOAD, Plan};
use hearsay_workloads::{ASSERTIONS, COMMAND, Expectation, LIMITS, MEMBERSHIP, MODEL_PROGRAM, RECOVERY, RESTARTS};

use super::{Expectations, Run};
use crate::record::{ProblemKind, Records, RunRecord};
use crate::report::JudgedVerdict;
use crate::schedule::Topic;

pub(crate) use history::{OPPORTUNITIES_PREFIX, add_counts, check_history, is_vacuous, lacks_opportunity};

/// A model that only a run can check.
struct RunModel {
    name: &'static str,
    properties: Properties,
    /// Returns the verdict, or `None` if the run lacks the evidence.
    check: fn(&Run<'_>) -> Option<Verdict>,
}

const OF_RECORDS: Properties = Properties { needs: Needs::Records, checks_values: false, ..Properties::DEFAULT };
const OF_EVENTS: Properties = Properties { timing: Timing::Event, ..OF_RECORDS };

/// Reports list the models of records last, in this order.
const RUN_MODELS: [RunModel; 10] = [
    RunModel { name: COMMAND, properties: Properties { needs: Needs::History, ..OF_RECORDS }, check: programs::check },
    RunModel { name: MEMBERSHIP, properties: polls::MEMBERSHIP_PROPERTIES, check: |_| None },
    RunModel { name: MODEL_PROGRAM, properties: Properties::DEFAULT, check: |_| None },
    RunModel {
        name: PRELOAD,
        properties: preload::PROPERTIES,
        check: |run| Some(preload::check(run.facts.preload.as_ref())),
    },
    RunModel { name: ASSERTIONS, properties: OF_RECORDS, check: |run| Some(run.facts.assertions.verdict()) },
    RunModel { name: STEPS, properties: OF_RECORDS, check: |run| Some(steps::check(&steps::due_steps(run))) },
    RunModel { name: RESTARTS, properties: OF_EVENTS, check: |run| Some(programs::check_restarts(run)) },
    RunModel { name: FORBIDDEN_LOGS, properties: forbidden_logs::PROPERTIES, check: forbidden_logs::check },
    RunModel { name: LIMITS, properties: Properties { timing: Timing::Count, ..OF_RECORDS }, check: limits::check },
    RunModel {
        name: RECOVERY,
        properties: Properties { counts: &[("heals", "heal")], ..OF_RECORDS },
        check: recovery::check,
    },
];

/// The length from which a history is checked against several models in parallel.
const PARALLEL_OPERATIONS_MIN: usize = 100_000;
/// The number of those models. Each needs its own indexes of the history.
const MODELS_AT_ONCE: u64 = 2;

fn run_model(name: &str) -> Option<&'static RunModel> {
    RUN_MODELS.iter().find(|model| model.name == name)
}

/// Returns the properties that a model declares.
pub(crate) fn properties(model: &str) -> Properties {
    run_model(model).map(|it| it.properties).or_else(|| Some(find(model)?.properties)).unwrap_or(Properties::DEFAULT)
}

/// Verifies that each name belongs to a model.
///
/// # Errors
/// Returns the first name that does not.
pub fn validate(expect: &Expectations) -> Result<(), UnknownChecker> {
    let unknown = expect.keys().find(|name| run_model(name).is_none() && find(name).is_none());
    unknown.map_or(Ok(()), |name| Err(UnknownChecker { name: name.clone() }))
}

/// Returns whether a model of a stored run can be checked again. The stored logs cannot, because they have no times, may
/// have been truncated, and have the password removed.
pub fn can_be_checked_again(model: &str) -> bool {
    ![RESTARTS, LIMITS, FORBIDDEN_LOGS].contains(&model)
}

/// Returns the models that the judgment of an entire run checks.
pub(crate) fn expected(plan: &Plan, record: &RunRecord<'_>) -> Expectations {
    let outcome = &record.outcome;
    let mut expect = expected_verdicts(plan, &record.records);
    if plan.checks_logs() {
        expect.entry(FORBIDDEN_LOGS.to_owned()).or_insert(Expectation::Holds);
    }
    // A run that was cut short may not have reached the lower limits.
    let is_cut_short = outcome.interrupted || outcome.problems.iter().any(|it| it.kind == ProblemKind::Harness);
    if !plan.limits.is_empty() && !is_cut_short {
        expect.insert(LIMITS.to_owned(), Expectation::Holds);
    }
    // A node that never met a fault is not a finding.
    if outcome.faults.iter().all(|fault| fault.from.is_none()) {
        expect.remove(RESTARTS);
    }
    if record.case.as_ref().is_some_and(|case| case.faults.is_empty()) {
        expect.retain(|model, expected| model != RECOVERY || *expected == Expectation::Violated);
    }
    // Without a history, the workload never started, and the problems explain why.
    expect.retain(|model, _| record.case.is_some() || properties(model).timing == Timing::Event);
    expect
}

/// Returns the expectations of a run. Reported assertions must hold even if the plan does not say so.
pub(crate) fn expected_verdicts(plan: &Plan, records: &Records) -> Expectations {
    let mut expect = plan.expect.clone();
    // A standard campaign runs without its preload if the subject does not take it.
    let written = records.facts.as_ref().and_then(|facts| Some(facts.preload.as_ref()?.keys));
    if written == Some(0) && plan.preload.is_some_and(|preload| preload.within_ms.is_some()) {
        expect.remove(PRELOAD);
    }
    if records.facts.as_ref().is_some_and(|facts| !facts.assertions.is_empty()) {
        expect.entry(ASSERTIONS.to_owned()).or_insert(Expectation::Holds);
    }
    expect
}

/// Checks the models, before any rule applies.
pub(crate) fn check_all(run: &Run<'_>, expect: &Expectations) -> Vec<JudgedVerdict> {
    let mut models = Vec::from_iter(expect);
    let position =
        |name: &str| RUN_MODELS.iter().position(|it| it.name == name && it.properties.needs == Needs::Records);
    models.sort_by_key(|(name, _)| position(name));
    let threads = if run.case.history.operations.len() >= PARALLEL_OPERATIONS_MIN { MODELS_AT_ONCE } else { 1 };
    hearsay_support::parallel::map(&models, threads, |(model, expectation)| {
        let mut verdict = check(run, model, run.semantics());
        add_counts(run, &mut verdict);
        JudgedVerdict::new(**expectation, verdict)
    })
}

/// Checks one model.
pub(crate) fn check(run: &Run<'_>, model: &str, semantics: &Semantics) -> Verdict {
    let given = run.record.given.iter().find(|verdict| verdict.checker == model).cloned();
    let verdict =
        given.or_else(|| polls::check(run, model, semantics)).or_else(|| hints::check(run, model)).or_else(|| {
            match run_model(model) {
                Some(model) => (model.check)(run),
                None => history::check(run, model, semantics),
            }
        });
    let reason = "This model needs a complete run of its own workload.";
    verdict.unwrap_or_else(|| Verdict::new(model).unknown(Reason::NotObserved, reason))
}

/// Returns whether a checker of this plan needs more than the run's history and final state.
pub fn needs_more_than_case(plan: &Plan, model: &str) -> bool {
    run_model(model).is_some()
        || plan.workload.command().is_some()
        || (model == crate::schedule::HINTS_DRAINED && plan.abilities().reports_pending_work)
        || Topic::from_plan(plan).is_some_and(|topic| topic.checkers().contains(&model))
}

/// Returns whether a verdict concerns the operations of Hearsay's own clients.
pub(crate) fn is_of_clients(run: &Run<'_>, verdict: &Verdict) -> bool {
    run.plan_with_clients().is_some() && properties(&verdict.checker).needs != Needs::Records
}

/// Returns whether a model compares versions in the system's own order of writes.
pub(crate) fn uses_write_order(plan: &Plan, model: &str) -> bool {
    properties(model).write_order == OrderOfWrites::OfSystem
        || (Topic::from_plan(plan) == Some(Topic::Replicas) && Topic::Replicas.checkers().contains(&model))
}

#[cfg(test)]
mod poll_tests;
#[cfg(test)]
mod semantics_tests;
