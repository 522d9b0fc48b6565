//! Lists the runs in a store, and deletes old runs.

use std::fs::TryLockError;
use std::path::{Path, PathBuf};
use std::{fs, io};

use comfy_table::{CellAlignment, Table, presets};
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::store::{RunDirectory, RunLock, check_latest_link, load_json, start_time};
use hearsay_report::counted;
use serde::Serialize;

use crate::RunsError;

/// A stored run.
#[derive(Debug, Serialize)]
pub struct Stored {
    /// The name of its campaign.
    pub campaign: String,
    /// The start in local time, such as `20261123T171103`.
    pub(crate) time: String,
    /// The seed, or `None` if the run did not finish.
    pub(crate) seed: Option<u64>,
    pub(crate) simulated: bool,
    /// Whether a process is still writing the run.
    pub(crate) running: bool,
    /// The outcome, or `None` if the run was aborted or is still running.
    pub(crate) outcome: Option<Outcome>,
    /// How long its cluster ran, simulated or real.
    pub(crate) seconds: Option<u64>,
    pub(crate) bytes: u64,
    pub(crate) directory: PathBuf,
}

impl Stored {
    /// Formats the start time, such as `2026-11-23 17:11:03`.
    pub(crate) fn began(&self) -> String {
        let (date, time) = self.time.split_at(8);
        let time = &time[1..];
        format!("{}-{}-{} {}:{}:{}", &date[..4], &date[4..6], &date[6..], &time[..2], &time[2..4], &time[4..])
    }

    /// Whether the run has ended with an unexpected result or without any.
    pub fn is_failure(&self) -> bool {
        !self.running && self.outcome != Some(Outcome::AsExpected)
    }

    /// Returns the verdict, or the reason why the run has none.
    pub(crate) fn status(&self) -> &'static str {
        if self.running { "running" } else { self.outcome.map_or("did not finish", Outcome::words) }
    }
}

/// The runs in a store, as `--json` prints them.
#[derive(Debug, Serialize)]
pub struct Listing {
    runs: Vec<Stored>,
    /// The runs that were deleted.
    removed: Vec<Stored>,
}

/// Deletes all of the `selected` runs except the first `keep`. Runs that are running or in use are
/// never deleted, and neither are failures if `keep_failures` is set.
pub fn prune(
    store: &Path,
    selected: Vec<Stored>,
    keep: Option<usize>,
    keep_failures: bool,
) -> Result<Listing, RunsError> {
    let mut runs = Vec::new();
    let mut removed = Vec::new();
    for run in selected {
        // A run that has ended since it was listed may have become a failure.
        let is_retained =
            keep.is_none_or(|limit| runs.len() < limit) || keep_failures && run.is_failure() || run.running;
        let failed = |error| RunsError::Delete(run.directory.clone(), error);
        if !is_retained && delete_unless_locked(&run.directory).map_err(failed)? {
            removed.push(run);
        } else {
            runs.push(run);
        }
    }
    if !removed.is_empty() {
        repair_latest_link(store).map_err(|error| RunsError::LinkLatest(store.join("latest"), error))?;
    }
    Ok(Listing { runs, removed })
}

/// Returns whether the run is gone.
fn delete_unless_locked(directory: &Path) -> io::Result<bool> {
    let run = RunDirectory::open(directory);
    let deleted = match run.try_lock() {
        Ok(lock) => {
            // No command starts to use a run without a plan. NFS cannot remove the directory of an open file.
            let removed = fs::remove_file(run.plan());
            drop(lock);
            removed.and_then(|()| fs::remove_dir_all(directory))
        }
        Err(TryLockError::WouldBlock) => return Ok(false),
        Err(TryLockError::Error(error)) => Err(error),
    };
    // Another command may have deleted the run first.
    deleted.or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) }).map(|()| true)
}

/// Keeps [`prune`] from deleting the stored run that is or contains `path`, until the result is dropped.
///
/// # Errors
/// Returns an error if that run is still running.
pub fn protect_run_around(path: &Path) -> Result<Option<RunLock>, RunsError> {
    let existing = Path::new(".").join(path).ancestors().find_map(|path| path.canonicalize().ok()).unwrap_or_default();
    let is_run = |directory: &&Path| {
        let time = directory.file_name().and_then(|name| start_time(name.to_str()?));
        time.is_some() && RunDirectory::open(directory).plan().exists()
    };
    let Some(directory) = existing.ancestors().find(is_run) else { return Ok(None) };

    match RunDirectory::open(directory).try_lock_shared() {
        Ok(lock) => Ok(Some(lock)),
        Err(TryLockError::WouldBlock) => Err(RunsError::Running(directory.to_owned())),
        // A run in a read-only store cannot be deleted either.
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

impl Listing {
    /// Renders the listing as a table.
    pub fn text(&self) -> String {
        let mut table = Table::new();
        table.load_style(presets::NOTHING);
        table.set_header(["started", "campaign", "seed", "", "verdict", "MB", "run"]);
        for run in &self.runs {
            table.add_row([
                run.began(),
                run.campaign.clone(),
                run.seed.map_or_else(String::new, |seed| seed.to_string()),
                if run.simulated { "simulated" } else { "" }.to_owned(),
                run.status().to_owned(),
                megabytes(run.bytes),
                run.directory.display().to_string(),
            ]);
        }
        for column in [2, 5] {
            table.column_mut(column).expect("the table has seven columns").set_cell_alignment(CellAlignment::Right);
        }
        let lines = table.lines().map(|line| format!("{}\n", line.trim()));
        let list: String = if self.runs.is_empty() { String::new() } else { lines.collect::<String>() + "\n" };
        let sum = |runs: &[Stored]| megabytes(runs.iter().map(|run| run.bytes).sum());
        let removed = match self.removed.len() {
            0 => String::new(),
            count => format!("; deleted {count} ({} MB)", sum(&self.removed)),
        };
        format!("{list}{}, {} MB{removed}\n", counted(self.runs.len() as u64, "run"), sum(&self.runs))
    }
}

pub(crate) fn megabytes(bytes: u64) -> String {
    format!("{:.1}", bytes as f64 / 1e6)
}

/// Returns all runs in the store, newest first.
pub fn stored(store: &Path) -> Result<Vec<Stored>, RunsError> {
    read_store(store).map_err(|error| RunsError::ReadStore(store.to_owned(), error))
}

/// Returns all runs, newest first. Directories without a plan are ignored.
pub(crate) fn read_store(store: &Path) -> io::Result<Vec<Stored>> {
    let mut runs = Vec::new();
    for campaign in subdirectories(store)? {
        for directory in subdirectories(&campaign).or_else(empty_if_missing)? {
            let run = RunDirectory::open(&directory);
            let name = directory.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let Some(time) = start_time(&name) else { continue };
            if !run.plan().exists() {
                continue;
            }
            // The lock comes first, so that a run that ends just now does not seem to lack its verdict.
            let running = run.is_running();
            // An unreadable verdict counts as missing.
            let report: Option<RunReport> = load_json(&run.verdict()).ok().flatten();
            runs.push(Stored {
                campaign: campaign.file_name().unwrap_or_default().to_string_lossy().into_owned(),
                time: time.to_owned(),
                seed: report.as_ref().map(|report| report.seed),
                simulated: report.as_ref().is_some_and(|report| report.simulation.is_some()),
                running,
                outcome: report.as_ref().map(|report| report.outcome),
                seconds: report.and_then(|report| Some(report.phases.last()?.to / 1_000_000_000)),
                bytes: directory_size(&directory),
                directory,
            });
        }
    }
    runs.sort_by(|a, b| (&b.time, &b.directory).cmp(&(&a.time, &a.directory)));
    Ok(runs)
}

/// Tolerates a temporary directory that a running batch has just removed.
fn empty_if_missing(error: io::Error) -> io::Result<Vec<PathBuf>> {
    if error.kind() == io::ErrorKind::NotFound { Ok(Vec::new()) } else { Err(error) }
}

/// Lists the subdirectories of a directory, without following links.
fn subdirectories(path: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            found.push(entry.path());
        }
    }
    Ok(found)
}

/// Returns the total size in bytes of the files in a directory and its subdirectories. It omits the files that
/// belong to another user, and those that a running run has just removed.
fn directory_size(directory: &Path) -> u64 {
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => directory_size(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    };
    fs::read_dir(directory).into_iter().flatten().flatten().map(size).sum()
}

/// Points a dangling `latest` link at the newest remaining run, or removes it if there is none.
fn repair_latest_link(store: &Path) -> io::Result<()> {
    let latest = store.join("latest");
    if latest.exists() || !latest.is_symlink() || check_latest_link(store).is_err() {
        return Ok(());
    }
    fs::remove_file(&latest)?;
    let Some(newest) = read_store(store)?.into_iter().next() else { return Ok(()) };
    let target = newest.directory.strip_prefix(store).expect("runs are in the store");
    std::os::unix::fs::symlink(target, latest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn create(store: &Path) -> RunDirectory {
        let run = RunDirectory::create(store, "c", "20260102T030405", 1).unwrap();
        fs::write(run.plan(), "").unwrap();
        run
    }

    fn delete_all(store: &Path) -> usize {
        prune(store, stored(store).unwrap(), Some(0), false).unwrap().removed.len()
    }

    #[test]
    fn a_run_is_deleted_only_after_its_process_has_ended() {
        let store = tempfile::tempdir().unwrap();
        let status = || stored(store.path()).unwrap()[0].status();
        let run = create(store.path());
        assert_eq!(status(), "running");
        assert!(!stored(store.path()).unwrap()[0].is_failure());
        assert_eq!(delete_all(store.path()), 0);
        assert!(matches!(protect_run_around(run.path()), Err(RunsError::Running(_))));

        drop(run);
        assert_eq!(status(), "did not finish");
        assert_eq!(delete_all(store.path()), 1);
    }

    #[test]
    fn a_run_stays_while_a_command_works_in_it() {
        let store = tempfile::tempdir().unwrap();
        // The runs of earlier releases have no lock file.
        fs::remove_file(create(store.path()).lock_file()).unwrap();
        let lock = protect_run_around(&store.path().join("latest/shrunk/new")).unwrap();
        assert_eq!(stored(store.path()).unwrap()[0].status(), "did not finish");
        assert_eq!(delete_all(store.path()), 0);

        drop(lock);
        assert_eq!(delete_all(store.path()), 1);
    }
}
