//! `hearsay runs`: what is in the store, and what of it may go.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use comfy_table::{CellAlignment, Table, presets};
use serde::Serialize;

use crate::exit::Outcome;
use crate::report::RunReport;
use crate::store::{RunDirectory, load_json};

use super::directory::StoreArgs;
use super::{counted, failed, misused, print, print_json};

/// Which runs, and what becomes of them.
#[derive(Clone, Debug, Args)]
pub(super) struct RunsArgs {
    #[command(flatten)]
    store: StoreArgs,
    /// Select only the runs of this campaign
    #[arg(long, value_name = "NAME")]
    campaign: Option<String>,
    /// Select only the runs that had an unexpected result or did not finish
    #[arg(long)]
    failures: bool,
    /// Delete all selected runs except the newest N
    #[arg(long, value_name = "N")]
    keep: Option<usize>,
    /// With --keep: never delete a run that had an unexpected result or did not finish
    #[arg(long, requires = "keep", conflicts_with = "failures")]
    keep_failures: bool,
    /// Print the runs as one JSON object
    #[arg(long)]
    json: bool,
}

/// A run that wrote nothing for so long has ended: metrics are written every second.
const UNDER_WAY_WITHIN: Duration = Duration::from_secs(60);

/// A stored run.
#[derive(Debug, Serialize)]
pub(super) struct Stored {
    pub(super) campaign: String,
    /// When it began, as local time: `20261123T171103`.
    pub(super) time: String,
    /// Unknown of a run that did not end.
    pub(super) seed: Option<u64>,
    pub(super) simulated: bool,
    /// `None`: it did not end, or is still under way.
    pub(super) outcome: Option<Outcome>,
    /// How long its cluster ran, simulated or real.
    pub(super) seconds: Option<u64>,
    pub(super) bytes: u64,
    pub(super) directory: PathBuf,
}

impl Stored {
    /// When it began, for people: `2026-11-23 17:11:03`.
    pub(super) fn began(&self) -> String {
        let (date, time) = self.time.split_at(8);
        let time = &time[1..];
        format!("{}-{}-{} {}:{}:{}", &date[..4], &date[4..6], &date[6..], &time[..2], &time[2..4], &time[4..])
    }

    pub(super) fn is_failure(&self) -> bool {
        self.outcome != Some(Outcome::AsExpected)
    }

    /// It has no verdict, and something was written lately.
    fn may_be_under_way(&self) -> bool {
        let written = |path: PathBuf| fs::metadata(path).ok()?.modified().ok()?.elapsed().ok();
        let run = RunDirectory::open(&self.directory);
        self.outcome.is_none()
            && [run.plan(), run.metrics()].into_iter().filter_map(written).any(|age| age < UNDER_WAY_WITHIN)
    }
}

/// What `--json` prints.
#[derive(Debug, Serialize)]
struct Runs {
    runs: Vec<Stored>,
    /// Those that were removed.
    removed: Vec<Stored>,
}

/// Lists the runs, the newest first, and removes what is not to be kept.
pub(super) fn run(args: &RunsArgs) -> ExitCode {
    let found = match stored(args.store.path()) {
        Ok(found) => found,
        Err(error) => {
            return misused(&format!(
                "cannot read the store {}: {error}\n\
             help: name the directory in which `hearsay run` stored its runs",
                args.store.path().display()
            ));
        }
    };
    let is_meant = |run: &Stored| {
        args.campaign.as_ref().is_none_or(|name| *name == run.campaign) && (!args.failures || run.is_failure())
    };
    let (mut runs, mut removed) = (Vec::new(), Vec::new());
    for run in found.into_iter().filter(is_meant) {
        let is_kept = args.keep.is_none_or(|most| runs.len() < most)
            || args.keep_failures && run.is_failure()
            || run.may_be_under_way();
        if is_kept {
            runs.push(run);
            continue;
        }
        if let Err(error) = fs::remove_dir_all(&run.directory) {
            return failed(&format!("cannot delete {}: {error}", run.directory.display()));
        }
        removed.push(run);
    }
    if !removed.is_empty()
        && let Err(error) = mend_latest(args.store.path())
    {
        return failed(&format!(
            "cannot link {} to the newest run: {error}",
            args.store.path().join("latest").display()
        ));
    }
    let all = Runs { runs, removed };
    if args.json {
        print_json(&all);
    } else {
        print(&all.text());
    }
    ExitCode::SUCCESS
}

impl Runs {
    fn text(&self) -> String {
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

/// The time in the name of a run's directory; `None`: it is somebody else's.
fn begun_at(name: &str) -> Option<&str> {
    let (time, _) = name.split_once('-')?;
    let is_time =
        time.len() == 15 && time.char_indices().all(|(at, c)| if at == 8 { c == 'T' } else { c.is_ascii_digit() });
    is_time.then_some(time)
}

pub(super) fn megabytes(bytes: u64) -> String {
    format!("{:.1}", bytes as f64 / 1e6)
}

/// All runs, the newest first. A folder without a plan is none, and is left alone.
pub(super) fn stored(store: &Path) -> io::Result<Vec<Stored>> {
    let mut runs = Vec::new();
    for campaign in folders(store)? {
        for directory in folders(&campaign)? {
            let run = RunDirectory::open(&directory);
            let name = directory.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let Some(time) = begun_at(&name).filter(|_| run.plan().exists()) else { continue };
            // A verdict that can't be read is as good as none.
            let report: Option<RunReport> = load_json(&run.verdict()).ok().flatten();
            runs.push(Stored {
                campaign: campaign.file_name().unwrap_or_default().to_string_lossy().into_owned(),
                time: time.to_owned(),
                seed: report.as_ref().map(|report| report.seed),
                simulated: report.as_ref().is_some_and(|report| report.simulation.is_some()),
                outcome: report.as_ref().map(|report| report.outcome),
                seconds: report.and_then(|report| Some(report.phases.last()?.to / 1_000_000_000)),
                bytes: size(&directory)?,
                directory,
            });
        }
    }
    runs.sort_by(|a, b| (&b.time, &b.directory).cmp(&(&a.time, &a.directory)));
    Ok(runs)
}

/// The folders in a folder; links are not followed.
fn folders(path: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            found.push(entry.path());
        }
    }
    Ok(found)
}

fn size(folder: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        bytes += if kind.is_dir() { size(&entry.path())? } else { entry.metadata()?.len() };
    }
    Ok(bytes)
}

/// `latest` points at the newest run that is left, or is gone with the last.
fn mend_latest(store: &Path) -> io::Result<()> {
    let latest = store.join("latest");
    if latest.exists() || !latest.is_symlink() {
        return Ok(());
    }
    fs::remove_file(&latest)?;
    let Some(newest) = stored(store)?.into_iter().next() else { return Ok(()) };
    let target = newest.directory.strip_prefix(store).expect("runs are in the store");
    std::os::unix::fs::symlink(target, latest)
}
