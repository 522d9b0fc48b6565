//! etcd 3, through its JSON gateway: keys and values in base64, a request and an answer each.
//!
//! Whoever holds a lock has its key, which goes away with a lease. That lasts longer than a run: who releases a lock too late would not
//! know that another one has it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hyper::StatusCode;
use serde_json::{Value, json};

use super::Session;
use crate::http::{Http, Lines};
use crate::{Answer, Endpoints, Request};

const PORT: u16 = 2379;
/// How long a lock lasts whose holder is never heard of again, seconds.
const LEASE_S: u64 = 3_600;
/// Longest wait of a watcher for the latest revision. It has taken nothing from its watch by then, so it fails and stays the same watcher,
/// where a client's time-out would make it another one.
const LATEST_WITHIN: Duration = Duration::from_millis(500);

/// A client of etcd.
#[derive(Debug)]
pub(super) struct Etcd {
    endpoints: Endpoints,
    open: BTreeMap<NodeId, Http>,
    /// By key.
    watched: BTreeMap<String, Watched>,
}

/// How far a key was watched.
#[derive(Debug, Default)]
struct Watched {
    revision: u64,
    /// Stays open between operations, as applications have it.
    open: Option<Watch>,
}

#[derive(Debug)]
struct Watch {
    node: NodeId,
    lines: Lines,
    /// A watch ends with its connection.
    _connection: Http,
}

/// Keys with their values, and the comparisons that find out whether one of them has changed since.
type Found = (BTreeMap<String, Value>, Vec<Value>);

impl Etcd {
    pub(super) fn new(endpoints: Endpoints) -> Etcd {
        Etcd { endpoints, open: BTreeMap::new(), watched: BTreeMap::new() }
    }

    async fn answer(&mut self, node: NodeId, request: &Request) -> Answer {
        let key = encode(&request.key);
        match request.f {
            "read" if request.data == "bank" => {
                self.balances(node, &request.value).await.unwrap_or_else(|answer| answer)
            }
            "transfer" => self.transfer(node, &request.value).await.unwrap_or_else(|answer| answer),
            "acquire" => self.acquire(node, &key, request).await.unwrap_or_else(|answer| answer),
            "release" => {
                let body = json!({
                    "compare": [{ "key": key, "target": "VALUE", "result": "EQUAL", "value": encode(&request.value.to_string()) }],
                    "success": [{ "requestDeleteRange": { "key": key } }],
                });
                self.ask(node, "/v3/kv/txn", &body).await.map_or_else(Into::into, |done| committed(&done, Value::Null))
            }
            "final-watch" => self.watch(node, &request.key).await.unwrap_or_else(|answer| answer),
            "revision" => {
                let body = json!({ "key": encode("any"), "serializable": request.is_local() });
                self.ask(node, "/v3/kv/range", &body).await.map_or_else(Into::into, |found| {
                    let revision = found["header"]["revision"].as_str().and_then(|text| text.parse::<u64>().ok());
                    answered(revision.map(Value::from).ok_or_else(|| format!("the response has no revision: {found}")))
                })
            }
            "read" => {
                let body = json!({ "key": key, "serializable": request.is_local() });
                self.ask(node, "/v3/kv/range", &body)
                    .await
                    .map_or_else(Into::into, |found| answered(first_value(&found)))
            }
            "write" => {
                let body = json!({ "key": key, "value": encode(&request.value.to_string()) });
                self.ask(node, "/v3/kv/put", &body).await.map_or_else(Into::into, |_| Answer::Ok(Value::Null))
            }
            "delete" => {
                let body = json!({ "key": key });
                self.ask(node, "/v3/kv/deleterange", &body).await.map_or_else(Into::into, |_| Answer::Ok(Value::Null))
            }
            "cas" => {
                let (from, to) = (request.value[0].to_string(), request.value[1].to_string());
                let body = json!({
                    "compare": [{ "key": key, "target": "VALUE", "result": "EQUAL", "value": encode(&from) }],
                    "success": [{ "requestPut": { "key": key, "value": encode(&to) } }],
                });
                self.ask(node, "/v3/kv/txn", &body).await.map_or_else(Into::into, |done| committed(&done, Value::Null))
            }
            "txn" => self.transaction(node, &request.value).await.unwrap_or_else(|answer| answer),
            other => Answer::Fail(format!("the etcd client does not support `{other}`")),
        }
    }

    /// Reads all lists at once, and writes what was appended to if none of them has changed meanwhile.
    async fn transaction(&mut self, node: NodeId, operations: &Value) -> Result<Answer, Answer> {
        let operations = operations.as_array().cloned().unwrap_or_default();
        let keys = operations.iter().filter_map(|operation| operation[1].as_str()).collect();
        let (found, compare) = self.find(node, keys).await?;
        let list = |(key, value): (String, Value)| (key, value.as_array().cloned().unwrap_or_default());
        let mut lists: BTreeMap<String, Vec<Value>> = found.into_iter().map(list).collect();
        let (mut results, mut changed) = (Vec::new(), BTreeSet::new());
        for operation in &operations {
            let key = operation[1].as_str().unwrap_or_default();
            let list = lists.get_mut(key).ok_or_else(|| Answer::Fail(format!("invalid operation: {operation}")))?;
            if operation[0] == "append" {
                list.push(operation[2].clone());
                changed.insert(key);
                results.push(operation.clone());
            } else {
                results.push(json!(["r", key, list]));
            }
        }
        if changed.is_empty() {
            return Ok(Answer::Ok(results.into()));
        }
        let changed = changed.into_iter().map(|key| (key, Value::from(lists[key].clone())));
        self.change(node, &compare, changed, results.into()).await
    }

    /// What each account holds, all at once.
    async fn balances(&mut self, node: NodeId, accounts: &Value) -> Result<Answer, Answer> {
        let (found, _) = self.find(node, texts(accounts)).await?;
        let balance = |(account, value): (String, Value)| (account, value.as_i64().unwrap_or(0).into());
        Ok(Answer::Ok(Value::Object(found.into_iter().map(balance).collect())))
    }

    async fn transfer(&mut self, node: NodeId, transfer: &Value) -> Result<Answer, Answer> {
        let (from, to) = (transfer[0].as_str().unwrap_or_default(), transfer[1].as_str().unwrap_or_default());
        let (found, compare) = self.find(node, BTreeSet::from([from, to])).await?;
        let amount = transfer[2].as_i64().filter(|_| from != to).unwrap_or(0);
        let balance = |account: &str, change: i64| (found[account].as_i64().unwrap_or(0) + change).into();
        let changed = BTreeMap::from([(from, balance(from, -amount)), (to, balance(to, amount))]);
        self.change(node, &compare, changed, Value::Null).await
    }

    /// Takes a lock that nobody has. It belongs to a lease of its own.
    async fn acquire(&mut self, node: NodeId, key: &str, request: &Request) -> Result<Answer, Answer> {
        let lease = self.ask(node, "/v3/lease/grant", &json!({ "TTL": LEASE_S })).await;
        // Without its key, a lease is nothing.
        let lease = lease.map_err(|failure| Answer::Fail(failure.reason))?;
        let value = encode(&request.value.to_string());
        let body = json!({
            "compare": [{ "key": key, "target": "CREATE", "result": "EQUAL", "createRevision": "0" }],
            "success": [{ "requestPut": { "key": key, "value": value, "lease": lease["ID"] } }],
        });
        let done = self.ask(node, "/v3/kv/txn", &body).await?;
        Ok(committed(&done, Value::Null))
    }

    /// Every change of a key since the last time, up to the latest that there is now.
    async fn watch(&mut self, node: NodeId, key: &str) -> Result<Answer, Answer> {
        let nothing_changed = |failure: Failure| Answer::Fail(failure.reason);
        let body = json!({ "key": encode(key) });
        let Ok(latest) = tokio::time::timeout(LATEST_WITHIN, self.ask(node, "/v3/kv/range", &body)).await else {
            self.forget(node);
            return Err(Answer::Fail("the member did not report the key's latest revision in time".to_owned()));
        };
        let latest = latest.map_err(nothing_changed)?.pointer("/kvs/0").map_or(0, revision);
        // Whatever ends the operation early ends the watch, too: the next one begins where the last answer ended.
        let watched = self.watched.entry(key.to_owned()).or_default();
        let (mut last, mut open) = (watched.revision, watched.open.take().filter(|watch| watch.node == node));
        let mut seen = Vec::new();
        while last < latest {
            let watch = match &mut open {
                Some(watch) => watch,
                none => none.insert(self.open_watch(node, key, last + 1).await?),
            };
            let line = watch.lines.next().await.map_err(Answer::Unknown)?;
            for (revision, value) in events(&line).map_err(Answer::Unknown)? {
                last = revision;
                seen.push(value);
            }
        }
        self.watched.insert(key.to_owned(), Watched { revision: last, open });
        Ok(Answer::Ok(seen.into()))
    }

    async fn open_watch(&self, node: NodeId, key: &str, from: u64) -> Result<Watch, Answer> {
        let stream = self.endpoints.connect(node, PORT).await.map_err(|error| Answer::Fail(error.to_string()))?;
        let host = format!("{}:{PORT}", self.endpoints.address(node));
        let mut connection = Http::new(stream, host).await.map_err(Answer::Fail)?;
        let body = json!({ "create_request": { "key": encode(key), "start_revision": from.to_string() } });
        let lines = connection.lines("/v3/watch", body.to_string().into_bytes()).await.map_err(Answer::Unknown)?;
        Ok(Watch { node, lines, _connection: connection })
    }

    /// Reads several keys at once.
    async fn find(&mut self, node: NodeId, keys: BTreeSet<&str>) -> Result<Found, Answer> {
        let ranges: Vec<Value> = keys.iter().map(|key| json!({ "requestRange": { "key": encode(key) } })).collect();
        // Nothing is written by it.
        let found = self.ask(node, "/v3/kv/txn", &json!({ "success": ranges })).await;
        let found = found.map_err(|failure| Answer::Fail(failure.reason))?;
        let (mut values, mut compare) = (BTreeMap::new(), Vec::new());
        for (at, &key) in keys.iter().enumerate() {
            let range = &found["responses"][at]["response_range"];
            values.insert(key.to_owned(), first_value(range).map_err(Answer::Fail)?);
            let revision = range.pointer("/kvs/0").map_or(0, revision).to_string();
            compare.push(json!({ "key": encode(key), "target": "MOD", "result": "EQUAL", "modRevision": revision }));
        }
        Ok((values, compare))
    }

    /// Writes keys if nothing has changed since they were read.
    async fn change<'k>(
        &mut self,
        node: NodeId,
        compare: &[Value],
        changed: impl IntoIterator<Item = (&'k str, Value)>,
        result: Value,
    ) -> Result<Answer, Answer> {
        let put = |(key, value): (&str, Value)| json!({ "requestPut": { "key": encode(key), "value": encode(&value.to_string()) } });
        let body = json!({ "compare": compare, "success": changed.into_iter().map(put).collect::<Vec<_>>() });
        let done = self.ask(node, "/v3/kv/txn", &body).await?;
        Ok(committed(&done, result))
    }

    async fn ask(&mut self, node: NodeId, path: &str, body: &Value) -> Result<Value, Failure> {
        let connection = match self.connection(node).await {
            Ok(connection) => connection,
            Err(reason) => return Err(Failure { reason, was_sent: false }),
        };
        let answered = connection.ask(path, Some(body.to_string().into_bytes())).await;
        answered.and_then(|(status, body)| read(status, &body)).map_err(|reason| {
            self.open.remove(&node);
            Failure { reason, was_sent: true }
        })
    }

    async fn connection(&mut self, node: NodeId) -> Result<&mut Http, String> {
        if self.open.get(&node).is_none_or(Http::is_closed) {
            let stream =
                self.endpoints.connect(node, PORT).await.map_err(|error| format!("could not connect: {error}"))?;
            let host = format!("{}:{PORT}", self.endpoints.address(node));
            self.open.insert(node, Http::new(stream, host).await?);
        }
        Ok(self.open.get_mut(&node).expect("just made"))
    }
}

impl Session for Etcd {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        self.answer(node, request).boxed()
    }

    fn leads(&mut self, node: NodeId) -> BoxFuture<'_, Option<u64>> {
        async move {
            let status = self.ask(node, "/v3/maintenance/status", &json!({})).await.ok()?;
            let term = status.pointer("/header/raft_term")?.as_str()?.parse().ok();
            term.filter(|_| status.get("leader") == status.pointer("/header/member_id"))
        }
        .boxed()
    }

    fn forget(&mut self, node: NodeId) {
        self.open.remove(&node);
    }
}

/// A request without an answer.
struct Failure {
    reason: String,
    was_sent: bool,
}

impl From<Failure> for Answer {
    fn from(Failure { reason, was_sent }: Failure) -> Answer {
        if was_sent { Answer::Unknown(reason) } else { Answer::Fail(reason) }
    }
}

fn encode(text: &str) -> String {
    STANDARD.encode(text)
}

/// The texts of a list.
fn texts(list: &Value) -> BTreeSet<&str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}

/// When a key was changed last.
fn revision(key: &Value) -> u64 {
    key["mod_revision"].as_str().and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// What a line of a watch tells: revisions, with what was written then.
fn events(line: &[u8]) -> Result<Vec<(u64, Value)>, String> {
    let told: Value = serde_json::from_slice(line).map_err(|error| format!("invalid JSON: {error}"))?;
    let events = told.pointer("/result/events").and_then(Value::as_array);
    if events.is_none() && (told.get("error").is_some() || told.pointer("/result/canceled") == Some(&true.into())) {
        return Err(format!("the watch ended: {told}"));
    }
    let event = |event: &Value| Ok((revision(&event["kv"]), value(&event["kv"])?));
    events.into_iter().flatten().map(event).collect()
}

fn answered(value: Result<Value, String>) -> Answer {
    value.map_or_else(Answer::Unknown, Answer::Ok)
}

/// What became of a transaction with a comparison.
fn committed(answer: &Value, result: Value) -> Answer {
    match answer["succeeded"] == true {
        true => Answer::Ok(result),
        false => Answer::Fail("the current value did not match".to_owned()),
    }
}

/// An answer of the gateway.
fn read(status: StatusCode, body: &[u8]) -> Result<Value, String> {
    let answer: Value = serde_json::from_slice(body).map_err(|error| format!("{status}: invalid JSON: {error}"))?;
    if status == StatusCode::OK {
        return Ok(answer);
    }
    let message = answer.get("message").or(answer.get("error")).and_then(Value::as_str).unwrap_or("no message");
    Err(format!("{status}: {message}"))
}

/// The value of the first key that was found, or null.
fn first_value(range: &Value) -> Result<Value, String> {
    range.pointer("/kvs/0").map_or(Ok(Value::Null), value)
}

/// The value of a key.
fn value(found: &Value) -> Result<Value, String> {
    // An empty value is left out.
    let value = found.get("value").and_then(Value::as_str).unwrap_or_default();
    let bytes = STANDARD.decode(value).map_err(|error| format!("the value is not valid base64: {error}"))?;
    serde_json::from_slice(&bytes).map_err(|error| format!("the value was not written by a Hearsay client: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_of_the_gateway() {
        let read = |status: u16, body: &str| {
            read(StatusCode::from_u16(status).unwrap(), body.as_bytes()).and_then(|answer| first_value(&answer))
        };
        let found =
            r#"{"header":{"revision":"7"},"kvs":[{"key":"azE=","mod_revision":"7","value":"MzEx"}],"count":"1"}"#;
        assert_eq!(read(200, found), Ok(json!(311)));
        assert_eq!(read(200, r#"{"header":{"revision":"7"}}"#), Ok(Value::Null));
        let refused = r#"{"error":"etcdserver: request timed out","code":14}"#;
        assert_eq!(read(503, refused), Err("503 Service Unavailable: etcdserver: request timed out".to_owned()));
        assert!(read(200, "<html>").is_err());
        assert_eq!(
            committed(&json!({"header": {}}), Value::Null),
            Answer::Fail("the current value did not match".to_owned())
        );
    }
}
