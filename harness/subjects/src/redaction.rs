//! Removes secrets from everything that a run reports.
//!
//! A plan never contains a secret, but a server can repeat it in an error or in its log. Errors
//! are redacted before they enter the history, and the sandbox redacts the logs as it writes them.
//! The outcome is redacted before any report is written.

use hearsay_checkers::record::Refusal;
use hearsay_engine::{ReplyError, RunOutcome};
use hearsay_plan::subject::Secret;
use hearsay_plan::{Plan, Subject};

use crate::{Answer, Trouble};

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

/// Redacts the reason of an operation that did not succeed.
pub(crate) fn redacted_answer(answer: Answer) -> Answer {
    let redact = |reason: String| {
        let (mark, detail) = reason.split_at(mark_length(&reason));
        format!("{mark}{}", Secret::redact_all(detail))
    };
    match answer {
        Answer::Ok(value) => Answer::Ok(value),
        Answer::Fail(reason) => Answer::Fail(redact(reason)),
        Answer::Unknown(reason) => Answer::Unknown(redact(reason)),
    }
}

/// Returns the length of the start of a reason that verdicts depend on. It must survive a secret such as `failed`.
fn mark_length(reason: &str) -> usize {
    use ReplyError::{BrokenConnection, ClientEnded, CorruptReply, MalformedResult, NoResponse, Unsupported};
    let errors = [CorruptReply, MalformedResult, NoResponse, ClientEnded, BrokenConnection, Unsupported];
    let errors = errors.map(|error| error.encode(""));
    let words = ["unsupported", "not-sent", "not sent", "could not connect"];
    let refusals = [Refusal::Mismatch.code(), Refusal::Absent.code()];

    let mut marks = errors.iter().map(String::as_str).chain(words).chain(refusals);
    let is_at_start = |mark: &&str| reason.get(..mark.len()).is_some_and(|start| start.eq_ignore_ascii_case(mark));
    marks.find(is_at_start).map_or(0, str::len)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_keeps_its_mark_even_if_that_contains_a_secret() {
        let directory = tempfile::tempdir().unwrap();
        let subject = "subject: a\nstart: [a]\nenvironment: {A_TOKEN: precondition}";
        std::fs::write(directory.path().join("a.yaml"), subject).unwrap();
        hearsay_plan::subject::load("a.yaml", directory.path()).unwrap();

        let answer = redacted_answer(Answer::Fail(Refusal::Mismatch.error("saw precondition")));
        assert_eq!(answer, Answer::Fail(Refusal::Mismatch.error("saw [redacted]")));
    }
}
