//! `hearsay runs`: lists and deletes stored runs.

use std::process::ExitCode;

use clap::Args;
use hearsay_runs::{prune, stored};

use crate::cli::output::{failed, print, print_json, report_usage_error};
use crate::cli::paths::StoreArgs;

/// The arguments of `hearsay runs`.
#[derive(Clone, Debug, Args)]
pub(crate) struct RunsArgs {
    #[command(flatten)]
    store: StoreArgs,
    /// Select only the runs of this campaign
    #[arg(long, value_name = "NAME")]
    campaign: Option<String>,
    /// Select only the runs that had an unexpected result or did not finish
    #[arg(long)]
    failures: bool,
    /// Delete all selected runs except the newest N. A run that is running or being shrunk is never deleted
    #[arg(long, value_name = "N")]
    keep: Option<usize>,
    /// With --keep: never delete a run that had an unexpected result or did not finish
    #[arg(long, requires = "keep", conflicts_with = "failures")]
    keep_failures: bool,
    /// Print the runs as one JSON object
    #[arg(long)]
    json: bool,
}

/// Lists the selected runs, newest first, and deletes those that are not to be kept.
pub(crate) fn run(args: &RunsArgs) -> ExitCode {
    let mut selected = match stored(args.store.path()) {
        Ok(all) => all,
        Err(error) => return report_usage_error(&error),
    };
    selected.retain(|run| {
        args.campaign.as_ref().is_none_or(|name| *name == run.campaign) && (!args.failures || run.is_failure())
    });
    match prune(args.store.path(), selected, args.keep, args.keep_failures) {
        Ok(listing) if args.json => print_json(&listing),
        Ok(listing) => print(&listing.text()),
        Err(error) => return failed(&error),
    }
    ExitCode::SUCCESS
}
