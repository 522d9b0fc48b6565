//! Finds the siblings that a scan must return and must omit, if a client program manages the causal contexts.
//!
//! A change must replace the result of the read that directly precedes it. It may replace any other value that its
//! client has seen. A delete without such a read may remove any value, and so may a change after an unanswered read.

use std::collections::BTreeMap;

use crate::checker::read_results::is_read;
use crate::checker::semantics::Semantics;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::siblings;

type Operation<'o, 'r> = &'o PairedOperation<'r>;

/// The changes that can end the life of each sibling.
#[derive(Default)]
pub(super) struct Replacements<'o, 'r> {
    /// The acknowledged change that was the first to replace a value of a key.
    certain: BTreeMap<(&'r str, i64), Operation<'o, 'r>>,
    /// The position at which the first change began whose client had seen a value of a key.
    possible: BTreeMap<(&'r str, i64), u32>,
    /// The changes of each key that may remove any value.
    blind: BTreeMap<&'r str, Vec<Operation<'o, 'r>>>,
}

/// The knowledge of one client about one key.
#[derive(Default)]
struct Context<'o, 'r> {
    /// The values that the client has seen since its latest change.
    seen: Vec<i64>,
    /// The latest successful read, unless a change has followed it.
    read: Option<Operation<'o, 'r>>,
    read_at: Option<u32>,
    unanswered_at: Option<u32>,
}

/// The positions of a client's latest scans.
#[derive(Clone, Copy, Default)]
struct Scans {
    latest: Option<u32>,
    unanswered: Option<u32>,
}

/// Returns the siblings in the value of a row.
pub(super) fn siblings_of(value: &Datum) -> &[Datum] {
    value.as_list().unwrap_or(std::slice::from_ref(value))
}

fn values_read(read: Operation<'_, '_>) -> Vec<i64> {
    let error = read.completion().and_then(|record| record.error());
    match siblings::parse(error.and_then(|error| error.as_name())) {
        Some(values) => values.into_iter().filter_map(|value| value.try_into().ok()).collect(),
        None => Vec::from_iter(read.result().and_then(Datum::as_int)),
    }
}

impl<'o, 'r> Replacements<'o, 'r> {
    /// Follows the contexts of the clients. Returns `None` unless a client program manages them.
    pub(super) fn find(operations: &'o [PairedOperation<'r>], semantics: &Semantics) -> Option<Self> {
        let slots = semantics.context_slots?.max(1);
        let session = |it: Operation<'_, '_>| semantics.sessions.get(&it.index()).copied().unwrap_or(it.client());
        let mut replacements = Replacements::default();
        let mut contexts: BTreeMap<(u64, &str), Context<'_, '_>> = BTreeMap::new();
        let mut scans: BTreeMap<u64, Scans> = BTreeMap::new();
        for operation in operations {
            let Some(key) = operation.key().and_then(Datum::as_name) else { continue };
            let client = operation.client().0 % slots;
            let scans = scans.entry(client).or_default();
            let position = Some(operation.began);
            if operation.f() == "scan" {
                scans.latest = position;
                if operation.outcome == Outcome::Info {
                    scans.unanswered = position;
                }
                for (key, value) in super::scans::parse_rows(operation).unwrap_or_default() {
                    let values = siblings_of(value).iter().filter_map(Datum::as_int);
                    contexts.entry((client, key)).or_default().seen.extend(values);
                }
                continue;
            }

            let context = contexts.entry((client, key)).or_default();
            match (is_read(operation.f()), operation.outcome) {
                (true, Outcome::Ok) => {
                    context.seen.extend(values_read(operation));
                    context.read = Some(operation);
                    context.read_at = position;
                }
                (true, Outcome::Info) => context.unanswered_at = position,
                (true, Outcome::Fail) => {}
                (false, Outcome::Fail) => context.read = None,
                (false, _) => {
                    let is_unknown = context.unanswered_at.max(scans.unanswered) > context.read_at;
                    let is_direct = !is_unknown && scans.latest < context.read_at;
                    let read = context.read.take().filter(|read| is_direct && session(read) == session(operation));
                    if is_unknown || (read.is_none() && operation.f() != "write") {
                        replacements.blind.entry(key).or_default().push(operation);
                    }
                    let seen = std::mem::replace(&mut context.seen, Vec::from_iter(operation.argument().as_int()));
                    replacements.note_change(key, operation, read, seen);
                }
            }
        }
        Some(replacements)
    }

    fn note_change(
        &mut self,
        key: &'r str,
        change: Operation<'o, 'r>,
        read: Option<Operation<'o, 'r>>,
        seen: Vec<i64>,
    ) {
        for value in seen {
            self.possible.entry((key, value)).or_insert(change.began);
        }
        if change.is_ok()
            && let Some(read) = read
        {
            for value in values_read(read) {
                let first = self.certain.entry((key, value)).or_insert(change);
                if change.ended < first.ended {
                    *first = change;
                }
            }
        }
    }

    /// Returns a change that had replaced a value of a key before a scan began.
    pub(super) fn replacement(
        &self,
        key: &'r str,
        value: &Datum,
        scan: Operation<'_, '_>,
    ) -> Option<Operation<'o, 'r>> {
        self.certain.get(&(key, value.as_int()?)).copied().filter(|change| change.ended < Some(scan.began))
    }

    /// Returns whether no change can have removed the value of a write by the end of a scan.
    pub(super) fn survives(&self, key: &'r str, write: Operation<'_, '_>, scan: Operation<'_, '_>) -> bool {
        let is_later = |position: u32| Some(position) > scan.ended;
        let is_harmless =
            |change: &Operation<'_, '_>| is_later(change.began) || change.ended.is_some_and(|end| end < write.began);
        let Some(value) = write.argument().as_int() else { return false };
        self.possible.get(&(key, value)).is_none_or(|position| is_later(*position))
            && self.blind.get(&key).is_none_or(|changes| changes.iter().all(is_harmless))
    }
}
