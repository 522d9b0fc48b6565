//! A client of nodes that speak Maelstrom's protocol: requests to messages, and answers back (doc/workloads.md there).

use std::collections::BTreeMap;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_workloads::{Action, MaelstromWorkload, WorkloadSpec};
use serde_json::{Map, Value, json};

use super::net::HARNESS;
use super::router::Router;
use crate::clients::Session;
use crate::{Answer, Request};

/// Longest wait for the harness's own questions.
const PROBED_WITHIN: Duration = Duration::from_secs(2);
/// Errors that say that the request was not carried out and never will be (doc/protocol.md).
const DEFINITE: [u64; 9] = [1, 10, 11, 12, 14, 20, 21, 22, 30];
const MISSING_KEY: u64 = 20;

/// A client.
pub(super) struct Client {
    pub(super) router: Router,
    pub(super) workload: MaelstromWorkload,
    /// How it calls itself, such as `c3`.
    pub(super) name: String,
    /// Keys of logs that it polls, with the offset of each that comes next.
    pub(super) offsets: BTreeMap<String, i64>,
}

impl Session for Client {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        self.router.net().tally.operations += 1;
        let node = node.to_string();
        async move { self.answer(&node, request).await.map_or_else(|failure| failure, Answer::Ok) }.boxed()
    }

    // An answer names its request: a late one is nobody's.
    fn forget(&mut self, _node: NodeId) {}
}

impl Client {
    async fn answer(&mut self, node: &str, request: &Request) -> Result<Value, Answer> {
        match request.f {
            "send" => self.send(node, request).await,
            "poll" => self.poll(node).await,
            "assign" => self.assign(node, request).await,
            _ => {
                let (body, field) = question(self.workload, request);
                let answer = self.call(node, body).await.or_else(|failure| match failure {
                    Failure::Code(MISSING_KEY, _) if request.f == "read" => Ok(json!({ field: null })),
                    // Nothing becomes of a read that brought nothing.
                    failure if request.f == "read" => Err(Answer::Fail(failure.reason())),
                    failure => Err(failure.into()),
                })?;
                let value = take(node, answer, field, &self.router)?;
                Ok(if request.f == "txn" { with_names(value) } else { value })
            }
        }
    }

    async fn send(&self, node: &str, request: &Request) -> Result<Value, Answer> {
        let (key, message) = (&request.value[0][1], &request.value[0][2]);
        let answer = self.call(node, json!({ "type": "send", "key": key, "msg": message })).await?;
        let offset = take(node, answer, "offset", &self.router)?;
        Ok(json!([["send", key, [offset, message]]]))
    }

    /// Polls on in all its logs, and commits what it got.
    async fn poll(&mut self, node: &str) -> Result<Value, Answer> {
        let answer = self.call(node, json!({ "type": "poll", "offsets": self.offsets })).await?;
        let polled = take(node, answer, "msgs", &self.router)?;
        let mut committed = Map::new();
        for (key, messages) in polled.as_object().into_iter().flatten() {
            let offsets = messages.as_array().into_iter().flatten().filter_map(|message| message[0].as_i64());
            if let (Some(last), Some(next)) = (offsets.max(), self.offsets.get_mut(key)) {
                *next = last + 1;
                committed.insert(key.clone(), last.into());
            }
        }
        if !committed.is_empty() {
            // What it polled stands, whatever becomes of this.
            let _ = self.call(node, json!({ "type": "commit_offsets", "offsets": committed })).await;
        }
        Ok(json!([["poll", polled]]))
    }

    /// Polls these logs from now on. In those that are new to it, it begins where their committed offsets say.
    async fn assign(&mut self, node: &str, request: &Request) -> Result<Value, Answer> {
        let answer = self.call(node, json!({ "type": "list_committed_offsets", "keys": request.value })).await?;
        let committed = take(node, answer, "offsets", &self.router)?;
        let keys = request.value.as_array().into_iter().flatten().filter_map(Value::as_str);
        let next = |key: &str| self.offsets.get(key).copied().or(committed[key].as_i64()).unwrap_or(0);
        self.offsets = keys.map(|key| (key.to_owned(), next(key))).collect();
        Ok(request.value.clone())
    }

    async fn call(&self, node: &str, body: Value) -> Result<Value, Failure> {
        // Nothing was sent.
        self.router.net().serves(node).map_err(|reason| Failure::Code(DEFINITE[0], reason))?;
        let expected = format!("{}_ok", body["type"].as_str().unwrap_or_default());
        let answer = self.router.ask(&self.name, node, body).await.map_err(Failure::Strange)?;
        match answer["type"].as_str() {
            Some("error") => Err(Failure::Code(answer["code"].as_u64().unwrap_or(0), answer["text"].to_string())),
            Some(kind) if kind == expected => Ok(answer),
            _ => {
                let what = format!("a reply whose type is not `{expected}`");
                self.router.net().tally.complain(node, &what, &answer.to_string());
                Err(Failure::Strange(format!("{node} sent {what}")))
            }
        }
    }
}

/// Why there is no answer that could be used.
enum Failure {
    /// An error by the protocol.
    Code(u64, String),
    /// Anything else.
    Strange(String),
}

impl Failure {
    fn reason(self) -> String {
        match self {
            Failure::Code(code, text) => format!("error {code}: {text}"),
            Failure::Strange(reason) => reason,
        }
    }
}

impl From<Failure> for Answer {
    fn from(failure: Failure) -> Answer {
        let is_definite = matches!(&failure, Failure::Code(code, _) if DEFINITE.contains(code));
        let reason = failure.reason();
        if is_definite { Answer::Fail(reason) } else { Answer::Unknown(reason) }
    }
}

/// What an answer has in a field; an answer without a field says nothing more.
fn take(node: &str, mut answer: Value, field: &str, router: &Router) -> Result<Value, Answer> {
    if field.is_empty() {
        return Ok(Value::Null);
    }
    match answer.get_mut(field) {
        Some(value) => Ok(value.take()),
        None => {
            let what = format!("a reply without `{field}`");
            router.net().tally.complain(node, &what, &answer.to_string());
            Err(Answer::Unknown(format!("{node} sent {what}")))
        }
    }
}

/// What is asked, and the field of the answer that is wanted; empty: none.
fn question(workload: MaelstromWorkload, request: &Request) -> (Value, &'static str) {
    use MaelstromWorkload as W;
    let (f, value) = (request.f, &request.value);
    // Nodes know keys as numbers, as Maelstrom names them.
    let key = number(&request.key);
    match (f, workload) {
        ("echo", _) => (json!({ "type": f, "echo": value }), "echo"),
        ("generate", _) => (json!({ "type": f }), "id"),
        ("broadcast", _) => (json!({ "type": f, "message": value }), ""),
        ("add", W::GSet) => (json!({ "type": f, "element": value }), ""),
        ("add", _) => (json!({ "type": f, "delta": value }), ""),
        ("read", W::Broadcast) => (json!({ "type": f }), "messages"),
        ("read", W::LinKv) => (json!({ "type": f, "key": key }), "value"),
        ("read", _) => (json!({ "type": f }), "value"),
        ("write", _) => (json!({ "type": f, "key": key, "value": value }), ""),
        ("cas", _) => (json!({ "type": f, "key": key, "from": value[0], "to": value[1] }), ""),
        ("txn", _) => (json!({ "type": f, "txn": with_numbers(value.clone()) }), "txn"),
        _ => (json!({ "type": f }), ""),
    }
}

/// `k7` is 7 for nodes.
fn number(key: &str) -> Value {
    key.strip_prefix('k').and_then(|number| number.parse::<u64>().ok()).map_or_else(|| key.into(), Value::from)
}

/// A transaction as nodes read it.
fn with_numbers(transaction: Value) -> Value {
    renamed(transaction, |key| key.as_str().map_or_else(|| key.clone(), number))
}

/// The same as histories have it.
fn with_names(transaction: Value) -> Value {
    renamed(transaction, |key| format!("k{key}").into())
}

fn renamed(mut transaction: Value, name: impl Fn(&Value) -> Value) -> Value {
    for operation in transaction.as_array_mut().into_iter().flatten() {
        if let Some(key) = operation.get_mut(1) {
            *key = name(key);
        }
    }
    transaction
}

/// Asks a node something that changes nothing, for the harness alone.
///
/// # Errors
/// Why it does not serve. An error by the protocol is an answer.
pub(super) async fn probe(router: &Router, workload: &WorkloadSpec, node: &str) -> Result<(), String> {
    router.net().serves(node)?;
    look(router, workload, node).await.map(drop)
}

/// What a read through this node returns, for the harness alone.
///
/// # Errors
/// There is no answer.
pub(super) async fn look(router: &Router, workload: &WorkloadSpec, node: &str) -> Result<Value, String> {
    let kind = kind_of(workload);
    let (body, field) = match kind {
        MaelstromWorkload::Kafka => (json!({ "type": "list_committed_offsets", "keys": ["k0"] }), "offsets"),
        _ => question(kind, &Request::of(Action::Read { key: "k0".to_owned() }, workload)),
    };
    let answer = tokio::time::timeout(PROBED_WITHIN, router.ask(HARNESS, node, body)).await;
    let mut answer = answer.map_err(|_| format!("{node} did not reply within {} s", PROBED_WITHIN.as_secs()))??;
    Ok(answer[field].take())
}

/// Which of Maelstrom's workloads it is.
///
/// # Panics
/// None: campaigns with such nodes have one.
pub(super) fn kind_of(workload: &WorkloadSpec) -> MaelstromWorkload {
    match workload {
        WorkloadSpec::Data(hearsay_workloads::DataSpec {
            data: hearsay_workloads::DataType::Maelstrom(spec), ..
        }) => spec.workload,
        other => panic!("{} is not a Maelstrom workload", other.name()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_numbers_for_nodes_and_names_in_histories() {
        let named = json!([["r", "k0", null], ["append", "k12", 5]]);
        let numbered = json!([["r", 0, null], ["append", 12, 5]]);
        assert_eq!(with_numbers(named.clone()), numbered);
        assert_eq!(with_names(numbered), named);
    }

    #[test]
    fn error_codes_say_whether_it_may_have_happened() {
        let answer = |code| Answer::from(Failure::Code(code, "text".to_owned()));
        assert_eq!(answer(22), Answer::Fail("error 22: text".to_owned()));
        for code in [0, 13, 1000] {
            assert!(matches!(answer(code), Answer::Unknown(_)), "{code}");
        }
    }
}
