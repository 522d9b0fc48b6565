//! The reading of a history: every decision about its meaning, as one value that users can edit.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Serialize, Serializer};
use serde_json::{Value, json};
use thiserror::Error;

use super::functions;
use super::roles::{FieldMap, FieldMapError};
use super::time::TimeUnit;
use hearsay_history::recording::format::Format;

/// The meaning of the fields, functions, errors, versions and initial values of a history.
///
/// An entry may list several plausible meanings. A verdict is then `unknown` unless they all agree
/// on it. The importer infers the entries that are missing. `Display` writes the value as YAML.
///
/// ```
/// use hearsay_import::{Reading, Settings};
///
/// let mut reading = Reading::default();
/// reading.assume("functions.stash", &["put"])?;
/// reading.assume("errors.gone", &["absent"])?;
/// let mut settings = Settings::default();
/// settings.use_reading(reading);
///
/// let file = "client,op,value,error,start,end\n1,stash,5,,10,20\n2,get,,gone,30,40\n";
/// let recording = settings.read(&mut [("log.csv", &mut file.as_bytes())]).recording?;
/// assert!(recording.operations()?.all.iter().all(|operation| operation.is_ok()));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    pub(crate) format: Option<Format>,
    pub(crate) time_unit: Option<TimeUnit>,
    pub(crate) keyed: Option<bool>,
    pub(crate) fields: FieldMap,
    /// The standard functions that each name in the file may stand for.
    pub(crate) functions: BTreeMap<String, Vec<String>>,
    /// The meanings of errors and statuses. In a key, `*` matches any text.
    pub(crate) errors: BTreeMap<String, Vec<ErrorMeaning>>,
    /// The contents of each field that has no role.
    pub(crate) contents: BTreeMap<String, Vec<Contents>>,
    pub(crate) final_reads: Vec<FinalReads>,
    pub(crate) conditions: Vec<Conditions>,
    pub(crate) versions: Vec<Versions>,
    pub(crate) totals: Vec<Totals>,
    pub(crate) expiry: Vec<Expiry>,
    pub(crate) initial: Vec<Initial>,
}

/// An invalid entry of a [`Reading`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ReadingError {
    /// A reading has no entry with this name.
    #[error(
        "a reading has no entry `{0}`\nhelp: its entries are format, time_unit, keyed, fields.ROLE, functions.NAME, \
         errors.TEXT, contents.FIELD, conditions, versions, totals, expiry, final_reads and initial"
    )]
    Name(String),
    /// The entry cannot have this value.
    #[error("`{name}` cannot be `{found}`; expected {expected}")]
    Value {
        /// The name of the entry.
        name: String,
        /// The invalid value.
        found: String,
        /// A description of the valid values.
        expected: String,
    },
    /// The roles of the fields are invalid.
    #[error(transparent)]
    Fields(#[from] FieldMapError),
}

/// Defines an enum whose variants users write as words.
macro_rules! words {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $word:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum $name { $($(#[$variant_doc])* $variant,)* }

        impl $name {
            fn parse(word: &str) -> Result<$name, String> {
                match word {
                    $($word => Ok($name::$variant),)*
                    _ => Err(format!("one of {}", [$($word),*].join(", "))),
                }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(match self { $($name::$variant => $word,)* })
            }
        }
    };
}

words! {
    /// The meaning of an error or a status.
    ErrorMeaning {
        Ok = "ok",
        /// The operation may take effect at any later time.
        Indeterminate = "indeterminate",
        /// The operation had no effect, and reveals nothing.
        Failed = "failed",
        /// The operation had no effect, because its key had no value.
        Absent = "absent",
        /// The operation had no effect, because its condition was false.
        Mismatch = "mismatch",
    }
}

words! {
    /// Whether the expected value or version next to a write is a condition of that write.
    Conditions {
        Ignored = "ignored",
        Checked = "checked",
    }
}

words! {
    /// The meaning of the field `version`.
    Versions {
        /// A write reports the version that it created.
        Created = "created",
        /// A write reports the version that it required.
        Expected = "expected",
        Ignored = "ignored",
    }
}

words! {
    /// The total that an increment returns.
    Totals {
        New = "new",
        Previous = "previous",
        Ignored = "ignored",
    }
}

words! {
    /// The time at which a key vanishes.
    Expiry {
        /// At any time after its time to live.
        Lazy = "lazy",
        Prompt = "prompt",
    }
}

words! {
    /// The contents of a field that has no role.
    Contents {
        Ignored = "ignored",
        /// The values that reads returned.
        Results = "results",
        /// The values, versions or tags that writes required.
        Conditions = "conditions",
        Sessions = "sessions",
        /// The replicas that served the operations.
        Nodes = "nodes",
    }
}

words! {
    /// The reads that count if a client marks several reads of a key as final, and names no node.
    FinalReads {
        /// The client repeated its read.
        Last = "last",
        /// The client read several replicas.
        All = "all",
    }
}

/// The state of each register or counter when the history begins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Initial {
    Empty,
    /// Each key may have a value that the history did not write.
    Preloaded,
    Value(String),
}

impl Initial {
    fn parse(word: &str) -> Result<Initial, String> {
        match (word, word.strip_prefix("value:")) {
            ("empty", _) => Ok(Initial::Empty),
            ("preloaded", _) => Ok(Initial::Preloaded),
            _ if word.parse::<i64>().is_ok() => Ok(Initial::Value(word.to_owned())),
            (_, Some(value)) if !value.is_empty() => Ok(Initial::Value(value.to_owned())),
            _ => Err("empty, preloaded, or the value of all keys, as in value:0".to_owned()),
        }
    }
}

impl fmt::Display for Initial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Initial::Empty => f.write_str("empty"),
            Initial::Preloaded => f.write_str("preloaded"),
            Initial::Value(value) => write!(f, "value:{value}"),
        }
    }
}

impl Reading {
    /// Sets an entry, such as `initial` or `functions.incrby`, to one or several meanings.
    ///
    /// # Errors
    /// Returns an error if the entry does not exist or cannot have these meanings.
    pub fn assume(&mut self, name: &str, meanings: &[&str]) -> Result<(), ReadingError> {
        fn each<T>(words: &[&str], parse: fn(&str) -> Result<T, String>) -> Result<Vec<T>, String> {
            if words.is_empty() { &[""] } else { words }.iter().map(|word| parse(word)).collect()
        }
        let found = meanings.join(", ");
        let invalid = |expected: String| ReadingError::Value { name: name.to_owned(), found: found.clone(), expected };

        match name.split_once('.').unwrap_or((name, "")) {
            ("format", "") => {
                let expected = || invalid(format!("one of {}", Format::ALL.map(Format::name).join(", ")));
                self.format = Some(Format::find(&found).ok_or_else(expected)?);
            }
            ("time_unit", "") => {
                self.time_unit = Some(TimeUnit::find(&found).ok_or_else(|| invalid("s, ms, us or ns".to_owned()))?);
            }
            ("keyed", "") => self.keyed = Some(found.parse().map_err(|_| invalid("true or false".to_owned()))?),
            ("conditions", "") => self.conditions = each(meanings, Conditions::parse).map_err(invalid)?,
            ("versions", "") => self.versions = each(meanings, Versions::parse).map_err(invalid)?,
            ("totals", "") => self.totals = each(meanings, Totals::parse).map_err(invalid)?,
            ("expiry", "") => self.expiry = each(meanings, Expiry::parse).map_err(invalid)?,
            ("initial", "") => self.initial = each(meanings, Initial::parse).map_err(invalid)?,
            ("final_reads", "") => self.final_reads = each(meanings, FinalReads::parse).map_err(invalid)?,
            (_, "") => return Err(ReadingError::Name(name.to_owned())),
            ("initial", "value") => return self.assume("initial", &[&format!("value:{found}")]),
            ("fields", role) => self.fields.assign(role, meanings)?,
            ("contents", field) => {
                self.contents.insert(field.to_owned(), each(meanings, Contents::parse).map_err(invalid)?);
            }
            ("errors", text) => {
                self.errors.insert(text.to_owned(), each(meanings, ErrorMeaning::parse).map_err(invalid)?);
            }
            ("functions", function) => {
                let names: Vec<&str> = meanings.iter().map(|name| functions::function(name).unwrap_or(name)).collect();
                if found.is_empty() || names.iter().any(|name| functions::base(name) != functions::base(names[0])) {
                    return Err(invalid("one function, or variants of it such as put and put-if-absent".to_owned()));
                }
                self.functions.insert(function.to_owned(), names.into_iter().map(str::to_owned).collect());
            }
            _ => return Err(ReadingError::Name(name.to_owned())),
        }
        Ok(())
    }

    /// Whether an entry concerns the meaning of records, and not only their syntax.
    pub fn has_meanings(&self) -> bool {
        self.names().count() > self.contents.values().filter(|meanings| meanings[..] == [Contents::Ignored]).count()
    }

    /// Returns the names of the entries that concern the meaning of records.
    pub(crate) fn names(&self) -> impl Iterator<Item = String> {
        let general = [
            ("conditions", self.conditions.len()),
            ("versions", self.versions.len()),
            ("totals", self.totals.len()),
            ("expiry", self.expiry.len()),
            ("final_reads", self.final_reads.len()),
            ("initial", self.initial.len()),
        ];
        (self.functions.keys().map(|name| format!("functions.{name}")))
            .chain(self.errors.keys().map(|text| format!("errors.{text}")))
            .chain(self.contents.keys().map(|field| format!("contents.{field}")))
            .chain(general.into_iter().filter(|(_, meanings)| *meanings > 0).map(|(name, _)| name.to_owned()))
    }

    /// Adds the meanings that are plausible in another reading of the same history.
    pub(crate) fn include(&mut self, other: Reading) {
        fn include<T: PartialEq>(meanings: &mut Vec<T>, mut others: Vec<T>) {
            others.retain(|other| !meanings.contains(other));
            meanings.append(&mut others);
        }
        for (text, meanings) in other.errors {
            include(self.errors.entry(text).or_default(), meanings);
        }
        include(&mut self.conditions, other.conditions);
        include(&mut self.initial, other.initial);
    }

    /// Returns the entry of `functions` for a name in any letter case.
    pub(crate) fn function(&self, name: &str) -> Option<(&String, &Vec<String>)> {
        self.functions
            .get_key_value(name)
            .or_else(|| self.functions.iter().find(|(it, _)| it.eq_ignore_ascii_case(name)))
    }

    /// Returns the entry of `errors` for an error that has these spellings, the most specific first.
    /// An entry with one meaning wins over a list, and then an exact or longer pattern wins.
    pub(crate) fn error_entry(&self, spellings: &[&str]) -> Option<(&String, &Vec<ErrorMeaning>)> {
        let entries = self.errors.iter().filter(|(pattern, _)| spellings.iter().any(|text| matches(pattern, text)));
        entries.max_by_key(|(pattern, meanings)| (meanings.len() == 1, *pattern == spellings[0], pattern.len()))
    }

    /// Returns the entries that are set. Each is a text, a list of texts, or a map of these.
    fn entries(&self) -> Vec<(&'static str, Value)> {
        fn list<T: ToString>(items: impl IntoIterator<Item = T>) -> Value {
            let mut items: Vec<Value> = items.into_iter().map(|item| json!(item.to_string())).collect();
            if items.len() > 1 { Value::Array(items) } else { items.pop().unwrap_or_default() }
        }
        let fields = &self.fields.entries;
        let with_role = |role| list(fields.iter().filter(|(other, _)| *other == role).map(|(_, field)| field));

        let mut entries = vec![
            ("format", list(self.format)),
            (
                "time_unit",
                list(["s", "ms", "us", "ns"].into_iter().filter(|unit| TimeUnit::find(unit) == self.time_unit)),
            ),
            ("keyed", json!(self.keyed)),
            ("fields", fields.iter().map(|(role, _)| (role.name(), with_role(*role))).collect()),
            ("functions", self.functions.iter().map(|(name, meanings)| (name, list(meanings))).collect()),
            ("errors", self.errors.iter().map(|(text, meanings)| (text, list(meanings))).collect()),
            ("contents", self.contents.iter().map(|(field, meanings)| (field, list(meanings))).collect()),
            ("conditions", list(&self.conditions)),
            ("versions", list(&self.versions)),
            ("totals", list(&self.totals)),
            ("expiry", list(&self.expiry)),
            ("final_reads", list(&self.final_reads)),
            ("initial", list(&self.initial)),
        ];
        entries.retain(|(_, value)| !value.is_null() && *value != json!({}));
        entries
    }
}

/// Whether the text matches a pattern in which `*` stands for any text.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((front, last)) = pattern.rsplit_once('*') else { return pattern == text };
    let mut parts = front.split('*');
    let middle = text.strip_suffix(last).and_then(|text| text.strip_prefix(parts.next()?));
    middle.and_then(|middle| parts.try_fold(middle, |rest, part| Some(rest.split_once(part)?.1))).is_some()
}

impl Serialize for Reading {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.entries())
    }
}

impl fmt::Display for Reading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, value) in self.entries() {
            let Value::Object(map) = value else {
                writeln!(f, "{name}: {}", yaml(&value))?;
                continue;
            };
            writeln!(f, "{name}:")?;
            map.iter().try_for_each(|(key, value)| writeln!(f, "  {}: {}", yaml(&json!(key)), yaml(value)))?;
        }
        Ok(())
    }
}

/// Formats a text or a list on one line. JSON is valid YAML, so only plain words lose their quotes.
fn yaml(value: &Value) -> String {
    let is_plain = |text: &str| {
        text.starts_with(|first: char| first.is_ascii_alphabetic())
            && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.+".contains(letter))
            && !["true", "false", "null", "yes", "no", "on", "off", "y", "n"].contains(&&*text.to_lowercase())
    };
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(yaml).collect::<Vec<_>>().join(", ")),
        Value::String(text) if is_plain(text) => text.clone(),
        other => other.to_string(),
    }
}
