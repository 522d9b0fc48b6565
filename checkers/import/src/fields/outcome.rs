//! The words and codes with which logs report the outcome of an operation.
//!
//! An operation counts as failed only if the log says that it certainly had no effect. Every other
//! error makes it indeterminate, because a request that timed out may still have been applied.

use super::numbers;
use hearsay_history::event::EventType;
use hearsay_history::recording::datum::Datum;

/// The outcome that one field reports. If fields disagree, the greater signal wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Signal {
    /// The operation returned. Other fields may say how.
    Returned,
    /// An error field has text that does not look like an error. It counts as an error unless the
    /// status says `ok`.
    Remark,
    Ok,
    /// The operation reported an error and may or may not have taken effect.
    Error,
    /// The status is `failed`, which programs also write for errors that leave the outcome open.
    AmbiguousFailure,
    /// The operation certainly had no effect.
    Failed,
    /// The key did not exist. For a read, that is a result.
    NotFound,
    /// No answer arrived, so the outcome cannot be known, whatever other fields call it.
    NoAnswer,
    Invoked,
}

impl Signal {
    pub(crate) fn is_success(self) -> bool {
        matches!(self, Signal::Returned | Signal::Ok)
    }

    /// Combines the signal of the outcome fields with that of the error fields.
    pub(crate) fn combine(status: Option<Signal>, error: Option<Signal>) -> Option<Signal> {
        match (status, error) {
            (Some(Signal::AmbiguousFailure), Some(Signal::Remark | Signal::Error)) => Some(Signal::Error),
            (Some(Signal::AmbiguousFailure), Some(Signal::Failed)) => error,
            // An error field alone never proves that the operation had no effect.
            (_, Some(Signal::Failed)) => status.max(Some(Signal::Error)),
            _ => status.max(error),
        }
    }
}

/// Parses one of Jepsen's four event types, in any letter case.
pub(crate) fn event_type(name: &str) -> Option<EventType> {
    Some(match name {
        "invoke" => EventType::Invoke,
        "ok" => EventType::Ok,
        "fail" => EventType::Fail,
        "info" => EventType::Info,
        _ => {
            let all = [EventType::Invoke, EventType::Ok, EventType::Fail, EventType::Info];
            return all.into_iter().find(|kind| name.eq_ignore_ascii_case(kind.as_str()));
        }
    })
}

/// The letters and digits of a text in lower case. Long texts are cut.
pub(crate) fn letters(text: &str) -> String {
    text.chars().filter(|letter| letter.is_alphanumeric()).take(256).map(|letter| letter.to_ascii_lowercase()).collect()
}

/// The signal of a known status word.
pub(crate) fn of_word(word: &str) -> Option<Signal> {
    Some(match letters(word).as_str() {
        "invoke" | "invoked" | "invocation" | "call" | "start" | "started" | "begin" | "request" | "pending"
        | "inflight" => Signal::Invoked,
        "return" | "returned" | "response" | "reply" | "end" | "finish" | "finished" | "complete" | "completed"
        | "done" => Signal::Returned,
        "ok" | "success" | "succeeded" | "successful" | "ack" | "acked" | "acknowledged" | "committed" | "stored"
        | "applied" | "found" | "hit" => Signal::Ok,
        "failed" | "failure" => Signal::AmbiguousFailure,
        "fail" | "aborted" | "rejected" | "refused" | "rolledback" | "conflict" => Signal::Failed,
        "alreadyexists" | "failedprecondition" | "invalidargument" | "permissiondenied" | "unauthenticated"
        | "unimplemented" | "outofrange" | "notapplied" => Signal::Failed,
        "notfound" | "keynotfound" | "errnotfound" | "errkeynotfound" | "nosuchkey" | "errnokey" | "nonode"
        | "redisnil" | "miss" => Signal::NotFound,
        "error" | "err" | "exception" | "unavailable" | "internal" | "resourceexhausted" | "dataloss" => Signal::Error,
        "info" | "unknown" | "indeterminate" | "timeout" | "timedout" | "deadlineexceeded" | "canceled"
        | "cancelled" => Signal::NoAnswer,
        _ => return None,
    })
}

/// The signal of free text that describes an error. Returns `None` if nothing in the text suggests
/// an error.
pub(crate) fn of_message(text: &str) -> Option<Signal> {
    const NO_ANSWER: [&str; 10] = [
        "timeout",
        "timedout",
        "deadline",
        "closed",
        "brokenpipe",
        "cancel",
        "disconnect",
        "connectionlo",
        "indeterminate",
        "unknown",
    ];
    const ERROR: [&str; 8] = ["couldnot", "error", "fail", "exception", "refused", "unavailable", "abort", "noleader"];
    const REJECTED: [&str; 8] =
        ["conflict", "invalid", "precondition", "mismatch", "rejected", "denied", "rolledback", "comparefailed"];

    let squeezed = letters(text);
    let has = |parts: &[&str]| parts.iter().any(|part| squeezed.contains(part));
    // Without their spaces, `value of` and `store set` would contain these words.
    let is_cut = ["eof", "reset"].iter().any(|word| squeezed.contains(word) && text.to_lowercase().contains(word));
    if names_missing_key(text, &squeezed) {
        Some(Signal::NotFound)
    } else if has(&NOT_FOUND) {
        Some(Signal::Error)
    } else if has(&NO_ANSWER) || is_cut {
        Some(Signal::NoAnswer)
    } else if has(&REJECTED) {
        Some(Signal::Failed)
    } else {
        (text.starts_with("ERR ") || has(&ERROR)).then_some(Signal::Error)
    }
}

const NOT_FOUND: [&str; 3] = ["notfound", "nosuch", "notexist"];

/// Words that relate an error to the way to the data. An error with none of them keeps all its
/// plausible meanings.
pub(crate) const NOT_ABOUT_KEYS: [&str; 7] = ["cluster", "connect", "host", "leader", "replica", "route", "shard"];

/// Whether the `letters` of a message say that something is missing which could be the key.
pub(crate) fn says_not_found(letters: &str) -> bool {
    let is_subject =
        |thing: &&str| letters.contains(&format!("{thing}notfound")) || letters.contains(&format!("nosuch{thing}"));
    NOT_FOUND.iter().any(|phrase| letters.contains(phrase)) && !NOT_ABOUT_KEYS.iter().any(is_subject)
}

/// Whether a message plainly says that the key is missing, as `etcdserver: key not found` does.
/// `squeezed` has its letters.
fn names_missing_key(text: &str, squeezed: &str) -> bool {
    const PHRASES: [&str; 5] = ["norows", "nodocuments", "cachemiss", "nonodeex", "keyerror"];
    let is_code = |word: &str| of_word(word) == Some(Signal::NotFound) && !matches!(word, "notfound" | "miss");
    let is_about_key = |clause: &str| {
        ["key ", "key-", "no such key"].iter().any(|subject| clause.trim_start().starts_with(subject))
            && says_not_found(&letters(clause))
    };
    if PHRASES.iter().any(|phrase| squeezed.contains(phrase)) {
        return true;
    }
    squeezed.contains("no") && {
        let text = text.to_lowercase();
        let mut words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        text.split([':', '=']).any(is_about_key)
            || words.any(|word| is_code(letters(word).trim_end_matches("exception").trim_end_matches("error")))
    }
}

/// Whether a status word says only that there was an error.
pub(crate) fn is_generic_error(word: &str) -> bool {
    matches!(letters(word).as_str(), "error" | "err" | "exception")
}

/// Returns a numeric code, which may be quoted or written as a decimal.
pub(crate) fn code(value: &Datum) -> Option<i64> {
    match value {
        Datum::Int(code) => Some(*code),
        Datum::Float(code) if code.fract() == 0.0 && code.abs() < 1e6 => Some(*code as i64),
        Datum::Str(text) if text.len() <= "200.0".len() => code(&numbers::number(text)?),
        _ => None,
    }
}

/// The signal of an HTTP status code.
pub(crate) fn of_http_status(code: i64) -> Option<Signal> {
    Some(match code {
        200 | 201 | 204 => Signal::Ok,
        404 => Signal::NotFound,
        409 | 412 => Signal::Failed,
        408 | 499 | 502..=504 => Signal::NoAnswer,
        400 | 401 | 403 | 429 | 500 | 507 => Signal::Error,
        _ => return None,
    })
}

/// The signal of a gRPC status code.
pub(crate) fn of_grpc_status(code: i64) -> Option<Signal> {
    Some(match code {
        0 => Signal::Ok,
        5 => Signal::NotFound,
        1 | 2 | 4 | 14 => Signal::NoAnswer,
        3 | 6 | 7 | 9..=12 | 16 => Signal::Failed,
        8 | 13 | 15 => Signal::Error,
        _ => return None,
    })
}

/// The class of a log level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Severity {
    Routine,
    Warning,
    Error,
}

/// Parses the name of a log level, or its number in Pino and Bunyan.
pub(crate) fn severity(level: &Datum) -> Option<Severity> {
    let name = level.as_name().map(letters).unwrap_or_default();
    Some(match name.as_str() {
        "trace" | "debug" | "dbg" | "info" | "inf" | "information" | "notice" => Severity::Routine,
        "warn" | "warning" | "wrn" => Severity::Warning,
        "error" | "err" | "erro" | "eror" | "severe" | "critical" | "crit" | "fatal" | "panic" => Severity::Error,
        _ => match level.as_int()? {
            40 => Severity::Warning,
            50 | 60 => Severity::Error,
            _ => return None,
        },
    })
}

/// Whether a flag or a row count says that the operation changed something.
pub(crate) fn effect(value: &Datum) -> Option<bool> {
    // This is how `redis-cli` prints a count.
    if let Some(count) = value.as_name().and_then(|text| text.strip_prefix("(integer) ")) {
        return Some(count != "0");
    }
    flag(value).or_else(|| numbers::as_integer(value).filter(|count| (0..100).contains(count)).map(|count| count > 0))
}

/// Parses a Boolean, also from `0`, `1`, `yes` and `no`.
pub(crate) fn flag(value: &Datum) -> Option<bool> {
    match value {
        Datum::Bool(flag) => Some(*flag),
        Datum::Int(number @ (0 | 1)) => Some(*number == 1),
        _ => match letters(value.as_name()?).as_str() {
            "true" | "t" | "yes" | "y" => Some(true),
            "false" | "f" | "no" | "n" => Some(false),
            _ => None,
        },
    }
}

/// The signal of a status word, a status code or an error message in a status field.
pub(crate) fn of_status(value: &Datum) -> Option<Signal> {
    match value {
        _ if let Some(code) = code(value) => of_http_status(code),
        // Nearly all records have one of these words.
        _ if value.as_name() == Some("invoke") => Some(Signal::Invoked),
        _ if value.as_name() == Some("ok") => Some(Signal::Ok),
        _ => value.as_name().and_then(|text| {
            // The text may start with a code, as in `200 OK`.
            let code = text.split_once(' ').and_then(|(code, _)| code.parse().ok()).and_then(of_http_status);
            // A message that is not a status word does not prove that the operation had no effect.
            let message =
                || of_message(text).map(|signal| if signal == Signal::Failed { Signal::Error } else { signal });
            of_word(text).or(code).or_else(message)
        }),
    }
}

/// The signal of an error field. Returns `None` if the field says that there was no error.
pub(crate) fn of_error(value: &Datum) -> Option<Signal> {
    match value {
        Datum::Nil | Datum::Bool(false) | Datum::Int(0) => None,
        Datum::Int(code) => of_http_status(*code).or(Some(Signal::Error)).filter(|signal| !signal.is_success()),
        Datum::List(items) if items.is_empty() => None,
        _ => {
            let text = value.as_name().map_or_else(|| value.to_string(), str::to_owned);
            let is_absent = matches!(
                letters(&text).as_str(),
                "" | "0" | "nil" | "null" | "none" | "no" | "false" | "na" | "nan" | "noerror" | "ok" | "success"
            );
            let signal = match of_word(&text).or_else(|| of_message(&text)) {
                Some(signal @ (Signal::NotFound | Signal::NoAnswer | Signal::Failed)) => signal,
                Some(_) => Signal::Error,
                None => Signal::Remark,
            };
            // An empty object is how Go's `encoding/json` writes most errors.
            (!(is_absent || numbers::is_nil(&text)) || value.entries().is_some()).then_some(signal)
        }
    }
}

/// The signal of a result that is an error instead of data, as in `timeout` or `(error) ERR ...`.
pub(crate) fn of_error_result(value: &Datum) -> Option<Signal> {
    let text = value.as_name()?;
    let prefixes = ["(error)", "ERR ", "error:", "Error:", "ERROR:"];
    if prefixes.iter().any(|prefix| text.starts_with(prefix)) {
        return of_error(value);
    }
    let message = || if text.contains(' ') { of_message(text) } else { None };
    of_word(text).or_else(message).filter(|signal| !signal.is_success() && *signal != Signal::Invoked)
}
