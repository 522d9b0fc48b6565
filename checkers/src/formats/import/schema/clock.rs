//! Reads the times of a row: the time of an event, or the start and end of an operation.

use super::mapping::{Mapping, Use, decimal_point};
use super::slots::Slots;
use crate::formats::import::fields::numbers;
use crate::formats::import::fields::roles::Role;
use crate::formats::import::fields::row::Cell;
use crate::formats::import::fields::time::{Basis, Scale, Stamp, TimeUnit, in_unit};
use crate::formats::import::source::{Parsed, syntax_error};
use crate::formats::import::syntax::cell;
use crate::history::recording::datum::Datum;

/// Converts the times of one history to nanoseconds, using the same scale for all rows.
#[derive(Debug)]
pub(crate) struct Clock {
    /// `None` until the first time is seen.
    pub(crate) scale: Option<Scale>,
    pub(crate) has_times: bool,
    pub(crate) user_unit: Option<TimeUnit>,
}

/// The time unit in the name of a cell's field.
fn unit_in_field_name(cell: &Cell, mapping: &Mapping) -> Option<TimeUnit> {
    if let Use::Bound(binding) = mapping.uses[cell.field] { binding.unit } else { None }
}

/// Whether an end time or a duration is a placeholder for an operation that never ended.
fn is_never(value: &Datum) -> bool {
    match value {
        Datum::Int(-1 | i64::MAX) | Datum::Nil => true,
        Datum::Float(time) => time.is_infinite(),
        // The first date is Go's zero time.
        _ => value.as_name().is_some_and(|text| text.starts_with("0001-01-01") || numbers::is_nil(text)),
    }
}

impl Clock {
    /// The time that a role gives, in nanoseconds.
    pub(crate) fn time(&mut self, slots: &Slots<'_>, role: Role, mapping: &Mapping) -> Parsed<Option<u64>> {
        let Some(cell) = slots.cell(role).filter(|cell| !cell.value.is_nil() && cell.value.as_name() != Some(""))
        else {
            return Ok(None);
        };
        if let Some(problem) = cell::rounded(&cell.value).filter(|_| slots.row.is_text) {
            return syntax_error(cell.at, problem);
        }
        let with_point = slots.row.has_decimal_comma.then(|| decimal_point(&cell.value, true));
        let value = with_point.as_ref().unwrap_or(&cell.value);
        if self.scale.is_none() {
            self.scale = Stamp::parse(value).and_then(|stamp| Scale::infer(&[stamp], role == Role::Time));
        }
        self.has_times = true;
        let scale = self.scale.unwrap_or(Scale::Numbers(TimeUnit::Nanoseconds, Basis::Assumed));
        scale
            .nanoseconds(value, unit_in_field_name(cell, mapping))
            .map(Some)
            .or_else(|problem| syntax_error(cell.at, problem))
    }

    /// The start and the end of an operation. The end is `None` if the operation never ended.
    pub(crate) fn interval(&mut self, slots: &Slots<'_>, mapping: &Mapping) -> Parsed<(u64, Option<u64>)> {
        let start = self.time(slots, Role::Start, mapping)?;
        let is_placeholder = |end: &&Cell| is_never(&end.value) || (end.value == Datum::Int(0) && start > Some(0));
        let end_cell = slots.cell(Role::End).filter(|end| !is_placeholder(end));
        let end = if end_cell.is_some() { self.time(slots, Role::End, mapping)? } else { None };
        match (start, end, self.duration(slots, mapping)?) {
            (Some(start), Some(end), _) if end < start => syntax_error(
                end_cell.map_or(0, |cell| cell.at),
                "this operation ends before it starts\nhelp: check the fields with `hearsay inspect`",
            ),
            (Some(start), end, duration) => {
                Ok((start, end.or(duration.map(|duration| start.saturating_add(duration)))))
            }
            (None, Some(end), Some(duration)) => Ok((end.saturating_sub(duration), Some(end))),
            (None, ..) => syntax_error(0, "this operation has no start time\nhelp: add the time, or remove the record"),
        }
    }

    fn duration(&self, slots: &Slots<'_>, mapping: &Mapping) -> Parsed<Option<u64>> {
        let Some(cell) = slots.cell(Role::Duration).filter(|cell| !is_never(&cell.value)) else { return Ok(None) };
        if let Some(text) = cell.value.as_name()
            && let Ok(duration) = text.parse::<jiff::SignedDuration>()
            && !matches!(self.scale, Some(Scale::Numbers(_, Basis::Assumed | Basis::Decimals)))
        {
            return Ok(u64::try_from(duration.as_nanos()).ok());
        }
        let unit = match (unit_in_field_name(cell, mapping).or(self.user_unit), self.scale) {
            (Some(_), Some(Scale::Numbers(_, Basis::Assumed | Basis::Decimals))) => {
                return syntax_error(
                    cell.at,
                    "this duration has a unit, but the times have none\nhelp: give it with --time-unit",
                );
            }
            (Some(unit), _) => unit,
            (None, _) => {
                let problem = "this duration has no unit\nhelp: add the unit to the field name, as in duration_ms, or \
                               give one unit for times and durations with --time-unit";
                return syntax_error(cell.at, problem);
            }
        };
        let value = decimal_point(&cell.value, slots.row.has_decimal_comma);
        match Stamp::parse(&value).and_then(|duration| in_unit(duration, unit)) {
            Some(duration) => Ok(Some(duration)),
            None => {
                syntax_error(cell.at, format!("{value} is not a duration\nhelp: write a number that is not negative"))
            }
        }
    }
}
