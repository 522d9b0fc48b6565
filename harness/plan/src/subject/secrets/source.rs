//! The places from which the value of a secret is read.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use hearsay_faults::reading::{Node, Place, Value};
use serde::{Deserialize, Serialize};

use super::placeholder::split_at_placeholders;
use super::{EnvFile, FILE_SIZE_MAX, Secret, VariableError, Variables};
use crate::inputs;

/// The origin of a secret. With no key at all, only the variable `HEARSAY_SECRET_NAME` supplies the value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SecretSource {
    /// The variable that has the value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::subject) variable: Option<String>,
    /// The files that define `variable`, instead of the environment.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(in crate::subject) env_files: Vec<EnvFile>,
    /// Whether the subject does without `variable` if it is not set. Loading the subject decides this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::subject) optional: bool,
    /// A text whose variables are expanded. Its defaults may be secret, so a loaded subject refers to it by `key`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::subject) expand: Option<String>,
    /// The file that has the value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::subject) file: Option<PathBuf>,
    /// The path of the value in that YAML file, such as `/environment/DB_PASSWORD`. A number after the path of a
    /// string selects a part between its placeholders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::subject) key: Option<String>,
    /// The variables that contributed to the value when the subject was loaded. Without them, a replay would silently
    /// use another value.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(in crate::subject) needs: BTreeSet<String>,
    /// The value that an option has given to this process.
    #[serde(skip)]
    pub(in crate::subject) given: Option<Secret>,
}

/// The reason why a source has no value.
#[derive(Debug, thiserror::Error)]
pub(in crate::subject) enum Unavailable {
    #[error("plans and reports do not store its value")]
    NoSource,
    #[error("{} no longer has the key {key}", file.display())]
    NoKey { file: PathBuf, key: String },
    #[error("no env file defines {0}")]
    Undefined(String),
    #[error(transparent)]
    Variable(#[from] VariableError),
}

/// The start of the key of a text that a subject file has under `expand`.
pub(in crate::subject) const TEMPLATE_KEY: &str = "/secret_sources/";

/// Returns the environment variable that takes precedence over the source of a secret.
pub(in crate::subject) fn variable_for(id: &str) -> String {
    format!("HEARSAY_SECRET_{}", id.to_ascii_uppercase())
}

impl SecretSource {
    /// Reads the value. Relative paths start at `directory`.
    pub(in crate::subject) fn read(
        &self,
        id: &str,
        variables: &mut Variables,
        directory: &Path,
    ) -> Result<Secret, Unavailable> {
        if let Some(secret) = self.given.clone().or_else(|| variables.get(&variable_for(id)).map(Secret)) {
            return Ok(secret);
        }
        if let Some(name) = self.needs.iter().find(|name| !variables.values.contains_key(*name)) {
            return Err(VariableError::Unset(name.clone()).into());
        }

        let value = if let Some(name) = &self.variable {
            match self.env_files.as_slice() {
                [] => variables.get(name).ok_or_else(|| VariableError::Unset(name.clone()))?,
                files => {
                    let mut defined = variables.read_files(files, directory)?;
                    defined.remove(name).ok_or_else(|| Unavailable::Undefined(name.clone()))?
                }
            }
        } else if let Some(template) = &self.expand {
            variables.expand(template)?
        } else {
            let file = directory.join(self.file.as_ref().ok_or(Unavailable::NoSource)?);
            let text = inputs::read(&file, FILE_SIZE_MAX)
                .map_err(|error| VariableError::Unreadable { path: file.clone(), reason: error.to_string() })?;
            let Some(key) = &self.key else { return Ok(Secret(text.trim_end_matches(['\r', '\n']).to_owned())) };
            let value = read_key(&text, key).ok_or_else(|| Unavailable::NoKey { file, key: key.clone() })?;
            if self.is_template() { variables.expand(&value)? } else { value }
        };
        Ok(Secret(value))
    }

    pub(in crate::subject) fn is_template(&self) -> bool {
        self.expand.is_some() || self.key.as_ref().is_some_and(|key| key.starts_with(TEMPLATE_KEY))
    }

    /// Returns whether the value comes from variables or from a file of its own, and so may be an ordinary setting.
    pub(in crate::subject) fn is_reference(&self) -> bool {
        self.variable.is_some() || self.is_template() || self.is_entire_file()
    }

    pub(in crate::subject) fn is_entire_file(&self) -> bool {
        self.file.is_some() && self.key.is_none()
    }

    /// Returns whether only `HEARSAY_SECRET_NAME` can supply the value to a replay.
    pub(in crate::subject) fn is_empty(&self) -> bool {
        self.variable.is_none() && self.expand.is_none() && self.file.is_none()
    }

    pub(in crate::subject) fn problem(&self, id: &str) -> Option<String> {
        let origins = [self.variable.is_some(), self.expand.is_some(), self.file.is_some()];
        let (problem, help) = if origins.into_iter().filter(|is_set| *is_set).count() > 1 {
            ("has more than one of `variable`, `expand` and `file`", "keep one of them")
        } else if self.variable.is_none() && (self.optional || !self.env_files.is_empty()) {
            ("has `optional` or `env_files`, but no `variable`", "add `variable`")
        } else if self.key.is_some() && self.file.is_none() {
            ("has a `key`, but no `file`", "add `file`")
        } else if self.expand.as_ref().is_some_and(|text| super::TemplatePart::split(text).is_err()) {
            ("has an invalid reference in `expand`", "write `${NAME}` or `${NAME:-default}`, or `$$` for a dollar sign")
        } else {
            return None;
        };
        Some(format!("the secret `{id}` {problem}\nhelp: {help}"))
    }
}

/// Returns the scalar at a path in a YAML document.
fn read_key(text: &str, key: &str) -> Option<String> {
    let root = Node::parse(text).ok()?;
    let mut node = &root;
    for step in key.split('/').skip(1) {
        node = match &node.value {
            Value::Map(entries) => &entries.iter().find(|(key, _)| key.name == step)?.1,
            Value::List(items) => items.get(step.parse::<usize>().ok()?)?,
            _ => {
                let text = scalar_text(node, text)?;
                return Some(split_at_placeholders(&text).get(step.parse::<usize>().ok()?)?.0.to_owned());
            }
        };
    }
    scalar_text(node, text)
}

/// Returns the path of the first key in a YAML document that has this name and value.
pub(in crate::subject) fn find_key(node: &Node, text: &str, name: &str, value: &str) -> Option<String> {
    let below = |step: &str, child: &Node| Some(format!("/{step}{}", find_key(child, text, name, value)?));
    match &node.value {
        Value::Map(entries) => entries.iter().find_map(|(key, child)| {
            let is_match = key.name == name && scalar_text(child, text).is_some_and(|found| found == value);
            if is_match { Some(format!("/{name}")) } else { below(&key.name, child) }
        }),
        Value::List(items) => items.iter().enumerate().find_map(|(index, item)| below(&index.to_string(), item)),
        _ => None,
    }
}

/// Returns a string, or a number or a boolean as the document `text` spells it, so that a version such as `1.10` does
/// not become `1.1`.
pub(crate) fn scalar_text(node: &Node, text: &str) -> Option<String> {
    let spelling = || {
        let Place { line, column } = node.place;
        let index = |position: u64| usize::try_from(position.checked_sub(1)?).ok();
        let rest = text.lines().nth(index(line)?)?.chars().skip(index(column)?);
        let is_in_word = |letter: &char| letter.is_ascii_alphanumeric() || "+-._".contains(*letter);
        let word: String = rest.take_while(is_in_word).collect();
        (Node::parse(&word).ok()?.value == node.value).then_some(word)
    };
    match &node.value {
        Value::Text(text) => Some(text.clone()),
        Value::Bool(flag) => spelling().or_else(|| Some(flag.to_string())),
        Value::Integer(number) => spelling().or_else(|| Some(number.to_string())),
        Value::Float(number) => spelling().or_else(|| Some(number.to_string())),
        Value::Null | Value::List(_) | Value::Map(_) => None,
    }
}
