//! Reads the data for a run's HTML page from its directory. Runs of all releases are supported.

use std::collections::BTreeMap;
use std::io::{BufRead, ErrorKind};
use std::path::Path;

use hearsay_checkers::{Event, EventType, Items, Outcome};
use hearsay_engine::report::FaultReport;
use hearsay_engine::store::{RunDirectory, StoreError, load_json, open_lines};
use hearsay_report::page::{Drawing, PageOperation, SmallerPlan};
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// Calls `on_line` with each JSON line of a file. A truncated last line is ignored, and a missing
/// file counts as empty.
pub(super) fn each_line<T: DeserializeOwned>(path: &Path, mut on_line: impl FnMut(T)) -> Result<(), StoreError> {
    let failed = |source| StoreError::Io { action: "cannot read", path: path.to_owned(), source };
    let mut file = match open_lines(path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(failed(error)),
    };
    let mut line = Vec::new();
    for number in 1.. {
        line.clear();
        if file.read_until(b'\n', &mut line).map_err(failed)? == 0 {
            break;
        }
        match serde_json::from_slice(&line) {
            Ok(value) => on_line(value),
            Err(_) if !line.ends_with(b"\n") => break,
            Err(error) => {
                let reason = format!("line {number}: {error}");
                return Err(StoreError::Damaged { path: path.to_owned(), reason });
            }
        }
    }
    Ok(())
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

/// Reconstructs the fault reports of an unfinished run from its fault log.
pub(super) fn faults(run: &RunDirectory) -> Result<Vec<FaultReport>, StoreError> {
    #[derive(Deserialize)]
    struct Line {
        time: u64,
        fault: String,
        name: String,
        step: String,
        evidence: Option<Evidence>,
    }

    #[derive(Deserialize)]
    struct Evidence {
        /// Whether the fault took effect.
        bit: Option<bool>,
        healed: Option<bool>,
        #[serde(default)]
        sentences: Vec<String>,
    }

    let mut faults: Vec<FaultReport> = Vec::new();
    each_line(&run.faults(), |line: Line| {
        let position = faults.iter().position(|fault| fault.id == line.fault).unwrap_or_else(|| {
            faults.push(FaultReport {
                id: line.fault.clone(),
                name: line.name.clone(),
                nodes: String::new(),
                from: None,
                to: None,
                left_out: false,
                bit: false,
                bit_evidence: String::new(),
                healed: false,
                heal_evidence: "the run ended before the fault was healed".to_owned(),
            });
            faults.len() - 1
        });

        let fault = &mut faults[position];
        let Some(evidence) = line.evidence else { return };
        fault.bit |= evidence.bit == Some(true);
        fault.healed |= evidence.healed == Some(true);
        let description = evidence.sentences.join(" ");
        match line.step.as_str() {
            "inject" => (fault.from, fault.bit_evidence) = (Some(line.time), description),
            "heal" => (fault.to, fault.heal_evidence) = (Some(line.time), description),
            _ => {}
        }
    })?;
    Ok(faults)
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
