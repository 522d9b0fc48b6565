//! Reads the data for a run's HTML page from its directory.

use std::collections::BTreeMap;
use std::path::Path;

use hearsay_checkers::{Event, EventType, Items, Outcome};
use hearsay_engine::store::{RunDirectory, StoreError, load_json};
use hearsay_report::page::{Drawing, PageOperation, SmallerPlan};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::json_lines;

/// Calls `on_line` with each JSON line of a file. A truncated last line is ignored, and a missing
/// file counts as empty.
pub(super) fn each_line<T: DeserializeOwned + 'static>(
    path: &Path,
    mut on_line: impl FnMut(T),
) -> Result<(), StoreError> {
    json_lines::read(path)?.try_for_each(|line| line.map(&mut on_line))
}

/// Reads the operations of a run's history. Unlike the checkers' operations, these include the time
/// at which a client gave up.
pub(super) fn operations(run: &RunDirectory) -> Result<Vec<PageOperation>, StoreError> {
    let mut operations: Vec<PageOperation> = Vec::new();
    let mut open: BTreeMap<u64, usize> = BTreeMap::new();
    each_line(&run.history(), |event: Event| {
        let value = format_value(&event);
        let outcome = match event.kind {
            EventType::Invoke => {
                open.insert(event.process.0, operations.len());
                operations.push(PageOperation {
                    index: event.index,
                    process: event.process.0,
                    f: event.f.as_str().to_owned(),
                    key: event.key,
                    value,
                    invoked: event.time,
                    ended: None,
                    outcome: Outcome::Info,
                    node: event.node,
                    error: None,
                });
                return;
            }
            EventType::Ok => Outcome::Ok,
            EventType::Fail => Outcome::Fail,
            EventType::Info => Outcome::Info,
        };

        // A completion without an invocation has no start to draw.
        let Some(operation) = open.remove(&event.process.0).map(|position| &mut operations[position]) else { return };
        operation.ended = Some(event.time);
        operation.outcome = outcome;
        operation.error = event.error;
        if event.kind == EventType::Ok {
            operation.value = value;
        }
    })?;
    Ok(operations)
}

/// Formats the value, list or rows of an event for display.
fn format_value(event: &Event) -> Option<String> {
    match &event.items {
        None => event.value.map(|value| value.to_string()),
        Some(Items::Numbers(numbers)) => Some(format!("{numbers:?}")),
        Some(Items::Rows(rows)) => {
            let rows: Vec<String> = rows.iter().map(|(key, value)| format!("{key}={value}")).collect();
            Some(rows.join(" "))
        }
    }
}

/// Reads the result of `hearsay shrink` from the run's directory or its `shrunk` subdirectory.
pub(super) fn smaller_plan(run: &RunDirectory) -> Result<Option<SmallerPlan>, StoreError> {
    #[derive(Deserialize)]
    struct Shrunk {
        replay: String,
    }
    for directory in [run.path().to_owned(), run.path().join("shrunk")] {
        if let Some(Shrunk { replay }) = load_json(&directory.join("shrink.json"))? {
            let text = std::fs::read_to_string(directory.join("shrink.txt")).unwrap_or_default();
            return Ok(Some(SmallerPlan { text, replay }));
        }
    }
    Ok(None)
}

/// Reads the run's diagram. That of the shrunk plan is preferred, because it shows only the
/// violation.
pub(super) fn drawing(run: &RunDirectory) -> Option<Drawing> {
    let read =
        |run: &RunDirectory, is_of_smaller| Some(Drawing { svg: std::fs::read(run.drawing()).ok()?, is_of_smaller });
    read(&RunDirectory::open(&run.path().join("shrunk")), true).or_else(|| read(run, false))
}
