//! Finds out whether a client program can delete a register.
//!
//! A program that knows only reads and writes may refuse a delete, exit, hang, or take it for a read
//! or for a write of null. The probe does not require the delete to reach other nodes, because a
//! failure to do so is a bug that the run must find. So is an acknowledged delete without an effect,
//! unless the program gives the same response to an operation that does not exist.

use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_plan::Plan;
use hearsay_plan::subject::Deletes;
use hearsay_workloads::{Action, WorkloadSpec};
use serde_json::Value;
use tokio::time::Instant;

use crate::Answer;
use crate::clients::Session;
use crate::replies::excerpt;
use crate::request::{NOT_A_REPLICA, Request};

/// A request is repeated this often, because a correct system may refuse it or apply it late.
const ATTEMPTS: u32 = 10;
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// The time that a program gets to start, in addition to `client_timeout`.
const START_WITHIN: Duration = Duration::from_secs(3);
/// A value above those of any plan.
const VALUE: u64 = 1_000_000_000;

/// Returns whether a plan has deletes that its client program need not support.
pub(super) fn needs_probe(plan: &Plan) -> bool {
    let load = plan.workload.load();
    let is_undeclared =
        |subject: &hearsay_plan::Subject| subject.deletes().is_none() && subject.client.program().is_some();
    let has_deletes = load.mix.delete > 0 && plan.runs_workload();
    has_deletes && load.settings.has_optional_deletes() && plan.subject.as_ref().is_some_and(is_undeclared)
}

/// Returns the reason why a subject cannot delete, if its file says so.
pub(super) fn declared_obstacle(plan: &Plan) -> Option<String> {
    let is_unsupported = plan.subject.as_ref()?.deletes() == Some(Deletes::Unsupported);
    (is_unsupported && plan.runs_workload() && plan.workload.load().settings.has_optional_deletes())
        .then(|| "the subject has `deletes: unsupported`".to_owned())
}

/// The reason why a run can use deletes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Support {
    Effective,
    /// The delete had no effect. The probe then sent an undefined operation, which may have ended a node.
    Acknowledged,
}

/// Writes and deletes a register. The error is the reason why the run cannot use deletes.
pub(super) async fn probe(
    session: &mut dyn Session,
    nodes: &[NodeId],
    workload: &WorkloadSpec,
    reads_replicas: bool,
    writable_within: Duration,
) -> Result<Support, String> {
    let timeout = START_WITHIN + Duration::from_millis(workload.client_timeout_ms());
    let mut probe = Probe { session, timeout };
    let key = || "hearsay-delete".to_owned();
    let actions =
        [Action::Write { key: key(), value: VALUE }, Action::Read { key: key() }, Action::Delete { key: key() }];
    let [write, read, delete] = actions.map(|action| Request::of(action, workload));
    let is_absent = |result: &Value| result.is_null() || result.as_array().is_some_and(Vec::is_empty);
    let is_written = |result: &Value| *result == VALUE || result[0] == VALUE;

    // A cluster may serve reads long before it accepts writes.
    let deadline = Instant::now() + writable_within;
    for &node in nodes.iter().chain(nodes.iter().cycle().take_while(|_| Instant::now() < deadline)) {
        // A node that refuses all writes, such as a standby, reveals nothing about the client.
        if probe.repeat(node, &write, |_| true).await.is_err() || probe.repeat(node, &read, is_written).await.is_err() {
            continue;
        }
        let reply = probe.repeat(node, &delete, |_| true).await.map_err(|result| format!("a test delete {result}"))?;
        if let Err(result) = probe.repeat(node, &read, is_absent).await {
            let is_broken = matches!(probe.ask(node, &read).await, Some(Answer::Ok(value)) if is_written(&value))
                && probe.distinguishes(node, delete, &reply).await;
            return if is_broken {
                Ok(Support::Acknowledged)
            } else {
                Err(format!("a read after a test delete {result}"))
            };
        }

        if !reads_replicas {
            return Ok(Support::Effective);
        }

        // A replica that has stored the null as a value may be unable to report it.
        let is_valid = |result: &Value| is_absent(result) || is_written(result) || *result == NOT_A_REPLICA;
        let local = probe.repeat(node, &Request { f: "read-local", ..read }, is_valid).await;
        return local
            .map(|_| Support::Effective)
            .map_err(|result| format!("`read-local` after a test delete {result}"));
    }
    Err("no node returned the value of a test write within `phases.converge_within`".to_owned())
}

struct Probe<'a> {
    session: &'a mut dyn Session,
    timeout: Duration,
}

impl Probe<'_> {
    /// Returns whether the program responds differently if the request names an undefined operation.
    async fn distinguishes(&mut self, node: NodeId, request: Request, reply: &Value) -> bool {
        let answer = self.ask(node, &Request { f: "hearsay-undefined", ..request }).await;
        !matches!(answer, Some(Answer::Ok(other)) if other == *reply)
    }

    /// Sends a request. Returns `None` if it times out.
    async fn ask(&mut self, node: NodeId, request: &Request) -> Option<Answer> {
        let answer = tokio::time::timeout(self.timeout, self.session.ask(node, request)).await.ok();
        if answer.is_none() {
            self.session.forget(node);
        }
        answer
    }

    /// Repeats a request until it has the expected result. The error describes the last attempt.
    async fn repeat(
        &mut self,
        node: NodeId,
        request: &Request,
        is_expected: impl Fn(&Value) -> bool,
    ) -> Result<Value, String> {
        let mut last = String::new();
        for _ in 0..ATTEMPTS {
            last = match self.ask(node, request).await.ok_or("timed out")? {
                Answer::Ok(result) if is_expected(&result) => return Ok(result),
                Answer::Ok(result) => format!("returned {}", excerpt(&result.to_string())),
                Answer::Fail(reason) | Answer::Unknown(reason) => format!("did not succeed ({})", excerpt(&reason)),
            };
            tokio::time::sleep(RETRY_DELAY).await;
        }
        Err(last)
    }
}
