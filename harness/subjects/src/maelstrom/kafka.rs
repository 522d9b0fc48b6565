//! The client side of the `kafka` workload: sends, polls, and the final polls.
//!
//! Keys are `k3` in plans and histories, and `"3"` in messages. A consumer reads each newly
//! assigned key from offset 0, as Maelstrom's client does.
//!
//! In each round of final reads, one [`FinalPoller`] per node rewinds to the beginning of every log.
//! It polls until it reaches the highest acknowledged offsets or stops making progress. The `log`
//! model then reports every acknowledged message that no consumer received.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hearsay_checkers::EventType;
use hearsay_checkers::record::{Datum, Process, Record};
use hearsay_core::NodeId;
use hearsay_engine::client::Next;
use hearsay_sandbox::recorder::Line;
use serde_json::{Map, Value, json};

use super::replies::Expected;
use super::rpc::{Caller, Failure};
use crate::request::datum;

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
    final_polls_started: bool,
    /// Whether a final poller received everything that its node had to offer.
    final_polls_completed: bool,
}

impl Logs {
    fn lock(&self) -> MutexGuard<'_, LogsState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether the final polls ran, but failed on every node.
    pub(super) fn final_polls_failed(&self) -> bool {
        let state = self.lock();
        state.final_polls_started && !state.final_polls_completed
    }
}

/// The state of one client, which both produces and consumes messages.
pub(super) struct KafkaClient {
    logs: Logs,
    /// The assigned keys, each with the next offset to poll.
    positions: Offsets,
}

impl KafkaClient {
    /// Creates a client without assigned keys.
    pub(super) fn new(logs: Logs) -> KafkaClient {
        KafkaClient { logs, positions: Offsets::new() }
    }

    /// Appends a message to the log of a key.
    pub(super) async fn send(
        &self,
        caller: &Caller,
        node: NodeId,
        key: &str,
        message: &Value,
    ) -> Result<Value, Failure> {
        let request = json!({ "type": "send", "key": message_key(key), "msg": message });
        let offset = caller.call(node, request, Expected::Integer("offset")).await?.as_i64().unwrap_or_default();
        let mut logs = self.logs.lock();
        logs.sends += 1;
        let end = logs.ends.entry(key.to_owned()).or_insert(offset);
        *end = offset.max(*end);
        Ok(json!([["send", key, [offset, message]]]))
    }

    /// Adds a key to the assigned keys, unless it is already assigned.
    pub(super) fn include(&mut self, key: &str) {
        self.positions.entry(key.to_owned()).or_insert(0);
    }

    /// Polls all assigned keys and commits the offsets that it received.
    ///
    /// The positions advance only after both requests succeed. Otherwise the client would skip
    /// messages that the history does not show as polled.
    pub(super) async fn poll(&mut self, caller: &Caller, node: NodeId) -> Result<Value, Failure> {
        let request = json!({ "type": "poll", "offsets": message_offsets(&self.positions) });
        let reply = caller.call(node, request, Expected::Messages).await?;
        let (mut polled, mut highest) = (Map::new(), Offsets::new());
        for (key, messages) in reply.as_object().into_iter().flatten() {
            let offsets = messages.as_array().into_iter().flatten().filter_map(|pair| pair[0].as_i64());
            if let Some(offset) = offsets.max() {
                highest.insert(history_key(key), offset);
                polled.insert(history_key(key), messages.clone());
            }
        }
        if !highest.is_empty() {
            let request = json!({ "type": "commit_offsets", "offsets": message_offsets(&highest) });
            caller.call(node, request, Expected::Nothing).await?;
        }
        for (key, offset) in highest {
            let position = self.positions.entry(key).or_insert(0);
            *position = offset.saturating_add(1).max(*position);
        }
        Ok(json!([["poll", polled]]))
    }

    /// Replaces the assigned keys. Keys that stay assigned keep their positions.
    ///
    /// The node must be able to list its committed offsets, but they do not affect the positions.
    /// Maelstrom ignores them too, so nodes may use any value, such as -1, for a key without one.
    pub(super) async fn assign(&mut self, caller: &Caller, node: NodeId, keys: &Value) -> Result<Value, Failure> {
        let names = || keys.as_array().into_iter().flatten().filter_map(Value::as_str);
        let request = json!({ "type": "list_committed_offsets", "keys": names().map(message_key).collect::<Vec<_>>() });
        caller.call(node, request, Expected::Offsets).await?;
        self.positions = names().map(|key| (key.to_owned(), self.positions.get(key).copied().unwrap_or(0))).collect();
        Ok(keys.clone())
    }
}

/// Converts `k3` to `3`.
fn message_key(key: &str) -> &str {
    key.strip_prefix('k').filter(|number| number.parse::<u64>().is_ok()).unwrap_or(key)
}

/// Converts `3` to `k3`.
fn history_key(key: &str) -> String {
    if key.parse::<u64>().is_ok() { format!("k{key}") } else { key.to_owned() }
}

fn message_offsets(offsets: &Offsets) -> BTreeMap<&str, i64> {
    offsets.iter().map(|(key, offset)| (message_key(key), *offset)).collect()
}

/// A consumer that reads all logs from the beginning through one node.
pub(super) struct FinalPoller {
    caller: Caller,
    client: KafkaClient,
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
    /// The number of consecutive successful polls without progress.
    empty_polls: u32,
}

impl FinalPoller {
    /// Creates a poller that appears in the history as `process`.
    pub(super) fn new(caller: Caller, logs: Logs, node: NodeId, process: u64) -> FinalPoller {
        let (ends, sends) = {
            let mut state = logs.lock();
            state.final_polls_started = true;
            (state.ends.clone(), state.sends)
        };
        let mut client = KafkaClient::new(logs);
        ends.keys().for_each(|key| client.include(key));
        FinalPoller {
            caller,
            client,
            node,
            process,
            ends,
            is_assigned: false,
            // Indeterminate sends may have added messages too.
            progress_budget: 2 * sends,
            stalled_polls: 0,
            empty_polls: 0,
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
            self.client.logs.lock().final_polls_completed |= has_caught_up || self.empty_polls >= STALLED_POLLS_MAX;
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
        self.caller.router.net().statistics.operations += 1;
        let lag_before = self.lag();
        let result = match tokio::time::timeout(timeout, self.client.poll(&self.caller, self.node)).await {
            Ok(result) => result.map_err(Failure::reason),
            Err(_) => Err(format!("no response within {} ms", timeout.as_millis())),
        };
        if self.lag() < lag_before && self.progress_budget > 0 {
            self.progress_budget -= 1;
            (self.stalled_polls, self.empty_polls) = (0, 0);
        } else {
            self.stalled_polls += 1;
            self.empty_polls = if result.is_ok() && self.lag() == lag_before { self.empty_polls + 1 } else { 0 };
        }
        match result {
            Ok(polled) => record.value = datum(&polled),
            // The positions have not moved, so the poll certainly consumed nothing.
            Err(reason) => (record.kind, record.error) = (EventType::Fail, Some(Box::new(Datum::text(&reason)))),
        }
        record.into()
    }
}
