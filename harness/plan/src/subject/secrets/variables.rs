//! Expands variables as Compose does, in the forms `$NAME`, `${NAME}`, `${NAME:-default}`, `${NAME:+other}` and
//! `${NAME:?message}`. Without the colon, an empty variable counts as set. `$$` is a dollar sign.
//!
//! Errors never quote a value.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The maximum nesting of `${...}`.
const DEPTH_MAX: usize = 32;

/// The reason why variables cannot be read or expanded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VariableError {
    /// A required variable has no value.
    #[error("the variable {0} is not set")]
    Unset(String),
    /// A reference has an invalid form.
    #[error("a `${{` does not begin a valid reference to a variable")]
    Syntax,
    /// An env file cannot be read.
    #[error("cannot read {}: {reason}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The message of the underlying I/O error.
        reason: String,
    },
    /// A line of an env file is not an assignment.
    #[error("line {line} of {} is not of the form NAME=VALUE", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// The number of the line.
        line: usize,
    },
}

/// A part of a text that may refer to variables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TemplatePart<'a> {
    /// Literal text.
    Text(&'a str),
    /// A reference to a variable.
    Reference {
        /// The name of the variable.
        name: &'a str,
        /// The text that follows the name in the braces, such as `:-default`.
        modifier: &'a str,
    },
}

impl<'a> TemplatePart<'a> {
    /// Splits a text into its parts.
    ///
    /// # Errors
    /// Returns an error if a `${` is not closed, or is not followed by a name.
    pub fn split(template: &'a str) -> Result<Vec<TemplatePart<'a>>, VariableError> {
        let mut parts = Vec::new();
        let mut rest = template;
        while let Some((text, after)) = rest.split_once('$') {
            parts.push(TemplatePart::Text(text));
            if let Some(inside) = after.strip_prefix('{') {
                let end = closing_brace(inside).ok_or(VariableError::Syntax)?;
                let (name, modifier) = split_name(&inside[..end]);
                let has_operator = modifier.strip_prefix(':').unwrap_or(modifier).starts_with(['-', '+', '?']);
                if name.is_empty() || !(modifier.is_empty() || has_operator) {
                    return Err(VariableError::Syntax);
                }
                parts.push(TemplatePart::Reference { name, modifier });
                rest = &inside[end + 1..];
            } else if let (name, after_name) = split_name(after)
                && !name.is_empty()
            {
                parts.push(TemplatePart::Reference { name, modifier: "" });
                rest = after_name;
            } else {
                parts.push(TemplatePart::Text("$"));
                rest = after.strip_prefix('$').unwrap_or(after);
            }
        }
        parts.push(TemplatePart::Text(rest));
        parts.retain(|part| *part != TemplatePart::Text(""));
        Ok(parts)
    }
}

/// The variables that a text can refer to. They may be secret, so the type has no `Debug`.
#[derive(Clone, Default)]
pub struct Variables {
    pub(in crate::subject) values: BTreeMap<String, String>,
    /// The variables that were set when they were looked up.
    pub(in crate::subject) used: BTreeMap<String, String>,
}

impl Variables {
    /// Returns the variables of this process, and those of the env file `dotenv` that the process lacks. That file
    /// need not exist.
    ///
    /// # Errors
    /// Returns an error if the file exists, but is unreadable or invalid.
    pub fn of_process(dotenv: Option<&Path>) -> Result<Variables, VariableError> {
        let texts = std::env::vars_os().map(|(name, value)| (name.into_string(), value.into_string()));
        let mut variables = Variables::from_iter(texts.filter_map(|(name, value)| name.ok().zip(value.ok())));
        if let Some(path) = dotenv {
            let file = super::EnvFile { path: path.to_owned(), is_required: false, is_raw: false };
            for (name, value) in variables.clone().read_files(&[file], Path::new(""))? {
                variables.values.entry(name).or_insert(value);
            }
        }
        Ok(variables)
    }

    /// Returns the value of a variable.
    pub fn get(&mut self, name: &str) -> Option<String> {
        let value = self.values.get(name)?;
        self.used.insert(name.to_owned(), value.clone());
        Some(value.clone())
    }

    /// Replaces the references in a text. A variable that is not set is empty.
    ///
    /// # Errors
    /// Returns an error if a reference is invalid, or requires a variable that is not set.
    pub fn expand(&mut self, template: &str) -> Result<String, VariableError> {
        self.expand_with(template, &BTreeMap::new(), 0)
    }

    /// Like [`Variables::expand`], with `earlier` as a fallback for variables that are not set.
    pub(super) fn expand_with(
        &mut self,
        template: &str,
        earlier: &BTreeMap<String, String>,
        depth: usize,
    ) -> Result<String, VariableError> {
        if depth > DEPTH_MAX {
            return Err(VariableError::Syntax);
        }

        let mut expanded = String::new();
        for part in TemplatePart::split(template)? {
            let (name, modifier) = match part {
                TemplatePart::Reference { name, modifier } => (name, modifier),
                TemplatePart::Text(text) => {
                    expanded += text;
                    continue;
                }
            };
            let mut value = self.get(name).or_else(|| earlier.get(name).cloned());
            value.take_if(|value| value.is_empty() && modifier.starts_with(':'));

            let operation = modifier.strip_prefix(':').unwrap_or(modifier).split_at_checked(1);
            expanded += &match (operation, value) {
                (Some(("-", text)), None) | (Some(("+", text)), Some(_)) => {
                    self.expand_with(text, earlier, depth + 1)?
                }
                (Some(("?", _)), None) => return Err(VariableError::Unset(name.to_owned())),
                (_, value) => value.unwrap_or_default(),
            };
        }
        Ok(expanded)
    }
}

impl FromIterator<(String, String)> for Variables {
    fn from_iter<I: IntoIterator<Item = (String, String)>>(values: I) -> Variables {
        Variables { values: values.into_iter().collect(), used: BTreeMap::new() }
    }
}

/// Splits the name of a variable from the start of a text. The name is empty if there is none.
fn split_name(text: &str) -> (&str, &str) {
    if text.starts_with(|letter: char| letter.is_ascii_digit()) {
        return ("", text);
    }
    text.split_at(text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').unwrap_or(text.len()))
}

/// Returns the position of the brace that closes one that precedes `text`.
fn closing_brace(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    for (position, letter) in text.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => return Some(position),
            '}' => depth -= 1,
            _ => {}
        }
    }
    None
}
