//! Completes the files of a run: keeps secrets out of them, and reports incomplete logs and a full store.

use std::io::{ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};

use hearsay_engine::facts::Facts;
use hearsay_engine::report::ProblemKind;
use hearsay_engine::store::{JsonLines, RunDirectory, StoreError};
use hearsay_engine::{Fact, FaultLine, RunOutcome};
use hearsay_plan::Plan;
use hearsay_plan::subject::Secret;
use hearsay_workloads::CommandSpec;
use nix::time::ClockId;
use serde_json::Value;

use crate::logs::{self, HEAD_BYTES};
use crate::overload::nanoseconds;
use crate::process::Nodes;

/// A store without space for this many bytes is full.
const PROBE_BYTES: usize = 16 << 10;
/// The free space below which a node's own report of a full disk is believed. A node may ask for
/// much space at once, or free some before it exits.
const SCARCE_BYTES: u128 = 1 << 30;
const HELP: &str = "free some space, or choose another directory with --store";

/// Closes the logs of a run, and reports those that are incomplete.
pub(crate) fn close_logs(directory: &RunDirectory, outcome: &mut RunOutcome) {
    let mut shortened = Vec::new();
    let mut first_error = None;
    for (path, closed) in logs::close_all(&directory.logs()) {
        let name = format!("logs/{}", path.file_name().unwrap_or_default().display());
        match closed {
            Ok(false) => {}
            Ok(true) => shortened.push(name),
            Err(error) => first_error = first_error.or(Some((name, error))),
        }
    }

    if !shortened.is_empty() {
        outcome.notes.push(format!(
            "{} exceeded {} MiB; of the further output, only crash messages and the end were stored",
            shortened.join(", "),
            HEAD_BYTES >> 20
        ));
    }
    if let Some((name, error)) = first_error {
        outcome.problem(ProblemKind::Harness, format!("cannot write {name}: {error}; {HELP}"));
    }
}

/// Returns a fact if the store is full and that can have harmed the nodes. It cannot harm them
/// through their logs, but their disks or their working directory may share its file system.
pub(crate) fn full_store(plan: &Plan, directory: &RunDirectory, nodes: &Nodes) -> Option<Fact> {
    // While a run has secrets, a temporary directory covers its data.
    let store = &directory.data();
    let device = |path: &Path| Path::new(".").join(path).metadata().ok().map(|metadata| metadata.dev());
    let works_there = plan.subject.as_ref().is_some_and(|subject| device(&subject.folder) == device(store));
    if !nodes.has_plain_disks() && !works_there {
        return None;
    }

    // Unlike the count of free blocks, a write also reflects quotas and reserved blocks.
    let probe = reserve_space(store);
    let is_full = probe.is_err_and(|error| matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded));

    let is_scarce = nix::sys::statvfs::statvfs(store)
        .is_ok_and(|space| u128::from(space.blocks_available()) * u128::from(space.fragment_size()) < SCARCE_BYTES);
    let was_refused = |node| nodes.log_tail(node).to_lowercase().contains("no space left on device");
    let is_too_small = is_scarce && nodes.has_plain_disks() && nodes.all().into_iter().any(was_refused);

    let (place, help) = match Secret::all_in_use().is_empty() {
        true => (directory.path().to_owned(), HELP),
        false => (std::env::temp_dir(), "free some space, or choose another directory with TMPDIR"),
    };
    (is_full || is_too_small)
        .then(|| Fact::StoreFull(format!("{} has no space for the nodes' files; {help}", place.display())))
}

/// Occupies some space in `directory` until the file is dropped.
pub(crate) fn reserve_space(directory: &Path) -> std::io::Result<std::fs::File> {
    let mut file = tempfile::tempfile_in(directory)?;
    file.write_all(&[1; PROBE_BYTES])?;
    Ok(file)
}

/// Stores the facts without any secret that their messages quote. The logs are already redacted.
pub(crate) fn save_facts(plan: &Plan, directory: &RunDirectory, mut facts: Facts) -> Result<(), StoreError> {
    if plan.subject.is_none() {
        // The simulator must be able to reproduce the signature, and it knows only the message.
        for exit in &mut facts.exits {
            exit.signature.clone_from(&exit.crash);
        }
    }
    let incidents = facts.incidents.iter_mut().map(|incident| &mut incident.problem.message);
    for message in facts.exits.iter_mut().map(|exit| &mut exit.message).chain(incidents) {
        *message = Secret::redact_all(message);
    }
    facts.save(directory)
}

/// Stores the histories of the programs as the history of a workload that `began` at this time.
pub(crate) fn merge_histories(spec: &CommandSpec, directory: &RunDirectory, began: Instant) -> Result<(), StoreError> {
    // A failure is reported after the run, when the redaction is repeated.
    let _ = crate::kept_data::redact_histories(directory);

    let start_on = |clock: ClockId| Duration::from(clock.now().ok()?).checked_sub(began.elapsed()).map(nanoseconds);
    let clocks = Vec::from_iter([ClockId::CLOCK_REALTIME, ClockId::CLOCK_MONOTONIC].into_iter().filter_map(start_on));
    hearsay_engine::store_history(spec, directory, &clocks, nanoseconds(began.elapsed()))
}

/// Appends a fault record without any secret that its evidence quotes.
pub(crate) fn append_fault_line(file: &mut JsonLines, line: &FaultLine<'_>) -> Result<(), StoreError> {
    if Secret::all_in_use().is_empty() {
        return file.append(line);
    }

    let mut record = serde_json::to_value(line).expect("fault records always serialize");
    redact_evidence(&mut record, false);
    file.append(&record)
}

/// Redacts the free text in a fault record. Other strings are names, which must stay readable even
/// if a short secret happens to occur in them.
fn redact_evidence(value: &mut Value, is_text: bool) {
    match value {
        Value::String(text) if is_text => *text = Secret::redact_all(text),
        Value::Array(items) => {
            for item in items.iter_mut() {
                redact_evidence(item, is_text);
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields.iter_mut() {
                redact_evidence(field, matches!(name.as_str(), "sentences" | "left_out" | "text"));
            }
        }
        _ => {}
    }
}

/// Replaces the time limit of a preload in the stored plan by the number of keys, so that a replay has the same data.
pub(crate) fn pin_preload(plan: &Plan, directory: &RunDirectory, facts: &Facts) -> Result<(), hearsay_plan::PlanError> {
    let keys = facts.preload.as_ref().map_or(0, |preload| preload.keys);
    let Some(mut preload) = plan.preload.filter(|preload| preload.within_ms.is_some() && keys > 0) else {
        return Ok(());
    };
    preload.keys = keys;
    preload.within_ms = None;
    // A full store must not destroy the plan.
    let draft = directory.plan().with_extension("new");
    plan.changed(|plan| plan.preload = Some(preload)).save(&draft)?;
    std::fs::rename(&draft, directory.plan())
        .map_err(|source| hearsay_plan::PlanError::Unwritable { path: draft, source })
}
