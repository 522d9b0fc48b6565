//! Streams the events of a register history ([`Events`]), and validates each one against the state
//! of its process. This module reads `history.jsonl`; `stream::imported` reads other formats.
//!
//! It accepts the same input as [`crate::read_jsonl`], and also falls back to serde_json for lines
//! that miss the fast path. It stores one state per process, and drops node names and errors.
//!
//! A *process* is a client that performs one operation at a time. Its operations form a *session*,
//! which an indeterminate operation ends. The *fast path* is a parser for lines in exactly the
//! format that Hearsay writes.

use std::io::BufRead;

use super::{Clock, Sessions};
use crate::history::builder::HistoryError;
use crate::history::event::{Event, EventType, Function, OpIndex, ProcessId, out_of_order};
use crate::history::jsonl::{self, LINE_BYTES_MAX, Line, ReadError, malformed, parse_line};

/// An event on a register.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RegisterEvent<'a> {
    pub(crate) index: u64,
    /// The time in nanoseconds.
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

    /// Passes every event to `sink`. Returns notes to show with the verdict.
    ///
    /// # Errors
    /// Returns the first error in the file, or the first error from `sink`.
    fn read(&mut self, sink: impl FnMut(&RegisterEvent<'_>) -> Result<(), String>) -> Result<Vec<String>, Self::Error>;

    /// Returns the meaning of the event times.
    fn clock(&self) -> Clock {
        Clock::Nanoseconds
    }

    /// Returns the text of each value so far, if the numbers stand for non-integer values.
    fn values(&self) -> Option<Vec<Box<str>>> {
        None
    }

    /// Returns the initial process table.
    fn processes(&self) -> Processes {
        Processes { allows_reuse: self.clock() != Clock::Nanoseconds, ..Processes::default() }
    }
}

/// A `history.jsonl` stream that can be read only once.
pub(crate) struct Lines<R>(pub(crate) R);

impl<R: BufRead> Events for Lines<R> {
    type Error = ReadError;

    fn read(&mut self, sink: impl FnMut(&RegisterEvent<'_>) -> Result<(), String>) -> Result<Vec<String>, ReadError> {
        read_events(&mut self.0, sink)
    }
}

/// An operation in flight.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingOperation {
    pub(crate) index: OpIndex,
    pub(crate) invoked: u64,
    /// The value that the operation writes.
    pub(crate) value: Option<u64>,
    pub(crate) key: u32,
    /// A number that the caller supplies at the start and gets back at the end.
    pub(crate) token: u32,
    pub(crate) f: Function,
}

/// The state of one session.
#[derive(Clone, Copy, Debug)]
enum State {
    /// The slot of the process's operation in flight.
    Busy(u32),
    /// The time at which the process's last operation ended.
    Idle(u64),
    /// The session ended with an indeterminate operation.
    Retired,
}

/// The processes of a history, and what each is doing.
#[derive(Debug, Default)]
pub(crate) struct Processes {
    sessions: Sessions,
    /// The state of each session, indexed by session number.
    states: Vec<State>,
    /// Whether a process may continue as a new session after an indeterminate operation.
    allows_reuse: bool,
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

    /// Returns a note about the operations that are still in flight, if there are any.
    pub(crate) fn note(&self) -> Option<String> {
        let open = self.open().count();
        let (was, they) = if open == 1 { ("operation was", "it is") } else { ("operations were", "they are") };
        (open > 0).then(|| format!("{open} {was} still in flight at the end of the history, so {they} indeterminate."))
    }

    /// Returns the current session of a process, and starts one if the process has none.
    fn session_of(&mut self, process: ProcessId) -> u32 {
        let session = self.sessions.of(process);
        if self.states.len() <= session as usize {
            self.states.push(State::Idle(0));
        }
        session
    }

    /// Validates an invocation. Returns its session and the new operation.
    pub(crate) fn begin(
        &mut self,
        event: &RegisterEvent<'_>,
        key: u32,
        token: u32,
    ) -> Result<(u32, PendingOperation), String> {
        let RegisterEvent { process, time, f, value, .. } = *event;
        if !f.is_of_register() {
            return Err(format!("`{}` is not a register operation: expected read, write or delete", f.as_str()));
        }

        let mut session = self.session_of(process);
        if self.allows_reuse && matches!(self.states[session as usize], State::Retired) {
            self.sessions.retire(process);
            session = self.session_of(process);
        }

        match self.states[session as usize] {
            State::Busy(at) => {
                let open = self.open[at as usize].expect("a busy process has an operation").index;
                return Err(format!("{process} starts a {} while its {open} is still in flight", f.as_str()));
            }
            State::Retired => {
                return Err(format!(
                    "{process} is used again after an indeterminate operation: expected a new process number"
                ));
            }
            State::Idle(since) if time < since => {
                return Err(format!(
                    "{process} starts at {time} ns, before its previous operation ended at {since} ns"
                ));
            }
            State::Idle(_) => {}
        }

        match (f, value) {
            (Function::Write, None) => return Err("a write is invoked without a value: expected a number".to_owned()),
            (Function::Delete, Some(value)) => {
                return Err(format!("a delete is invoked with the value {value}: expected null"));
            }
            _ => {}
        }

        // The value in a read's invocation is not a result, so ignore it.
        let value = if f == Function::Write { value } else { None };
        let begun = PendingOperation { index: OpIndex(event.index), invoked: time, value, key, token, f };
        let at = self.free.pop().unwrap_or_else(|| {
            self.open.push(None);
            self.open.len() as u32 - 1
        });
        self.open[at as usize] = Some(begun);
        self.states[session as usize] = State::Busy(at);
        Ok((session, begun))
    }

    /// Validates a completion. Returns its session and the operation that it completes.
    pub(crate) fn end(&mut self, event: &RegisterEvent<'_>, key: u32) -> Result<(u32, PendingOperation), String> {
        let RegisterEvent { process, time, f, value, .. } = *event;
        let session = self.session_of(process);
        let kind = event.kind.as_str();
        let State::Busy(at) = self.states[session as usize] else {
            return Err(format!("{process} completes ({kind}) a {} that it never invoked", f.as_str()));
        };

        let op = self.open[at as usize].expect("a busy process has an operation");
        if (op.f, op.key) != (f, key) {
            return Err(format!(
                "{process} completes ({kind}) a {} of {}, but it has a different operation in flight ({})",
                f.as_str(),
                event.key,
                op.index
            ));
        }
        if time < op.invoked {
            return Err(format!(
                "{process} completes {} at {time} ns, before it started at {} ns",
                op.index, op.invoked
            ));
        }

        match (f, value) {
            (Function::Write, Some(value)) if op.value != Some(value) => {
                return Err(format!(
                    "{process} completes a write of {value}, but was invoked to write {} ({})",
                    op.value.unwrap_or_default(),
                    op.index
                ));
            }
            (Function::Delete, Some(_)) => {
                return Err("a delete completes with a value: expected null".to_owned());
            }
            _ => {}
        }

        self.open[at as usize] = None;
        self.free.push(at);
        self.states[session as usize] = if event.kind == EventType::Info { State::Retired } else { State::Idle(time) };
        Ok((session, op))
    }
}

/// Passes each event to `sink`. Skips a truncated last line and returns a note about it.
///
/// # Errors
/// Returns an error for the first line that is not an event or that `sink` rejects.
pub(crate) fn read_events(
    mut reader: impl BufRead,
    mut sink: impl FnMut(&RegisterEvent<'_>) -> Result<(), String>,
) -> Result<Vec<String>, ReadError> {
    let mut events = 0_u64;
    let mut line = 1;
    let mut emit = |event: &RegisterEvent<'_>, line: u64| {
        let index = event.index;
        let is_misplaced = event.index != events;
        let result = if is_misplaced { Err(out_of_order(events)) } else { sink(event) };
        events += 1;
        result.map_err(|problem| ReadError::History { line, source: HistoryError { index, problem, is_misplaced } })
    };

    let mut buffer = Vec::with_capacity(256);
    let mut notes = Vec::new();
    loop {
        let text = reader.fill_buf().map_err(|source| ReadError::Io { line, source })?;
        if text.is_empty() {
            break;
        }

        // Parse complete lines directly from the reader's buffer, without copying.
        let mut rest = text;
        while let Some((event, after)) = parse_line(rest)
            && let Some(after) = after.strip_prefix(b"\n")
        {
            let Line { index, time, kind, process, f, key, value, .. } = event;
            emit(&RegisterEvent { index, time, kind, process, f, key, value }, line)?;
            line += 1;
            rest = after;
        }
        let used = text.len() - rest.len();
        reader.consume(used);

        // The next line misses the fast path or extends past the buffer.
        buffer.clear();
        let mut limited = std::io::Read::take(&mut reader, LINE_BYTES_MAX as u64 + 1);
        let read = limited.read_until(b'\n', &mut buffer).map_err(|source| ReadError::Io { line, source })?;
        if read == 0 {
            break;
        }

        let complete = buffer.last() == Some(&b'\n');
        if !complete && buffer.len() > LINE_BYTES_MAX {
            let problem = format!("the line is longer than {LINE_BYTES_MAX} bytes");
            return Err(ReadError::Malformed { line, column: LINE_BYTES_MAX, problem });
        }
        let text = buffer.trim_ascii();
        if text.is_empty() {
            line += 1;
            continue;
        }

        let event: Event = match serde_json::from_slice(text) {
            Ok(event) => event,
            Err(_) if !complete => {
                notes.push(jsonl::cut_off_warning(line));
                break;
            }
            Err(error) => return Err(malformed(line, &error)),
        };
        let Event { index, time, kind, process, f, key, value, .. } = event;
        emit(&RegisterEvent { index, time, kind, process, f, key: &key, value }, line)?;
        line += 1;
    }
    Ok(notes)
}
