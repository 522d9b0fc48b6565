//! Records to operations: each invocation with its completion.
//!
//! An operation that never completes, or completes as `info`, stays open to the end: it may take effect at any time from
//! its invocation on. Foreign files are taken as Jepsen takes them: a process may go on after an `info` (a note counts
//! them), and a completion without an invocation is an operation that began at some moment after the one before of that
//! process. What can't be paired without guessing is an error.

use std::collections::BTreeMap;

use thiserror::Error;

use super::anonymous::{Ends, Unnamed};
use super::clients::{ByProcess, LazyClients, SYNTHETIC_PROCESS_BASE};
use super::datum::{Datum, Text};
use super::interpretation::Bound;
use super::{Process, Record, Recording, known_outcomes, time_bounds};
use crate::history::event::{EventType, OpIndex, Outcome, ProcessId};

/// A record that does not fit the ones before.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {line}: {problem}")]
pub struct PairingError {
    /// Line of the record, from 1; 0 where there is no file.
    pub line: u32,
    /// What is wrong and what was expected, as a sentence without its end.
    pub problem: String,
}

/// One client operation: its invocation, and how it ended.
#[derive(Clone, Copy, Debug)]
pub struct RecordedOperation<'r> {
    /// The invocation; of an operation that has none, its completion.
    pub invocation: &'r Record,
    /// The completion, `info` included.
    pub completion: Option<&'r Record>,
    /// Position in the recording of the moment from which on it may have taken effect.
    pub began: u32,
    /// Position in the recording at which it had ended; `None`: it is open to the end. One operation was before
    /// another in real time if it had ended at a smaller position than the other began.
    pub ended: Option<u32>,
    /// How it ended.
    pub outcome: Outcome,
    /// 0: its client is known by the number of its process. Else a number for the client, from 1.
    pub(super) code: u32,
    /// Position in the recording from which on it may have begun, where it is not sure which invocation is its own.
    pub(super) earliest: u32,
}

/// The operations of a recording.
#[derive(Clone, Debug, Default)]
pub struct Operations<'r> {
    /// In the order of their beginnings.
    pub all: Vec<RecordedOperation<'r>>,
    /// What was assumed, in sentences.
    pub notes: Vec<String>,
    /// Line of the first completion that may belong to another invocation, which began at another moment.
    pub(crate) ambiguous_line: Option<u32>,
}

impl<'r> RecordedOperation<'r> {
    /// What explanations call it: the index of its invocation.
    pub fn index(&self) -> OpIndex {
        self.invocation.op_index()
    }

    /// Who did it.
    pub fn process(&self) -> &'r Process {
        &self.invocation.process
    }

    /// The client that did it, which is its session: an operation without a process is a client of its own. Explanations
    /// that hold such a number get the name of the process ([`crate::process_names`]).
    pub(crate) fn client(&self) -> ProcessId {
        match (self.code, &self.invocation.process) {
            (0, Process::Client(number)) => ProcessId(*number),
            (code, _) => ProcessId(SYNTHETIC_PROCESS_BASE + u64::from(code)),
        }
    }

    /// What it does.
    pub fn f(&self) -> &'r str {
        &self.invocation.f
    }

    /// The name of what it does, to share.
    pub fn f_text(&self) -> &'r Text {
        &self.invocation.f
    }

    /// Its key, where the format has one.
    pub fn key(&self) -> Option<&'r Datum> {
        self.invocation.key.as_ref().or_else(|| self.completion.and_then(|record| record.key.as_ref()))
    }

    /// What it was asked for: the value of the invocation.
    pub fn argument(&self) -> &'r Datum {
        &self.invocation.value
    }

    /// What it returned, if it is ok.
    pub fn result(&self) -> Option<&'r Datum> {
        self.completion.filter(|_| self.outcome == Outcome::Ok).map(|record| &record.value)
    }

    /// The result if it is ok, else the argument.
    pub fn value(&self) -> &'r Datum {
        self.result().unwrap_or(&self.invocation.value)
    }

    /// When it began, nanoseconds, if the file says.
    pub fn invoked_at(&self) -> Option<u64> {
        self.invocation.time
    }

    /// When it ended (ok or fail), nanoseconds, if it did and the file says.
    pub fn ended_at(&self) -> Option<u64> {
        let completion = self.ended.and(self.completion);
        // That it took effect may have been found out afterwards, and then not when.
        completion.filter(|record| record.kind != EventType::Invoke).and_then(|record| record.time)
    }

    /// Whether it is ok.
    pub fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }
}

/// A process while records go by.
#[derive(Debug, Default)]
struct State {
    /// Position in the operations of the open one.
    open: Option<u32>,
    /// Position in the recording of the last completion.
    last_ended: u32,
    retired: bool,
    /// As [`RecordedOperation::code`].
    code: u32,
}

/// Operations while records go by.
#[derive(Default)]
struct Pairing<'r> {
    all: Vec<RecordedOperation<'r>>,
    codes: u32,
    reused: u64,
    not_begun: u64,
    unsure: Option<u32>,
}

impl<'r> Pairing<'r> {
    fn code(&mut self) -> u32 {
        self.codes += 1;
        self.codes
    }

    /// An operation begins; of one that has no invocation, `record` is the completion.
    fn begin(&mut self, record: &'r Record, began: u32, code: u32) -> u32 {
        let (completion, ended, outcome) = (None, None, Outcome::Info);
        self.all.push(RecordedOperation {
            invocation: record,
            completion,
            began,
            ended,
            outcome,
            code,
            earliest: began,
        });
        self.all.len() as u32 - 1
    }

    fn end(&mut self, at: u32, record: &'r Record, position: u32) -> Result<(), PairingError> {
        let operation = &mut self.all[at as usize];
        if operation.invocation.f != record.f {
            let problem = format!(
                "{} completes ({}) {}, but its operation in flight is the {} from line {}",
                record.process,
                record.kind.as_str(),
                a(&record.f),
                operation.invocation.f,
                operation.invocation.line
            );
            return Err(PairingError { line: record.line, problem });
        }
        operation.completion = Some(record);
        (operation.outcome, operation.ended) = match record.kind {
            EventType::Ok => (Outcome::Ok, Some(position)),
            EventType::Fail => (Outcome::Fail, Some(position)),
            EventType::Info => (Outcome::Info, None),
            EventType::Invoke => unreachable!("completions only"),
        };
        Ok(())
    }

    /// Takes a record without a process whose index identifies its operation.
    fn by_index(
        &mut self,
        record: &'r Record,
        position: u32,
        open: &mut BTreeMap<u64, u32>,
    ) -> Result<(), PairingError> {
        let operation = match open.remove(&record.index) {
            Some(operation) => operation,
            None => {
                let is_invocation = record.kind == EventType::Invoke;
                self.not_begun += u64::from(!is_invocation);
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

    /// A record without a process.
    fn unnamed(&mut self, record: &'r Record, position: u32, open: &mut Unnamed<'r>) -> Result<(), PairingError> {
        if record.kind == EventType::Invoke {
            let code = self.code();
            let operation = self.begin(record, position, code);
            open.begin(record, operation, position);
            return Ok(());
        }
        let at = match open.end(record)? {
            Ends::One { operation, earliest } => {
                if let Some(earliest) = earliest {
                    self.all[operation as usize].earliest = earliest;
                    self.unsure.get_or_insert(record.line);
                }
                operation
            }
            Ends::Any => return Ok(()),
            // Such as a fault that somebody wrote down.
            Ends::Nothing if record.kind == EventType::Info => return Ok(()),
            Ends::Nothing => {
                self.not_begun += 1;
                // Results alone, one after the other, are taken as that.
                let began = if open.any_begun { 0 } else { open.last_ended };
                let code = self.code();
                self.begin(record, began, code)
            }
        };
        self.end(at, record, position)
    }
}

pub(super) fn pair(recording: &Recording) -> Result<Operations<'_>, PairingError> {
    let records = recording.records.as_slice();
    assert!(u32::try_from(records.len()).is_ok(), "a recording of 2^32 records or more is not supported");
    let mut pairing = Pairing { all: Vec::with_capacity(records.len() / 2 + 1), ..Pairing::default() };
    let clients = LazyClients::new(records);
    let mut states: ByProcess<'_, State> = ByProcess::default();
    let mut unnamed = Unnamed::default();
    let mut open_by_index = BTreeMap::new();
    for (position, record) in records.iter().enumerate().filter(|(_, record)| clients.has(&record.process)) {
        let position = position as u32;
        let Some(state) = states.of(&record.process) else {
            if recording.reading.paired_by_index {
                pairing.by_index(record, position, &mut open_by_index)?;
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
        if record.kind == EventType::Invoke {
            if let Some(open) = state.open {
                let open = pairing.all[open as usize].invocation;
                return Err(PairingError { line: record.line, problem: overlap(record, open) });
            }
            pairing.reused += u64::from(std::mem::take(&mut state.retired));
            state.open = Some(pairing.begin(record, position, state.code));
            continue;
        }
        let at = match state.open.take() {
            Some(at) => at,
            None => {
                pairing.not_begun += 1;
                pairing.begin(record, state.last_ended, state.code)
            }
        };
        pairing.end(at, record, position)?;
        state.last_ended = position;
        state.retired = record.kind == EventType::Info;
        unnamed.ended(position);
    }
    let Pairing { mut all, codes, reused, not_begun, unsure } = pairing;
    let reading = &recording.reading;
    let mut out_of_order = not_begun > 0;
    if !reading.known.is_empty() {
        known_outcomes::apply(&mut all, records, reading, codes);
    }
    if recording.no_real_time {
        for operation in &mut all {
            operation.began = 0;
            operation.ended = operation.ended.map(|_| records.len() as u32);
        }
        out_of_order = false;
    } else if reading.bound != Bound::Recorded {
        time_bounds::apply(&mut all, records, reading);
        out_of_order = true;
    }
    if out_of_order {
        all.sort_by_cached_key(|operation| operation.began);
    }
    let not_begun = if recording.no_real_time { 0 } else { not_begun };
    Ok(Operations { notes: notes(&all, reused, not_begun), all, ambiguous_line: unsure })
}

/// `a read`, `an add`.
fn a(f: &str) -> String {
    let article = if f.starts_with(['a', 'e', 'i', 'o']) { "an" } else { "a" };
    format!("{article} {f}")
}

fn overlap(record: &Record, open: &Record) -> String {
    let (process, f) = (&record.process, &record.f);
    format!("{process} starts {} while its {} from line {} is still in flight", a(f), open.f, open.line)
}

fn notes(all: &[RecordedOperation<'_>], reused: u64, not_begun: u64) -> Vec<String> {
    let mut notes = Vec::new();
    let open = all.iter().filter(|operation| operation.completion.is_none()).count();
    if open > 0 {
        let they = if open == 1 { "it is" } else { "they are" };
        let open = counted(open as u64, "operation was", "operations were");
        notes.push(format!("{open} still in flight at the end of the history, so {they} indeterminate."));
    }
    notes.extend(reused_note(reused));
    if not_begun > 0 {
        let completions = counted(not_begun, "completion has", "completions have");
        notes.push(format!(
            "{completions} no invocation. Such an operation may have started at any time after the previous operation of its process."
        ));
    }
    notes
}

/// What to say of processes that went on after an indeterminate operation, so many times.
pub(crate) fn reused_note(reused: u64) -> Option<String> {
    let times = counted(reused, "time", "times");
    (reused > 0)
        .then(|| format!("A process continued after an indeterminate operation {times}. Such an operation may take effect at any later time."))
}

fn counted(count: u64, one: &str, many: &str) -> String {
    if count == 1 { format!("1 {one}") } else { format!("{count} {many}") }
}
