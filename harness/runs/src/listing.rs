//! Lists the runs in a store, and deletes old runs.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use comfy_table::{CellAlignment, Table, presets};
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::store::{RunDirectory, load_json};
use hearsay_report::counted;
use serde::Serialize;

use crate::RunsError;

/// A run that wrote nothing for this long has ended. Active runs write metrics every second.
const IN_PROGRESS_WITHIN: Duration = Duration::from_secs(60);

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
    /// The outcome, or `None` if the run was aborted or is still in progress.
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

    /// Whether the run had an unexpected result or did not finish.
    pub fn is_failure(&self) -> bool {
        self.outcome != Some(Outcome::AsExpected)
    }

    /// Whether the run has no verdict and wrote a file recently.
    fn may_be_in_progress(&self) -> bool {
        let written = |path: PathBuf| fs::metadata(path).ok()?.modified().ok()?.elapsed().ok();
        let run = RunDirectory::open(&self.directory);
        self.outcome.is_none()
            && [run.plan(), run.metrics()].into_iter().filter_map(written).any(|age| age < IN_PROGRESS_WITHIN)
    }
}

/// The runs in a store, as `--json` prints them.
#[derive(Debug, Serialize)]
pub struct Listing {
    runs: Vec<Stored>,
    /// The runs that were deleted.
    removed: Vec<Stored>,
}

/// Deletes all of the `selected` runs except the first `keep`. Runs that are still in progress are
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
        let is_retained = keep.is_none_or(|limit| runs.len() < limit)
            || keep_failures && run.is_failure()
            || run.may_be_in_progress();
        if is_retained {
            runs.push(run);
            continue;
        }
        fs::remove_dir_all(&run.directory).map_err(|error| RunsError::Delete(run.directory.clone(), error))?;
        removed.push(run);
    }
    if !removed.is_empty() {
        repair_latest_link(store).map_err(|error| RunsError::LinkLatest(store.join("latest"), error))?;
    }
    Ok(Listing { runs, removed })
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
                run.outcome.map_or("did not finish", Outcome::words).to_owned(),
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

/// Extracts the start time from a directory name. Returns `None` if it is not the name of a run.
fn parse_start_time(name: &str) -> Option<&str> {
    let (time, _) = name.split_once('-')?;
    let is_time =
        time.len() == 15 && time.char_indices().all(|(at, c)| if at == 8 { c == 'T' } else { c.is_ascii_digit() });
    is_time.then_some(time)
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
        for directory in subdirectories(&campaign)? {
            let run = RunDirectory::open(&directory);
            let name = directory.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let Some(time) = parse_start_time(&name) else { continue };
            if !run.plan().exists() {
                continue;
            }
            // An unreadable verdict counts as missing.
            let report: Option<RunReport> = load_json(&run.verdict()).ok().flatten();
            runs.push(Stored {
                campaign: campaign.file_name().unwrap_or_default().to_string_lossy().into_owned(),
                time: time.to_owned(),
                seed: report.as_ref().map(|report| report.seed),
                simulated: report.as_ref().is_some_and(|report| report.simulation.is_some()),
                outcome: report.as_ref().map(|report| report.outcome),
                seconds: report.and_then(|report| Some(report.phases.last()?.to / 1_000_000_000)),
                bytes: directory_size(&directory)?,
                directory,
            });
        }
    }
    runs.sort_by(|a, b| (&b.time, &b.directory).cmp(&(&a.time, &a.directory)));
    Ok(runs)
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

/// Returns the total size in bytes of the files in a directory and its subdirectories.
fn directory_size(directory: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        bytes += if kind.is_dir() { directory_size(&entry.path())? } else { entry.metadata()?.len() };
    }
    Ok(bytes)
}

/// Points a dangling `latest` link at the newest remaining run, or removes it if there is none.
fn repair_latest_link(store: &Path) -> io::Result<()> {
    let latest = store.join("latest");
    if latest.exists() || !latest.is_symlink() {
        return Ok(());
    }
    fs::remove_file(&latest)?;
    let Some(newest) = read_store(store)?.into_iter().next() else { return Ok(()) };
    let target = newest.directory.strip_prefix(store).expect("runs are in the store");
    std::os::unix::fs::symlink(target, latest)
}
