//! Runs the commands of a subject's custom faults, and describes their results as evidence.
//!
//! The output of the commands for a node goes to `logs/faults-NODE.log`.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::process::ExitStatus;

use hearsay_core::NodeId;
use hearsay_engine::escape_controls;
use hearsay_faults::ActionError;
use hearsay_faults::Step;
use hearsay_plan::subject::{CustomFault, IN_IMAGE, RunOn};

use crate::group::Group;
use crate::launch_errors::reported_launch_error;
use crate::node_command::node_command;
use crate::operator::SubjectOperator;
use crate::output::Output;

/// The number of final characters of the output that the evidence of a success quotes.
pub(crate) const SUCCESS_CHARACTERS_MAX: usize = 100;
/// The number of final characters of the output that the evidence of a failure quotes.
pub(crate) const FAILURE_CHARACTERS_MAX: usize = 500;

impl SubjectOperator {
    /// Runs one command of a fault. Both results are a sentence that quotes the output.
    pub(crate) async fn run_custom(
        &self,
        node: NodeId,
        name: &str,
        fault: &CustomFault,
        step: Step,
        arguments: &[String],
    ) -> Result<String, ActionError> {
        let key = if step == Step::Inject { "inject" } else { "heal" };
        let log = format!("faults-{node}.log");
        let cannot_run = |error: io::Error| self.redact(&format!("`{key}` could not be run: {error}."));
        let output = Output::append_to(&self.log.with_file_name(&log), &format!("{name}: {key}"))
            .map_err(cannot_run)
            .map_err(ActionError)?;
        let status = self
            .execute(node, fault, arguments, None, (&output, None), |_, _| {})
            .await
            .map_err(cannot_run)
            .map_err(ActionError)?;
        let text = self.redact(&output.text().unwrap_or_default());
        let failure = match status {
            Some(_) if reported_launch_error(&text).is_some() => "could not run one of its programs".to_owned(),
            Some(status) if status.success() => {
                return Ok(format!("`{key}` succeeded{}.", quote(&text, SUCCESS_CHARACTERS_MAX)));
            }
            Some(status) => format!("failed ({status})"),
            None => format!("was killed after its timeout of {} s", fault.timeout.as_secs_f64()),
        };
        Err(ActionError(format!("`{key}` {failure}{}; see logs/{log}.", quote(&text, FAILURE_CHARACTERS_MAX))))
    }

    /// Runs a command and returns its status, or `None` if it was killed after the fault's timeout. `prepare` can
    /// change the words and the variables of a command on the clients' network.
    pub(crate) async fn execute(
        &self,
        node: NodeId,
        fault: &CustomFault,
        arguments: &[String],
        directory: Option<&Path>,
        outputs: (&Output, Option<&Output>),
        prepare: impl FnOnce(&mut Vec<String>, &mut BTreeMap<String, String>),
    ) -> io::Result<Option<ExitStatus>> {
        let (output, errors) = outputs;
        let pid = if fault.run_on == RunOn::Node { self.nodes.pid_on_node(node) } else { self.nodes.pid(node) };
        let arguments = with_pid(arguments, pid)
            .ok_or_else(|| io::Error::other(format!("it uses `{{pid}}`, but {node} is not running")))?;
        let _request = (fault.run_on != RunOn::Node).then(|| self.endpoints.network.harness_request());
        let child = if fault.run_on == RunOn::Node {
            let version = self.places.versions_of(node).current();
            let place = self.places.of(node);
            // A command on the node runs in the node's image anyway.
            let arguments = place.command(&arguments[usize::from(arguments[0] == IN_IMAGE)..]);
            let mut command = node_command(&version.subject, version.image.as_ref(), &place, &arguments);
            if let Some(directory) = directory
                && version.image.is_none()
            {
                command.current_dir(directory);
            }
            output.capture(&mut command)?;
            self.nodes.spawn_on(node, command)?
        } else {
            let mut command = self.prepared_command(node, &arguments, prepare)?;
            if let Some(directory) = directory
                && arguments[0] != IN_IMAGE
            {
                command.current_dir(directory);
            }
            output.capture(&mut command)?;
            errors.map(|errors| errors.capture_errors(&mut command)).transpose()?;
            self.endpoints.spawn(command)?
        };
        Group::of(child).wait(fault.timeout).await
    }
}

/// Replaces `{pid}`, but not the shell variable `${pid}`. Returns `None` if a needed ID is missing.
fn with_pid(arguments: &[String], pid: Option<u32>) -> Option<Vec<String>> {
    let fill = |argument: &String| {
        let parts = argument.split("${pid}").map(|part| match part.contains("{pid}") {
            true => Some(part.replace("{pid}", &pid?.to_string())),
            false => Some(part.to_owned()),
        });
        Some(parts.collect::<Option<Vec<_>>>()?.join("${pid}"))
    };
    arguments.iter().map(fill).collect()
}

/// Returns a clause that quotes the end of a command's output on one line, if there is any output.
pub(crate) fn quote(output: &str, characters_max: usize) -> String {
    let output = output.trim();
    match output.char_indices().rev().nth(characters_max - 1) {
        _ if output.is_empty() => String::new(),
        Some((from, _)) if from > 0 => format!(" and printed \"[...] {}\"", escape_controls(&output[from..])),
        _ => format!(" and printed \"{}\"", escape_controls(output)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_variable_is_not_a_placeholder() {
        let script = ["pid={pid}; kill ${pid}".to_owned()];
        assert_eq!(with_pid(&script, Some(7)).unwrap(), ["pid=7; kill ${pid}"]);
        assert_eq!(with_pid(&script, None), None);
        assert!(with_pid(&["echo ${pid}".to_owned()], None).is_some());
    }

    #[test]
    fn output_is_quoted_as_one_short_line() {
        assert_eq!(quote(" \n", 5), "");
        assert_eq!(quote("a\n\u{1b}b\n", 5), r#" and printed "a\n\u{1b}b""#);
        assert_eq!(quote("abcdéfg", 3), r#" and printed "[...] éfg""#);
    }
}
