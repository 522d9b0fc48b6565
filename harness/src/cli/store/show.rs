//! `hearsay show`: prints the report of a stored run.

use std::process::ExitCode;

use clap::Args;
use hearsay_report::{header, simulated_header};
use hearsay_runs::stored_report;

use crate::cli::output::{announce_wrapped, print_json, print_report, report_usage_error};
use crate::cli::paths::RunLookup;

/// The arguments of `hearsay show`.
#[derive(Clone, Debug, Args)]
pub(crate) struct ShowArgs {
    /// A stored run, such as `latest`
    #[arg(value_name = "RUN")]
    run: String,
    #[command(flatten)]
    lookup: RunLookup,
    /// Print the report as JSON
    #[arg(long)]
    json: bool,
}

/// Prints the report. The exit code does not depend on the run's verdict.
pub(crate) fn run(args: &ShowArgs) -> ExitCode {
    let report = match args.lookup.open(&args.run).and_then(|run| stored_report(&run).map_err(|it| it.to_string())) {
        Ok(report) => report,
        Err(error) => return report_usage_error(&error),
    };

    if args.json {
        print_json(&report);
    } else {
        let header = if report.simulation.is_some() { simulated_header } else { header };
        announce_wrapped(&format!("{}\n{}\n", header(&report.campaign, report.seed, &report.commit), report.about));
        print_report(&report, true);
    }
    ExitCode::SUCCESS
}
