//! Finds out whether a client program supports deletes, and every shape of list transaction.
//!
//! Invariant: **only the answer `unsupported` turns an operation off**. After an error, a timeout or a wrong effect,
//! the workload still sends the operation, and the history shows the defect.

use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_engine::is_unsupported;
use hearsay_workloads::{Action, WorkloadSpec};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::START_WITHIN;
use crate::Answer;
use crate::clients::Session;
use crate::replies::excerpt;
use crate::request::Request;

/// The number of times that a cluster which accepts writes may fail a request without an answer about its support.
const ROUNDS: u32 = 3;
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// The values of the probes are above those of any plan, in case the system requires unique values.
const VALUE_MIN: u64 = 1_000_000_000;
const DELETED_KEY: &str = "hearsay-delete";

/// The steps of a transaction, each with its function and the suffix of its key.
type Shape = &'static [(&'static str, char)];

const SINGLE_APPEND: Shape = &[("r", 'b'), ("append", 'a')];
const GENERAL: [Shape; 3] = [
    &[("r", 'a'), ("append", 'a'), ("r", 'a'), ("append", 'b')],
    &[("append", 'a'), ("append", 'a')],
    &[("r", 'a'), ("r", 'b'), ("r", 'c'), ("r", 'd')],
];

/// A kind of request that a probe sends.
#[derive(Clone, Copy)]
enum Operation {
    Write,
    Delete,
    Transaction(Shape),
}

/// Sends the optional operations of a workload to some nodes.
pub(super) struct SupportProbe<'a> {
    session: Box<dyn Session>,
    nodes: &'a [NodeId],
    workload: &'a WorkloadSpec,
    /// The time at which the probe stops waiting for the cluster to accept writes.
    deadline: Instant,
    last_value: u64,
}

impl<'a> SupportProbe<'a> {
    pub(super) fn new(
        session: Box<dyn Session>,
        nodes: &'a [NodeId],
        workload: &'a WorkloadSpec,
        writable_within: Duration,
    ) -> SupportProbe<'a> {
        SupportProbe { session, nodes, workload, deadline: Instant::now() + writable_within, last_value: VALUE_MIN }
    }

    /// Returns the client's answer if it does not support deletes.
    pub(super) async fn refusal_of_deletes(mut self) -> Option<String> {
        self.refusal(Operation::Delete, Operation::Write).await
    }

    /// Returns whether the client does not support some transaction that is more general than a single append.
    pub(super) async fn needs_single_appends(mut self) -> bool {
        for shape in GENERAL {
            if self.refusal(Operation::Transaction(shape), Operation::Transaction(SINGLE_APPEND)).await.is_some() {
                return true;
            }
        }
        false
    }

    /// Returns the answer `unsupported` to an operation that no node executes. `write` is an operation that every
    /// client has. It shows whether the cluster accepts writes, which can begin long after it serves reads.
    async fn refusal(&mut self, optional: Operation, write: Operation) -> Option<String> {
        let mut rounds = 0;
        while rounds < ROUNDS {
            let mut refusal = None;
            let mut is_writable = false;
            for &node in self.nodes {
                is_writable |= matches!(self.ask(node, write).await, Some(Answer::Ok(_)));
                match self.ask(node, optional).await {
                    Some(Answer::Ok(_)) => return None,
                    // Another node may still execute it, as the primary of a standby does.
                    Some(Answer::Fail(reason)) if is_unsupported(&reason) => refusal = Some(excerpt(&reason)),
                    _ => {}
                }
            }
            if refusal.is_some() && is_writable {
                return refusal;
            }
            if !is_writable && Instant::now() >= self.deadline {
                break;
            }
            rounds += u32::from(is_writable);
            tokio::time::sleep(RETRY_DELAY).await;
        }
        None
    }

    /// Sends a request. Returns `None` if it times out.
    async fn ask(&mut self, node: NodeId, operation: Operation) -> Option<Answer> {
        let request = self.request(operation);
        let timeout = START_WITHIN + Duration::from_millis(self.workload.client_timeout_ms());
        let answer = tokio::time::timeout(timeout, self.session.ask(node, &request)).await.ok();
        if answer.is_none() {
            self.session.forget(node);
        }
        answer
    }

    fn request(&mut self, operation: Operation) -> Request {
        let key = DELETED_KEY.to_owned();
        match operation {
            Operation::Write => Request::of(Action::Write { key, value: self.next_value() }, self.workload),
            Operation::Delete => Request::of(Action::Delete { key }, self.workload),
            Operation::Transaction(shape) => {
                let value = shape.iter().map(|&(f, suffix)| self.step(f, suffix)).collect();
                Request { value, ..Request::probe(self.workload, "", None) }
            }
        }
    }

    fn step(&mut self, f: &str, suffix: char) -> Value {
        json!([f, format!("hearsay-shape-{suffix}"), (f != "r").then(|| self.next_value())])
    }

    fn next_value(&mut self) -> u64 {
        self.last_value += 1;
        self.last_value
    }
}
