//! Runs the model program of a custom workload: briefly before the run, and then on its history.

use std::time::Duration;

use hearsay_checkers::{Budget, Case, CheckOptions, Verdict};
use hearsay_engine::store::{RunDirectory, open_lines, recording_of};
use hearsay_workloads::{CustomSpec, WorkloadSpec};
use serde_json::json;

use super::ProgramError;
use super::answers::ProgramModel;
use super::process::ModelProcess;
use super::{ProgramLimits, check_with_process, unknown};

/// Starts the model program. Returns its command line and its process.
fn start(custom: &CustomSpec) -> Result<(String, ModelProcess), String> {
    let (program, arguments) = custom.model.split_first().ok_or("the command of the model program is empty")?;
    let process = ModelProcess::start(program, arguments, Some(&custom.directory)).map_err(|error| {
        format!("cannot start the model program `{program}` in {}: {error}", custom.directory.display())
    })?;
    let command = shlex::try_join(custom.model.iter().map(String::as_str)).unwrap_or_else(|_| program.clone());
    Ok((command, process))
}

/// Checks that the model program of a custom workload starts, and that it responds to a query for
/// each kind of operation. Other workloads have no model program and pass.
///
/// The operations are sent as indeterminate, because their results are not known yet.
///
/// # Errors
/// Returns the first failure, with a `help:` line.
pub fn verify_model(workload: &WorkloadSpec) -> Result<(), ProgramError> {
    let WorkloadSpec::Custom(custom) = workload else { return Ok(()) };
    let mut history = String::new();
    let is_used = |operation: &&hearsay_workloads::CustomOperation| operation.weight > 0 || operation.read_only;
    for (process, operation) in custom.operations.iter().filter(is_used).enumerate() {
        let value = custom.example_value(operation);
        let mut event =
            json!({"time": process, "type": "invoke", "process": process, "f": operation.name, "value": value});
        if custom.has_independent_keys() {
            event["key"] = "k0".into();
        }
        history.push_str(&format!("{event}\n"));
    }
    let verify = || {
        let case = Case {
            recording: Some(recording_of(history.as_bytes()).map_err(|error| error.to_string())?),
            ..Case::default()
        };
        let (command, process) = start(custom)?;
        let timeout = Duration::from_millis(ProgramLimits::default().answer_ms_max);
        let model = ProgramModel::new(&command, process, &case, Budget::default(), timeout);
        model.and_then(|model| model.try_each_call()).map_err(|error| format!("the model does not work. {error}"))
    };
    verify().map_err(ProgramError::Unusable)
}

/// Checks the history of a run against the model program of its workload. Returns `None` if the
/// workload has no model program.
pub fn check_run(workload: &WorkloadSpec, directory: &RunDirectory, options: &CheckOptions) -> Option<Verdict> {
    let WorkloadSpec::Custom(custom) = workload else { return None };
    let check = || -> Result<Verdict, String> {
        let history = open_lines(&directory.history()).map_err(|error| format!("cannot read the history: {error}"))?;
        let case =
            Case { recording: Some(recording_of(history).map_err(|error| error.to_string())?), ..Case::default() };
        let (command, process) = start(custom)?;
        Ok(check_with_process(&command, process, &case, options, ProgramLimits::default()))
    };
    Some(check().unwrap_or_else(|error| unknown(format!("The history was not checked: {error}."))))
}
