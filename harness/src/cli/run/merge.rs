//! `hearsay merge`: combines the results of several machines into one report.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use hearsay_batch::reports::{Outputs, ResultsFile};
use hearsay_batch::{SHARDS_MAX, merge};
use hearsay_engine::exit::Outcome;
use hearsay_report::batch::matrix::Matrix;
use hearsay_report::{BatchTally, counted};
use serde::Serialize;

use super::args::OutputArgs;
use super::batch::{print_batch, show};
use crate::cli::output::{announce, exit_after, print_json, report_usage_error};
use crate::cli::overwrites::{self, Output};

/// The arguments of `hearsay merge`.
#[derive(Clone, Debug, Args)]
pub(crate) struct MergeArgs {
    /// Directories that contain the files written by `hearsay run --results`. Subdirectories are
    /// searched too
    #[arg(value_name = "DIR", required = true)]
    places: Vec<PathBuf>,
    #[command(flatten)]
    outputs: OutputArgs,
    /// The number of shards that must be present. By default, the number is taken from the results
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=SHARDS_MAX))]
    shards: Option<u64>,
    /// Print the merged results as one JSON object
    #[arg(long)]
    json: bool,
}

/// The merged results, as `--json` prints them.
#[derive(Debug, Serialize)]
struct Merged<'a> {
    outcome: Outcome,
    exit_code: u8,
    #[serde(flatten)]
    batch: &'a BatchTally,
    #[serde(skip_serializing_if = "Matrix::is_empty")]
    matrix: &'a Matrix,
}

/// Merges the results and writes the reports.
pub(crate) fn run(args: &MergeArgs) -> ExitCode {
    let paths = args.outputs.paths();
    if let Err(error) = check_outputs(&overwrites::reports(&paths), &args.places) {
        return report_usage_error(&error);
    }
    let outputs = match Outputs::open(&paths, args.json, false) {
        Ok(outputs) => outputs,
        Err(error) => return report_usage_error(&error),
    };
    let (batch, matrix, files) = merge(&args.places, args.shards);
    announce(&format!("hearsay merge, {}\n", counted(files as u64, "results file")));
    report_merged(batch, &matrix, None, outputs, args.json)
}

/// Refuses a report that would replace a results file. The directories may also hold earlier reports.
fn check_outputs(outputs: &[Output<'_>], places: &[PathBuf]) -> Result<(), String> {
    let places = Vec::from_iter(places.iter().filter_map(|place| place.canonicalize().ok()));
    let mut inputs = Vec::from_iter(outputs.iter().filter_map(|(_, path)| (*path)?.canonicalize().ok()));
    inputs.retain(|file| {
        places.iter().any(|place| file == place || file.starts_with(place) && ResultsFile::has_name(file))
    });
    overwrites::check(outputs, inputs)
}

/// Prints merged results and writes their reports. `page` is the path of the matrix's HTML page.
pub(super) fn report_merged(
    mut batch: BatchTally,
    matrix: &Matrix,
    page: Option<&str>,
    mut outputs: Outputs,
    json: bool,
) -> ExitCode {
    outputs.mark_known_findings(&mut batch);
    let outcome = batch.outcome();
    if json {
        print_json(&Merged { outcome, exit_code: outcome.exit_code(), batch: &batch, matrix });
    } else {
        print_batch(&batch, matrix, page, true);
    }
    exit_after(outputs.complete(&batch, matrix, show), outcome)
}
