//! `hearsay subject check`: starts a subject (a system under test) and checks that every node
//! serves requests.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use hearsay_engine::exit::Outcome;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::campaign::overrides::Override;
use hearsay_plan::campaign::{each_promised_workload, load_with};
use hearsay_plan::{Plan, make_plan};
use hearsay_sandbox::Sandbox;
use hearsay_support::durations::parse_time;
use hearsay_workloads::WorkloadSpec;

use crate::cli::output::{announce_wrapped, failed, print_error, print_result, report_usage_error};

/// The arguments of `hearsay subject`.
#[derive(Debug, Args)]
pub(crate) struct SubjectArgs {
    #[command(subcommand)]
    command: SubjectCommand,
}

#[derive(Debug, Subcommand)]
enum SubjectCommand {
    /// Start the system, send each node the requests that its promises need, and report any problem
    Check {
        /// A built-in subject (see `hearsay list`) or a subject file
        #[arg(value_name = "SUBJECT")]
        subject: PathBuf,
        /// How long to wait for the nodes to become ready
        #[arg(long, value_name = "TIME", default_value = "30s", value_parser = parse_time)]
        wait: Duration,
        /// Override a parameter of the subject, or a key such as nodes or write_level. Can be repeated
        #[arg(long, value_name = "KEY=VALUE")]
        set: Vec<Override>,
        /// The directory that keeps the logs of a failed check
        #[arg(long, value_name = "DIR", default_value = "store")]
        store: PathBuf,
    },
}

pub(crate) fn run(args: &SubjectArgs, inside: Option<Sandbox>) -> ExitCode {
    let SubjectCommand::Check { subject: name, wait, set, store } = &args.command;
    let loaded = load_with(&name.to_string_lossy(), set, false);
    let plan = match loaded.map(|campaign| make_plan(&campaign, 1)) {
        Ok(plan) if plan.subject.is_some() => plan,
        Ok(_) => {
            return report_usage_error(&format!(
                "{} does not describe a subject\n\
             help: name a subject file or a built-in subject; `hearsay init` writes an example",
                name.display()
            ));
        }
        Err(error) => return report_usage_error(&error),
    };

    let subject = plan.subject.as_ref().expect("the plan has a subject");
    if let Some(missing) = hearsay_subjects::missing(subject) {
        return report_usage_error(&missing);
    }
    if inside.is_none()
        && let Err(error) = hearsay_subjects::prepare(&plan, |message| announce_wrapped(&format!("{message}\n")))
    {
        return report_usage_error(&error);
    }

    match inside {
        Some(sandbox) => {
            let promised = each_promised_workload(&format!("{}:all", name.display())).unwrap_or_default();
            let others = promised.iter().filter_map(|name| load_with(name, set, false).ok());
            check(name, &plan, &Vec::from_iter(others.map(|campaign| make_plan(&campaign, 1))), &sandbox, *wait, store)
        }
        None => match hearsay_sandbox::supervise() {
            Ok(code) => code,
            Err(error) => failed(&error),
        },
    }
}

/// Starts the subject in the sandbox, and reports success or the key of its file that is at fault.
fn check(name: &Path, plan: &Plan, others: &[Plan], sandbox: &Sandbox, wait: Duration, store: &Path) -> ExitCode {
    let subject = plan.subject.as_ref().expect("the caller checked that the plan has a subject");
    let directory = match RunDirectory::create(&sandbox.scratch().join("check"), &plan.campaign, "check", 1) {
        Ok(directory) => directory,
        Err(error) => return failed(&error),
    };
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return failed(&format!("cannot start the async runtime: {error}")),
    };

    match runtime.block_on(hearsay_subjects::check_workloads(plan, others, &directory, sandbox, wait)) {
        Ok(startup_time) => {
            let version =
                hearsay_subjects::version(subject).map_or_else(String::new, |version| format!(" ({version})"));
            let nodes = match plan.cluster.members.len() {
                1 => "1 node".to_owned(),
                nodes => format!("{nodes} nodes"),
            };
            let tested = match &plan.workload {
                WorkloadSpec::Membership(_) => ", and each listed all members",
                WorkloadSpec::Broadcast(_) => ", and each delivered a broadcast",
                WorkloadSpec::Custom(custom) if custom.read().is_some() => ", and each served a read",
                WorkloadSpec::Custom(_) | WorkloadSpec::Command(_) => "",
                _ => ", and each served a write and a read",
            };
            print_result(&format!(
                "{}{version} works: {nodes} became ready in {:.1} s{tested}.\n",
                subject.name,
                startup_time.as_secs_f64()
            ));
            ExitCode::SUCCESS
        }
        Err(problem) => {
            let line = line_of(name, problem.key).map_or_else(String::new, |line| format!(":{line}"));
            print_error(&format!("{}{line}: `{}`: {problem}", name.display(), problem.key));
            let kept = store.join("subject-check").join(&subject.name).join("logs");
            announce_wrapped(&match copy_logs(&directory.logs(), &kept) {
                Ok(()) => format!("The logs are in {}.\n", kept.display()),
                Err(error) => format!("The logs could not be copied to {}: {error}\n", kept.display()),
            });
            ExitCode::from(Outcome::Violation.exit_code())
        }
    }
}

/// Replaces the directory `to` with the logs in `from`.
fn copy_logs(from: &Path, to: &Path) -> std::io::Result<()> {
    if to.exists() {
        std::fs::remove_dir_all(to)?;
    }
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        std::fs::copy(entry.path(), to.join(entry.file_name()))?;
    }
    Ok(())
}

/// Returns the 1-based line number of a top-level key in a YAML file.
fn line_of(file: &Path, key: &str) -> Option<usize> {
    let text = std::fs::read_to_string(file).ok()?;
    text.lines().position(|line| line.strip_prefix(key).is_some_and(|rest| rest.starts_with(':'))).map(|at| at + 1)
}
