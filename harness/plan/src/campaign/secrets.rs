//! Removes the secrets from a campaign that has been parsed.

use std::path::PathBuf;

use hearsay_workloads::WorkloadSpec;

use super::Campaign;
use crate::script::Task;

impl Campaign {
    /// Removes all secrets from the campaign. A replay reads a value again from the first of `files` that has it.
    pub(crate) fn with_secrets_concealed(mut self, files: &[PathBuf]) -> Campaign {
        let Some(subject) = &mut self.subject else { return self };
        let steps = self.script.iter_mut().flat_map(|script| &mut script.steps);
        let mut changes = Vec::from_iter(steps.filter_map(|step| match &mut step.task {
            Task::Configure { parameters, .. } => Some(parameters),
            _ => None,
        }));
        subject.conceal_named_values(&mut changes, files);

        let mut texts = Vec::from_iter(changes.into_iter().flat_map(|parameters| parameters.values_mut()));
        if let WorkloadSpec::Command(command) = &mut self.workload {
            let programs = command.spec.run.iter_mut().chain(&mut command.spec.check);
            texts.extend(programs.flat_map(|program| program.iter_mut().skip(1)));
        }
        for (secret, placeholder) in subject.conceal_copies() {
            for text in &mut texts {
                **text = secret.conceal(text, &placeholder);
            }
            let patterns = self.log_patterns.forbidden.iter_mut().chain(&mut self.log_patterns.allowed);
            secret.conceal_in_patterns(patterns, &placeholder);
        }
        self
    }
}
