//! Sequential clients for random histories, and a readable format for those histories.

use hearsay_checkers::{Event, EventType, Function, Operation, ProcessId, RunHistory};

/// An offset for a step's client number, which ends the client's session after that step.
pub(crate) const SINGLE: u64 = 8;

/// A client's next operation.
pub(crate) struct Step<'k> {
    /// The client. If [`SINGLE`] is added, its session ends with this step.
    pub(crate) client: u64,
    /// The idle time before the operation.
    pub(crate) pause: u64,
    /// The duration of the operation.
    pub(crate) length: u64,
    /// The operation.
    pub(crate) f: Function,
    /// The key.
    pub(crate) key: &'k str,
    /// The value that is written or read.
    pub(crate) value: Option<u64>,
    /// The type of the completion.
    pub(crate) kind: EventType,
}

/// The clock and session of each client, and the events so far.
pub(crate) struct Clients {
    clocks: Vec<u64>,
    processes: Vec<u64>,
    events: Vec<(u64, Event)>,
}

impl Clients {
    pub(crate) fn new(clients: usize) -> Clients {
        Clients { clocks: vec![0; clients], processes: (0..clients as u64).collect(), events: Vec::new() }
    }

    pub(crate) fn take(&mut self, step: &Step<'_>) {
        let client = (step.client % SINGLE) as usize;
        let begin = self.clocks[client] + step.pause;
        let end = begin + step.length;
        self.clocks[client] = end;
        let event = |kind, time, value| Event {
            index: 0,
            time,
            kind,
            process: ProcessId(self.processes[client]),
            f: step.f,
            key: step.key.to_owned(),
            value,
            items: None,
            node: None,
            error: None,
        };
        let begun = event(EventType::Invoke, begin, if step.f == Function::Write { step.value } else { None });
        let ended = event(step.kind, end, step.value);
        self.events.extend([(begin, begun), (end, ended)]);
        if step.kind == EventType::Info || step.client >= SINGLE {
            self.processes[client] += self.clocks.len() as u64;
        }
    }

    /// Returns all events in time order. Events with equal times stay in step order.
    pub(crate) fn events(self) -> Vec<Event> {
        let mut events = self.events;
        events.sort_by_key(|(time, _)| *time);
        events.into_iter().zip(0..).map(|((_, event), index)| Event { index, ..event }).collect()
    }
}

/// Formats the history in the `dsl` format, with times in nanoseconds.
pub(crate) fn text(history: &RunHistory) -> String {
    let line = |op: &Operation| {
        let f = match op.f {
            Function::Read => "r",
            Function::Write => "w",
            Function::Delete => "d",
            other => unreachable!("{other:?} is not a register operation"),
        };
        let value = op.value.map_or("null".to_owned(), |value| value.to_string());
        let end = op.completed.map_or(String::new(), |end| end.to_string());
        let process = op.process.0;
        let key = &op.key;
        let began = op.invoked;
        format!("p{process} {f} {key}={value} [{began}..{end}] {:?} # {}\n", op.outcome, op.index)
    };
    history.operations.iter().map(line).collect()
}
