//! The producers and consumers of the `log` workload.
//!
//! Hearsay tracks the position of each consumer, so the client of a system needs only `send` and a
//! `poll` from given offsets. A consumer reads each newly assigned key from offset 0, as Maelstrom's
//! client does.
//!
//! In each round of final reads, one [`FinalPoller`] per node rewinds to the beginning of every log.
//! It polls until it reaches the highest acknowledged offsets or stops making progress. The `log`
//! model then reports every acknowledged message that no consumer received.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_checkers::EventType;
use hearsay_checkers::record::{Datum, Process, Record};
use hearsay_core::NodeId;
use hearsay_engine::client::Next;
use hearsay_sandbox::recorder::Line;
use serde_json::{Map, Value, json};

use crate::Answer;
use crate::clients::Session;
use crate::replies::{corruption, malformed};
use crate::request::{Request, datum};

/// A final poller gives up after this many consecutive polls without progress. The `log`
/// model needs three empty polls to conclude that a log has no messages at all.
const STALLED_POLLS_MAX: u32 = 3;

/// An offset for each key, by the key's name in the history.
type Offsets = BTreeMap<String, i64>;

/// The state that all clients of a run share. Clones refer to the same state.
#[derive(Clone, Default)]
pub(super) struct Logs(Arc<Mutex<LogsState>>);

#[derive(Default)]
struct LogsState {
    /// The highest acknowledged offset of each key.
    ends: Offsets,
    /// The number of acknowledged sends.
    sends: u64,
}

impl Logs {
    fn lock(&self) -> MutexGuard<'_, LogsState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A client that both produces and consumes messages. It receives operations in the form of histories,
/// and sends them in the form of the client protocol.
pub(super) struct LogSession {
    session: Box<dyn Session>,
    logs: Logs,
    /// The assigned keys, each with the next offset to poll.
    positions: Offsets,
    /// Whether the system takes part in assignments, as a Maelstrom node does.
    sends_assignments: bool,
}

impl Session for LogSession {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        match request.f {
            "send" => self.send(node, request).boxed(),
            "assign" => self.assign(node, request).boxed(),
            _ => {
                // The workload moves on to new keys over time, and consumers have to follow it.
                self.positions.entry(request.key.clone()).or_insert(0);
                self.poll(node, request).boxed()
            }
        }
    }

    fn forget(&mut self, node: NodeId) {
        self.session.forget(node);
    }
}

impl LogSession {
    /// Creates a client without assigned keys.
    pub(super) fn new(session: Box<dyn Session>, logs: Logs, sends_assignments: bool) -> LogSession {
        LogSession { session, logs, positions: Offsets::new(), sends_assignments }
    }

    /// Appends a message to the log of a key.
    async fn send(&mut self, node: NodeId, request: &Request) -> Answer {
        let request = Request { value: request.value[0][2].clone(), ..request.clone() };
        let answer = self.session.ask(node, &request).await;
        let Answer::Ok(result) = answer else { return answer };
        let Some(offset) = result.as_i64() else {
            return malformed(format!("the offset {result} does not fit a signed 64-bit integer"));
        };

        let mut logs = self.logs.lock();
        logs.sends += 1;
        let end = logs.ends.entry(request.key.clone()).or_insert(offset);
        *end = offset.max(*end);
        Answer::Ok(json!([["send", request.key, [offset, request.value]]]))
    }

    /// Polls all assigned keys. The positions advance only if the poll succeeds.
    async fn poll(&mut self, node: NodeId, request: &Request) -> Answer {
        let request = Request { value: json!(self.positions), ..request.clone() };
        let mut polled: Map<_, _> = match self.session.ask(node, &request).await {
            Answer::Ok(Value::Object(polled)) => polled,
            unsuccessful => return unsuccessful,
        };

        polled.retain(|_, messages| !messages.is_null() && *messages != json!([]));
        for (key, messages) in &polled {
            let position = self.positions.entry(key.clone()).or_insert(0);
            for offset in messages.as_array().into_iter().flatten().filter_map(|pair| pair[0].as_i64()) {
                *position = offset.saturating_add(1).max(*position);
            }
        }
        Answer::Ok(json!([["poll", polled]]))
    }

    /// Replaces the assigned keys. Keys that stay assigned keep their positions.
    async fn assign(&mut self, node: NodeId, request: &Request) -> Answer {
        if self.sends_assignments
            && let unsuccessful @ (Answer::Fail(_) | Answer::Unknown(_)) = self.session.ask(node, request).await
        {
            return unsuccessful;
        }
        let keys = request.value.as_array().into_iter().flatten().filter_map(Value::as_str);
        self.positions = keys.map(|key| (key.to_owned(), self.positions.get(key).copied().unwrap_or(0))).collect();
        Answer::Ok(request.value.clone())
    }
}

/// A consumer that reads all logs from the beginning through one node.
pub struct FinalPoller {
    client: LogSession,
    /// A planned poll, which supplies the level of the requests.
    request: Request,
    node: NodeId,
    process: u64,
    /// The highest acknowledged offset of each key.
    ends: Offsets,
    is_assigned: bool,
    /// The number of polls that may still count as progress. A correct node needs at most one poll
    /// per message. The limit stops a node that keeps inventing messages.
    progress_budget: u64,
    /// The number of consecutive polls without progress.
    stalled_polls: u32,
}

impl FinalPoller {
    /// Creates a poller that appears in the history as `process`.
    pub(super) fn new(mut client: LogSession, request: Request, node: NodeId, process: u64) -> FinalPoller {
        let (ends, sends) = {
            let state = client.logs.lock();
            (state.ends.clone(), state.sends)
        };
        client.positions = ends.keys().map(|key| (key.clone(), 0)).collect();
        FinalPoller {
            request,
            client,
            node,
            process,
            ends,
            is_assigned: false,
            // Indeterminate sends may have added messages too.
            progress_budget: 2 * sends,
            stalled_polls: 0,
        }
    }

    /// Returns the number of offsets that remain to be polled.
    fn lag(&self) -> i128 {
        let lag = |(key, end): (&String, &i64)| (i128::from(*end) + 1 - i128::from(self.client.positions[key])).max(0);
        self.ends.iter().map(lag).sum()
    }

    /// Returns the invocation of the next operation.
    fn invocation(&self) -> Record {
        let (f, value) = match self.is_assigned {
            true => ("poll", json!([["poll"]])),
            false => ("assign", self.ends.keys().map(String::as_str).collect()),
        };
        let mut record = Record::new(EventType::Invoke, Process::Client(self.process), f, datum(&value));
        record.node = Some(self.node.to_string().into());
        if !self.is_assigned {
            let rewind = (Datum::keyword("seek-to-beginning?"), Datum::Bool(true));
            record.details = Some(Box::new(Datum::Map(vec![rewind])));
        }
        record
    }

    /// Starts the next operation, unless the poller is done.
    pub(super) fn next(&self) -> Next<Line> {
        let has_caught_up = self.lag() == 0;
        if has_caught_up || self.stalled_polls >= STALLED_POLLS_MAX {
            return Next::Done;
        }
        Next::Start(self.invocation().into())
    }

    /// Executes the operation that [`FinalPoller::next`] started, and returns its completion.
    pub(super) async fn call(&mut self, timeout: Duration) -> Line {
        let mut record = self.invocation();
        record.kind = EventType::Ok;
        if !std::mem::replace(&mut self.is_assigned, true) {
            // Rewinding needs no request.
            return record.into();
        }

        let lag_before = self.lag();
        let result = match tokio::time::timeout(timeout, self.client.poll(self.node, &self.request)).await {
            Ok(answer) if let Some(error) = corruption(&answer) => Err(error),
            Ok(Answer::Ok(polled)) => Ok(polled),
            Ok(Answer::Fail(reason) | Answer::Unknown(reason)) => Err(reason),
            Err(_) => {
                self.client.forget(self.node);
                Err(format!("no response within {} ms", timeout.as_millis()))
            }
        };

        if self.lag() < lag_before && self.progress_budget > 0 {
            self.progress_budget -= 1;
            self.stalled_polls = 0;
        } else {
            self.stalled_polls += 1;
        }
        match result {
            Ok(polled) => record.value = datum(&polled),
            // The positions have not moved, so the poll certainly consumed nothing.
            Err(reason) => {
                record.kind = EventType::Fail;
                record.error = Some(Box::new(Datum::text(&reason)));
            }
        }
        record.into()
    }
}
