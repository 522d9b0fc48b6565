//! The operations that expose the order of changes: watches, revisions and logs.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::Flaw;
use super::node::{Node, Reply};
use super::storage::{Version, appended, items};
use crate::request::Request;

/// The time that a node takes to dispatch an event.
const DISPATCH_MS: u64 = 2;

/// A client's subscriptions to watched keys and logs.
#[derive(Default)]
pub(super) struct Consumer {
    /// The number of versions of each key that watches have delivered.
    delivered: BTreeMap<String, usize>,
    /// The node that serves each key's open stream.
    streams: BTreeMap<String, u64>,
}

impl Consumer {
    pub(super) fn disconnect(&mut self) {
        self.streams.clear();
    }

    /// Returns the values of `key` since the previous watch.
    pub(super) async fn watch(&mut self, node: Node<'_>, key: &str) -> Reply {
        let is_live = self.streams.get(key) == Some(&node.index);
        let from = self.resume(node, key, self.delivered.get(key).copied().unwrap_or(0));
        let mut events = node.storage().versions(key).get(from..).unwrap_or_default().to_vec();

        if node.has(Flaw::NoLiveEvents) && is_live && !events.is_empty() {
            return std::future::pending().await;
        }
        self.delivered.insert(key.to_owned(), node.storage().versions(key).len());

        match node.store.flaw {
            Some(Flaw::OmitsDeletes) => events.retain(|event| !event.value.is_null()),
            Some(Flaw::ReordersEvents) => {
                events.sort_by_key(|event| event.time_ms + if event.node == node.index { 0 } else { DISPATCH_MS });
            }
            Some(Flaw::CoalescesEvents) => {
                let batches = events.chunk_by(|earlier, later| later.time_ms < earlier.time_ms + DISPATCH_MS);
                events = batches.filter_map(<[Version]>::last).cloned().collect();
            }
            _ => {}
        }

        Ok(events.iter().map(|event| Value::clone(&event.value)).collect())
    }

    /// Returns the messages of each log, starting at its entry in `offsets`.
    pub(super) fn poll(&mut self, node: Node<'_>, offsets: &Value) -> Value {
        let poll_log = |(key, offset): (&String, &Value)| {
            let from = self.resume(node, key, offset.as_u64().unwrap() as usize);
            let log = node.read(key);

            let written = items(&log).iter().enumerate().skip(from).filter(|(_, message)| !message.is_null());
            (key.clone(), written.map(|entry| json!(entry)).collect::<Value>())
        };

        offsets.as_object().unwrap().iter().map(poll_log).collect()
    }

    /// Opens a stream unless it is already open, and returns the position of its next event.
    fn resume(&mut self, node: Node<'_>, key: &str, position: usize) -> usize {
        let reconnects = self.streams.insert(key.to_owned(), node.index) != Some(node.index) && position > 0;

        match node.store.flaw {
            Some(Flaw::ResumesEarly) if reconnects => position - 1,
            Some(Flaw::ResumesLate) if reconnects => position + 1,
            _ => position,
        }
    }
}

/// Appends a message to a log and returns its offset.
pub(super) async fn send(node: Node<'_>, Request { key, value, .. }: &Request) -> Reply {
    let reserves_first = node.has(Flaw::PollsPastHoles);
    let entry = if reserves_first { &Value::Null } else { value };
    let previous = node.update(key, |log| Ok(appended(log, entry))).await?;
    let offset = items(&previous).len();

    if reserves_first {
        node.store.step().await;
        let mut log = Value::clone(&node.read(key));
        log[offset] = value.clone();
        node.put(key, log);
    }

    Ok(offset.into())
}

/// Returns the highest revision that the node knows.
pub(super) fn revision(node: Node<'_>) -> Value {
    let storage = node.storage();
    let now = node.store.now_ms();
    let rows = storage.rows.values();

    let latest = rows.filter_map(|versions| versions.iter().rfind(|version| node.has_replicated(version, now)));
    let counted = latest.filter(|version| !(node.has(Flaw::RevisionOfLiveKeys) && version.value.is_null()));
    counted.map(|version| version.revision).max().unwrap_or(0).into()
}
