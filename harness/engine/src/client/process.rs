//! One sequential client as a state machine: planned operations in, events and requests out.
//!
//! ```text
//! idle --next--> Wait | Done | Start(call): busy
//! busy --complete(result)--> idle, with the completion to record
//! ```
//!
//! Invariants:
//! - One operation at a time, when its [`Schedule`] says so.
//! - `fail` only for what certainly never takes effect: the request never left, or the node says so. Everything else
//!   that is no answer is `info`.

use std::collections::{BTreeMap, VecDeque};

use hearsay_checkers::{Event, EventType, Function, Items};
use hearsay_core::{ClientRequest, ClientResponse, Key, KeyRange, Level, NodeId, ReadOptions, Value, WriteOptions};
use hearsay_workloads::{Action, DataKind};

use hearsay_plan::PlannedOperation;

use super::collections::{Collections, Content};
use super::news::{Heard, heard, news_of_node, process, publish};
use super::schedule::{Due, Schedule};
use super::values::{FOREIGN_VALUE, decode_value, encode_value_of};

/// What all clients of a run have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientSettings {
    /// What is kept under the keys.
    pub kind: DataKind,
    /// Whether concurrent writes stay as siblings.
    pub causal: bool,
    /// Least bytes of a register's value.
    pub value_bytes: usize,
    /// Level of reads.
    pub read_level: Level,
    /// Level of writes and deletes.
    pub write_level: Level,
    /// So many of a read's replicas are the key's own.
    pub read_primaries: Option<Level>,
    /// So many of a write's.
    pub write_primaries: Option<Level>,
    /// An operation that is overdue by more is skipped, milliseconds.
    pub overdue_skip_ms: u64,
}

/// Why there is no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallError {
    /// The request certainly never reached the node.
    NotSent(String),
    /// It may have, and may still take effect.
    Unknown(String),
}

/// What a client does next.
#[derive(Clone, Debug, PartialEq)]
pub enum Next<C = Call> {
    /// Nothing before this time, nanoseconds since the start of the run.
    Wait {
        /// When to ask again.
        until: u64,
    },
    /// Record the invocation, then send the request.
    Start(C),
    /// Nothing any more.
    Done,
}

/// An operation to carry out.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// To record before anything is sent. Index and time are the recorder's.
    pub invocation: Event,
    /// Whom to ask.
    pub node: NodeId,
    /// What to ask.
    pub request: ClientRequest,
}

/// A sequential client.
#[derive(Debug)]
pub struct ClientProcess {
    schedule: Schedule,
    settings: ClientSettings,
    open: Option<Event>,
    /// What this client has last seen of each key, where the cluster gives contexts: its next write replaces that.
    contexts: BTreeMap<String, Vec<u8>>,
    /// The same of sets and counters.
    collections: Collections,
}

impl ClientProcess {
    /// The client of `slot` (of `slots` in the run) with its operations by time.
    pub fn new(
        slot: u64,
        slots: u64,
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
    ) -> ClientProcess {
        ClientProcess {
            schedule: Schedule::new((slot, slots), settings.overdue_skip_ms, operations),
            settings,
            open: None,
            contexts: BTreeMap::new(),
            collections: Collections::default(),
        }
    }

    /// What to do at `now`, nanoseconds since the start of the run.
    pub fn next(&mut self, now: u64) -> Next {
        assert!(self.open.is_none(), "a client starts no second operation while one is open");
        match self.schedule.next(now) {
            Due::At(until) => Next::Wait { until },
            Due::Now(operation) => Next::Start(self.start(operation)),
            Due::Never => Next::Done,
        }
    }

    fn start(&mut self, operation: PlannedOperation) -> Call {
        let ClientSettings { read_level, write_level, kind, causal, value_bytes, .. } = self.settings;
        let ClientSettings { read_primaries, write_primaries, .. } = self.settings;
        let options = WriteOptions { level: write_level, primaries: write_primaries, durable: None };
        let bytes = |key: &str| Key(key.as_bytes().to_vec());
        let get = |key: &str| ClientRequest::Get { key: bytes(key), level: read_level };
        let is_update = matches!(operation.action, Action::Update { .. });
        let mut items = None;
        let (f, key, value, request) = match operation.action {
            Action::Read { key } if kind.is_news() => (Function::Read, key, None, news_of_node(kind)),
            Action::Add { key, value } if kind.is_news() => {
                let request = publish(kind, &key, value);
                (Function::Add, key, Some(value), request)
            }
            Action::Write { key, value } if kind.is_news() => {
                let request = publish(kind, &key, value);
                (Function::Write, key, Some(value), request)
            }
            Action::Read { key } => {
                let of = bytes(&key);
                let request = match read_primaries {
                    None => ClientRequest::Get { key: of, level: read_level },
                    primaries => {
                        let options = ReadOptions { level: read_level, primaries };
                        ClientRequest::GetWith { key: of, options }
                    }
                };
                (Function::Read, key, None, request)
            }
            Action::Write { key, value } => {
                let (of, written, level) = (bytes(&key), encode_value_of(value, value_bytes), write_level);
                let request = match self.contexts.remove(&key) {
                    None if write_primaries.is_some() => {
                        ClientRequest::PutWith { key: of, value: Some(written), options }
                    }
                    None => ClientRequest::Put { key: of, value: written, level },
                    Some(context) => ClientRequest::Write { key: of, value: Some(written), level, context },
                };
                (Function::Write, key, Some(value), request)
            }
            Action::Delete { key } => {
                let (of, level) = (bytes(&key), write_level);
                let request = match self.contexts.remove(&key) {
                    None if write_primaries.is_some() => ClientRequest::PutWith { key: of, value: None, options },
                    None => ClientRequest::Delete { key: of, level },
                    Some(context) => ClientRequest::Write { key: of, value: None, level, context },
                };
                (Function::Delete, key, None, request)
            }
            Action::Add { key, value } | Action::Update { key, value } => {
                let what = (key.as_str(), value, is_update);
                let request = self.collections.add((kind, causal), what, self.schedule.slot(), write_level);
                (Function::Add, key, Some(value), request)
            }
            Action::Remove { key } => match self.collections.remove(&key, write_level) {
                Some((request, elements)) => {
                    items = Some(Items::Numbers(elements));
                    (Function::Remove, key, None, request)
                }
                None => {
                    let request = get(&key);
                    (Function::Read, key, None, request)
                }
            },
            Action::Scan { key, limit } => {
                let rows = u32::try_from(limit).unwrap_or(u32::MAX);
                let range = KeyRange::prefix(key.as_bytes());
                (Function::Scan, key, Some(limit), ClientRequest::Scan { range, limit: rows, level: read_level })
            }
        };
        let invocation = Event {
            index: 0,
            time: 0,
            kind: EventType::Invoke,
            process: self.schedule.process(),
            f,
            key,
            value,
            items,
            node: Some(["n", itoa::Buffer::new().format(operation.node.0)].concat()),
            error: None,
        };
        self.open = Some(invocation.clone());
        Call { invocation, node: operation.node, request }
    }

    /// Ends the open operation; the event is to be recorded.
    pub fn complete(&mut self, result: Result<ClientResponse, CallError>) -> Event {
        let mut event = self.open.take().expect("only an open operation completes");
        let is_register = self.settings.kind == DataKind::Register;
        let (kind, value, error) = match (event.f, result) {
            (Function::Read, Ok(ClientResponse::Siblings { values, context })) if is_register => {
                self.contexts.insert(event.key.clone(), context);
                self.register(&values)
            }
            (Function::Read, Ok(ClientResponse::Read { value, .. })) if is_register => self.register(value.as_slice()),
            (Function::Read, Ok(ClientResponse::Siblings { values, context })) => {
                self.collection(&mut event, &values, Some(context))
            }
            (Function::Read, Ok(ClientResponse::Read { value, .. })) => {
                self.collection(&mut event, value.as_slice(), None)
            }
            (Function::Scan, Ok(ClientResponse::Rows { rows, next })) => {
                let rows = rows.into_iter().map(|row| (row.key, vec![row.value])).collect();
                self.scanned(&mut event, rows, next.is_some())
            }
            (Function::Scan, Ok(ClientResponse::SiblingRows { rows, next })) => {
                for row in &rows {
                    self.contexts.insert(String::from_utf8_lossy(&row.key.0).into_owned(), row.context.clone());
                }
                let rows = rows.into_iter().map(|row| (row.key, row.values)).collect();
                self.scanned(&mut event, rows, next.is_some())
            }
            (f, Ok(ClientResponse::Written { .. })) if !f.is_read() => (EventType::Ok, event.value, None),
            (_, Ok(ClientResponse::Published { id })) => {
                event.node = event.node.map(|node| process(&node, id.incarnation));
                (EventType::Ok, event.value, None)
            }
            (_, Ok(ClientResponse::OptionSet { .. })) => (EventType::Ok, event.value, None),
            (Function::Read, Ok(answer @ (ClientResponse::Deliveries { .. } | ClientResponse::Options { .. }))) => {
                match heard(&event.key, event.node.as_deref().unwrap_or_default(), answer) {
                    Ok(Heard::News(numbers, node)) => {
                        (event.items, event.node) = (Some(Items::Numbers(numbers)), Some(node));
                        (EventType::Ok, None, None)
                    }
                    Ok(Heard::Shared(value)) => (EventType::Ok, value, None),
                    Err(wrong) => (EventType::Fail, None, Some(wrong)),
                }
            }
            (_, Ok(ClientResponse::Failed(error))) => {
                let kind = if error.kind.is_definite() { EventType::Fail } else { EventType::Info };
                (kind, event.value, Some(error.message))
            }
            (_, Ok(_)) => (EventType::Info, event.value, Some("the node sent a response of the wrong type".to_owned())),
            (_, Err(CallError::NotSent(reason))) => (EventType::Fail, event.value, Some(reason)),
            (_, Err(CallError::Unknown(reason))) => (EventType::Info, event.value, Some(reason)),
        };
        if kind == EventType::Info {
            self.schedule.retire_process();
        }
        if let (EventType::Fail, Function::Add, Some(amount)) = (kind, event.f, event.value) {
            self.collections.failed(&event.key, amount);
        }
        event.kind = kind;
        event.value = value;
        event.error = error;
        event
    }

    /// What a read of a register returned: of siblings the one that was drawn last stands for all, and the event says so.
    fn register(&self, values: &[Value]) -> (EventType, Option<u64>, Option<String>) {
        let numbers = || values.iter().map(|value| self.number(value));
        match numbers().try_fold(None, |last, number| number.map(|number| last.max(Some(number)))) {
            Ok(last) if values.len() > 1 => {
                let numbers: Vec<u64> = numbers().flatten().collect();
                (EventType::Ok, last, Some(format!("{} siblings: {numbers:?}", numbers.len())))
            }
            Ok(only) => (EventType::Ok, only, None),
            Err(corrupt) => (EventType::Ok, Some(FOREIGN_VALUE), Some(corrupt)),
        }
    }

    /// The number in a register's value.
    fn number(&self, value: &Value) -> Result<u64, String> {
        let (bytes, least) = (value.0.len(), self.settings.value_bytes);
        if bytes < least {
            return Err(format!("the node answered with {bytes} bytes, and no client wrote less than {least}"));
        }
        decode_value(value)
    }

    /// What a read of a set or counter returned.
    fn collection(
        &mut self,
        event: &mut Event,
        values: &[Value],
        context: Option<Vec<u8>>,
    ) -> (EventType, Option<u64>, Option<String>) {
        let (content, error) = Content::decode(self.settings.kind, self.settings.causal, values);
        let value = match self.settings.kind {
            DataKind::Counter => Some(content.sum()),
            DataKind::Set | DataKind::Register | DataKind::Broadcast | DataKind::Options => {
                event.items = Some(Items::Numbers(content.elements()));
                None
            }
        };
        if error.is_none() {
            self.collections.saw(&event.key, content, context);
        }
        (EventType::Ok, value, error)
    }

    /// What a scan returned: each key with its values.
    fn scanned(
        &self,
        event: &mut Event,
        rows: Vec<(Key, Vec<Value>)>,
        more: bool,
    ) -> (EventType, Option<u64>, Option<String>) {
        // Fewer rows than the limit say that there are no more; a page that was cut for another reason says nothing.
        if more && event.value.is_some_and(|limit| (rows.len() as u64) < limit) {
            let cut = format!("the page was cut after {} rows", rows.len());
            return (EventType::Fail, event.value, Some(cut));
        }
        let mut error = None;
        let row = |(key, values): (Key, Vec<Value>)| {
            let numbers: Result<Vec<u64>, String> = values.iter().map(|value| self.number(value)).collect();
            // Of siblings the one that was drawn last stands for all.
            let number = numbers.map(|numbers| numbers.into_iter().max()).unwrap_or_else(|corrupt| {
                error = Some(corrupt);
                None
            });
            (String::from_utf8_lossy(&key.0).into_owned(), number.unwrap_or(FOREIGN_VALUE))
        };
        event.items = Some(Items::Rows(rows.into_iter().map(row).collect()));
        (EventType::Ok, None, error)
    }

    /// Takes the open operation back. Only before anything of it was recorded or sent.
    pub fn withdraw(&mut self) {
        assert!(self.open.take().is_some(), "only an open operation can be withdrawn");
    }

    /// Operations that were not started because they were overdue.
    pub fn skipped(&self) -> u64 {
        self.schedule.skipped()
    }

    /// Operations that are still to come.
    pub fn remaining(&self) -> usize {
        self.schedule.remaining()
    }
}

#[cfg(test)]
#[path = "process_tests.rs"]
mod tests;
