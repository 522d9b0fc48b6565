//! Runs the steps that interpret a history, and skips those that its rows give no cause for.

use std::sync::Arc;

use super::choices::{Choices, Source};
use super::contents;
use super::edits::{Step, plan};
use super::ignored::Ignored;
use super::{
    absence, batches, conditions, documents, errors, expiry, increments, initial, leases, limits, names, offsets,
    siblings, versions,
};
use crate::fields::functions;
use crate::fields::marks::Mark;
use crate::fields::reading::Reading;
use crate::fields::roles::Role;
use crate::fields::synonyms::Synonyms;
use crate::schema::decode::Decoder;
use hearsay_history::recording::alternatives::{Alternatives, Answers, Scope};
use hearsay_history::recording::{Record, Recording};
use hearsay_models::checker::shape::is_composite;
use hearsay_models::datatypes::locks;

/// Gives a recording its first plausible reading, attaches the others, and returns the meanings of
/// all. The records must be in their final order. `decoder` decoded the rows, if the format has any.
pub(crate) fn interpret(
    recording: &mut Recording,
    decoder: Option<&Decoder>,
    synonyms: &Synonyms,
    ignored: Ignored,
) -> Reading {
    let has = |role: Role| decoder.is_some_and(|decoder| decoder.mapping.has(role));
    let source = Source {
        synonyms: synonyms.clone(),
        ignored,
        functions: decoder.map(|decoder| decoder.functions.clone()).unwrap_or_default(),
        has_one_value: !has(Role::Input) && !has(Role::Result),
        is_condition_guessed: decoder.is_some_and(|decoder| decoder.mapping.is_condition_guessed),
        is_version_guessed: decoder.is_some_and(|decoder| decoder.mapping.is_version_guessed),
        unread_conditions: decoder.and_then(|decoder| decoder.mapping.unread_conditions.clone()),
        is_total_guessed: decoder.is_some_and(|decoder| decoder.mapping.is_total_guessed),
    };
    let log = decoder.filter(|decoder| decoder.is_textual && synonyms.is_enabled);
    if log.is_some_and(|log| log.mapping.has_consumer_groups) {
        let caveat = "Several groups consume the messages, and each may receive its own copy. Log the offsets, or check \
                      the consumers of one group at a time.";
        recording.reading.caveat = Some(caveat.to_owned());
    }

    let steps = steps(recording, log, &source);
    let mut choices = Choices { resolved: source.synonyms.stated.clone(), ..Choices::default() };
    // The readings share the steps before the first question.
    let mut fork = None;
    for (at, step) in steps.iter().enumerate() {
        let changes = plan(recording, *step, &source, &mut choices);
        if fork.is_none() && !choices.open.is_empty() {
            fork = Some((recording.clone(), at));
        }
        changes.apply(recording);
    }
    for record in &mut recording.records {
        Mark::remove_all(record);
    }

    if let Some((shared, at)) = fork {
        let read = move |answers: Answers, prefers_last: bool| {
            let mut recording = shared.clone();
            let resolved = source.synonyms.stated.clone();
            let mut choices = Choices { answers, prefers_last, resolved, ..Choices::default() };
            for step in &steps[at..] {
                plan(&recording, *step, &source, &mut choices).apply(&mut recording);
            }
            for record in &mut recording.records {
                Mark::remove_all(record);
            }
            (recording, choices)
        };

        // Some questions arise only under the strictest answers to earlier ones.
        if choices.open.iter().any(|question| question.scopes.contains(&Scope::default())) {
            let (_, strictest) = read(Answers::new(), true);
            choices.resolved.include(strictest.resolved);
            choices.used.extend(strictest.used);
        }

        let reread = Arc::new(move |answers: &Answers| {
            let (recording, choices) = read(answers.clone(), false);
            (recording, choices.open)
        });
        let questions = choices.open;
        let records = recording.records.len();
        recording.reading.alternatives = Some(Alternatives { questions, reread, records });
    }

    // An unused entry is not an error, because one reading serves many histories.
    let unused: Vec<String> = synonyms.stated.names().filter(|name| !choices.used.contains(name)).collect();
    if !unused.is_empty() {
        recording.notes.push(format!("warning: nothing in this history uses `{}`.", unused.join("`, `")));
    }
    choices.resolved
}

/// Selects the steps. `log` is set if an application's log is read for the built-in models.
fn steps(recording: &Recording, log: Option<&Decoder>, source: &Source) -> Vec<Step> {
    let stated = &source.synonyms.stated;
    let has = |role: Role| log.is_some_and(|log| log.mapping.has(role));
    let any = |fits: fn(&Record) -> bool| recording.records.iter().any(fits);
    let has_marks = log.is_some_and(|log| log.needs_all_records);
    let has_errors = any(|record| Mark::Reply.on(record).is_some())
        || (source.synonyms.is_enabled && any(|record| record.error.is_some() && functions::is_cas(&record.f)));
    let has_composites =
        log.is_some() && any(|record| is_composite(&record.value) || record.key.as_ref().is_some_and(is_composite));
    let has_lists = has_composites
        && log.is_some_and(|log| {
            any(|record| &*record.f == "add" && record.value.items().is_some())
                || (log.mapping.key_parts.is_empty()
                    && any(|record| record.key.iter().any(|key| key.items().is_some())))
        });

    let expire: Step = match log {
        Some(log) if log.mapping.is_lease_guessed => leases::doubt_after_timeout,
        Some(_) if has_marks && any(|record| locks::acquires(&record.f) == Some(true)) => leases::release_expired,
        _ => expiry::delete_expired,
    };
    let steps: [(bool, Step); 15] = [
        (has_marks, absence::spelled_out),
        (has(Role::Offset), offsets::attach),
        (log.is_some() || !stated.functions.is_empty() || names::table(recording, source).is_some(), names::translate),
        (has(Role::Limit), limits::attach),
        (has(Role::Version) || !stated.versions.is_empty(), versions::resolve),
        (log.is_some() && (has_marks || source.ignored.has_cells()), contents::resolve),
        (has_marks || has(Role::Version) || stated.has_meanings(), conditions::attach),
        (has_errors || !stated.errors.is_empty(), errors::resolve),
        (
            !stated.functions.is_empty() || source.functions.values().any(|f| functions::is_update(f)),
            absence::missed_updates,
        ),
        (has_marks || !stated.totals.is_empty(), increments::apply_totals),
        (has_composites, documents::resolve),
        (has_composites, siblings::doubt),
        (log.is_some() || !stated.initial.is_empty(), initial::resolve),
        (has_lists, batches::doubt),
        (has_marks && has(Role::Ttl), expire),
    ];
    steps.into_iter().filter_map(|(is_needed, step)| is_needed.then_some(step)).collect()
}
