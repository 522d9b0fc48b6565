//! The adds and reads of one set, in the form that the `set` and `set-full` models check.
//!
//! Each distinct element is stored once and has a number, so a read takes four bytes per element.
//! The elements that clients tried to add have the lowest numbers, in the order of their first add.

use crate::checker::final_reads::{self, Attempt, Finality, LastChange};
use crate::checker::read_results::is_read;
use hearsay_history::operation::PairedOperation;
use hearsay_history::recording::datum::{Datum, Text};
use hearsay_history::recording::intern::ValueInterner;
use hearsay_history::summary::OperationSummary;

/// Marks an element that has no final number yet.
const UNASSIGNED: u32 = u32::MAX;

/// Whether an operation adds an element. Writes count, because reads return all written values.
#[inline]
pub(crate) fn is_add(operation: &PairedOperation<'_>) -> bool {
    matches!(operation.f(), "add" | "broadcast" | "write" | "w" | "put" | "append" | "insert")
}

/// Returns the elements that a successful read returned. A set that was not found is empty.
pub(super) fn contents<'r>(read: &PairedOperation<'r>) -> Option<&'r [Datum]> {
    let result = read.result()?;
    if result.is_nil() { Some(&[]) } else { result.items() }
}

/// An attempt to add an element.
#[derive(Debug)]
pub(super) struct Add {
    pub(super) operation: OperationSummary,
    /// See [`PairedOperation::ended_at`].
    pub(super) ended_at: Option<u64>,
    pub(super) element: u32,
    /// Whether the function is a write, which may append another copy to a list.
    pub(super) is_write: bool,
}

/// A read of the entire set.
#[derive(Debug)]
pub(super) struct Read {
    pub(super) operation: OperationSummary,
    /// See [`PairedOperation::ended_at`].
    pub(super) ended_at: Option<u64>,
    /// Whether the history marks the read as final.
    pub(super) is_final: bool,
    pub(super) node: Option<Text>,
    /// The elements of the result, or the value if the read failed or did not return a collection.
    result: Result<Box<[u32]>, Datum>,
}

impl Read {
    /// Returns the elements that a successful read returned, or else the value of the read.
    pub(super) fn result(&self) -> Result<&[u32], &Datum> {
        self.result.as_deref()
    }
}

/// The operations on one set. Adds and reads are each in invocation order.
pub struct SetHistory {
    pub(super) adds: Vec<Add>,
    pub(super) reads: Vec<Read>,
    /// The number of distinct elements that clients tried to add.
    pub(super) added: u32,
    /// Whether the history comes from a run, whose engine examines the final reads itself.
    is_run: bool,
    /// The elements in the order of their first appearance.
    elements: Vec<Datum>,
    /// The index in `elements` of each element.
    indices: Vec<u32>,
}

impl SetHistory {
    /// Collects the adds and reads among these operations.
    pub(super) fn of<'o, 'r: 'o>(
        operations: impl Iterator<Item = &'o PairedOperation<'r>> + Clone,
        is_run: bool,
    ) -> SetHistory {
        let count = operations.clone().count();
        let mut builder = SetHistoryBuilder::expecting(count);
        builder.reserve(count);
        for operation in operations {
            builder.push(operation);
        }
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
    #[inline]
    pub(super) fn element(&self, number: u32) -> &Datum {
        &self.elements[self.indices[number as usize] as usize]
    }
}

/// Builds a [`SetHistory`] from operations in invocation order.
pub struct SetHistoryBuilder {
    adds: Vec<Add>,
    reads: Vec<Read>,
    /// Numbers the elements in the order of their first appearance in any operation.
    elements: ValueInterner,
    /// The total number of elements in all results.
    read_elements: usize,
}

impl SetHistoryBuilder {
    /// Creates a builder for about this many operations. The estimate affects only speed and
    /// memory.
    pub fn expecting(operations: usize) -> SetHistoryBuilder {
        let elements = ValueInterner::expecting(operations);
        SetHistoryBuilder { adds: Vec::new(), reads: Vec::new(), elements, read_elements: 0 }
    }

    /// Adds an operation. Operations other than adds and reads are ignored.
    pub fn push(&mut self, recorded: &PairedOperation<'_>) {
        let operation = OperationSummary::of(recorded);
        let ended_at = recorded.ended_at();
        if is_add(recorded) {
            let element = self.elements.number(recorded.argument());
            let is_write = !matches!(recorded.f(), "add" | "broadcast");
            self.adds.push(Add { operation, ended_at, element, is_write });
        } else if is_read(recorded.f()) {
            let result = match contents(recorded) {
                Some(items) => {
                    self.read_elements += items.len();
                    Ok(items.iter().map(|item| self.elements.number(item)).collect())
                }
                None => Err(recorded.value().clone()),
            };
            let is_final = final_reads::is_marked(recorded);
            let node = final_reads::node(recorded).cloned();
            self.reads.push(Read { operation, ended_at, is_final, node, result });
        }
    }

    /// Renumbers the elements in the order of their first add. This differs from the order of
    /// appearance because a slow read can return elements whose adds began after it.
    pub fn finish(self) -> SetHistory {
        let SetHistoryBuilder { mut adds, mut reads, elements, .. } = self;
        let elements = elements.into_values();

        let mut numbers = vec![UNASSIGNED; elements.len()];
        let mut indices = Vec::with_capacity(elements.len());
        let mut renumber = |element: &mut u32, indices: &mut Vec<u32>| {
            let number = &mut numbers[*element as usize];
            if *number == UNASSIGNED {
                *number = indices.len() as u32;
                indices.push(*element);
            }
            *element = *number;
        };

        for add in &mut adds {
            renumber(&mut add.element, &mut indices);
        }
        let added = indices.len() as u32;
        let results = reads.iter_mut().filter_map(|read| read.result.as_deref_mut().ok());
        for element in results.flatten() {
            renumber(element, &mut indices);
        }
        SetHistory { adds, reads, added, is_run: false, elements, indices }
    }

    /// Reserves space for this many operations.
    pub fn reserve(&mut self, operations: usize) {
        self.adds.reserve(operations);
        self.elements.reserve(operations);
    }

    /// The memory in use.
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.adds)
            + size_of_val(&*self.reads)
            + self.read_elements * size_of::<u32>()
            + self.elements.bytes()
    }
}
