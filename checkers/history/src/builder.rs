//! Pairs events into operations one event at a time, and checks the invariants of a history.
//!
//! An operation that is still in flight at the end is indeterminate. Timestamps increase within a
//! process. They may be out of order between processes, because each client takes its timestamp
//! before the event reaches the recorder.

use std::collections::BTreeMap;

use thiserror::Error;

use super::event::{Event, EventType, Function, OpIndex, Operation, Outcome, ProcessId, RunHistory, out_of_order};

/// An event that cannot be part of a history.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("event {index}: {problem}")]
pub struct HistoryError {
    /// The index that the event carries.
    pub index: u64,
    /// The problem and what was expected, as a sentence without a final period.
    pub problem: String,
    /// Whether the event's index is out of sequence.
    pub(crate) is_misplaced: bool,
}

/// The state of a process after the events so far.
#[derive(Clone, Copy, Debug)]
enum ProcessState {
    /// The process has an operation in flight at this position.
    Busy(usize),
    /// The process completed its last operation at this time.
    Idle(u64),
    /// The process was retired after this indeterminate operation.
    Retired(OpIndex),
}

/// Builds a [`RunHistory`] from a stream of events.
#[derive(Debug, Default)]
pub struct HistoryBuilder {
    operations: Vec<Operation>,
    processes: BTreeMap<ProcessId, ProcessState>,
    /// The number of events so far, which is the index that the next event must have.
    events: u64,
    /// Whether some event operates on a set or counter.
    has_collections: bool,
}

impl HistoryBuilder {
    /// Creates an empty builder with capacity for the given number of operations.
    pub fn with_capacity(operations: usize) -> HistoryBuilder {
        HistoryBuilder { operations: Vec::with_capacity(operations), ..HistoryBuilder::default() }
    }

    /// Adds the next event.
    ///
    /// # Errors
    /// Returns an error if the event violates an invariant. The builder is then unchanged.
    pub fn push(&mut self, event: Event) -> Result<(), HistoryError> {
        let index = event.index;
        let is_misplaced = index != self.events;
        let added = if is_misplaced {
            Err(out_of_order(self.events))
        } else if event.kind == EventType::Invoke {
            self.invoke(event)
        } else {
            self.complete(event)
        };
        match added {
            Ok(()) => {
                self.events += 1;
                Ok(())
            }
            Err(problem) => Err(HistoryError { index, problem, is_misplaced }),
        }
    }

    /// Returns the history. Operations still in flight become [`Outcome::Info`], and a note counts
    /// them.
    pub fn finish(self) -> RunHistory {
        let open = self.processes.values().filter(|state| matches!(state, ProcessState::Busy(_))).count();
        let mut notes = Vec::new();
        if open > 0 {
            let (was, they) = if open == 1 { ("operation was", "it is") } else { ("operations were", "they are") };
            notes.push(format!("{open} {was} still in flight at the end of the history, so {they} indeterminate."));
        }
        RunHistory { operations: self.operations, has_collections: self.has_collections, notes }
    }

    /// Validates an invocation, and adds its operation as indeterminate until it completes.
    fn invoke(&mut self, event: Event) -> Result<(), String> {
        let process = event.process;
        match self.processes.get(&process) {
            Some(ProcessState::Busy(open)) => {
                let open = &self.operations[*open];
                return Err(format!(
                    "{process} starts a {} while its {} ({}) is still in flight",
                    event.f.as_str(),
                    open.f.as_str(),
                    open.index
                ));
            }
            Some(ProcessState::Retired(last)) => {
                return Err(format!(
                    "{process} is used again after its indeterminate {last}: expected a new process number, \
                     since that operation may still take effect"
                ));
            }
            Some(ProcessState::Idle(since)) if event.time < *since => {
                return Err(format!(
                    "{process} starts at {} ns, before its previous operation ended at {since} ns",
                    event.time
                ));
            }
            Some(ProcessState::Idle(_)) | None => {}
        }

        self.has_collections |= matches!(event.f, Function::Add | Function::Remove);
        let value = match (event.f, event.value) {
            (Function::Add, None) => return Err("an add is invoked without a value: expected a number".to_owned()),
            (Function::Write, None) => return Err("a write is invoked without a value: expected a number".to_owned()),
            (Function::Delete, Some(value)) => {
                return Err(format!("a delete is invoked with the value {value}: expected null"));
            }
            (Function::Write | Function::Add, value) => value,
            // The value in a read's invocation is not a result, so ignore it.
            (Function::Read | Function::Delete | Function::Remove | Function::Scan, _) => None,
        };

        self.processes.insert(process, ProcessState::Busy(self.operations.len()));
        self.operations.push(Operation {
            index: OpIndex(event.index),
            process,
            f: event.f,
            key: event.key,
            value,
            siblings: Box::default(),
            invoked: event.time,
            completed: None,
            outcome: Outcome::Info,
            node: event.node,
            error: event.error,
        });
        Ok(())
    }

    /// Validates a completion, and stores its outcome in the operation that the process has in
    /// flight.
    fn complete(&mut self, event: Event) -> Result<(), String> {
        let process = event.process;
        let kind = event.kind.as_str();
        let state = self.processes.get_mut(&process);
        let Some((state, position)) = state.and_then(|state| match *state {
            ProcessState::Busy(position) => Some((state, position)),
            ProcessState::Idle(_) | ProcessState::Retired(_) => None,
        }) else {
            return Err(format!("{process} completes ({kind}) a {} that it never invoked", event.f.as_str()));
        };

        let operation = &mut self.operations[position];
        if (event.f, &event.key) != (operation.f, &operation.key) {
            return Err(format!(
                "{process} completes ({kind}) a {} of {}, but its operation in flight is the {} of {} ({})",
                event.f.as_str(),
                event.key,
                operation.f.as_str(),
                operation.key,
                operation.index
            ));
        }
        if event.time < operation.invoked {
            return Err(format!(
                "{process} completes {} at {} ns, before it started at {} ns",
                operation.index, event.time, operation.invoked
            ));
        }

        match operation.f {
            Function::Write | Function::Add if event.value.is_some() && event.value != operation.value => {
                let f = operation.f.as_str();
                return Err(format!(
                    "{process} completes {} {f} of {}, but was invoked to {f} {} ({})",
                    if operation.f == Function::Add { "an" } else { "a" },
                    event.value.unwrap_or_default(),
                    operation.value.unwrap_or_default(),
                    operation.index
                ));
            }
            Function::Delete if event.value.is_some() => {
                return Err("a delete completes with a value: expected null".to_owned());
            }
            // Only a successful read has a result, even if another event carries a value.
            Function::Read if event.kind == EventType::Ok => {
                operation.value = event.value;
                self.has_collections |= event.items.is_some();
            }
            _ => {}
        }

        (operation.outcome, operation.completed) = match event.kind {
            EventType::Ok => (Outcome::Ok, Some(event.time)),
            EventType::Fail => (Outcome::Fail, Some(event.time)),
            EventType::Info => (Outcome::Info, None),
            EventType::Invoke => unreachable!("the event is a completion"),
        };
        if event.node.is_some() {
            operation.node = event.node;
        }
        if let Some(values) = super::siblings::parse(event.error.as_deref()) {
            operation.siblings = values.into();
        } else if event.error.is_some() {
            operation.error = event.error;
        }

        *state = match event.kind {
            EventType::Info => ProcessState::Retired(operation.index),
            _ => ProcessState::Idle(event.time),
        };
        Ok(())
    }
}

impl HistoryError {
    /// Whether the event may be valid but is in the wrong position, as in a file that was
    /// concatenated or sorted. `hearsay_import::read_recording` may be able to reorder
    /// such a file.
    pub fn is_out_of_order(&self) -> bool {
        self.is_misplaced
    }
}
