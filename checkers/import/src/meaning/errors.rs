//! Decides what each error of a history reveals.
//!
//! An error that is not recognized may be the system's way to report an absent key or a false
//! condition. Both meanings stay plausible, unless the rest of the log rules one out.

use std::collections::{BTreeMap, BTreeSet};

use super::absence::{observed, register_name, stored};
use super::edits::Edits;
use crate::fields::functions;
use crate::fields::marks::{Mark, function_in_file};
use crate::fields::reading::ErrorMeaning::{self, Absent, Failed, Indeterminate, Mismatch};
use crate::fields::reply::{Cause, RETRIED, Reply, WITH_RESULT};
use hearsay_history::event::{EventType, Outcome};
use hearsay_history::recording::Record;
use hearsay_history::recording::conditions::{Condition, Refusal};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;

/// The number of errors that a reading lists. Further errors are interpreted in the same way.
const LISTED_MAX: usize = 100;

/// The operations of one function that got the same reply.
struct Group<'r> {
    reply: Reply,
    operations: Vec<RecordedOperation<'r>>,
}

impl Group<'_> {
    fn is_conditional(&self) -> bool {
        self.operations.iter().any(|it| Condition::of(it).is_some_and(|condition| condition != Condition::Present))
    }

    fn has_results(&self) -> bool {
        self.reply.parts.iter().any(|part| part == WITH_RESULT)
    }

    /// Whether reads that did not succeed may have returned data, and not the description of an error.
    fn may_have_succeeded(&self, written: &BTreeSet<&Datum>) -> bool {
        let is_bare = matches!(self.reply.cause, Cause::Unstated | Cause::Conflict | Cause::Mismatch);
        let is_data = |record: &Record| match &record.value {
            value if written.contains(value) => true,
            Datum::Int(_) | Datum::List(_) | Datum::Set(_) => self.reply.cause != Cause::Unrelated,
            _ => {
                is_bare
                    && record.error.is_none()
                    && (record.kind == EventType::Fail || self.reply.cause != Cause::Unstated)
            }
        };
        self.has_results() && self.operations.iter().filter_map(|it| it.completion).any(is_data)
    }

    fn needs_key(&self) -> bool {
        let first = &self.operations[0];
        Condition::of(first) == Some(Condition::Present) || Mark::MayMiss.of(first).is_some()
    }
}

/// The facts about all replies that rule out a meaning for one of them.
#[derive(Default)]
struct Evidence<'g> {
    /// The replies to writes that need no key. They do not mean that a key is absent.
    of_plain_writes: BTreeSet<&'g str>,
    /// The replies to reads. They do not mean that a condition is false.
    of_reads: BTreeSet<&'g str>,
    /// The functions that report a false condition in a way that is recognized.
    reporting_mismatches: BTreeSet<&'g str>,
    /// Whether reads report an absent key in a way that is recognized.
    reports_absence: bool,
    /// The arguments of all operations, if an unsuccessful read has a result.
    written: BTreeSet<&'g Datum>,
}

pub(super) fn resolve<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let source = edits.source;
    let mut groups: BTreeMap<String, Group<'r>> = BTreeMap::new();
    for operation in operations {
        if let Some(reply) = Reply::of(operation) {
            let group = groups.entry(format!("{}: {}", function_in_file(operation), reply.summary));
            group.or_insert(Group { reply, operations: Vec::new() }).operations.push(*operation);
        }
    }

    let reports_absence = operations.iter().any(|operation| observed(operation) == Some(&Datum::Nil));
    // Next to a function that creates keys, a plain write may need its key.
    let has_inserts = source.functions.values().any(|f| functions::is_insert(f));
    let mut evidence = Evidence { reports_absence, ..Evidence::default() };
    if groups.values().any(Group::has_results) {
        evidence.written =
            operations.iter().map(|it| stored(it).unwrap_or(it.argument())).filter(|it| !it.is_nil()).collect();
    }
    for group @ Group { reply, operations } in groups.values() {
        let is_plain = !group.is_conditional() && !group.needs_key() && !has_inserts;
        match operations[0].f() {
            f if functions::is_read(f) => evidence.of_reads.insert(&reply.summary),
            _ if reply.cause.is_refusal() => evidence.reporting_mismatches.insert(function_in_file(&operations[0])),
            f if is_plain && !functions::is_delete(f) => evidence.of_plain_writes.insert(&reply.summary),
            _ => continue,
        };
    }

    let read = operations.iter().map(RecordedOperation::f).find(|f| functions::is_read(f)).unwrap_or("read");
    for (label, group) in &groups {
        // An entry for a reply also covers that reply with a result.
        let general = label.trim_end_matches(&format!(": {WITH_RESULT}")).to_owned();
        let spellings = [label, &general, &group.reply.summary].into_iter().chain(&group.reply.parts);
        let entry = source.synonyms.stated.error_entry(&spellings.map(String::as_str).collect::<Vec<_>>());
        // A word for success in one field does not outweigh a timeout in another.
        let is_outweighed = |(pattern, meanings): &(&String, &Vec<ErrorMeaning>)| {
            group.reply.cause == Cause::Unanswered
                && meanings[..] == [ErrorMeaning::Ok]
                && *pattern != label
                && group.reply.parts.len() > 1
        };
        let meanings = match entry.filter(|entry| !is_outweighed(entry)) {
            Some((pattern, meanings)) => {
                edits.choices.used.insert(format!("errors.{pattern}"));
                meanings.clone()
            }
            None if !source.synonyms.is_enabled && !functions::is_read(group.operations[0].f()) => continue,
            None => {
                let meanings = plausible(group, &evidence);
                if edits.choices.resolved.errors.len() < LISTED_MAX {
                    edits.choices.resolved.errors.insert(label.clone(), meanings.clone());
                }
                meanings
            }
        };

        let is_monotonic = matches!(meanings[..], [Indeterminate, _] | [Failed, Absent | Mismatch | ErrorMeaning::Ok]);
        let line = group.operations[0].completion.map_or(0, |record| record.line);
        let meaning = edits.choices.choose(&format!("errors.{label}"), &meanings, line, is_monotonic);
        for operation in &group.operations {
            apply(meaning, operation, &group.reply.summary, read, edits);
        }
    }
}

/// Returns the plausible meanings of a reply, the weakest first.
fn plausible(group: &Group<'_>, evidence: &Evidence<'_>) -> Vec<ErrorMeaning> {
    let first = &group.operations[0];
    let reply = group.reply.summary.as_str();
    let recorded = if first.outcome == Outcome::Fail { Failed } else { Indeterminate };
    if group.may_have_succeeded(&evidence.written) {
        return vec![recorded, ErrorMeaning::Ok];
    }
    let Some(f) = register_name(first) else { return vec![recorded] };
    let is_conditional = group.is_conditional();
    let needs_key = group.needs_key();
    let may_be_absent = !evidence.of_plain_writes.contains(reply);
    let may_be_mismatch = may_be_absent
        && !evidence.of_reads.contains(reply)
        && !evidence.reporting_mismatches.contains(function_in_file(first));

    // An earlier attempt of the same write may have caused the refusal.
    let is_retried = group.reply.parts.iter().any(|part| part == RETRIED);

    match group.reply.cause {
        Cause::Absent | Cause::Unchanged if is_retried && f == "delete" && !is_conditional => vec![ErrorMeaning::Ok],
        cause if is_retried && cause.may_observe() => vec![Indeterminate],
        Cause::Absent if f != "put" || is_conditional || needs_key || Refusal::of(first).is_some() => vec![Absent],
        Cause::Absent => vec![recorded, Absent],
        Cause::Mismatch | Cause::Unchanged if is_conditional => vec![Mismatch],
        Cause::Unchanged if f == "delete" => vec![Absent],
        // The update may have had a condition that the log omits.
        Cause::Unchanged if needs_key => vec![Failed, Absent],
        Cause::SomethingMissing if may_be_absent => vec![recorded, Absent],
        Cause::Conflict if is_conditional => vec![recorded, Mismatch],
        Cause::Unrecognized if is_conditional && may_be_mismatch => vec![recorded, Mismatch],
        Cause::Unrecognized if f == "get" && may_be_absent && !evidence.reports_absence => vec![recorded, Absent],
        _ => vec![recorded],
    }
}

/// Gives an operation the meaning of its reply. `read` is the history's name for a read.
fn apply(meaning: ErrorMeaning, operation: &RecordedOperation<'_>, reply: &str, read: &str, edits: &mut Edits<'_>) {
    let Some(completion) = operation.completion else { return };
    // MySQL counts no row for an update that stores the current value.
    let changes_nothing =
        !functions::is_cas(operation.f()) && Condition::of(operation) == stored(operation).map(Condition::Value);

    let (kind, refusal) = match meaning {
        Absent if functions::returns_value(operation.f()) => {
            if operation.result() != Some(&Datum::Nil) {
                let record = edits.record(completion);
                record.kind = EventType::Ok;
                record.value = Datum::Nil;
                record.error = None;
            }
            return;
        }
        Absent if register_name(operation) == Some("delete") && operation.argument().is_nil() => {
            edits.note("A delete that found nothing is checked as a read of nil.");
            edits.replace(operation, read, &Datum::Nil);
            (EventType::Ok, None)
        }
        Absent => (EventType::Fail, Some(Refusal::Absent)),
        Mismatch if !changes_nothing => (EventType::Fail, Some(Refusal::Mismatch)),
        Mismatch | Failed => (EventType::Fail, None),
        Indeterminate => (EventType::Info, None),
        ErrorMeaning::Ok => (EventType::Ok, None),
    };

    if kind != completion.kind {
        edits.set_outcome(operation, kind);
    }
    if refusal != Refusal::of(operation) || (kind != completion.kind && kind != EventType::Info) {
        edits.record(completion).error = refusal.map(|refusal| Box::new(Datum::text(&refusal.error(reply))));
    }
}
