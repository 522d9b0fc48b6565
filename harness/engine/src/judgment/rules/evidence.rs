//! The rules that require evidence for a pass, and the exemption for a scenario that has too little.

use std::cell::LazyCell;

use hearsay_checkers::{
    Case, CheckOptions, Figure, Function, Judgement, Needs, Opportunity, OrderOfWrites, Reason, Verdict,
    depends_on_sessions, judge, judge_with_semantics, opportunities,
};
use hearsay_plan::PRELOAD;
use hearsay_plan::steps::{STEPS, Step};
use hearsay_plan::subject::WriteOrder;
use hearsay_workloads::{Expectation, RECOVERY, Setting};

use super::cleared;
use crate::exit::Outcome;
use crate::judgment::models::repairs::{MERGED_WITNESSES, has_partitioned_add, witnesses};
use crate::judgment::models::steps::{due_steps, has_had_effect};
use crate::judgment::models::{is_vacuous, lacks_opportunity, properties, uses_write_order};
use crate::judgment::{Run, add_note, has_fallen_back};
use crate::report::JudgedVerdict;
use crate::schedule::spread;

/// The number of reads that [`single_version`] tries.
const CHANGED_READS_MAX: usize = 32;

const NO_WITNESS: &str = "A later add, read or restart can explain every repair, so the run did not test \
    anti-entropy. Lengthen the partitions, or raise `cold_keys` in the workload.";
const ONLY_AFTER_READS: &str = "The replicas showed the adds that they had missed only in reads that may have \
    repaired or merged them, so the run did not show any anti-entropy. If the system needs longer, raise `phases.converge_within`. If it \
    relies on read repair alone, set `cold_keys: 0` in the workload.";

pub(super) fn no_repair(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let lacks_repair = verdict.judgement == Judgement::Holds
        && verdict.figure(Figure::KeysRepaired) == Some(0.0)
        && !verdict.evidence.contains_key(MERGED_WITNESSES);
    let plan =
        run.plan.filter(|plan| lacks_repair && !plan.abilities().lists_entries && plan.pass_criteria().coverage)?;
    let has_cold_keys = plan.workload.load().settings.get(Setting::ColdKeys) > Some(0);
    let reason = || if witnesses(plan, run.case).is_empty() { NO_WITNESS } else { ONLY_AFTER_READS };
    (has_cold_keys && has_partitioned_add(plan, run.case)).then(|| verdict.clone().unknown(Reason::TooLittle, reason()))
}

pub(super) fn no_opportunity(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let is_open = verdict.judgement == Judgement::Holds || is_vacuous(verdict);
    let plan = run.plan.filter(|plan| is_open && plan.pass_criteria().opportunities && lacks_opportunity(verdict))?;
    let counts = opportunities(run.case, &verdict.checker)?.counts;
    if counts.iter().any(|found| found.is_essential && found.count > 0) || has_fallen_back(plan, run.case) {
        return None;
    }

    let Opportunity { needs, help, .. } = counts.first()?;
    let mut revised = verdict.clone();
    revised.explanation.retain(|_| verdict.judgement == Judgement::Unknown);
    let sentence = format!("The run did not test this model, which needs {needs}. In the workload, {help}.");
    Some(revised.unknown(verdict.reason().unwrap_or(Reason::TooLittle), sentence))
}

pub(super) fn missing_versions(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let plan = run.plan_with_clients().filter(|plan| uses_write_order(plan, &verdict.checker))?;
    let lacks_versions = plan.subject.as_ref()?.write_order() == WriteOrder::Version && run.records.versions.is_empty();
    let reason = "The subject has `write_order: version`, but its client reported no version. Add `version` \
        to the client's responses, or remove `write_order`.";
    (lacks_versions && verdict.judgement == Judgement::Holds)
        .then(|| cleared(verdict).unknown(Reason::NotObserved, reason))
}

/// Turns a register model without evidence into a pass if a read that had found no value would violate it.
///
/// The checkers count only the reads that could have returned an overwritten value. A scenario often writes a key only
/// once, for example because a correct system refuses the second write.
pub(super) fn single_version(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let Case { history, phases, .. } = run.case;
    let is_chosen = !run.plan_with_clients()?.pass_criteria().coverage;
    if !is_chosen || verdict.reason() != Some(Reason::NothingToJudge) || history.has_collections {
        return None;
    }

    let is_read = |at: &usize| history.operations[*at].f == Function::Read && history.operations[*at].value.is_some();
    let matters = |at: usize| {
        let mut changed = Case { history: history.clone(), phases: phases.clone(), ..Case::default() };
        changed.history.operations[at].value = None;
        judge_with_semantics(&changed, &verdict.checker, &run.options(&verdict.checker), run.semantics())
            .is_ok_and(|it| it.judgement == Judgement::Violated)
    };
    let reads = spread(&Vec::from_iter((0..history.operations.len()).filter(is_read)), CHANGED_READS_MAX);
    let sentence = "No read missed a value that it had to return.";
    reads.into_iter().any(matters).then(|| cleared(verdict).because(Judgement::Holds, sentence))
}

/// Only reports a default model that the run had no opportunity to violate, if the run has tested something else.
pub(super) fn untested_default(run: &Run<'_>, verdicts: &mut [JudgedVerdict]) {
    let Some(plan) = run.plan else { return };
    let has_checks = plan.steps.iter().any(Step::is_check);
    let is_test = |model: &str| if model == STEPS { has_checks } else { model != RECOVERY };
    let mut decided = verdicts.iter().filter(|it| it.verdict.judgement != Judgement::Unknown);
    if !decided.any(|it| it.expectation != Expectation::Any && is_test(&it.verdict.checker)) {
        return;
    }

    for judged in verdicts.iter_mut().filter(|it| plan.secondary_models.contains(&it.verdict.checker)) {
        if matches!(judged.verdict.reason(), Some(Reason::NothingToJudge | Reason::TooLittle)) {
            judged.expectation = Expectation::Any;
            judged.outcome = Outcome::AsExpected;
        }
    }
}

/// A scenario that has not taken place is never a pass, and it does not show that an expected violation is gone.
pub(super) fn missed_step(run: &Run<'_>, verdicts: &mut [JudgedVerdict]) {
    let steps = due_steps(run);
    let has_taken_place = !steps.is_empty() && steps.iter().all(has_had_effect);
    if has_taken_place || verdicts.iter().all(|it| it.verdict.checker != STEPS) {
        return;
    }
    for JudgedVerdict { expectation, outcome, verdict } in verdicts {
        if verdict.checker == STEPS {
            *outcome = Outcome::Unknown.max(*outcome);
        } else if *expectation == Expectation::Violated && verdict.judgement == Judgement::Holds {
            let sentence = "The model held, but not all steps had their intended effects.";
            *verdict = Verdict::new(&verdict.checker).unknown(Reason::NotObserved, sentence);
        }
    }
}

/// Names the exemption that the final check of a preload has granted.
pub(super) fn unsettled_change(run: &Run<'_>, verdict: &Verdict) -> Option<Verdict> {
    let facts = run.facts.preload.as_ref().filter(|facts| verdict.checker == PRELOAD && facts.check.is_some())?;
    (facts.optional_overwrites + facts.optional_deletes > 0).then(|| verdict.clone())
}

/// Returns whether a model depends on the sessions of a run or on its order of writes.
pub fn needs_run_evidence(model: &str) -> bool {
    depends_on_sessions(model) || properties(model).write_order == OrderOfWrites::OfSystem
}

/// A history does not show the sessions or the order of writes. If it is linearizable, one order suits every session.
pub(super) fn missing_plan(run: &Run<'_>, verdicts: &mut [JudgedVerdict]) {
    if run.plan.is_none() && !run.case.phases.is_empty() {
        let is_own = |it: &&mut JudgedVerdict| {
            !run.record.given.contains(&it.verdict) && properties(&it.verdict.checker).needs != Needs::Records
        };
        let help = "They give the sessions and the order of writes, so check the run with its plan.yaml.";
        let lack = "The check lacks the run's plan and records.";
        qualify_passes(run.case, &run.options("linearizable"), lack, help, verdicts.iter_mut().filter(is_own));
    }
}

/// Names the `lack` of evidence in each pass, and withdraws the passes that depend on it.
pub(crate) fn qualify_passes<'a>(
    case: &Case,
    options: &CheckOptions,
    lack: &str,
    help: &str,
    verdicts: impl Iterator<Item = &'a mut JudgedVerdict>,
) {
    let is_linearizable =
        LazyCell::new(|| judge(case, &["linearizable"], options).is_ok_and(|it| it[0].judgement == Judgement::Holds));
    for JudgedVerdict { verdict, .. } in verdicts.filter(|judged| judged.verdict.judgement == Judgement::Holds) {
        if needs_run_evidence(&verdict.checker) && !*is_linearizable {
            let reason = format!("The history alone shows no violation. {lack} {help}");
            *verdict = cleared(verdict).unknown(Reason::NotObserved, reason);
        } else {
            add_note(verdict, lack);
        }
    }
}
