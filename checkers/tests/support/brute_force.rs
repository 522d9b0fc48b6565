//! A brute-force linearizability search, and a driver that records small simulated systems.
//!
//! The search shares only the recording types with the models. It is exponential, so it suits about
//! a dozen operations.

#![allow(dead_code, unreachable_pub, reason = "each test uses its part")]

use std::collections::BTreeSet;

use hearsay_checkers::record::{Datum, Process, Record, RecordedOperation, Recording};
use hearsay_checkers::{Case, CheckOptions, EventType, Outcome, Verdict, judge};

/// Whether the operations have a sequential order that respects real time. `step` returns the
/// possible states after an operation, or none if it is invalid. An indeterminate operation takes
/// effect after its start or never, and a failed one never does.
pub fn has_order<S: Clone + Ord>(
    operations: &[RecordedOperation<'_>],
    initial: S,
    step: &dyn Fn(&S, &RecordedOperation<'_>) -> Vec<S>,
) -> bool {
    fn search<S: Clone + Ord>(
        all: &[&RecordedOperation<'_>],
        done: u32,
        state: &S,
        step: &dyn Fn(&S, &RecordedOperation<'_>) -> Vec<S>,
        visited: &mut BTreeSet<(u32, S)>,
    ) -> bool {
        let left: Vec<usize> = (0..all.len()).filter(|at| done & (1 << at) == 0).collect();
        if left.iter().all(|at| all[*at].outcome == Outcome::Info) {
            return true;
        }
        if !visited.insert((done, state.clone())) {
            return false;
        }
        let first_end = left.iter().filter_map(|at| all[*at].ended).min().unwrap_or(u32::MAX);
        let next = left.iter().filter(|at| all[**at].began <= first_end);
        next.copied()
            .any(|at| step(state, all[at]).iter().any(|after| search(all, done | (1 << at), after, step, visited)))
    }
    let happened: Vec<&RecordedOperation<'_>> =
        operations.iter().filter(|operation| operation.outcome != Outcome::Fail).collect();
    assert!(happened.len() < 32, "too many operations for brute force");
    search(&happened, 0, &initial, step, &mut BTreeSet::new())
}

/// A system that executes operations sequentially.
pub trait System {
    /// Returns a client's next request. `choice` is random.
    fn ask(&self, client: u64, choice: u8) -> (&'static str, Datum);
    /// Executes a request. Returns `None` if it fails.
    fn act(&mut self, client: u64, f: &str, argument: &Datum) -> Option<Datum>;
}

enum ClientState {
    Idle,
    Invoked(&'static str, Datum),
    Done(&'static str, Datum, Option<Datum>),
}

/// Records the clients of a system, driven by the random `choices`. After an indeterminate
/// operation a client continues, as a new process if `renumbers` is set. That operation may still
/// take effect.
pub fn run(mut system: impl System, clients: u64, choices: &[u8], renumbers: bool) -> Recording {
    let mut states: Vec<ClientState> = (0..clients).map(|_| ClientState::Idle).collect();
    let mut process: Vec<u64> = (0..clients).collect();
    let mut late: Vec<(u64, &'static str, Datum)> = Vec::new();
    let mut records = Vec::new();

    for choice in choices {
        let client = u64::from(*choice) % clients;
        let choice = *choice / clients as u8;
        if choice % 7 == 6 && !late.is_empty() {
            let (client, f, argument) = late.remove(0);
            system.act(client, f, &argument);
            continue;
        }

        let at = client as usize;
        let mut emit = |kind, f: &str, value: Datum| {
            let mut record = Record::new(kind, Process::Client(process[at]), f, value);
            record.index = records.len() as u64;
            records.push(record);
        };

        let mut is_open = false;
        states[at] = match std::mem::replace(&mut states[at], ClientState::Idle) {
            ClientState::Idle => {
                let (f, argument) = system.ask(client, choice);
                emit(EventType::Invoke, f, argument.clone());
                ClientState::Invoked(f, argument)
            }
            ClientState::Invoked(f, argument) if choice % 8 == 5 => {
                emit(EventType::Info, f, argument.clone());
                late.push((client, f, argument));
                is_open = true;
                ClientState::Idle
            }
            ClientState::Invoked(f, argument) => {
                let result = system.act(client, f, &argument);
                ClientState::Done(f, argument, result)
            }
            ClientState::Done(f, argument, _) if choice % 8 == 5 => {
                emit(EventType::Info, f, argument);
                is_open = true;
                ClientState::Idle
            }
            ClientState::Done(f, argument, result) => {
                match result {
                    Some(result) => emit(EventType::Ok, f, result),
                    None => emit(EventType::Fail, f, argument),
                }
                ClientState::Idle
            }
        };

        if is_open && renumbers {
            process[at] += clients;
        }
    }
    Recording { records, ..Recording::default() }
}

/// Corrupts a recording. Each pair selects a record and a kind of change.
pub fn corrupt(recording: &mut Recording, changes: &[(usize, u8)], fresh: &dyn Fn(u8) -> Datum) {
    for (at, change) in changes {
        let count = recording.records.len();
        if count < 2 {
            return;
        }

        let at = at % count;
        let record = &recording.records[at];
        let is_end = record.kind != EventType::Invoke;
        match change % 4 {
            0 if record.kind == EventType::Fail => {
                recording.records[at].kind = EventType::Ok;
                recording.records[at].value = fresh(*change / 4);
            }
            1 if record.kind == EventType::Ok => recording.records[at].value = fresh(*change / 4),
            // Keep `info` records, which explain why a client continues as a new process.
            2 if is_end && record.kind != EventType::Info => {
                // Find the operation's invocation.
                let f = record.f.clone();
                let process = record.process.clone();
                let begins = (0..at).rev().find(|before| recording.records[*before].process == process);
                if let Some(begins) = begins.filter(|begins| recording.records[*begins].f == f) {
                    recording.records.remove(at);
                    recording.records.remove(begins);
                }
            }
            // A client's new process must start after its old one has ended.
            _ if at + 1 < count
                && recording.records[at + 1].process != record.process
                && record.kind != EventType::Info =>
            {
                recording.records.swap(at, at + 1);
            }
            _ => {}
        }
    }

    for (at, record) in recording.records.iter_mut().enumerate() {
        record.index = at as u64;
    }
}

pub fn verdict(recording: &Recording, model: &str, options: &CheckOptions) -> Verdict {
    let case = Case { recording: Some(recording.clone()), ..Case::default() };
    judge(&case, &[model], options).unwrap().remove(0)
}

/// Formats the recording as log lines, to reproduce a failure.
pub fn lines(recording: &Recording) -> String {
    let line = |record: &Record| {
        let process = record.process.to_string().replace("process ", "");
        format!("{process} :{} :{} {}\n", record.kind.as_str(), record.f, record.value)
    };
    recording.records.iter().map(line).collect()
}
