//! Interprets operations that found nothing to read or to change.

use std::collections::BTreeSet;

use super::edits::{Edits, by_key};
use crate::fields::marks::Mark;
use crate::fields::synonyms::{IN_REGISTERS, standard_name};
use crate::fields::{functions, numbers};
use hearsay_history::event::{EventType, Outcome};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;

/// Returns the standard name of an operation on a register.
pub(super) fn register_name(operation: &RecordedOperation<'_>) -> Option<&'static str> {
    standard_name(IN_REGISTERS, functions::base(operation.f()))
}

/// Returns the value that a write or a compare-and-set stores.
pub(super) fn stored<'r>(operation: &RecordedOperation<'r>) -> Option<&'r Datum> {
    match register_name(operation)? {
        "put" => Some(operation.argument()),
        "cas" => operation.argument().items()?.last(),
        _ => None,
    }
}

/// Returns the result of a successful read.
#[inline]
pub(super) fn observed<'r>(operation: &RecordedOperation<'r>) -> Option<&'r Datum> {
    let result = operation.result()?;
    if register_name(operation) == Some("get") { Some(result) } else { None }
}

/// Replaces results such as `<NA>` with nil, unless a client wrote them.
pub(super) fn spelled_out<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    edits.note("A result such as `missing` that no client wrote means that there was no value.");
    let reads = operations.iter().filter(|operation| functions::returns_value(operation.f()));
    if !reads.filter_map(RecordedOperation::result).any(numbers::may_mean_absent) {
        return;
    }

    let arguments = operations.iter().filter(|operation| !functions::returns_value(operation.f()));
    let written: BTreeSet<&Datum> =
        arguments.map(|operation| stored(operation).unwrap_or(operation.argument())).collect();
    if operations.iter().any(|operation| matches!(operation.f(), "append" | "generate") && operation.is_ok()) {
        return;
    }

    // -1 and `false` are data in a counter, and in a register that holds similar values.
    let is_register = operations.iter().all(|operation| register_name(operation).is_some());
    let has_sentinels = is_register && !written.iter().any(|value| matches!(value, Datum::Int(..0) | Datum::Bool(_)));

    for operation in operations.iter().filter(|operation| functions::returns_value(operation.f())) {
        if let Some((result, completion)) = operation.result().zip(operation.completion)
            && numbers::may_mean_absent(result)
            && !written.contains(result)
            && (has_sentinels || result.as_name().is_some())
        {
            edits.record(completion).value = Datum::Nil;
        }
    }
}

/// Makes an update indeterminate if its row may not have existed. In SQL, such an update succeeds
/// and changes nothing.
pub(super) fn missed_updates<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    edits.note("An update of a key that may not exist need not take effect. A field `rows_affected` settles this.");
    let is_update = |operation: &RecordedOperation<'_>| Mark::MayMiss.of(operation).is_some();
    let creates = |operation: &RecordedOperation<'_>| stored(operation).is_some() && !is_update(operation);
    // If nothing else creates keys, the updates do.
    if !operations.iter().any(creates) {
        return;
    }

    for mut operations in by_key(operations) {
        operations.retain(|operation| operation.outcome != Outcome::Fail);
        let end = |operation: &RecordedOperation<'_>| operation.ended.unwrap_or(u32::MAX);
        let deletes = operations.iter().filter(|operation| register_name(operation) == Some("delete"));
        let deletes = RunningMax::new(deletes.map(|delete| (delete.began.into(), end(delete))));
        let inserts = operations.iter().filter(|operation| creates(operation));
        let proofs = RunningMax::new(inserts.clone().map(|insert| (end(insert).into(), insert.began)));
        let inserts = RunningMax::new(inserts.map(|insert| (insert.began.into(), end(insert))));
        let reads: Vec<_> = operations.iter().filter(|operation| observed(operation).is_some()).collect();

        for update in operations.iter().filter(|operation| is_update(operation) && operation.is_ok()) {
            let existed_before = proofs.up_to(update.began.into()) > deletes.up_to(end(update).into());
            // A later read proves that the row existed, unless an insert came in between.
            let existed_after = reads
                .get(reads.partition_point(|read| read.began < end(update)))
                .is_some_and(|read| !read.value().is_nil() && inserts.up_to(end(read).into()) < Some(update.began));
            if !existed_before && !existed_after && Mark::Applied.of(update).is_none() {
                edits.set_outcome(update, EventType::Info);
            }
        }
    }
}

/// Answers which position is the greatest among the entries up to a bound.
pub(super) struct RunningMax(Vec<(u64, u32)>);

impl RunningMax {
    pub(super) fn new(entries: impl Iterator<Item = (u64, u32)>) -> RunningMax {
        let mut entries: Vec<_> = entries.collect();
        entries.sort_by(Ord::cmp);
        for at in 1..entries.len() {
            entries[at].1 = entries[at].1.max(entries[at - 1].1);
        }
        RunningMax(entries)
    }

    pub(super) fn up_to(&self, bound: u64) -> Option<u32> {
        self.0[..self.0.partition_point(|(at, _)| *at <= bound)].last().map(|(_, position)| *position)
    }
}
