//! Finds the wrong final values of registers that keep concurrent values as *siblings*.
//!
//! A write or delete replaces the siblings in its *context*: the result of its client's last read of
//! the key, unless an earlier change has used that. A delete without a context removes the values that
//! one replica has. Reads and final entries list their siblings as `2 siblings: [285, 292]`.
//!
//! The client of a subject may keep a larger context, so its change may also replace any value that it has
//! read or written before.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::Facts;
use crate::checker::case::{FinalEntry, FinalState};
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use hearsay_history::event::{Function, OpIndex, Operation, Outcome, RunHistory};
use hearsay_history::siblings::{parse, values_read};

pub(crate) const ASSUMPTION: &str = "A write replaces only the siblings that its client has read.";

/// Returns the sorted siblings of an entry, or `None` if it is not a register with siblings.
pub(super) fn siblings(entry: &FinalEntry) -> Option<Vec<u64>> {
    let values = BTreeSet::from_iter(parse(entry.content.as_deref())?);
    Some(values.into_iter().collect())
}

/// Returns whether a final state lists siblings. Otherwise it has only the largest one.
pub(super) fn are_listed(state: &FinalState, options: &CheckOptions) -> bool {
    state.entries.iter().any(|entry| siblings(entry).is_some()) || (options.siblings && state.entries.is_empty())
}

/// A sibling that is lost, or that is stored although it was replaced.
pub(crate) struct WrongSibling<'h> {
    pub(crate) key: &'h str,
    pub(crate) kind: Kind,
    pub(crate) sentence: String,
    pub(crate) operations: Vec<OpIndex>,
}

/// The changes of one key.
#[derive(Default)]
struct KeyChanges<'h> {
    /// The changes that did not fail, each with the read that gave it its context.
    changes: Vec<(&'h Operation, Option<&'h Operation>)>,
    /// The latest successful read or attempted change of each client.
    latest: BTreeMap<u64, &'h Operation>,
    /// The earliest completion of a read of each value.
    first_reads: BTreeMap<u64, u64>,
    /// A change may have replaced any value that was read by this time.
    read_by: Option<u64>,
    /// A change may have replaced any value whose write began by this time.
    written_by: Option<u64>,
    /// The values that each client has read or written since its latest change, if clients manage the contexts.
    seen: BTreeMap<u64, Vec<u64>>,
    /// The values that a client had seen before one of its changes.
    seen_before_change: BTreeSet<u64>,
    /// The clients whose latest read was unanswered. A late reply may have given them any context.
    unanswered: BTreeSet<u64>,
}

impl KeyChanges<'_> {
    /// Follows an operation that did not fail.
    fn note_seen(&mut self, client: u64, operation: &Operation) {
        let seen = self.seen.entry(client).or_default();
        if operation.f == Function::Read {
            seen.extend(values_read(operation));
        } else {
            self.seen_before_change.extend(std::mem::replace(seen, Vec::from_iter(operation.value)));
        }
    }
}

fn changes_by_key<'h>(history: &'h RunHistory, facts: &Facts<'_>) -> BTreeMap<&'h str, KeyChanges<'h>> {
    let mut keys = BTreeMap::<&str, KeyChanges<'_>>::new();
    let mut scans = BTreeMap::new();
    for operation in &history.operations {
        let process = operation.process.0;
        let client = facts.client_slots.and_then(|slots| process.checked_rem(slots)).unwrap_or(process);
        let name = operation.key.as_str();
        let ended = operation.acknowledged().unwrap_or(u64::MAX);
        if operation.f == Function::Read && operation.outcome == Outcome::Info && facts.semantics.has_client_contexts()
        {
            keys.entry(name).or_default().unanswered.insert(client);
        }
        if operation.f.is_read() && operation.outcome != Outcome::Ok {
            continue;
        }
        if operation.f == Function::Scan {
            scans.insert(client, operation);
            continue;
        }

        let key = keys.entry(name).or_default();
        let previous = key.latest.insert(client, operation);
        if facts.semantics.has_client_contexts() && operation.outcome != Outcome::Fail {
            key.note_seen(client, operation);
        }
        if operation.f == Function::Read {
            key.unanswered.remove(&client);
            for value in facts.client_slots.map_or_else(|| values_read(operation), |_| Vec::new()) {
                key.first_reads.entry(value).and_modify(|first| *first = ended.min(*first)).or_insert(ended);
            }
        } else if operation.outcome != Outcome::Fail {
            // A scan may replace the context, and it records only one sibling of each key.
            let scan = scans.get(&client).filter(|scan| previous.is_none_or(|previous| previous.index < scan.index));
            // A client program loses its contexts when its session ends.
            let is_remembered = |read: &Operation| {
                !facts.semantics.has_client_contexts()
                    || facts.semantics.session(read) == facts.semantics.session(operation)
            };
            let is_unknown = key.unanswered.contains(&client);
            let context = previous.filter(|read| read.f == Function::Read && scan.is_none() && is_remembered(read));
            let context = if is_unknown { None } else { context };
            key.written_by = key.written_by.max(scan.and_then(|scan| scan.completed));
            if is_unknown || (operation.f == Function::Delete && context.is_none()) {
                key.written_by = key.written_by.max(Some(ended));
            }
            // The process may continue any client.
            if previous.is_none() && facts.client_slots.is_none() {
                key.read_by = Some(operation.invoked);
                key.written_by = key.written_by.max((!scans.is_empty()).then_some(operation.invoked));
            }
            key.changes.push((operation, context));
        }
    }
    keys
}

/// The numbers of acknowledged writes that the final state had to hold or to lack.
#[derive(Clone, Copy, Default)]
pub(crate) struct SiblingCounts {
    /// The writes that had to survive.
    pub(crate) required: u64,
    /// Those of them that had to survive a later write.
    before_write: u64,
    /// Those of them that had to survive a later delete.
    before_delete: u64,
    /// The writes that a change had to replace.
    replaced: u64,
}

impl SiblingCounts {
    /// Returns the counts under their names in the evidence of a verdict.
    pub(crate) fn evidence(self) -> impl Iterator<Item = (String, f64)> {
        let counts = [
            ("siblings_before_write", self.before_write),
            ("siblings_before_delete", self.before_delete),
            ("siblings_replaced", self.replaced),
        ];
        counts.into_iter().map(|(name, count)| (name.to_owned(), count as f64))
    }
}

/// Returns the wrong siblings, and the numbers of those that could have been wrong.
///
/// A value is lost if no replica holds it, and it is back if every replica holds it. It is also back
/// if every replica that holds its final replacement holds both values. Unless `only_acknowledged`
/// is set, an indeterminate write that is stored must also have replaced its context.
pub(crate) fn find_wrong_siblings<'h>(
    history: &'h RunHistory,
    state: &FinalState,
    facts: &Facts<'_>,
    only_acknowledged: bool,
) -> (Vec<WrongSibling<'h>>, SiblingCounts) {
    let mut holders = BTreeMap::<(&str, u64), BTreeSet<&str>>::new();
    let nobody = BTreeSet::new();
    for entry in &state.entries {
        for value in siblings(entry).into_iter().flatten() {
            holders.entry((&entry.key, value)).or_default().insert(&entry.node);
        }
    }

    let mut wrong = Vec::new();
    let mut counts = SiblingCounts::default();
    for (key, known) in changes_by_key(history, facts) {
        let mut maybe_replaced = BTreeSet::new();
        let mut replaced = BTreeMap::new();
        let holders = |change: &Operation| change.value.and_then(|value| holders.get(&(key, value))).unwrap_or(&nobody);
        let mut final_writes = BTreeSet::new();
        let last_start = |f: Function| {
            let mut changes = known.changes.iter().map(|(change, _)| change);
            changes.rfind(|change| change.f == f && change.outcome == Outcome::Ok).map(|change| change.invoked)
        };
        let last_write = last_start(Function::Write);
        let last_delete = last_start(Function::Delete);
        // A value is replaced only by a change that began after its write.
        for &(change, context) in known.changes.iter().rev() {
            let copies = holders(change).len() as u64;
            let replacement: Option<(&Operation, OpIndex)> =
                change.value.and_then(|value| replaced.get(&value).copied());
            let may_be_gone = change.value.is_none_or(|value| {
                maybe_replaced.contains(&value)
                    || known.seen_before_change.contains(&value)
                    || known.written_by >= Some(change.invoked)
                    || known.first_reads.get(&value).is_some_and(|read| known.read_by >= Some(*read))
            });
            if let Some(read) = context {
                let values = values_read(read);
                if change.outcome == Outcome::Ok || (copies > 0 && !only_acknowledged) || replacement.is_some() {
                    replaced.extend(values.iter().map(|value| (*value, (change, read.index))));
                }
                // An indeterminate write that vanished cannot be the reason why other values did.
                if change.outcome == Outcome::Ok || copies > 0 || may_be_gone {
                    maybe_replaced.extend(values);
                }
            }

            let Operation { process, index, value: Some(value), .. } = *change else { continue };
            counts.replaced += u64::from(replacement.is_some());
            let is_everywhere = copies >= state.replication;
            let is_next_to =
                |later: &Operation| final_writes.contains(&later.index) && holders(later).is_subset(holders(change));
            if let Some((later, read)) = replacement.filter(|(later, _)| is_everywhere || is_next_to(later)) {
                let holds = if is_everywhere { "holds" } else { "with the new value also holds" };
                let action =
                    later.value.map_or_else(|| "deleted it".to_owned(), |new| format!("replaced it with {new}"));
                let sentence = format!(
                    "Key {key}: the client of {} read {value} ({read}) and {action} ({}), but every replica {holds} {value}.",
                    later.process, later.index
                );
                wrong.push(WrongSibling {
                    key,
                    kind: Kind::Resurrection,
                    sentence,
                    operations: vec![later.index, read, index],
                });
            }

            if change.outcome != Outcome::Ok || may_be_gone {
                continue;
            }
            counts.required += 1;
            counts.before_write += u64::from(last_write > change.acknowledged());
            counts.before_delete += u64::from(last_delete > change.acknowledged());
            if copies == 0 {
                let sentence = format!(
                    "Key {key}: {process} wrote {value} ({index}), and the write was acknowledged. No client replaced or \
                     deleted that value, but no replica holds it."
                );
                wrong.push(WrongSibling { key, kind: Kind::LostSibling, sentence, operations: vec![index] });
            } else {
                final_writes.insert(index);
            }
        }
    }
    (wrong, counts)
}
