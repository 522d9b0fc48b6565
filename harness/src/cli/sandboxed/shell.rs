//! `hearsay shell`: starts a cluster, and runs a shell or a command in its network.
//!
//! Standard output belongs to that command, so all messages go to standard error.

use std::convert::Infallible;
use std::error::Error;
use std::ffi::OsString;
use std::io::IsTerminal;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Duration;

use clap::Args;
use hearsay_batch::check_process_count;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::campaign::overrides::Override;
use hearsay_plan::campaign::{Campaign, load_with};
use hearsay_plan::{Fault, LookupFailure, Plan, PlannedFault, make_plan};
use hearsay_sandbox::disk::DiskKind;
use hearsay_sandbox::doctor::examine_requirements;
use hearsay_sandbox::{FirewallKind, Sandbox, shell};
use hearsay_support::durations::parse_time;

use crate::cli::output::{Verbosity, failed, print_error, print_stderr, report_usage_error, verbosity, warn};
use crate::cli::paths::plan_of_stored_run;

/// The programs that are interactive shells unless they get a script.
const SHELLS: [&str; 8] = ["ash", "bash", "dash", "fish", "ksh", "sh", "tcsh", "zsh"];

/// The arguments of `hearsay shell`.
#[derive(Debug, Args)]
pub(crate) struct ShellArgs {
    /// A built-in subject or campaign (see `hearsay list`), or the file of one. The workload and the
    /// faults of a campaign do not run
    #[arg(value_name = "SUBJECT_OR_CAMPAIGN")]
    name: String,
    /// Override a parameter of the subject or a key of the cluster, such as nodes=5. Can be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<Override>,
    /// How long to wait for the nodes to become ready. The default is that of a run
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    wait: Option<Duration>,
    /// The seed for the random choices of faults
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// The firewall that creates network partitions
    #[arg(long, value_enum, default_value_t)]
    firewall: FirewallKind,
    /// The kind of disk that holds the nodes' data
    #[arg(long, value_enum, default_value_t)]
    disks: DiskKind,
    /// Run this command instead of $SHELL, and exit with its exit code
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

pub(crate) fn run(args: &ShellArgs, inside: Option<Sandbox>) -> ExitCode {
    if plan_of_stored_run(&args.name).is_some() {
        return report_usage_error(&format!("{} is a stored run\nhelp: name its campaign or its subject", args.name));
    }
    let campaign = match load_with(&args.name, &args.set, false) {
        Ok(campaign) => campaign,
        Err(error) => return report_usage_error(&error),
    };
    let plan = cluster_plan(&campaign, args.seed);
    if let Some(sandbox) = inside {
        let Err(error) = serve(args, &plan, &sandbox);
        return failed(&format!("the cluster did not start: {error}"));
    }

    for warning in &campaign.warnings {
        warn(warning);
    }
    warn_about_unused_overrides(args, &campaign);
    if let Err(error) = prepare(&plan) {
        return report_usage_error(&error);
    }
    let checks = examine_requirements(&plan, args.firewall, args.disks);
    let missing = Vec::from_iter(checks.iter().filter(|check| check.is_blocking()).map(ToString::to_string));
    if !missing.is_empty() {
        return failed(&format!("this machine cannot run the cluster:\n{}", missing.join("\n")));
    }

    inform(&format!("Starting {}...", plan.campaign));
    match shell::supervise(args.user_command(), args.is_interactive(), |error| print_error(&error)) {
        Ok(code) => ExitCode::from(code),
        Err(error) => failed(&format!("{error:#}")),
    }
}

impl ShellArgs {
    fn user_command(&self) -> Command {
        let shell = std::env::var_os("SHELL").filter(|shell| !shell.is_empty()).unwrap_or_else(|| "/bin/sh".into());
        let mut command = Command::new(self.command.first().unwrap_or(&shell));
        command.args(self.command.iter().skip(1));
        command
    }

    fn is_interactive(&self) -> bool {
        let is_shell = self.command.split_first().is_none_or(|(program, arguments)| {
            SHELLS.iter().any(|shell| Path::new(program).ends_with(shell))
                && arguments.iter().all(|argument| argument.as_encoded_bytes().starts_with(b"-"))
        });
        is_shell && std::io::stdin().is_terminal()
    }
}

/// Returns a plan that is never executed. It has only the faults for which a cluster must be
/// prepared when it starts.
fn cluster_plan(campaign: &Campaign, seed: u64) -> Plan {
    let mut plan = make_plan(campaign, seed);
    plan.triggers.clear();
    plan.faults.retain(|planned| planned.fault.changes_ring() || planned.fault.is_procedure());

    let fault = Fault::Clock { clocks: Vec::new() };
    plan.faults.push(PlannedFault::new("clock".to_owned(), 0, 1, fault));
    let fault = Fault::Dns { nodes: Vec::new(), failure: LookupFailure::Timeout, restart: false };
    plan.faults.push(PlannedFault::new("names".to_owned(), 0, 1, fault));
    if let Some(subject) = &mut plan.subject {
        subject.choose_silent_power_cuts(None);
    }
    plan
}

/// Warns about each override that changes the campaign but not its cluster.
fn warn_about_unused_overrides(args: &ShellArgs, campaign: &Campaign) {
    let cluster = |campaign: &Campaign| {
        let plan = cluster_plan(campaign, args.seed);
        (plan.subject, plan.cluster, plan.disk, plan.disk_failure, plan.spares, plan.faults)
    };
    for setting in &args.set {
        let others = Vec::from_iter(args.set.iter().filter(|other| *other != setting).cloned());
        let without = load_with(&args.name, &others, false);
        if without.is_ok_and(|without| without != *campaign && cluster(&without) == cluster(campaign)) {
            warn(&format!("{} does not change the cluster, and a shell does not run the campaign", setting.option()));
        }
    }
}

/// Checks that the cluster can be started, and fetches its container images.
fn prepare(plan: &Plan) -> Result<(), String> {
    if shell::is_inside() {
        return Err("this is already a shell of a cluster\nhelp: leave it first, or use another terminal".to_owned());
    }
    if plan.subject.as_ref().is_some_and(|subject| subject.maelstrom().is_some()) {
        return Err("Maelstrom nodes have no network for a shell\nhelp: test them with `hearsay maelstrom`".to_owned());
    }
    if let Some(missing) = plan.subject.as_ref().and_then(hearsay_subjects::missing) {
        return Err(missing);
    }
    check_process_count(plan).map_err(|error| error.to_string())?;
    hearsay_subjects::prepare(plan, inform).map_err(|error| error.to_string())
}

/// Starts the cluster in the sandbox, and serves it until the sandbox ends.
fn serve(args: &ShellArgs, plan: &Plan, sandbox: &Sandbox) -> Result<Infallible, Box<dyn Error>> {
    let directory = RunDirectory::open(sandbox.scratch());
    [directory.logs(), directory.data()].iter().try_for_each(std::fs::create_dir)?;

    let on_ready = || greet(args, plan);
    let on_exit = |message: &str| warn(&message);
    let served = tokio::runtime::Builder::new_multi_thread().enable_all().build()?.block_on(async {
        if plan.subject.is_some() {
            let started = hearsay_subjects::Cluster::spawn(plan, &directory, sandbox, args.disks)?;
            hearsay_sandbox::serve(plan, &directory, started, args.firewall, args.wait, on_ready, on_exit).await
        } else {
            let started = hearsay_sandbox::cluster::Cluster::spawn(plan, &directory, sandbox, args.disks)?;
            hearsay_sandbox::serve(plan, &directory, started, args.firewall, args.wait, on_ready, on_exit).await
        }
    });
    served.map_err(|error| format!("{error:#}").into())
}

fn greet(args: &ShellArgs, plan: &Plan) {
    inform(&match plan.cluster.members.len() {
        1 => "n1 is ready.".to_owned(),
        nodes => format!("n1 to n{nodes} are ready."),
    });
    if !args.is_interactive() {
        return;
    }

    if plan.subject.is_none() {
        inform("  Use a node:      hearsay kv --config /run/hearsay/nodes/n1.yaml status");
    }
    inform("  Inject a fault:  hearsay fault crash n1 (see `hearsay fault --help`)");
    inform("  Heal all faults: hearsay fault heal");
    inform("  Read a log:      less $HEARSAY_LOGS/n1.log");
    inform("Leaving this shell deletes the cluster with its data and logs.");
}

fn inform(message: &str) {
    if verbosity() != Verbosity::Quiet {
        print_stderr(message);
    }
}
