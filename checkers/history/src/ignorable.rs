//! Recognizes operations that do not affect the data, such as `ping` and `sleep`, and results that
//! say nothing about it.

use super::recording::datum::Datum;
use super::recording::pairing::OperationFields;

/// Words with which systems confirm a change. They are compared without regard to case.
const CONFIRMATIONS: [&str; 14] = [
    "ok",
    "+ok",
    "ack",
    "done",
    "success",
    "stored",
    "written",
    "created",
    "updated",
    "inserted",
    "added",
    "queued",
    "deleted",
    "committed",
];

/// Functions whose names imply that they neither change nor read data.
pub const IGNORABLE: [&str; 31] = [
    "barrier",
    "checkpoint",
    "close",
    "comment",
    "compact",
    "connect",
    "debug",
    "disconnect",
    "flush",
    "health",
    "info",
    "log",
    "mark",
    "marker",
    "metrics",
    "nop",
    "no-op",
    "noop",
    "note",
    "open",
    "ping",
    "print",
    "reconnect",
    "refresh",
    "sleep",
    "snapshot",
    "stats",
    "status",
    "sync",
    "trace",
    "wait",
];

/// Ignorable names that some systems use for reads. They are ignored only if they return no data.
const MAY_READ: [&str; 4] = ["checkpoint", "refresh", "snapshot", "sync"];

/// Whether the name of the operation says that it neither changes nor reads data.
pub fn is_ignorable<'r>(operation: &impl OperationFields<'r>) -> bool {
    let returns_data = || operation.result().is_some_and(|result| !is_acknowledgement(result, operation));
    // Model selection asks this for every operation, so the most common functions skip the search.
    let is_common = matches!(operation.f(), "read" | "write" | "cas" | "add" | "txn" | "send" | "poll");
    !is_common && IGNORABLE.contains(&operation.f()) && !(MAY_READ.contains(&operation.f()) && returns_data())
}

/// Whether a result only confirms the operation: it repeats the argument, is blank, or is a word
/// such as `OK`.
pub fn is_acknowledgement<'r>(result: &Datum, operation: &impl OperationFields<'r>) -> bool {
    let confirms = |word: &str| CONFIRMATIONS.iter().any(|known| word.eq_ignore_ascii_case(known));
    result == operation.argument()
        || is_blank(result)
        || *result == Datum::Bool(true)
        || result.as_name().is_some_and(confirms)
}

/// Whether a value is nil, an empty string, or a collection that contains only nil.
pub fn is_blank(value: &Datum) -> bool {
    match value.untagged() {
        Datum::Nil => true,
        Datum::Str(text) => text.is_empty(),
        Datum::List(items) | Datum::Set(items) => items.iter().all(Datum::is_nil),
        Datum::Map(entries) => entries.iter().all(|(_, value)| value.is_nil()),
        _ => false,
    }
}
