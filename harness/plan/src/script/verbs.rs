//! The operations that steps can send in each workload, and their actions.

use hearsay_workloads::{Action, Call, DELETE_RANGE, NEWS};
use serde_json::{Value, json};

/// The arguments of an operation, which determine its keys in a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Arguments {
    None,
    Key,
    /// A number that is unique within the workload's only key.
    Value,
    KeyAndValue,
    /// A key, an expected value and a new value.
    Comparison,
    /// A prefix and a limit.
    Range,
    /// The first and the last key.
    Keys,
    Transaction,
    /// The name of a custom operation, a key and any value.
    Call,
}

/// The name of an operation in a step, and its arguments.
pub(crate) type Verb = (&'static str, Arguments);

const READ: Verb = ("read", Arguments::Key);
const WRITE: Verb = ("write", Arguments::KeyAndValue);
const DELETE: Verb = ("delete", Arguments::Key);
const ADD: Verb = ("add", Arguments::KeyAndValue);
const UPDATE: Verb = ("update", Arguments::KeyAndValue);
const TRANSACTION: Verb = ("txn", Arguments::Transaction);

/// The operations of each workload. A scenario without a `workload` has the first one that fits.
pub(crate) const WORKLOADS: &[(&str, &[Verb])] = &[
    ("register", &[READ, WRITE, DELETE]),
    ("set", &[READ, ADD, UPDATE, ("remove", Arguments::Key)]),
    ("counter", &[READ, ADD, UPDATE]),
    ("scan", &[READ, WRITE, DELETE, ("scan", Arguments::Range), (DELETE_RANGE, Arguments::Keys)]),
    ("cas", &[READ, WRITE, ("cas", Arguments::Comparison)]),
    ("list-append", &[TRANSACTION]),
    ("rw-register", &[TRANSACTION]),
    ("queue", &[("enqueue", Arguments::KeyAndValue), ("dequeue", Arguments::Key)]),
    ("lock", &[("acquire", Arguments::Key), ("release", Arguments::Key)]),
    ("watch", &[WRITE, DELETE, ("watch", Arguments::Key)]),
    ("revision", &[WRITE, DELETE, ("revision", Arguments::None)]),
    ("unique-ids", &[("generate", Arguments::None)]),
    ("broadcast", &[("publish", Arguments::Value), ("read", Arguments::None)]),
    ("custom", &[("call", Arguments::Call)]),
];

/// Returns the operations of a workload.
pub(crate) fn of_workload(workload: &str) -> &'static [Verb] {
    WORKLOADS.iter().find(|(name, _)| *name == workload).map_or(&[], |(_, verbs)| verbs)
}

/// Returns the names of the operations of all workloads, with repetitions.
pub(crate) fn all() -> impl Iterator<Item = &'static str> {
    WORKLOADS.iter().flat_map(|(_, verbs)| verbs.iter().map(|(name, _)| *name))
}

/// Returns the arguments of an operation, or `None` if the workload does not have it.
pub(crate) fn arguments(workload: &str, verb: &str) -> Option<Arguments> {
    of_workload(workload).iter().find(|(name, _)| *name == verb).map(|(_, arguments)| *arguments)
}

/// Returns whether the read level applies to an operation.
pub fn is_read(verb: &str, action: &Action) -> bool {
    match action {
        Action::Call(call) if verb == "txn" => call.value.as_array().into_iter().flatten().all(|step| step[0] == "r"),
        _ => matches!(action, Action::Read { .. } | Action::Scan { .. }),
    }
}

/// Returns the action of an operation other than `call`, or `None` if the workload does not have the operation.
/// A lock takes the `value` as the token of its holder.
pub fn action(workload: &str, verb: &str, key: &str, value: &Value) -> Option<Action> {
    let key = match arguments(workload, verb)? {
        Arguments::None | Arguments::Value => NEWS.to_owned(),
        Arguments::Transaction => String::new(),
        _ => key.to_owned(),
    };
    let call = |key: String| Call::action(verb, &key, value.clone());
    Some(match verb {
        "read" | "watch" | "revision" => Action::Read { key },
        "delete" | "dequeue" => Action::Delete { key },
        "remove" => Action::Remove { key },
        "write" if workload == "cas" => call(key),
        "cas" | "txn" | DELETE_RANGE => call(key),
        "write" | "enqueue" | "acquire" | "release" | "generate" => Action::Write { key, value: value.as_u64()? },
        "add" | "publish" => Action::Add { key, value: value.as_u64()? },
        "update" => Action::Update { key, value: value.as_u64()? },
        "scan" => Action::Scan { key, limit: value.as_u64()? },
        _ => return None,
    })
}

/// Returns the value that [`action`] needs to make this action.
pub(crate) fn value_of(action: &Action) -> Value {
    match action {
        Action::Write { value, .. } | Action::Add { value, .. } | Action::Update { value, .. } => json!(value),
        Action::Scan { limit, .. } => json!(limit),
        Action::Call(call) => call.value.clone(),
        Action::Read { .. } | Action::Delete { .. } | Action::Remove { .. } => Value::Null,
    }
}
