//! `hearsay subject check`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use hearsay_node::cli::parse_time;

use crate::campaign;
use crate::exit::Outcome;
use crate::plan::{Plan, make_plan};
use crate::sandbox::{self, Sandbox};
use crate::store::RunDirectory;
use crate::subjects;

use super::{failed, misused, print_result};

/// Other people's systems.
#[derive(Debug, Args)]
pub(super) struct SubjectArgs {
    #[command(subcommand)]
    command: SubjectCommand,
}

#[derive(Debug, Subcommand)]
enum SubjectCommand {
    /// Start a system, write and read one value, stop it, and say what does not work
    Check {
        /// One that ships, or the file that describes it
        #[arg(value_name = "SUBJECT")]
        subject: PathBuf,
        /// How long its nodes may take until they serve
        #[arg(long, value_name = "TIME", default_value = "30s", value_parser = parse_time)]
        wait: Duration,
    },
}

pub(super) fn run(args: &SubjectArgs, inside: Option<Sandbox>) -> ExitCode {
    let SubjectCommand::Check { subject: name, wait } = &args.command;
    let loaded = campaign::load(&name.to_string_lossy());
    let plan = match loaded.map(|campaign| make_plan(&campaign, 1)) {
        Ok(plan) if plan.subject.is_some() => plan,
        Ok(_) => return misused(&format!("{} describes no system of somebody else", name.display())),
        Err(error) => return misused(&error),
    };
    let subject = plan.subject.as_ref().expect("just seen");
    if let Some(missing) = subjects::missing(subject) {
        return misused(&missing);
    }
    match inside {
        Some(sandbox) => check(name, &plan, &sandbox, *wait),
        None => match sandbox::supervise() {
            Ok(code) => code,
            Err(error) => failed(&error),
        },
    }
}

fn check(name: &Path, plan: &Plan, sandbox: &Sandbox, wait: Duration) -> ExitCode {
    let subject = plan.subject.as_ref().expect("it is checked");
    let directory = match RunDirectory::create(&sandbox.scratch().join("check"), &plan.campaign, "check", 1) {
        Ok(directory) => directory,
        Err(error) => return failed(&error),
    };
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return failed(&format!("the runtime could not be started: {error}")),
    };
    match runtime.block_on(subjects::check(plan, &directory, sandbox, wait)) {
        Ok(took) => {
            let version = subjects::version(subject).map_or_else(String::new, |version| format!(" ({version})"));
            let nodes = match plan.cluster.members.len() {
                1 => "1 node".to_owned(),
                nodes => format!("{nodes} nodes"),
            };
            print_result(&format!(
                "{}{version} works: {nodes} served after {:.1} s, and a value was written and read through each.\n",
                subject.name,
                took.as_secs_f64()
            ));
            ExitCode::SUCCESS
        }
        Err(trouble) => {
            let line = line_of(name, trouble.key).map_or_else(String::new, |line| format!(":{line}"));
            eprintln!("{}{line}: `{}`: {trouble}", name.display(), trouble.key);
            ExitCode::from(Outcome::Violation.exit_code())
        }
    }
}

/// The line of a file that a key at its top stands on, from 1.
fn line_of(file: &Path, key: &str) -> Option<usize> {
    let text = std::fs::read_to_string(file).ok()?;
    text.lines().position(|line| line.strip_prefix(key).is_some_and(|rest| rest.starts_with(':'))).map(|at| at + 1)
}
