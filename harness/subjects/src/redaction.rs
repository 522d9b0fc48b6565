//! Removes secrets from everything that a run reports.
//!
//! A plan never contains a secret, but a server can repeat it in an error or in its log. Errors
//! are redacted before they enter the history, and the sandbox redacts the logs as it writes them.
//! The outcome is redacted before any report is written.

use hearsay_engine::RunOutcome;
use hearsay_plan::subject::Secret;
use hearsay_plan::{Plan, Subject};

use crate::Trouble;

/// Awaits a run, then redacts its outcome.
pub(crate) async fn redacted_run(plan: &Plan, run: impl Future<Output = RunOutcome>) -> RunOutcome {
    // A log is redacted with the secrets that are in use when it is opened, which can be before the cluster exists.
    // The run itself reports a missing secret.
    let _ = plan.subject.as_ref().map(Subject::filled_in);
    let mut outcome = run.await;

    let problems = outcome.problems.iter_mut().map(|problem| &mut problem.message);
    let evidence = outcome.faults.iter_mut().flat_map(|fault| [&mut fault.bit_evidence, &mut fault.heal_evidence]);
    let versions = outcome.versions.iter_mut().map(|span| &mut span.version);
    for text in problems.chain(evidence).chain(versions).chain(&mut outcome.notes).chain(&mut outcome.pending) {
        *text = Secret::redact_all(text);
    }
    outcome.notes.extend(plan.subject.as_ref().and_then(Subject::secrets_for_replay));
    outcome
}

/// Redacts the error of `hearsay subject check`.
pub(crate) fn redacted_check_error(trouble: Trouble) -> Trouble {
    Trouble { message: Secret::redact_all(&trouble.message), log: Secret::redact_all(&trouble.log), ..trouble }
}
