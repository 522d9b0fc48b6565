//! Recognizes operations that do not affect the data, such as `ping` and `sleep`.

use super::shape::is_acknowledgement;
use crate::history::recording::pairing::RecordedOperation;

/// Functions whose names imply that they neither change nor read data.
pub(crate) const IGNORABLE: [&str; 31] = [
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
pub(crate) fn is_ignorable(operation: &RecordedOperation<'_>) -> bool {
    let returns_data = || operation.result().is_some_and(|result| !is_acknowledgement(result, operation));
    // Model selection asks this for every operation, so the most common functions skip the search.
    let is_common = matches!(operation.f(), "read" | "write" | "cas" | "add" | "txn" | "send" | "poll");
    !is_common && IGNORABLE.contains(&operation.f()) && !(MAY_READ.contains(&operation.f()) && returns_data())
}
