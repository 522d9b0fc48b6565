//! The shapes that an argument or a result can be required to have.

use hearsay_history::ignorable::{is_acknowledgement, is_blank};
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;

/// A requirement on a value.
#[derive(Clone, Copy, Debug)]
pub enum Shape {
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
    Custom(&'static str, fn(&Datum, &PairedOperation<'_>) -> bool),
}

impl Shape {
    /// Whether `value`, the argument or the result of `operation`, has this shape.
    pub(crate) fn accepts(self, value: &Datum, operation: &PairedOperation<'_>) -> bool {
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

/// Whether a value is a list, a set or a map.
pub fn is_composite(value: &Datum) -> bool {
    matches!(value.untagged(), Datum::List(_) | Datum::Set(_) | Datum::Map(_))
}
