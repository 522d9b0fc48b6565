//! Replaces `real.rs` in builds without the sandbox.

use std::process::ExitCode;

use hearsay_plan::Plan;

use super::args::RunArgs;
use crate::cli::platform::Sandbox;

pub(super) fn check_plan(_plan: &Plan) -> Result<(), String> {
    unreachable!("`require_sandbox` has already refused the run")
}

pub(super) fn run(_args: &RunArgs, _plan: &Plan, _inside: Option<Sandbox>) -> ExitCode {
    unreachable!("`require_sandbox` has already refused the run")
}
