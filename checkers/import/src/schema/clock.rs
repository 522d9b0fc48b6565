//! Reads the times of a row: the time of an event, or the start and end of an operation.

use super::mapping::{Mapping, Use, decimal_point};
use super::slots::Slots;
use crate::fields::marks::Lifetime;
use crate::fields::numbers;
use crate::fields::roles::{Role, split_unit};
use crate::fields::row::{Cell, Fields};
use crate::fields::time::{Basis, Scale, Stamp, TimeUnit, in_unit};
use crate::source::{Parsed, syntax_error};
use crate::syntax::cell;
use hearsay_history::recording::datum::Datum;

const HOUR: u64 = 3_600_000_000_000;
const DAY: u64 = 24 * HOUR;
/// The number of digits that `%e` prints. Spreadsheets show fewer.
const SHOWN_DIGITS: i64 = 7;

/// Converts the times of one history to nanoseconds, using the same scale for all rows.
#[derive(Debug)]
pub(crate) struct Clock {
    /// `None` until the first time is seen.
    pub(crate) scale: Option<Scale>,
    pub(crate) has_times: bool,
    /// Whether some time with an exponent is too precise to have been rounded for display.
    pub(crate) has_precise_exponents: bool,
    pub(crate) user_unit: Option<TimeUnit>,
    /// The previous time of day, counted from the midnight that starts the first day.
    pub(crate) previous: Option<u64>,
    /// The largest power of ten that divides every time that was combined with a duration, in nanoseconds.
    pub(crate) time_step: Option<u64>,
    /// The largest power of ten that divides every such duration, in nanoseconds.
    pub(crate) duration_step: Option<u64>,
}

/// Reduces `step` until it divides `value`. The first step is the `unit` in which the value was written.
fn refine(step: &mut Option<u64>, value: u64, unit: TimeUnit) {
    let step = step.get_or_insert(unit.nanoseconds());
    while !value.is_multiple_of(*step) {
        *step /= 10;
    }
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

/// Whether a number with an exponent has all its integer digits, or more digits than programs show by
/// default. Returns `None` for other values.
pub(crate) fn is_precise(value: &Datum) -> Option<bool> {
    let Datum::Exact(text) = value else { return None };
    let (mantissa, exponent) = text.split_once(['e', 'E'])?;
    let digits = mantissa.bytes().filter(u8::is_ascii_digit).count() as i64;
    let exponent: i64 = exponent.parse().ok()?;
    Some(digits > exponent.min(SHOWN_DIGITS) || exponent < SHOWN_DIGITS - 1)
}

impl Clock {
    /// Whether the history has times, and an integer among them needs no conversion.
    pub(crate) fn counts_nanoseconds(&self) -> bool {
        self.has_times && matches!(self.scale, Some(Scale::Numbers(TimeUnit::Nanoseconds, _)))
    }

    /// The time that a role gives, in nanoseconds.
    pub(crate) fn time(&mut self, slots: &Slots<'_>, role: Role, mapping: &Mapping) -> Parsed<Option<u64>> {
        let Some(cell) = slots.cell(role).filter(|cell| !cell.value.is_nil() && cell.value.as_name() != Some(""))
        else {
            return Ok(None);
        };
        // Jepsen's times need no conversion.
        if let (Datum::Int(time @ 0..), Some(Scale::Numbers(TimeUnit::Nanoseconds, _)), None) =
            (&cell.value, self.scale, unit_in_field_name(cell, mapping))
        {
            self.has_times = true;
            return Ok(Some(time.cast_unsigned()));
        }

        if !self.has_precise_exponents && is_precise(&cell.value) == Some(false) {
            let is_instant =
                slots.cell(Role::Start).zip(slots.cell(Role::End)).is_some_and(|(start, end)| start.value == end.value);
            let coarse = || {
                format!(
                    "{} has too few digits to order the operations\nhelp: write the times with all their digits",
                    cell.value
                )
            };
            let rounded = if slots.row.is_text { cell::rounded(&cell.value) } else { None };
            if let Some(problem) = rounded.or(is_instant.then(coarse)) {
                return syntax_error(cell.at, problem);
            }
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
            .and_then(|time| if scale == Scale::TimesOfDay { self.add_day(time) } else { Ok(time) })
            .map(Some)
            .or_else(|problem| syntax_error(cell.at, problem))
    }

    /// Assigns a time of day to the day that puts it closest to the previous time.
    fn add_day(&mut self, time: u64) -> Result<u64, String> {
        // If the log starts soon after midnight, a later line may belong to the day before.
        let previous = self.previous.unwrap_or(if time < 6 * HOUR { DAY + time } else { time });
        let same_day = previous - previous % DAY + time;

        self.previous = match same_day.abs_diff(previous) / HOUR {
            0..12 => Some(same_day),
            12..18 => None,
            _ if same_day < previous => same_day.checked_add(2 * DAY).map(|later| later - DAY),
            _ => same_day.checked_sub(DAY),
        };
        self.previous.ok_or_else(|| {
            "this time of day is so far from the previous one that its day is unclear\nhelp: add the date to all times"
                .to_owned()
        })
    }

    /// The time to live or the lease that a row states.
    pub(crate) fn lifetime(&self, slots: &Slots<'_>, fields: &Fields) -> Option<Lifetime> {
        let is_unlimited = |value: &Datum| {
            is_never(value)
                || numbers::as_integer(value).is_some_and(|length| length <= 0)
                || *value == Datum::Bool(false)
                || matches!(value.as_name(), Some("0s" | "never" | "none"))
        };
        let cell = slots.cell(Role::Ttl).filter(|cell| !is_unlimited(&cell.value))?;
        let value = decimal_point(&cell.value, slots.row.has_decimal_comma);
        Some(self.measure(&value, &fields.all[cell.field].word).unwrap_or(Lifetime::UNKNOWN))
    }

    /// Converts the value of the field `word` to a lifetime. Returns `None` if it is not a time.
    fn measure(&self, value: &Datum, word: &str) -> Option<Lifetime> {
        let scale = self.scale?;
        let (name, unit) = split_unit(word);
        let is_guessed = matches!(scale, Scale::Numbers(_, Basis::Assumed | Basis::Convention));
        let stamp = Stamp::parse(value);
        let own_scale = stamp.and_then(|stamp| Scale::infer(&[stamp], false));
        let point = |time: u64| Lifetime { shortest: time, longest: time, is_absolute: true };

        if name.ends_with("-id") || (name == "lease" && unit.is_none() && stamp.is_some()) {
            return None;
        }
        let names_point = ["-at", "-until", "-end", "-ts", "-deadline"].iter().any(|suffix| name.ends_with(suffix));
        let may_be_point = name.contains("expir") && !name.ends_with("-in") && !name.ends_with("-after");
        match own_scale {
            Some(Scale::TimesOfDay) => return None,
            Some(own @ (Scale::Dates { .. } | Scale::Numbers(_, Basis::UnixTime))) if names_point || may_be_point => {
                return if is_guessed { None } else { own.nanoseconds(value, unit).ok().map(point) };
            }
            _ if names_point => return scale.nanoseconds(value, if is_guessed { None } else { unit }).ok().map(point),
            _ => {}
        }

        let unit =
            unit.or((name == "px").then_some(TimeUnit::Milliseconds)).or((name == "ex").then_some(TimeUnit::Seconds));
        let length = match stamp {
            Some(stamp) => unit.and_then(|unit| in_unit(stamp, unit)),
            None => Some(u64::try_from(value.as_name()?.parse::<jiff::SignedDuration>().ok()?.as_nanos()).ok()?),
        };
        let (shortest, longest) = match (length, scale) {
            // The times were read as nanoseconds, but they could be seconds.
            (Some(length), _) if is_guessed => (length / TimeUnit::Seconds.nanoseconds(), length),
            (Some(length), _) => (length, length),
            (None, _) => {
                // The number is in seconds or in the unit of the times. Go logs nanoseconds.
                let finest = match scale {
                    _ if value.as_int() >= Some(100_000_000) => TimeUnit::Nanoseconds,
                    Scale::Numbers(unit, _) => unit,
                    _ => TimeUnit::Milliseconds,
                };
                (in_unit(stamp?, finest)?, in_unit(stamp?, TimeUnit::Seconds).unwrap_or(u64::MAX))
            }
        };
        Some(Lifetime { shortest, longest, is_absolute: false })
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
            (Some(start), ..) if mapping.has_instants => Ok((start, Some(start))),
            (Some(start), None, Some(duration)) => {
                self.note_steps(start, duration, slots, mapping);
                Ok((start, Some(start.saturating_add(duration))))
            }
            (Some(start), end, _) => Ok((start, end)),
            (None, Some(end), Some(duration)) => {
                self.note_steps(end, duration, slots, mapping);
                Ok((end.saturating_sub(duration), Some(end)))
            }
            (None, ..) => syntax_error(0, "this operation has no start time\nhelp: add the time, or remove the record"),
        }
    }

    fn note_steps(&mut self, time: u64, duration: u64, slots: &Slots<'_>, mapping: &Mapping) {
        let time_unit = if let Some(Scale::Numbers(unit, _)) = self.scale { unit } else { TimeUnit::Seconds };
        let named_unit = slots.cell(Role::Duration).and_then(|cell| unit_in_field_name(cell, mapping));
        refine(&mut self.time_step, time, time_unit);
        refine(&mut self.duration_step, duration, named_unit.or(self.user_unit).unwrap_or(TimeUnit::Milliseconds));
    }

    /// Returns the nanoseconds by which rounding can have moved a time that was computed from a duration.
    pub(crate) fn rounding_error(&self) -> u64 {
        self.time_step.max(self.duration_step).filter(|step| *step > 1).unwrap_or(0)
    }

    fn duration(&self, slots: &Slots<'_>, mapping: &Mapping) -> Parsed<Option<u64>> {
        let Some(cell) = slots.cell(Role::Duration).filter(|cell| !is_never(&cell.value)) else { return Ok(None) };
        if let Some(text) = cell.value.as_name()
            && let Ok(duration) = text.parse::<jiff::SignedDuration>()
            && !matches!(self.scale, Some(Scale::Numbers(_, Basis::Assumed)))
        {
            return Ok(u64::try_from(duration.as_nanos()).ok());
        }

        let unit = match (unit_in_field_name(cell, mapping).or(self.user_unit), self.scale) {
            (Some(_), Some(Scale::Numbers(_, Basis::Assumed))) => {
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
