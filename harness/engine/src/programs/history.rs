//! Reads the histories that the programs wrote, as `hearsay check` reads several files.
//!
//! The models check the original files. The run's own history is a merged copy on the run's clock,
//! for the timeline, the logs and the statistics.

use std::fs::{self, File};
use std::io::{self, BufWriter, Read};
use std::path::PathBuf;

use hearsay_checkers::export::{ExportFormat, write_recording};
use hearsay_checkers::import::{Description, LoadError, Settings};
use hearsay_checkers::record::Recording;
use hearsay_checkers::transactions::Level;
use hearsay_checkers::{
    Case, CheckOptions, EventType, FaultWindow, Judgement, REGISTER_MODELS, UnknownChecker, Verdict, judge,
};
use hearsay_support::internal::SortedMap;
use hearsay_workloads::CommandSpec;

use super::unknown;
use crate::facts::{Ending, ProgramExit};
use crate::spans::spans;
use crate::store::{RunDirectory, StoreError};

/// A clock that shows less than this, in nanoseconds, counts from the start of its own process.
const CLOCK_MARGIN: u64 = 5_000_000_000;
/// The models that no further operation can satisfy once they are violated.
const SELF_CONTAINED_MODELS: [&str; 2] = ["bank", "unique-ids"];
/// The models of other data than registers and transactions that need no final reads.
const PREFIX_MODELS: [&str; 7] = ["counter", "fenced-lock", "mutex", "queue", "reentrant-mutex", "semaphore", "stack"];

/// Replaces the run's empty history by the merged histories of its programs. `clocks` has the start of
/// the workload on each clock that they may have used, and `elapsed` the time since then, in nanoseconds.
///
/// # Errors
/// Returns an error if the file cannot be written. The verdicts report a history that cannot be read.
pub fn store_history(spec: &CommandSpec, run: &RunDirectory, clocks: &[u64], elapsed: u64) -> Result<(), StoreError> {
    let Ok((mut recording, _)) = read(spec, &run.list_program_histories()) else { return Ok(()) };
    // Without times, the operations belong to no phase.
    let Some((first, last)) = time_range(&recording).filter(|_| recording.operations().is_ok()) else {
        return Ok(());
    };

    let start = clocks.iter().copied().find(|start| last.abs_diff(*start) <= elapsed).unwrap_or(first);
    for record in &mut recording.records {
        record.time = record.time.map(|time| time.saturating_sub(start));
    }
    File::create(run.history())
        .and_then(|file| write_recording(&recording, ExportFormat::Jsonl, BufWriter::new(file)))
        .map_err(|source| StoreError::Io { action: "cannot write", path: run.history(), source })
}

fn time_range(recording: &Recording) -> Option<(u64, u64)> {
    let times = || recording.client_records().filter_map(|record| record.time);
    times().min().zip(times().max())
}

/// Reads some files as one history. The error is a sentence for a verdict.
fn read(spec: &CommandSpec, paths: &[PathBuf]) -> Result<(Recording, Description), String> {
    let unreadable = |error: &dyn std::fmt::Display| format!("The programs' history cannot be read: {error}");
    let mut settings = Settings::default();
    settings.use_reading(spec.reading().map_err(|error| unreadable(&error))?);
    settings
        .interpret_for_built_in_models(&spec.check_options().map_err(|error| unreadable(&error))?.ignored_functions);

    // A repeated driver can leave more files than a process may open at once.
    let mut files = Vec::new();
    for path in paths {
        let name = format!("histories/{}", path.file_name().unwrap_or_default().display());
        let bytes = fs::read(path).map_err(|error| unreadable(&format!("{name}: {error}")))?;
        files.extend((!bytes.is_empty()).then(|| (name, io::Cursor::new(bytes))));
    }
    if files.is_empty() {
        return Err("No program wrote a history. Write it to the file that `HEARSAY_HISTORY` names.".to_owned());
    }

    let readers = files.iter_mut().map(|(name, bytes)| (name.as_str(), bytes as &mut dyn Read));
    let imported = settings.read(&mut Vec::from_iter(readers));
    match imported.recording {
        Ok(recording) => Ok((recording, imported.description)),
        Err(LoadError::File { file, error }) => Err(unreadable(&format!("{}: {error}", files[file].0))),
        Err(error) => Err(unreadable(&error)),
    }
}

/// The merged history of a run's programs.
pub(crate) struct WrittenHistory {
    case: Result<Case, String>,
    options: CheckOptions,
    /// A program that may not have written all of its operations, and the time until which it has.
    incomplete: Option<(u64, String)>,
}

impl WrittenHistory {
    pub(crate) fn load(spec: &CommandSpec, paths: &[PathBuf], programs: &[ProgramExit], run: &Case) -> WrittenHistory {
        let killed = programs.iter().filter(|exit| !matches!(exit.ending, Ending::Exited(_)));
        let incomplete = killed.filter_map(|exit| {
            let path = paths.iter().find(|path| path.ends_with(exit.history_name()))?;
            Some((complete_until(spec, path, paths.len() == 1)?, exit.name.clone()))
        });

        let incomplete = incomplete.min();
        let case = read(spec, paths).and_then(|(recording, description)| {
            let (first, last) = time_range(&recording).unwrap_or_default();
            let length = programs.iter().map(|exit| exit.ended).max().unwrap_or(0);
            let is_implausible = last > 0 && (first < CLOCK_MARGIN || last - first > length + CLOCK_MARGIN);
            if description.formats.len() > 1 && is_implausible {
                return Err("The times of the programs' histories are not on one clock. Use the wall clock, with the \
                            same unit in every program."
                    .to_owned());
            }

            // The run's copy of the history has the same first operation.
            let start = spans(run).iter().map(|span| span.time.start).min().map(|time| first.saturating_sub(time));
            let shift = |it: &FaultWindow| {
                Some(FaultWindow { from: it.from.checked_add(start?)?, to: it.to.checked_add(start?)?, ..it.clone() })
            };
            Ok(Case {
                recording: Some(recording),
                faults: run.faults.iter().filter_map(shift).collect(),
                ..Case::default()
            })
        });
        WrittenHistory { case, options: spec.check_options().unwrap_or_default(), incomplete }
    }

    /// Checks a model with the campaign's options, within the resources that `limits` allows.
    pub(crate) fn check(&self, model: &str, limits: &CheckOptions) -> Result<Verdict, UnknownChecker> {
        let mut options = CheckOptions { threads: limits.threads, ..self.options.clone() };
        options.budget.stop.clone_from(&limits.budget.stop);
        let check = |case: &Case| Ok(judge(case, &[model], &options)?.remove(0));
        let case = match &self.case {
            Ok(case) => case,
            Err(reason) => return check(&Case::default()).map(|_| unknown(model, vec![reason.clone()])),
        };

        let mut verdict: Verdict = check(case)?;
        // No unrecorded addition can remove an element from a set.
        let is_loss = matches!(model, "set" | "set-full") && verdict.kinds.iter().any(|found| found.kind == "lost");
        let is_certain = is_loss || SELF_CONTAINED_MODELS.contains(&model);
        let doubt = self.incomplete.as_ref().filter(|_| verdict.judgement == Judgement::Violated && !is_certain);
        let Some((until, program)) = doubt else { return Ok(verdict) };

        let mut complete = case.clone();
        complete.recording.iter_mut().for_each(|it| it.records.retain(|record| record.time < Some(*until)));
        let certain: Verdict = check(&complete)?;
        let applies_to_prefix = PREFIX_MODELS.contains(&model)
            || Level::find(model).is_some()
            || REGISTER_MODELS.iter().any(|known| known.name == model);
        if applies_to_prefix && certain.judgement == Judgement::Violated {
            return Ok(certain);
        }
        verdict.explanation.push(format!(
            "`{program}` did not exit by itself, so its history may lack operations that explain this. Let it close \
             the file and exit when it is asked to stop."
        ));
        Ok(unknown(model, verdict.explanation))
    }
}

/// Returns the time before which the file of a killed process lacks no operation. Returns `None` if the
/// missing operations cannot have affected a recorded operation.
fn complete_until(spec: &CommandSpec, path: &PathBuf, is_only_file: bool) -> Option<u64> {
    let Ok((recording, description)) = read(spec, std::slice::from_ref(path)) else { return Some(0) };
    if !description.has_one_record_per_operation {
        let last = time_range(&recording).unwrap_or_default().1;
        return (!is_only_file || description.doubt.is_some()).then_some(last);
    }

    // Each client may have had an operation in flight, unless an indeterminate operation retired it.
    let last_records = SortedMap::from_iter(recording.client_records().map(|it| (it.process.to_string(), it)));
    let active = last_records.into_values().filter(|record| matches!(record.kind, EventType::Ok | EventType::Fail));
    Some(active.filter_map(|record| record.time).min().unwrap_or(0))
}
