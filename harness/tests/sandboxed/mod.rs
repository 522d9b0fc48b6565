//! Shared startup code for test binaries that must enter a sandbox before they start any thread,
//! and therefore cannot use libtest.

use std::fmt::Display;
use std::process::ExitCode;

use hearsay::sandbox::{self, Role, Sandbox};

/// Calls `inside` or `outside` depending on where this process runs, or continues entering a
/// sandbox.
pub(crate) fn resume(outside: fn() -> ExitCode, inside: fn(&Sandbox) -> ExitCode) -> ExitCode {
    match sandbox::resume() {
        Ok(Some(sandbox)) => inside(&sandbox),
        Ok(None) if std::env::args().any(|argument| argument == "--list") => ExitCode::SUCCESS,
        Ok(None) => outside(),
        Err(error) => fail(&error),
    }
}

/// Enters a sandbox and calls `inside` there.
pub(crate) fn enter(inside: fn(&Sandbox) -> ExitCode) -> ExitCode {
    match sandbox::enter() {
        Ok(Role::Inside(sandbox)) => inside(&sandbox),
        Ok(Role::Supervisor(code)) => code,
        Err(error) => fail(&error),
    }
}

/// Reports a failure of the test binary itself.
pub(crate) fn fail(reason: &dyn Display) -> ExitCode {
    eprintln!("tests in sandboxes: {reason}");
    ExitCode::from(101)
}

/// Returns the arguments without the libtest flags that cargo passes to every test binary.
pub(crate) fn arguments() -> Vec<String> {
    std::env::args().skip(1).filter(|argument| !argument.starts_with("--")).collect()
}
