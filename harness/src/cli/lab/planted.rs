//! `hearsay planted`: checks that the campaigns find every planted bug.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use hearsay_batch::watch_signals;
use hearsay_core::Bug;
use hearsay_lab::planted::{CASES, Case, case, shrink_survey, survey};
use hearsay_runs::{OwnFiles, OwnFilesError};
use hearsay_support::durations::parse_time;
use indicatif::ProgressStyle;
use serde::Serialize;

use crate::cli::output::{failed, print, print_json, progress_bar, report_usage_error};

/// The arguments of `hearsay planted`.
#[derive(Clone, Debug, Args)]
pub(crate) struct PlantedArgs {
    /// The bugs to test. The default is all planted bugs
    #[arg(value_name = "BUG", value_parser = hearsay_node::cli::bug_name)]
    bugs: Vec<String>,
    /// Print the table as one JSON object
    #[arg(long)]
    json: bool,
    /// The number of runs to execute in parallel. The default is one per CPU core
    #[arg(long, value_name = "J", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Shrink the failing plan of each bug, on one core per bug, and show the resulting sizes
    #[arg(long)]
    shrink: bool,
    /// With --shrink: the CPU time limit per bug
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = parse_time, requires = "shrink")]
    budget: Duration,
    /// With --shrink: save each shrunk plan as DIR/BUG.yaml
    #[arg(long, value_name = "DIR", requires = "shrink")]
    out: Option<PathBuf>,
}

pub(crate) fn run(args: &PlantedArgs) -> ExitCode {
    let cases: Vec<Case> = match args.bugs.as_slice() {
        [] => CASES.to_vec(),
        names => Bug::ALL
            .iter()
            .copied()
            .filter(|bug| names.iter().any(|name| name == bug.name()))
            .filter_map(case)
            .copied()
            .collect(),
    };
    if let Some(name) = args.bugs.iter().find(|name| cases.iter().all(|case| case.bug.name() != *name)) {
        let help = format!("run `cargo run -p hearsay-schedules -- --plant {name}`");
        return report_usage_error(&format!("no shipped campaign finds `{name}`\nhelp: {help}"));
    }
    let jobs = args.jobs.map_or_else(crate::cli::cores, usize::from);
    if args.shrink {
        return shrink(args, &cases, jobs);
    }
    match survey::run_cases(&cases, jobs) {
        Ok(summary) => print_survey(args, &summary, survey::text, summary.exit_code),
        Err(error) => failed(&error),
    }
}

/// Shrinks the failing plan of each bug, with a progress bar.
fn shrink(args: &PlantedArgs, cases: &[Case], jobs: usize) -> ExitCode {
    let reserved = match args.out.as_deref().map(|out| reserve(out, cases)).transpose() {
        Ok(reserved) => reserved,
        Err(error) => return report_usage_error(&error),
    };
    let interrupted = match watch_signals(Arc::default()) {
        Ok(interrupted) => interrupted,
        Err(error) => return failed(&error),
    };
    let bar = progress_bar(Some(cases.len() as u64));
    bar.set_style(ProgressStyle::with_template("{spinner} {pos} of {len} bugs, {msg}").expect("the template is valid"));
    let on_start = |bug| bar.set_message(bug);
    let on_end = || bar.inc(1);
    let run =
        || shrink_survey::run_cases(cases, jobs, args.budget, args.out.as_deref(), &interrupted, on_start, on_end);
    let summary = match reserved {
        Some(reserved) => reserved.write(run),
        None => Ok(run()),
    };
    bar.finish_and_clear();
    match summary {
        Ok(Ok(summary)) => print_survey(args, &summary, shrink_survey::text, summary.exit_code),
        Ok(Err(error)) => failed(&error),
        Err(error) => failed(&error),
    }
}

/// Reserves the file of each bug's plan.
fn reserve(out: &Path, cases: &[Case]) -> Result<OwnFiles, OwnFilesError> {
    // If the directory cannot be created, the reservation reports that.
    let _ = std::fs::create_dir_all(out);
    let names = cases.iter().map(|case| format!("{}.yaml", case.bug.name())).collect();
    OwnFiles::reserve(out, names, "choose another directory with --out")
}

fn print_survey<T: Serialize>(args: &PlantedArgs, summary: &T, text: fn(&T) -> String, exit_code: u8) -> ExitCode {
    if args.json {
        print_json(summary);
    } else {
        print(&text(summary));
    }
    ExitCode::from(exit_code)
}
