//! Finds committed appends and register writes that the final reads lack.
//!
//! A list must contain every committed append. A register must not be nil after a committed write,
//! and must not hold a value that a committed transaction saw or wrote and then replaced. Blind
//! writes of different transactions may take effect in any order.

use std::collections::{BTreeMap, BTreeSet};

use super::{Loss, final_read_label, is_acknowledged_before};
use crate::checker::per_key::{abbreviated_list, operation_label};
use crate::verdict::kind::Kind;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;
use hearsay_history::transactions::micro_operations::{Function, list_items, parse_micro_operation};
use hearsay_history::util::text::capitalized;

/// A transaction, and the value that it read or wrote.
type Access<'a> = (&'a PairedOperation<'a>, &'a Datum);

/// The accesses of one key by transactions that did not fail.
#[derive(Default)]
struct Key<'a> {
    appends: Vec<Access<'a>>,
    writes: Vec<Access<'a>>,
    /// For each value that was definitely replaced, the first committed write that replaced it.
    replaced: BTreeMap<&'a Datum, Access<'a>>,
    /// The last final read at each node.
    final_reads: BTreeMap<Option<&'a str>, Access<'a>>,
}

fn micro_operations(value: &Datum) -> impl DoubleEndedIterator<Item = (Function, &Datum, &Datum)> {
    list_items(value).iter().filter_map(parse_micro_operation)
}

/// Returns a loss for each key whose final reads lack a committed write.
pub(super) fn find_losses(operations: &[PairedOperation<'_>], final_reads: &[&PairedOperation<'_>]) -> Vec<Loss> {
    let mut keys: BTreeMap<(Option<&Datum>, &Datum), Key<'_>> = BTreeMap::new();
    for read in final_reads {
        let reads = micro_operations(read.value()).take_while(|(function, ..)| matches!(function, Function::Read));
        for (_, name, value) in reads {
            let key = keys.entry((read.key(), name)).or_default();
            key.final_reads.insert(read.invocation().node().map(|node| &**node), (read, value));
        }
    }

    for transaction in operations.iter().filter(|operation| operation.outcome != Outcome::Fail) {
        for (function, name, value) in micro_operations(transaction.argument()) {
            match (function, keys.get_mut(&(transaction.key(), name))) {
                (Function::Append, Some(key)) => key.appends.push((transaction, value)),
                (Function::Write, Some(key)) => key.writes.push((transaction, value)),
                _ => {}
            }
        }

        let mut last_writes: BTreeMap<&Datum, &Datum> = BTreeMap::new();
        for (function, name, value) in transaction.result().into_iter().flat_map(micro_operations).rev() {
            if matches!(function, Function::Write) {
                last_writes.entry(name).or_insert(value);
            }
            if let Some(last) = last_writes.get(name).filter(|last| **last != value)
                && let Some(key) = keys.get_mut(&(transaction.key(), name))
            {
                key.replaced.entry(value).or_insert((transaction, last));
            }
        }
    }

    let losses =
        keys.iter().filter_map(
            |((_, name), key)| {
                if key.writes.is_empty() { key.lost_appends(name) } else { key.lost_write(name) }
            },
        );
    losses.collect()
}

impl<'a> Key<'a> {
    /// Finds the committed appends that a final read of the list lacks.
    fn lost_appends(&self, name: &Datum) -> Option<Loss> {
        // For the index of each lost append, the reads that lack it.
        let mut lost: BTreeMap<usize, Vec<&PairedOperation<'_>>> = BTreeMap::new();
        for (read, list) in self.final_reads.values() {
            let present: BTreeSet<&Datum> = list.items().unwrap_or_default().iter().collect();
            for (at, (append, element)) in self.appends.iter().enumerate() {
                if is_acknowledged_before(append, read) && !present.contains(element) {
                    lost.entry(at).or_default().push(read);
                }
            }
        }

        let (at, reads) = lost.iter().min_by_key(|(_, reads)| std::cmp::Reverse(reads.len()))?;
        let (append, element) = self.appends[*at];
        let who = capitalized(&operation_label(append));
        let all = abbreviated_list(lost.keys().map(|at| self.appends[*at].1));
        Some(Loss {
            kind: Kind::Lost,
            count: lost.len() as u64,
            is_recoverable: reads.len() < self.final_reads.len(),
            explanation: vec![
                format!("{who} appended {element} to key {name}, and the transaction committed."),
                format!("The {} lacks that element. Lost elements: {all}.", final_read_label(reads[0])),
            ],
            operations: vec![append.index(), reads[0].index()],
        })
    }

    /// Finds a committed write that is newer than a final value of the register.
    fn lost_write(&self, name: &Datum) -> Option<Loss> {
        let outdated: Vec<_> =
            self.final_reads.values().filter_map(|read| Some((*read, self.newer_write(*read)?))).collect();
        let ((read, value), (write, written)) = outdated.first()?;

        let who = capitalized(&operation_label(write));
        let origin = if value.is_nil() { "the initial value" } else { "which that transaction had overwritten" };
        Some(Loss {
            kind: Kind::Lost,
            count: 1,
            is_recoverable: outdated.len() < self.final_reads.len(),
            explanation: vec![
                format!("{who} wrote {written} to key {name}, and the transaction committed."),
                format!("The {} returned {value}, {origin}.", final_read_label(read)),
            ],
            operations: vec![write.index(), read.index()],
        })
    }

    /// Returns a write that committed before the read and is definitely newer than its value.
    fn newer_write(&self, access: Access<'a>) -> Option<Access<'a>> {
        let (read, value) = access;
        let precedes_read = |(write, _): &Access<'_>| is_acknowledged_before(write, read);
        match (value.is_nil(), self.writes.iter().filter(|(_, written)| *written == value).count()) {
            (true, 0) => self.writes.iter().copied().find(precedes_read),
            (false, 0 | 1) => self.replaced.get(value).copied().filter(precedes_read),
            // Another write may have restored the value.
            _ => None,
        }
    }
}
