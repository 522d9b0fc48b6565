//! Replaces the secrets in a subject with placeholders, and records their sources.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::path::{Path, PathBuf};

use hearsay_faults::reading::Node;

use super::password::PLACEHOLDER;
use super::secrets::placeholder::{id_in, numbered, placeholder_for, replace_literal_parts, split_at_placeholders};
use super::secrets::source::{TEMPLATE_KEY, find_key, variable_for};
use super::texts::Texts;
use super::{Secret, SecretError, SecretSource, Subject, Variables, secret_id};

/// The keys with the paths and the user of a container. They must agree with each other, so they stay as they are even
/// if a variable such as `TLS_PRIVATE_KEY` has the same value.
const CONTAINER_KEYS: [&str; 9] =
    ["data_mount", "volumes", "mounts", "shared_volumes", "tmpfs", "no_copy", "read_only", "working_dir", "user"];

impl Subject {
    /// Reads the env files and the optional variables of a subject that was just read from `file`.
    pub(super) fn resolve_references(&mut self, file: &Path) -> Result<(), SecretError> {
        let of_roles = self.roles.iter_mut().map(|(_, role)| (&mut role.env_files, &mut role.environment));
        let mut scopes = Vec::from_iter([(&mut self.env_files, &mut self.environment)].into_iter().chain(of_roles));
        scopes.retain(|(env_files, _)| !env_files.is_empty());
        if scopes.is_empty() && self.secret_sources.is_empty() {
            return Ok(());
        }

        let dotenv = self.dotenv.as_ref().map(|path| self.folder.join(path));
        let mut variables = Variables::of_process(dotenv.as_deref())?;
        for (env_files, environment) in scopes {
            let env_files = mem::take(env_files);
            for name in variables.read_files(&env_files, &self.folder)?.into_keys() {
                if !environment.contains_key(&name) {
                    let variable = Some(name.clone());
                    let source = SecretSource { variable, env_files: env_files.clone(), ..SecretSource::default() };
                    environment.insert(name.clone(), add_source(&mut self.secret_sources, &secret_id(&name), source));
                }
            }
        }

        let mut absent = Vec::new();
        for (id, source) in &mut self.secret_sources {
            variables.used.clear();
            let is_available = source.read(id, &mut variables, &self.folder).is_ok();
            if mem::take(&mut source.optional) && !is_available {
                absent.push(id.clone());
            }
            let is_own = |name: &String| source.env_files.is_empty() && source.variable.as_ref() == Some(name);
            let needs = Vec::from_iter(variables.used.keys().filter(|name| !is_own(name)).cloned());
            source.needs.extend(needs);
            if source.expand.take().is_some() {
                source.file = Some(file.to_owned());
                source.key = Some(format!("{TEMPLATE_KEY}{id}/expand"));
            }
        }

        for id in absent {
            self.secret_sources.remove(&id);
            self.secrets.retain(|name| *name != id);
            self.not_secret.retain(|name| *name != id);
            for environment in self.environments() {
                environment.retain(|_, value| *value != placeholder_for(&id));
            }
            self.replace_placeholders(|_, name| (id_in(name) == Some(&id)).then(String::new));
        }
        Ok(())
    }

    /// Removes the paths that depend on the location of the subject file, so that two copies are equal.
    pub fn forget_location(&mut self) {
        self.loaded_from = None;
        self.schema = self.schema.take().and_then(|path| path.file_name().map(PathBuf::from));
        for source in self.secret_sources.values_mut().filter(|source| !source.is_entire_file()) {
            source.file = None;
            source.key = None;
            source.needs.clear();
        }
    }

    /// Returns the parameters that have a secret name, or that a variable with such a name uses.
    pub(super) fn secret_parameters(&self) -> BTreeSet<String> {
        let mut subject = self.clone();
        let variables = subject.environments().into_iter().flat_map(|environment| environment.iter());
        let texts = Vec::from_iter(variables.filter(|(name, _)| self.is_secret_name(name)).map(|(_, text)| text));
        let is_passed = |name: &str| texts.iter().any(|text| text.contains(&format!("{{{name}}}")));
        let is_secret = |name: &&String| self.is_secret_name(name) || (is_passed(name) && !self.is_exempt(name));
        self.parameters.keys().filter(is_secret).cloned().collect()
    }

    /// Replaces a secret with its placeholder in all commands, files, settings and log patterns.
    pub(super) fn conceal(&mut self, secret: &Secret, placeholder: &str) {
        // The name of an image is no secret, even if it equals a password such as `postgres`.
        let is_public = |key: &str| CONTAINER_KEYS.contains(&key) || (key == "image" && secret.is_plain());
        let used = self.placeholders();
        for (name, value) in &mut self.parameters {
            if !used.iter().any(|(key, used)| used == name && is_public(key)) {
                *value = secret.conceal(value, placeholder);
            }
        }

        let Texts { commands, settings } = self.texts();
        // The name of a program is no secret either.
        let arguments = commands.into_iter().flat_map(|(_, command)| command.iter_mut().skip(1));
        for text in arguments.chain(settings.into_iter().filter(|(key, _)| !is_public(key)).map(|(_, text)| text)) {
            *text = secret.conceal(text, placeholder);
        }
        self.about = secret.conceal(&self.about, placeholder);

        secret.conceal_in_patterns(self.forbidden_logs.iter_mut().chain(&mut self.allowed_logs), placeholder);
        for (_, role) in self.roles.iter_mut() {
            secret.conceal_in_patterns(role.forbidden_logs.iter_mut().chain(&mut role.allowed_logs), placeholder);
        }
    }

    /// Conceals the copies of the secrets in other texts. Returns the secrets that were searched for, each with its
    /// placeholder.
    pub(crate) fn conceal_copies(&mut self) -> Vec<(Secret, String)> {
        let mut secrets = self.secrets_with_placeholders();
        secrets.retain(|(secret, placeholder)| self.is_searched_for(secret, placeholder));
        for (secret, placeholder) in &secrets {
            secret.mark_in_use(Some(placeholder));
            self.conceal(secret, placeholder);
        }
        secrets
    }

    /// Returns whether an equal text elsewhere in the campaign is a copy of the secret, and no coincidence.
    fn is_searched_for(&self, secret: &Secret, placeholder: &str) -> bool {
        let Some(id) = id_in(placeholder.trim_matches(['{', '}'])) else { return placeholder == PLACEHOLDER };
        let is_setting = self.secret_sources[id].is_reference() && (secret.is_plain() || !self.is_secret_name(id));
        secret.is_distinctive() && !is_setting
    }

    /// Conceals the values of the secret parameters and variables. `changes` are the parameters of a scenario's steps.
    pub(crate) fn conceal_named_values(&mut self, changes: &mut [&mut BTreeMap<String, String>], files: &[PathBuf]) {
        self.mark_secrets_in_use();
        let secret_parameters = self.secret_parameters();
        let names = self.clone();
        let mut sources = mem::take(&mut self.secret_sources);

        // A replay command has the placeholder of a value that an option gave.
        for (name, value) in &self.parameters {
            for (part, _) in split_at_placeholders(value).into_iter().filter(|(_, is_placeholder)| *is_placeholder) {
                if let Some(id) = id_in(part.trim_matches(['{', '}'])).filter(|id| id.starts_with(name.as_str())) {
                    sources.entry(id.to_owned()).or_default();
                }
            }
        }

        let mut conceal = |name: &str, value: &mut String| {
            *value = replace_literal_parts(value, |index, part| {
                let mut source = locate(name, value, files).unwrap_or_default();
                if let Some(key) = source.key.as_mut().filter(|_| part != value) {
                    *key += &format!("/{index}");
                }
                if source.is_empty() {
                    source.given = Some(Secret(part.to_owned()));
                }
                add_source(&mut sources, &secret_id(name), source)
            });
        };
        let changed = changes.iter_mut().flat_map(|parameters| parameters.iter_mut());
        for (name, value) in self.parameters.iter_mut().chain(changed) {
            if secret_parameters.contains(name) {
                conceal(name, value);
            }
        }
        for (name, value) in self.environments().into_iter().flat_map(|environment| environment.iter_mut()) {
            if names.is_secret_name(name) {
                conceal(name, value);
            }
        }

        // If the variable has replaced a value, a replay must not silently use the original.
        for (id, source) in sources.iter_mut().filter(|(_, source)| !source.is_empty()) {
            source.needs.extend(Some(variable_for(id)).filter(|name| std::env::var_os(name).is_some()));
        }
        self.secret_sources = sources;
    }
}

/// Finds the file and the key from which a parameter or a variable has its value.
fn locate(name: &str, value: &str, files: &[PathBuf]) -> Option<SecretSource> {
    files.iter().find_map(|file| {
        let text = super::extends::read_expanded(file).ok()?;
        let key = find_key(&Node::parse(&text).ok()?, &text, name, value)?;
        Some(SecretSource { file: std::path::absolute(file).ok(), key: Some(key), ..SecretSource::default() })
    })
}

/// Adds a source under the name `stem`, or with a number if another source has that name. Returns its placeholder.
fn add_source(sources: &mut BTreeMap<String, SecretSource>, stem: &str, source: SecretSource) -> String {
    let mut number = 1;
    while sources.get(&numbered(stem, number)).is_some_and(|other| *other != source) {
        number += 1;
    }
    sources.insert(numbered(stem, number), source);
    placeholder_for(&numbered(stem, number))
}
