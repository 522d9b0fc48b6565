//! Turns the records of a file into operations in invocation order, and frees them afterwards.
//!
//! The window holds the operations from the oldest one in flight to the newest one. It is usually
//! tiny, but an operation that never completes makes it grow until the end of the file.

use std::collections::VecDeque;

use super::collectors::Collector;
use hearsay_history::History;
use hearsay_history::recording::Record;
use hearsay_history::recording::clients::ByProcess;
use hearsay_history::recording::pairing::{ClientState, RecordedOperation, Step, in_flight_note, reused_note};
use hearsay_import::ordered::Place;

/// Operations are collected when the window has this many, or when their values take this much memory.
const BATCH_OPERATIONS: usize = 128;
const BATCH_BYTES: u64 = 32 << 10;

/// An operation that has not been collected. Each record comes with its position.
struct Pending {
    invocation: (Record, u32),
    completion: Option<(Record, u32)>,
    /// The memory that was counted for the values of the records.
    value_bytes: u64,
}

impl Pending {
    fn operation(&self) -> RecordedOperation<'_> {
        let mut operation = RecordedOperation::begun(&self.invocation.0, self.invocation.1, 0);
        if let Some((completion, position)) = &self.completion {
            operation.complete(completion, *position);
        }
        operation
    }
}

#[derive(Default)]
pub(super) struct Window {
    pending: VecDeque<Pending>,
    /// The number of operations that have left the window.
    collected: usize,
    /// The number of operations at the start of `pending` that have completed.
    completed: usize,
    /// The number of each client's operation in flight, counted from the start of the file.
    clients: ByProcess<'static, ClientState>,
    /// The number of times that a client continued after an indeterminate operation.
    reused: u64,
    value_bytes: u64,
}

impl Window {
    /// Starts or completes an operation, and collects those before the oldest one in flight.
    /// Returns `None` if the record cannot be paired, or if the collector gives up.
    pub(super) fn add(&mut self, record: Record, place: Place, collector: &mut dyn Collector) -> Option<()> {
        let Some(client) = place.client else { return Some(()) };
        let value_bytes = record.heap_bytes();
        self.value_bytes += value_bytes;

        let client = self.clients.of_number(client);
        match client.step(record.kind, &mut self.reused) {
            Step::Begins => {
                client.open = Some(self.collected + self.pending.len());
                self.pending.push_back(Pending { invocation: (record, place.position), completion: None, value_bytes });
            }
            Step::Ends(number) => {
                let pending = &mut self.pending[number - self.collected];
                if pending.invocation.0.f != record.f {
                    return None;
                }
                pending.completion = Some((record, place.position));
                pending.value_bytes += value_bytes;
            }
            Step::Overlaps(_) | Step::EndsWithoutInvocation => return None,
        }

        while self.pending.get(self.completed).is_some_and(|oldest| oldest.completion.is_some()) {
            self.completed += 1;
        }
        let is_full = self.completed >= BATCH_OPERATIONS || (self.completed > 0 && self.value_bytes >= BATCH_BYTES);
        if is_full { self.collect(self.completed, collector) } else { Some(()) }
    }

    /// Passes the oldest operations to the collector, and frees them.
    fn collect(&mut self, count: usize, collector: &mut dyn Collector) -> Option<()> {
        let operations: Vec<_> = self.pending.range(..count).map(Pending::operation).collect();
        let is_accepted = History::of_operations(&operations).operations().all(|operation| collector.add(&operation));
        self.value_bytes -= self.pending.drain(..count).map(|pending| pending.value_bytes).sum::<u64>();
        self.collected += count;
        self.completed = 0;
        is_accepted.then_some(())
    }

    /// The memory that the window takes.
    pub(super) fn bytes(&self) -> u64 {
        (self.pending.capacity() * size_of::<Pending>()) as u64 + self.value_bytes
    }

    /// Collects the remaining operations, and returns the notes about the pairing. Returns `None`
    /// if the collector gives up, or if it and the window need more than `bytes_max`.
    pub(super) fn finish(mut self, collector: &mut dyn Collector, bytes_max: u64) -> Option<Vec<String>> {
        let in_flight = self.pending.iter().filter(|pending| pending.completion.is_none()).count() as u64;
        while !self.pending.is_empty() {
            self.collect(self.pending.len().min(BATCH_OPERATIONS), collector)
                .filter(|()| self.bytes() + collector.bytes() <= bytes_max)?;
        }
        Some(in_flight_note(in_flight).into_iter().chain(reused_note(self.reused)).collect())
    }
}
