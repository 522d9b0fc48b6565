//! The requests and results that pass between the steps of a scenario and an environment.

use std::collections::BTreeMap;

use hearsay_checkers::record::Record;
use hearsay_checkers::{Event, EventType, Items, SIBLINGS_MARKER, export};
use hearsay_core::NodeId;
use hearsay_workloads::Action;
use serde_json::{Value, json};

/// One attempt at the operation of a step.
#[derive(Clone, Debug)]
pub struct StepRequest {
    /// The slot of the step's client.
    pub slot: u64,
    /// The node that receives the request.
    pub node: NodeId,
    /// The action to perform.
    pub action: Action,
    /// The name of the consistency level, if it is not that of the workload.
    pub level: Option<String>,
    /// Whether a fault may have broken a connection of the client without its knowledge.
    pub renews_connection: bool,
}

/// The completion of such an attempt.
#[derive(Clone, Debug)]
pub struct StepResponse {
    pub(crate) kind: EventType,
    /// The function in the history. A client reads a set instead of a `remove` if it knows no element.
    pub(crate) function: String,
    pub(crate) value: Value,
    pub(crate) error: Option<String>,
}

impl From<&Event> for StepResponse {
    fn from(event: &Event) -> StepResponse {
        let siblings = event.error.as_deref().and_then(siblings_in);
        let error = if siblings.is_none() { event.error.clone() } else { None };
        let value = match &event.items {
            Some(Items::Numbers(numbers)) => json!(numbers),
            Some(Items::Rows(rows)) => rows.iter().map(|(key, value)| (key.clone(), json!(value))).collect(),
            None => siblings.unwrap_or_else(|| json!(event.value)),
        };
        StepResponse { kind: event.kind, function: event.f.as_str().to_owned(), value, error }
    }
}

impl From<&Record> for StepResponse {
    fn from(record: &Record) -> StepResponse {
        let error = record.error.as_deref();
        let error = error.map(|error| error.as_name().map_or_else(|| export::json(error), str::to_owned));
        let siblings = if record.kind == EventType::Ok { error.as_deref().and_then(siblings_in) } else { None };
        let function = record.f.as_ref().to_owned();
        let value = serde_json::from_str(&export::json(&record.value)).unwrap_or_default();
        StepResponse {
            kind: record.kind,
            function,
            error: if siblings.is_none() { error } else { None },
            value: siblings.unwrap_or(value),
        }
    }
}

impl StepResponse {
    /// Converts the rows of a subject's scan to a map from keys to values, which is the form of `returns`.
    pub(crate) fn with_rows_as_map(self) -> StepResponse {
        let Value::Array(rows) = &self.value else { return self };
        let value = rows.iter().map(|row| (row[0].as_str().unwrap_or_default().to_owned(), row[1].clone())).collect();
        StepResponse { value, ..self }
    }
}

/// Returns the siblings that the error text of a read lists.
fn siblings_in(error: &str) -> Option<Value> {
    serde_json::from_str(&format!("[{}", error.split_once(SIBLINGS_MARKER)?.1)).ok()
}

/// The end of the command of a step, with a clause that describes it and quotes the output.
#[derive(Clone, Debug)]
pub enum CommandEnd {
    /// The command succeeded.
    Succeeded(String),
    /// The command reported a failed test, a failed assertion or the exit code 1.
    Failed(String),
    /// The command did not finish its work.
    Error(String),
}

/// The text of the value of each key at one node. A key of which the node is not a replica has no entry.
pub type Copies = BTreeMap<String, String>;

/// The text in [`Copies`] for a key without a value.
pub const NO_VALUE: &str = "nothing";
