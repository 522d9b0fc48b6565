//! Accounts for reads that return more fields of a document than a write stored.

use std::collections::{BTreeMap, BTreeSet};

use super::absence::{observed, stored};
use super::edits::{Edits, by_key};
use hearsay_history::recording::datum::Datum;
use hearsay_history::recording::pairing::RecordedOperation;

/// The names that lead to a field of a document.
type Path<'r> = Vec<&'r Datum>;

pub(super) fn resolve<'r>(operations: &[RecordedOperation<'r>], edits: &mut Edits<'r>) {
    let written: BTreeSet<&Datum> =
        operations.iter().filter_map(|it| stored(it)?.entries()).flatten().map(|(name, _)| name).collect();
    if written.is_empty() {
        return;
    }

    // The store adds a field such as an ID to every document.
    let results = || operations.iter().filter_map(|it| observed(it)?.entries());
    let mut added: BTreeMap<&Datum, usize> = BTreeMap::new();
    for (name, _) in results().flatten().filter(|(name, _)| !written.contains(name)) {
        *added.entry(name).or_default() += 1;
    }
    let reads = results().filter(|entries| entries.iter().any(|(name, _)| written.contains(name))).count();
    added.retain(|_, count| *count == reads);

    edits.note("The fields of documents that all reads return and that no client writes are not checked.");
    for operations in by_key(operations) {
        resolve_key(&operations, &added, edits);
    }
}

/// Removes the `added` fields from the results. Makes violations uncertain if a result that no client wrote
/// could come from partial updates.
fn resolve_key<'r>(operations: &[RecordedOperation<'r>], added: &BTreeMap<&Datum, usize>, edits: &mut Edits<'r>) {
    let documents: BTreeSet<&Datum> = operations.iter().filter_map(stored).collect();
    let mut writers: BTreeMap<Path<'_>, usize> = BTreeMap::new();
    let mut written = BTreeSet::new();
    for (path, value) in documents.iter().flat_map(|document| leaves(document)) {
        *writers.entry(path.clone()).or_default() += 1;
        written.insert((path, value));
    }

    for read in operations {
        let Some((entries, completion)) = observed(read).and_then(Datum::entries).zip(read.completion) else {
            continue;
        };
        let result = Datum::Map(entries.iter().filter(|(name, _)| !added.contains_key(name)).cloned().collect());
        if edits.changes.caveat.is_none() && !documents.contains(&result) {
            let mut fields = leaves(read.value());
            fields.retain(|(path, _)| path.first().is_none_or(|name| !added.contains_key(name)));
            let is_in_all_writes = |path: &Path<'r>| writers.get(path) == Some(&documents.len());
            let is_explained = |field: &(Path<'r>, &'r Datum)| !is_in_all_writes(&field.0) || written.contains(field);
            if fields.iter().all(is_explained) && !fields.iter().all(|(path, _)| is_in_all_writes(path)) {
                edits.changes.caveat = Some(format!(
                    "The document on line {} has fields that some writes lack, so writes may change only a part of it. \
                     Log the complete document of each write, or log each field as a key.",
                    completion.line
                ));
            }
        }
        if !added.is_empty() {
            edits.record(completion).value = result;
        }
    }
}

/// Returns the values in a document that are not documents themselves, each with its path.
fn leaves(document: &Datum) -> Vec<(Path<'_>, &Datum)> {
    let mut found = Vec::new();
    let mut pending = vec![(Path::new(), document)];
    while let Some((path, value)) = pending.pop() {
        match value.entries() {
            Some(entries) => pending.extend(entries.iter().map(|(name, value)| ([&path[..], &[name]].concat(), value))),
            None => found.push((path, value)),
        }
    }
    found
}
