//! The keys `schema` and `statements`, with which a subject tests the user's own tables.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Subject;
use super::http::unknown_operations;

/// The data types that can have statements, each with its operations.
const OPERATIONS: [(&str, &[&str]); 3] = [
    ("register", &["read", "write", "delete", "cas"]),
    ("set", &["read", "add", "remove"]),
    ("counter", &["read", "add"]),
];
const PARAMETERS: [&str; 3] = ["key", "value", "expected"];
/// The numbers of the keys that consist of a prefix and a number below this one are consecutive.
const KEYS_PER_PREFIX: u32 = 10_000_000;

/// The user's statement for each operation of each data type.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Statements(BTreeMap<String, BTreeMap<String, String>>);

impl Statements {
    /// Returns whether the subject uses Hearsay's own tables.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the statement of an operation, if there is one.
    pub fn get(&self, data: &str, op: &str) -> Option<&str> {
        self.0.get(data)?.get(op).map(String::as_str)
    }

    /// Returns each data type and operation with its statement.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str, &str)> {
        self.0.iter().flat_map(|(data, all)| all.iter().map(|(op, text)| (data.as_str(), op.as_str(), text.as_str())))
    }

    /// Returns whether there is a statement for each operation that a workload needs.
    pub(crate) fn can_run(&self, workload: &str) -> bool {
        has_workload(workload, &|data, op| self.get(data, op).is_some())
    }

    pub(super) fn texts(&mut self) -> impl Iterator<Item = &mut String> {
        self.0.values_mut().flat_map(BTreeMap::values_mut)
    }
}

/// Returns whether a workload can run. `has` says whether an operation of a data type has a statement.
pub(super) fn has_workload(workload: &str, has: &dyn Fn(&str, &str) -> bool) -> bool {
    let (data, needed): (&str, &[&str]) = match workload {
        "register" | "rw-register" => ("register", &["read", "write"]),
        "cas" => ("register", &["read", "write", "cas"]),
        "set" | "counter" => (workload, &["read", "add"]),
        _ => return workload == hearsay_workloads::COMMAND,
    };
    needed.iter().all(|op| has(data, op))
}

/// Replaces the parameters such as `:key` with `$1`, `$2` and so on. Returns their names in that order.
pub fn with_positional_parameters(statement: &str) -> (String, Vec<&str>) {
    let is_in_name = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let mut text = String::new();
    let mut names = Vec::new();
    let mut rest = statement;
    while let Some(first) = rest.chars().next() {
        let until = |end: &str, from: usize| rest[from..].find(end).map_or(rest.len(), |at| from + at + end.len());
        let length = match first {
            '\'' | '"' => until(&rest[..1], 1),
            '-' if rest.starts_with("--") => until("\n", 2),
            '/' if rest.starts_with("/*") => until("*/", 2),
            ':' if rest.starts_with("::") => 2,
            ':' if rest[1..].starts_with(|letter: char| letter.is_ascii_alphabetic()) => {
                let (name, after) = rest[1..].split_at(rest[1..].find(|it| !is_in_name(it)).unwrap_or(rest.len() - 1));
                if !names.contains(&name) {
                    names.push(name);
                }
                text += &format!("${}", names.iter().take_while(|known| **known != name).count() + 1);
                rest = after;
                continue;
            }
            _ => first.len_utf8(),
        };
        text += &rest[..length];
        rest = &rest[length..];
    }
    (text, names)
}

const PRELOAD_DIGITS: usize = 7;

/// Returns the number that stands for a key in a column of integers or UUIDs. It is below 2^31, and `k7` is 7.
pub fn key_number(key: &str) -> u32 {
    // FNV-1a, which must never change, because a stored table may outlive a release.
    let hash = |text: &str| {
        text.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
    };
    let prefix = key.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let digits = &key[prefix.len()..];
    let number = digits.parse::<u32>().ok().filter(|number| *number < KEYS_PER_PREFIX);
    let is_padded = digits.len() > 1 && digits.starts_with('0');
    let unnumbered = 177 * KEYS_PER_PREFIX + hash(key) % (37 * KEYS_PER_PREFIX);
    match (prefix.as_bytes(), number) {
        // The preloaded keys have leading zeros, and there can be millions of them.
        (b"hearsay-", Some(number)) if digits.len() == PRELOAD_DIGITS => 27 * KEYS_PER_PREFIX + number,
        (_, Some(_)) if is_padded => unnumbered,
        ([b'k'], Some(number)) => number,
        ([letter @ b'a'..=b'z'], Some(number)) => u32::from(letter - b'a' + 1) * KEYS_PER_PREFIX + number,
        (_, Some(number)) => (28 + hash(prefix) % 149) * KEYS_PER_PREFIX + number,
        (_, None) => unnumbered,
    }
}

impl Subject {
    /// Returns one message for each problem with `schema` and `statements`.
    pub(super) fn statement_problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        let is_postgres = self.client.built_in() == Some("postgres");
        let uses_schema = is_postgres || self.placeholders().iter().any(|(_, name)| name == "schema");
        if self.schema.is_some() && !uses_schema {
            problems
                .push("nothing uses `schema`\nhelp: pass `{schema}` to a `setup` command that applies it".to_owned());
        }
        if self.statements.is_empty() {
            if self.schema.is_some() {
                problems.push("`schema` has no effect without `statements`\nhelp: add `statements`".to_owned());
            }
            return problems;
        }
        if !is_postgres && self.client.program().is_none() {
            problems.push(
                "`statements` needs the `postgres` client or a client program\nhelp: remove `statements`".to_owned(),
            );
        }

        for (data, operations) in &self.statements.0 {
            problems.extend(unknown_operations("statements", data, operations.keys(), &OPERATIONS));
        }
        for (data, op, statement) in self.statements.iter() {
            let needed = match op {
                "read" | "delete" => &PARAMETERS[..1],
                "cas" => &PARAMETERS[..],
                _ => &PARAMETERS[..2],
            };
            let (_, names) = with_positional_parameters(statement);
            let help = format!("help: use exactly these parameters: :{}", needed.join(", :"));
            if let Some(name) = names.iter().find(|name| !needed.contains(name)) {
                problems.push(format!("the statement `{data}.{op}` has the unknown parameter `:{name}`\n{help}"));
            } else if let Some(name) = needed.iter().find(|name| !names.contains(name)) {
                problems.push(format!("the statement `{data}.{op}` does not use `:{name}`\n{help}"));
            }
        }
        for workload in self.promised_workloads().into_iter().filter(|workload| !self.statements.can_run(workload)) {
            problems.push(format!(
                "the subject promises something for `{workload}`, but lacks the statements of that workload\n\
                 help: add them to `statements`, or remove the promise"
            ));
        }
        problems
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn parameters_are_found_outside_strings_comments_and_casts() {
        let statement =
            "UPDATE t SET a = :value::text, b = ':x''s', \"c:d\" = 'é' -- :y\nWHERE k = :key /* :z */ OR :value";
        let (text, names) = with_positional_parameters(statement);
        assert_eq!(text, statement.replace(":value", "$1").replace(":key", "$2"));
        assert_eq!(names, ["value", "key"]);
    }

    #[test]
    fn the_keys_of_a_run_have_different_numbers() {
        let prefixes = ["k", "c", "p", "x", "cold-", "hearsay-probe-", "preload-"];
        let numbered = prefixes.iter().flat_map(|prefix| (0..20_000).map(move |number| format!("{prefix}{number}")));
        let others = ["x", "y", "k", "k07", "hearsay-probe", "hearsay-delete", "k99999999999"].map(str::to_owned);
        let keys =
            Vec::from_iter(numbered.chain(others).chain((0..200_000).map(|number| format!("hearsay-{number:07}"))));
        let numbers = BTreeSet::from_iter(keys.iter().map(|key| key_number(key)));
        assert_eq!(numbers.len(), keys.len());
        assert!(numbers.last() < Some(&(1 << 31)) && key_number("k7") == 7);
    }
}
