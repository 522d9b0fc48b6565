//! The command line: its definition, and the dispatch to each command.
//!
//! Results go to stdout, and progress and errors go to stderr. The exit codes are those of
//! [`Outcome`], and 64 for invalid usage or an invalid input file.

mod analysis;
mod help;
mod history;
mod init;
mod lab;
mod output;
mod overwrites;
mod paths;
#[cfg_attr(not(sandbox), path = "platform/portable.rs")]
mod platform;
mod reference;
mod run;
#[cfg_attr(not(sandbox), path = "sandboxed/unsupported.rs")]
mod sandboxed;
mod store;

use std::ffi::OsString;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::sync::LazyLock;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use hearsay_engine::exit::Outcome;

use analysis::{shrink, trace};
use history::{check, convert, inspect};
use lab::{overlay, promises};
use output::{Verbosity, failed};
use reference::{list, manual, schema};
use sandboxed::{bench, claims, doctor, maelstrom, subject};
use store::{report, runs, serve};

const HELP_COLUMNS_MAX: usize = 100;

static VERSION: LazyLock<String> =
    LazyLock::new(|| format!("{} ({})", env!("CARGO_PKG_VERSION"), hearsay_engine::commit()));

/// Hearsay is a Jepsen-style chaos testing harness. It runs a cluster, injects network, process,
/// clock and disk faults, and checks the operations that clients observed.
#[derive(Debug, Parser)]
#[command(name = "hearsay", version = VERSION.as_str(), after_help = EXIT_CODES, max_term_width = HELP_COLUMNS_MAX)]
struct Cli {
    /// Print more detail, such as the verdict of every model and the coverage probes that were not
    /// hit
    #[arg(short, long, global = true)]
    verbose: bool,
    /// Print only the result. For a run, this is the one line with the verdict
    #[arg(short, long, global = true, conflicts_with = "verbose")]
    quiet: bool,
    #[command(subcommand)]
    command: Command,
}

/// The command line of a node process. A cluster has up to 200 of these, and parsing the full
/// command line would keep the code of every other command resident in each.
#[derive(Debug, Parser)]
#[command(name = "hearsay")]
struct NodeCli {
    #[command(subcommand)]
    command: NodeCommand,
}

#[derive(Debug, Subcommand)]
enum NodeCommand {
    /// Run a Hearsay node
    Node(hearsay_node::cli::NodeArgs),
}

impl From<NodeCli> for Cli {
    fn from(cli: NodeCli) -> Cli {
        let NodeCommand::Node(args) = cli.command;
        Cli { verbose: false, quiet: false, command: Command::Node(args) }
    }
}

/// Parses the arguments of this process.
fn parse() -> Result<Cli, clap::Error> {
    if std::env::args_os().nth(1).is_some_and(|argument| argument == "node") {
        return NodeCli::try_parse().map(Cli::from);
    }

    let matches = help::with_groups(Cli::command()).try_get_matches_from(join_keyed_value(std::env::args_os()))?;
    Cli::from_arg_matches(&matches)
}

/// Joins `--keyed yes` and `--keyed no` into single arguments. `--keyed` can also stand alone, so
/// clap cannot treat the next argument as its value.
fn join_keyed_value(mut arguments: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut all: Vec<OsString> = Vec::new();
    // The arguments after `--` may belong to another program.
    while all.last().is_none_or(|last| last != "--")
        && let Some(argument) = arguments.next()
    {
        match all.last_mut() {
            Some(last) if last == "--keyed" && (argument == "yes" || argument == "no") => {
                last.push("=");
                last.push(argument);
            }
            _ => all.push(argument),
        }
    }
    all.extend(arguments);
    all
}

const EXIT_CODES: &str = "\
Exit codes:
   0  the result was as expected
   1  a model was violated, or a node exited unexpectedly
   2  unknown: the evidence is insufficient, for example because a fault did not take effect
   3  the replicas did not converge
   4  nothing ran
  64  invalid usage or an invalid input file
  70  Hearsay itself failed
Commands that operate a node or a cluster have their own codes; see docs/reference/exit-codes.md.";

#[derive(Debug, Subcommand)]
enum Command {
    /// Create an example server, client, subject and campaign, or convert a Compose file
    Init(init::InitArgs),
    /// Run a campaign or a saved plan, on real processes in a sandbox or in the simulator
    Run(Box<run::RunArgs>),
    /// Search for bugs that need a precisely timed fault, such as a crash between two disk operations
    Explore(Box<run::explore::ExploreArgs>),
    /// Combine the results of `run --results` from several machines into one report
    Merge(run::merge::MergeArgs),
    /// Run a batch or an exploration in shards on a Kubernetes cluster, and merge the results
    Kubernetes(Box<run::kubernetes::KubernetesArgs>),
    /// Check a stored run again, or check a history from any system
    Check(Box<check::CheckArgs>),
    /// Convert a history to JSON Lines, Jepsen's EDN or text
    Convert(convert::ConvertArgs),
    /// Show how a history is read: its format, fields, time unit, first operations and models
    Inspect(inspect::InspectArgs),
    /// Replay a run in the simulator and show the messages around an operation
    Trace(trace::TraceArgs),
    /// Reduce the plan of a failed run to the faults and operations that cause the failure
    Shrink(shrink::ShrinkArgs),
    /// List stored runs, or delete old ones
    Runs(runs::RunsArgs),
    /// Print the report of a stored run
    Show(store::show::ShowArgs),
    /// Merge the nodes' logs, the faults and the operations of a stored run in order of time
    Logs(store::logs::LogsArgs),
    /// Browse stored runs through a local web server
    Serve(serve::ServeArgs),
    /// Regenerate the HTML report of stored runs
    Report(report::ReportArgs),
    /// Work with subjects, the descriptions of systems under test
    Subject(subject::SubjectArgs),
    /// Start a cluster and open a shell in its network, from which you can inject and heal faults
    Shell(sandboxed::shell::ShellArgs),
    /// Inject, list and heal faults from inside `hearsay shell`
    Fault(sandboxed::fault::FaultArgs),
    /// Test nodes that speak Maelstrom's protocol, using Maelstrom's flags
    Maelstrom(maelstrom::MaelstromArgs),
    /// Check whether this machine can run real processes, and show how to fix problems
    Doctor(doctor::DoctorArgs),
    /// List the built-in campaigns, subjects, models, faults and workloads
    List(list::ListArgs),
    /// Show the guarantees of a node configuration, and test them in the simulator
    Promises(Box<promises::PromisesArgs>),
    /// Check that the campaigns detect every planted (deliberately injected) bug
    #[cfg(feature = "planted-bugs")]
    Planted(lab::planted::PlantedArgs),
    /// Read and write keys in a running cluster
    Kv(hearsay_node::cli::KvArgs),
    /// Show the ring of a running cluster, or remove a member from it
    Ring(hearsay_node::cli::RingArgs),
    /// Make a running node compare and repair all its data with the other replicas
    Repair(hearsay_node::cli::RepairArgs),
    /// Run a Hearsay node
    Node(hearsay_node::cli::NodeArgs),
    /// Generate the TLS certificates for a cluster
    Certificates(hearsay_node::cli::CertificatesArgs),
    /// Run benchmarks on this machine, and compare each result with its baseline
    Bench(bench::BenchArgs),
    /// Compare published claims about anti-entropy and gossip with measurements of the node
    Claims(claims::ClaimsArgs),
    /// Plot the gossip overlay of a running cluster, a stored run or a simulation
    Overlay(overlay::OverlayArgs),
    /// Print the JSON Schema of campaign or subject files, for editor completion
    Schema(schema::SchemaArgs),
    /// Print a shell completion script
    Completions(manual::CompletionsArgs),
    /// Write man pages for all commands
    Manual(manual::ManualArgs),
    /// Run a benchmark inside its own sandbox
    #[command(hide = true)]
    BenchInside(bench::BenchInsideArgs),
    /// Benchmark a simulated cluster of one size
    #[command(hide = true)]
    BenchSimulated(bench::BenchSimulatedArgs),
    /// Run the echo server that is the baseline for key-value throughput
    #[command(hide = true)]
    BenchEchoServer(bench::EchoServerArgs),
}

/// Runs the command line. This must be called before any thread starts, because the process may
/// re-execute itself inside a sandbox.
pub fn main() -> ExitCode {
    let result = catch_unwind(AssertUnwindSafe(dispatch));
    hearsay_machine::signals::propagate_ctrl_c();

    // A panic is a harness failure, so it must not exit with the runtime's default code.
    match result {
        // A violation outranks a failure to print it.
        Ok(code) if code == ExitCode::from(Outcome::Violation.exit_code()) => code,
        Ok(_) if output::results_lost() => ExitCode::from(Outcome::HarnessFailed.exit_code()),
        Ok(code) => code,
        Err(_) => ExitCode::from(Outcome::HarnessFailed.exit_code()),
    }
}

/// Parses the command line and runs the command. `inside` is set if this process runs in a sandbox.
fn dispatch() -> ExitCode {
    let inside = match platform::resume() {
        Ok(inside) => inside,
        Err(error) => return failed(&error),
    };

    // Detect `--json` before parsing, so that usage errors are also reported as JSON.
    output::set_json(std::env::args_os().take_while(|argument| argument != "--").any(|argument| argument == "--json"));
    let cli = match parse() {
        Ok(cli) => cli,
        Err(error) => return output::usage_error(&error),
    };
    output::set_verbosity(match (cli.quiet, cli.verbose) {
        (true, _) => Verbosity::Quiet,
        (false, false) => Verbosity::Normal,
        (false, true) => Verbosity::Verbose,
    });

    match cli.command {
        Command::Init(args) => init::run(&args),
        Command::Run(args) => run::run(&args, inside),
        Command::Explore(args) => run::explore::run(&args),
        Command::Merge(args) => run::merge::run(&args),
        Command::Kubernetes(args) => run::kubernetes::run(&args),
        Command::Check(args) => check::run(&args),
        Command::Convert(args) => convert::run(&args),
        Command::Inspect(args) => inspect::run(&args),
        Command::Trace(args) => trace::run(&args),
        Command::Shrink(args) => shrink::run(&args),
        Command::Runs(args) => runs::run(&args),
        Command::Show(args) => store::show::run(&args),
        Command::Logs(args) => store::logs::run(&args),
        Command::Serve(args) => serve::run(&args),
        Command::Report(args) => report::run(&args),
        Command::Subject(args) => subject::run(&args, inside),
        Command::Shell(args) => sandboxed::shell::run(&args, inside),
        Command::Fault(args) => sandboxed::fault::run(&args),
        Command::Maelstrom(args) => maelstrom::run(&args, inside),
        Command::Doctor(args) => doctor::run(&args),
        Command::List(args) => list::run(&args),
        Command::Promises(args) => promises::run(&args),
        #[cfg(feature = "planted-bugs")]
        Command::Planted(args) => lab::planted::run(&args),
        Command::Kv(args) => args.run(),
        Command::Ring(args) => args.run(),
        Command::Repair(args) => args.run(),
        Command::Node(args) => {
            platform::disable_huge_pages();
            args.run()
        }
        Command::Certificates(args) => args.run(),
        Command::Bench(args) => bench::run(&args),
        Command::Claims(args) => claims::run(&args),
        Command::Overlay(args) => overlay::run(&args),
        Command::Schema(args) => schema::run(&args),
        Command::Completions(args) => manual::completions(&args),
        Command::Manual(args) => manual::manual(&args),
        Command::BenchInside(args) => bench::run_inside(&args, inside),
        Command::BenchSimulated(args) => bench::run_simulated(&args),
        Command::BenchEchoServer(args) => bench::run_echo_server(&args),
    }
}

/// The number of CPU cores that this process may use.
fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clap_definitions_are_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn all_duration_flags_accept_the_same_formats() {
        let mut commands = vec![Cli::command()];
        let mut flags = 0;
        while let Some(command) = commands.pop() {
            let is_time = |flag: &&clap::Arg| flag.get_value_names().is_some_and(|names| names == ["TIME"]);
            for flag in command.get_arguments().filter(is_time) {
                flags += 1;
                let alone = clap::Arg::new("time").value_parser(flag.get_value_parser().clone());
                for time in ["250ms", "1.5s", "1h 30m", "2h30m", "90sec", "2 days"] {
                    let parsed = clap::Command::new("").arg(&alone).try_get_matches_from(["", time]);
                    assert!(parsed.is_ok(), "{} of {} refuses {time}", flag.get_id(), command.get_name());
                }
            }
            commands.extend(command.get_subcommands().cloned());
        }
        assert!(flags >= 15, "{flags} flags take a time");
    }

    #[test]
    fn a_run_needs_a_campaign_or_a_plan_and_never_both() {
        let parse = |line: &str| Cli::try_parse_from(line.split(' '));
        for good in [
            "hearsay run quickstart",
            "hearsay run quickstart --seed 7 --firewall iptables --json --keep-data",
            "hearsay run quickstart --seeds 20",
            "hearsay run quickstart --seed 7 --seeds 20",
            "hearsay run quickstart --sim --seed 7",
            "hearsay run quickstart --sim --seeds 20 --jobs 2 --stop-after 1 --store-all",
            "hearsay run quickstart --sim --seeds 20 --swarm --for 10m --stop-on stale-read",
            "hearsay run quickstart --for 10m --stop-after 1",
            "hearsay run quickstart --swarm --seed 3",
            "hearsay run quickstart --seeds 2 --jobs 2",
            "hearsay run quickstart --set rate=5 --set nodes=3 --matrix read_level=one,all --jobs 2",
            "hearsay shrink store/latest --checker convergence --budget 2m",
            "hearsay run quickstart hints --sim --seeds 20 --for 2h --junit j.xml --summary s.md --at-least 5",
            "hearsay run quickstart --seed 7 --seeds 20 --shard 2/3 --results r",
            "hearsay merge a b --shards 3 --junit j.xml",
            "hearsay run --sim --plan p.yaml",
            "hearsay run --plan p.yaml",
            "hearsay run quickstart --sim --require-coverage",
            "hearsay run quickstart --sim --require-marks",
            "hearsay overlay latest --snapshots 2",
            "hearsay overlay latest --moments 2",
            "hearsay check store/latest --model convergence,availability",
        ] {
            assert!(parse(good).is_ok(), "{good}");
        }

        for bad in [
            "hearsay run",
            "hearsay run quickstart --plan p.yaml",
            "hearsay run --plan p.yaml --seed 7",
            "hearsay run --plan p.yaml --seeds 2",
            "hearsay run quickstart --seeds 0",
            "hearsay run quickstart --seed -1",
            "hearsay run quickstart --firewall pf",
            "hearsay run quickstart --sim --firewall iptables",
            "hearsay run --plan p.yaml --jobs 2",
            "hearsay run --plan p.yaml --set rate=5",
            "hearsay run --plan p.yaml --matrix rate=5,6",
            "hearsay run quickstart --set rate",
            "hearsay run quickstart --sim --twice --matrix rate=5,6",
            "hearsay run --plan p.yaml --swarm",
            "hearsay run quickstart --stop-on stale-read",
            "hearsay run quickstart --sim --seeds 2 --for 10",
            "hearsay run quickstart --sim --seeds 2 --jobs 0",
            "hearsay run quickstart --seeds 20 --shard 2/3",
            "hearsay run quickstart --seed 7 --shard 2/3",
            "hearsay run quickstart --at-least 2",
            "hearsay merge",
            "hearsay check",
            "hearsay frobnicate",
        ] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
