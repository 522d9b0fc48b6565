//! Checks the models of the checkers' registry.

use hearsay_checkers::gossip::{Facts, check_acknowledged_writes, check_final_state};
use hearsay_checkers::{
    Case, CheckOptions, Figure, Judgement, Reason, STALENESS, Semantics, Verdict, check_availability, check_staleness,
    checkers, find, implies, judge, judge_with_semantics, opportunities,
};
use hearsay_plan::Plan;

use super::properties;
use super::repairs::count_repairs;
use crate::judgment::{Run, prevented_operations};
use crate::record::facts_of;

/// The prefix of the evidence that counts the opportunities for an anomaly.
pub(crate) const OPPORTUNITIES_PREFIX: &str = "opportunities_";

/// A checker that also uses the knowledge about the replicas.
type ReplicaCheck = fn(&Case, &CheckOptions, &Facts<'_>) -> Verdict;

pub(super) fn check(run: &Run<'_>, model: &str, semantics: &Semantics) -> Option<Verdict> {
    let options = run.options(model);
    let Some(plan) = run.plan else { return judge(run.case, &[model], &options).ok()?.pop() };
    if find(model).is_some_and(|checker| checker.name == "availability") {
        let options = plan.workload.command().map_or(options, |spec| spec.check_options().unwrap_or_default());
        let prevented = Vec::from_iter(prevented_operations(run).iter().map(|prevented| prevented.due));
        return Some(check_availability(run.case, &options, &prevented));
    }
    if let Some(history) = run.written_history() {
        return history.check(model, &options, None);
    }

    let facts = replica_check(run.case, model).map(|_| facts_of(plan, run.case, run.records, semantics));
    let verdict = check_history(plan, run.case, model, &options, semantics, facts.as_ref())?;
    let proof = (verdict.reason() == Some(Reason::Steps)).then(|| prove_by_stronger_model(run.case, &verdict.checker));
    Some(proof.flatten().unwrap_or(verdict))
}

fn replica_check(case: &Case, model: &str) -> Option<ReplicaCheck> {
    match model {
        _ if case.final_state.is_none() => None,
        "convergence" => Some(check_final_state),
        "acknowledged-writes" => Some(check_acknowledged_writes),
        _ => None,
    }
}

/// Checks a model on the history of a run, or on the part with one key.
pub(crate) fn check_history(
    plan: &Plan,
    case: &Case,
    model: &str,
    options: &CheckOptions,
    semantics: &Semantics,
    facts: Option<&Facts<'_>>,
) -> Option<Verdict> {
    let settings = &plan.workload.load().settings;
    match replica_check(case, model).zip(facts) {
        // Only the general route can apply a clock error.
        Some((check, facts)) if options.clock_error == 0 => Some(check(case, options, facts)),
        _ if model == STALENESS && (settings.bounds_staleness() || options.staleness_ms_max.is_some()) => {
            Some(check_staleness(case, options, settings.stale_per_million_max()))
        }
        _ => judge_with_semantics(case, model, options, semantics).ok(),
    }
}

/// Returns a pass if a model that implies this one holds. The order of register writes is hard to find without real
/// time, even if the system is strictly serializable.
fn prove_by_stronger_model(case: &Case, model: &str) -> Option<Verdict> {
    let quick =
        checkers().iter().rev().filter(|checker| checker.properties.has_short_search).map(|checker| checker.name);
    let stronger = quick.filter(|stronger| *stronger != model && implies(stronger, model));
    let mut verdicts = stronger.flat_map(|stronger| judge(case, &[stronger], &Default::default()).unwrap_or_default());
    let proof = verdicts.find(|found| found.judgement == Judgement::Holds)?;
    Some(Verdict { checker: model.to_owned(), assumptions: Vec::new(), ..proof })
}

/// Returns whether a checker found too few operations. A run without repairs needs colder keys, not busier ones.
pub(crate) fn is_vacuous(verdict: &Verdict) -> bool {
    matches!(verdict.reason(), Some(Reason::NothingToJudge | Reason::TooLittle))
        && verdict.figure(Figure::KeysRepaired).is_none()
}

/// Returns whether the run had no opportunity for some anomaly of a model.
pub(crate) fn lacks_opportunity(verdict: &Verdict) -> bool {
    verdict.evidence.iter().any(|(name, count)| name.starts_with(OPPORTUNITIES_PREFIX) && *count == 0.0)
}

/// Adds the number of opportunities for each anomaly, if only the clients' operations can show a violation.
pub(crate) fn add_counts(run: &Run<'_>, verdict: &mut Verdict) {
    let Some(plan) = run.plan_with_clients().filter(|plan| !plan.abilities().lists_entries) else { return };
    if properties(&verdict.checker).checks_values && (verdict.judgement == Judgement::Holds || is_vacuous(verdict)) {
        for found in opportunities(run.case, &verdict.checker).iter().flat_map(|found| &found.counts) {
            verdict.count(format!("{OPPORTUNITIES_PREFIX}{}", found.anomaly.replace('-', "_")), found.count);
        }
        count_repairs(plan, run.case, &run.records.observations, verdict);
    }
}
