//! Measures the memory that records and values take, so that readers can enforce a limit.

use super::Record;
use super::datum::{Datum, Text};

impl Record {
    /// The memory that the record takes, including its values.
    pub fn bytes(&self) -> u64 {
        size_of::<Record>() as u64 + self.heap_bytes()
    }

    /// The memory that the values of the record have allocated.
    pub fn heap_bytes(&self) -> u64 {
        (heap_bytes(&self.value) + self.key.as_ref().map_or(0, heap_bytes) + self.remark_bytes()) as u64
    }

    /// The memory that the error and the details have allocated.
    pub(crate) fn remark_bytes(&self) -> usize {
        let boxed = |value: Option<&Datum>| value.map_or(0, |value| size_of::<Datum>() + heap_bytes(value));
        boxed(self.error.as_deref()) + boxed(self.details.as_deref())
    }
}

/// The memory that a value has allocated.
#[inline]
pub(super) fn heap_bytes(value: &Datum) -> usize {
    // Most values are numbers or shared keywords, which should not cost a call.
    match value {
        Datum::Int(_) | Datum::Nil => 0,
        Datum::Keyword(text) => text_bytes(text),
        _ => allocated_bytes(value),
    }
}

/// A text with more owners than its record and the name table is shared, so it is not counted.
fn text_bytes(text: &Text) -> usize {
    if Text::strong_count(text) <= 3 { text.len() + 16 } else { 0 }
}

#[inline(never)]
fn allocated_bytes(value: &Datum) -> usize {
    match value {
        Datum::List(items) | Datum::Set(items) => {
            items.capacity() * size_of::<Datum>() + items.iter().map(heap_bytes).sum::<usize>()
        }
        Datum::Map(entries) => {
            let nested: usize = entries.iter().map(|(key, value)| heap_bytes(key) + heap_bytes(value)).sum();
            entries.capacity() * size_of::<(Datum, Datum)>() + nested
        }
        Datum::Tagged(_, value) => size_of::<Datum>() + heap_bytes(value),
        Datum::Str(text) | Datum::Exact(text) | Datum::Symbol(text) => text_bytes(text),
        _ => 0,
    }
}
