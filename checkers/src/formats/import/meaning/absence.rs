//! Interprets operations that found nothing to read, to delete or to change.

use std::collections::BTreeSet;

use super::edits::{Edits, by_key};
use crate::formats::import::fields::marks::Mark;
use crate::formats::import::fields::synonyms::{IN_REGISTERS, standard_name};
use crate::formats::import::fields::{functions, numbers};
use crate::history::event::{EventType, Outcome};
use crate::history::recording::datum::Datum;
use crate::history::recording::pairing::RecordedOperation;

/// Returns the standard name of an operation on a register.
pub(super) fn register_name(operation: &RecordedOperation<'_>) -> Option<&'static str> {
    standard_name(IN_REGISTERS, operation.f())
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
pub(super) fn observed<'r>(operation: &RecordedOperation<'r>) -> Option<&'r Datum> {
    operation.result().filter(|_| register_name(operation) == Some("get"))
}

/// Replaces results such as `<NA>` with nil, unless a client wrote them.
pub(super) fn spelled_out<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    edits.note = "A result such as `missing` that no client wrote means that there was no value.";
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

/// Turns each delete that found no key into a read of nil.
pub(super) fn missed_deletes<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    edits.note = "A delete that found nothing is checked as a read of nil.";
    let read = operations.iter().map(RecordedOperation::f).find(|f| functions::is_read(f)).unwrap_or("read");

    for operation in operations.iter().filter(|operation| Mark::NotFound.of(operation).is_some()) {
        if matches!(register_name(operation), Some("delete" | "get")) && operation.argument().is_nil() {
            edits.replace(operation, read, &Datum::Nil);
            edits.set_outcome(operation, EventType::Ok);
        }
    }
}

/// Turns a delete that found its key into a read, if the key had certainly been deleted before.
pub(super) fn repeated_deletes<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    edits.note = "A delete that found a key after its deletion is checked as a read of the key's last value.";
    let read = operations.iter().map(RecordedOperation::f).find(|f| functions::is_read(f)).unwrap_or("read");
    let end = |operation: &RecordedOperation<'_>| operation.ended.unwrap_or(u32::MAX);

    for mut operations in by_key(operations).filter(|all| all.iter().all(|it| register_name(it).is_some())) {
        operations.retain(|operation| operation.outcome != Outcome::Fail);
        let writes: Vec<_> = operations.iter().filter_map(|write| Some((write, stored(write)?))).collect();
        let deletes = operations.iter().filter(|it| register_name(it) == Some("delete") && it.argument().is_nil());
        let write_ends = RunningMax::new(writes.iter().map(|(write, _)| (write.began.into(), end(write))));
        let delete_starts = RunningMax::new(deletes.clone().map(|delete| (end(delete).into(), delete.began)));

        for delete in deletes.filter(|delete| delete.is_ok() && Mark::Applied.of(delete).is_some()) {
            let begun = writes.partition_point(|(write, _)| write.began < end(delete));
            if let Some((_, value)) = writes[..begun].last()
                && delete_starts.up_to(delete.began.into()) > write_ends.up_to(end(delete).into())
                && let Some(completion) = delete.completion
            {
                edits.replace(delete, read, &Datum::Nil);
                edits.record(completion).value = Datum::clone(value);
            }
        }
    }
}

/// Prevents a pass that relies on the effect of a compare-and-set whose flag is false.
pub(super) fn declined_swaps<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let is_declined = |operation: &&RecordedOperation<'_>| Mark::Declined.of(operation).is_some();
    let needed = |operation: &RecordedOperation<'r>| match register_name(operation) {
        Some("cas") if operation.is_ok() => operation.argument().items()?.first(),
        _ => observed(operation),
    };
    let seen: BTreeSet<_> = operations.iter().map(|operation| (operation.key(), needed(operation))).collect();
    let others = operations.iter().filter(|operation| !is_declined(operation) && operation.outcome != Outcome::Fail);
    let written: BTreeSet<_> = others.map(|operation| (operation.key(), stored(operation))).collect();

    for operation in operations.iter().filter(is_declined) {
        let effect = (operation.key(), stored(operation));
        if seen.contains(&effect) && !written.contains(&effect) {
            edits.set_outcome(operation, EventType::Fail);
            edits.caveat.get_or_insert(format!(
                "The compare-and-set on line {} has a false flag, which could be its answer or an error. Name the \
                 field `applied` if it is the answer, or else add a field `error`.",
                operation.invocation.line
            ));
        }
    }
}

/// Makes an update indeterminate if its row may not have existed. In SQL, such an update succeeds
/// and changes nothing.
pub(super) fn missed_updates<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    edits.note = "An update of a key that may not exist need not take effect. A field `rows_affected` settles this.";
    let is_update = |operation: &RecordedOperation<'_>| {
        ["update", "replace"].iter().any(|name| name.eq_ignore_ascii_case(operation.f()))
    };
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
        entries.sort_unstable();
        for at in 1..entries.len() {
            entries[at].1 = entries[at].1.max(entries[at - 1].1);
        }
        RunningMax(entries)
    }

    pub(super) fn up_to(&self, bound: u64) -> Option<u32> {
        self.0[..self.0.partition_point(|(at, _)| *at <= bound)].last().map(|(_, position)| *position)
    }
}
