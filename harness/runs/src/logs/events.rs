//! Turns the faults and the operations of a run into entries of its merged log.

use std::collections::BTreeMap;

use hearsay_engine::NodeRoles;
use hearsay_engine::report::FaultReport;
use hearsay_engine::store::{RunDirectory, StoreError};
use hearsay_report::logs::{EntryKind, LogEntry};
use serde::Deserialize;
use serde_json::Value;

use crate::fault_log::FaultStep;
use crate::json_lines::{self, Stream};

/// Describes a step of a fault. Only the fault's report names its nodes.
pub(super) fn fault_entry(step: FaultStep, report: Option<&FaultReport>, roles: &NodeRoles) -> LogEntry {
    let nodes =
        report.filter(|it| !it.nodes.is_empty()).map(|it| format!(" ({})", roles.label(&it.nodes))).unwrap_or_default();
    let verb = match step.step.as_str() {
        "inject" => "injected",
        "heal" if step.evidence.as_ref().is_some_and(|evidence| evidence.healed == Some(false)) => "tried to heal",
        "heal" => "healed",
        "proven" | "not-proven" => "after",
        "left-out" => "skipped",
        other => other,
    };
    let details = step.text.or(step.evidence.map(|evidence| evidence.sentences.join(" ")));
    let details = details.filter(|text| !text.is_empty()).map(|text| format!(": {text}")).unwrap_or_default();

    LogEntry::new(Some(step.time as i64), EntryKind::Fault, step.fault, format!("{verb} {}{nodes}{details}", step.name))
}

/// An event in the history of any workload.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct OperationEvent {
    /// The index of the operation's invocation, by which verdicts name the operation.
    pub(super) index: u64,
    time: Option<i64>,
    #[serde(rename = "type")]
    kind: String,
    process: Value,
    f: Value,
    key: Value,
    value: Value,
    node: Option<String>,
    error: Value,
}

impl OperationEvent {
    /// Reads the history of a run.
    pub(super) fn all(run: &RunDirectory) -> Result<Stream<'static, OperationEvent>, StoreError> {
        let mut in_flight = BTreeMap::new();
        let mut pair = move |mut event: OperationEvent| {
            if event.kind == "invoke" {
                in_flight.insert(event.process.as_u64(), (event.index, event.node.clone()));
            } else if let Some((index, node)) = in_flight.remove(&event.process.as_u64()) {
                event.index = index;
                event.node = event.node.take().or(node);
            }
            event
        };
        Ok(Box::new(json_lines::read(&run.history())?.map(move |event| event.map(&mut pair))))
    }

    pub(super) fn entry(&self, is_in_violation: bool) -> LogEntry {
        let mut text = format!("op {}, process {}: {}", self.index, self.process, self.kind);
        for (separator, part) in [(" ", &self.f), (" ", &self.key), (" ", &self.value), (": ", &self.error)] {
            match part {
                Value::Null => {}
                Value::String(word) => text.extend([separator, word]),
                other => text.extend([separator, &other.to_string()]),
            }
        }
        if self.kind == "ok" && self.value.is_null() && self.f.as_str().is_some_and(|f| f.contains("read")) {
            text += " null";
        }

        let mut entry = LogEntry::new(self.time, EntryKind::Operation, self.node.clone().unwrap_or_default(), text);
        entry.violation = is_in_violation;
        entry
    }
}
