//! Converts the times of a file to nanoseconds.
//!
//! A time is a number, a time of day, or a date whose year, month and day are unambiguous.
//!
//! The unit of numbers comes from the first source that
//! applies: the user, the field name (`start_ms`), the magnitude of a Unix time, decimals
//! (seconds), and finally Jepsen's convention (nanoseconds). Names of time zones and times before
//! 1970 are not supported.

use std::fmt;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

use hearsay_history::recording::datum::Datum;

const BILLION: u64 = 1_000_000_000;
/// Unix seconds from 2010 to 2039. A wider range would take more monotonic clocks for Unix times.
const UNIX_SECONDS: std::ops::Range<u64> = 1_262_304_000..2_208_988_800;
/// The longest span of a sample of Unix times, in seconds. Nanoseconds from the start of a test
/// vary much more.
const UNIX_SPAN_SECONDS_MAX: u64 = 100 * 86_400;
/// Decimals from this size on are not seconds, but nanoseconds that a tool wrote as floating-point
/// numbers.
const SECONDS_MAX: u64 = 100_000_000_000;
/// The number of words in `Mon, 6 May 2024 7:08:09 AM GMT`.
const DATE_WORDS_MAX: usize = 7;
const MONTHS: &str = "january february march april may june july august september october november december";
const WEEKDAYS: &str = "monday tuesday wednesday thursday friday saturday sunday";

/// The unit of numeric times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeUnit {
    /// `s`.
    Seconds,
    /// `ms`.
    Milliseconds,
    /// `us`.
    Microseconds,
    /// `ns`.
    Nanoseconds,
}

impl TimeUnit {
    pub(crate) const ALL: [TimeUnit; 4] =
        [TimeUnit::Seconds, TimeUnit::Milliseconds, TimeUnit::Microseconds, TimeUnit::Nanoseconds];

    /// The unit with this symbol: `s`, `ms`, `us` or `ns`.
    pub fn find(symbol: &str) -> Option<TimeUnit> {
        ["s", "ms", "us", "ns"].iter().position(|known| *known == symbol).map(|position| TimeUnit::ALL[position])
    }

    pub(crate) fn nanoseconds(self) -> u64 {
        [BILLION, 1_000_000, 1_000, 1][self as usize]
    }
}

impl fmt::Display for TimeUnit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(["seconds", "milliseconds", "microseconds", "nanoseconds"][*self as usize])
    }
}

/// A time as the file wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stamp {
    Number {
        integer: u64,
        billionths: u64,
        is_decimal: bool,
    },
    Date {
        nanoseconds: u64,
        has_zone: bool,
    },
    TimeOfDay {
        nanoseconds: u64,
    },
    /// A date with several meanings, and a clause that says why. Using it is an error.
    Ambiguous(&'static str),
}

impl Stamp {
    pub(crate) fn is_clear(&self) -> bool {
        !matches!(self, Stamp::Ambiguous(_))
    }

    pub(crate) fn parse(value: &Datum) -> Option<Stamp> {
        match value.untagged() {
            Datum::Int(time) => {
                Some(Stamp::Number { integer: u64::try_from(*time).ok()?, billionths: 0, is_decimal: false })
            }
            Datum::Float(time) => of_float(*time),
            Datum::Exact(text) => of_number(text.trim_end_matches(['N', 'M'])),
            Datum::Str(text) | Datum::Symbol(text) => {
                let text = text.trim();
                of_number(text)
                    .or_else(|| of_date(text))
                    .or_else(|| of_time_of_day(text))
                    .or_else(|| of_other_date(text))
            }
            _ => None,
        }
    }
}

/// Why a unit was chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Basis {
    User,
    FieldName,
    UnixTime,
    /// A field of durations has a unit, and agrees with the times.
    Durations,
    Decimals,
    /// Jepsen defines its `time` field as nanoseconds.
    Convention,
    /// Nothing in the file reveals the unit.
    Assumed,
}

/// How the times of one history are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scale {
    Numbers(TimeUnit, Basis),
    Dates { has_zone: bool },
    TimesOfDay,
}

impl Scale {
    /// Chooses the scale from a sample of times. `is_jepsen` says that the field is Jepsen's
    /// `time`.
    pub(crate) fn infer(sample: &[Stamp], is_jepsen: bool) -> Option<Scale> {
        if let Stamp::Date { has_zone, .. } = sample.first()? {
            return Some(Scale::Dates { has_zone: *has_zone });
        }
        if let Stamp::TimeOfDay { .. } = sample.first()? {
            return Some(Scale::TimesOfDay);
        }

        let numbers = || {
            sample.iter().filter_map(|stamp| match stamp {
                Stamp::Number { integer, is_decimal, .. } => Some((*integer, *is_decimal)),
                Stamp::Date { .. } | Stamp::TimeOfDay { .. } | Stamp::Ambiguous(_) => None,
            })
        };
        let (least, _) = numbers().min()?;
        let (greatest, _) = numbers().max()?;
        let has_decimals = numbers().any(|(_, is_decimal)| is_decimal);

        let is_unix = |unit: &TimeUnit| {
            let per_second = BILLION / unit.nanoseconds();
            // The first operations of a Jepsen test can be 1.7 billion nanoseconds after its start.
            let is_ambiguous = is_jepsen && *unit == TimeUnit::Seconds && !has_decimals;
            UNIX_SECONDS.contains(&(least / per_second))
                && (greatest - least) / per_second <= UNIX_SPAN_SECONDS_MAX
                && !is_ambiguous
        };
        Some(match TimeUnit::ALL.into_iter().find(is_unix) {
            Some(unit) => Scale::Numbers(unit, Basis::UnixTime),
            None if has_decimals && greatest < SECONDS_MAX => Scale::Numbers(TimeUnit::Seconds, Basis::Decimals),
            None => Scale::Numbers(TimeUnit::Nanoseconds, if is_jepsen { Basis::Convention } else { Basis::Assumed }),
        })
    }

    /// Converts a time to nanoseconds. `unit` is the unit in the field's name. An error is a
    /// message with its help.
    pub(crate) fn nanoseconds(self, value: &Datum, unit: Option<TimeUnit>) -> Result<u64, String> {
        let Some(stamp) = Stamp::parse(value) else {
            return Err(format!(
                "{value} is not a time\nhelp: write a number that is not negative, or a date such as 2024-05-06T07:08:09.123Z"
            ));
        };
        let mixed = |problem: &str| format!("{value} {problem}\nhelp: write all times in the same form");
        match (self, stamp) {
            (_, Stamp::Ambiguous(doubt)) => {
                Err(format!("{value} is ambiguous: {doubt}\nhelp: write dates like 2024-05-06T07:08:09.123Z"))
            }
            (Scale::TimesOfDay, Stamp::TimeOfDay { nanoseconds }) => Ok(nanoseconds),
            (Scale::TimesOfDay, _) => Err(mixed("is not a time of day, but earlier times are")),
            (Scale::Numbers(_, Basis::User), Stamp::TimeOfDay { .. }) => {
                Err(format!("{value} is a time of day, which has no unit\nhelp: remove --time-unit"))
            }
            (_, Stamp::TimeOfDay { .. }) => Err(mixed("is a time of day, but earlier times are not")),
            (Scale::Dates { has_zone: expected }, Stamp::Date { nanoseconds, has_zone }) if has_zone == expected => {
                Ok(nanoseconds)
            }
            (Scale::Dates { .. }, Stamp::Date { .. }) => Err(mixed("and an earlier date do not both have a time zone")),
            (Scale::Dates { .. }, Stamp::Number { .. }) => Err(mixed("is a number, but earlier times are dates")),
            (Scale::Numbers(_, Basis::User), Stamp::Date { .. }) => {
                Err(format!("{value} is a date, which has no unit\nhelp: remove --time-unit"))
            }
            (Scale::Numbers(..), Stamp::Date { .. }) => Err(mixed("is a date, but earlier times are numbers")),
            (Scale::Numbers(_, Basis::Convention | Basis::Assumed), Stamp::Number { integer, billionths: 1.., .. })
                if integer < SECONDS_MAX && unit.is_none() =>
            {
                Err(format!(
                    "{value} has decimals, but earlier times are integers and were read as nanoseconds\nhelp: give the unit \
                     with --time-unit"
                ))
            }
            (Scale::Numbers(default, basis), stamp) => {
                let unit = match unit {
                    Some(unit) if basis != Basis::User => unit,
                    _ => default,
                };
                in_unit(stamp, unit).ok_or_else(|| {
                    format!("{value} is too large for a time in {unit}\nhelp: give the right unit with --time-unit")
                })
            }
        }
    }
}

/// A number of the given unit in nanoseconds. Returns `None` for a date and on overflow.
pub(crate) fn in_unit(stamp: Stamp, unit: TimeUnit) -> Option<u64> {
    let Stamp::Number { integer, billionths, .. } = stamp else { return None };
    integer.checked_mul(unit.nanoseconds())?.checked_add(billionths * unit.nanoseconds() / BILLION)
}

impl fmt::Display for Scale {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Scale::TimesOfDay => f.write_str("times of day, which may pass midnight"),
            Scale::Dates { has_zone: true } => f.write_str("dates"),
            Scale::Dates { has_zone: false } => f.write_str("dates without a time zone, all read as UTC"),
            Scale::Numbers(unit, Basis::User) => write!(f, "{unit} (from --time-unit)"),
            Scale::Numbers(unit, Basis::FieldName) => write!(f, "{unit} (from the field name)"),
            Scale::Numbers(unit, Basis::UnixTime) => write!(f, "Unix {unit} (detected; --time-unit overrides this)"),
            Scale::Numbers(unit, Basis::Durations) => write!(f, "{unit} (from the durations)"),
            Scale::Numbers(unit, Basis::Convention) => write!(f, "{unit}"),
            Scale::Numbers(unit, Basis::Decimals | Basis::Assumed) => {
                write!(f, "{unit} (assumed; --time-unit overrides this)")
            }
        }
    }
}

/// The date of a Unix time, to the second.
pub(crate) fn date(nanoseconds: u64) -> Option<String> {
    let seconds = i64::try_from(nanoseconds / BILLION).ok()?;
    Timestamp::from_second(seconds).ok().map(|date| date.to_string())
}

/// Parses the digits directly, because a Unix time with nanoseconds has more digits than a float
/// holds.
fn of_number(text: &str) -> Option<Stamp> {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    match text.split_once('.') {
        None if is_digits(text) => {
            Some(Stamp::Number { integer: text.parse().ok()?, billionths: 0, is_decimal: false })
        }
        Some((integer, decimals)) if is_digits(integer) && is_digits(decimals) => Some(Stamp::Number {
            integer: integer.parse().ok()?,
            billionths: format!("{decimals:0<9.9}").parse().ok()?,
            is_decimal: true,
        }),
        _ if text.starts_with(|first: char| first.is_ascii_digit()) => of_float(text.parse().ok()?),
        _ => None,
    }
}

fn of_float(time: f64) -> Option<Stamp> {
    if !(0.0..1.8e19).contains(&time) {
        return None;
    }
    // `abs` turns -0 into 0.
    let digits = time.abs().to_string();
    of_number(&if digits.contains('.') { digits } else { digits + ".0" })
}

/// Parses `9:15:00`, with optional decimals and an optional `AM`, `PM` or `Z`.
fn of_time_of_day(text: &str) -> Option<Stamp> {
    let digits = text.trim_end_matches(char::is_alphabetic);
    let mut parts = digits.trim_end().splitn(3, ':');
    let hours: u64 = parts.next()?.parse().ok()?;
    let minutes: u64 = parts.next()?.parse().ok()?;
    let seconds = in_unit(of_number(&parts.next()?.replace(',', "."))?, TimeUnit::Seconds)?;

    let hours = match (text[digits.len()..].to_ascii_lowercase().as_str(), hours) {
        ("" | "z" | "utc", 0..24) => hours,
        ("am", 1..=12) => hours % 12,
        ("pm", 1..=12) => hours % 12 + 12,
        _ => return None,
    };
    (minutes < 60 && seconds < 60 * BILLION)
        .then(|| Stamp::TimeOfDay { nanoseconds: (hours * 60 + minutes) * 60 * BILLION + seconds })
}

fn of_date(text: &str) -> Option<Stamp> {
    let nanoseconds = |time: Timestamp| u64::try_from(time.as_nanosecond()).ok();
    // Go prints `2024-05-06 07:08:09.1 +0200 CEST m=+0.1`. The words after the offset add nothing.
    let text = match text.match_indices(' ').nth(2) {
        Some((end, _)) if text[..end].contains(" +") || text[..end].contains(" -") => &text[..end],
        _ => text,
    };
    if let Ok(time) = text.parse::<Timestamp>() {
        return Some(Stamp::Date { nanoseconds: nanoseconds(time)?, has_zone: true });
    }
    // `2024-05-06 07:08:09 +0200`, as some tools write it.
    if let Some((time, offset)) = text.rsplit_once(' ')
        && (offset.starts_with(['+', '-']) || offset == "Z" || offset == "UTC")
    {
        let offset = if offset == "UTC" { "Z" } else { offset };
        return Some(Stamp::Date {
            nanoseconds: nanoseconds(format!("{time}{offset}").parse().ok()?)?,
            has_zone: true,
        });
    }
    let time: DateTime = text.parse().ok()?;
    // A day alone is not precise enough to order operations.
    if text.len() <= "2024-05-06".len() {
        return None;
    }
    Some(Stamp::Date {
        nanoseconds: nanoseconds(time.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp())?,
        has_zone: false,
    })
}

/// Parses a date that is not in ISO 8601, such as `2024/05/06 07:08:09` or `Mon, 6 May 2024 07:08:09
/// GMT`.
fn of_other_date(text: &str) -> Option<Stamp> {
    let start = text.match_indices(':').find_map(|(colon, _)| {
        let start = text[..colon].trim_end_matches(|letter: char| letter.is_ascii_digit()).len();
        matches!(colon - start, 1 | 2).then_some(start)
    })?;
    let (day, rest) = text.split_at(start);
    let suffix = rest.trim_start_matches(|letter: char| letter.is_ascii_digit() || ":.,".contains(letter));
    let mut clock = rest[..rest.len() - suffix.len()].to_owned();
    let parts = day.trim_end_matches('T').split([' ', ',', '/', '.', '-', ':', '_']);
    let mut parts: Vec<&str> = parts.filter(|part| !part.is_empty() && position_in(WEEKDAYS, part).is_none()).collect();

    let mut zone = "";
    for word in suffix.split_whitespace() {
        match word.trim_start_matches("GMT").trim_start_matches("UTC") {
            "AM" | "PM" | "am" | "pm" => clock += word,
            year if parts.len() == 2 && year.len() == 4 && year.starts_with(['1', '2']) => parts.push(year),
            // The name of a zone adds nothing to its offset.
            _ if zone.starts_with(['+', '-']) => {}
            "" | "Z" => zone = "Z",
            offset if offset.starts_with(['+', '-']) => zone = offset,
            _ => return None,
        }
    }

    let Stamp::TimeOfDay { nanoseconds: time } = of_time_of_day(&clock)? else { return None };
    let [year, month, day] = match year_month_day(&parts)? {
        Ok(date) => date,
        Err(doubt) => return Some(Stamp::Ambiguous(doubt)),
    };
    let minutes = time / BILLION / 60;
    let seconds = time / BILLION % 60;
    let decimals = time % BILLION;
    let hours = minutes / 60;
    let minutes = minutes % 60;
    of_date(&format!("{year}-{month:02}-{day:02}T{hours:02}:{minutes:02}:{seconds:02}.{decimals:09}{zone}"))
}

/// Orders the parts of a date. An error is a clause that says why they are ambiguous.
fn year_month_day(parts: &[&str]) -> Option<Result<[usize; 3], &'static str>> {
    let month = parts.iter().find_map(|part| position_in(MONTHS, part)).map(|position| position + 1);
    let numbers = parts.iter().filter(|part| position_in(MONTHS, part).is_none()).map(|part| part.parse().ok());
    let numbers: Vec<usize> = numbers.collect::<Option<_>>()?;

    Some(match (month, numbers.as_slice()) {
        (Some(month), &[year @ 1000..=9999, day] | &[day, year @ 1000..=9999])
        | (None, &[year @ 1000..=9999, month, day]) => Ok([year, month, day]),
        (None, &[a, b, year @ 1000..=9999]) if a == b || a.max(b) > 12 => Ok([year, a.min(b), a.max(b)]),
        (None, [_, _, 1000..=9999]) => Err("either the day or the month could come first"),
        (None, [_, _, _]) | (Some(_), [_] | [_, _]) => Err("it has no four-digit year"),
        _ => return None,
    })
}

/// Finds a name by at least its first three letters.
fn position_in(names: &str, word: &str) -> Option<usize> {
    let matches = |name: &str| name.get(..word.len().max(3)).is_some_and(|start| start.eq_ignore_ascii_case(word));
    names.split(' ').position(matches)
}

/// Returns the number of leading words that form a time of day or an unambiguous date.
pub(crate) fn leading_words(words: &[&str]) -> Option<usize> {
    let words = &words[..words.len().min(DATE_WORDS_MAX)];
    let clock = words.iter().position(|word| word.contains(':'))?;
    let readings = (clock + 1..=words.len()).filter_map(|count| {
        let text = words[..count].join(" ");
        Some((count, Stamp::parse(&Datum::text(&text)).filter(Stamp::is_clear)?))
    });

    // A word that does not change the time belongs to the message.
    readings.reduce(|shorter, longer| if shorter.1 == longer.1 { shorter } else { longer }).map(|(count, _)| count)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn convert(values: &[Datum], is_jepsen: bool) -> Result<Vec<u64>, String> {
        let sample: Vec<Stamp> = values.iter().filter_map(Stamp::parse).collect();
        let scale = Scale::infer(&sample, is_jepsen).unwrap_or(Scale::Numbers(TimeUnit::Nanoseconds, Basis::Assumed));
        values.iter().map(|value| scale.nanoseconds(value, None)).collect()
    }

    #[test]
    fn every_form_of_a_time_becomes_nanoseconds() {
        let text = Datum::text;
        let unix = 1_715_000_000 * BILLION;
        for (values, expected) in [
            (vec![Datum::Int(5), Datum::Exact("12345678901234567890N".into())], vec![5, 12_345_678_901_234_567_890]),
            (vec![Datum::Int(12), Datum::Float(12.301)], vec![12 * BILLION, 12_301_000_000]),
            (vec![text("1715000000.123456789")], vec![unix + 123_456_789]),
            (vec![Datum::Int(1_715_000_000)], vec![unix]),
            (vec![Datum::Int(1_715_000_000_001)], vec![unix + 1_000_000]),
            (vec![Datum::Float(1_715_000_000_001.5)], vec![unix + 1_500_000]),
            (vec![Datum::Int(1_715_000_000_000_001)], vec![unix + 1_000]),
            (vec![text("1970-01-01T00:00:01.5Z"), text("1970-01-01 01:00:02+01:00")], vec![1_500_000_000, 2 * BILLION]),
            (
                vec![text("1970-01-01 00:00:03 +0000"), text("1970-01-01T00:00:04,25Z")],
                vec![3 * BILLION, 4_250_000_000],
            ),
            (vec![text("1970-01-01 01:00:05 +0100 CET m=+0.5")], vec![5 * BILLION]),
            (vec![text("1970-01-01 00:00:03,123")], vec![3_123_000_000]),
        ] {
            assert_eq!(convert(&values, false), Ok(expected), "{values:?}");
        }
    }

    #[test]
    fn nanoseconds_of_a_jepsen_test_are_not_unix_seconds() {
        assert_eq!(convert(&[Datum::Int(1_715_000_000)], true), Ok(vec![1_715_000_000]));
    }

    #[test]
    fn mixed_forms_and_other_text_are_refused() {
        let text = Datum::text;
        for mixed in [
            [text("1970-01-01T00:00:01Z"), text("1970-01-01T00:00:01")],
            [text("1970-01-01T00:00:01Z"), Datum::Int(7)],
            [Datum::Int(7), text("1970-01-01T00:00:01Z")],
        ] {
            assert!(convert(&mixed, false).unwrap_err().contains("write all times in the same form"), "{mixed:?}");
        }
        for other in [text("soon"), text("2024-05-06"), Datum::Int(-1), Datum::Float(f64::NAN), text("-1.5"), text("")]
        {
            assert!(convert(std::slice::from_ref(&other), false).unwrap_err().contains("is not a time"), "{other}");
        }
    }
}
