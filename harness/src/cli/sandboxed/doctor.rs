//! `hearsay doctor`: checks whether this machine can run real processes.

use std::process::ExitCode;

use clap::Args;
use hearsay_engine::exit::Outcome;
use hearsay_sandbox::FirewallKind;
use hearsay_sandbox::disk::DiskKind;
use hearsay_sandbox::doctor::{Check, Needs, examine};
use serde::Serialize;

use crate::cli::output::{print, print_json};

/// The arguments of `hearsay doctor`.
#[derive(Clone, Debug, Args)]
pub(crate) struct DoctorArgs {
    /// Check the requirements for a cluster of this many nodes
    #[arg(long, value_name = "N", default_value_t = 5)]
    nodes: usize,
    /// Print the results as one JSON object
    #[arg(long)]
    json: bool,
}

/// The findings, as `--json` prints them.
#[derive(Debug, Serialize)]
struct Findings {
    /// The cluster size that was checked.
    nodes: usize,
    /// Whether such runs are possible.
    fit: bool,
    checks: Vec<Check>,
}

/// Prints the checks. The exit code is 70 if a run would be impossible.
pub(crate) fn run(args: &DoctorArgs) -> ExitCode {
    let checks = examine(Needs { nodes: args.nodes, firewall: FirewallKind::default(), disks: DiskKind::default() });
    let has_blocker = checks.iter().any(|check| check.is_blocking());
    if args.json {
        print_json(&Findings { nodes: args.nodes, fit: !has_blocker, checks });
    } else {
        for check in &checks {
            print(&format!("{check}\n"));
        }
    }
    ExitCode::from(if has_blocker { Outcome::HarnessFailed.exit_code() } else { 0 })
}
