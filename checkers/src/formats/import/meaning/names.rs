//! Translates the function names whose meaning depends on the data type.
//!
//! A history is translated only if no model understands it as it is, and only if one data type
//! accounts for all of its functions.

use std::collections::{BTreeMap, BTreeSet};

use super::{absence, edits};
use crate::checker::ignorable::IGNORABLE;
use crate::checker::{per_key, read_results};
use crate::formats::import::fields::synonyms::{
    self, IN_LOGS, IN_QUEUES, IN_REGISTERS, IN_SETS, Synonyms, Translations, standard_name,
};
use crate::history::event::EventType;
use crate::history::recording::datum::{Datum, Text};
use crate::history::recording::{Process, Recording};
use crate::history::registers::from_recording::register_function;
use crate::selection::applicable::applicable;

pub(super) fn translate(recording: &mut Recording, synonyms: &Synonyms) {
    let mut names = per_key::function_names(recording);
    names.retain(|name| {
        let is_neutral = matches!(*name, "watch" | "revision" | "assign" | "subscribe" | "crash");
        synonyms.applies_to(name) && !IGNORABLE.contains(name) && !read_results::is_final_read(name) && !is_neutral
    });
    let Some(table) = data_type(recording, &names) else { return };

    let is_known =
        |name: &str| table == IN_REGISTERS && (register_function(name).is_some() || name == "compare-and-set");
    let renamed: BTreeMap<Text, Text> = names
        .into_iter()
        .filter_map(|name| Some((name, standard_name(table, name)?)))
        .filter(|(name, standard)| name != standard && !is_known(name))
        .map(|(name, standard)| (name.into(), standard.into()))
        .collect();
    if renamed.is_empty() || !applicable(recording).is_empty() {
        return;
    }

    if table == IN_REGISTERS {
        edits::apply(recording, absence::missed_updates);
    }
    for record in &mut recording.records {
        if let Some(standard) = renamed.get(&record.f) {
            record.f = standard.clone();
        }
    }
    recording.notes.extend(renamed.iter().map(|(name, standard)| synonyms::note(name, standard)));
}

/// Returns the table that has all the names and fits the values.
fn data_type(recording: &Recording, names: &[&str]) -> Option<Translations> {
    let fits = |table: Translations, needed: &[&str]| {
        let found: Option<Vec<&str>> = names.iter().map(|name| standard_name(table, name)).collect();
        found.is_some_and(|found| needed.iter().all(|name| found.contains(name)))
    };
    let is_textual = recording.reading.is_textual;

    if fits(IN_REGISTERS, &["put"]) && !read_results::collects_writes(recording) {
        // Without a key, and in Jepsen's tests, each insert creates another row.
        let is_row_write =
            |name: &&str| standard_name(IN_REGISTERS, name) == Some("put") && register_function(name).is_none();
        let has_keys = || is_textual && recording.records.iter().any(|record| record.key.is_some());
        return (!names.iter().any(is_row_write) || has_keys()).then_some(IN_REGISTERS);
    }
    if is_textual && fits(IN_SETS, &["add"]) && read_results::any_collection(recording) {
        // A delete without an element removes the entire set.
        let clears = recording.records.iter().any(|record| &*record.f == "delete" && record.value.is_nil());
        return (!clears).then_some(IN_SETS);
    }

    let has_lists = || recording.client_records().any(|record| record.value.items().is_some() && &*record.f != "drain");
    if fits(IN_QUEUES, &["enqueue", "dequeue"]) && !has_lists() {
        return (!is_fan_out(recording)).then_some(IN_QUEUES);
    }
    let has_offsets = || recording.records.iter().any(|record| record.value.get("offset").is_some());
    (is_textual && fits(IN_LOGS, &["send"]) && has_offsets()).then_some(IN_LOGS)
}

/// Whether most messages reach several consumers, as they do in a topic but not in a queue.
fn is_fan_out(recording: &Recording) -> bool {
    let mut consumers: BTreeMap<(Option<&Datum>, &Datum), BTreeSet<&Process>> = BTreeMap::new();
    for record in recording.client_records().filter(|record| record.kind == EventType::Ok && !record.value.is_nil()) {
        if standard_name(IN_QUEUES, &record.f) == Some("dequeue") {
            consumers.entry((record.key.as_ref(), &record.value)).or_default().insert(&record.process);
        }
    }

    let shared = consumers.values().filter(|processes| processes.len() > 1).count();
    shared > 1 && shared * 2 > consumers.len()
}
