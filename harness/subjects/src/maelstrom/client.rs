//! Translates the operations of Maelstrom's workloads to request messages, and replies to results
//! (`doc/workloads.md` in Maelstrom).

use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_checkers::record::Refusal;
use hearsay_core::NodeId;
use hearsay_workloads::{Action, DataSpec, DataType, MaelstromWorkload, WorkloadSpec};
use serde_json::{Value, json};

use super::kafka;
use super::net::HARNESS;
use super::replies::Expected;
use super::router::Router;
use super::rpc::{Caller, Failure};
use crate::Answer;
use crate::clients::Session;
use crate::replies::corrupt;
use crate::request::Request;

/// The minimum timeout of the requests that the harness sends for its own purposes.
const PROBE_TIMEOUT_MIN: Duration = Duration::from_secs(2);
/// The error code `key-does-not-exist`.
const MISSING_KEY: u64 = 20;
/// The error code `precondition-failed`.
const MISMATCH: u64 = 22;

/// The connection of one client to the nodes.
pub(super) struct MaelstromSession {
    pub(super) caller: Caller,
    pub(super) workload: MaelstromWorkload,
}

impl Session for MaelstromSession {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        self.caller.router.net().statistics.operations += 1;
        async move {
            match (self.execute(node, request).await, request.f) {
                (Ok(result), _) => Answer::Ok(result),
                (Err(Failure::Error { code: MISSING_KEY, .. }), "read")
                    if self.workload == MaelstromWorkload::LinKv =>
                {
                    Answer::Ok(Value::Null)
                }
                (Err(Failure::Malformed { reply, .. }), f @ ("read" | "txn" | "poll"))
                    if reply["type"] == format!("{f}_ok") =>
                {
                    corrupt(reply)
                }
                (Err(failure @ Failure::Error { code: code @ (MISSING_KEY | MISMATCH), .. }), "cas") => {
                    let refusal = if code == MISMATCH { Refusal::Mismatch } else { Refusal::Absent };
                    Answer::Fail(refusal.error(&failure.reason()))
                }
                // These operations change nothing on the nodes, so any failure is definite.
                (Err(failure), "read" | "assign") => Answer::Fail(failure.reason()),
                // The node did reply, and the `echo` model reports that the reply is wrong.
                (Err(Failure::Malformed { reply, .. }), "echo") => Answer::Ok(reply),
                (Err(failure), f) => {
                    self.caller.router.net().statistics.failed_echoes += u64::from(f == "echo");
                    failure.into()
                }
            }
        }
        .map(crate::replies::redacted_answer)
        .boxed()
    }

    // A reply names its request, so a late reply cannot be mistaken for the next reply.
    fn forget(&mut self, _node: NodeId) {
        self.caller.router.net().statistics.failed_echoes += u64::from(self.workload == MaelstromWorkload::Echo);
    }
}

impl MaelstromSession {
    async fn execute(&mut self, node: NodeId, request: &Request) -> Result<Value, Failure> {
        match request.f {
            "send" => kafka::send(&self.caller, node, &request.key, &request.value).await,
            "poll" => kafka::poll(&self.caller, node, &request.value).await,
            "assign" => kafka::assign(&self.caller, node, &request.value).await,
            f => {
                let (body, expected) = request_body(self.workload, request);
                let result = self.caller.call(node, body, expected).await?;
                Ok(if f == "txn" { with_history_keys(result) } else { result })
            }
        }
    }
}

/// Returns the message body for a request, and the result that its reply must contain.
fn request_body(workload: MaelstromWorkload, request: &Request) -> (Value, Expected) {
    use MaelstromWorkload as W;
    let f = request.f;
    let value = &request.value;
    let key = numeric_key(&request.key);
    match (f, workload) {
        ("echo", _) => (json!({ "type": f, "echo": value }), Expected::Any("echo")),
        ("generate", _) => (json!({ "type": f }), Expected::Any("id")),
        ("broadcast", _) => (json!({ "type": f, "message": value }), Expected::Nothing),
        ("add", W::GSet) => (json!({ "type": f, "element": value }), Expected::Nothing),
        ("add", _) => (json!({ "type": f, "delta": value }), Expected::Nothing),
        ("read", W::Broadcast) => (json!({ "type": f }), Expected::List("messages")),
        ("read", W::GSet) => (json!({ "type": f }), Expected::List("value")),
        ("read", W::LinKv) => (json!({ "type": f, "key": key }), Expected::Any("value")),
        ("read", _) => (json!({ "type": f }), Expected::Integer("value")),
        ("write", _) => (json!({ "type": f, "key": key, "value": value }), Expected::Nothing),
        ("cas", _) => (json!({ "type": f, "key": key, "from": value[0], "to": value[1] }), Expected::Nothing),
        ("txn", _) => (
            json!({ "type": f, "txn": with_numeric_keys(value.clone()) }),
            Expected::Transaction { reads_lists: workload == W::TxnListAppend },
        ),
        _ => (json!({ "type": f }), Expected::Nothing),
    }
}

/// Converts the key `k7` to the number 7, because Maelstrom's keys are numbers.
fn numeric_key(key: &str) -> Value {
    key.strip_prefix('k').and_then(|number| number.parse::<u64>().ok()).map_or_else(|| key.into(), Value::from)
}

/// Converts the keys of a transaction to the form that nodes expect.
fn with_numeric_keys(transaction: Value) -> Value {
    map_keys(transaction, |key| key.as_str().map_or_else(|| key.clone(), numeric_key))
}

/// Converts the keys of a transaction back to the form that histories use.
fn with_history_keys(transaction: Value) -> Value {
    map_keys(transaction, |key| if key.is_number() { format!("k{key}").into() } else { key.clone() })
}

fn map_keys(mut transaction: Value, convert: impl Fn(&Value) -> Value) -> Value {
    for operation in transaction.as_array_mut().into_iter().flatten() {
        if let Some(key) = operation.get_mut(1) {
            *key = convert(key);
        }
    }
    transaction
}

/// Checks that a node responds. An error reply counts as a response.
///
/// Until the load starts, a reply to `init` is sufficient, as it is in Maelstrom.
///
/// # Errors
/// Returns the reason why the node does not respond.
pub(super) async fn probe(router: &Router, workload: &WorkloadSpec, node: NodeId) -> Result<(), String> {
    router.net().check_ready(node)?;
    if router.net().statistics.operations == 0 {
        return Ok(());
    }
    read_state(router, workload, node).await.map(drop)
}

/// Reads from a node without recording an operation. Returns `None` if the reply is an error or is
/// malformed.
///
/// # Errors
/// Returns an error if the node does not reply.
pub(super) async fn read_state(
    router: &Router,
    workload: &WorkloadSpec,
    node: NodeId,
) -> Result<Option<Value>, String> {
    let (body, expected) = match kind_of(workload) {
        MaelstromWorkload::Kafka => (json!({ "type": "list_committed_offsets", "keys": ["0"] }), Expected::Offsets),
        kind => request_body(kind, &Request::of(Action::Read { key: "k0".to_owned() }, workload)),
    };
    let timeout = PROBE_TIMEOUT_MIN.max(Duration::from_millis(workload.client_timeout_ms()));
    let reply = tokio::time::timeout(timeout, router.request(HARNESS, node, body.clone())).await;
    let reply = reply.map_err(|_| format!("{node} did not reply within {} s", timeout.as_secs()))??;
    Ok(expected.result(&body, &reply).ok())
}

/// Returns the Maelstrom workload of a plan.
///
/// # Panics
/// Panics for any other workload. Campaigns that combine one with Maelstrom nodes are rejected.
pub(super) fn kind_of(workload: &WorkloadSpec) -> MaelstromWorkload {
    match workload {
        WorkloadSpec::Data(DataSpec { data: DataType::Maelstrom(spec), .. }) => spec.workload,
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
        assert_eq!(with_numeric_keys(named.clone()), numbered);
        assert_eq!(with_history_keys(numbered), named);
    }
}
