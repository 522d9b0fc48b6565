//! Builds a [`History`] from a recording, from the log of a run, from transactions, or from a stream
//! of records.

use std::borrow::Cow;
use std::sync::Arc;

use super::columns::{ColumnsBuilder, NONE, NewEvent};
use super::event::{EventType, Function, Outcome, RunHistory};
use super::operation::Pair;
use super::paired::{History, Source};
use super::recording::clients::ByProcess;
use super::recording::datum::Datum;
use super::recording::pairing::{ClientState, RecordedOperation, Step, in_flight_note, reused_note};
use super::recording::{Process, Reading, Record, Recording};
use super::registers::Clock;
use super::transactions::TransactionHistory;

impl<'r> History<'r> {
    fn new(events: ColumnsBuilder<'r>, pairs: Vec<Pair>, source: Source) -> History<'r> {
        History { columns: Arc::new(events.finish()), pairs, source, ..History::default() }
    }

    /// Pairs the records of a recording.
    pub fn of(recording: &'r Recording) -> History<'r> {
        let records = &recording.records;
        let mut events = ColumnsBuilder::expecting(records.len());
        for record in records {
            events.push_borrowed(record);
        }

        let mut source = Source {
            format: recording.format,
            reading: recording.reading.clone(),
            clock: if recording.no_real_time { Clock::Nothing } else { Clock::Positions },
            ..Source::default()
        };
        let operations = recording.operations().unwrap_or_else(|error| {
            source.pairing_error = Some(error);
            Default::default()
        });
        source.ambiguous_line = operations.ambiguous_line;
        let position = |record| records.element_offset(record).expect("the record is in the recording") as u32;
        History::new(events, operations.all.iter().map(|operation| pair(operation, position)).collect(), source)
    }

    /// Collects some operations of a long history. They keep their places in its real-time order.
    pub fn of_operations(operations: &[RecordedOperation<'r>]) -> History<'r> {
        let mut events = ColumnsBuilder::expecting(2 * operations.len());
        let pairs = operations.iter().map(|operation| pair(operation, |record| events.push_borrowed(record))).collect();
        History::new(events, pairs, Source::default())
    }

    /// Converts the reads, writes and deletes in the log of a run. Its times give the real-time order.
    pub fn of_run(run: &RunHistory) -> History<'r> {
        let is_kept = |f: Function| run.has_collections || f.is_of_register();
        let operations: Vec<_> = run.operations.iter().filter(|operation| is_kept(operation.f)).collect();

        // An even number stands for an invocation, and the next number for its completion.
        let mut order = Vec::with_capacity(2 * operations.len());
        for (number, operation) in (0_u32..).step_by(2).zip(&operations) {
            order.push((operation.invoked, number));
            order.extend(operation.completed.map(|time| (time, number + 1)));
        }
        order.sort_unstable();

        let mut events = ColumnsBuilder::expecting(order.len());
        let mut pairs = vec![Pair::begun(NONE); operations.len()];
        let mut names = super::recording::Names::default();
        for (time, number) in order {
            let operation = operations[number as usize / 2];
            let kind = match operation.outcome {
                _ if number % 2 == 0 => EventType::Invoke,
                Outcome::Ok => EventType::Ok,
                Outcome::Fail => EventType::Fail,
                Outcome::Info => EventType::Info,
            };
            let event = NewEvent {
                index: operation.index.0,
                time: Some(time),
                line: 0,
                kind,
                process: &Process::Client(operation.process.0),
                f: &names.get(operation.f.as_str()),
                key: Some(&Datum::Symbol(names.get(&operation.key))),
                node: operation.node.as_deref(),
            };
            let value = if kind == EventType::Ok || !operation.f.is_read() { operation.value } else { None };
            let position = events.push(&event, Cow::Owned(value.map_or(Datum::Nil, Datum::unsigned)));
            let pair = &mut pairs[number as usize / 2];
            if kind == EventType::Invoke { *pair = Pair::begun(position) } else { pair.complete(position, kind) }
        }

        let reading = Reading { starts_empty: true, ..Reading::default() };
        History::new(events, pairs, Source { reading, clock: Clock::Nanoseconds, ..Source::default() })
    }

    /// Wraps transactions that were read without their events.
    pub fn of_transactions(transactions: &'r TransactionHistory) -> History<'r> {
        History { only_transactions: Some(transactions), ..History::default() }
    }
}

fn pair<'r>(operation: &RecordedOperation<'r>, mut position: impl FnMut(&'r Record) -> u32) -> Pair {
    Pair {
        invocation: position(operation.invocation),
        completion: operation.completion.map_or(NONE, position),
        began: operation.began,
        ended: operation.ended.unwrap_or(NONE),
        earliest: operation.earliest,
        code: operation.code,
        outcome: operation.outcome,
    }
}

/// Builds a history from records in real-time order, without keeping them.
#[derive(Default)]
pub struct StreamBuilder {
    events: ColumnsBuilder<'static>,
    pairs: Vec<Pair>,
    clients: ByProcess<'static, ClientState>,
    /// The number of times that a client continued after an indeterminate operation.
    reused: u64,
}

impl StreamBuilder {
    /// Creates a builder for about this many operations.
    pub fn expecting(operations: usize) -> StreamBuilder {
        let events = ColumnsBuilder::expecting(2 * operations);
        StreamBuilder { events, pairs: Vec::with_capacity(operations), ..StreamBuilder::default() }
    }

    /// Adds a record of a numbered client, or of no client. Returns `false` if the record does not
    /// simply start an operation of its client or complete the one in flight.
    #[inline]
    pub fn push(&mut self, record: &mut Record, client: Option<u64>) -> bool {
        let kind = record.kind;
        let position = self.events.push_owned(record);
        let Some(client) = client else { return true };

        let client = self.clients.of_number(client);
        match client.step(kind, &mut self.reused) {
            Step::Begins => {
                client.open = Some(self.pairs.len());
                self.pairs.push(Pair::begun(position));
                true
            }
            Step::Ends(number) => {
                let pair = &mut self.pairs[number];
                pair.complete(position, kind);
                self.events.function_number(pair.invocation) == self.events.function_number(position)
            }
            Step::Overlaps(_) | Step::EndsWithoutInvocation => false,
        }
    }

    /// The memory in use.
    pub fn bytes(&self) -> u64 {
        (self.events.bytes() + size_of_val(&*self.pairs)) as u64
    }

    /// Returns the history, and the notes about its pairing.
    pub fn finish(self, source: Source) -> (History<'static>, Vec<String>) {
        let in_flight = self.pairs.iter().filter(|pair| pair.completion == NONE).count() as u64;
        let notes = in_flight_note(in_flight).into_iter().chain(reused_note(self.reused)).collect();
        (History::new(self.events, self.pairs, source), notes)
    }
}
