//! Looks up the secrets of a subject, and fills them in for starting processes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::password::{FALLBACK_VARIABLE, PLACEHOLDER};
use super::secrets::mark_parameter;
use super::secrets::placeholder::{
    LITERAL_BRACE, PLACEHOLDER_PREFIX, id_in, placeholder_for, replace_literal_parts, split_at_placeholders,
};
use super::secrets::source::variable_for;
use super::{Secret, SecretSource, Subject, VariableError, Variables};

/// The keys in which no placeholder is expanded after the secrets.
const FINAL_KEYS: [&str; 7] = ["http", "statements", "requires", "version", "image", "mounts", "user"];

/// The reason why a subject's secrets cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SecretError {
    /// Some secrets have no value. Each name comes with the reason.
    #[error("{}", describe_unavailable(.0))]
    Unavailable(Vec<(String, String)>),
    /// A placeholder names a secret that the subject does not have.
    #[error("unknown secret `{{secret.{0}}}`\nhelp: add it to `secret_sources`, or correct the name")]
    Unknown(String),
    /// A secret that stands for several arguments has an unclosed quote.
    #[error("cannot split the secret `{0}` into arguments\nhelp: close its quotes, or remove `...`")]
    Unsplittable(String),
    /// An env file cannot be used.
    #[error("{0}\nhelp: correct the env file, or its path in the subject")]
    EnvFile(#[from] VariableError),
    /// The variable that `password_env` names is not set.
    #[error("the environment variable {0} is not set\nhelp: set it to the client's password")]
    UnsetPassword(String),
    /// The subject file that holds the password is missing or has changed.
    #[error(
        "cannot read `client.password` from {}\n\
         help: restore that file, or set the environment variable {FALLBACK_VARIABLE}",
        .0.display()
    )]
    UnreadablePassword(PathBuf),
    /// The password is empty.
    #[error("the client's password is empty\nhelp: set a password, or remove the key")]
    EmptyPassword,
    /// The password contains text such as `{node}`, which commands would expand.
    #[error("the client's password contains a placeholder\nhelp: use a password without braces")]
    PasswordWithPlaceholder,
    /// A command or file uses `{password}`, but the client has no password.
    #[error(
        "the subject uses `{{password}}`, but its client has no password\n\
         help: set `client.password` or `client.password_env`"
    )]
    NoPassword,
}

/// The results of reading the sources of a subject.
#[derive(Default)]
struct Lookup {
    values: BTreeMap<String, Secret>,
    /// The name of each other secret, with the reason.
    unavailable: Vec<(String, String)>,
}

fn describe_unavailable(secrets: &[(String, String)]) -> String {
    let describe = |(id, reason): &(String, String)| {
        let variable = variable_for(id);
        format!("the secret `{id}` is missing: {reason}\nhelp: export {variable} with its value")
    };
    secrets.iter().map(describe).collect::<Vec<_>>().join("\nerror: ")
}

impl Subject {
    /// Returns a sentence that names the secrets which a replay must be given, if there are any.
    pub fn secrets_for_replay(&self) -> Option<String> {
        let mut names = BTreeSet::from_iter(self.client.password_variable().map(str::to_owned));
        for (id, source) in &self.secret_sources {
            names.extend(source.is_empty().then(|| variable_for(id)));
            names.extend(self.variables_of(id, source));
        }
        let names = Vec::from_iter(names).join(", ");
        (!names.is_empty()).then(|| format!("a replay needs the secrets in these environment variables: {names}"))
    }

    /// Returns the environment variables from which this process reads the subject's secrets.
    pub fn secret_variables(&self) -> BTreeSet<String> {
        let of_sources = self.secret_sources.iter().flat_map(|(id, source)| self.variables_of(id, source));
        of_sources.chain(self.client.password_variable().map(str::to_owned)).collect()
    }

    /// Returns the environment that passes the secrets of `--set` to a process that runs a plan of this subject.
    pub fn given_secrets(&self) -> Vec<(String, Secret)> {
        let given = self.secret_sources.iter().filter_map(|(id, source)| Some((id, source.given.as_ref()?)));
        given.map(|(id, secret)| (variable_for(id), secret.clone())).collect()
    }

    /// Returns a copy in which all secrets are filled in. The copy must not be stored or printed.
    pub(super) fn with_secrets_filled_in(&self) -> Result<Subject, SecretError> {
        self.mark_secrets_in_use();
        let mut subject = self.clone().with_password_filled_in()?;
        if self.secret_sources.is_empty() {
            return Ok(subject);
        }

        let used = self.used_secrets();
        let Lookup { values, mut unavailable } = self.look_up_secrets()?;
        // A mounted file is listed only so that output is redacted with it, and it may be binary.
        unavailable.retain(|(id, _)| used.contains(id) || !self.secret_sources[id].is_entire_file());
        if !unavailable.is_empty() {
            return Err(SecretError::Unavailable(unavailable));
        }
        for (key, name) in self.placeholders() {
            if let Some(id) = id_in(&name).filter(|id| key != "files" && !values.contains_key(*id)) {
                return Err(SecretError::Unknown(id.to_owned()));
            }
        }

        for (key, command) in subject.texts().commands {
            let mut arguments = Vec::new();
            for argument in command.drain(..) {
                let name = argument.strip_prefix('{').and_then(|rest| rest.strip_suffix("...}"));
                match name.and_then(id_in).and_then(|id| values.get_key_value(id)) {
                    Some((id, secret)) => {
                        let words = shlex::split(&secret.0).ok_or_else(|| SecretError::Unsplittable(id.clone()))?;
                        arguments.extend(words.iter().map(|word| escape(word, key)));
                    }
                    None => arguments.push(argument),
                }
            }
            *command = arguments;
        }
        for (key, text) in subject.texts().all() {
            *text = fill(text, key, &values);
        }
        subject.secret_sources.clear();
        Ok(subject)
    }

    /// Replaces the placeholders of the available secrets in regular expressions.
    pub(crate) fn fill_in_patterns(&self, patterns: &mut [String]) {
        for (secret, placeholder) in self.secrets_with_placeholders() {
            secret.fill_in_patterns(patterns.iter_mut(), &placeholder);
        }
    }

    /// Returns the available secrets for which the texts of a campaign are searched, longest first.
    pub(super) fn secrets_with_placeholders(&self) -> Vec<(Secret, String)> {
        let mut all = Vec::from_iter(self.password().ok().flatten().map(|secret| (secret, PLACEHOLDER.to_owned())));
        let values = self.look_up_secrets().unwrap_or_default().values;
        all.extend(values.into_iter().map(|(id, secret)| (secret, placeholder_for(&id))));
        all.sort_by_key(|(secret, _)| std::cmp::Reverse(secret.0.len()));
        all
    }

    /// Makes this process redact the secrets that the subject still contains, and those that its nodes inherit.
    pub(crate) fn mark_secrets_in_use(&self) {
        let secret_parameters = self.secret_parameters();
        for name in self.parameters.keys() {
            mark_parameter(name, secret_parameters.contains(name));
        }

        let mut subject = self.clone();
        let variables = subject.environments().into_iter().flat_map(|environment| environment.iter());
        let variables = variables.filter(|(name, _)| self.is_secret_name(name));
        for (_, text) in self.parameters.iter().filter(|(name, _)| secret_parameters.contains(*name)).chain(variables) {
            replace_literal_parts(text, |_, part| {
                Secret(part.to_owned()).mark_in_use_if_distinctive();
                String::new()
            });
        }

        for (name, value) in Variables::of_process(None).unwrap_or_default().values {
            if self.is_secret_name(&name) {
                Secret(value).mark_in_use_if_distinctive();
            }
        }
    }

    fn variables(&self) -> Result<Variables, VariableError> {
        Variables::of_process(self.dotenv.as_ref().map(|path| self.folder.join(path)).as_deref())
    }

    /// Reads every source, and marks the values as in use.
    fn look_up_secrets(&self) -> Result<Lookup, VariableError> {
        let mut values = BTreeMap::new();
        let mut unavailable = Vec::new();
        if self.secret_sources.is_empty() {
            return Ok(Lookup { values, unavailable });
        }

        let mut variables = self.variables()?;
        for (id, source) in &self.secret_sources {
            variables.used.clear();
            let secret = match source.read(id, &mut variables, &self.folder) {
                Ok(secret) => secret,
                Err(reason) => {
                    unavailable.push((id.clone(), reason.to_string()));
                    continue;
                }
            };

            // The default of a setting such as `${LOG_LEVEL:-warning}` is as public as the subject.
            let is_default = source.is_template() && variables.used.is_empty() && !self.is_secret_name(id);
            if !is_default && !self.is_exempt(id) && !source.variable.iter().any(|name| self.is_exempt(name)) {
                secret.mark_in_use_if_distinctive();
            }
            for (_, value) in variables.used.iter().filter(|(name, _)| self.is_secret_name(name)) {
                Secret(value.clone()).mark_in_use_if_distinctive();
            }
            values.insert(id.clone(), secret);
        }
        Ok(Lookup { values, unavailable })
    }

    /// Returns the names of the secrets that the subject's texts use.
    fn used_secrets(&self) -> BTreeSet<String> {
        self.placeholders().iter().filter_map(|(_, name)| id_in(name)).map(str::to_owned).collect()
    }

    /// Returns the variables of this process that supply a secret.
    fn variables_of(&self, id: &str, source: &SecretSource) -> Vec<String> {
        let own = source.variable.iter().filter(|_| source.env_files.is_empty());
        let names = own.chain(&source.needs).cloned().chain([variable_for(id)]);
        names.filter(|name| std::env::var_os(name).is_some()).collect()
    }
}

/// Replaces the placeholders of secrets. Unlike others, they also follow a `$`, because no shell variable has a dot.
fn fill(text: &str, key: &str, values: &BTreeMap<String, Secret>) -> String {
    let start = format!("{{{PLACEHOLDER_PREFIX}");
    let mut parts = text.split(&start);
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('}').and_then(|(id, rest)| Some((values.get(id)?, rest))) {
            Some((secret, rest)) => filled.extend([&escape(&secret.0, key), rest]),
            None => filled.extend([&start, part]),
        }
    }
    filled
}

/// Keeps the later steps from expanding a text such as `{node}` in the value of a secret.
fn escape(value: &str, key: &str) -> String {
    if FINAL_KEYS.contains(&key) {
        return value.to_owned();
    }
    let brace = if key == "files" { LITERAL_BRACE } else { "brace" };
    let escape = |(part, is_placeholder): (&str, bool)| match is_placeholder {
        true => format!("{{{brace}}}{}", &part[1..]),
        false => part.to_owned(),
    };
    split_at_placeholders(value).into_iter().map(escape).collect()
}
