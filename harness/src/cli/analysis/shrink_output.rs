//! The directory in which `hearsay shrink` saves its result. It is often part of the user's repository.

use std::fs;
use std::path::{Path, PathBuf};

use hearsay_core::NodeId;
use hearsay_engine::store::{RunDirectory, RunLock, check_latest_link};
use hearsay_plan::Plan;
use hearsay_plan::steps::SUBJECT_FILE;
use hearsay_runs::{OwnFiles, protect_run_around};

use super::shrink_scenario::SCENARIO_FILE;
use crate::cli::overwrites;

const ALTERNATIVE: &str = "choose another directory with --out";
/// The stores of the real runs of the shrunk plan, and of its scenario.
pub(super) const PLAN_RUNS: &str = "runs";
pub(super) const SCENARIO_RUNS: &str = "scenario-runs";

const RESULT_FILES: [&str; 6] = ["plan.yaml", SCENARIO_FILE, SUBJECT_FILE, "shrink.json", "shrink.txt", "replay.sh"];
/// The files of a simulated run, except the logs of the nodes and the files that are compressed.
const RUN_FILES: [&str; 9] = [
    "facts.json",
    "faults.jsonl",
    "final_state.json",
    "logs/clock.json",
    "phases.json",
    "report.html",
    "report.txt",
    "trace.svg",
    "verdict.json",
];
const COMPRESSED_FILES: [&str; 4] = ["history.jsonl", "metrics.jsonl", "observations.jsonl", "resources.jsonl"];

/// A directory in which the result replaces no file of the user.
pub(crate) struct Output {
    path: PathBuf,
    files: OwnFiles,
    is_new: bool,
    /// Whether the directory also gets runs of the result. One that the user named gets only the files to commit.
    pub(super) keeps_runs: bool,
    /// The lock of the stored run that contains the directory.
    _run: Option<RunLock>,
}

impl Output {
    /// Reserves the files for the result of shrinking `plan`, which is stored in `plan_file`.
    pub(super) fn reserve(path: &Path, plan: &Plan, plan_file: &Path, keeps_runs: bool) -> Result<Output, String> {
        let run = protect_run_around(path).map_err(|error| error.to_string())?;
        overwrites::check(&[("--out", Some(&RunDirectory::open(path).plan()))], [plan_file])?;

        let is_new = !path.exists();
        fs::create_dir_all(path).map_err(|error| {
            format!("cannot create {}: {error}\nhelp: choose a writable directory with --out", path.display())
        })?;
        let files =
            OwnFiles::reserve(path, file_names(plan, keeps_runs), ALTERNATIVE).map_err(|error| error.to_string())?;
        let output = Output { path: path.to_owned(), files, is_new, keeps_runs, _run: run };

        for store in [PLAN_RUNS, SCENARIO_RUNS].map(|name| path.join(name)) {
            if keeps_runs && check_latest_link(&store).is_err() {
                return Err(format!("the runs of the result need {}/latest\nhelp: {ALTERNATIVE}", store.display()));
            }
        }
        Ok(output)
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Deletes the result of an earlier shrink, of which the new result may not replace every file.
    pub(super) fn clear(&self) -> Result<(), String> {
        self.files.clear().map_err(|error| error.to_string())
    }

    /// Lets `write` change the files of the result.
    pub(super) fn write<T, E: ToString>(&self, write: impl FnOnce(&RunDirectory) -> Result<T, E>) -> Result<T, String> {
        let written = self.files.write(|| write(&RunDirectory::open(&self.path)));
        written.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        if self.is_new {
            // This succeeds only if the search had no result.
            let _ = fs::remove_dir(&self.path);
        }
    }
}

/// Returns the names of all files that the result can have.
fn file_names(plan: &Plan, keeps_runs: bool) -> Vec<String> {
    let mut names = Vec::from(RESULT_FILES.map(str::to_owned));
    if !keeps_runs {
        return names;
    }
    names.extend(RUN_FILES.map(str::to_owned));
    names.extend(COMPRESSED_FILES.iter().flat_map(|name| [(*name).to_owned(), format!("{name}.gz")]));
    let nodes = plan.cluster.members.iter().map(|node| node.0).max().unwrap_or(0).saturating_add(plan.spares);
    names.extend((1..=nodes).map(|node| format!("logs/{}.log", NodeId(node))));
    names
}
