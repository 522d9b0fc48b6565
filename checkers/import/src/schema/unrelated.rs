//! Recognizes the lines of an application log that are not operations, such as start-up messages.
//!
//! A skipped operation could hide a violation or cause one. A line is therefore skipped only if
//! neither its fields nor its text resemble an operation.

use std::collections::BTreeSet;

use crate::fields::roles::{FieldMap, Role, normalize, suggested_role};
use crate::fields::row::{Cell, Fields, Row};
use crate::fields::{functions, outcome};
use crate::source::{Parsed, syntax_error};
use hearsay_history::recording::datum::Datum;
use hearsay_history::util::text::counted;

/// Separates the operations of one history from its other lines.
#[derive(Debug, Default)]
pub(crate) struct Unrelated {
    map: FieldMap,
    /// Whether records may be skipped. This is false for Jepsen's histories.
    skips_records: bool,
    /// Whether a record is a complete operation, so that no other record can report its outcome.
    has_intervals: bool,
    /// The functions of the sample, in lower case.
    functions: BTreeSet<String>,
    /// The keys of the sample, in lower case.
    keys: BTreeSet<String>,
    /// The messages with which the sample logs its operations.
    messages: BTreeSet<Datum>,
}

/// The lines of one file that were skipped.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Skipped {
    count: u64,
    first_line: Option<u64>,
}

impl Skipped {
    pub(crate) fn add(&mut self, row: &Row) {
        self.count += 1;
        self.first_line.get_or_insert(row.line);
    }

    pub(crate) fn note(self) -> Option<String> {
        Some(format!(
            "Skipped {} without an operation (the first is line {}).",
            counted(self.count, "line"),
            self.first_line?
        ))
    }
}

fn is_data(role: Role) -> bool {
    matches!(role, Role::Function | Role::Key | Role::Value | Role::Input | Role::Expected | Role::Result)
}

fn names_data(name: &str) -> bool {
    suggested_role(&normalize(name)).is_some_and(|(role, _)| is_data(role))
}

impl Unrelated {
    pub(crate) fn new(map: &FieldMap, fields: &Fields, sample: &mut dyn Iterator<Item = &Row>) -> Unrelated {
        let mut unrelated = Unrelated { map: map.clone(), ..Unrelated::default() };
        let mut has_start = false;
        let mut has_invocations = false;
        let is_operand =
            |cell: &Cell| matches!(fields.all[cell.field].role(map), Some(Role::Key | Role::Value | Role::Start));

        for (row, Cell { field, value, .. }) in sample.flat_map(|row| row.cells.iter().map(move |cell| (row, cell))) {
            let text = || value.as_name().map_or_else(|| value.to_string(), str::to_lowercase);
            let role = fields.all[*field].role(map);
            unrelated.skips_records |= role.is_some_and(is_data);
            match role {
                Some(Role::Function) if !value.is_nil() && row.cells.iter().any(is_operand) => {
                    unrelated.functions.insert(text());
                    let messages =
                        row.cells.iter().filter(|cell| fields.all[cell.field].is_message() && !cell.value.is_nil());
                    unrelated.messages.extend(messages.map(|cell| cell.value.clone()));
                }
                Some(Role::Key) => drop(unrelated.keys.insert(text())),
                Some(Role::Start | Role::End) => has_start = true,
                Some(Role::Outcome) => has_invocations |= outcome::of_status(value) == Some(outcome::Signal::Invoked),
                _ => {}
            }
        }
        Unrelated { has_intervals: has_start && !has_invocations, ..unrelated }
    }

    /// Whether a row has none of the fields of an operation.
    #[inline]
    pub(crate) fn matches(&self, row: &Row, fields: &Fields) -> bool {
        row.prose.is_some() || (self.skips_records && self.lacks_operation_fields(row, fields))
    }

    fn lacks_operation_fields(&self, row: &Row, fields: &Fields) -> bool {
        let mut has_process = false;
        let mut has_outcome = false;
        let mut has_other = false;
        let mut parts = 0;
        for cell in row.cells.iter().filter(|cell| !cell.value.is_nil()) {
            let field = &fields.all[cell.field];
            match field.role(&self.map) {
                // A start-up message may have arguments, a summary a result, and the field of the
                // message may also be that of the function.
                Some(Role::Input | Role::Result) if self.has_intervals => {
                    parts += 1;
                    has_other = true;
                }
                Some(Role::Function) if self.has_intervals && field.is_message() => {
                    parts += 1;
                    has_other = true;
                }
                Some(role) if is_data(role) => return false,
                Some(Role::Process) => has_process = true,
                Some(Role::Start | Role::End) => parts += 1,
                Some(Role::Time | Role::Index) => {}
                // A completion may consist of nothing but its type.
                Some(Role::Outcome) if !self.has_intervals && outcome::of_status(&cell.value).is_some() => {
                    return false;
                }
                Some(Role::Outcome | Role::Error) => {
                    has_outcome = true;
                    has_other = true;
                }
                _ => has_other |= !field.is_log_level(),
            }
            let is_function_field = matches!(field.suggested, Some((Role::Outcome | Role::Start, _)));
            if is_function_field && cell.value.as_name().is_some_and(functions::is_function) {
                return false;
            }
        }

        let may_complete = has_process && has_outcome && !self.has_intervals;
        let is_fragment = has_process && row.cells.iter().any(|cell| self.messages.contains(&cell.value));
        has_other && !is_fragment && !may_complete && parts + u32::from(has_process) < 2
    }

    /// Refuses to skip a row whose text or nested fields may describe an operation.
    pub(crate) fn check(&self, row: &Row) -> Parsed<()> {
        let in_prose = row.prose.as_deref().filter(|prose| self.describes_operation(prose)).map(|_| 0);
        match in_prose.or_else(|| row.cells.iter().find(|cell| self.holds_operation(&cell.value)).map(|cell| cell.at)) {
            None => Ok(()),
            Some(at) => syntax_error(
                at,
                "this line may describe an operation, but it lacks the fields of one\nhelp: write it like the other \
                 operations, or start it with `# ` if it is not an operation",
            ),
        }
    }

    fn holds_operation(&self, value: &Datum) -> bool {
        let is_field =
            |(name, value): &(Datum, Datum)| name.as_name().is_some_and(names_data) || self.holds_operation(value);
        match value {
            Datum::Map(entries) => entries.iter().any(is_field),
            Datum::List(items) => items.iter().any(|item| self.holds_operation(item)),
            _ => value.as_name().is_some_and(|text| self.describes_operation(text)),
        }
    }

    /// Whether text has a field of an operation, or a function together with a key or an outcome.
    fn describes_operation(&self, text: &str) -> bool {
        let text = text.to_lowercase();
        let is_gap = |letter: char| letter.is_whitespace() || ",;|=()[]{}\"'".contains(letter);
        let assigns_field = text.match_indices('=').any(|(at, _)| {
            text[..at].rsplit(is_gap).next().is_some_and(|name| names_data(name) || self.map.role_of(name).is_some())
        });
        if assigns_field || text.contains("\":") {
            return true;
        }

        let words: Vec<&str> =
            text.split(is_gap).map(|word| word.trim_matches([':', '.'])).filter(|word| !word.is_empty()).collect();
        let is_number = |word: &&str| word.starts_with(|first: char| first.is_ascii_digit());
        let is_key = |word: &&str| {
            self.keys.contains(*word) || word.rsplit('/').next().is_some_and(|last| self.keys.contains(last))
        };
        let is_outcome = |word: &&str| *word == "timed" || outcome::of_word(word) >= Some(outcome::Signal::Ok);
        let first = words.iter().position(|word| !is_number(word));

        words.iter().enumerate().any(|(at, word)| {
            let next = &words[at + 1..words.len().min(at + 4)];
            let has_key = || next.iter().any(|word| is_key(word) || matches!(*word, "key" | "value"));
            let has_operands = || {
                next.first().is_some_and(|word| is_outcome(word) || is_number(word))
                    || (first == Some(at) && (next.is_empty() || next.iter().any(is_number)))
            };
            // Other functions, such as `load` and `store`, are common words in messages.
            let is_likely =
                self.functions.contains(*word) || matches!(*word, "put" | "write" | "delete" | "del" | "cas");
            (is_likely && has_operands()) || ((is_likely || functions::is_function(word)) && has_key())
        })
    }
}
