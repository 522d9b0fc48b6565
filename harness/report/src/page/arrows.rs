//! Derives the ordering arrows that the timeline draws between the operations of a counterexample.
//!
//! A verdict names operations but not their relations. For registers, three relations can be
//! derived: a client's operations are in program order, a read follows the write that it returns,
//! and a stale read precedes the write that it missed. [`super::reasons`] covers other data types.
//! Real-time order connects any remaining operations. A cycle of arrows is the contradiction.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hearsay_checkers::{Outcome, Verdict};
use serde::Serialize;

use super::PageOperation;
use super::reasons::{cycle_arrows, element_arrows, puts_of};

/// The maximum number of a counterexample's operations that get arrows.
const CONNECTED_MAX: usize = 12;

/// An ordering constraint between two operations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Arrow {
    /// The position of the earlier operation in the page's list.
    pub(super) from: usize,
    /// The position of the later operation.
    pub(super) to: usize,
    /// The reason for the order, as a sentence.
    pub(super) why: String,
}

/// Returns the arrows between the operations at the positions `named`, and the positions of the
/// additional writes that the arrows need.
pub(super) fn arrows(operations: &[PageOperation], named: &[usize], verdict: &Verdict) -> (Vec<Arrow>, Vec<usize>) {
    let mut shown: Vec<usize> = named.iter().copied().take(CONNECTED_MAX).collect();
    let writers = writers_of(operations, &shown);
    let puts = puts_of(operations, &shown);
    let added: BTreeSet<usize> = writers.values().flatten().chain(puts.values()).copied().collect();
    let mut added: Vec<usize> = added.into_iter().filter(|position| !shown.contains(position)).collect();
    shown.extend(&added);
    shown.sort_unstable();
    shown.dedup();

    let mut arrows = cycle_arrows(operations, &shown, verdict);
    arrows.extend(element_arrows(operations, &shown, &puts));
    let mut add_arrow = |from: usize, to: usize, why: String| arrows.push(Arrow { from, to, why });
    let name = |position: usize| format!("op {}", operations[position].index);
    for (at, &one) in shown.iter().enumerate() {
        let same = |other: &&usize| operations[**other].process == operations[one].process;
        if let Some(&next) = shown[at + 1..].iter().find(same) {
            let process = operations[one].process;
            add_arrow(
                one,
                next,
                format!("{} before {}: process {process} ran them in this order.", name(one), name(next)),
            );
        }
    }
    for (&read, writer) in &writers {
        let value = shown_value(&operations[read]);
        if let Some(writer) = *writer {
            add_arrow(
                writer,
                read,
                format!("{} before {}: the read returned the written value {value}.", name(writer), name(read)),
            );
        }
        for &write in shown.iter().filter(|position| is_write(&operations[**position])) {
            let same_key = operations[write].key == operations[read].key;
            let is_newer = match *writer {
                Some(writer) => writer != write && ended_before(&operations[writer], &operations[write]),
                None => nothing_was_deleted(operations, read),
            };
            if same_key && is_newer {
                let missed = shown_value(&operations[write]);
                let why = format!(
                    "{} before {}: the read returned {value}, which is older than {missed}.",
                    name(read),
                    name(write)
                );
                add_arrow(read, write, why);
            }
        }
    }
    for pair in named.iter().copied().take(CONNECTED_MAX).collect::<Vec<_>>().windows(2) {
        let one = pair[0].min(pair[1]);
        let other = pair[0].max(pair[1]);
        if ended_before(&operations[one], &operations[other]) && !has_path(&arrows, one, other) {
            let why =
                format!("{} before {}: the first completed before the second was invoked.", name(one), name(other));
            arrows.push(Arrow { from: one, to: other, why });
        }
    }
    let arrows = shortest_cycle(&arrows).unwrap_or(arrows);
    added.retain(|position| arrows.iter().any(|arrow| arrow.from == *position || arrow.to == *position));
    (arrows, added)
}

/// Returns the shortest cycle, which shows the contradiction without irrelevant arrows.
fn shortest_cycle(arrows: &[Arrow]) -> Option<Vec<Arrow>> {
    let cycle = |first: &Arrow| {
        // Search breadth-first for a path back to the start of the first arrow.
        let mut incoming_arrow = BTreeMap::from([(first.to, first)]);
        let mut next = VecDeque::from([first.to]);
        while let Some(position) = next.pop_front() {
            if position == first.from {
                let mut cycle = vec![incoming_arrow[&position]];
                while cycle[cycle.len() - 1] != first {
                    cycle.push(incoming_arrow[&cycle[cycle.len() - 1].from]);
                }
                return Some(cycle.into_iter().rev().cloned().collect::<Vec<_>>());
            }
            for arrow in arrows.iter().filter(|arrow| arrow.from == position) {
                if let Entry::Vacant(entry) = incoming_arrow.entry(arrow.to) {
                    entry.insert(arrow);
                    next.push_back(arrow.to);
                }
            }
        }
        None
    };
    arrows.iter().filter_map(cycle).min_by_key(Vec::len)
}

/// Maps each read to the only write of its value, or to `None` if it returned no value.
fn writers_of(operations: &[PageOperation], shown: &[usize]) -> BTreeMap<usize, Option<usize>> {
    let mut writers = BTreeMap::new();
    for &read in shown.iter().filter(|position| operations[**position].f == "read" && is_ok(&operations[**position])) {
        let value = &operations[read].value;
        if value.is_none() {
            writers.insert(read, None);
            continue;
        }
        let wrote =
            |other: &PageOperation| other.f == "write" && other.key == operations[read].key && other.value == *value;
        let mut found = operations.iter().enumerate().filter(|(_, other)| wrote(other)).map(|(position, _)| position);
        // If the value was written twice, the writer is ambiguous.
        if let Some(writer) = found.next()
            && found.next().is_none()
        {
            writers.insert(read, Some(writer));
        }
    }
    writers
}

pub(super) fn is_ok(operation: &PageOperation) -> bool {
    operation.outcome == Outcome::Ok
}

fn is_write(operation: &PageOperation) -> bool {
    operation.f == "write" && operation.outcome != Outcome::Fail
}

pub(super) fn ended_before(one: &PageOperation, other: &PageOperation) -> bool {
    is_ok(one) && one.ended.is_some_and(|ended| ended < other.invoked)
}

/// Whether no delete can precede the read, so that an empty result means that it preceded all
/// writes.
fn nothing_was_deleted(operations: &[PageOperation], read: usize) -> bool {
    let read = &operations[read];
    let until = read.ended.unwrap_or(u64::MAX);
    let mut earlier = operations.iter().take_while(|other| other.invoked <= until);
    !earlier.any(|other| other.f == "delete" && other.key == read.key && other.outcome != Outcome::Fail)
}

/// Returns the operation's value for display, truncated if it is long.
pub(super) fn shown_value(operation: &PageOperation) -> String {
    const SHOWN_MAX: usize = 40;
    let value = operation.value.as_deref().unwrap_or("null");
    let mut short: String = value.chars().take(SHOWN_MAX).collect();
    if short.len() < value.len() {
        short.push('…');
    }
    short
}

/// Whether a path of arrows leads from `from` to `to`.
fn has_path(arrows: &[Arrow], from: usize, to: usize) -> bool {
    let mut seen = BTreeSet::from([from]);
    let mut next = vec![from];
    while let Some(position) = next.pop() {
        for arrow in arrows.iter().filter(|arrow| arrow.from == position) {
            if arrow.to == to {
                return true;
            }
            if seen.insert(arrow.to) {
                next.push(arrow.to);
            }
        }
    }
    false
}
