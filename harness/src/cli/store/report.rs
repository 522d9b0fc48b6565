//! `hearsay report`, and the reports that other commands write.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use hearsay_engine::RunReport;
use hearsay_engine::store::{RunDirectory, StoreError, write_atomically};
use hearsay_plan::Plan;
use hearsay_runs::{OwnFiles, OwnFilesError, RunsError, page_of};

use crate::cli::output::{failed, print, report_usage_error, warn};
use crate::cli::overwrites;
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
        let reserved = match &args.out {
            Some(out) => overwrites::check(&[("--out", Some(out))], [run.path()]).map(|()| None),
            None => reserve_page(&run),
        };
        let reserved = match reserved {
            Ok(reserved) => reserved,
            Err(error) => return report_usage_error(&error),
        };

        let html = match page_of(&run) {
            Ok(html) => html,
            Err(error) => return report_usage_error(&error),
        };
        let file = args.out.clone().unwrap_or_else(|| run.page());
        if let Err(error) = write_page(&file, &html, reserved.as_ref()) {
            return failed(&format!("{error}\nhelp: choose a writable file with --out"));
        }
        print(&format!("{}\n", file.display()));
    }
    ExitCode::SUCCESS
}

/// Checks that the default page of a run can be replaced. Outside the store, it may be a file of the user.
fn reserve_page(run: &RunDirectory) -> Result<Option<OwnFiles>, String> {
    if run.is_running() {
        // An incomplete page could replace the final one.
        return Err(format!("{}, or name another file with --out", RunsError::Running(run.path().to_owned())));
    }
    let is_stored = run.verdict().exists() || run.plan().exists() && run.logs().exists();
    if is_stored && !OwnFiles::is_recorded(&run.page()) {
        return Ok(None);
    }
    OwnFiles::reserve_file(&run.page(), "name a file with `hearsay report --out`")
        .map(Some)
        .map_err(|it| it.to_string())
}

fn write_page(file: &Path, html: &str, reserved: Option<&OwnFiles>) -> Result<(), OwnFilesError> {
    let write = || write_atomically(file, html.as_bytes());
    Ok(reserved.map_or_else(|| Ok(write()), |reserved| reserved.write(write))??)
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
    if !run.page().exists() || !run.verdict().exists() {
        return;
    }
    let written = reserve_page(&run).and_then(|reserved| {
        let html = page_of(&run).map_err(|error| error.to_string())?;
        write_page(&run.page(), &html, reserved.as_ref()).map_err(|error| error.to_string())
    });
    if let Err(error) = written {
        warn(&format!("could not update {}: {error}", run.page().display()));
    }
}
