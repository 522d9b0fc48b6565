//! The command workload: the user's own programs generate the load and check the result.

use std::collections::BTreeMap;
use std::path::PathBuf;

use hearsay_checkers::CheckOptions;
use hearsay_checkers::import::{Reading, ReadingError};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::register::RegisterSpec;

/// The name of the workload, and of the check on the exits of its programs.
pub const COMMAND: &str = "command";
/// The name of the check on the assertions that nodes and programs report.
pub const ASSERTIONS: &str = "assertions";

/// The command workload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CommandWorkload {
    /// The programs and their settings.
    pub spec: CommandSpec,
    /// The working directory of the programs.
    pub directory: PathBuf,
    /// The timeouts and levels of Hearsay's own requests to the nodes. No load is generated from them.
    pub(crate) probes: RegisterSpec,
}

impl CommandWorkload {
    /// Returns the workload that runs the programs of `spec` in `directory`.
    pub fn new(spec: CommandSpec, directory: PathBuf) -> CommandWorkload {
        CommandWorkload { spec, directory, probes: RegisterSpec::minimal() }
    }
}

/// Parameters of the command workload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CommandSpec {
    /// The drivers, which run in parallel during the faults.
    pub run: Vec<Vec<String>>,
    /// The checks, which run in order after the cluster has recovered.
    pub check: Vec<Vec<String>>,
    /// The role whose placeholders and image the programs use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// The number of processes of each driver.
    pub copies: u16,
    /// Whether a driver starts again after it has succeeded.
    pub repeat: bool,
    /// The way in which the drivers are stopped.
    pub stop: DriverStop,
    /// The time that a driver has to stop, and that a check has to finish.
    pub timeout_ms: u64,
    /// The exit codes with which a program reports a violation.
    pub violation_codes: Vec<u8>,
    /// The source of the results of each driver. Without an entry, the command selects it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub run_results: Vec<ResultSource>,
    /// The source of the results of each check.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub check_results: Vec<ResultSource>,
    /// Whether a run can pass without packets from the drivers to the nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allows_no_traffic: bool,
    /// The entries of the reading of the programs' history.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub assume: BTreeMap<String, String>,
    /// The options of the models that check that history.
    #[serde(default, skip_serializing_if = "Value::is_null", with = "crate::custom::json_text")]
    pub options: Value,
}

/// The name of the placeholder for the JUnit file of a process.
pub const JUNIT_PARAMETER: &str = "junit";

/// The source of a program's results.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ResultSource {
    /// The command selects the source.
    Auto,
    /// Only the exit code counts.
    ExitCode,
    /// pytest.
    Pytest,
    /// Python's unittest.
    Unittest,
    /// `go test`.
    Go,
    /// `cargo test`.
    Cargo,
    /// Maven's Surefire and Failsafe plugins.
    Maven,
    /// Jest.
    Jest,
    /// `node --test`.
    Node,
    /// Locust.
    Locust,
    /// k6.
    K6,
    /// The program prints TAP.
    Tap,
    /// The program writes the JUnit files that match this pattern.
    #[serde(untagged)]
    Junit(String),
}

impl ResultSource {
    /// The names of all sources other than JUnit files.
    pub const NAMES: &[&str] =
        &["auto", "exit-code", "pytest", "unittest", "go", "cargo", "maven", "jest", "node", "locust", "k6", "tap"];

    /// Parses the name of a source, or the path of an XML file.
    pub fn parse(text: &str) -> Option<ResultSource> {
        let is_valid = Self::NAMES.contains(&text) || text.ends_with(".xml");
        if is_valid { Self::deserialize(Value::from(text)).ok() } else { None }
    }
}

/// The way in which the drivers are stopped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DriverStop {
    /// The drivers get SIGTERM.
    #[default]
    Signal,
    /// The drivers exit by themselves.
    Wait,
}

impl CommandSpec {
    /// Returns the drivers and then the checks.
    pub fn programs(&self) -> impl Iterator<Item = &Vec<String>> {
        self.run.iter().chain(&self.check)
    }

    /// Returns the reading that `assume` states.
    ///
    /// # Errors
    /// Returns an error if an entry is invalid.
    pub fn reading(&self) -> Result<Reading, ReadingError> {
        let mut reading = Reading::default();
        self.assume.iter().try_for_each(|(entry, meaning)| reading.assume(entry, &[meaning]))?;
        Ok(reading)
    }

    /// Returns the options of the models.
    ///
    /// # Errors
    /// Returns an error if an option is unknown or has the wrong type.
    pub fn check_options(&self) -> Result<CheckOptions, serde_json::Error> {
        Ok(Option::deserialize(&self.options)?.unwrap_or_default())
    }
}
