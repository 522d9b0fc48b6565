//! Keys and values of application logs are compared as text: `007` is not `7`, and `1.10` is not
//! `1.1`.
//!
//! A text becomes an integer or a float only if the number prints as the same text again. Two
//! values are then equal exactly when their texts are equal, whether or not the file quoted them.
//! [`settle`] makes the exceptions that depend on the complete history.

use std::collections::{BTreeMap, BTreeSet};

use super::functions::{base, is_read, returns_value};
use super::marks::Mark;
use hearsay_history::event::EventType;
use hearsay_history::recording::Record;
use hearsay_history::recording::datum::Datum;

/// A number by its value: the sign, the digits without leading and trailing zeros, and the power of
/// ten.
type Decimal = (bool, String, i64);

/// Parses a decimal number, with or without an exponent.
fn decimal(text: &str) -> Option<Decimal> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if !unsigned.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, i64::from(exponent.parse::<i32>().ok()?)),
        None => (unsigned, 0),
    };
    let (integer, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    if !integer.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let digits = format!("{integer}{fraction}");
    let trimmed = digits.trim_end_matches('0');
    let exponent = exponent - fraction.len() as i64 + (digits.len() - trimmed.len()) as i64;
    Some(match trimmed.trim_start_matches('0') {
        "" => (false, String::new(), 0),
        digits => (text.starts_with('-'), digits.to_owned(), exponent),
    })
}

/// The value of a text that is a number. The spelling is preserved.
pub(crate) fn number(text: &str) -> Option<Datum> {
    let is_canonical = matches!(text.as_bytes(), [b'0'] | [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..]);
    if is_canonical && let Some(integer) = parse_integer(text.as_bytes()) {
        return Some(Datum::Int(integer));
    }
    decimal(text)?;
    Some(match text.parse::<f64>() {
        Ok(float) if format!("{float:?}") == text => Datum::Float(float),
        _ => Datum::Exact(text.into()),
    })
}

/// Whether the text is a common way to print a missing value.
pub(crate) fn is_nil(text: &str) -> bool {
    matches!(text, "" | "nil" | "null" | "NULL" | "None" | "(nil)" | "<nil>" | "(null)" | "<null>")
        || matches!(text, "undefined" | "<none>" | "Optional.empty" | "N/A" | "NaN" | "\\N" | "-")
}

/// Whether a result may stand for a missing value, although a client could also write it.
pub(crate) fn may_mean_absent(value: &Datum) -> bool {
    const WORDS: [&str; 14] = [
        "nan", "na", "n/a", "nil", "null", "none", "nothing", "undef", "missing", "absent", "empty", "unset",
        "no value", "nullopt",
    ];
    let word = value.as_name().map(|text| text.trim_matches(['<', '>', '(', ')', '#', '_']));
    matches!(value, Datum::Int(-1) | Datum::Bool(false))
        || word.is_some_and(|word| WORDS.iter().any(|known| known.eq_ignore_ascii_case(word)))
}

/// Applies a function to every scalar in a value, including the keys of maps.
fn for_scalars(value: &mut Datum, change: &mut impl FnMut(&mut Datum)) {
    match value {
        Datum::List(items) => {
            for item in items.iter_mut() {
                for_scalars(item, change);
            }
        }
        Datum::Set(items) => {
            for item in items.iter_mut() {
                for_scalars(item, change);
            }
            items.sort();
        }
        Datum::Map(entries) => {
            for (key, value) in entries.iter_mut() {
                for_scalars(key, change);
                for_scalars(value, change);
            }
            entries.sort();
        }
        scalar => change(scalar),
    }
}

/// Makes a quoted number equal to the same number without quotes.
pub(crate) fn unquote(value: &mut Datum) {
    for_scalars(value, &mut |scalar| {
        if let Datum::Str(text) = scalar
            && let Some(number) = number(text)
        {
            *scalar = number;
        }
    });
}

/// Removes the wrapper with which Python prints a byte string, as in `b'k1'`.
pub(crate) fn unwrap_bytes(value: &mut Datum) {
    if let Some(inner) = value.as_name().and_then(|text| text.strip_prefix("b'")?.strip_suffix('\'')) {
        *value = Datum::text(inner);
    }
}

fn is_number(value: &Datum) -> bool {
    matches!(value, Datum::Int(_) | Datum::Float(_) | Datum::Exact(_))
}

/// The integer that a number such as `007` or `7.0` stands for.
pub(crate) fn as_integer(value: &Datum) -> Option<i64> {
    let (is_negative, digits, exponent) = decimal(&Some(value).filter(|value| is_number(value))?.to_string())?;
    let digits: i64 = if digits.is_empty() { 0 } else { digits.parse().ok()? };
    let magnitude = digits.checked_mul(10_i64.checked_pow(u32::try_from(exponent).ok()?)?)?;
    Some(if is_negative { -magnitude } else { magnitude })
}

/// Returns a version as an integer, however it is written, or else unchanged.
pub(crate) fn version(value: &Datum) -> Datum {
    let mut version = value.clone();
    unquote(&mut version);
    to_integer(&mut version);
    version
}

fn to_integer(value: &mut Datum) {
    if !matches!(value, Datum::Int(_))
        && let Some(integer) = as_integer(value)
    {
        *value = Datum::Int(integer);
    }
}

fn is_result(record: &Record) -> bool {
    record.kind == EventType::Ok && returns_value(&record.f)
}

/// Adjusts the numbers of a complete history to its functions, and returns warnings.
///
/// `has_result_field` says that results and arguments come from different fields.
pub(crate) fn settle(records: &mut [Record], has_result_field: bool) -> Vec<String> {
    let mut names: BTreeSet<&str> = BTreeSet::new();
    let mut reads_lists = false;
    let mut has_other_numbers = false;
    for record in records.iter() {
        if !matches!(&*record.f, "read" | "write" | "get" | "put") {
            names.insert(base(&record.f));
        }
        reads_lists |= record.value.items().is_some() && is_result(record);
        let data = [Some(&record.value), record.key.as_ref(), Mark::Expected.on(record)];
        has_other_numbers |= data.iter().any(|value| matches!(value, Some(Datum::Float(_) | Datum::Exact(_))));
    }
    if names.is_empty() && !has_other_numbers {
        return Vec::new();
    }

    let has = |functions: &[&str]| functions.iter().any(|f| names.contains(f));

    let concatenates = has(&["append"]) && !reads_lists && records.iter().any(|record| is_read(&record.f));
    let calculates =
        has(&["inc", "incr", "increment", "dec", "decr", "decrement", "transfer", "extract-min", "extract-max"])
            || has(&["delete-min", "delete-max"])
            || (has(&["add"]) && !reads_lists && records.iter().any(is_result));
    if concatenates {
        for record in records.iter_mut() {
            if is_number(&record.value) {
                record.value = Datum::text(&record.value.to_string());
            } else if record.value.is_nil() && is_result(record) {
                record.value = Datum::text("");
            }
        }
    } else if calculates {
        for record in records.iter_mut() {
            for_scalars(&mut record.value, &mut to_integer);
        }
    } else {
        let is_in_result_field = |record: &Record| has_result_field && is_result(record);
        let column = |results: bool| records.iter().filter(move |record| is_in_result_field(record) == results);
        if [false, true].into_iter().all(|results| is_uniform(column(results).map(|record| &record.value))) {
            for record in records.iter_mut() {
                to_integer(&mut record.value);
                if let Some(expected) = Mark::Expected.on(record).and_then(as_integer) {
                    Mark::Expected.set(record, Datum::Int(expected));
                }
            }
        }
    }
    let keys = two_spellings(records, "key", |record| record.key.as_ref());
    keys.into_iter().chain(two_spellings(records, "value", |record| Some(&record.value))).collect()
}

/// Whether a column has only integers, all written as `7` or all written as `7.0`.
///
/// Data frame libraries write an integer column that has empty cells in the second way.
fn is_uniform<'r>(column: impl Iterator<Item = &'r Datum>) -> bool {
    let mut as_floats = None;
    column.filter(|value| is_number(value)).all(|value| match value {
        Datum::Int(_) => !*as_floats.get_or_insert(false),
        Datum::Float(float) => float.fract() == 0.0 && float.is_sign_positive() && *as_floats.get_or_insert(true),
        _ => false,
    })
}

/// A warning about the first number that the history spells in two ways.
fn two_spellings(records: &[Record], role: &str, get: fn(&Record) -> Option<&Datum>) -> Option<String> {
    let numbers =
        || records.iter().filter_map(|record| Some((record.line, get(record).filter(|value| is_number(value))?)));
    let mut unusual: BTreeMap<Decimal, (u32, &Datum)> = BTreeMap::new();
    for (line, value) in numbers().filter(|(_, value)| !matches!(value, Datum::Int(_))) {
        if let Some(number) = decimal(&value.to_string()) {
            unusual.entry(number).or_insert((line, value));
        }
    }
    if unusual.is_empty() {
        return None;
    }
    numbers().find_map(|(line, value)| {
        let (other_line, other) = unusual.get(&decimal(&value.to_string())?).filter(|(_, other)| *other != value)?;
        Some(format!(
            "warning: the {role}s {value} (line {line}) and {other} (line {other_line}) are the same number in two \
             spellings. They are compared as text, so they count as different {role}s."
        ))
    })
}

/// Parses a decimal integer that fits in 64 bits.
#[inline]
pub(crate) fn parse_integer(token: &[u8]) -> Option<i64> {
    let (negative, digits) = match token {
        [b'-', digits @ ..] => (true, digits),
        [b'+', digits @ ..] => (false, digits),
        digits => (false, digits),
    };
    if digits.is_empty() {
        return None;
    }
    let mut number = 0_i64;
    for byte in digits {
        let digit = i64::from(byte.wrapping_sub(b'0'));
        if digit > 9 {
            return None;
        }
        // Accumulate negatively, because `i64::MIN` has no positive counterpart.
        number = number.checked_mul(10)?.checked_sub(digit)?;
    }
    if negative { Some(number) } else { number.checked_neg() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_keeps_its_spelling() {
        for text in ["7", "007", "+7", "-0", "7.0", "1.1", "1.10", "1e3", "12345e678", "99999999999999999999"] {
            assert_eq!(number(text).map(|value| value.to_string()).as_deref(), Some(text));
        }
        assert_eq!(["1.2.3", "e5", "1e", "-", "7 ", "inf"].map(number), [const { None }; 6]);
    }

    #[test]
    fn arithmetic_ignores_the_spelling() {
        let integers = ["007", "+7", "7.0", "0.7e1", "-70e-1", "7.5", "1e30"].map(|text| as_integer(&number(text)?));
        assert_eq!(integers, [Some(7), Some(7), Some(7), Some(7), Some(-7), None, None]);
    }
}
