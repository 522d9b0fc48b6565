//! `hearsay report`, and the reports that other commands write.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use hearsay_engine::report::RunReport;
use hearsay_engine::store::{RunDirectory, StoreError, plain_or_packed, write_whole};
use hearsay_plan::Plan;
use hearsay_runs::{RunsError, page_of};

use crate::cli::output::{failed, misused, print, warn};
use crate::cli::paths;

/// Which pages to make again.
#[derive(Clone, Debug, Args)]
pub(crate) struct ReportArgs {
    /// Stored runs, such as `latest`
    #[arg(value_name = "RUN", required = true, value_parser = paths::named_or_planned)]
    runs: Vec<PathBuf>,
    /// Write the report of a single run to this file. The default is report.html in each run's
    /// directory
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Makes the pages and prints where they are.
pub(crate) fn run(args: &ReportArgs) -> ExitCode {
    if args.out.is_some() && args.runs.len() > 1 {
        return misused(&"--out can hold the report of only one run\nhelp: name a single run, or remove --out");
    }
    for path in &args.runs {
        let run = RunDirectory::open(path);
        if !plain_or_packed(&run.history()).exists() && !run.verdict().exists() {
            return misused(&format!("{}: {}", path.display(), paths::meant(path)));
        }
        let html = match page_of(&run) {
            Ok(html) => html,
            Err(error) => return misused(&error),
        };
        let file = args.out.clone().unwrap_or_else(|| run.page());
        if let Err(error) = write_whole(&file, html.as_bytes()) {
            return failed(&format!("{error}\nhelp: choose a writable file with --out"));
        }
        print(&format!("{}\n", file.display()));
    }
    ExitCode::SUCCESS
}

/// Writes the reports of a run and compresses its large files. A failed compression is only a warning.
pub(crate) fn write_reports(run: &RunDirectory, plan: &Plan, report: &mut RunReport) -> Result<(), StoreError> {
    let written = hearsay_runs::write_reports(run, plan, report);
    if let Err(error) = run.pack() {
        warn(&format!("could not compress the run's files: {error}. The results are complete."));
    }
    written
}

/// Makes the page of a run again, as something was added to its directory. Whoever did that has results of their own, so a page that
/// can't be made is only told.
pub(crate) fn refresh(folder: &Path) {
    let run = RunDirectory::open(folder);
    if !run.page().exists() {
        return;
    }
    let write = |html: String| write_whole(&run.page(), html.as_bytes()).map_err(RunsError::Store);
    if let Err(error) = page_of(&run).and_then(write) {
        warn(&format!("could not update {}: {error}", run.page().display()));
    }
}
