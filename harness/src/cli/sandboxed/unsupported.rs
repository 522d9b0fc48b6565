//! Replaces `mod.rs` in builds without the sandbox. Each command accepts any arguments and explains
//! that it needs the sandbox.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Args;

use crate::cli::output::failed;
use crate::cli::platform::{NoSandbox, Sandbox};

pub(super) use {inside as maelstrom, inside as shell, inside as subject};
pub(super) use {outside as bench, outside as claims, outside as doctor, outside as fault};

/// Any arguments.
#[derive(Debug, Args)]
pub(crate) struct AnyArgs {
    #[arg(hide = true, trailing_var_arg = true, allow_hyphen_values = true)]
    _arguments: Vec<OsString>,
}

fn refuse() -> ExitCode {
    failed(&NoSandbox("this command"))
}

/// The commands that do not enter a sandbox themselves, and the child processes of `bench`.
pub(super) mod outside {
    pub(crate) use super::inside::run as run_inside;
    pub(crate) use super::{
        AnyArgs as BenchArgs, AnyArgs as BenchInsideArgs, AnyArgs as BenchSimulatedArgs, AnyArgs as ClaimsArgs,
        AnyArgs as DoctorArgs, AnyArgs as EchoServerArgs, AnyArgs as FaultArgs,
    };
    pub(crate) use {run as run_echo_server, run as run_simulated};

    pub(crate) fn run(_args: &super::AnyArgs) -> super::ExitCode {
        super::refuse()
    }
}

/// The commands that run again inside a sandbox.
pub(super) mod inside {
    pub(crate) use super::{AnyArgs as MaelstromArgs, AnyArgs as ShellArgs, AnyArgs as SubjectArgs};

    pub(crate) fn run(_args: &super::AnyArgs, _inside: Option<super::Sandbox>) -> super::ExitCode {
        super::refuse()
    }
}
