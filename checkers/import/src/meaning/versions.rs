//! Decides what the versions of a log mean, and removes those that identify no write.

use std::collections::BTreeMap;

use super::absence::{observed, register_name, stored};
use super::edits::{Edits, by_key};
use crate::fields::marks::Mark;
use crate::fields::reading::Versions;
use hearsay_history::recording::conditions::Condition;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;

fn version(operation: &RecordedOperation<'_>) -> Option<u64> {
    operation.completion.and_then(|record| record.version).or(operation.invocation.version)
}

fn forget(operation: &RecordedOperation<'_>, edits: &mut Edits<'_>) {
    for record in operation.completion.into_iter().chain([operation.invocation]).filter(|it| it.version.is_some()) {
        edits.record(record).version = None;
    }
}

pub(super) fn resolve<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let Some(first) = operations.iter().find(|operation| version(operation).is_some()) else { return };
    // Next to updates, an insert has no version to expect.
    let is_update =
        |it: &RecordedOperation<'_>| Mark::MayMiss.of(it).is_some() || Condition::of(it) == Some(Condition::Present);
    let has_updates = operations.iter().any(|it| stored(it).is_some() && is_update(it));
    let may_expect = |it: &RecordedOperation<'_>| !has_updates || is_update(it) || stored(it).is_none();
    let plausible = if edits.source.is_version_guessed {
        &[Versions::Created, Versions::Ignored]
    } else {
        plausible(operations, may_expect)
    };
    let meaning = edits.choices.settle("versions", |all| &mut all.versions, plausible, first.invocation.line);

    // Programs log 0 in a field that a function does not use.
    let mut highest: BTreeMap<&str, Option<u64>> = BTreeMap::new();
    for operation in operations {
        let highest = highest.entry(operation.f()).or_default();
        *highest = version(operation).max(*highest);
    }

    for operations in by_key(operations) {
        let writes = operations.iter().filter(|it| it.is_ok() && stored(it).is_some());
        let restarts = writes.filter(|it| matches!(version(it), Some(0 | 1))).map(|it| it.began).max();
        let mut changes: BTreeMap<_, usize> = BTreeMap::new();
        let mut written = BTreeMap::new();
        for change in operations.iter().filter(|it| it.is_ok() && observed(it).is_none()) {
            *changes.entry(version(change)).or_default() += 1;
            *written.entry((version(change), stored(change))).or_insert(0) += 1;
        }

        for operation in &operations {
            let number = version(operation);
            let is_meaningless = match register_name(operation) {
                _ if meaning == Versions::Ignored => true,
                None => false,
                Some("get") => number == Some(0) && (operation.value().is_nil() || highest[operation.f()] == number),
                Some(_) if meaning == Versions::Expected && (may_expect(operation) || number == Some(0)) => {
                    if let Some(number) = operation.invocation.version.or(number) {
                        Mark::ExpectedVersion.set(edits.record(operation.invocation), Datum::Int(number.cast_signed()));
                    }
                    true
                }
                // A delete may report the version that it removed, and the next version may be 1.
                Some("delete") => {
                    number == Some(0) || changes.get(&number) > Some(&1) || restarts > Some(operation.began)
                }
                // A write of the current value may keep the version.
                Some(_) => highest[operation.f()] == Some(0) || written.get(&(number, stored(operation))) > Some(&1),
            };
            if is_meaningless {
                forget(operation, edits);
            }
        }
    }
}

/// Writes report the version that they expect if they repeat versions that reads had returned, while
/// their own values are read with other versions.
fn plausible(
    operations: &[RecordedOperation<'_>],
    may_expect: impl Fn(&RecordedOperation<'_>) -> bool,
) -> &'static [Versions] {
    if operations.iter().any(|operation| Mark::ExpectedVersion.of(operation).is_some()) {
        return &[Versions::Created];
    }
    let reads =
        operations.iter().rev().filter_map(|read| Some(((read.key(), version(read)?), (observed(read)?, read.began))));
    let values: BTreeMap<_, _> = reads.collect();

    let mut own = 0;
    let mut other = 0;
    let mut next = 0;
    for write in operations.iter().filter(|it| it.is_ok() && stored(it).is_some() && may_expect(it)) {
        let Some(number) = version(write) else { continue };
        let value_at = |number: u64| values.get(&(write.key(), number)).map(|(value, _)| *value);
        let was_read = values.get(&(write.key(), number)).is_some_and(|(_, began)| *began < write.began);
        // The write that creates a key has no version to expect.
        own += usize::from(value_at(number) == stored(write) && number > 0);
        other += usize::from(was_read && value_at(number) != stored(write));
        next += usize::from(value_at(number + 1) == stored(write));
    }
    match (other > own, next > own) {
        (true, true) => &[Versions::Expected],
        (true, false) => &[Versions::Created, Versions::Expected],
        (false, _) => &[Versions::Created],
    }
}
