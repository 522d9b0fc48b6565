//! Decides whether an element that clients add and remove must be in a read of its set.
//!
//! Each element is a regular register (Lamport, *On interprocess communication*, 1986) whose writes
//! are its adds and removals. A change is *overwritten* for a read if an opposite change began after
//! it had ended, and was acknowledged before the read began. A read may reflect any change that had
//! begun and was not overwritten. An indeterminate change never ends, but an add has taken effect
//! once a read returns the element and no other add can explain that.

use std::collections::BTreeMap;

use super::history::{contents, is_add};
use crate::checker::read_results::is_read;
use hearsay_history::event::Outcome;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::Datum;

pub(super) type Operation<'o, 'r> = &'o PairedOperation<'r>;

/// The elements that clients tried to add or remove.
pub(super) type Elements<'o, 'r> = BTreeMap<&'r Datum, Element<'o, 'r>>;

/// Returns the elements that an operation tries to remove. Its argument is one element or a list.
pub(crate) fn removed<'r>(operation: &PairedOperation<'r>) -> &'r [Datum] {
    let argument = operation.argument();
    if operation.f() != "remove" || argument.is_nil() {
        return &[];
    }
    argument.items().unwrap_or(std::slice::from_ref(argument))
}

fn end(operation: &PairedOperation<'_>) -> u32 {
    operation.ended.unwrap_or(u32::MAX)
}

/// An operation without an invocation begins at the position where its client's previous one ended.
fn precedes(first: &PairedOperation<'_>, second: &PairedOperation<'_>) -> bool {
    end(first) < second.began || (end(first) == second.began && first.client() == second.client())
}

/// Either the adds or the removals of one element, without those that failed.
#[derive(Default)]
struct Changes<'o, 'r> {
    /// Each change in invocation order, with the operation by whose end this change and all earlier
    /// ones had taken effect.
    by_start: Vec<(Operation<'o, 'r>, Operation<'o, 'r>)>,
    /// The position of each acknowledgment in ascending order, with the change that began last among
    /// those acknowledged by then.
    by_end: Vec<(u32, Operation<'o, 'r>)>,
}

impl<'o, 'r> Changes<'o, 'r> {
    fn push(&mut self, change: Operation<'o, 'r>) {
        if change.outcome != Outcome::Fail {
            self.by_start.push((change, change));
        }
        if change.is_ok() {
            self.by_end.push((end(change), change));
        }
    }

    fn index_acknowledgments(&mut self) {
        self.by_end.sort_by_key(|(ended, _)| *ended);
        for at in 1..self.by_end.len() {
            self.by_end[at].1 = std::cmp::max_by_key(self.by_end[at - 1].1, self.by_end[at].1, |change| change.began);
        }
    }

    /// Makes the entries of `by_start` in this range account for their predecessors.
    fn accumulate(&mut self, from: usize, to: usize) {
        for at in from.max(1)..to {
            self.by_start[at].1 = std::cmp::max_by_key(self.by_start[at - 1].1, self.by_start[at].1, |last| end(last));
        }
    }

    /// Counts the changes that had begun when the read ended.
    fn begun(&self, read: &PairedOperation<'_>) -> usize {
        self.by_start.partition_point(|(change, _)| !precedes(read, change))
    }

    /// Returns the change that began last among those acknowledged before the read began.
    fn acknowledged(&self, read: &PairedOperation<'_>) -> Option<Operation<'o, 'r>> {
        let count = self.by_end.partition_point(|(ended, _)| *ended < read.began);
        self.by_end[..count].last().map(|(_, change)| *change)
    }

    /// Whether `opposite` overwrites the first `count` changes.
    fn are_overwritten(&self, count: usize, opposite: &PairedOperation<'_>) -> bool {
        self.by_start[..count].last().is_none_or(|(_, last)| precedes(last, opposite))
    }
}

/// The operations on one element.
#[derive(Default)]
pub(super) struct Element<'o, 'r> {
    /// The first attempt to add the element, with any outcome.
    pub(super) first_add: Option<Operation<'o, 'r>>,
    adds: Changes<'o, 'r>,
    removals: Changes<'o, 'r>,
    /// The number of adds whose ends have been accumulated.
    settled_adds: usize,
    /// Whether every removal is known to follow the only add.
    is_removed_after_add: bool,
}

impl<'o, 'r> Element<'o, 'r> {
    /// Returns the add because of which the read must contain the element.
    pub(super) fn required_by(&self, read: &PairedOperation<'_>) -> Option<Operation<'o, 'r>> {
        self.adds.acknowledged(read).filter(|add| self.removals.are_overwritten(self.removals.begun(read), add))
    }

    /// Returns the removal because of which the read must not contain the element.
    pub(super) fn forbidden_by(&self, read: &PairedOperation<'_>) -> Option<Operation<'o, 'r>> {
        self.removals
            .acknowledged(read)
            .filter(|removal| self.is_removed_after_add || self.adds.are_overwritten(self.adds.begun(read), removal))
    }

    /// Returns the last add that did not fail and had begun when the read ended.
    pub(super) fn last_add(&self, read: &PairedOperation<'_>) -> Option<Operation<'o, 'r>> {
        self.adds.by_start[..self.adds.begun(read)].last().map(|(add, _)| *add)
    }

    /// Whether a removal may have taken effect at some time.
    pub(super) fn has_removals(&self) -> bool {
        !self.removals.by_start.is_empty()
    }

    /// Returns the position at which a removal was first acknowledged.
    pub(super) fn first_removed(&self) -> Option<u32> {
        self.removals.by_end.first().map(|(ended, _)| *ended)
    }

    /// Records that a read returned the element. Reads must arrive in the order of their ends.
    fn observe(&mut self, read: Operation<'o, 'r>, are_reads_current: bool) {
        let Some(last) = self.adds.begun(read).checked_sub(1).filter(|last| *last >= self.settled_adds) else { return };
        self.adds.accumulate(self.settled_adds, last);
        self.settled_adds = last;

        let removal = if are_reads_current { self.removals.acknowledged(read) } else { None };
        if last == 0 || removal.is_some_and(|removal| self.adds.are_overwritten(last, removal)) {
            let (_, known_by) = &mut self.adds.by_start[last];
            *known_by = std::cmp::min_by_key(*known_by, read, |operation| end(operation));
        }
    }
}

/// The facts about a workload that order its changes beyond their times.
#[derive(Clone, Copy)]
pub(super) struct Premises {
    /// Whether a client removes only elements that it has read, as the clients of a run do.
    pub(super) removes_observed: bool,
    /// Whether the model forbids stale reads.
    pub(super) are_reads_current: bool,
}

/// Groups the operations on one set, which must be in invocation order, by element.
pub(super) fn elements<'o, 'r>(operations: &'o [PairedOperation<'r>], premises: Premises) -> Elements<'o, 'r> {
    let mut all = Elements::new();
    for add in operations.iter().filter(|operation| is_add(operation)) {
        let element = all.entry(add.argument()).or_default();
        element.first_add.get_or_insert(add);
        element.adds.push(add);
    }

    for removal in operations.iter().filter(|operation| operation.f() == "remove") {
        // A list that a client added is one element.
        let is_element = all.get(removal.argument()).is_some_and(|element| element.first_add.is_some());
        let targets = if is_element { std::slice::from_ref(removal.argument()) } else { removed(removal) };
        for target in targets {
            all.entry(target).or_default().removals.push(removal);
        }
    }

    for element in all.values_mut() {
        element.adds.index_acknowledgments();
        element.removals.index_acknowledgments();
        element.is_removed_after_add = premises.removes_observed
            && matches!(element.adds.by_start[..], [(add, _)] if element.first_removed() > Some(add.began));
    }

    if all.values().any(|element| element.first_removed().is_some() && !element.is_removed_after_add) {
        let mut reads: Vec<_> = operations.iter().filter(|operation| is_read(operation.f())).collect();
        reads.sort_by_key(|read| end(read));
        for read in reads {
            for item in contents(read).unwrap_or_default() {
                if let Some(element) = all.get_mut(item) {
                    element.observe(read, premises.are_reads_current);
                }
            }
        }
    }

    for Element { adds, removals, settled_adds, .. } in all.values_mut() {
        adds.accumulate(*settled_adds, adds.by_start.len());
        removals.accumulate(0, removals.by_start.len());
    }
    all
}
