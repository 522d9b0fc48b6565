//! The `hearsay-node` binary, which runs a node or administers a cluster.

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use hearsay_node::cli::{CertificatesArgs, EXIT_USAGE, KvArgs, NodeArgs, RepairArgs, RingArgs};

hearsay_commit::rebuild_after_commit!();

const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (", hearsay_commit::commit!(), ")");

/// Run a node of a Hearsay cluster, or administer a running cluster.
#[derive(Debug, Parser)]
#[command(version = VERSION, args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
struct Arguments {
    #[command(flatten)]
    node: Option<NodeArgs>,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, Subcommand)]
enum Command {
    Kv(KvArgs),
    Repair(RepairArgs),
    Ring(RingArgs),
    Certificates(CertificatesArgs),
}

fn main() -> ExitCode {
    let arguments = match Arguments::try_parse() {
        Ok(arguments) => arguments,
        Err(error) => {
            // A failure to print cannot be reported anywhere.
            let _ = error.print();
            return if error.use_stderr() { ExitCode::from(EXIT_USAGE) } else { ExitCode::SUCCESS };
        }
    };
    match (arguments.command, arguments.node) {
        (Some(Command::Kv(arguments)), _) => arguments.run(),
        (Some(Command::Repair(arguments)), _) => arguments.run(),
        (Some(Command::Ring(arguments)), _) => arguments.run(),
        (Some(Command::Certificates(arguments)), _) => arguments.run(),
        (None, Some(arguments)) => arguments.run(),
        (None, None) => {
            eprintln!(
                "error: no configuration file or subcommand was given\n\
                 help: pass --config FILE to run a node, or see --help"
            );
            ExitCode::from(EXIT_USAGE)
        }
    }
}
