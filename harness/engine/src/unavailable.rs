//! The kinds of faults that a plan contains but the machine cannot inject, such as `links` without
//! access to a TUN device.
//!
//! The environment stores them in the run's directory. The report shows them as an `unknown`
//! verdict of the check [`FAULT_INJECTION`], which fails the run only after [`require_faults`].

use std::collections::BTreeMap;
use std::path::PathBuf;

use hearsay_checkers::{KindCount, Reason, Verdict};
use hearsay_plan::internal::Plan;
use hearsay_workloads::Expectation;

use crate::exit::Outcome;
use crate::report::{JudgedVerdict, RunReport};
use crate::store::{RunDirectory, StoreError, load_json, write_json};

/// The name of the check. A report contains it only if a kind of fault was unavailable.
pub const FAULT_INJECTION: &str = "fault-injection";

/// Stores the reason why each kind of fault is unavailable. Kinds that the plan does not contain
/// are omitted.
///
/// # Errors
/// Returns an error if the file cannot be written.
pub fn save(plan: &Plan, run: &RunDirectory, mut reasons: BTreeMap<&str, String>) -> Result<(), StoreError> {
    reasons.retain(|kind, _| count_faults(plan, kind) > 0);
    if reasons.is_empty() { Ok(()) } else { write_json(&path(run), &reasons) }
}

/// Returns the verdict of a stored run, or `None` if every kind of fault was available.
pub(crate) fn load_verdict(plan: &Plan, run: &RunDirectory) -> Result<Option<JudgedVerdict>, StoreError> {
    let Some(reasons) = load_json::<BTreeMap<String, String>>(&path(run))? else { return Ok(None) };
    let verdict = Verdict {
        explanation: reasons
            .iter()
            .map(|(kind, reason)| format!("`{kind}` could not be injected: {reason}."))
            .collect(),
        evidence: [(Reason::NotObserved.name().to_owned(), 1.0)].into(),
        kinds: reasons.into_keys().map(|kind| KindCount { count: count_faults(plan, &kind), kind }).collect(),
        ..Verdict::new(FAULT_INJECTION)
    };
    Ok(Some(JudgedVerdict { expectation: Expectation::Any, outcome: Outcome::AsExpected, verdict }))
}

/// Returns each kind of fault that a run could not inject, with the explanation.
pub fn unavailable_faults(verdicts: &[JudgedVerdict]) -> impl Iterator<Item = (&str, &str)> {
    let verdicts = verdicts.iter().map(|judged| &judged.verdict).filter(|verdict| verdict.checker == FAULT_INJECTION);
    verdicts
        .flat_map(|verdict| verdict.kinds.iter().zip(&verdict.explanation))
        .map(|(found, explanation)| (found.kind.as_str(), explanation.as_str()))
}

/// Makes the outcome `unknown` if a kind of fault was unavailable. A worse outcome remains.
pub fn require_faults(report: &mut RunReport) {
    if let Some(judged) = report.verdicts.iter_mut().find(|judged| judged.verdict.checker == FAULT_INJECTION) {
        (judged.expectation, judged.outcome) = (Expectation::Holds, Outcome::Unknown);
        report.outcome = report.outcome.max(Outcome::Unknown);
        report.exit_code = report.outcome.exit_code();
    }
}

fn count_faults(plan: &Plan, kind: &str) -> u64 {
    plan.faults.iter().filter(|planned| planned.fault.kind() == kind).count() as u64
}

fn path(run: &RunDirectory) -> PathBuf {
    run.path().join("unavailable_faults.json")
}
