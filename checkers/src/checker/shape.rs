//! The shapes that an argument or a result can be required to have.

use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;

/// Words with which systems confirm a change. They are compared without regard to case.
const CONFIRMATIONS: [&str; 14] = [
    "ok",
    "+ok",
    "ack",
    "done",
    "success",
    "stored",
    "written",
    "created",
    "updated",
    "inserted",
    "added",
    "queued",
    "deleted",
    "committed",
];

/// A requirement on a value.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Shape {
    /// Any value.
    Any,
    /// No information: nil, an empty string, or a collection that contains only nil.
    Nothing,
    /// Any value except nil.
    Value,
    /// A result that only confirms the operation; see [`is_acknowledgement`].
    Acknowledgement,
    /// A list, a set or nil.
    Collection,
    /// A shape that one model defines: a noun phrase for messages, and the test.
    Custom(&'static str, fn(&Datum, &RecordedOperation<'_>) -> bool),
}

impl Shape {
    /// Whether `value`, the argument or the result of `operation`, has this shape.
    pub(crate) fn accepts(self, value: &Datum, operation: &RecordedOperation<'_>) -> bool {
        match self {
            Shape::Any => true,
            Shape::Nothing => is_blank(value),
            Shape::Value => !value.is_nil(),
            Shape::Acknowledgement => is_acknowledgement(value, operation),
            Shape::Collection => value.is_nil() || value.items().is_some(),
            Shape::Custom(_, accepts) => accepts(value, operation),
        }
    }

    /// A noun phrase that completes "the model expects".
    pub(crate) fn description(self) -> &'static str {
        match self {
            Shape::Any => "any value",
            Shape::Nothing => "no argument",
            Shape::Value => "a value",
            Shape::Acknowledgement => "only an acknowledgment or a copy of the argument",
            Shape::Collection => "a list or a set",
            Shape::Custom(description, _) => description,
        }
    }
}

/// Whether a result only confirms the operation: it repeats the argument, is blank, or is a word
/// such as `OK`.
pub(crate) fn is_acknowledgement(result: &Datum, operation: &RecordedOperation<'_>) -> bool {
    let confirms = |word: &str| CONFIRMATIONS.iter().any(|known| word.eq_ignore_ascii_case(known));
    result == operation.argument()
        || is_blank(result)
        || *result == Datum::Bool(true)
        || result.as_name().is_some_and(confirms)
}

/// Whether a value is a list, a set or a map.
pub(crate) fn is_composite(value: &Datum) -> bool {
    matches!(value.untagged(), Datum::List(_) | Datum::Set(_) | Datum::Map(_))
}

fn is_blank(value: &Datum) -> bool {
    match value.untagged() {
        Datum::Nil => true,
        Datum::Str(text) => text.is_empty(),
        Datum::List(items) | Datum::Set(items) => items.iter().all(Datum::is_nil),
        Datum::Map(entries) => entries.iter().all(|(_, value)| value.is_nil()),
        _ => false,
    }
}
