//! Pairs each invocation with its completion to form operations.
//!
//! An operation that never completes, or completes as `info`, may take effect at any time after its
//! invocation. Imported files are treated as Jepsen treats them. A process may continue after an
//! `info`, and a note counts those cases. A completion without an invocation began at some time
//! after the previous operation of its process. A record that cannot be paired without guessing is
//! an error.
//!
//! An imported history (a *recording*) is a list of records, and a *position* is an index into that
//! list. The models identify clients by number. A client without a usable number is given a
//! synthetic one, which is called its `code`.

use std::collections::BTreeMap;

use thiserror::Error;

use super::anonymous::{CompletionMatch, Unnamed};
use super::clients::{ByProcess, LazyClients, SYNTHETIC_PROCESS_BASE};
use super::datum::{Datum, Text};
use super::{Process, Record, Recording, known_outcomes};
use crate::event::{EventType, OpIndex, Outcome, ProcessId};

/// A record that conflicts with earlier records.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {line}: {problem}")]
pub struct PairingError {
    /// The line of the record, starting at 1, or 0 if there is no file.
    pub line: u32,
    /// The problem and what was expected, as a sentence without a final period.
    pub problem: String,
}

/// One client operation: its invocation, and how it ended.
#[derive(Clone, Copy, Debug)]
pub struct RecordedOperation<'r> {
    /// The invocation, or the completion if the operation has no invocation.
    pub invocation: &'r Record,
    /// The completion, `info` included.
    pub completion: Option<&'r Record>,
    /// The earliest position in the recording at which the operation may have taken effect.
    pub began: u32,
    /// The position of the completion, or `None` if the operation is indeterminate. An operation
    /// precedes another in real time if its `ended` is less than the other's `began`.
    pub ended: Option<u32>,
    /// The outcome.
    pub outcome: Outcome,
    /// A synthetic client number starting at 1, or 0 if the process number identifies the client.
    pub(crate) code: u32,
    /// The earliest position at which the operation may have begun if its invocation is ambiguous.
    pub(crate) earliest: u32,
}

/// The operations of a recording.
#[derive(Clone, Debug, Default)]
pub struct Operations<'r> {
    /// The operations, in invocation order.
    pub all: Vec<RecordedOperation<'r>>,
    /// Sentences that describe the assumptions made during pairing.
    pub notes: Vec<String>,
    /// The line of the first completion that could also match an invocation with a different start.
    pub(crate) ambiguous_line: Option<u32>,
}

impl<'r> RecordedOperation<'r> {
    /// Creates an operation that is in flight. If it has no invocation, `record` is its completion.
    pub fn begun(record: &'r Record, began: u32, code: u32) -> RecordedOperation<'r> {
        let completion = None;
        let ended = None;
        let outcome = Outcome::Info;
        RecordedOperation { invocation: record, completion, began, ended, outcome, code, earliest: began }
    }

    /// Completes the operation with the record at `position`.
    #[inline]
    pub fn complete(&mut self, record: &'r Record, position: u32) {
        self.completion = Some(record);
        self.outcome = record.kind.outcome();
        self.ended = (self.outcome != Outcome::Info).then_some(position);
    }

    /// Returns the index of the invocation, by which explanations refer to the operation.
    pub fn index(&self) -> OpIndex {
        self.invocation.op_index()
    }

    /// Returns the process that performed the operation.
    pub fn process(&self) -> &'r Process {
        &self.invocation.process
    }

    /// Returns the client, which identifies the session. An operation without a process has its own
    /// client. Explanations show the name of a process instead of its synthetic number.
    pub fn client(&self) -> ProcessId {
        client_number(self.code, &self.invocation.process)
    }

    /// Returns the function name.
    pub fn f(&self) -> &'r str {
        &self.invocation.f
    }

    /// Returns the function name as a shared string.
    pub fn f_text(&self) -> &'r Text {
        &self.invocation.f
    }

    /// Returns the key, if the format has one.
    pub fn key(&self) -> Option<&'r Datum> {
        self.invocation.key.as_ref().or_else(|| self.completion.and_then(|record| record.key.as_ref()))
    }

    /// Returns the value of the invocation.
    pub fn argument(&self) -> &'r Datum {
        &self.invocation.value
    }

    /// Returns the value of the completion if the operation succeeded.
    pub fn result(&self) -> Option<&'r Datum> {
        if self.outcome == Outcome::Ok { self.completion.map(|record| &record.value) } else { None }
    }

    /// Returns the result if the operation succeeded, and otherwise the argument.
    pub fn value(&self) -> &'r Datum {
        self.result().unwrap_or(&self.invocation.value)
    }

    /// Returns the invocation time in nanoseconds, if the file has one.
    pub fn invoked_at(&self) -> Option<u64> {
        self.invocation.time
    }

    /// Returns the time in nanoseconds at which the operation succeeded or failed, if it is known.
    pub fn ended_at(&self) -> Option<u64> {
        let completion = self.ended.and(self.completion);
        // An outcome that was determined afterwards has no completion time.
        completion.filter(|record| record.kind != EventType::Invoke).and_then(|record| record.time)
    }

    /// Whether the operation succeeded.
    pub fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }
}

/// The fields of an operation that the importer and the models interpret by the same rules.
pub trait OperationFields<'r> {
    /// Returns the name of the function.
    fn f(&self) -> &'r str;
    /// Returns the value of the invocation.
    fn argument(&self) -> &'r Datum;
    /// Returns the value of the completion if the operation succeeded.
    fn result(&self) -> Option<&'r Datum>;
    /// Returns the details of the invocation.
    fn details(&self) -> Option<&'r Datum>;
    /// Returns the further fields of the completion.
    fn completion_details(&self) -> Option<&'r Datum>;
    /// Returns the node that either record names.
    fn node(&self) -> Option<&'r Text>;
    /// Returns the error of an operation that failed.
    fn failure(&self) -> Option<&'r Datum>;
}

impl<'r> OperationFields<'r> for RecordedOperation<'r> {
    fn f(&self) -> &'r str {
        self.f()
    }

    fn argument(&self) -> &'r Datum {
        self.argument()
    }

    fn result(&self) -> Option<&'r Datum> {
        self.result()
    }

    fn details(&self) -> Option<&'r Datum> {
        self.invocation.details.as_deref()
    }

    fn completion_details(&self) -> Option<&'r Datum> {
        self.completion?.details.as_deref()
    }

    fn node(&self) -> Option<&'r Text> {
        self.invocation.node.as_ref().or_else(|| self.completion?.node.as_ref())
    }

    fn failure(&self) -> Option<&'r Datum> {
        let completion =
            self.completion.filter(|record| self.outcome == Outcome::Fail && record.kind == EventType::Fail);
        completion?.error.as_deref()
    }
}

impl<'r, T: OperationFields<'r>> OperationFields<'r> for &T {
    fn f(&self) -> &'r str {
        T::f(self)
    }

    fn argument(&self) -> &'r Datum {
        T::argument(self)
    }

    fn result(&self) -> Option<&'r Datum> {
        T::result(self)
    }

    fn details(&self) -> Option<&'r Datum> {
        T::details(self)
    }

    fn completion_details(&self) -> Option<&'r Datum> {
        T::completion_details(self)
    }

    fn node(&self) -> Option<&'r Text> {
        T::node(self)
    }

    fn failure(&self) -> Option<&'r Datum> {
        T::failure(self)
    }
}

/// Returns the number of the client that has a `code` and a process.
#[inline]
pub(crate) fn client_number(code: u32, process: &Process) -> ProcessId {
    match (code, process) {
        (0, Process::Client(number)) => ProcessId(*number),
        _ => ProcessId(SYNTHETIC_PROCESS_BASE + u64::from(code)),
    }
}

/// The effect of a record on its client.
pub enum Step {
    /// The record starts an operation. The caller stores it and sets [`ClientState::open`].
    Begins,
    /// The record completes the operation with this number, which must have the same function.
    Ends(usize),
    /// The record is a completion, but its client has no operation in flight.
    EndsWithoutInvocation,
    /// The record starts an operation, although the one with this number is still in flight.
    Overlaps(usize),
}

/// The pairing step for one client. Every reader of records uses it, however it stores operations.
#[derive(Debug, Default)]
pub struct ClientState {
    /// The caller's number for the operation in flight.
    pub open: Option<usize>,
    /// Whether the last operation was indeterminate.
    is_retired: bool,
}

impl ClientState {
    /// Pairs the client's next record. `reused` counts the times that a client continues after an
    /// indeterminate operation.
    #[inline]
    pub fn step(&mut self, kind: EventType, reused: &mut u64) -> Step {
        let was_retired = std::mem::replace(&mut self.is_retired, kind == EventType::Info);
        match (self.open.take(), kind) {
            (None, EventType::Invoke) => {
                *reused += u64::from(was_retired);
                Step::Begins
            }
            (Some(open), EventType::Invoke) => Step::Overlaps(open),
            (Some(open), _) => Step::Ends(open),
            (None, _) => Step::EndsWithoutInvocation,
        }
    }
}

/// Returns an error if a completion has another function than its invocation.
#[inline]
pub fn require_same_function(completion: &Record, invocation: &Record) -> Result<(), PairingError> {
    if invocation.f == completion.f {
        return Ok(());
    }
    Err(PairingError { line: completion.line, problem: mismatch_message(completion, invocation) })
}

/// The state of one process while a complete recording is paired.
#[derive(Debug, Default)]
struct ProcessState {
    client: ClientState,
    /// Position in the recording of the last completion.
    last_ended: u32,
    /// See [`RecordedOperation::code`].
    code: u32,
}

/// The operations and counts accumulated during pairing.
#[derive(Default)]
struct Pairing<'r> {
    all: Vec<RecordedOperation<'r>>,
    /// The number of synthetic client numbers that have been assigned.
    codes: u32,
    /// The number of times that a process continued after an indeterminate operation.
    reused: u64,
    /// The number of completions that had no invocation.
    without_invocation: u64,
    /// The line of the first completion that could match several invocations.
    first_ambiguous: Option<u32>,
}

impl<'r> Pairing<'r> {
    /// Assigns a new synthetic client number.
    fn code(&mut self) -> u32 {
        self.codes += 1;
        self.codes
    }

    /// Starts an operation. If it has no invocation, `record` is its completion.
    #[inline]
    fn begin(&mut self, record: &'r Record, began: u32, code: u32) -> u32 {
        self.all.push(RecordedOperation::begun(record, began, code));
        self.all.len() as u32 - 1
    }

    /// Completes the operation at index `at` with the record at `position`.
    fn end(&mut self, at: u32, record: &'r Record, position: u32) -> Result<(), PairingError> {
        let operation = &mut self.all[at as usize];
        require_same_function(record, operation.invocation)?;
        operation.complete(record, position);
        Ok(())
    }

    /// Pairs a record that has no process, in a file where an invocation and its completion share
    /// an index. `open` maps these indices to the operations in flight.
    fn pair_by_index(
        &mut self,
        record: &'r Record,
        position: u32,
        open: &mut BTreeMap<u64, u32>,
    ) -> Result<(), PairingError> {
        let operation = match open.remove(&record.index) {
            Some(operation) => operation,
            None => {
                let is_invocation = record.kind == EventType::Invoke;
                self.without_invocation += u64::from(!is_invocation);
                let code = self.code();
                self.begin(record, if is_invocation { position } else { 0 }, code)
            }
        };
        if record.kind == EventType::Invoke {
            open.insert(record.index, operation);
            return Ok(());
        }
        self.end(operation, record, position)
    }

    /// Pairs a record that has no process.
    fn unnamed(&mut self, record: &'r Record, position: u32, open: &mut Unnamed<'r>) -> Result<(), PairingError> {
        if record.kind == EventType::Invoke {
            let code = self.code();
            let operation = self.begin(record, position, code);
            open.begin(record, operation, position);
            return Ok(());
        }
        let at = match open.end(record)? {
            CompletionMatch::One { operation, earliest } => {
                if let Some(earliest) = earliest {
                    self.all[operation as usize].earliest = earliest;
                    self.first_ambiguous.get_or_insert(record.line);
                }
                operation
            }
            CompletionMatch::Any => return Ok(()),
            // This may be an annotation, such as a fault.
            CompletionMatch::Nothing if record.kind == EventType::Info => return Ok(()),
            CompletionMatch::Nothing => {
                self.without_invocation += 1;
                // If the file has only completions, treat them as sequential.
                let began = if open.any_begun { 0 } else { open.last_ended };
                let code = self.code();
                self.begin(record, began, code)
            }
        };
        self.end(at, record, position)
    }
}

/// Pairs all client records in one pass, then applies known outcomes.
pub(super) fn pair(recording: &Recording) -> Result<Operations<'_>, PairingError> {
    let records = recording.records.as_slice();
    assert!(u32::try_from(records.len()).is_ok(), "a recording of 2^32 records or more is not supported");
    let mut pairing = Pairing { all: Vec::with_capacity(records.len() / 2 + 1), ..Pairing::default() };
    let clients = LazyClients::new(records);
    let mut states: ByProcess<'_, ProcessState> = ByProcess::default();
    let mut unnamed = Unnamed::default();
    let mut open_by_index = BTreeMap::new();

    for (position, record) in records.iter().enumerate().filter(|(_, record)| clients.has(&record.process)) {
        let position = position as u32;
        let Some(state) = states.of(&record.process) else {
            if recording.reading.paired_by_index {
                pairing.pair_by_index(record, position, &mut open_by_index)?;
                continue;
            }
            pairing.unnamed(record, position, &mut unnamed)?;
            if record.kind != EventType::Invoke {
                unnamed.ended(position);
            }
            continue;
        };

        if state.code == 0 && !matches!(record.process, Process::Client(number) if number < SYNTHETIC_PROCESS_BASE) {
            state.code = pairing.code();
        }
        let at = match state.client.step(record.kind, &mut pairing.reused) {
            Step::Begins => {
                state.client.open = Some(pairing.begin(record, position, state.code) as usize);
                continue;
            }
            Step::Ends(at) => at,
            Step::Overlaps(at) => return Err(overlap_error(record, pairing.all[at].invocation)),
            Step::EndsWithoutInvocation => {
                pairing.without_invocation += 1;
                pairing.begin(record, state.last_ended, state.code) as usize
            }
        };
        pairing.end(at as u32, record, position)?;
        state.last_ended = position;
        unnamed.ended(position);
    }

    let Pairing { mut all, codes, reused, without_invocation, first_ambiguous } = pairing;
    let reading = &recording.reading;
    if !reading.known.is_empty() {
        known_outcomes::apply(&mut all, records, reading, codes);
    }

    if recording.no_real_time {
        for operation in &mut all {
            operation.began = 0;
            operation.ended = operation.ended.map(|_| records.len() as u32);
        }
    } else if without_invocation > 0 {
        all.sort_by_cached_key(|operation| operation.began);
    }

    let without_invocation = if recording.no_real_time { 0 } else { without_invocation };
    Ok(Operations { notes: notes(&all, reused, without_invocation), all, ambiguous_line: first_ambiguous })
}

/// Adds the indefinite article: `a read`, `an add`.
fn with_article(f: &str) -> String {
    let article = if f.starts_with(['a', 'e', 'i', 'o']) { "an" } else { "a" };
    format!("{article} {f}")
}

/// Returns the error for an invocation whose client is still waiting for `open`.
pub fn overlap_error(record: &Record, open: &Record) -> PairingError {
    let process = &record.process;
    let f = &record.f;
    let problem =
        format!("{process} starts {} while its {} from line {} is still in flight", with_article(f), open.f, open.line);
    PairingError { line: record.line, problem }
}

fn mismatch_message(record: &Record, open: &Record) -> String {
    let process = &record.process;
    let kind = record.kind.as_str();
    let f = with_article(&record.f);
    format!("{process} completes ({kind}) {f}, but its operation in flight is the {} from line {}", open.f, open.line)
}

/// Describes the assumptions that pairing made.
fn notes(all: &[RecordedOperation<'_>], reused: u64, without_invocation: u64) -> Vec<String> {
    let mut notes = Vec::new();
    notes.extend(in_flight_note(all.iter().filter(|operation| operation.completion.is_none()).count() as u64));
    notes.extend(reused_note(reused));
    if without_invocation > 0 {
        let completions = counted(without_invocation, "completion has", "completions have");
        notes.push(format!(
            "{completions} no invocation. Such an operation may have started at any time after the previous operation of its process."
        ));
    }
    notes
}

/// Returns a note about `count` operations that have no completion.
pub fn in_flight_note(count: u64) -> Option<String> {
    let they = if count == 1 { "it is" } else { "they are" };
    let operations = counted(count, "operation was", "operations were");
    (count > 0).then(|| format!("{operations} still in flight at the end of the history, so {they} indeterminate."))
}

/// Returns a note about processes that continued after an indeterminate operation `reused` times.
pub fn reused_note(reused: u64) -> Option<String> {
    let times = counted(reused, "time", "times");
    (reused > 0)
        .then(|| format!("A process continued after an indeterminate operation {times}. Such an operation may take effect at any later time."))
}

fn counted(count: u64, one: &str, many: &str) -> String {
    if count == 1 { format!("1 {one}") } else { format!("{count} {many}") }
}
