//! The system-independent requests and responses of clients, named as in Jepsen's histories.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use hearsay_checkers::export;
use hearsay_checkers::record::Datum;
use hearsay_plan::subject::Levels;
use hearsay_workloads::{Action, CustomSpec, DELETE_RANGE, DataOperation, Level, WorkloadSpec};
use serde_json::Value;

/// The result of `read-local` at a node that does not store the key.
pub(crate) const NOT_A_REPLICA: &str = "not-a-replica";
/// The key that readiness checks read. No workload writes it.
pub(crate) const PROBED_KEY: &str = "hearsay-probe";
/// The data type of a custom operation that may change the state.
const CUSTOM: &str = "custom";
/// The data type of a read-only custom operation. A client program sees it as [`CUSTOM`].
const CUSTOM_READ: &str = "custom-read";

/// A request for one operation.
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    /// The function, one of:
    ///
    /// - `read`, `write`, `delete`, `add`, `remove`, `enqueue`, `dequeue` or `generate`
    /// - `send`, with a message, or `poll`, with the first offset of each log
    /// - `cas`, with the expected and the new value
    /// - `txn`, with a list of `["r", key, null]`, `["append", key, value]` and `["w", key, value]`;
    ///   the response fills in the reads
    /// - `transfer`, with the source account, the target account and the amount
    /// - `drain`, which empties a queue and returns its elements
    /// - `acquire` or `release`, with a token that is unique to the holder
    /// - `final-watch`, which returns the writes since this client's previous watch
    /// - `revision`, which returns the revision of the entire store
    /// - `read-local`, which returns the value in the node's own replica
    /// - `scan`, with a prefix as its key and the limit of its rows
    /// - `delete-range`, with the last key of the range
    /// - `publish`, which broadcasts a message
    /// - the name of an operation of a custom workload
    pub f: &'static str,
    /// The data type: `register`, `set`, `counter`, `list`, `bank`, `queue`, `lock`, `broadcast`,
    /// `log`, `ids`, `membership`, `custom` or, for a read-only custom operation, `custom-read`.
    pub data: &'static str,
    /// The key, which is empty for a transaction.
    pub key: String,
    /// The argument, or null if there is none.
    pub value: Value,
    /// The consistency level, for systems that let clients choose one. A read below a quorum may be
    /// stale.
    pub level: Level,
    /// The name of the level that a step of a scenario has chosen. It replaces the subject's named level.
    pub step_level: Option<&'static str>,
}

impl Request {
    pub(crate) fn new(f: &'static str, data: &'static str, key: String, value: Value, level: Level) -> Request {
        Request { f, data, key, value, level, step_level: None }
    }

    /// Applies the level that a step names.
    pub(crate) fn at_step_level(self, name: &str) -> Request {
        Request { level: name.parse().unwrap_or(self.level), step_level: Some(intern(name)), ..self }
    }

    /// Converts a planned action of `workload` into a request.
    pub fn of(action: Action, workload: &WorkloadSpec) -> Request {
        let read_level = workload.read_level();
        let write_level = workload.write_level();
        let data = data_type_name(workload);
        let request = |f, key, value, level| Request::new(f, data, key, value, level);
        if let WorkloadSpec::Data(spec) = workload {
            let request = Request::of_data(spec.data.operation(&action, spec.load.keys), data, write_level);
            let is_read = request.is_read() || matches!(action, Action::Read { .. });
            return if is_read { Request { level: read_level, ..request } } else { request };
        }
        match (action, workload) {
            (Action::Call(call), WorkloadSpec::Scan(_)) => request(DELETE_RANGE, call.key, call.value, write_level),
            (Action::Scan { key, limit }, _) => request("scan", key, limit.into(), read_level),
            (Action::Call(call), _) => Request::custom(&call.name, call.key, call.value, workload),
            (Action::Read { key }, WorkloadSpec::Custom(custom)) => Request::custom_read(custom, &key, workload),
            (Action::Read { key }, WorkloadSpec::Command(_)) => Request::probe(workload, &key, None),
            (Action::Add { key, value }, WorkloadSpec::Broadcast(_)) => {
                request("publish", key, value.into(), write_level)
            }
            (Action::Read { key } | Action::Remove { key }, _) => request("read", key, Value::Null, read_level),
            (Action::Write { key, value }, _) => request("write", key, value.into(), write_level),
            (Action::Delete { key }, _) => request("delete", key, Value::Null, write_level),
            (Action::Add { key, value } | Action::Update { key, value }, _) => {
                request("add", key, value.into(), write_level)
            }
        }
    }

    fn of_data(operation: DataOperation, data: &'static str, level: Level) -> Request {
        let value = serde_json::from_str(&export::json(&operation.value)).expect("data is JSON");
        Request::new(operation.f, data, operation.key.unwrap_or_default(), value, level)
    }

    /// Returns a request for an operation of a custom workload.
    fn custom(name: &str, key: String, value: Value, workload: &WorkloadSpec) -> Request {
        let is_read_only = |custom: &CustomSpec| custom.operation(name).is_some_and(|operation| operation.read_only);
        let (data, level) = match workload {
            WorkloadSpec::Custom(custom) if is_read_only(custom) => (CUSTOM_READ, workload.read_level()),
            _ => (CUSTOM, workload.write_level()),
        };
        Request::new(intern(name), data, key, value, level)
    }

    /// Returns the first read-only operation of a custom workload. Callers check that there is one.
    fn custom_read(custom: &CustomSpec, key: &str, workload: &WorkloadSpec) -> Request {
        let (name, value) =
            custom.read().map_or(("read", Value::Null), |read| (&read.name, custom.example_value(read)));
        let key = if custom.has_independent_keys() { key } else { "" };
        Request::custom(name, key.to_owned(), value, workload)
    }

    /// Returns a read of `key`, or with `number` a change to it, for the workload's data type.
    pub(crate) fn probe(workload: &WorkloadSpec, key: &str, number: Option<u64>) -> Request {
        if let WorkloadSpec::Custom(custom) = workload {
            return Request::custom_read(custom, key, workload);
        }
        if let WorkloadSpec::Command(_) = workload {
            return Request::custom("read", key.to_owned(), Value::Null, workload);
        }
        let data = data_type_name(workload);
        if let WorkloadSpec::Data(spec) = workload {
            return Request::of_data((spec.data.definition().probe)(key, number), data, Level::Quorum);
        }
        let (f, key, value) = match (data, number) {
            ("broadcast", Some(number)) => ("publish", key, number.into()),
            (_, None) => ("read", key, Value::Null),
            ("register", Some(number)) => ("write", key, number.into()),
            (_, Some(number)) => ("add", key, number.into()),
        };
        Request::new(f, data, key.to_owned(), value, Level::Quorum)
    }

    /// Returns whether the request only reads, so that the read level applies to it.
    pub(crate) fn is_read(&self) -> bool {
        match self.f {
            _ if self.is_custom() => self.data == CUSTOM_READ,
            "txn" => self.value.as_array().is_some_and(|steps| steps.iter().all(|step| step[0] == "r")),
            f => {
                matches!(f, "read" | "read-local" | "revision" | "final-watch" | "poll" | "leader" | "scan" | "pending")
            }
        }
    }

    /// Returns whether the operation belongs to a custom workload. Its name then has no built-in
    /// meaning.
    pub(crate) fn is_custom(&self) -> bool {
        matches!(self.data, CUSTOM | CUSTOM_READ)
    }

    /// Returns the data type that a client program receives.
    pub(crate) fn data_name(&self) -> &'static str {
        if self.is_custom() { CUSTOM } else { self.data }
    }

    /// Returns the name of the level, which may be one of the subject's own `levels`.
    pub(crate) fn level_name(&self, levels: &Levels) -> String {
        let selected = if self.is_read() { levels.read_level() } else { levels.write_level() };
        self.step_level.or(selected).map_or_else(|| self.level.to_string(), str::to_owned)
    }

    /// Returns whether a node may respond from its local, possibly stale data.
    pub fn is_local(&self) -> bool {
        matches!(self.level, Level::One | Level::Any)
    }
}

/// Returns a static copy of the name of a custom operation or a level. Each distinct name is allocated once.
fn intern(name: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = names.get(name) {
        return known;
    }
    let name: &'static str = name.to_owned().leak();
    names.insert(name);
    name
}

/// Returns the name of a workload's data type.
fn data_type_name(workload: &WorkloadSpec) -> &'static str {
    match workload {
        WorkloadSpec::Set(_) => "set",
        WorkloadSpec::Counter(_) => "counter",
        WorkloadSpec::Broadcast(_) => "broadcast",
        WorkloadSpec::Membership(_) => "membership",
        WorkloadSpec::Data(spec) => spec.data.definition().data_name,
        _ => "register",
    }
}

/// The result of a request.
#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    /// The operation took effect. The value is the result of a read, or null.
    Ok(Value),
    /// The operation definitely did not and will not take effect, for the given reason.
    Fail(String),
    /// The operation may have taken effect or may still do so, for the given reason.
    Unknown(String),
}

/// Converts a JSON value to a history value.
pub(crate) fn datum(value: &Value) -> Datum {
    match value {
        Value::Null => Datum::Nil,
        Value::Bool(flag) => Datum::Bool(*flag),
        Value::Number(number) => match number.as_i64() {
            Some(integer) => Datum::Int(integer),
            None if number.is_u64() => Datum::Exact(number.to_string().into()),
            None => Datum::Float(number.as_f64().unwrap_or(f64::NAN)),
        },
        Value::String(text) => Datum::text(text),
        Value::Array(items) => Datum::List(items.iter().map(datum).collect()),
        Value::Object(entries) => {
            let mut entries: Vec<_> = entries.iter().map(|(key, value)| (Datum::text(key), datum(value))).collect();
            entries.sort_by(|a, b| a.0.cmp(&b.0));
            Datum::Map(entries)
        }
    }
}
