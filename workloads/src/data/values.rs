//! Builds the arguments of operations.

use hearsay_checkers::record::Datum;
use serde_json::Value;

use crate::register::key_number;
use crate::{Action, Call};

/// Returns the value of a planned write.
pub(super) fn written(action: &Action) -> Option<u64> {
    match action {
        Action::Write { value, .. } => Some(*value),
        _ => None,
    }
}

pub(super) fn call(name: &str, key: &str, value: Value) -> Action {
    Call::action(name, key, value)
}

/// Converts the argument of a call, which consists of lists, strings, integers and null.
pub(super) fn argument(value: &Value) -> Datum {
    match value {
        Value::Array(items) => list(items.iter().map(argument)),
        Value::String(text) => Datum::text(text),
        other => other.as_i64().map_or(Datum::Nil, Datum::Int),
    }
}

pub(super) fn list(items: impl IntoIterator<Item = Datum>) -> Datum {
    Datum::List(items.into_iter().collect())
}

/// Returns up to `count` keys that follow `key`, wrapping around within its generation of keys.
pub fn neighbours(key: &str, keys: u32, count: u64) -> impl Iterator<Item = String> {
    let number = key_number(key);
    let generation = number / u64::from(keys);
    let position = number % u64::from(keys);
    let count = count.min(u64::from(keys) - 1);
    (1..=count).map(move |step| format!("k{}", generation * u64::from(keys) + (position + step) % u64::from(keys)))
}

pub(super) fn number(value: u64) -> Datum {
    Datum::Int(i64::try_from(value).unwrap_or(i64::MAX))
}

/// Scrambles a number with SplitMix64's finalizer, so that consecutive inputs give unrelated
/// results.
pub fn scramble(number: u64) -> u64 {
    let number = (number ^ number >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ number >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ number >> 31
}
