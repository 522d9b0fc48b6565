//! Runs a campaign from a Rust test.
//!
//! ```no_run
//! use hearsay::exit::Outcome;
//!
//! let report = hearsay::testing::run_campaign("tests/shop.yaml", &["--seed", "1"]).unwrap();
//! assert_eq!(report.outcome, Outcome::AsExpected, "{}", hearsay::report::render(&report));
//! ```
//!
//! A process with several threads cannot enter a sandbox, so these functions start the `hearsay`
//! program. The run ends if the test's process ends.

use std::ffi::OsString;
use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, io, process};

use hearsay_engine::report::RunReport;
use serde_json::Value;

/// The reason why a campaign has no report.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The program could not be started.
    #[error("cannot start {0:?}: {1}\nhelp: install `hearsay`, or set HEARSAY_BIN to its path")]
    Start(OsString, #[source] io::Error),
    /// The program refused to run the campaign. The field has its error message.
    #[error("{0}")]
    Refused(String),
    /// The options asked for something other than one run.
    #[error("the output is not the report of one run: {0}\nhelp: call the function once for each seed")]
    NotOneRun(#[source] serde_json::Error),
}

/// Runs a campaign once with these options of `hearsay run`, and returns its report whatever the outcome.
///
/// The variable `HEARSAY_BIN` names the program. The default is `hearsay` on the `PATH`.
///
/// # Errors
/// Returns an error if the program is missing, or if the campaign or an option is invalid.
pub fn run_campaign(campaign: impl AsRef<Path>, options: &[&str]) -> Result<RunReport, Error> {
    run_campaign_with(Command::new(env::var_os("HEARSAY_BIN").unwrap_or("hearsay".into())), campaign, options)
}

/// Runs a campaign like [`run_campaign`], with the program, directory and environment of `hearsay`.
///
/// # Errors
/// See [`run_campaign`].
pub fn run_campaign_with(
    mut hearsay: Command,
    campaign: impl AsRef<Path>,
    options: &[&str],
) -> Result<RunReport, Error> {
    hearsay.args(["run", "--json", "--end-with", &process::id().to_string()]).arg(campaign.as_ref()).args(options);
    let output = hearsay.stdin(Stdio::null()).output();
    let output = output.map_err(|error| Error::Start(hearsay.get_program().to_owned(), error))?;

    let json: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    if output.stdout.is_empty() || json["error"].is_string() {
        return Err(Error::Refused(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
    }
    serde_json::from_slice(&output.stdout).map_err(Error::NotOneRun)
}
