//! The startup code and the test runner for test binaries that must enter a sandbox before they
//! start any thread, and therefore cannot use libtest.

use std::fmt::Display;
use std::process::{Command, ExitCode};

use clap::Parser;
use hearsay::sandbox::{self, Role, Sandbox};
use hearsay_soak::cores::{Load, run_reserved};
use hearsay_soak::skip::{self, Need};
use libtest_mimic::{Arguments, Completion, Failed, Trial};

/// Calls `inside` or `outside` depending on where this process runs, or continues entering a
/// sandbox.
pub(crate) fn resume(outside: fn() -> ExitCode, inside: fn(&Sandbox) -> ExitCode) -> ExitCode {
    match sandbox::resume() {
        Ok(Some(sandbox)) => inside(&sandbox),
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

/// Returns the arguments of this process.
pub(crate) fn arguments() -> Vec<String> {
    std::env::args().skip(1).collect()
}

/// Runs tests in sandboxes.
#[derive(Parser)]
struct Options {
    #[command(flatten)]
    libtest: Arguments,
    /// Further filters. A test runs if it matches any filter
    more_filters: Vec<String>,
}

/// Runs the tests that the command line selects. Like libtest, and unlike libtest-mimic alone, it
/// accepts several filters and reads `RUST_TEST_THREADS`.
pub(crate) fn run(mut trials: Vec<Trial>) -> ExitCode {
    let Options { mut libtest, mut more_filters } = Options::parse();
    libtest.test_threads = libtest.test_threads.or_else(|| std::env::var("RUST_TEST_THREADS").ok()?.parse().ok());
    if libtest.test_threads == Some(0) {
        return fail(&"the number of test threads must not be 0");
    }

    if !more_filters.is_empty() {
        more_filters.extend(libtest.filter.take());
        let with = |filter: &String| Arguments { filter: Some(filter.clone()), ..libtest.clone() };
        trials.retain(|trial| more_filters.iter().any(|filter| !with(filter).is_filtered_out(trial)));
    }
    libtest_mimic::run(&libtest, trials).exit_code()
}

/// Returns a test that is skipped unless its needs are met, and that waits for its share of the cores.
pub(crate) fn trial(
    name: String,
    needs: &'static [Need],
    load: Load,
    test: impl FnOnce() -> Result<(), Failed> + Send + 'static,
) -> Trial {
    Trial::ignorable_test(name.clone(), move || match needs.iter().try_for_each(|need| need()) {
        Ok(()) => run_reserved(load, test).map(|()| Completion::Completed),
        Err(reason) => {
            skip::report(&name, &reason);
            Ok(Completion::ignored())
        }
    })
}

/// Runs a test in another process. A failure includes the output of that process.
pub(crate) fn run_process(command: &mut Command) -> Result<(), Failed> {
    let output = command.output()?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("{}{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()), output.status).into())
}
