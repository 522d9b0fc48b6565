//! Detects requests for several keys or elements at once, which the models would take for one.

use std::collections::BTreeSet;

use super::absence::observed;
use super::edits::Edits;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;

pub(super) fn doubt<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let has_list = |it: &RecordedOperation<'_>| {
        it.key().and_then(Datum::items).is_some() || (it.f() == "add" && it.argument().items().is_some())
    };
    if !operations.iter().any(has_list) {
        return;
    }

    let keys: BTreeSet<&Datum> = operations.iter().filter_map(RecordedOperation::key).collect();
    let elements: BTreeSet<&Datum> = operations.iter().filter_map(|it| observed(it)?.items()).flatten().collect();
    let has_part = |list: &Datum, all: &BTreeSet<&Datum>| {
        list.items().is_some_and(|parts| parts.iter().any(|it| all.contains(it)))
    };
    let is_batch = |it: &&RecordedOperation<'_>| {
        it.key().is_some_and(|key| has_part(key, &keys))
            || (it.f() == "add" && !elements.contains(it.argument()) && has_part(it.argument(), &elements))
    };

    if let Some(batch) = operations.iter().find(is_batch) {
        let line = batch.invocation.line;
        edits.changes.caveat =
            Some(format!("Line {line} may act on several keys or elements. Log one operation for each."));
        edits.changes.is_undecided = true;
    }
}
