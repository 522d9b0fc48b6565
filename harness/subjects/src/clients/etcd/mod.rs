//! The etcd 3 client. It uses the JSON gateway, which encodes keys and values in base64.
//!
//! Transactions and transfers read their keys and then write them on the condition that their
//! revisions have not changed. A unique ID is the revision of a write.
//!
//! A request is never retried. It fails only if it was not sent, its condition was false, or etcd
//! rejected its credentials. Every other error is indeterminate, because a timeout, a leader change
//! and even "database space exceeded" can be reported for a proposal that is applied.

mod locks;
mod watches;

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_engine::ReplyError;
use hyper::StatusCode;
use hyper::header::HeaderValue;
use serde_json::{Value, json};

use self::watches::Watch;
use super::Session;
use super::arguments::{Access, steps};
use super::connections::{mismatch, parse_exact, parse_stored, strings, unsupported};
use crate::endpoints::Task;
use crate::http::Http;
use crate::replies::corrupt;
use crate::request::Request;
use crate::{Answer, Endpoints};

const DEFAULT_PORT: u16 = 2379;
/// The key that is written to generate an ID.
const IDS_KEY: &str = "hearsay-ids";
// The gRPC status codes of requests that etcd rejects before it executes them.
const PERMISSION_DENIED: u64 = 7;
const UNAUTHENTICATED: u64 = 16;

/// A client of etcd.
#[derive(Debug)]
pub(super) struct Etcd {
    endpoints: Endpoints,
    open: BTreeMap<NodeId, Http>,
    /// The authentication token from each node. Tokens outlive connections, because authenticating
    /// is slow and needs a quorum.
    tokens: BTreeMap<NodeId, HeaderValue>,
    /// The state of the watch on each key.
    watches: BTreeMap<String, Watch>,
    /// The task that renews the lease of each lock that this client holds.
    renewals: BTreeMap<String, Task<()>>,
}

/// The values of several keys, and comparisons that hold as long as none of the keys changes.
type Snapshot = (BTreeMap<String, Value>, Vec<Value>);

/// Parses the bytes that a key stores.
type Parse = fn(Vec<u8>) -> Result<Value, Answer>;

impl Etcd {
    pub(super) fn new(endpoints: Endpoints) -> Etcd {
        Etcd {
            endpoints,
            open: BTreeMap::new(),
            tokens: BTreeMap::new(),
            watches: BTreeMap::new(),
            renewals: BTreeMap::new(),
        }
    }

    async fn answer(&mut self, node: NodeId, request: &Request) -> Result<Answer, Answer> {
        let key = encode(&request.key);
        match (request.f, request.data) {
            ("read", "bank") => self.balances(node, &request.value).await,
            ("transfer", _) => self.transfer(node, &request.value).await,
            ("acquire", _) => self.acquire(node, request).await,
            ("release", _) => self.release(node, request).await,
            ("final-watch", _) => self.watch(node, &request.key).await,
            ("txn", _) => self.transaction(node, request).await,
            ("revision", _) => {
                let body = json!({ "key": encode("any"), "serializable": request.is_local() });
                Ok(ok_or_unknown(store_revision(&self.ask(node, "/v3/kv/range", &body).await?)))
            }
            ("generate", _) => {
                let body = json!({ "key": encode(IDS_KEY) });
                Ok(ok_or_unknown(store_revision(&self.ask(node, "/v3/kv/put", &body).await?)))
            }
            ("read", "register" | "lock") => {
                let body = json!({ "key": key, "serializable": request.is_local() });
                first_value(&self.ask(node, "/v3/kv/range", &body).await?, parse_stored).map(Answer::Ok)
            }
            ("write", _) => {
                let body = json!({ "key": key, "value": encode(&request.value.to_string()) });
                self.ask(node, "/v3/kv/put", &body).await?;
                Ok(Answer::Ok(Value::Null))
            }
            ("delete", _) => {
                self.ask(node, "/v3/kv/deleterange", &json!({ "key": key })).await?;
                Ok(Answer::Ok(Value::Null))
            }
            ("cas", _) => {
                let from = request.value[0].to_string();
                let to = request.value[1].to_string();
                let body = json!({
                    "compare": [{ "key": key, "target": "VALUE", "result": "EQUAL", "value": encode(&from) }],
                    "success": [{ "requestPut": { "key": key, "value": encode(&to) } }],
                });
                Ok(committed(&self.ask(node, "/v3/kv/txn", &body).await?, Value::Null))
            }
            _ => Ok(unsupported(request, "etcd")),
        }
    }

    /// Reads all keys atomically, applies the steps to the copies, and writes the results unless any
    /// key has changed. etcd's own transactions can neither append nor write a key twice.
    async fn transaction(&mut self, node: NodeId, request: &Request) -> Result<Answer, Answer> {
        let steps = steps(request)?;
        let parse: Parse = if request.data == "list" { parse_list } else { parse_stored };
        let (mut values, compare) = self.snapshot(node, steps.iter().map(|step| step.key).collect(), parse).await?;
        let mut results = Vec::new();
        let mut changed = BTreeSet::new();
        for step in steps {
            let stored = values.get_mut(step.key).expect("the snapshot has the key of every step");
            results.push(step.completed(stored));
            match (step.access, stored) {
                (Access::ReadList | Access::ReadRegister, _) => continue,
                (Access::Append(element), Value::Array(list)) => list.push(element.clone()),
                (Access::Append(element), absent) => *absent = json!([element]),
                (Access::Write(value), stored) => stored.clone_from(value),
            }
            changed.insert(step.key);
        }
        if changed.is_empty() {
            return Ok(Answer::Ok(results.into()));
        }
        let changed: Vec<_> = changed.into_iter().map(|key| (key, values[key].clone())).collect();
        self.write_if(node, &compare, changed, results.into()).await
    }

    /// Reads the balances of several accounts atomically.
    async fn balances(&mut self, node: NodeId, accounts: &Value) -> Result<Answer, Answer> {
        let (found, _) = self.snapshot(node, strings(accounts).collect(), parse_balance).await?;
        let balance = |(account, value): (String, Value)| (account, value.as_i64().unwrap_or(0).into());
        Ok(Answer::Ok(Value::Object(found.into_iter().map(balance).collect())))
    }

    async fn transfer(&mut self, node: NodeId, transfer: &Value) -> Result<Answer, Answer> {
        let from = transfer[0].as_str().unwrap_or_default();
        let to = transfer[1].as_str().unwrap_or_default();
        let (found, compare) = self.snapshot(node, BTreeSet::from_iter([from, to]), parse_balance).await?;
        let amount = if from == to { 0 } else { transfer[2].as_i64().unwrap_or(0) };
        let balance = |account: &str, change: i64| found[account].as_i64().unwrap_or(0).saturating_add(change).into();
        let changed = BTreeMap::from_iter([(from, balance(from, -amount)), (to, balance(to, amount))]);
        self.write_if(node, &compare, changed, Value::Null).await
    }

    /// Reads several keys atomically.
    async fn snapshot(&mut self, node: NodeId, keys: BTreeSet<&str>, parse: Parse) -> Result<Snapshot, Answer> {
        let ranges: Vec<Value> = keys.iter().map(|key| json!({ "requestRange": { "key": encode(key) } })).collect();
        // The transaction only reads, so it has no effect whatever the error is.
        let found = self.ask(node, "/v3/kv/txn", &json!({ "success": ranges })).await;
        let found = found.map_err(|failure| Answer::Fail(failure.reason))?;
        let mut values = BTreeMap::new();
        let mut compare = Vec::new();
        for (index, &key) in keys.iter().enumerate() {
            let range = found["responses"][index].get("response_range");
            let range = range.ok_or_else(|| {
                Answer::Fail(ReplyError::MalformedResult.encode(format!("unexpected response: {found}")))
            })?;
            values.insert(key.to_owned(), first_value(range, parse)?);
            let revision = range.pointer("/kvs/0").map_or(0, revision).to_string();
            compare.push(json!({ "key": encode(key), "target": "MOD", "result": "EQUAL", "modRevision": revision }));
        }
        Ok((values, compare))
    }

    /// Writes keys on the condition that the comparisons still hold.
    async fn write_if<'k>(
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
            Err(reason) => return Err(Failure { reason, is_indeterminate: false }),
        };
        let result = post(connection, path, body).await;
        if let Err(failure) = &result {
            self.open.remove(&node);
            // A token becomes invalid when it expires, its member restarts or the users change.
            if !failure.is_indeterminate || failure.reason.contains("auth") {
                self.tokens.remove(&node);
            }
        }
        result
    }

    async fn connection(&mut self, node: NodeId) -> Result<&mut Http, String> {
        if self.open.get(&node).is_none_or(Http::is_closed) {
            let connection = self.connect_authenticated(node).await?;
            self.open.insert(node, connection);
        }
        Ok(self.open.get_mut(&node).expect("the connection was just inserted"))
    }

    async fn connect(&self, node: NodeId) -> Result<Http, String> {
        let port = self.endpoints.port_or(DEFAULT_PORT);
        let stream = self.endpoints.connect(node, port).await.map_err(|error| format!("could not connect: {error}"))?;
        Http::new(stream, format!("{}:{port}", self.endpoints.address(node))).await
    }

    /// Connects to a node, and obtains a token if the client has credentials but no token yet.
    async fn connect_authenticated(&mut self, node: NodeId) -> Result<Http, String> {
        let mut connection = self.connect(node).await?;
        let Some((user, password)) = self.endpoints.user().zip(self.endpoints.password()) else {
            return Ok(connection);
        };
        let token = match self.tokens.get(&node) {
            Some(token) => token.clone(),
            None => {
                let credentials = json!({ "name": user, "password": password });
                let response = post(&mut connection, "/v3/auth/authenticate", &credentials).await;
                let response = response.map_err(|failure| format!("could not authenticate: {}", failure.reason))?;
                let token = response["token"].as_str().and_then(|token| HeaderValue::from_str(token).ok());
                token.ok_or("could not authenticate: the response has no token")?
            }
        };
        self.tokens.insert(node, token.clone());
        connection.authorize(token);
        Ok(connection)
    }
}

impl Session for Etcd {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        self.answer(node, request).map(|result| result.unwrap_or_else(|answer| answer)).boxed()
    }

    fn leads(&mut self, node: NodeId) -> BoxFuture<'_, Option<u64>> {
        async move {
            let path = "/v3/maintenance/status";
            let body = json!({});
            // Authenticating is slow, and not every version of etcd requires it for the status.
            let status = match post(&mut self.connect(node).await.ok()?, path, &body).await {
                Ok(status) => status,
                Err(_) => self.ask(node, path, &body).await.ok()?,
            };
            let term = status.pointer("/header/raft_term")?.as_str()?.parse().ok();
            if status.get("leader") == status.pointer("/header/member_id") { term } else { None }
        }
        .boxed()
    }

    fn forget(&mut self, node: NodeId) {
        self.open.remove(&node);
    }
}

/// A request that did not succeed.
#[derive(Debug, PartialEq)]
struct Failure {
    reason: String,
    /// Whether etcd may have executed the request.
    is_indeterminate: bool,
}

impl Failure {
    fn indeterminate(reason: String) -> Failure {
        Failure { reason, is_indeterminate: true }
    }
}

impl From<Failure> for Answer {
    fn from(Failure { reason, is_indeterminate }: Failure) -> Answer {
        if is_indeterminate { Answer::Unknown(reason) } else { Answer::Fail(reason) }
    }
}

fn encode(text: &str) -> String {
    STANDARD.encode(text)
}

/// Returns the revision of the last change to a key.
fn revision(key: &Value) -> u64 {
    key["mod_revision"].as_str().and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// Returns the revision of the store from the header of a response.
fn store_revision(response: &Value) -> Result<u64, String> {
    let revision = response["header"]["revision"].as_str().and_then(|text| text.parse().ok());
    revision.ok_or_else(|| ReplyError::MalformedResult.encode(format!("the response has no revision: {response}")))
}

fn ok_or_unknown(value: Result<impl Into<Value>, String>) -> Answer {
    value.map(Into::into).map_or_else(Answer::Unknown, Answer::Ok)
}

/// Returns the result of a conditional transaction. The gateway omits `succeeded` if it is false.
fn committed(response: &Value, result: Value) -> Answer {
    match response["succeeded"] == true {
        true => Answer::Ok(result),
        false => mismatch(),
    }
}

/// Sends one request to the gateway.
async fn post(connection: &mut Http, path: &str, body: &Value) -> Result<Value, Failure> {
    let response = connection.ask(path, Some(body.to_string().into_bytes())).await;
    let (status, body) = response.map_err(Failure::indeterminate)?;
    parse_response(status, &body)
}

fn parse_response(status: StatusCode, body: &[u8]) -> Result<Value, Failure> {
    let response: Value = serde_json::from_slice(body).map_err(|error| {
        Failure::indeterminate(match status {
            // JSON that merely ends early may have been cut off with its connection.
            StatusCode::OK if error.is_eof() => {
                ReplyError::MalformedResult.encode(format!("{status}: incomplete JSON: {error}"))
            }
            StatusCode::OK => ReplyError::CorruptReply.encode(String::from_utf8_lossy(body)),
            _ => format!("{status}: invalid JSON: {error}"),
        })
    })?;

    // Every successful response has a header. Without this check, `{}` would be a failed comparison.
    if status == StatusCode::OK && response.get("header").is_some() {
        return Ok(response);
    }
    let message = response.get("message").or(response.get("error"));
    if status == StatusCode::OK && message.is_none() {
        return Err(Failure::indeterminate(ReplyError::CorruptReply.encode(response)));
    }

    let message = message.and_then(Value::as_str).unwrap_or("no message");
    let is_rejected = matches!(response["code"].as_u64(), Some(PERMISSION_DENIED | UNAUTHENTICATED));
    Err(Failure { reason: format!("{status}: {message}"), is_indeterminate: !is_rejected })
}

/// Returns the value of the first key in a range response, or null if the range is empty.
fn first_value(range: &Value, parse: Parse) -> Result<Value, Answer> {
    range.pointer("/kvs/0").map_or(Ok(Value::Null), |found| value(found, parse))
}

/// Decodes the value of a key-value pair.
fn value(found: &Value, parse: Parse) -> Result<Value, Answer> {
    // The gateway omits an empty value.
    let value = found.get("value").and_then(Value::as_str).unwrap_or_default();
    parse(STANDARD.decode(value).map_err(|_| corrupt(value))?)
}

/// Parses a stored list, which has at least the element that created it.
fn parse_list(bytes: impl AsRef<[u8]>) -> Result<Value, Answer> {
    parse_exact(bytes.as_ref(), |list| list.get(0).is_some())
}

fn parse_balance(bytes: impl AsRef<[u8]>) -> Result<Value, Answer> {
    parse_exact(bytes.as_ref(), Value::is_i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(status: u16, body: &str) -> Result<Value, Answer> {
        Ok(parse_response(StatusCode::from_u16(status).unwrap(), body.as_bytes())?)
    }

    #[test]
    fn successful_responses_are_decoded() {
        let present =
            r#"{"header":{"revision":"7"},"kvs":[{"key":"azE=","mod_revision":"7","value":"MzEx"}],"count":"1"}"#;
        assert_eq!(first_value(&parse(200, present).unwrap(), parse_stored), Ok(json!(311)));
        let empty = parse(200, r#"{"header":{"revision":"7"}}"#).unwrap();
        assert_eq!(first_value(&empty, parse_stored), Ok(Value::Null));
        assert_eq!(committed(&empty, Value::Null), mismatch());
    }

    #[test]
    fn a_stored_value_of_another_type_is_corrupt() {
        let cases: [(Parse, _, _); 3] =
            [(parse_stored, "1", "[1]"), (parse_list, "[1]", "1"), (parse_balance, "-1", "\"1\"")];
        for (parse, valid, other) in cases {
            let read = |text| value(&json!({ "value": encode(text) }), parse);
            assert!(read(valid).is_ok());
            for text in [other, "", "[]", "null", "1#"] {
                assert_eq!(read(text), Err(corrupt(text)));
            }
        }
    }

    #[test]
    fn only_rejected_credentials_make_a_sent_request_fail() {
        let cases = [
            (401, r#"{"error":"etcdserver: invalid auth token","code":16}"#, true),
            (403, r#"{"error":"etcdserver: permission denied","code":7}"#, true),
            (503, r#"{"error":"etcdserver: request timed out","code":14}"#, false),
            (429, r#"{"error":"etcdserver: mvcc: database space exceeded","code":8}"#, false),
            (200, "<html>", false),
            (200, "{}", false),
        ];
        for (status, body, fails) in cases {
            assert_eq!(matches!(parse(status, body).unwrap_err(), Answer::Fail(_)), fails, "{body}");
        }
    }
}
