//! Why one operation of a counterexample comes before another: what the arrows of the timeline say.
//!
//! A verdict names operations, not how they hang together. Three relations can be read from them: a client does one thing after
//! another, a read comes after the write that it returns, and a read of an older value comes before the write that it missed. Other data
//! have theirs ([`super::reasons`]). Where those join nothing, real time does. A circle of arrows is the contradiction.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hearsay_checkers::Outcome;
use serde::Serialize;

use super::PageOperation;
use super::reasons::{element_arrows, puts_of, told_arrows};

/// Operations of one counterexample that are joined; of more the page marks the first.
const JOINED_MAX: usize = 12;

/// One operation comes before another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Arrow {
    /// Place of the earlier one among all operations.
    pub(super) from: usize,
    /// Place of the later one.
    pub(super) to: usize,
    /// Why, as a sentence.
    pub(super) why: String,
}

/// The arrows between the `named` operations (their places), and the places of the writes that belong to them. `explanation`: what
/// the verdict says.
pub(super) fn arrows(
    operations: &[PageOperation],
    named: &[usize],
    explanation: &[String],
) -> (Vec<Arrow>, Vec<usize>) {
    let mut shown: Vec<usize> = named.iter().copied().take(JOINED_MAX).collect();
    let writers = writers_of(operations, &shown);
    let puts = puts_of(operations, &shown);
    let added: BTreeSet<usize> = writers.values().flatten().chain(puts.values()).copied().collect();
    let mut added: Vec<usize> = added.into_iter().filter(|place| !shown.contains(place)).collect();
    shown.extend(&added);
    shown.sort_unstable();
    shown.dedup();

    let mut arrows = told_arrows(operations, &shown, explanation);
    arrows.extend(element_arrows(operations, &shown, &puts));
    let mut join = |from: usize, to: usize, why: String| arrows.push(Arrow { from, to, why });
    let name = |place: usize| format!("op {}", operations[place].index);
    for (at, &one) in shown.iter().enumerate() {
        let same = |other: &&usize| operations[**other].process == operations[one].process;
        if let Some(&next) = shown[at + 1..].iter().find(same) {
            let process = operations[one].process;
            join(one, next, format!("{} before {}: process {process} ran them in this order.", name(one), name(next)));
        }
    }
    for (&read, writer) in &writers {
        let value = shown_value(&operations[read]);
        if let Some(writer) = *writer {
            join(
                writer,
                read,
                format!("{} before {}: the read returned the written value {value}.", name(writer), name(read)),
            );
        }
        for &write in shown.iter().filter(|place| is_write(&operations[**place])) {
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
                join(read, write, why);
            }
        }
    }
    for pair in named.iter().copied().take(JOINED_MAX).collect::<Vec<_>>().windows(2) {
        let (one, other) = (pair[0].min(pair[1]), pair[0].max(pair[1]));
        if ended_before(&operations[one], &operations[other]) && !arrows_lead(&arrows, one, other) {
            let why =
                format!("{} before {}: the first completed before the second was invoked.", name(one), name(other));
            arrows.push(Arrow { from: one, to: other, why });
        }
    }
    let arrows = shortest_circle(&arrows).unwrap_or(arrows);
    added.retain(|place| arrows.iter().any(|arrow| arrow.from == *place || arrow.to == *place));
    (arrows, added)
}

/// The fewest arrows that lead from an operation back to itself: they are the contradiction, and the others only beside it.
fn shortest_circle(arrows: &[Arrow]) -> Option<Vec<Arrow>> {
    let circle = |first: &Arrow| {
        // Breadth first: where each operation was come to from, until the beginning of the first arrow is met again.
        let (mut came_by, mut next) = (BTreeMap::from([(first.to, first)]), VecDeque::from([first.to]));
        while let Some(place) = next.pop_front() {
            if place == first.from {
                let mut circle = vec![came_by[&place]];
                while circle[circle.len() - 1] != first {
                    circle.push(came_by[&circle[circle.len() - 1].from]);
                }
                return Some(circle.into_iter().rev().cloned().collect::<Vec<_>>());
            }
            for arrow in arrows.iter().filter(|arrow| arrow.from == place) {
                if let Entry::Vacant(entry) = came_by.entry(arrow.to) {
                    entry.insert(arrow);
                    next.push_back(arrow.to);
                }
            }
        }
        None
    };
    arrows.iter().filter_map(circle).min_by_key(Vec::len)
}

/// Of each read that returned something, the one write of that value; `None`: it returned nothing.
fn writers_of(operations: &[PageOperation], shown: &[usize]) -> BTreeMap<usize, Option<usize>> {
    let mut writers = BTreeMap::new();
    for &read in shown.iter().filter(|place| operations[**place].f == "read" && is_ok(&operations[**place])) {
        let value = &operations[read].value;
        if value.is_none() {
            writers.insert(read, None);
            continue;
        }
        let wrote =
            |other: &PageOperation| other.f == "write" && other.key == operations[read].key && other.value == *value;
        let mut found = operations.iter().enumerate().filter(|(_, other)| wrote(other)).map(|(place, _)| place);
        // Of a value that was written twice nobody knows which write was read.
        if let (Some(writer), None) = (found.next(), found.next()) {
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

/// Whether a read of nothing can only mean that nothing had been written.
fn nothing_was_deleted(operations: &[PageOperation], read: usize) -> bool {
    let read = &operations[read];
    let until = read.ended.unwrap_or(u64::MAX);
    let mut begun = operations.iter().take_while(|other| other.invoked <= until);
    !begun.any(|other| other.f == "delete" && other.key == read.key && other.outcome != Outcome::Fail)
}

pub(super) fn shown_value(operation: &PageOperation) -> String {
    const SHOWN_MAX: usize = 40;
    let value = operation.value.as_deref().unwrap_or("null");
    let mut short: String = value.chars().take(SHOWN_MAX).collect();
    if short.len() < value.len() {
        short.push('…');
    }
    short
}

/// Whether arrows lead from one to the other, over others too.
fn arrows_lead(arrows: &[Arrow], from: usize, to: usize) -> bool {
    let (mut seen, mut next) = (BTreeSet::from([from]), vec![from]);
    while let Some(place) = next.pop() {
        for arrow in arrows.iter().filter(|arrow| arrow.from == place) {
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
