//! How an application log reports outcomes, as far as its first rows show.

use std::collections::{BTreeMap, BTreeSet};

use super::expectations::is_filled;
use super::mapping::{Mapping, Style, Use};
use super::profile::Sample;
use crate::fields::functions;
use crate::fields::outcome::{self, Signal};
use crate::fields::roles::Role;
use crate::fields::row::Row;
use hearsay_history::recording::datum::Datum;
use hearsay_models::datatypes::locks;

#[derive(Debug, Default)]
pub(crate) struct Conventions {
    /// The functions for which some row says explicitly that the operation succeeded.
    confirmed: BTreeSet<String>,
    /// Whether some write stores text such as `timeout`. The same text in a result is then data.
    pub(crate) stores_error_text: bool,
    /// Whether a put-if-absent has a result such as `OK`. An empty result may then be its refusal.
    pub(crate) acknowledges_inserts: bool,
    /// Whether reads have a value next to their result. An empty result is then nil, and not that value.
    pub(crate) reads_have_expectations: bool,
    /// A placeholder such as `ErrNone` that the error field has when there is no error.
    pub(crate) no_error: Option<Datum>,
    /// For each field with flags or counts, and each function: whether some row has a positive value.
    effects: BTreeMap<usize, BTreeMap<String, bool>>,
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

            for cell in &row.cells {
                if let Some(Role::Applied | Role::Result | Role::Outcome) = mapping.uses[cell.field].role()
                    && let Some(has_effect) = outcome::effect(&cell.value)
                {
                    *conventions.effects.entry(cell.field).or_default().entry(f.to_owned()).or_default() |= has_effect;
                }
            }

            let needs_absence = f == functions::PUT_IF_ABSENT || values(row, &[Role::IfAbsent]).iter().any(is_filled);
            conventions.acknowledges_inserts |= needs_absence
                && values(row, &[Role::Result]).iter().any(|result| outcome::of_status(result) == Some(Signal::Ok));
            if functions::needs_value(f) {
                let arguments = values(row, &[Role::Value, Role::Input]);
                conventions.stores_error_text |=
                    arguments.iter().any(|argument| outcome::of_error_result(argument).is_some());
            }
            let has = |role: Role| values(row, &[role]).iter().any(is_filled);
            conventions.reads_have_expectations |= functions::is_read(f) && has(Role::Result) && has(Role::Value);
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

    /// Whether 0 or `false` in a field means that the function changed nothing. It may instead be a
    /// return code, or the default value of a field that only other functions set.
    pub(crate) fn reports_effect(&self, field: usize, f: &str) -> bool {
        let is_conditional = functions::is_cas(f) || f == functions::PUT_IF_ABSENT || locks::acquires(f) == Some(true);
        let may_miss = functions::is_delete(f) || functions::is_update(f);
        is_conditional
            || self.effect(field, f) == Some(true)
            || (may_miss && self.effect_of_writes(field) != Some(false))
    }

    pub(crate) fn is_true_in_writes(&self, field: usize) -> bool {
        self.effect_of_writes(field) == Some(true)
    }

    fn effect(&self, field: usize, f: &str) -> Option<bool> {
        self.effects.get(&field)?.get(f).copied()
    }

    fn effect_of_writes(&self, field: usize) -> Option<bool> {
        ["write", "w", "put", "insert", "add"].into_iter().filter_map(|f| self.effect(field, f)).max()
    }

    pub(crate) fn confirms_any(&self) -> bool {
        !self.confirmed.is_empty()
    }
}
