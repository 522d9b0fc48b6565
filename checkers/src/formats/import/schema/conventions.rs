//! How an application log reports outcomes, as far as its first rows show.

use std::collections::{BTreeMap, BTreeSet};

use super::mapping::{Mapping, Style, Use};
use super::profile::Sample;
use crate::formats::import::fields::functions;
use crate::formats::import::fields::outcome::{self, Signal};
use crate::formats::import::fields::roles::Role;
use crate::formats::import::fields::row::Row;
use crate::history::recording::datum::Datum;

#[derive(Debug, Default)]
pub(crate) struct Conventions {
    /// The functions for which some row says explicitly that the operation succeeded.
    confirmed: BTreeSet<String>,
    /// Whether some write stores text such as `timeout`. The same text in a result is then data.
    pub(crate) stores_error_words: bool,
    /// A placeholder such as `ErrNone` that the error field has when there is no error.
    pub(crate) no_error: Option<Datum>,
}

impl Conventions {
    pub(crate) fn of(sample: &Sample, mapping: &Mapping) -> Conventions {
        let values = |row: &'_ Row, roles: &[Role]| -> Vec<Datum> {
            let cells =
                row.cells.iter().filter(|cell| mapping.uses[cell.field].role().is_some_and(|it| roles.contains(&it)));
            cells.filter(|cell| !cell.value.is_nil()).map(|cell| cell.value.clone()).collect()
        };
        let mut habits = Conventions::default();
        // For each value of an error field: its number of rows, and whether one of these rows
        // returned a value.
        let mut errors: BTreeMap<Datum, (usize, bool)> = BTreeMap::new();
        for row in &sample.rows {
            let f = mapping.function(row);
            let confirms = row.cells.iter().any(|cell| match mapping.uses[cell.field] {
                Use::Bound(it)
                    if it.role == Role::Outcome && !matches!(it.style, Style::NegatedFlag | Style::Existence) =>
                {
                    outcome::flag(&cell.value) == Some(true) || outcome::of_status(&cell.value) == Some(Signal::Ok)
                }
                _ => false,
            });
            if confirms && !habits.confirmed.contains(f) {
                habits.confirmed.insert(f.to_owned());
            }
            if functions::needs_value(f) {
                let arguments = values(row, &[Role::Value, Role::Input]);
                habits.stores_error_words |= arguments.iter().any(|it| outcome::of_error_result(it).is_some());
            }
            for error in values(row, &[Role::Error]) {
                let (rows, has_result) = errors.entry(error).or_default();
                *rows += 1;
                *has_result |= functions::returns_value(f) && !values(row, &[Role::Value, Role::Result]).is_empty();
            }
        }
        let is_placeholder = |(error, (rows, has_result)): &(Datum, (usize, bool))| {
            *has_result && rows * 2 > sample.rows.len() && outcome::of_error(error) <= Some(Signal::Remark)
        };
        habits.no_error = errors.into_iter().find(is_placeholder).map(|(error, _)| error);
        habits
    }

    /// Whether the log says so when an operation of this function succeeds. Its silence then means
    /// something.
    pub(crate) fn confirms(&self, f: &str) -> bool {
        self.confirmed.contains(f)
    }

    pub(crate) fn confirms_any(&self) -> bool {
        !self.confirmed.is_empty()
    }
}
