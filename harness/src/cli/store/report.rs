//! `hearsay report`, and the reports that other commands write.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use hearsay_engine::RunReport;
use hearsay_engine::store::{RunDirectory, StoreError, write_atomically};
use hearsay_plan::Plan;
use hearsay_runs::{RunsError, page_of};

use crate::cli::output::{failed, print, report_usage_error, warn};
use crate::cli::paths::RunLookup;

/// The arguments of `hearsay report`.
#[derive(Clone, Debug, Args)]
pub(crate) struct ReportArgs {
    /// Stored runs, such as `latest`
    #[arg(value_name = "RUN", required = true)]
    runs: Vec<String>,
    #[command(flatten)]
    lookup: RunLookup,
    /// Write the report of a single run to this file. The default is report.html in each run's
    /// directory
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Regenerates the HTML pages and prints their paths.
pub(crate) fn run(args: &ReportArgs) -> ExitCode {
    if args.out.is_some() && args.runs.len() > 1 {
        return report_usage_error(
            &"--out can hold the report of only one run\nhelp: name a single run, or remove --out",
        );
    }
    for name in &args.runs {
        let run = match args.lookup.open(name) {
            Ok(run) => run,
            Err(error) => return report_usage_error(&error),
        };
        let html = match page_of(&run) {
            Ok(html) => html,
            Err(error) => return report_usage_error(&error),
        };
        let file = args.out.clone().unwrap_or_else(|| run.page());
        if let Err(error) = write_atomically(&file, html.as_bytes()) {
            return failed(&format!("{error}\nhelp: choose a writable file with --out"));
        }
        print(&format!("{}\n", file.display()));
    }
    ExitCode::SUCCESS
}

/// Writes the reports of a run and compresses its large files. A failed compression is only a
/// warning.
pub(crate) fn write_reports(run: &RunDirectory, plan: &Plan, report: &mut RunReport) -> Result<(), StoreError> {
    let written = hearsay_runs::write_reports(run, plan, report);
    if let Err(error) = run.pack()
        && written.is_ok()
    {
        warn(&format!("could not compress the run's files: {error}. The results are complete."));
    }
    written
}

/// Regenerates a run's page after files were added to its directory. A failure is only a warning,
/// because the caller has its own result.
pub(crate) fn refresh(directory: &Path) {
    let run = RunDirectory::open(directory);
    if !run.page().exists() {
        return;
    }
    let write = |html: String| write_atomically(&run.page(), html.as_bytes()).map_err(RunsError::Store);
    if let Err(error) = page_of(&run).and_then(write) {
        warn(&format!("could not update {}: {error}", run.page().display()));
    }
}
