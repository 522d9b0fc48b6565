//! Applies a subject's placeholders to the programs of the `command` workload.
//!
//! These programs run on the clients' network like the `setup` commands. A copy of the subject that
//! has a program as its setup therefore fills it in by the same rules.

use hearsay_core::NodeId;
use hearsay_workloads::{CommandSpec, JUNIT_PARAMETER, WorkloadSpec};

use super::{Command, IN_IMAGE, Place, SecretError, Subject};

impl Subject {
    /// Fills in a program of a run with this seed and planned length. The result must not be stored
    /// or printed, because it can contain secrets.
    ///
    /// # Errors
    /// Returns an error if a secret cannot be found.
    pub fn fill_in_program(
        &self,
        program: &[String],
        seed_and_seconds: (u64, u64),
        place: &Place<'_>,
        scripts: &str,
    ) -> Result<Command, SecretError> {
        let (seed, seconds) = seed_and_seconds;
        let mut subject = self.with_program(program, seed, seconds).filled_in()?;
        subject.fill_in_cluster(place, scripts);
        Ok(place.command(&subject.setup[0]))
    }

    /// Returns the node whose placeholders and image the programs use.
    pub fn node_for_programs(&self, spec: &CommandSpec) -> Option<NodeId> {
        (1..=self.nodes).map(NodeId).find(|&node| match &spec.role {
            Some(role) => self.role_of(node).is_some_and(|(name, _)| name == role),
            None => self.serves_clients(node),
        })
    }

    /// Returns one message for each problem with a program. `key` is its key in the campaign.
    pub(crate) fn program_problems(&self, spec: &CommandSpec, key: &str, program: &[String]) -> Vec<String> {
        let mut subject = self.with_program(program, 0, 0);
        subject.parameters.entry(JUNIT_PARAMETER.to_owned()).or_default();
        let used = subject.with_parameters_filled_in().placeholders().into_iter().filter(|(key, _)| key == "setup");
        let mut problems: Vec<String> = used.filter_map(|(_, name)| subject.placeholder_problem(key, &name)).collect();

        if program.iter().find(|word| *word != IN_IMAGE).is_none_or(String::is_empty) {
            problems.push(format!("`{key}` has an empty command\nhelp: give a list of the program and its arguments"));
        }
        let server = self.node_for_programs(spec).and_then(|node| self.role_of(node));
        let has_image = self.image.is_some() || server.is_some_and(|(_, role)| role.image.is_some());
        if program.first().is_some_and(|word| word == IN_IMAGE) && !has_image {
            problems.push(format!(
                "`{key}` uses `{IN_IMAGE}`, but the programs' role has no `image`\n\
                 help: name another role in `role`, or remove `{IN_IMAGE}`"
            ));
        }
        problems
    }

    /// Returns a message if the workload needs a client and the subject has none.
    pub(crate) fn missing_client(&self, workload: &WorkloadSpec) -> Option<String> {
        (!self.client.exists() && workload.command().is_none()).then(|| {
            format!(
                "the subject {} has no `client`, which the `{}` workload needs\n\
                 help: add `client` to the subject, or use the `command` workload",
                self.name,
                workload.name()
            )
        })
    }

    /// Returns a node that has no readiness check.
    pub fn unchecked_node(&self) -> Option<NodeId> {
        let has_health_check = |node| self.role_of(node).is_some_and(|(_, role)| role.health_check.is_some());
        (1..=self.nodes).map(NodeId).find(|&node| self.for_node(node).ready.is_empty() && !has_health_check(node))
    }

    fn with_program(&self, program: &[String], seed: u64, seconds: u64) -> Subject {
        let mut subject = Subject { setup: vec![program.to_vec()], ..self.clone() };
        for (name, value) in [("seed", seed), ("seconds", seconds)] {
            subject.parameters.entry(name.to_owned()).or_insert(value.to_string());
        }
        subject
    }
}
