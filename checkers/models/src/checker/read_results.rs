//! Determines whether reads return single values or collections of the written values.
//!
//! If `:write 425` is followed by `:read #{425 430}`, the object is a set, a log or a list. If the
//! written values are collections themselves (`:write [1 2]`, `:read [1 2]`), it is a register. All
//! reads are examined, except those that return nil or an empty collection.

use std::collections::BTreeSet;

use hearsay_history::History;
use hearsay_history::columns::EventView;
use hearsay_history::event::EventType;
use hearsay_history::recording::datum::Datum;

/// Whether the function is a read.
pub fn is_read(f: &str) -> bool {
    matches!(f, "read" | "r" | "get") || is_final_read(f)
}

/// Whether the function is a read that a test makes after the system has recovered.
pub fn is_final_read(f: &str) -> bool {
    matches!(f, "final-read" | "final_read" | "read-final" | "strong-read")
}

/// Whether the function writes a single value.
pub(crate) fn is_write(f: &str) -> bool {
    matches!(f, "write" | "w" | "put" | "append" | "insert")
}

/// Returns the results of successful reads, except nil and empty collections.
pub(crate) fn results<'h>(history: &'h History<'h>) -> impl Iterator<Item = &'h Datum> {
    let ok_read = |record: &EventView<'_>| record.kind() == EventType::Ok && is_read(record.f());
    let is_empty = |value: &Datum| value.is_nil() || value.items().is_some_and(<[Datum]>::is_empty);
    history.client_events().filter(ok_read).map(|record| record.value()).filter(move |value| !is_empty(value))
}

/// Whether any read returned a collection, even an empty one.
pub fn any_collection(history: &History<'_>) -> bool {
    let ok_read = |record: &EventView<'_>| record.kind() == EventType::Ok && is_read(record.f());
    history.client_events().filter(ok_read).any(|record| record.value().items().is_some())
}

/// Whether clients write single values, and reads return collections of them.
pub fn collects_writes(history: &History<'_>) -> bool {
    // For most register histories, the first read decides this.
    if results(history).next().is_none() || results(history).any(|value| value.items().is_none()) {
        return false;
    }
    let of_kind = |kind| -> BTreeSet<&Datum> {
        let written = history.client_events().filter(|record| is_write(record.f()) && record.kind() == kind);
        written.map(|record| record.value()).filter(|value| !value.is_nil()).collect()
    };
    // A file may omit the invocations.
    let written = Some(of_kind(EventType::Invoke)).filter(|written| !written.is_empty());
    let written = written.unwrap_or_else(|| of_kind(EventType::Ok));
    if written.is_empty() {
        return false;
    }
    if written.iter().all(|value| value.items().is_none()) {
        return true;
    }
    let mut as_values = 0_u64;
    let mut as_elements = 0_u64;
    for value in results(history) {
        as_values += u64::from(written.contains(value));
        as_elements += u64::from(value.items().unwrap_or_default().iter().any(|item| written.contains(item)));
    }
    as_elements > as_values
}
