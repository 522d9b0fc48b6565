//! Reports an unusable reply from any layer of a session. The mark in the reason reaches the history,
//! where the engine finds it.

use std::fmt::Display;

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
