//! Finds the problems that make a subject unusable.

use super::{LeaderQuery, Subject, WriteOrder, maelstrom};
use crate::bounds::{NAMES_ALLOWED, PROCESSES_MAX, is_campaign_name};

impl Subject {
    /// Returns one message for each problem that makes the subject unusable.
    pub fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if !is_campaign_name(&self.name) {
            problems.push(format!("invalid subject name `{}`\nhelp: use {NAMES_ALLOWED}", self.name));
        }
        if !(1..=PROCESSES_MAX).contains(&self.nodes) {
            problems.push(format!("`nodes` cannot be {}\nhelp: use a number from 1 to {PROCESSES_MAX}", self.nodes));
        }
        if self.start.is_empty() && self.roles.is_empty() && self.image.is_none() {
            problems.push(
                "the key `start` is missing or empty\nhelp: give a list of the program and its arguments".to_owned(),
            );
        }

        if self.leader == Some(LeaderQuery::Client) && !self.client.is_user_defined() {
            problems
                .push("`leader: client` needs a client program\nhelp: remove `leader`, or give a command".to_owned());
        }
        if self.transactions.is_some() && !self.client.is_user_defined() {
            problems.push("`transactions` applies only to a client program\nhelp: remove `transactions`".to_owned());
        }
        if self.write_order() == WriteOrder::Version && !self.client.is_user_defined() {
            problems.push(
                "`write_order: version` needs a client program, which reports the versions\n\
                 help: use `causal` or `real-time`"
                    .to_owned(),
            );
        }
        let program_keys = [
            ("write_order: siblings", self.write_order() == WriteOrder::Siblings),
            ("pending_work", self.reports_pending_work() && !self.client.is_user_defined()),
        ];
        for (key, _) in program_keys.iter().filter(|(_, is_set)| *is_set && self.client.program().is_none()) {
            problems
                .push(format!("`{key}` needs a client program\nhelp: remove it, or use `client: {{program: [...]}}`"));
        }
        if self.maelstrom().is_some() && !self.disk.is_empty() {
            let (error, help) = crate::disk::MAELSTROM_HAS_NO_DISK;
            problems.push(format!("{error}\nhelp: {help}"));
        }

        problems.extend(maelstrom::node_names_problem(self));
        problems.extend(self.role_problems());
        problems.extend(self.lifecycle_problems());
        problems.extend(self.host_name_problems());
        problems.extend(self.level_problems());
        problems.extend(self.placeholder_problems());
        problems.extend(self.secret_problems());
        problems.extend(self.swarm_problems());
        problems.extend(self.statement_problems());

        let mut filled = self.with_parameters_filled_in();
        // An empty `entrypoint` or `command` removes that of the image.
        let commands = filled.texts().commands.into_iter().filter(|(key, _)| !["entrypoint", "command"].contains(key));
        for (key, _) in commands.filter(|(_, command)| command.first().is_none_or(String::is_empty)) {
            problems.push(format!("`{key}` has an empty command\nhelp: give a list of the program and its arguments"));
        }
        problems.extend(filled.data_mount_problem());
        problems.extend(filled.http_problems());
        problems.extend(filled.roles.iter().flat_map(|(name, role)| filled.container_problems(name, role)));
        if !self.forbids_log_lines() && filled.for_each_role().iter().any(|node| !node.allowed_logs.is_empty()) {
            problems
                .push("`allowed_logs` has no effect without `forbidden_logs`\nhelp: add `forbidden_logs`".to_owned());
        }

        let nodes = filled.for_each_role();
        let first = self.roles.iter().position(|(_, role)| !role.job).unwrap_or(0);
        for problem in nodes.iter().enumerate().flat_map(|(index, node)| node.node_problems(index == first)) {
            // Roles share the top-level settings, and therefore also their problems.
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
        problems
    }

    /// Returns the problems with the settings that a role can change.
    fn node_problems(&self, is_first_role: bool) -> Vec<String> {
        let mut problems: Vec<String> = self.ready.problem("ready").into_iter().collect();
        problems.extend(self.listening.as_ref().and_then(|checks| checks.problem("listening")));
        let setup_keys = [("listening", self.listening.is_some()), ("setup_within", !self.setup_within.is_default())];
        for (key, _) in setup_keys.iter().filter(|(_, is_set)| *is_set && self.setup.is_empty()) {
            problems.push(format!("`{key}` has no effect without `setup`\nhelp: add `setup`, or remove `{key}`"));
        }
        problems.extend(self.image_problems(is_first_role));
        problems.extend(self.fault_problems());
        problems.extend(self.upgrade_problem());
        for (key, patterns) in [("forbidden_logs", &self.forbidden_logs), ("allowed_logs", &self.allowed_logs)] {
            problems.extend(crate::log_patterns::problems(key, patterns).iter().map(ToString::to_string));
        }
        let names = self.files.keys().chain(self.upgrade.iter().flat_map(|upgrade| upgrade.files.keys()));
        for name in names.filter(|name| name.is_empty() || name.contains('/') || name.starts_with('.')) {
            problems.push(format!(
                "invalid file name `{name}` in `files`\nhelp: use a name without `/` that does not start with `.`"
            ));
        }
        problems
    }
}
