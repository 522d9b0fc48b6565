//! Lists every text of a subject that can contain placeholders, and replaces placeholders in them.
//!
//! Parameters, secrets and validation all use these lists. A new key of the subject file must be
//! added here.

use std::collections::BTreeMap;

use super::secrets::placeholder::split_at_placeholders;
use super::{Client, Command, CustomFault, LeaderQuery, Ready, Rejoin, Role, Subject, Upgrade};

/// Mutable references to the texts of a subject, each with the key that contains it.
#[derive(Default)]
pub(super) struct Texts<'a> {
    pub(super) commands: Vec<(&'static str, &'a mut Command)>,
    /// The texts that are not part of a command.
    pub(super) settings: Vec<(&'static str, &'a mut String)>,
}

impl<'a> Texts<'a> {
    fn add_commands(&mut self, key: &'static str, commands: impl IntoIterator<Item = &'a mut Command>) {
        self.commands.extend(commands.into_iter().map(|command| (key, command)));
    }

    fn add_settings(&mut self, key: &'static str, texts: impl IntoIterator<Item = &'a mut String>) {
        self.settings.extend(texts.into_iter().map(|text| (key, text)));
    }

    fn add_checks(&mut self, key: &'static str, checks: Option<&'a mut Ready>) {
        if let Some(Ready { tcp, http, run, .. }) = checks {
            self.add_settings(key, tcp.iter_mut().chain(http));
            self.add_commands(key, run);
        }
    }

    fn add_rejoin(&mut self, rejoin: &'a mut Option<Rejoin>) {
        if let Some(Rejoin { before, start }) = rejoin {
            self.add_commands("rejoin", before.iter_mut().chain([start]));
        }
    }

    fn add_maps(&mut self, files: &'a mut BTreeMap<String, String>, environment: &'a mut BTreeMap<String, String>) {
        self.add_settings("files", files.values_mut());
        self.add_settings("environment", environment.values_mut());
    }

    fn add_faults(&mut self, faults: &'a mut BTreeMap<String, CustomFault>) {
        for CustomFault { inject, heal, .. } in faults.values_mut() {
            self.add_commands("faults", [inject].into_iter().chain(heal));
        }
    }

    fn add_upgrade(&mut self, upgrade: &'a mut Option<Upgrade>) {
        if let Some(Upgrade { start, image, version, before, sidecars, rejoin, files, environment }) = upgrade {
            self.add_commands("upgrade", start.iter_mut().chain(before).chain(sidecars.iter_mut().flatten()));
            self.add_commands("version", version);
            self.add_settings("image", image);
            self.add_rejoin(rejoin);
            self.add_maps(files, environment);
        }
    }

    fn add_role(&mut self, role: &'a mut Role) {
        self.add_commands("start", &mut role.start);
        self.add_commands("first_start", &mut role.first_start);
        self.add_commands("sidecars", role.sidecars.iter_mut().flatten());
        self.add_commands("prepare", role.prepare.iter_mut().flatten());
        self.add_commands("leave", role.leave.iter_mut().flatten());
        self.add_rejoin(&mut role.rejoin);
        self.add_settings("image", &mut role.image);
        self.add_settings("data_mount", &mut role.data_mount);
        self.add_faults(&mut role.faults);
        self.add_upgrade(&mut role.upgrade);
        self.add_maps(&mut role.files, &mut role.environment);
        self.add_checks("listening", role.listening.as_mut());
        self.add_checks("ready", role.ready.as_mut());

        self.add_commands("entrypoint", &mut role.entrypoint);
        self.add_commands("command", &mut role.command);
        self.add_commands("health_check", &mut role.health_check);
        self.add_settings("volumes", role.volumes.iter_mut().flatten());
        self.add_settings("mounts", role.mounts.values_mut());
        self.add_settings("shared_volumes", role.shared_volumes.values_mut());
        self.add_settings("tmpfs", &mut role.tmpfs);
        self.add_settings("no_copy", &mut role.no_copy);
        self.add_settings("read_only", &mut role.read_only);
        self.add_settings("working_dir", &mut role.working_dir);
        self.add_settings("user", &mut role.user);
    }

    /// Returns every argument of every command, and every setting.
    pub(super) fn all(self) -> impl Iterator<Item = (&'static str, &'a mut String)> {
        let arguments =
            self.commands.into_iter().flat_map(|(key, command)| command.iter_mut().map(move |text| (key, text)));
        arguments.chain(self.settings)
    }
}

impl Role {
    /// Replaces each `{name}` for which `value` returns a text.
    pub(super) fn replace_placeholders(&mut self, value: impl Fn(&str) -> Option<String>) {
        let mut texts = Texts::default();
        texts.add_role(self);
        for (_, text) in texts.all() {
            *text = replace_in(text, &value);
        }
    }
}

impl Subject {
    pub(super) fn texts(&mut self) -> Texts<'_> {
        let mut texts = Texts::default();
        // An empty `start` or `version` means that the key was omitted.
        texts.add_commands("start", Some(&mut self.start).filter(|command| !command.is_empty()));
        texts.add_commands("version", Some(&mut self.version).filter(|command| !command.is_empty()));
        texts.add_commands("first_start", &mut self.first_start);
        texts.add_commands("sidecars", &mut self.beside);
        texts.add_commands("prepare", &mut self.prepare);
        texts.add_commands("setup", &mut self.setup);
        texts.add_commands("leave", &mut self.leave);
        texts.add_commands("requires", &mut self.requires);

        texts.add_rejoin(&mut self.rejoin);
        texts.add_settings("image", &mut self.image);
        texts.add_settings("data_mount", &mut self.data_mount);
        texts.add_faults(&mut self.faults);
        texts.add_upgrade(&mut self.upgrade);
        texts.add_maps(&mut self.files, &mut self.environment);
        texts.add_settings("member", [&mut self.member]);
        texts.add_checks("listening", self.listening.as_mut());
        texts.add_checks("ready", Some(&mut self.ready));

        if let Some(LeaderQuery::Command(command)) = &mut self.leader {
            texts.add_commands("leader", [command]);
        }
        match &mut self.client {
            Client::Program { command, .. } => texts.add_commands("client", [command]),
            Client::Http(http) => texts.add_settings("http", http.texts()),
            _ => {}
        }
        texts.add_settings("statements", self.statements.texts());

        for (_, role) in self.roles.iter_mut() {
            texts.add_role(role);
        }
        texts
    }

    /// Returns the variables of the top level, of the roles and of their upgrades, and the HTTP headers.
    pub(super) fn environments(&mut self) -> Vec<&mut BTreeMap<String, String>> {
        let mut all = vec![&mut self.environment];
        if let Client::Http(http) = &mut self.client {
            all.extend(http.all_headers());
        }
        all.extend(self.upgrade.iter_mut().map(|upgrade| &mut upgrade.environment));
        for (_, role) in self.roles.iter_mut() {
            all.push(&mut role.environment);
            all.extend(role.upgrade.iter_mut().map(|upgrade| &mut upgrade.environment));
        }
        all
    }

    /// Replaces each `{name}` for which `value` returns a text. `value` receives the key of the
    /// text and the name. Replacements are not searched again.
    pub(super) fn replace_placeholders(&mut self, mut value: impl FnMut(&str, &str) -> Option<String>) {
        for (key, text) in self.texts().all() {
            *text = replace_in(text, |name| value(key, name));
        }
    }

    /// Returns the name inside every pair of braces that could be a placeholder, with the key of
    /// its text.
    pub(super) fn placeholders(&self) -> Vec<(String, String)> {
        let mut found = Vec::new();
        self.clone().replace_placeholders(|key, name| {
            found.push((key.to_owned(), name.to_owned()));
            None
        });
        found
    }
}

/// Replaces the placeholders in one text.
fn replace_in(text: &str, mut value: impl FnMut(&str) -> Option<String>) -> String {
    let mut result = String::new();
    for (part, is_placeholder) in split_at_placeholders(text) {
        let replacement = if is_placeholder { value(&part[1..part.len() - 1]) } else { None };
        result += replacement.as_deref().unwrap_or(part);
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_names_outside_shell_variables_are_replaced() {
        let value = |name: &str| (name == "a_b").then(|| "{a_b}!".to_owned());
        assert_eq!(replace_in("{a_b} ${a_b} {c} {{a_b}} {a_b {}", value), "{a_b}! ${a_b} {c} {{a_b}!} {a_b {}");
    }
}
