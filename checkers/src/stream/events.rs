//! The events of a register history that is read in passes, and the state of each of its processes.
//!
//! A *process* is a client that performs one operation at a time. Its operations form a *session*,
//! which an indeterminate operation ends.

use hearsay_history::event::{EventType, Function, OpIndex, ProcessId};
use hearsay_history::recording::clients::ByProcess;
use hearsay_history::registers::Sessions;

/// An event on a register.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RegisterEvent<'a> {
    pub(crate) index: u64,
    /// The position in the history.
    pub(crate) time: u64,
    pub(crate) kind: EventType,
    pub(crate) process: ProcessId,
    pub(crate) f: Function,
    pub(crate) key: &'a str,
    pub(crate) value: Option<u64>,
}

/// A history that can be read event by event. Each read starts at the beginning.
pub(crate) trait Events {
    /// The error that reading can return.
    type Error;

    /// Passes every event to `sink`. Each completion belongs to the operation that its process has
    /// in flight.
    fn read(&mut self, sink: impl FnMut(&RegisterEvent<'_>)) -> Result<(), Self::Error>;
}

/// An operation in flight.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingOperation {
    pub(crate) index: OpIndex,
    pub(crate) invoked: u64,
    /// The value that the operation writes.
    pub(crate) value: Option<u64>,
    pub(crate) key: u32,
    pub(crate) f: Function,
}

/// The processes of a history, and what each is doing.
#[derive(Debug, Default)]
pub(crate) struct Processes {
    sessions: Sessions,
    /// The slot of each process's operation in flight.
    slots: ByProcess<'static, u32>,
    /// Slots for the operations in flight. `free` lists the empty slots.
    open: Vec<Option<PendingOperation>>,
    free: Vec<u32>,
}

impl Processes {
    /// Returns the number of sessions so far.
    pub(crate) fn sessions(&self) -> u32 {
        self.sessions.count
    }

    /// Returns the operations in flight.
    pub(crate) fn open(&self) -> impl Iterator<Item = &PendingOperation> {
        self.open.iter().flatten()
    }

    /// Starts an operation on the key with a number, and returns it.
    pub(crate) fn begin(&mut self, event: &RegisterEvent<'_>, key: u32) -> PendingOperation {
        let RegisterEvent { index, process, time, f, value, .. } = *event;
        self.sessions.of(process);
        let begun = PendingOperation { index: OpIndex(index), invoked: time, value, key, f };
        let slot = self.free.pop().unwrap_or_else(|| {
            self.open.push(None);
            self.open.len() as u32 - 1
        });
        self.open[slot as usize] = Some(begun);
        *self.slots.of_number(process.0) = slot;
        begun
    }

    /// Returns the operation that an event completes.
    pub(crate) fn end(&mut self, event: &RegisterEvent<'_>) -> PendingOperation {
        if event.kind == EventType::Info {
            self.sessions.retire(event.process);
        }
        let slot = *self.slots.of_number(event.process.0);
        self.free.push(slot);
        self.open[slot as usize].take().expect("the process has an operation in flight")
    }
}
