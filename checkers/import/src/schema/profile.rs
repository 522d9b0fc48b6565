//! Statistics about the values of a field. They settle names with several meanings and show which
//! roles a field could fill.

use std::collections::BTreeSet;

use crate::fields::functions;
use crate::fields::outcome::{self, Signal};
use crate::fields::row::Row;
use crate::fields::time::Stamp;
use hearsay_history::recording::datum::Datum;

/// Counts of the values of one field. Every count ignores nil.
#[derive(Clone, Debug, Default)]
pub(crate) struct Profile {
    pub(crate) values: u64,
    pub(crate) collections: u64,
    pub(crate) functions: u64,
    pub(crate) booleans: u64,
    /// Booleans, `0`, `1`, `yes` and `no`.
    pub(crate) flags: u64,
    /// Status words and HTTP status codes.
    pub(crate) statuses: u64,
    pub(crate) invocations: u64,
    /// Statuses and messages that suggest that something went wrong.
    pub(crate) failures: u64,
    pub(crate) texts: u64,
    /// Names of log levels.
    pub(crate) levels: u64,
    pub(crate) times: u64,
    /// Whether a time is smaller than the time before it.
    pub(crate) time_falls: bool,
    /// Whether two values differ.
    pub(crate) varies: bool,
    first: Option<Datum>,
    last_time: Option<Stamp>,
}

impl Profile {
    pub(crate) fn add(&mut self, value: &Datum) {
        if value.is_nil() {
            return;
        }
        self.values += 1;
        self.varies = self.varies || self.first.get_or_insert_with(|| value.clone()) != value;
        if value.items().is_some() || value.entries().is_some() {
            self.collections += 1;
            return;
        }

        let text = value.as_name();
        let status = outcome::code(value).map_or_else(|| text.and_then(outcome::of_word), outcome::of_http_status);
        let message = status.or_else(|| text.and_then(outcome::of_message));
        self.texts += u64::from(text.is_some());
        self.functions += u64::from(text.is_some_and(functions::is_function));
        self.levels +=
            u64::from(self.levels + 1 == self.values && text.is_some() && outcome::severity(value).is_some());
        self.booleans += u64::from(matches!(value, Datum::Bool(_)));
        self.flags += u64::from(outcome::flag(value).is_some());
        self.statuses += u64::from(status.is_some());
        self.invocations += u64::from(status == Some(Signal::Invoked));
        self.failures += u64::from(message.is_some_and(|signal| !signal.is_success()));

        // Parsing dates is slow, so stop at the first value that is not a time.
        if self.times + 1 == self.values
            && let Some(time) = Stamp::parse(value).filter(Stamp::is_clear)
        {
            self.times += 1;
            self.time_falls |= self.last_time.replace(time) > Some(time);
        }
    }

    /// Whether the field has values and `count` covers all of them.
    pub(crate) fn all(&self, count: u64) -> bool {
        self.values > 0 && count == self.values
    }

    /// Whether `count` covers more than half of the values.
    pub(crate) fn most(&self, count: u64) -> bool {
        count * 2 > self.values
    }
}

/// The first rows of a history, from which the mapping is inferred.
#[derive(Debug, Default)]
pub(crate) struct Sample {
    pub(crate) rows: Vec<Row>,
    /// The fields that have so far appeared only in lines that are not operations.
    pub(crate) unrelated_fields: BTreeSet<usize>,
    /// Indexed by field.
    profiles: Vec<Profile>,
}

impl Sample {
    pub(crate) fn add(&mut self, row: Row) {
        // A cell that may be cut off must not influence the mapping.
        let complete = row.cells.len() - usize::from(row.unterminated.is_some());
        for cell in &row.cells[..complete] {
            if self.profiles.len() <= cell.field {
                self.profiles.resize_with(cell.field + 1, Profile::default);
            }
            self.profiles[cell.field].add(&cell.value);
        }
        self.unrelated_fields.retain(|field| row.get(*field).is_none());
        self.rows.push(row);
    }

    pub(crate) fn profile(&self, field: usize) -> Profile {
        self.profiles.get(field).cloned().unwrap_or_default()
    }

    /// The values of a field in the complete rows.
    pub(crate) fn values(&self, field: usize) -> impl Iterator<Item = &Datum> {
        let rows = self.rows.iter().filter(|row| row.unterminated.is_none() || self.rows.len() == 1);
        rows.filter_map(move |row| row.get(field))
    }
}
