//! Decides the meaning of each function, where it depends on the data type or on the other rows.
//!
//! Names are translated only if no model understands the history as it is, and only if one data type
//! accounts for all of its functions.

use std::collections::{BTreeMap, BTreeSet};

use super::choices::Source;
use super::edits::Edits;
use super::increments::{self, Values};
use crate::fields::functions::{self, PUT_IF_ABSENT, PUT_IF_PRESENT, TO_TOTAL, UPDATE};
use crate::fields::marks::Mark;
use crate::fields::reply::{Cause, Reply};
use crate::fields::synonyms::{self, IN_LOGS, IN_QUEUES, IN_REGISTERS, IN_SETS, Translations, standard_name};
use hearsay_history::History;
use hearsay_history::event::EventType;
use hearsay_history::event::Function;
use hearsay_history::ignorable::IGNORABLE;
use hearsay_history::recording::conditions::Condition;
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;
use hearsay_history::recording::{Process, Recording};
use hearsay_models::checker::read_results;
use hearsay_models::selection::applicable::applicable;

pub(super) fn translate<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let recording = edits.recording;
    let source = edits.source;
    let table = table(recording, source);
    let names = recording.function_names();
    // An invocation that was logged separately cannot contain a result.
    let may_have_totals = source.has_one_value
        && recording.reading.paired_by_index
        && names.iter().any(|f| functions::counter_step(f).is_some());
    let values = if may_have_totals { increments::classify(operations) } else { Values::Amounts };

    for f in names.into_iter().filter(|f| !f.is_empty()) {
        let calls = || operations.iter().filter(|operation| operation.f() == f);
        let spellings = source.spellings(f);
        let stated: Vec<_> = spellings.iter().filter_map(|name| source.synonyms.stated.function(name)).collect();
        edits.choices.used.extend(stated.iter().map(|(name, _)| format!("functions.{name}")));
        let meanings = match stated.first() {
            Some((_, meanings)) => meanings.iter().map(String::as_str).collect(),
            None if source.synonyms.applies_to(f) => plausible(f, table, values, operations),
            None => continue,
        };
        for name in spellings.iter().filter(|name| source.synonyms.stated.function(name).is_none()) {
            edits
                .choices
                .resolved
                .functions
                .insert((*name).to_owned(), meanings.iter().map(|it| (*it).to_owned()).collect());
        }

        let line = calls().next().map_or(0, |first| first.invocation.line);
        let meaning = edits.choices.choose(&format!("functions.{}", spellings[0]), &meanings, line, false);
        if meaning != f && meanings.len() == 1 {
            edits.note(&synonyms::note(f, meaning));
        }
        // Other data types have their own `update`.
        if meaning == UPDATE && table != Some(IN_REGISTERS) {
            continue;
        }
        if functions::base(meaning) != f {
            edits.changes.renamed.insert(f.into(), functions::base(meaning).into());
        }
        for call in calls().take_while(|_| functions::base(meaning) != meaning) {
            let invocation = edits.record(call.invocation);
            match meaning {
                PUT_IF_ABSENT => Condition::Value(&Datum::Nil).attach(invocation),
                PUT_IF_PRESENT => Condition::Present.attach(invocation),
                UPDATE => Mark::MayMiss.set(invocation, Datum::Nil),
                _ => invocation.value = Datum::Nil,
            }
        }
        if values == Values::EitherWithSteps && TO_TOTAL.contains(&meaning) {
            let caveat =
                "The totals do not show the amounts of the increments. Log both, in the fields `amount` and `result`.";
            edits.changes.caveat = Some(caveat.to_owned());
        }
    }
}

/// Returns the plausible meanings of the function `f`.
fn plausible<'f>(
    f: &'f str,
    table: Option<Translations>,
    values: Values,
    operations: &[RecordedOperation<'_>],
) -> Vec<&'f str> {
    if f != UPDATE && functions::base(f) != f {
        return vec![f];
    }
    if let Some(step) = functions::counter_step(f) {
        let total = TO_TOTAL[usize::from(step < 0)];
        let mut amounts = operations.iter().filter(|it| it.f() == f).map(|it| it.argument().as_int());
        return match values {
            // The log may have the signed change in place of the argument.
            Values::Amounts if step < 0 && amounts.all(|amount| matches!(amount, Some(..0))) => {
                vec!["increment", "decrement"]
            }
            Values::Amounts => vec![f],
            Values::Totals => vec![total],
            Values::Either | Values::EitherWithSteps => vec![functions::base(total), total],
        };
    }
    let Some(standard) = table.and_then(|table| translation(table, f)) else { return vec![f] };

    // In some systems, inserts and updates overwrite. A refusal shows that they do not, and a row
    // count suggests it.
    let calls = || operations.iter().filter(|operation| operation.f() == f);
    let is_counted =
        calls().any(|it| Mark::Applied.of(it).is_some()) && operations.iter().any(|it| functions::is_insert(it.f()));
    let causes: BTreeSet<Cause> = calls().filter_map(Reply::of).map(|reply| reply.cause).collect();
    let has = |all: &[Cause]| all.iter().any(|cause| causes.contains(cause));
    match (standard, functions::is_insert(f)) {
        ("put", true) if has(&[Cause::Mismatch, Cause::Unchanged]) => vec![PUT_IF_ABSENT],
        ("put", true) if has(&[Cause::Conflict, Cause::Unrecognized]) || is_counted || f != "insert" => {
            vec!["put", PUT_IF_ABSENT]
        }
        ("put", false) if has(&[Cause::Absent, Cause::Unchanged]) => vec![PUT_IF_PRESENT],
        ("put", false) if has(&[Cause::SomethingMissing]) || (is_counted && f == UPDATE) => {
            vec![UPDATE, PUT_IF_PRESENT]
        }
        ("put", false) => vec![UPDATE],
        _ => vec![standard],
    }
}

/// Returns the standard name of a function, unless the models know its own name.
fn translation(table: Translations, name: &str) -> Option<&'static str> {
    let is_known = table == IN_REGISTERS && (Function::of_register(name).is_some() || name == "compare-and-set");
    standard_name(table, name).filter(|standard| *standard != name && !is_known)
}

/// Returns the table of the history's data type, if some of its functions need a translation.
pub(super) fn table(recording: &Recording, source: &Source) -> Option<Translations> {
    let mut names = if source.synonyms.is_enabled { recording.function_names() } else { return None };
    names.retain(|name| {
        let is_neutral = matches!(*name, "watch" | "revision" | "assign" | "subscribe" | "crash");
        source.synonyms.applies_to(name)
            && !IGNORABLE.contains(name)
            && !read_results::is_final_read(name)
            && !is_neutral
    });
    for name in names.iter_mut().filter(|name| **name != UPDATE) {
        *name = functions::base(name);
    }

    let table = data_type(recording, &names)?;
    (names.iter().any(|name| translation(table, name).is_some()) && applicable(recording).is_empty()).then_some(table)
}

/// Returns the table that has all the names and fits the values.
fn data_type(recording: &Recording, names: &[&str]) -> Option<Translations> {
    let fits = |table: Translations, needed: &[&str]| {
        let found: Option<Vec<&str>> = names.iter().map(|name| standard_name(table, name)).collect();
        found.is_some_and(|found| needed.iter().all(|name| found.contains(name)))
    };
    let is_textual = recording.reading.is_textual;

    if fits(IN_REGISTERS, &["put"]) && !read_results::collects_writes(&History::of(recording)) {
        // Without a key, and in Jepsen's tests, each insert creates another row.
        let is_row_write =
            |name: &&str| standard_name(IN_REGISTERS, name) == Some("put") && Function::of_register(name).is_none();
        let has_keys = || is_textual && recording.records.iter().any(|record| record.key.is_some());
        return (!names.iter().any(is_row_write) || has_keys()).then_some(IN_REGISTERS);
    }
    if is_textual && fits(IN_SETS, &["add"]) && read_results::any_collection(&History::of(recording)) {
        // A delete without an element removes the entire set.
        let clears = recording.records.iter().any(|record| &*record.f == "delete" && record.value.is_nil());
        return (!clears).then_some(IN_SETS);
    }

    if fits(IN_QUEUES, &["enqueue", "dequeue"]) && lists_are_batches(recording) {
        return (!is_fan_out(recording)).then_some(IN_QUEUES);
    }
    let has_offsets = || recording.records.iter().any(|record| record.value.get("offset").is_some());
    (is_textual && fits(IN_LOGS, &["send"]) && has_offsets()).then_some(IN_LOGS)
}

/// Whether only consumers have lists, and most of their items are first deliveries of sent messages.
fn lists_are_batches(recording: &Recording) -> bool {
    let records = |f| recording.client_records().filter(move |record| standard_name(IN_QUEUES, &record.f) == Some(f));
    let mut sent: BTreeMap<&Datum, usize> = BTreeMap::new();
    for record in records("enqueue") {
        *sent.entry(&record.value).or_default() += usize::from(record.kind != EventType::Invoke);
    }

    let items: Vec<&Datum> = records("dequeue").filter_map(|record| record.value.items()).flatten().collect();
    let first = items.iter().filter_map(|item| sent.get_mut(item).filter(|left| **left > 0).map(|left| *left -= 1));
    (first.count() * 2 > items.len() || items.is_empty()) && sent.keys().all(|message| message.items().is_none())
}

/// Whether most messages reach several consumers, as they do in a topic but not in a queue.
fn is_fan_out(recording: &Recording) -> bool {
    let mut consumers: BTreeMap<(Option<&Datum>, &Datum), BTreeSet<&Process>> = BTreeMap::new();
    for record in recording.client_records().filter(|record| record.kind == EventType::Ok && !record.value.is_nil()) {
        if standard_name(IN_QUEUES, &record.f) == Some("dequeue") {
            for message in record.value.items().unwrap_or(std::slice::from_ref(&record.value)) {
                consumers.entry((record.key.as_ref(), message)).or_default().insert(&record.process);
            }
        }
    }

    let shared = consumers.values().filter(|processes| processes.len() > 1).count();
    shared > 1 && shared * 2 > consumers.len()
}
