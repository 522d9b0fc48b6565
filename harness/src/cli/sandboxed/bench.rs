//! `hearsay bench`, and the hidden commands that its child processes run.

use std::process::ExitCode;

use hearsay_lab::bench;
use hearsay_sandbox::{Role, Sandbox};

use crate::cli::output::failed;
use crate::cli::platform;

pub(crate) use hearsay_lab::bench::{BenchArgs, BenchInsideArgs, BenchSimulatedArgs, EchoServerArgs};

pub(crate) fn run(args: &BenchArgs) -> ExitCode {
    exit_code(bench::run(args))
}

/// Runs one benchmark in a sandbox, which is created first unless this process is already `inside`.
pub(crate) fn run_inside(args: &BenchInsideArgs, inside: Option<Sandbox>) -> ExitCode {
    let enter = || {
        platform::exit_with_parent(nix::unistd::getppid().as_raw())?;
        hearsay_sandbox::enter().map_err(|error| error.to_string())
    };
    match inside.map_or_else(enter, |sandbox| Ok(Role::Inside(sandbox))) {
        Ok(Role::Inside(sandbox)) => exit_code(bench::run_inside(args, &sandbox)),
        Ok(Role::Supervisor(code)) => code,
        Err(error) => failed(&error),
    }
}

pub(crate) fn run_simulated(args: &BenchSimulatedArgs) -> ExitCode {
    exit_code(bench::measure_size(args).map(|()| ExitCode::SUCCESS))
}

pub(crate) fn run_echo_server(args: &EchoServerArgs) -> ExitCode {
    exit_code(bench::serve_echo(args).map(|()| ExitCode::SUCCESS))
}

/// Prints an error together with its causes.
fn exit_code(result: Result<ExitCode, impl std::fmt::Display>) -> ExitCode {
    result.unwrap_or_else(|error| failed(&format!("{error:#}")))
}
