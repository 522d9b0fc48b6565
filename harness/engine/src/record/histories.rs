//! The history files that the programs of the `command` workload write.
//!
//! The models check the original files. The run's own history is a merged copy on the run's clock,
//! for the timeline, the logs and the statistics.

use std::fs;
use std::fs::File;
use std::io::{BufWriter, Read};
use std::path::PathBuf;

use hearsay_checkers::export::{ExportFormat, write_recording};
use hearsay_checkers::import::{Description, LoadError, Settings};
use hearsay_checkers::record::Recording;
use hearsay_workloads::CommandSpec;

use crate::store::{RunDirectory, StoreError};

/// The contents of one file.
#[derive(Clone, Debug)]
pub(crate) struct ProgramHistory {
    pub(crate) name: String,
    pub(crate) bytes: Vec<u8>,
}

impl ProgramHistory {
    pub(crate) fn load_all(run: &RunDirectory) -> Result<Vec<ProgramHistory>, StoreError> {
        let paths = fs::read_dir(run.program_histories()).into_iter().flatten().flatten().map(|it| it.path());
        let load = |path: PathBuf| match fs::read(&path) {
            Ok(bytes) => Ok(ProgramHistory { name: path.file_name().unwrap_or_default().display().to_string(), bytes }),
            Err(source) => Err(StoreError::Io { action: "cannot read", path, source }),
        };
        std::collections::BTreeSet::from_iter(paths).into_iter().map(load).collect()
    }
}

/// The reason why the files are not one history. The messages are sentences for a verdict.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HistoryError {
    #[error("The programs' history cannot be read: {0}")]
    Unreadable(String),
    #[error("No program wrote a history. Write it to the file that `HEARSAY_HISTORY` names.")]
    Missing,
    #[error(
        "The times of the programs' histories are not on one clock. Use the wall clock, with the same unit in every program."
    )]
    SeveralClocks,
}

/// Replaces the run's empty history by the merged histories of its programs. `clocks` has the start of
/// the workload on each clock that they may have used, and `elapsed` the time since then, in nanoseconds.
///
/// # Errors
/// Returns an error if the file cannot be written. The verdicts report a history that cannot be read.
pub fn store_history(spec: &CommandSpec, run: &RunDirectory, clocks: &[u64], elapsed: u64) -> Result<(), StoreError> {
    let Ok((mut recording, _)) = read_histories(spec, &ProgramHistory::load_all(run)?) else { return Ok(()) };
    // Without times, the operations belong to no phase.
    let Some((first, last)) = recording.operations().ok().and_then(|_| time_range(&recording)) else { return Ok(()) };

    let start = clocks.iter().copied().find(|start| last.abs_diff(*start) <= elapsed).unwrap_or(first);
    for record in &mut recording.records {
        record.time = record.time.map(|time| time.saturating_sub(start));
    }
    File::create(run.history())
        .and_then(|file| write_recording(&recording, ExportFormat::Jsonl, BufWriter::new(file)))
        .map_err(|source| StoreError::Io { action: "cannot write", path: run.history(), source })
}

pub(crate) fn time_range(recording: &Recording) -> Option<(u64, u64)> {
    let times = || recording.client_records().filter_map(|record| record.time);
    times().min().zip(times().max())
}

/// Reads some files as one history, as `hearsay check` does.
pub(crate) fn read_histories(
    spec: &CommandSpec,
    files: &[ProgramHistory],
) -> Result<(Recording, Description), HistoryError> {
    let unreadable = |error: &dyn std::fmt::Display| HistoryError::Unreadable(error.to_string());
    let mut settings = Settings::default();
    settings.use_reading(spec.reading().map_err(|error| unreadable(&error))?);
    settings
        .interpret_for_built_in_models(&spec.check_options().map_err(|error| unreadable(&error))?.ignored_functions);

    let written = files.iter().filter(|file| !file.bytes.is_empty());
    let mut files = Vec::from_iter(written.map(|file| (format!("histories/{}", file.name), &file.bytes[..])));
    if files.is_empty() {
        return Err(HistoryError::Missing);
    }

    let readers = files.iter_mut().map(|(name, bytes)| (name.as_str(), bytes as &mut dyn Read));
    let imported = settings.read(&mut Vec::from_iter(readers));
    match imported.recording {
        Ok(recording) => Ok((recording, imported.description)),
        Err(LoadError::File { file, error }) => Err(unreadable(&format!("{}: {error}", files[file].0))),
        Err(error) => Err(unreadable(&error)),
    }
}
