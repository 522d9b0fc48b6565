//! The reply to an operation that did not simply succeed, and the cause that the reply states.

use super::marks::Mark;
use super::outcome::{self, Signal};
use super::row::NAMESPACES;
use hearsay_history::event::EventType;
use hearsay_history::recording::conditions::{Condition, Refusal};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;

/// The number of characters of an error that its summary keeps.
const SUMMARY_CHARS_MAX: usize = 200;

/// The placeholders in a summary.
const KEY: &str = "{key}";
const VALUE: &str = "{value}";
/// The part that marks the reply to a second attempt.
pub(crate) const RETRIED: &str = "retried";
/// The part that marks the reply to a read that has a result although it did not succeed.
pub(crate) const WITH_RESULT: &str = "with a result";

/// The cause that a reply states. If its parts disagree, the greater cause wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cause {
    /// The reply only says that there was an error.
    Unstated,
    Unrecognized,
    /// The cause is not the state of the key. An example is a refused connection.
    Unrelated,
    /// A false condition, or a conflict of another kind.
    Conflict,
    /// The key or something else was not found.
    SomethingMissing,
    /// A flag or a count says that a successful request changed nothing.
    Unchanged,
    Mismatch,
    Absent,
    /// No answer arrived.
    Unanswered,
}

impl Cause {
    const ALL: [Cause; 9] = [
        Cause::Unstated,
        Cause::Unrecognized,
        Cause::Unrelated,
        Cause::Conflict,
        Cause::SomethingMissing,
        Cause::Unchanged,
        Cause::Mismatch,
        Cause::Absent,
        Cause::Unanswered,
    ];

    /// Whether the reply certainly means that a condition was false, if there was one.
    pub(crate) fn is_refusal(self) -> bool {
        matches!(self, Cause::Unchanged | Cause::Mismatch)
    }

    /// Whether the reply may say something about the state of the key.
    pub(crate) fn may_observe(self) -> bool {
        !matches!(self, Cause::Unstated | Cause::Unrelated | Cause::Unanswered)
    }

    /// Classifies a gRPC status code.
    pub(crate) fn of_grpc_status(code: i64) -> Cause {
        match (code, outcome::of_grpc_status(code)) {
            (5, _) => Cause::Absent,
            (6, _) => Cause::Mismatch,
            (9 | 10, _) => Cause::Conflict,
            // Servers send every plain error with the code `UNKNOWN`.
            (2, _) => Cause::Unstated,
            (_, Some(Signal::NoAnswer)) => Cause::Unanswered,
            _ => Cause::Unrelated,
        }
    }

    /// Classifies a status or an error message.
    pub(crate) fn of_text(text: &str) -> Cause {
        let text = &text.replace(KEY, "").replace(VALUE, "");
        let letters = outcome::letters(text);
        let has = |parts: &[&str]| parts.iter().any(|part| letters.contains(part));
        let words = || text.split(|letter: char| !letter.is_alphanumeric());
        let code = words().find_map(|word| word.parse().ok().filter(|code| outcome::of_http_status(*code).is_some()));
        let signal = outcome::of_status(&text.parse().map_or_else(|_| Datum::text(text), Datum::Int));
        let names_failure =
            |word: &str| outcome::of_word(word) == Some(Signal::Error) && !outcome::is_generic_error(word);

        match signal {
            Some(Signal::NotFound) => Cause::Absent,
            _ if outcome::says_not_found(&letters) || code == Some(404) => Cause::SomethingMissing,
            // `unknown key` is an answer.
            Some(Signal::NoAnswer) if letters == "unknown" || !has(&["unknown"]) => Cause::Unanswered,
            _ if has(&["preconditionfailed", "comparefailed", "alreadyexists"]) => Cause::Mismatch,
            _ if matches!(letters.as_str(), "412" | "mismatch" | "notapplied") => Cause::Mismatch,
            _ if has(&["conflict", "precondition", "mismatch"]) || matches!(code, Some(409 | 412)) => Cause::Conflict,
            _ if has(&outcome::NOT_ABOUT_KEYS) || code > Some(400) || words().any(names_failure) => Cause::Unrelated,
            _ if has(&["connrefused", "unavailable", "denied"]) => Cause::Unrelated,
            _ if words().all(|word| !word.contains(char::is_alphabetic) || outcome::of_word(word).is_some()) => {
                Cause::Unstated
            }
            _ if outcome::of_word(text).is_some() => Cause::Unrelated,
            _ => Cause::Unrecognized,
        }
    }
}

/// A status, an error message or a flag. It has a cause if its field, and not its text, shows that.
pub(crate) type Part = (String, Option<Cause>);

/// Returns the value of [`Mark::Reply`].
pub(crate) fn to_datum(parts: &[Part]) -> Datum {
    let part = |(text, cause): &Part| (Datum::text(text), cause.map_or(Datum::Nil, |cause| Datum::Int(cause as i64)));
    Datum::Map(parts.iter().map(part).collect())
}

/// Whether the message next to a status such as 404 is about something other than the key.
pub(crate) fn blames_other_object<'t>(parts: impl Iterator<Item = &'t String>) -> bool {
    parts.filter(|text| text.contains(char::is_alphabetic)).any(|text| match Cause::of_text(text) {
        Cause::SomethingMissing => NAMESPACES.iter().any(|name| outcome::letters(text).contains(name)),
        cause => cause == Cause::Unrelated,
    })
}

/// Returns the text of a cell as users write it in a reading.
pub(crate) fn text_of(value: &Datum) -> String {
    value.as_name().map_or_else(|| value.to_string(), str::to_owned)
}

#[derive(Debug)]
pub(crate) struct Reply {
    /// The text of each status, error message and flag.
    pub(crate) parts: Vec<String>,
    /// The parts as one text, with placeholders for the operation's key and values.
    pub(crate) summary: String,
    pub(crate) cause: Cause,
}

impl Reply {
    pub(crate) fn of(operation: &RecordedOperation<'_>) -> Option<Reply> {
        let Some(marked) = Mark::Reply.of(operation).and_then(Datum::entries) else {
            return Reply::of_event(operation);
        };

        let parts: Vec<String> = marked.iter().map(|(text, _)| text_of(text)).collect();
        let patterns: Vec<String> = parts.iter().map(|part| generalize(part, operation)).collect();
        let cause = |((_, known), pattern): (&(Datum, Datum), &String)| {
            known.as_int().map_or_else(|| Cause::of_text(pattern), |known| Cause::ALL[known as usize])
        };
        // Only a read that found no key has both a reply and a result.
        let cause = if operation.is_ok() { Cause::Absent } else { marked.iter().zip(&patterns).map(cause).max()? };
        let cause = if cause == Cause::Absent && blames_other_object(patterns.iter()) {
            Cause::SomethingMissing
        } else {
            cause
        };
        Some(Reply { parts, summary: patterns.join(": "), cause })
    }

    /// Returns the reply in an event of Jepsen, whose type is certain. Its error counts only if it
    /// plainly states why a write was refused.
    fn of_event(operation: &RecordedOperation<'_>) -> Option<Reply> {
        if operation.is_ok() {
            return None;
        }
        let completion = operation.completion?;
        let error = completion.error.as_deref()?;
        let text = text_of(error.as_list().and_then(<[Datum]>::first).unwrap_or(error));
        let pattern = generalize(&text, operation);

        let is_refused = completion.kind == EventType::Fail && Condition::of(operation).is_some();
        let cause = match (Refusal::of(operation), Cause::of_text(&pattern)) {
            (Some(Refusal::Absent), _) => Cause::Absent,
            (Some(Refusal::Mismatch), _) => Cause::Mismatch,
            (None, cause @ (Cause::Absent | Cause::Mismatch)) if is_refused => cause,
            _ => Cause::Unstated,
        };
        Some(Reply { parts: vec![text], summary: format!("{}: {pattern}", completion.kind.as_str()), cause })
    }
}

/// Replaces the operation's key and values in a message with placeholders, so that one entry of a
/// reading covers the same error of other operations.
fn generalize(text: &str, operation: &RecordedOperation<'_>) -> String {
    let mut pattern: String = text.chars().take(SUMMARY_CHARS_MAX).collect();
    let data = [(operation.key(), KEY), (Some(operation.argument()), VALUE)];

    if text.contains(' ') {
        for (datum, placeholder) in data {
            let items = datum.map_or(&[][..], |datum| datum.items().unwrap_or(std::slice::from_ref(datum)));
            for name in items.iter().filter(|item| !item.is_nil()).take(4).map(text_of) {
                // A key such as `key` or a value such as 404 must not hide a part of the message itself.
                if matches!(name.as_str(), "" | "key" | "value")
                    || name.parse().ok().and_then(outcome::of_http_status).is_some()
                {
                    continue;
                }
                let is_word = |at: &usize| {
                    !pattern[..*at].ends_with(char::is_alphanumeric)
                        && !pattern[at + name.len()..].starts_with(char::is_alphanumeric)
                };
                let places: Vec<usize> = pattern.rmatch_indices(&name).map(|(at, _)| at).filter(is_word).collect();
                for at in places {
                    pattern.replace_range(at..at + name.len(), placeholder);
                }
            }
        }
    }
    pattern.replace(|letter: char| letter.is_control() || letter == '*', " ")
}
