//! A sequential client as a state machine. It turns planned operations into requests and history
//! events.
//!
//! ```text
//! idle --next--> Wait | Done | Start(call): busy
//! busy --complete(result)--> idle, with the completion to record
//! ```
//!
//! *Siblings* are the concurrent values of one key.
//!
//! Invariants:
//! - The client runs one operation at a time, when its [`Schedule`] makes the operation due.
//! - An operation completes as `fail` only if it can never take effect: the request was not sent,
//!   or the node rejected it. Every other error completes as `info`.

use std::collections::{BTreeMap, VecDeque};

use hearsay_checkers::{Event, EventType, Function, Items, encode_siblings};
use hearsay_core::{ClientRequest, ClientResponse, Key, KeyRange, NodeId, ReadOptions, Value, WriteOptions};
use hearsay_plan::PlannedOperation;
use hearsay_workloads::{Action, DataKind};

use super::collections::{Collections, Content};
use super::publish::{decode_read, process_name, publish, read_request};
use super::schedule::{Due, Schedule};
use super::values::{FOREIGN_VALUE, decode_value, encode_value_of};
use crate::record::ReplyError;
use crate::schedule::{ClientSettings, node_level};

/// The reason why a request has no response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallError {
    /// The request definitely did not reach the node.
    NotSent(String),
    /// The request may have reached the node and may still take effect.
    Unknown(String),
}

/// A client's next step.
#[derive(Clone, Debug, PartialEq)]
pub enum Next<C = Call> {
    /// Wait until the next operation is due.
    Wait {
        /// The due time, in nanoseconds since the start of the run.
        until: u64,
    },
    /// Record the invocation, then send the request.
    Start(C),
    /// The client has no operations left.
    Done,
}

/// An operation to execute.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// The event to record before sending the request. The recorder sets its index and time.
    pub invocation: Event,
    /// The node that receives the request.
    pub node: NodeId,
    /// The request to send.
    pub request: ClientRequest,
}

/// The type, the value and the error of a completion.
type Completion = (EventType, Option<u64>, Option<String>);

/// A sequential client.
#[derive(Debug)]
pub struct ClientProcess {
    schedule: Schedule,
    settings: ClientSettings,
    open: Option<Event>,
    /// The causal context of the last read of each register, if the cluster returns contexts. The
    /// next write of the key replaces the values that this context covers.
    contexts: BTreeMap<String, Vec<u8>>,
    /// The last reads of sets and counters.
    collections: Collections,
    version: Option<u64>,
}

impl ClientProcess {
    /// Creates the client in `slot`, out of `slots` in the run. `operations` must be sorted by
    /// time.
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
            collections: Collections::new(settings.kind, settings.causal, slot),
            version: None,
        }
    }

    /// Returns the next step at `now`, in nanoseconds since the start of the run.
    pub fn next(&mut self, now: u64) -> Next {
        assert!(self.open.is_none(), "a client starts no second operation while one is open");
        match self.schedule.next(now) {
            Due::At(until) => Next::Wait { until },
            Due::Now(operation) => Next::Start(self.start(operation)),
            Due::Never => Next::Done,
        }
    }

    fn start(&mut self, operation: PlannedOperation) -> Call {
        let ClientSettings { kind, value_bytes, read_primaries, write_primaries, .. } = self.settings;
        let step_level = self.schedule.step().and_then(|step| step.level.as_ref()?.parse().ok()).map(node_level);
        let is_read = matches!(operation.action, Action::Read { .. } | Action::Scan { .. });
        let read_level = if is_read && let Some(level) = step_level { level } else { self.settings.read_level };
        let write_level = step_level.unwrap_or(self.settings.write_level);

        let options = WriteOptions { level: write_level, primaries: write_primaries, durable: None };
        let key = operation.action.key().to_owned();
        let stored_key = Key(key.as_bytes().to_vec());
        let get = |key| ClientRequest::Get { key, level: read_level };
        let mut change = |value: Option<Value>, stored_key| match (self.contexts.remove(&key), value) {
            (Some(context), value) => ClientRequest::Write { key: stored_key, value, options, context },
            (None, value) if write_primaries.is_some() => ClientRequest::PutWith { key: stored_key, value, options },
            (None, Some(value)) => ClientRequest::Put { key: stored_key, value, level: write_level },
            (None, None) => ClientRequest::Delete { key: stored_key, level: write_level },
        };

        let is_shared = kind.is_fully_replicated();
        let mut items = None;
        let (f, value, request) = match operation.action {
            Action::Read { .. } if is_shared => (Function::Read, None, read_request(kind)),
            Action::Add { value, .. } if is_shared => (Function::Add, Some(value), publish(kind, &key, value)),
            Action::Write { value, .. } if is_shared => (Function::Write, Some(value), publish(kind, &key, value)),
            Action::Read { .. } if read_primaries.is_none() => (Function::Read, None, get(stored_key)),
            Action::Read { .. } => {
                let options = ReadOptions { level: read_level, primaries: read_primaries };
                (Function::Read, None, ClientRequest::GetWith { key: stored_key, options })
            }
            Action::Write { value, .. } => {
                (Function::Write, Some(value), change(Some(encode_value_of(value, value_bytes)), stored_key))
            }
            Action::Delete { .. } => (Function::Delete, None, change(None, stored_key)),
            Action::Add { value, .. } | Action::Update { value, .. } => {
                let is_update = matches!(operation.action, Action::Update { .. });
                (Function::Add, Some(value), self.collections.add(&key, value, is_update, write_level))
            }
            Action::Remove { .. } if let Some((request, elements)) = self.collections.remove(&key, write_level) => {
                items = Some(Items::Numbers(elements));
                (Function::Remove, None, request)
            }
            Action::Remove { .. } => (Function::Read, None, get(stored_key)),
            Action::Scan { limit, .. } => {
                let rows = u32::try_from(limit).unwrap_or(u32::MAX);
                let range = KeyRange::prefix(key.as_bytes());
                (Function::Scan, Some(limit), ClientRequest::Scan { range, limit: rows, level: read_level })
            }
            Action::Call(_) => unreachable!("a valid plan has custom operations only for a subject"),
        };

        let node = Some(["n", itoa::Buffer::new().format(operation.node.0)].concat());
        let process = self.schedule.process();
        let invocation =
            Event { index: 0, time: 0, kind: EventType::Invoke, process, f, key, value, items, node, error: None };
        self.open = Some(invocation.clone());
        Call { invocation, node: operation.node, request }
    }

    /// Completes the open operation and returns the event to record.
    pub fn complete(&mut self, result: Result<ClientResponse, CallError>) -> Event {
        let mut event = self.open.take().expect("only an open operation completes");
        let is_register = self.settings.kind == DataKind::Register;
        self.version = match &result {
            _ if !is_register || self.settings.causal => None,
            Ok(ClientResponse::Written { stamp } | ClientResponse::Read { stamp: Some(stamp), .. }) => Some(stamp.0),
            _ => None,
        };
        let (kind, value, error) = match (event.f, result) {
            (Function::Read, Ok(ClientResponse::Siblings { values, context })) if is_register => {
                self.contexts.insert(event.key.clone(), context);
                self.decode_register(&values)
            }
            (Function::Read, Ok(ClientResponse::Read { value, .. })) if is_register => {
                self.decode_register(value.as_slice())
            }
            (Function::Read, Ok(ClientResponse::Siblings { values, context })) => {
                self.decode_collection(&mut event, &values, Some(context))
            }
            (Function::Read, Ok(ClientResponse::Read { value, .. })) => {
                self.decode_collection(&mut event, value.as_slice(), None)
            }
            (Function::Scan, Ok(ClientResponse::Rows { rows, next })) => {
                let rows = rows.into_iter().map(|row| (row.key, vec![row.value])).collect();
                self.decode_scan(&mut event, rows, next.is_some())
            }
            (Function::Scan, Ok(ClientResponse::SiblingRows { rows, next })) => {
                let mut contexts = Vec::new();
                let mut values = Vec::new();
                for row in rows {
                    contexts.push((String::from_utf8_lossy(&row.key.0).into_owned(), row.context));
                    values.push((row.key, row.values));
                }
                let completion = self.decode_scan(&mut event, values, next.is_some());
                // The history has no rows of a failed scan, so a later write must not replace their values.
                if completion.0 == EventType::Ok {
                    self.contexts.extend(contexts);
                }
                completion
            }
            (f, Ok(ClientResponse::Written { .. })) if !f.is_read() => (EventType::Ok, event.value, None),
            (_, Ok(ClientResponse::Published { id })) => {
                event.node = event.node.map(|node| process_name(&node, id.incarnation));
                (EventType::Ok, event.value, None)
            }
            (_, Ok(ClientResponse::OptionSet { .. })) => (EventType::Ok, event.value, None),
            (Function::Read, Ok(answer @ (ClientResponse::Deliveries { .. } | ClientResponse::Options { .. }))) => {
                match decode_read(&mut event, answer) {
                    Ok(()) => (EventType::Ok, event.value, event.error.take()),
                    Err(message) => (EventType::Fail, None, Some(message)),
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

        // This client has no clock, so the operation counts as instantaneous.
        let completion = super::schedule::Completion {
            kind: event.f.as_str(),
            key: &event.key,
            result: kind,
            error: error.as_deref(),
        };
        self.schedule.report_result(completion, 0);
        if kind == EventType::Info {
            self.schedule.retire_process();
        }
        if let (EventType::Fail, Function::Add, Some(amount)) = (kind, event.f, event.value) {
            self.collections.failed(&event.key, amount);
        }

        Event { kind, value, error, ..event }
    }

    /// Decodes a register read. If there are siblings, the result is the largest one, which was
    /// generated last, and the event's error text lists all of them.
    fn decode_register(&self, values: &[Value]) -> Completion {
        let numbers = || values.iter().map(|value| self.number(value));
        match numbers().try_fold(None, |last, number| number.map(|number| last.max(Some(number)))) {
            Ok(last) => {
                (EventType::Ok, last, (values.len() > 1).then(|| encode_siblings(&Vec::from_iter(numbers().flatten()))))
            }
            Err(corrupt) => (EventType::Ok, Some(FOREIGN_VALUE), Some(corrupt)),
        }
    }

    /// Decodes the number in a register's value.
    fn number(&self, value: &Value) -> Result<u64, String> {
        let bytes = value.0.len();
        let min_bytes = self.settings.value_bytes;
        let too_short = || format!("{bytes} bytes, and no client wrote less than {min_bytes}");
        if bytes < min_bytes {
            Err(ReplyError::CorruptReply.encode(too_short()))
        } else {
            decode_value(value).map_err(|error| error.to_string())
        }
    }

    /// Decodes a read of a set or counter and remembers it for the next write.
    fn decode_collection(&mut self, event: &mut Event, values: &[Value], context: Option<Vec<u8>>) -> Completion {
        let (content, error) = Content::decode(self.settings.kind, self.settings.causal, values);
        let value = (self.settings.kind == DataKind::Counter).then(|| content.sum());
        event.items = value.is_none().then(|| Items::Numbers(content.elements()));
        if error.is_none() {
            self.collections.record_read(&event.key, content, context);
        }
        (EventType::Ok, value, error)
    }

    /// Decodes the rows of a scan, each a key with its siblings.
    fn decode_scan(&self, event: &mut Event, rows: Vec<(Key, Vec<Value>)>, more: bool) -> Completion {
        // In a history, fewer rows than the limit mean that no more rows exist. A page that was cut
        // short for another reason must not be recorded as such a result.
        if more && event.value.is_some_and(|limit| (rows.len() as u64) < limit) {
            let cut = format!("the page was cut after {} rows", rows.len());
            return (EventType::Fail, event.value, Some(cut));
        }
        let mut error = None;
        let row = |(key, values): (Key, Vec<Value>)| {
            let numbers: Result<Vec<u64>, String> = values.iter().map(|value| self.number(value)).collect();
            // The largest sibling was generated last and represents the key.
            let number = numbers.map(|numbers| numbers.into_iter().max()).unwrap_or_else(|corrupt| {
                error = Some(corrupt);
                None
            });
            (String::from_utf8_lossy(&key.0).into_owned(), number.unwrap_or(FOREIGN_VALUE))
        };
        event.items = Some(Items::Rows(rows.into_iter().map(row).collect()));
        (EventType::Ok, None, error)
    }

    /// Returns the timestamp of the register value that the last completed operation read or wrote.
    pub fn version(&self) -> Option<u64> {
        self.version
    }

    /// Returns the schedule, which holds the remaining operations.
    pub fn schedule(&mut self) -> &mut Schedule {
        &mut self.schedule
    }

    /// Cancels the open operation. This is valid only before it is recorded or sent.
    pub fn withdraw(&mut self) {
        assert!(self.open.take().is_some(), "only an open operation can be withdrawn");
    }

    /// Returns the number of operations that were skipped because they were overdue.
    pub fn skipped(&self) -> u64 {
        self.schedule.skipped()
    }

    /// Returns the number of operations that have not started yet.
    pub fn remaining(&self) -> usize {
        self.schedule.remaining()
    }
}

#[cfg(test)]
#[path = "process_tests.rs"]
mod tests;
