//! Reads keys at single nodes, so that a step of a scenario can compare their copies.

use std::collections::BTreeMap;
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_engine::{Copies, Item, NO_VALUE, Reply, Topic};
use hearsay_faults::ActionError;
use hearsay_workloads::Level;
use serde_json::Value;

use crate::Answer;
use crate::client::START_WITHIN;
use crate::inspect::Inspector;
use crate::prober::Prober;
use crate::request::Request;

impl Inspector {
    /// Reads the replica of a node with `read-local`.
    pub(crate) async fn read_replica(
        &self,
        prober: &Prober,
        node: NodeId,
        keys: &[&str],
    ) -> Result<Copies, ActionError> {
        let items = match self.inspect(prober, node, Topic::Replicas, keys, timeout(prober)).await {
            Reply::Items(items) => items,
            Reply::Silent(reason) | Reply::Invalid(reason) => return Err(ActionError(reason)),
        };
        let mut values: BTreeMap<String, Vec<u64>> = keys.iter().map(|key| ((*key).to_owned(), Vec::new())).collect();
        for item in items {
            match item {
                Item::Value(key, value) => values.entry(key).or_default().push(value),
                Item::NotStored(key) => drop(values.remove(&key)),
                _ => {}
            }
        }
        Ok(values.into_iter().map(|(key, values)| (key, describe(values.into()))).collect())
    }

    /// Reads keys through a node at the level `one`, or at the selected level of a subject that has no such level.
    pub(crate) async fn read_through(
        &self,
        prober: &Prober,
        node: NodeId,
        keys: &[&str],
    ) -> Result<Copies, ActionError> {
        let mut session = self.take_session(prober, node);
        let within = timeout(prober);
        let mut copies = Ok(Copies::new());
        for key in keys {
            let Ok(read) = &mut copies else { break };
            let request = Request { level: Level::One, ..Request::probe(&prober.workload, key, None) };
            let request =
                if prober.places.subject.levels.has_read_level("one") { request.at_step_level("one") } else { request };
            match tokio::time::timeout(within, session.ask(node, &request)).await {
                Ok(Answer::Ok(value)) => drop(read.insert((*key).to_owned(), describe(value))),
                Ok(Answer::Fail(reason) | Answer::Unknown(reason)) => copies = Err(ActionError(reason)),
                Err(_) => return Err(ActionError(format!("no response within {} ms", within.as_millis()))),
            }
        }
        self.return_session(node, session);
        copies
    }
}

fn timeout(prober: &Prober) -> Duration {
    Duration::from_millis(prober.workload.client_timeout_ms()) + START_WITHIN
}

/// Returns a text that is equal for equal results. The elements of a list have no order.
fn describe(value: Value) -> String {
    let mut texts = match value {
        Value::Null => Vec::new(),
        Value::Array(items) => items.iter().map(Value::to_string).collect(),
        other => vec![other.to_string()],
    };
    texts.sort_unstable();
    if texts.is_empty() { NO_VALUE.to_owned() } else { texts.join(", ") }
}
