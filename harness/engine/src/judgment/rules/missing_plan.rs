//! Qualifies the passes of a run that is checked without its plan or its records.
//!
//! A history does not show which processes are one client, or how the system ordered concurrent
//! writes. A model that depends on those facts can therefore miss a violation. Its pass stands only if
//! the history is linearizable, because one order of the operations then suits every session.

use std::cell::LazyCell;

use hearsay_checkers::internal::{Needs, OrderOfWrites};
use hearsay_checkers::{Case, CheckOptions, Judgement, Reason, depends_on_sessions, judge};

use crate::judgment::models::properties;
use crate::judgment::{Run, add_note};
use crate::report::JudgedVerdict;

/// Returns whether a model depends on the sessions of a run or on its order of writes.
pub fn needs_run_evidence(model: &str) -> bool {
    depends_on_sessions(model) || properties(model).write_order == OrderOfWrites::OfSystem
}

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
            *verdict = super::cleared(verdict).unknown(Reason::NotObserved, reason);
        } else {
            add_note(verdict, lack);
        }
    }
}
