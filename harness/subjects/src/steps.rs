//! Runs the commands in the steps of a scenario.
//!
//! The output of a command goes to `logs/step-N.log`, where N is the first step that has the command.

use std::io;

use hearsay_core::NodeId;
use hearsay_engine::internal::CommandEnd;
use hearsay_plan::internal::steps::Command;

use crate::custom_faults::{FAILURE_CHARACTERS_MAX, SUCCESS_CHARACTERS_MAX, quote};
use crate::operator::SubjectOperator;
use crate::output::Output;

impl SubjectOperator {
    pub(crate) async fn run_step(&self, command: &Command, node: NodeId) -> CommandEnd {
        self.try_step(command, node).await.unwrap_or_else(|error| CommandEnd {
            code: None,
            description: self.redact(&format!("the command could not be run: {error}")),
        })
    }

    async fn try_step(&self, command: &Command, node: NodeId) -> io::Result<CommandEnd> {
        let entry = self.places.subject_of(node).faults.get(&command.name);
        let entry = entry.or_else(|| self.places.subject.faults.get(&command.name));
        let entry = entry.ok_or_else(|| io::Error::other("the subject does not have it"))?;
        // Commands may run concurrently, and each quotes only its own output.
        let log = format!("{}.log", command.name.trim_start_matches("hearsay-"));
        let output = Output::append_to(&self.log.with_file_name(&log), &format!("on {node}"))?;
        let status = self.execute(node, entry, (&entry.inject, Some(&command.directory)), &output).await?;
        let text = self.redact(&output.text().unwrap_or_default());

        let end = match status {
            Some(status) if status.success() => {
                let description = format!("the command succeeded{}", quote(&text, SUCCESS_CHARACTERS_MAX));
                return Ok(CommandEnd { code: Some(0), description });
            }
            Some(status) => format!("failed ({status})"),
            None => format!("was killed after its timeout of {} s", entry.timeout.as_secs_f64()),
        };
        let description = format!("the command {end}{}; see logs/{log}", quote(&text, FAILURE_CHARACTERS_MAX));
        Ok(CommandEnd { code: status.and_then(|status| status.code()), description })
    }
}
