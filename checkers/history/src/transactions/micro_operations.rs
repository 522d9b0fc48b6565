//! Recognizes the reads, writes and appends inside the value of a recorded transaction.
//!
//! These are called *micro-operations*. Each is a list `[function key value]`, such as `[:append 5
//! 1]`, or a map with the fields `f`, `key` and `value`.

use crate::recording::datum::Datum;

/// Returns the items of a list, or an empty slice if the value is not a list.
pub fn list_items(value: &Datum) -> &[Datum] {
    value.untagged().as_list().unwrap_or_default()
}

/// Whether a value is a list that contains a micro-operation, in any form that is understood here.
#[inline]
pub fn has_micro_operations(value: &Datum) -> bool {
    list_items(value).iter().any(|micro| parse_micro_operation(micro).is_some())
}

/// The kind of a micro-operation.
#[derive(Clone, Copy)]
pub enum Function {
    /// Appends an element to a list.
    Append,
    /// Writes a register.
    Write,
    /// Reads a list or a register.
    Read,
}

/// The function names, which may be written in any letter case.
const FUNCTIONS: [(&str, Function); 5] = [
    ("append", Function::Append),
    ("r", Function::Read),
    ("w", Function::Write),
    ("read", Function::Read),
    ("write", Function::Write),
];

/// Returns the function, key and value of a micro-operation, or `None` if the datum is not one.
#[inline]
pub fn parse_micro_operation(micro: &Datum) -> Option<(Function, &Datum, &Datum)> {
    let (f, key, value) = match micro.untagged() {
        Datum::List(items) => match items.as_slice() {
            [f, key, value] => (f, key, value),
            _ => return None,
        },
        map @ Datum::Map(_) => (map.get("f")?, map.get("key")?, map.get("value").unwrap_or(&Datum::Nil)),
        _ => return None,
    };
    let name = f.as_name()?;
    let function = match name {
        "append" => Function::Append,
        "r" => Function::Read,
        "w" => Function::Write,
        _ => FUNCTIONS.iter().find(|(known, _)| name.eq_ignore_ascii_case(known))?.1,
    };
    Some((function, key, value))
}
