//! Watches in etcd.
//!
//! A watch stays open between operations and across timeouts, as it does in an application. A new
//! stream would replay the missing events from etcd's history, and so hide a stream that has
//! stalled. The client opens a new stream only if the old one has ended or the node has changed.

use std::time::Duration;

use hearsay_core::NodeId;
use serde_json::{Value, json};

use super::{Etcd, encode, revision, store_revision, value};
use crate::Answer;
use crate::clients::connections::{failed, parse_stored};
use crate::http::{Http, Lines};
use crate::replies::corruption;

/// The timeout for a watcher's query of the key's state. The operation then fails, so that an
/// unavailable member is not mistaken for a stalled stream.
const QUERY_TIMEOUT: Duration = Duration::from_millis(500);

/// The progress of the watch on a key. It is consistent whenever an operation can be canceled.
#[derive(Debug, Default)]
pub(super) struct Watch {
    /// The revision of the last event that was received.
    revision: u64,
    /// Whether that event was a write.
    has_value: bool,
    /// The events that were received but not returned yet. A delete is null.
    pending: Vec<Value>,
    stream: Option<Stream>,
}

#[derive(Debug)]
struct Stream {
    node: NodeId,
    lines: Lines,
    /// A stream ends with its connection.
    _connection: Http,
}

/// The state of a key when an operation began.
#[derive(Clone, Copy, Debug)]
enum Target {
    /// The key was last written at this revision.
    Written(u64),
    /// The key was absent at this revision of the store. etcd does not report when it was deleted.
    Absent(u64),
}

impl Watch {
    fn has_reached(&self, target: Target) -> bool {
        match target {
            Target::Written(revision) => self.revision >= revision,
            Target::Absent(revision) => !self.has_value || self.revision >= revision,
        }
    }

    /// Records the events in one line of the stream.
    fn receive(&mut self, line: &[u8]) -> Result<(), Answer> {
        for (revision, value) in events(line)? {
            self.revision = revision;
            self.has_value = !value.is_null();
            self.pending.push(value);
        }
        Ok(())
    }
}

impl Etcd {
    /// Returns the changes to a key since the previous successful call, up to its current state.
    /// An error loses no event, so it is a definite failure.
    pub(super) async fn watch(&mut self, node: NodeId, key: &str) -> Result<Answer, Answer> {
        let target = self.target(node, key).await.map_err(Answer::Fail)?;
        let mut has_opened = false;
        loop {
            let watch = self.watches.entry(key.to_owned()).or_default();
            watch.stream.take_if(|stream| stream.node != node);
            if watch.has_reached(target) {
                return Ok(Answer::Ok(std::mem::take(&mut watch.pending).into()));
            }
            let Some(stream) = &mut watch.stream else {
                let from = watch.revision + 1;
                let stream = self.open_stream(node, key, from).await.map_err(Answer::Fail)?;
                self.watches.entry(key.to_owned()).or_default().stream = Some(stream);
                has_opened = true;
                continue;
            };
            if let Err(failure) = stream.lines.next().await.map_err(failed).and_then(|line| watch.receive(&line)) {
                watch.stream = None;
                // The stream of an earlier operation may have ended long ago, as in a restart.
                if has_opened || corruption(&failure).is_some() {
                    return Err(failure);
                }
            }
        }
    }

    async fn target(&mut self, node: NodeId, key: &str) -> Result<Target, String> {
        let body = json!({ "key": encode(key), "keys_only": true });
        let Ok(range) = tokio::time::timeout(QUERY_TIMEOUT, self.ask(node, "/v3/kv/range", &body)).await else {
            self.open.remove(&node);
            return Err("the member did not report the key's latest revision in time".to_owned());
        };
        let range = range.map_err(|failure| failure.reason)?;
        match range.pointer("/kvs/0") {
            Some(found) => Ok(Target::Written(revision(found))),
            None => store_revision(&range).map(Target::Absent),
        }
    }

    async fn open_stream(&mut self, node: NodeId, key: &str, from: u64) -> Result<Stream, String> {
        let mut connection = self.connect_authenticated(node).await?;
        let body = json!({ "create_request": { "key": encode(key), "start_revision": from.to_string() } });
        let lines = connection.lines("/v3/watch", body.to_string().into_bytes()).await?;
        Ok(Stream { node, lines, _connection: connection })
    }
}

/// Parses one line of a stream into revisions and the values written at them. A delete is null.
fn events(line: &[u8]) -> Result<Vec<(u64, Value)>, Answer> {
    let message: Value = serde_json::from_slice(line).map_err(|error| failed(format!("invalid JSON: {error}")))?;
    let events = message.pointer("/result/events").and_then(Value::as_array);
    if events.is_none() && (message.get("error").is_some() || message.pointer("/result/canceled") == Some(&true.into()))
    {
        return Err(failed(format!("the watch ended: {message}")));
    }
    let event = |event: &Value| {
        let value = if event["type"] == "DELETE" { Value::Null } else { value(&event["kv"], parse_stored)? };
        Ok((revision(&event["kv"]), value))
    };
    events.into_iter().flatten().map(event).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn receive(watch: &mut Watch, event: &Value) {
        watch.receive(json!({ "result": { "events": [event] } }).to_string().as_bytes()).unwrap();
    }

    #[test]
    fn a_watch_of_an_absent_key_ends_at_a_delete_or_a_later_write() {
        let mut watch = Watch::default();
        let absent = Target::Absent(7);
        assert!(watch.has_reached(absent));
        receive(&mut watch, &json!({ "kv": { "mod_revision": "3", "value": encode("1") } }));
        assert!(!watch.has_reached(absent));
        receive(&mut watch, &json!({ "type": "DELETE", "kv": { "mod_revision": "5" } }));
        assert!(watch.has_reached(absent) && !watch.has_reached(Target::Written(8)));
        receive(&mut watch, &json!({ "kv": { "mod_revision": "8", "value": encode("2") } }));
        assert!(watch.has_reached(absent) && watch.has_reached(Target::Written(8)));
        assert_eq!(watch.pending, [json!(1), Value::Null, json!(2)]);
    }
}
