//! Removes the client's password from everything that a run reports.
//!
//! A plan never contains the password, but a server can repeat it in an error or in its log. Errors
//! are redacted before they enter the history, and the sandbox redacts the logs as it writes them.
//! The outcome is redacted before any report is written.

use hearsay_engine::RunOutcome;
use hearsay_plan::Plan;
use hearsay_plan::subject::Password;

use crate::Trouble;

fn password_of(plan: &Plan) -> Option<Password> {
    plan.subject.as_ref()?.password().ok()?
}

/// Awaits a run, then redacts its outcome.
pub(crate) async fn redacted_run(plan: &Plan, run: impl Future<Output = RunOutcome>) -> RunOutcome {
    let password = password_of(plan);
    let mut outcome = run.await;
    let Some(password) = password else { return outcome };

    let problems = outcome.problems.iter_mut().map(|problem| &mut problem.message);
    let evidence = outcome.faults.iter_mut().flat_map(|fault| [&mut fault.bit_evidence, &mut fault.heal_evidence]);
    let versions = outcome.versions.iter_mut().map(|span| &mut span.version);
    for text in problems.chain(evidence).chain(versions).chain(&mut outcome.notes).chain(&mut outcome.pending) {
        *text = password.redact(text);
    }
    outcome
}

/// Redacts the error of `hearsay subject check`.
pub(crate) fn redacted_check_error(plan: &Plan, trouble: Trouble) -> Trouble {
    let Some(password) = password_of(plan) else { return trouble };
    Trouble { message: password.redact(&trouble.message), log: password.redact(&trouble.log), ..trouble }
}
