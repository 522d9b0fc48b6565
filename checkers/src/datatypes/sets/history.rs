//! The adds and reads of one set, in the form that the `set` and `set-full` models check.
//!
//! Each distinct element is stored once and has a number, so a read takes four bytes per element.
//! The elements that clients tried to add have the lowest numbers, in the order of their first add.

use std::ops::Range;

use crate::checker::final_reads::{self, Attempt, Finality, LastChange};
use crate::checker::read_results::is_read;
use crate::history::recording::datum::{Datum, Text};
use crate::history::recording::intern::ValueInterner;
use crate::history::recording::pairing::RecordedOperation;
use crate::history::recording::summary::OperationSummary;

/// Marks an element that has no final number yet.
const UNASSIGNED: u32 = u32::MAX;

/// Whether an operation adds an element. Writes count, because reads return all written values.
pub(crate) fn is_add(operation: &RecordedOperation<'_>) -> bool {
    matches!(operation.f(), "add" | "broadcast" | "write" | "w" | "put" | "append" | "insert")
}

/// Returns the elements that a successful read returned. A set that was not found is empty.
pub(super) fn contents<'r>(read: &RecordedOperation<'r>) -> Option<&'r [Datum]> {
    let result = read.result()?;
    if result.is_nil() { Some(&[]) } else { result.items() }
}

/// An attempt to add an element.
#[derive(Debug)]
pub(super) struct Add {
    pub(super) operation: OperationSummary,
    /// See [`RecordedOperation::ended_at`].
    pub(super) ended_at: Option<u64>,
    pub(super) element: u32,
    /// Whether the function is a write, which may append another copy to a list.
    pub(super) is_write: bool,
}

/// A read of the entire set.
#[derive(Debug)]
pub(super) struct Read {
    pub(super) operation: OperationSummary,
    /// See [`RecordedOperation::ended_at`].
    pub(super) ended_at: Option<u64>,
    /// Whether the history marks the read as final.
    pub(super) is_final: bool,
    pub(super) node: Option<Text>,
    /// The range of the result in `SetHistory::read_elements`, or the value if the read failed or
    /// did not return a collection.
    result: Result<Range<usize>, Datum>,
}

/// The operations on one set. Adds and reads are each in invocation order.
pub(crate) struct SetHistory {
    pub(super) adds: Vec<Add>,
    pub(super) reads: Vec<Read>,
    /// The number of distinct elements that clients tried to add.
    pub(super) added: u32,
    /// Whether the history comes from a run, whose engine examines the final reads itself.
    is_run: bool,
    elements: Vec<Datum>,
    /// The results of all reads, one after another.
    read_elements: Vec<u32>,
}

impl SetHistory {
    /// Collects the adds and reads among these operations.
    pub(super) fn of<'o, 'r: 'o>(
        operations: impl Iterator<Item = &'o RecordedOperation<'r>> + Clone,
        is_run: bool,
    ) -> SetHistory {
        let count = operations.clone().count();
        let mut builder = SetHistoryBuilder::expecting(count);
        builder.adds.reserve_exact(count);
        builder
            .read_elements
            .reserve_exact(operations.clone().filter_map(|it| it.result()?.items()).map(<[_]>::len).sum());
        operations.for_each(|operation| builder.push(operation));
        SetHistory { is_run, ..builder.finish() }
    }

    /// Returns the successful reads, each with its relation to the final state. A run has none.
    pub(super) fn classified_reads(&self) -> Vec<(&Read, Finality)> {
        if self.is_run {
            return Vec::new();
        }

        let last_change =
            self.adds.iter().fold(LastChange::default(), |last, add| last.include(&add.operation, add.ended_at));
        let attempts: Vec<_> = self
            .reads
            .iter()
            .map(|read| Attempt { operation: &read.operation, node: read.node.as_ref(), is_marked: read.is_final })
            .collect();

        let reads = self.reads.iter().zip(final_reads::classify(&attempts, last_change));
        reads.filter(|(read, _)| read.operation.is_ok()).collect()
    }

    /// Returns the element with this number.
    pub(super) fn element(&self, number: u32) -> &Datum {
        &self.elements[number as usize]
    }

    /// Returns the elements that a successful read returned, or else the value of the read.
    pub(super) fn result<'h>(&'h self, read: &'h Read) -> Result<&'h [u32], &'h Datum> {
        read.result.as_ref().map(|range| &self.read_elements[range.clone()])
    }
}

/// Builds a [`SetHistory`] from operations in invocation order.
pub(crate) struct SetHistoryBuilder {
    adds: Vec<Add>,
    reads: Vec<Read>,
    /// Numbers the elements in the order of their first appearance in any operation.
    elements: ValueInterner,
    read_elements: Vec<u32>,
}

impl SetHistoryBuilder {
    /// Creates a builder for about this many operations. The estimate affects only speed and
    /// memory.
    pub(crate) fn expecting(operations: usize) -> SetHistoryBuilder {
        let elements = ValueInterner::expecting(operations);
        SetHistoryBuilder { adds: Vec::new(), reads: Vec::new(), elements, read_elements: Vec::new() }
    }

    /// Adds an operation. Operations other than adds and reads are ignored.
    pub(crate) fn push(&mut self, recorded: &RecordedOperation<'_>) {
        let (operation, ended_at) = (OperationSummary::of(recorded), recorded.ended_at());
        if is_add(recorded) {
            let element = self.elements.number(recorded.argument());
            let is_write = !matches!(recorded.f(), "add" | "broadcast");
            self.adds.push(Add { operation, ended_at, element, is_write });
        } else if is_read(recorded.f()) {
            let first = self.read_elements.len();
            let result = match contents(recorded) {
                Some(items) => {
                    self.read_elements.extend(items.iter().map(|item| self.elements.number(item)));
                    Ok(first..self.read_elements.len())
                }
                None => Err(recorded.value().clone()),
            };
            let (is_final, node) = (final_reads::is_marked(recorded), final_reads::node(recorded).cloned());
            self.reads.push(Read { operation, ended_at, is_final, node, result });
        }
    }

    /// Renumbers the elements in the order of their first add. This differs from the order of
    /// appearance because a slow read can return elements whose adds began after it.
    pub(crate) fn finish(self) -> SetHistory {
        let SetHistoryBuilder { mut adds, reads, elements, mut read_elements } = self;
        let mut by_appearance = elements.into_values();
        let mut numbers = vec![UNASSIGNED; by_appearance.len()];
        let mut elements = Vec::with_capacity(by_appearance.len());
        let mut renumber = |element: &mut u32, elements: &mut Vec<Datum>| {
            let number = &mut numbers[*element as usize];
            if *number == UNASSIGNED {
                *number = elements.len() as u32;
                elements.push(std::mem::replace(&mut by_appearance[*element as usize], Datum::Nil));
            }
            *element = *number;
        };
        adds.iter_mut().for_each(|add| renumber(&mut add.element, &mut elements));
        let added = elements.len() as u32;
        read_elements.iter_mut().for_each(|element| renumber(element, &mut elements));
        SetHistory { adds, reads, added, is_run: false, elements, read_elements }
    }

    /// Reserves space for this many operations.
    pub(crate) fn reserve(&mut self, operations: usize) {
        self.adds.reserve(operations);
    }

    /// The memory in use.
    pub(crate) fn bytes(&self) -> usize {
        size_of_val(&*self.adds) + size_of_val(&*self.reads) + size_of_val(&*self.read_elements) + self.elements.bytes()
    }
}
