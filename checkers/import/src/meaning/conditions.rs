//! Turns the expected values, expected versions and row counts of a log into conditions of writes.

use std::collections::{BTreeMap, BTreeSet};

use super::absence::{RunningMax, observed, register_name, stored};
use super::edits::{Edits, by_key};
use crate::fields::functions;
use crate::fields::marks::{Mark, function_in_file};
use crate::fields::reading::Conditions;
use crate::fields::reply::Reply;
use hearsay_history::event::Outcome;
use hearsay_history::recording::conditions::Condition;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;

pub(super) fn attach<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    require_deleted_keys(operations, edits);

    let expected = |operation: &RecordedOperation<'r>| {
        let is_change = register_name(operation).is_some_and(|f| f != "get");
        if is_change { Mark::ExpectedVersion.of(operation).or(Mark::Expected.of(operation)) } else { None }
    };
    let is_refused = |it: &RecordedOperation<'_>| Reply::of(it).is_some_and(|reply| reply.cause.is_refusal());
    // Programs fill the field with 0 or with the new value for functions that do not use it.
    let uses_field = |it: &&RecordedOperation<'r>| {
        let is_filler = expected(it) == Some(&Datum::Int(0)) || Mark::Expected.of(it) == Some(it.argument());
        expected(it).is_some() && (!is_filler || functions::is_cas(it.f()) || is_refused(it))
    };
    let users: BTreeSet<&str> = operations.iter().filter(uses_field).map(function_in_file).collect();
    let has_users = !users.is_empty() || operations.iter().any(|it| functions::is_cas(it.f()));
    let is_conditional = |it: &&RecordedOperation<'r>| {
        expected(it).is_some()
            && (users.contains(function_in_file(it)) || (!has_users && Mark::ExpectedVersion.of(it).is_some()))
    };
    let writes: Vec<_> = operations.iter().filter(is_conditional).collect();
    let Some(first) = writes.first() else { return doubt_unread_conditions(operations, edits) };

    // Without a sign that the system tested it, an expected value may be only the client's belief.
    let is_tested = |it: &&RecordedOperation<'r>| {
        let is_flag = expected(it) == Some(&Datum::Nil);
        let is_declared = is_flag || Mark::ExpectedVersion.of(it).or(Mark::Applied.of(it)).is_some();
        functions::is_cas(it.f())
            || (is_refused(it) && !is_flag)
            || (is_declared && has_users && !edits.source.is_condition_guessed)
    };
    let plausible = [Conditions::Ignored, Conditions::Checked];
    let plausible = &plausible[usize::from(writes.iter().any(is_tested))..];
    let meaning = edits.choices.settle("conditions", |all| &mut all.conditions, plausible, first.invocation.line);

    let tags = tagged_values(operations);
    let mut opaque = Vec::new();
    for write in writes {
        if functions::is_cas(write.f()) && Condition::of(write).is_none() {
            edits.rename(write, "put");
        }
        let condition = match Mark::ExpectedVersion.of(write) {
            _ if meaning == Conditions::Ignored => None,
            None => Mark::Expected.of(write).map(Condition::Value),
            Some(Datum::Int(version)) => u64::try_from(*version).ok().map(Condition::Version),
            // A refusal says nothing about a value that has had several tags.
            Some(tag) => (tags.get(&(write.key(), tag)).filter(|(_, is_unique)| *is_unique || write.is_ok()))
                .map(|(value, _)| Condition::Value(*value)),
        };
        if let Some(condition) = condition {
            condition.attach(edits.record(write.invocation));
        } else if meaning == Conditions::Checked {
            let is_tag =
                |tag: &&Datum| tag.as_int().is_none() && !matches!(tag, Datum::Bool(_)) && tag.as_name() != Some("*");
            opaque.extend(Mark::ExpectedVersion.of(write).filter(is_tag).map(|tag| (write, tag)));
        }
    }
    require_unused_tags(operations, &opaque, edits);
}

/// Checks writes whose tags the log does not relate to values. If two of them succeeded with one tag, both
/// required the same value. Unless a value can return, that is a violation whatever the value was.
pub(super) fn require_unused_tags<'r>(
    operations: &[RecordedOperation<'r>],
    writes: &[(&RecordedOperation<'r>, &Datum)],
    edits: &mut Edits<'r>,
) {
    let mut last_users = BTreeMap::new();
    let mut rivals: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for &(write, tag) in writes.iter().filter(|(write, _)| write.is_ok()) {
        if let Some(earlier) = last_users.insert((write.key(), tag), write).filter(|it| stored(it) != stored(write)) {
            rivals.entry(write.key()).or_default().push([earlier, write]);
        }
    }
    if rivals.is_empty() {
        return;
    }

    for mut operations in by_key(operations) {
        let Some(rivals) = rivals.get(&operations[0].key()) else { continue };
        operations.retain(|it| it.outcome != Outcome::Fail);
        let shown = |it: &RecordedOperation<'r>| observed(it).or(stored(it));
        let mut seen = BTreeSet::new();
        let is_repeat = |it: &&RecordedOperation<'r>| !seen.insert(shown(it)) && stored(it).is_some();
        let repeats = RunningMax::new(
            operations.iter().filter(is_repeat).map(|it| (it.began.into(), it.ended.unwrap_or(u32::MAX))),
        );
        let is_conflict = |[first, second]: &&[&RecordedOperation<'r>; 2]| {
            repeats.up_to(first.ended.max(second.ended).map_or(u64::MAX, u64::from)) < Some(first.began)
        };

        if let Some(pair) = rivals.iter().find(is_conflict) {
            let earlier = operations.iter().rev().filter(|it| it.is_ok() && it.ended < Some(pair[0].began));
            let value = earlier.filter_map(shown).next().unwrap_or(&Datum::Nil);
            edits.note(
                "Writes that require the same tag are checked as if they required the value before the first of them.",
            );
            for write in pair {
                Condition::Value(value).attach(edits.record(write.invocation));
            }
        }
    }
}

/// Withholds a pass if the writes seem to have conditions that cannot be checked.
fn doubt_unread_conditions<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let Some(field) = &edits.source.unread_conditions else { return };
    let Some(write) = operations.iter().find(|it| stored(it).is_some()) else { return };
    let plausible = [Conditions::Ignored, Conditions::Checked];
    let meaning = edits.choices.settle("conditions", |all| &mut all.conditions, &plausible, write.invocation.line);
    if meaning == Conditions::Checked {
        edits.changes.unchecked = Some(format!(
            "The field `{}` may hold conditions. Give it the role `expected`, `expected-version` or `if-absent` with \
             --map, or log the conditions in fields with these names.",
            field.escape_debug()
        ));
    }
}

/// Makes each delete that found its key conditional. A delete before any other operation on its key
/// is exempt, because tests begin by removing the data of their previous run.
fn require_deleted_keys<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let mut first_ends = BTreeMap::new();
    for operation in operations.iter().filter(|operation| operation.is_ok()) {
        let first_end = *first_ends.entry(operation.key()).or_insert(operation.ended);
        let is_delete = register_name(operation) == Some("delete") && operation.argument().is_nil();
        if is_delete && Mark::Applied.of(operation).is_some() && first_end < Some(operation.began) {
            Condition::Present.attach(edits.record(operation.invocation));
        }
    }
}

/// A key, and a value or a tag of that key.
type OfKey<'r> = (Option<&'r Datum>, &'r Datum);

/// Returns the value of each version that is not a number, such as an ETag, and whether only one
/// write stored that value.
fn tagged_values<'r>(operations: &[RecordedOperation<'r>]) -> BTreeMap<OfKey<'r>, (&'r Datum, bool)> {
    let mut writes: BTreeMap<OfKey<'r>, usize> = BTreeMap::new();
    for written in operations.iter().filter_map(|it| Some((it.key(), stored(it)?))) {
        *writes.entry(written).or_default() += 1;
    }
    let tagged = |it: &RecordedOperation<'r>| {
        let tag = Mark::Tag.of(it)?;
        let value = observed(it).or(stored(it))?;
        Some(((it.key(), tag), (value, writes.get(&(it.key(), value)) <= Some(&1))))
    };
    operations.iter().filter(|operation| operation.is_ok()).filter_map(tagged).collect()
}
