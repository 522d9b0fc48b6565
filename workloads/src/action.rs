//! Client operations and their text form in plans.
//!
//! Registers use `read k7`, `write k7=311` and `delete k7`. Sets and counters use `add k7=311`,
//! `update k7=311` and `remove k7`. Range scans use `scan k=20`. Other operations are calls with a JSON
//! value and a key that may be empty, such as `call push k7=[1,"a"]` or `call txn =[["r","k7",null]]`.

use std::fmt;
use std::str::FromStr;

use crate::{Call, CustomOperation};

/// The valid actions, for error messages.
pub const ACTIONS_ALLOWED: &str = "`read KEY`, `write KEY=NUMBER`, `delete KEY`, `add KEY=NUMBER`, `update KEY=NUMBER`, \
                                   `remove KEY`, `scan PREFIX=LIMIT` or `call NAME KEY=JSON`";

/// The maximum length of a key, in bytes.
pub const KEY_LENGTH_MAX: usize = 128;

/// One operation of a client. Values are unique over the whole run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Read a key.
    Read {
        /// The key.
        key: String,
    },
    /// Write a value that is written only once in a run.
    Write {
        /// The key.
        key: String,
        /// The value.
        value: u64,
    },
    /// Delete a key.
    Delete {
        /// The key.
        key: String,
    },
    /// Add an element to a set or an amount to a counter, without reading it first.
    Add {
        /// The key.
        key: String,
        /// The element, which is added only once in a run, or the amount.
        value: u64,
    },
    /// Add by overwriting the value that this client last read. Without a previous read, this acts
    /// like [`Action::Add`].
    Update {
        /// The key.
        key: String,
        /// The element or the amount.
        value: u64,
    },
    /// Remove the elements that this client last read from a set. If it has read none, this acts as
    /// a read.
    Remove {
        /// The key.
        key: String,
    },
    /// Read the keys with a given prefix in order, up to a limit.
    Scan {
        /// The prefix.
        key: String,
        /// The maximum number of rows.
        limit: u64,
    },
    /// Execute an operation whose complete argument is in the plan, such as a transaction.
    Call(Box<Call>),
}

impl Action {
    /// Returns the key, or the prefix of a scan.
    pub fn key(&self) -> &str {
        match self {
            Action::Read { key } | Action::Write { key, .. } | Action::Delete { key } => key,
            Action::Add { key, .. } | Action::Update { key, .. } | Action::Remove { key } => key,
            Action::Scan { key, .. } => key,
            Action::Call(call) => &call.key,
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Action::Read { key } => write!(f, "read {key}"),
            Action::Write { key, value } => write!(f, "write {key}={value}"),
            Action::Delete { key } => write!(f, "delete {key}"),
            Action::Add { key, value } => write!(f, "add {key}={value}"),
            Action::Update { key, value } => write!(f, "update {key}={value}"),
            Action::Remove { key } => write!(f, "remove {key}"),
            Action::Scan { key, limit } => write!(f, "scan {key}={limit}"),
            Action::Call(call) => write!(f, "call {} {}={}", call.name, call.key, call.value),
        }
    }
}

/// A text that is not an action. The message lists the allowed forms.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidAction(String);

impl FromStr for Action {
    type Err = InvalidAction;
    fn from_str(text: &str) -> Result<Action, InvalidAction> {
        let invalid_action = || InvalidAction(format!("invalid action `{text}`; allowed: {ACTIONS_ALLOWED}"));
        let (verb, rest) = text.split_once(' ').ok_or_else(invalid_action)?;

        match verb {
            "read" => Ok(Action::Read { key: parse_key(rest)? }),
            "delete" => Ok(Action::Delete { key: parse_key(rest)? }),
            "remove" => Ok(Action::Remove { key: parse_key(rest)? }),
            "call" => {
                let named = rest.split_once(' ').filter(|(name, _)| CustomOperation::is_valid_name(name));
                let (name, rest) = named.ok_or_else(invalid_action)?;
                let (key, value) = rest.split_once('=').ok_or_else(invalid_action)?;
                let key = if key.is_empty() { String::new() } else { parse_key(key)? };
                let value = serde_json::from_str(value)
                    .map_err(|error| InvalidAction(format!("invalid JSON in `{text}`: {error}")))?;
                Ok(Action::Call(Box::new(Call { name: name.to_owned(), key, value })))
            }
            "write" | "add" | "update" | "scan" => {
                let (key, value) = rest.split_once('=').ok_or_else(invalid_action)?;
                let invalid_number =
                    || format!("invalid value `{value}` in `{text}`; allowed: a number from 0 to {}", u64::MAX);
                // Reject signs and leading zeros, so that each value has exactly one text form.
                let leading_zero = value.len() > 1 && value.starts_with('0');
                if leading_zero || !value.bytes().all(|byte| byte.is_ascii_digit()) {
                    return Err(InvalidAction(invalid_number()));
                }

                let key = parse_key(key)?;
                let value = value.parse().map_err(|_| InvalidAction(invalid_number()))?;
                Ok(match verb {
                    "add" => Action::Add { key, value },
                    "update" => Action::Update { key, value },
                    "scan" => Action::Scan { key, limit: value },
                    _ => Action::Write { key, value },
                })
            }
            _ => Err(invalid_action()),
        }
    }
}

pub(crate) fn parse_key(text: &str) -> Result<String, InvalidAction> {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | ':' | '/');
    if text.is_empty() || text.len() > KEY_LENGTH_MAX || !text.chars().all(plain) {
        return Err(InvalidAction(format!(
            "invalid key `{text}`; allowed: 1 to {KEY_LENGTH_MAX} letters, digits and any of - _ . : /"
        )));
    }
    Ok(text.to_owned())
}
