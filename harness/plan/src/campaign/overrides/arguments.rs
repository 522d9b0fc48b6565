//! Parses the values of `--set` and `--matrix`, and expands a matrix into its combinations.

use std::fmt;
use std::str::FromStr;

use hearsay_faults::reading::{Node, Value};

use super::OverrideError;
use crate::subject::{Secret, conceal_parameter, is_secret_parameter};

/// The maximum number of combinations in a matrix.
pub const COMBINATIONS_MAX: usize = 256;

/// A new value for one key of a campaign, written as `key=value`.
#[derive(Clone, Debug, PartialEq)]
pub struct Override {
    /// The option that errors point at.
    flag: &'static str,
    key: String,
    text: String,
    pub(crate) value: Node,
    /// The position among the values of an axis, starting at 1. It tells secret values apart.
    position: Option<usize>,
}

impl Override {
    fn new(flag: &'static str, key: &str, text: &str) -> Result<Override, OverrideError> {
        let text = text.trim();
        if text.is_empty() {
            return Err(OverrideError::Invalid(format!(
                "a value of `{key}` is missing\nhelp: give a value, or `null` to remove the key"
            )));
        }
        let quoting = "help: to pass a string, put it in double quotes, and protect those from the shell";
        let value = Node::parse(text)
            .map_err(|error| OverrideError::Invalid(format!("`{text}` is {}\n{quoting}", error.what)))?;
        if value.value == Value::Null && !matches!(text, "null" | "~") {
            return Err(OverrideError::Invalid(format!("`{text}` is an empty value in YAML\n{quoting}")));
        }
        Ok(Override { flag, key: key.to_owned(), text: text.to_owned(), value, position: None })
    }

    /// Returns the key as it was written.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Returns the value as it was written.
    pub fn value(&self) -> &str {
        &self.text
    }

    /// Returns the option with its [concealed](Override::concealed) value, such as `--set rate=10`.
    pub fn option(&self) -> String {
        format!("{} {}", self.flag, self.concealed())
    }

    /// Returns an equivalent override that can be printed, because it has placeholders in place of
    /// secrets. The campaign must have been loaded, since its subject defines the secrets.
    pub fn concealed(&self) -> Override {
        // These names are no secret, even if they contain a password such as `postgres`.
        if matches!(self.key(), "campaign" | "subject") {
            return self.clone();
        }

        let mut value = self.value.clone();
        let name = self.key.strip_prefix("parameters.").unwrap_or(&self.key);
        self.conceal_parameters(name, &mut value.value, Some(&self.text));
        for (secret, placeholder) in Secret::all_with_placeholders() {
            conceal(&mut value.value, &secret, &placeholder, matches!(self.key(), "forbidden_logs" | "allowed_logs"));
        }
        let text = if value == self.value { self.text.clone() } else { flow_text(&value.value) };
        Override { text, value, ..self.clone() }
    }

    /// Conceals the value of the key `name` if it is a secret parameter, and those of such parameters inside it.
    fn conceal_parameters(&self, name: &str, value: &mut Value, spelling: Option<&str>) {
        let text = match value {
            Value::Map(entries) => {
                for (key, item) in entries {
                    self.conceal_parameters(&key.name, &mut item.value, None);
                }
                return;
            }
            Value::List(items) => {
                for item in items {
                    self.conceal_parameters(name, &mut item.value, None);
                }
                return;
            }
            Value::Null | Value::Bool(_) => return,
            Value::Text(text) => text.clone(),
            Value::Integer(_) | Value::Float(_) => spelling.map_or_else(|| flow_text(value), str::to_owned),
        };

        let id = self.position.map_or_else(|| name.to_owned(), |position| format!("{name}_{position}"));
        let concealed = conceal_parameter(&id, &text);
        if is_secret_parameter(name) && concealed != text {
            *value = Value::Text(concealed);
        }
    }
}

fn conceal(value: &mut Value, secret: &Secret, placeholder: &str, is_pattern: bool) {
    match value {
        Value::Text(text) if is_pattern => secret.conceal_in_patterns([text], placeholder),
        Value::Text(text) => *text = secret.conceal(text, placeholder),
        Value::List(items) => {
            for item in items.iter_mut() {
                conceal(&mut item.value, secret, placeholder, is_pattern);
            }
        }
        Value::Map(entries) => {
            for (_, item) in entries.iter_mut() {
                conceal(&mut item.value, secret, placeholder, is_pattern);
            }
        }
        Value::Integer(_) | Value::Float(_) => {
            if Node::parse(secret.expose()).is_ok_and(|number| number.value == *value) {
                *value = Value::Text(secret.expose().to_owned());
                conceal(value, secret, placeholder, is_pattern);
            }
        }
        Value::Null | Value::Bool(_) => {}
    }
}

/// Writes a value as one line of YAML.
fn flow_text(value: &Value) -> String {
    let quoted = |text: &str| serde_json::Value::from(text).to_string();
    match value {
        Value::Null => "null".to_owned(),
        Value::Bool(flag) => flag.to_string(),
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => format!("{number:?}"),
        Value::Text(text) => quoted(text),
        Value::List(items) => {
            let items: Vec<String> = items.iter().map(|item| flow_text(&item.value)).collect();
            format!("[{}]", items.join(","))
        }
        Value::Map(entries) => {
            let entries =
                entries.iter().map(|(key, item)| format!("{}: {}", quoted(&key.name), flow_text(&item.value)));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
        }
    }
}

impl fmt::Display for Override {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.key, self.text)
    }
}

impl FromStr for Override {
    type Err = OverrideError;

    fn from_str(argument: &str) -> Result<Override, OverrideError> {
        let (key, text) = split_key(argument, "KEY=VALUE, such as write_level=one")?;
        Override::new("--set", key, text)
    }
}

/// One dimension of a matrix: a key and the values that it takes, written as `key=a,b`.
#[derive(Clone, Debug, PartialEq)]
pub struct Axis {
    values: Vec<Override>,
}

impl FromStr for Axis {
    type Err = OverrideError;

    fn from_str(argument: &str) -> Result<Axis, OverrideError> {
        let (key, list) = split_key(argument, "KEY=VALUE,VALUE, such as write_level=one,quorum")?;
        let texts = split_values(list);
        if texts.len() > COMBINATIONS_MAX {
            return Err(OverrideError::Invalid(format!(
                "{} values are too many\nhelp: give at most {COMBINATIONS_MAX}",
                texts.len()
            )));
        }
        let mut values: Vec<Override> = Vec::new();
        for text in texts {
            let value = Override::new("--matrix", key, text)?;
            if values.iter().any(|other| other.text == value.text) {
                return Err(OverrideError::Invalid(format!(
                    "the value `{}` is listed twice\nhelp: list each value once",
                    value.text
                )));
            }
            values.push(Override { position: Some(values.len() + 1), ..value });
        }
        Ok(Axis { values })
    }
}

/// Returns every combination of one value from each axis. The last axis varies fastest. Without
/// axes, there is one empty combination.
///
/// # Errors
/// Returns an error if there are more than [`COMBINATIONS_MAX`] combinations.
pub fn combinations(axes: &[Axis]) -> Result<Vec<Vec<Override>>, OverrideError> {
    let sizes = || axes.iter().map(|axis| axis.values.len());
    if sizes().fold(1, usize::saturating_mul) > COMBINATIONS_MAX {
        let product = sizes().map(|size| size.to_string()).collect::<Vec<_>>().join(" x ");
        return Err(OverrideError::Invalid(format!(
            "--matrix gives {product} combinations, but the limit is {COMBINATIONS_MAX}\n\
             help: use fewer keys or values, or vary settings randomly with --swarm"
        )));
    }
    let mut all = vec![Vec::new()];
    for axis in axes {
        let mut extended = Vec::new();
        for earlier in &all {
            extended.extend(axis.values.iter().map(|value| [earlier, std::slice::from_ref(value)].concat()));
        }
        all = extended;
    }
    Ok(all)
}

fn split_key<'a>(argument: &'a str, form: &str) -> Result<(&'a str, &'a str), OverrideError> {
    let parts = argument.split_once('=').map(|(key, value)| (key.trim(), value));
    parts
        .filter(|(key, _)| !key.split('.').any(str::is_empty))
        .ok_or_else(|| OverrideError::Invalid(format!("expected {form}")))
}

/// Splits at the commas that are outside brackets, braces and quotes.
fn split_values(list: &str) -> Vec<&str> {
    let mut values = Vec::new();
    let mut start = 0;
    let mut depth = 0_usize;
    let mut quote = None;
    let mut is_escaped = false;
    let mut previous = ',';
    for (at, character) in list.char_indices() {
        match (quote, character) {
            (Some(_), _) if is_escaped => is_escaped = false,
            (Some('"'), '\\') => is_escaped = true,
            (Some(open), _) if character == open => quote = None,
            (Some(_), _) => {}
            // A quote inside a plain word is an ordinary character. `''` continues a quoted string.
            (None, '"' | '\'') if ",[{:'".contains(previous) => quote = Some(character),
            (None, '[' | '{') => depth += 1,
            (None, ']' | '}') => depth = depth.saturating_sub(1),
            (None, ',') if depth == 0 => {
                values.push(&list[start..at]);
                start = at + 1;
            }
            (None, _) => {}
        }
        if character != ' ' {
            previous = character;
        }
    }
    values.push(&list[start..]);
    values
}
