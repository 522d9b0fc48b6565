//! Finds the fields with the amounts and the totals of increments, whatever they are called. Without
//! the totals, two increments that returned the same total would pass.

use std::collections::BTreeSet;

use super::audit::{is_metadata, names_status};
use super::mapping::{Mapping, Use};
use super::profile::Sample;
use crate::fields::functions;
use crate::fields::roles::{FieldMap, Role};
use crate::fields::row::{Fields, Row};
use hearsay_history::recording::datum::Datum;

/// Examines the fields of integers that only increments fill. They may be amounts if steps of 1 cannot
/// reach the results. Otherwise, a field with mostly distinct values gets the role `result`.
pub(crate) fn bind(mapping: &mut Mapping, fields: &Fields, sample: &Sample, map: &FieldMap) {
    let is_step = |row: &&Row| functions::counter_step(mapping.function(row)).is_some();
    let steps: Vec<&Row> = sample.rows.iter().filter(is_step).collect();
    if !mapping.synonyms.is_enabled || steps.is_empty() {
        return;
    }

    let numbers = |field: usize| steps.iter().filter_map(move |row| row.get(field)?.as_int());
    let has_amounts =
        mapping.uses.iter().any(|it| matches!(it, Use::Bound(it) if it.role == Role::Input && it.rank == 0));
    let is_free = |field: &usize| match mapping.uses[*field] {
        // Without other operations, only increments fill any field.
        Use::Leftover if steps.len() == sample.rows.len() => false,
        Use::Leftover => !is_metadata(&fields.all[*field]) && !names_status(&fields.all[*field]),
        Use::Bound(binding) => has_amounts && binding.role == Role::Input && binding.rank > 0,
        _ => false,
    };
    let is_only_in_steps = |field: &usize| numbers(*field).count() as u64 == sample.profile(*field).values.max(1);
    let mut candidates = (0..mapping.uses.len()).filter(is_free).filter(is_only_in_steps);

    let with_value = |role: Role| mapping.fields(Role::Value).chain(mapping.fields(role));
    if !map.has(Role::Input) && with_value(Role::Input).flat_map(numbers).next().is_none() {
        let highest = with_value(Role::Result).flat_map(|field| sample.values(field)).filter_map(Datum::as_int).max();
        let reach = |field: usize| numbers(field).min().map(|lowest| lowest.saturating_add(steps.len() as i64));
        let amounts = candidates.clone().find(|field| highest >= reach(*field) && numbers(*field).any(|it| it != 1));
        if amounts.is_some() {
            mapping.unread_amounts = amounts;
            return;
        }
    }

    let key = mapping.fields(Role::Key).next();
    let varies = |field: &usize| {
        let distinct: BTreeSet<_> = steps.iter().map(|row| (key.map(|key| row.get(key)), row.get(*field))).collect();
        distinct.len() * 2 >= numbers(*field).count()
    };
    if let Some(field) = candidates.find(varies)
        && !mapping.has(Role::Result)
        && !map.has(Role::Result)
    {
        mapping.is_total_guessed = mapping.uses[field] == Use::Leftover;
        mapping.bind(field, Role::Result);
    }
}
