//! `hearsay trace`: shows the messages around an operation as a sequence diagram.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use hearsay_analysis::trace::{Around, ReplayError, chart_of, render_svg, render_text};
use hearsay_engine::store::write_atomically;
use hearsay_support::durations::InvalidDuration;
use hearsay_support::durations::parse_time;

use super::compare;
use crate::cli::output::{failed, print, report_usage_error};
use crate::cli::{overwrites, paths};

/// The arguments of `hearsay trace`.
#[derive(Clone, Debug, Args)]
pub(crate) struct TraceArgs {
    /// A stored run, such as `latest`, or a plan file
    #[arg(value_name = "RUN", required_unless_present = "compare", conflicts_with = "compare", value_parser = paths::resolve_run)]
    run: Option<PathBuf>,
    /// Find the first event in which two runs differ. Each can be a file from `hearsay run --sim
    /// --events`, a stored run or a plan
    #[arg(long, num_args = 2, value_names = ["A", "B"], conflicts_with_all = ["around", "window", "svg"])]
    compare: Vec<PathBuf>,
    /// The operation to show, by the index that verdicts print, or a key. The default is the
    /// operations of the first violation
    #[arg(long, value_name = "OP|KEY")]
    around: Option<String>,
    /// Also show all activity on the key for this long before and after, such as 50ms
    #[arg(long, value_name = "TIME", value_parser = parse_nanoseconds)]
    window: Option<u64>,
    /// The center of the window, measured from the start of the run, such as 12.3s
    #[arg(long, value_name = "TIME", value_parser = parse_nanoseconds, requires = "window")]
    at: Option<u64>,
    /// Also write the trace to this file as a sequence diagram
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// The maximum number of rows to print
    #[arg(long, value_name = "N", default_value_t = 400)]
    rows: usize,
}

fn parse_nanoseconds(text: &str) -> Result<u64, InvalidDuration> {
    parse_time(text).map(|time| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX))
}

/// Prints the trace. The exit code is 64 if the run or operation does not exist, and 70 if the
/// simulator does not repeat the run.
pub(crate) fn run(args: &TraceArgs) -> ExitCode {
    if let [first, second] = args.compare.as_slice() {
        return compare::run(first, second);
    }
    let run = args.run.as_deref().expect("clap requires a run");
    if let Err(error) = overwrites::check(&[("--svg", args.svg.as_deref())], [run]) {
        return report_usage_error(&error);
    }

    let around = args.around.as_deref().map_or(Around::FirstViolation, Around::parse);
    let chart = match chart_of(run, around, args.at, args.window) {
        Ok(chart) => chart,
        Err(error @ ReplayError::Input(_)) => return report_usage_error(&error),
        Err(error) => return failed(&error),
    };
    let mut text = render_text(&chart, args.rows);
    if let Some(path) = &args.svg {
        if let Err(error) = write_atomically(path, render_svg(&chart).as_bytes()) {
            return report_usage_error(&error);
        }
        text.push_str(&format!("\ndiagram: {}\n", path.display()));
    }
    print(&text);
    ExitCode::SUCCESS
}
