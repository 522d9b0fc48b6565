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
    pub(crate) stores_error_text: bool,
    /// A placeholder such as `ErrNone` that the error field has when there is no error.
    pub(crate) no_error: Option<Datum>,
}

impl Conventions {
    pub(crate) fn of(sample: &Sample, mapping: &Mapping) -> Conventions {
        let values = |row: &'_ Row, roles: &[Role]| -> Vec<Datum> {
            let cells = row
                .cells
                .iter()
                .filter(|cell| mapping.uses[cell.field].role().is_some_and(|role| roles.contains(&role)));
            cells.filter(|cell| !cell.value.is_nil()).map(|cell| cell.value.clone()).collect()
        };
        let mut conventions = Conventions::default();
        // For each value of an error field: its number of rows, and whether one of these rows
        // returned a value.
        let mut errors: BTreeMap<Datum, (usize, bool)> = BTreeMap::new();
        for row in &sample.rows {
            let f = mapping.function(row);
            let confirms = row.cells.iter().any(|cell| match mapping.uses[cell.field] {
                Use::Bound(binding)
                    if binding.role == Role::Outcome
                        && !matches!(binding.style, Style::NegatedFlag | Style::Existence) =>
                {
                    outcome::flag(&cell.value) == Some(true) || outcome::of_status(&cell.value) == Some(Signal::Ok)
                }
                _ => false,
            });
            if confirms && !conventions.confirmed.contains(f) {
                conventions.confirmed.insert(f.to_owned());
            }
            if functions::needs_value(f) {
                let arguments = values(row, &[Role::Value, Role::Input]);
                conventions.stores_error_text |=
                    arguments.iter().any(|argument| outcome::of_error_result(argument).is_some());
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
        conventions.no_error = errors.into_iter().find(is_placeholder).map(|(error, _)| error);
        conventions
    }

    /// Whether the log explicitly reports successes of this function. If so, an operation without a
    /// reported outcome is indeterminate.
    pub(crate) fn confirms(&self, f: &str) -> bool {
        self.confirmed.contains(f)
    }

    pub(crate) fn confirms_any(&self) -> bool {
        !self.confirmed.is_empty()
    }
}
