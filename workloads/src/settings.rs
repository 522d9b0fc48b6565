//! The workload settings that have no field of their own in [`RegisterSpec`](crate::RegisterSpec).
//!
//! A workload declares such a setting among its [`keys`](crate::keys). The parser reads it by its
//! shape and the plan stores it by its name, so neither needs a change for a new setting.

use std::collections::BTreeMap;

use hearsay_yaml::{KeySpec, Shape};
use serde::{Deserialize, Serialize};

use crate::keys::{MAX_STALE_READS, MAX_STALENESS};

/// The values of settings, by their names in campaigns. Durations are in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Settings(BTreeMap<String, Value>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "expected a number or a word")]
enum Value {
    Number(u64),
    Word(String),
}

/// A setting whose value is an integer or a duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setting {
    /// The percentage of operations that occur in bursts.
    Bursts,
    /// The number of keys that are rarely used.
    ColdKeys,
    /// The first unique value, which is 1 unless the workload continues another. No file has this setting.
    FirstValue,
    /// The time for which a client holds a lock.
    Hold,
    /// The time after which a lock expires.
    Lease,
    /// The number of rows in each page of a scan.
    Page,
    /// The percentage of deletes that delete a range of keys.
    RangeDeletes,
    /// The percentage of operations that follow the faults.
    Revisits,
    /// The maximum number of sessions of each client.
    Sessions,
    /// Whether the registers keep concurrent values. The plan derives it from its system, so no file has this setting.
    Siblings,
    /// The maximum number of steps in a transaction.
    TxnLength,
    /// The number of writes after which a key is replaced.
    WritesPerKey,
}

impl Setting {
    /// Returns the key in campaigns and plans.
    pub const fn name(self) -> &'static str {
        match self {
            Setting::Bursts => "bursts",
            Setting::ColdKeys => "cold_keys",
            Setting::FirstValue => "first_value",
            Setting::Hold => "hold",
            Setting::Lease => "lease",
            Setting::Page => "page",
            Setting::RangeDeletes => "range_deletes",
            Setting::Revisits => "revisits",
            Setting::Sessions => "sessions",
            Setting::Siblings => "siblings",
            Setting::TxnLength => "txn_length",
            Setting::WritesPerKey => "writes_per_key",
        }
    }
}

impl Settings {
    /// Returns the value of a setting.
    pub fn get(&self, setting: Setting) -> Option<u64> {
        self.stored_number(setting.name())
    }

    /// Sets the value of a setting.
    pub fn set(&mut self, setting: Setting, number: u64) {
        self.set_number(setting.name(), number);
    }

    /// Returns whether there are no settings.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Sets an integer or a duration.
    pub fn set_number(&mut self, name: &str, number: u64) {
        self.0.insert(name.to_owned(), Value::Number(number));
    }

    /// Sets one word out of several.
    pub fn set_word(&mut self, name: &str, word: &str) {
        self.0.insert(name.to_owned(), Value::Word(word.to_owned()));
    }

    pub(crate) fn stored_number(&self, name: &str) -> Option<u64> {
        match self.0.get(name)? {
            Value::Number(number) => Some(*number),
            Value::Word(_) => None,
        }
    }

    pub(crate) fn first_value(&self) -> u64 {
        self.get(Setting::FirstValue).unwrap_or(1)
    }

    /// Returns the lease of a lock, in milliseconds.
    pub fn lease_ms(&self) -> Option<u64> {
        self.get(Setting::Lease)
    }

    /// Returns the isolation level that transactions ask for.
    pub fn isolation(&self) -> Option<&str> {
        self.word("isolation")
    }

    /// Returns the rule by which clients choose a node.
    pub fn routing(&self) -> Option<&str> {
        self.word("routing")
    }

    /// Returns the maximum number of sessions of each client.
    pub fn sessions(&self) -> u64 {
        self.get(Setting::Sessions).unwrap_or(1)
    }

    /// Returns whether reads replace the deletes of a subject that cannot delete.
    pub fn has_optional_deletes(&self) -> bool {
        self.word("deletes") == Some("if-supported")
    }

    /// Returns the bound on the staleness of a read, in milliseconds.
    pub fn staleness_ms_max(&self) -> Option<u64> {
        self.stored_number(MAX_STALENESS.name)
    }

    /// Returns the maximum number of stale reads per million.
    pub fn stale_per_million_max(&self) -> Option<u32> {
        per_million(self.word(MAX_STALE_READS.name)?)
    }

    /// Returns whether there is any bound on staleness.
    pub fn bounds_staleness(&self) -> bool {
        self.staleness_ms_max().is_some() || self.stale_per_million_max().is_some()
    }

    fn word(&self, name: &str) -> Option<&str> {
        match self.0.get(name)? {
            Value::Word(word) => Some(word),
            Value::Number(_) => None,
        }
    }

    /// Returns one message for each setting that `keys` does not allow.
    pub fn problems(&self, keys: &[KeySpec]) -> Vec<String> {
        let problem = |(name, value): (&String, &Value)| {
            let Some(key) = keys.iter().find(|key| key.name == name) else {
                return Some(format!("the workload has no setting {name:?}; remove it"));
            };
            let is_valid = match (key.shape, value) {
                (Shape::Integer(min, max) | Shape::Duration(min, max), Value::Number(number)) => {
                    (min..=max).contains(number)
                }
                (Shape::Word(words), Value::Word(word)) => words.contains(&word.as_str()),
                (_, Value::Word(word)) if name == MAX_STALE_READS.name => per_million(word).is_some(),
                _ => false,
            };
            (!is_valid).then(|| format!("invalid workload setting `{name}`; allowed: {}", key.shape))
        };
        self.0.iter().filter_map(problem).collect()
    }
}

/// Parses a percentage below 100 with up to four decimals.
fn per_million(text: &str) -> Option<u32> {
    let number = text.strip_suffix('%')?;
    let (integer, decimals) = number.split_once('.').unwrap_or((number, "0"));
    let has_digits = |part: &str, max| (1..=max).contains(&part.len()) && part.bytes().all(|it| it.is_ascii_digit());
    if has_digits(integer, 2) && has_digits(decimals, 4) {
        format!("{integer}{decimals:0<4}").parse().ok()
    } else {
        None
    }
}
