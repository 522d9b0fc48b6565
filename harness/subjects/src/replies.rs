//! Reports an unusable reply from any layer of a session. The mark in the reason reaches the history,
//! where the engine finds it.

use std::fmt::Display;

use hearsay_checkers::record::Refusal;
use hearsay_engine::ReplyError;
use hearsay_plan::subject::Secret;
use serde_json::Value;

use crate::Answer;

/// The maximum number of characters that an error quotes from a reply.
const QUOTED_MAX: usize = 100;

/// The result of an operation whose successful reply contained `value`, which no client wrote. The
/// reason has the entire value, so that a secret in it can still be recognized.
pub(crate) fn corrupt(value: impl Display) -> Answer {
    Answer::Unknown(ReplyError::CorruptReply.encode(value))
}

/// The result of an operation whose reply lacks the required form.
pub(crate) fn malformed(description: impl Display) -> Answer {
    Answer::Unknown(ReplyError::MalformedResult.encode(description))
}

/// Returns the error to record if the answer reports a corrupt reply.
pub(crate) fn corruption(answer: &Answer) -> Option<String> {
    let (Answer::Fail(reason) | Answer::Unknown(reason)) = answer else { return None };
    Some(match ReplyError::CorruptReply.decode(reason)? {
        "" => ReplyError::CorruptReply.encode("zero bytes"),
        value => ReplyError::CorruptReply.encode(format!("`{}`", excerpt(value))),
    })
}

/// Returns the start of a text, without secrets and control characters.
pub(crate) fn excerpt(text: &str) -> String {
    let text = Secret::redact_all(text);
    let escape = |c: char| if c.is_control() { c.escape_debug().to_string() } else { c.to_string() };
    let rest = text.chars().nth(QUOTED_MAX).map(|_| "...".to_owned());
    text.chars().take(QUOTED_MAX).map(escape).chain(rest).collect()
}

/// Returns whether a value is an integer in a string, which a client program forgot to convert.
pub(crate) fn is_quoted_integer(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.parse::<i64>().is_ok_and(|number| number.to_string() == text))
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
