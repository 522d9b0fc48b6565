//! Splits a history by key, and matches values to the writes that produced them.
//!
//! Positions are `u32` indices into the list of all operations. Failed deletes and unsuccessful reads
//! are dropped. Failed writes are stored separately.

use super::event::{Function, OpIndex, Operation, Outcome, ProcessId, RunHistory};
use super::registers::{RegisterOp, Registers};
use crate::util::hash::Interner;

/// A read, write or delete. The checks of a run's replicas use the operations in its log, because
/// they also need the node and the siblings.
pub trait Access {
    /// Returns the function and the outcome.
    fn kind(&self) -> (Function, Outcome);
    /// Returns the value that was read or written, if there is one.
    fn value(&self) -> Option<u64>;
    /// Returns the time of the invocation.
    fn invoked(&self) -> u64;
    /// Returns the time of the completion if the operation succeeded.
    fn acknowledged(&self) -> Option<u64>;
    /// Returns the client and the index of the operation.
    fn place(&self) -> (ProcessId, OpIndex);
}

impl Access for RegisterOp {
    fn kind(&self) -> (Function, Outcome) {
        (self.f, self.outcome)
    }

    fn value(&self) -> Option<u64> {
        self.value()
    }

    fn invoked(&self) -> u64 {
        self.invoked
    }

    fn acknowledged(&self) -> Option<u64> {
        self.acknowledged()
    }

    fn place(&self) -> (ProcessId, OpIndex) {
        (self.process, self.index)
    }
}

impl Access for Operation {
    fn kind(&self) -> (Function, Outcome) {
        (self.f, self.outcome)
    }

    fn value(&self) -> Option<u64> {
        self.value
    }

    fn invoked(&self) -> u64 {
        self.invoked
    }

    fn acknowledged(&self) -> Option<u64> {
        self.acknowledged()
    }

    fn place(&self) -> (ProcessId, OpIndex) {
        (self.process, self.index)
    }
}

/// The operations on one key in the log of a run.
pub type RunKey<'h> = KeyHistory<'h, Operation>;

/// The operations on one key.
#[derive(Debug)]
pub struct KeyHistory<'h, O = RegisterOp> {
    /// The name of the key.
    pub key: &'h str,
    pub(crate) operations: &'h [O],
    /// Successful and indeterminate writes, sorted by value.
    pub writes: Vec<u32>,
    /// The value of each entry of `writes`. A search here has far fewer cache misses than a search
    /// through the operations.
    written_values: Vec<Option<u64>>,
    /// Writes that definitely failed, sorted by value.
    pub(crate) failed_writes: Vec<u32>,
    /// Successful and indeterminate deletes, sorted by invocation time.
    pub deletes: Vec<u32>,
    /// Successful reads, in history order.
    pub reads: Vec<u32>,
    /// Two writes of the same value, if any. They make the reads-from relation ambiguous.
    pub duplicate: Option<(u32, u32)>,
}

/// The source of a value that was read or found in storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The value comes from the write at this position in [`KeyHistory::writes`].
    Written(u32),
    /// The only write of the value is this operation, which began after the value was observed.
    LaterWrite(u32),
    /// The only write of the value is this operation, which definitely failed.
    FailedWrite(u32),
    /// No client wrote the value.
    Unwritten,
}

/// Splits registers by key. The result is sorted by key.
pub fn by_key(registers: &Registers) -> Vec<KeyHistory<'_>> {
    let mut keys: Vec<_> = registers.keys.iter().map(|key| KeyHistory::new(key, &registers.ops)).collect();
    for (position, op) in (0..).zip(&registers.ops) {
        keys[op.key as usize].add(position);
    }
    finish(keys)
}

/// Splits the register operations of a run by key. The result is sorted by key.
pub fn run_keys(run: &RunHistory) -> Vec<RunKey<'_>> {
    let mut keys = Vec::new();
    let mut numbers = Interner::default();
    for (position, operation) in (0..).zip(&run.operations).filter(|(_, operation)| operation.f.is_of_register()) {
        let number = numbers.number(&operation.key) as usize;
        if number == keys.len() {
            keys.push(KeyHistory::new(&operation.key, &run.operations));
        }
        keys[number].add(position);
    }
    finish(keys)
}

fn finish<O: Access>(mut keys: Vec<KeyHistory<'_, O>>) -> Vec<KeyHistory<'_, O>> {
    keys.sort_by_key(|key| key.key);
    for key in &mut keys {
        key.sort();
    }
    keys
}

impl<'h, O: Access> KeyHistory<'h, O> {
    fn new(key: &'h str, operations: &'h [O]) -> Self {
        KeyHistory {
            key,
            operations,
            writes: Vec::new(),
            written_values: Vec::new(),
            failed_writes: Vec::new(),
            deletes: Vec::new(),
            reads: Vec::new(),
            duplicate: None,
        }
    }

    fn add(&mut self, position: u32) {
        match self.operation(position).kind() {
            (Function::Write, Outcome::Fail) => self.failed_writes.push(position),
            (Function::Write, _) => self.writes.push(position),
            (Function::Delete, Outcome::Ok | Outcome::Info) => self.deletes.push(position),
            (Function::Read, Outcome::Ok) => self.reads.push(position),
            _ => {}
        }
    }

    fn sort(&mut self) {
        let operations = self.operations;
        let value = |position: &u32| operations[*position as usize].value();
        self.writes.sort_by_cached_key(value);
        self.failed_writes.sort_by_cached_key(value);
        self.deletes.sort_by_cached_key(|position| operations[*position as usize].invoked());
        self.written_values = self.writes.iter().map(value).collect();
        let repeated = self.written_values.windows(2).position(|pair| pair[0] == pair[1]);
        self.duplicate = repeated.map(|at| (self.writes[at], self.writes[at + 1]));
    }

    /// Returns the positions of the reads, writes and deletes that did not fail, in history order.
    pub fn positions(&self) -> Vec<u32> {
        let mut positions = [&self.writes[..], &self.deletes, &self.reads].concat();
        positions.sort_unstable();
        positions
    }

    /// Returns the key without the operations on repeated values.
    pub fn without_repeated_values(&self) -> Self {
        let repeated: Vec<_> = self.written_values.array_windows().filter(|[a, b]| a == b).map(|[a, _]| *a).collect();
        let mut unique = KeyHistory::new(self.key, self.operations);
        for position in self.positions().into_iter().chain(self.failed_writes.iter().copied()) {
            if repeated.binary_search(&self.operation(position).value()).is_err() {
                unique.add(position);
            }
        }
        unique.sort();
        unique
    }

    /// The operation at a position.
    pub fn operation(&self, position: u32) -> &'h O {
        &self.operations[position as usize]
    }

    /// Returns the source of a value that was observed no later than `seen` (in nanoseconds).
    pub fn origin(&self, value: u64, seen: u64) -> Origin {
        match self.written_values.binary_search(&Some(value)) {
            Ok(at) if self.operation(self.writes[at]).invoked() > seen => Origin::LaterWrite(self.writes[at]),
            Ok(at) => Origin::Written(at as u32),
            Err(_) => {
                match self.failed_writes.binary_search_by_key(&Some(value), |write| self.operation(*write).value()) {
                    Ok(at) => Origin::FailedWrite(self.failed_writes[at]),
                    Err(_) => Origin::Unwritten,
                }
            }
        }
    }

    /// Returns the source of the value that a successful operation read or wrote. A session is
    /// sequential, so it cannot read its own later write, even if the timestamps are equal.
    pub fn origin_for(&self, operation: &O, value: u64) -> Origin {
        let done = operation.acknowledged().expect("successful operations are complete");
        match self.origin(value, done) {
            Origin::Written(at) => {
                let (writer, write) = self.operation(self.writes[at as usize]).place();
                let (process, index) = operation.place();
                let later = writer == process && write > index;
                if later { Origin::LaterWrite(self.writes[at as usize]) } else { Origin::Written(at) }
            }
            other => other,
        }
    }

    /// Returns an explanation if the key's written values are not unique.
    pub fn duplicate_message(&self, format_value: impl Fn(Option<u64>) -> String) -> Option<String> {
        let (first, second) = self.duplicate?;
        let first = self.operation(first);
        let second = self.operation(second);
        Some(format!(
            "Key {}: {} was written twice ({} and {}), so a read cannot be matched to its write. This model \
             requires unique values per key.",
            self.key,
            format_value(first.value()),
            first.place().1,
            second.place().1
        ))
    }

    /// For each entry of [`KeyHistory::writes`], returns the time by which the write definitely
    /// took effect and the operation that proves it: the write itself or a read of its value. The
    /// time is in nanoseconds, or `u64::MAX` if it is unknown.
    pub fn write_visibility_times(&self) -> Vec<(u64, u32)> {
        let acknowledged = |write: &u32| (self.operation(*write).acknowledged().unwrap_or(u64::MAX), *write);
        let mut visibility: Vec<(u64, u32)> = self.writes.iter().map(acknowledged).collect();
        for read in &self.reads {
            let operation = self.operation(*read);
            let seen = operation.acknowledged().expect("successful reads are complete");
            if let Some(value) = operation.value()
                && let Origin::Written(at) = self.origin_for(operation, value)
                && seen < visibility[at as usize].0
            {
                visibility[at as usize] = (seen, *read);
            }
        }
        visibility
    }
}
