//! Finds out whether a client program supports every shape of list transaction.
//!
//! A program that was written for single-append transactions may refuse others, exit, or return fewer
//! steps. The probe ignores the values that are read, because a wrong value may be a bug of the system,
//! which the run must find.

use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_workloads::WorkloadSpec;
use serde_json::{Value, json};

use crate::Answer;
use crate::clients::Session;
use crate::replies::corruption;
use crate::request::Request;

/// A shape is unsupported after this many refusals, because a correct system may abort a transaction.
const ATTEMPTS: u64 = 5;
/// The time that a program gets to start, in addition to `client_timeout`.
const START_WITHIN: Duration = Duration::from_secs(2);

/// The steps of a transaction, each with its function and the suffix of its key.
type Shape = &'static [(&'static str, char)];

const SINGLE_APPEND: Shape = &[("r", 'b'), ("append", 'a')];
const GENERAL: [Shape; 3] = [
    &[("r", 'a'), ("append", 'a'), ("r", 'a'), ("append", 'b')],
    &[("append", 'a'), ("append", 'a')],
    &[("r", 'a'), ("r", 'b'), ("r", 'c'), ("r", 'd')],
];

/// Returns whether the client executes a single append but refuses a more general transaction.
pub(super) async fn needs_single_appends(session: &mut dyn Session, nodes: &[NodeId], workload: &WorkloadSpec) -> bool {
    let mut probe = Probe { session, workload, last_value: 0 };
    for &node in nodes {
        // A node that refuses all writes, such as a standby, reveals nothing about the client.
        if !probe.accepts(node, SINGLE_APPEND).await {
            continue;
        }
        for shape in GENERAL {
            if !probe.accepts(node, shape).await {
                return probe.accepts(node, SINGLE_APPEND).await && !probe.accepts(node, shape).await;
            }
        }
        break;
    }
    false
}

struct Probe<'a> {
    session: &'a mut dyn Session,
    workload: &'a WorkloadSpec,
    last_value: u64,
}

impl Probe<'_> {
    async fn accepts(&mut self, node: NodeId, shape: Shape) -> bool {
        let timeout = START_WITHIN + Duration::from_millis(self.workload.client_timeout_ms());
        for _ in 0..ATTEMPTS {
            let steps: Vec<Value> = shape.iter().map(|&(f, suffix)| self.step(f, suffix)).collect();
            let request = Request { value: steps.clone().into(), ..Request::probe(self.workload, "", None) };
            match tokio::time::timeout(timeout, self.session.ask(node, &request)).await {
                Ok(Answer::Ok(Value::Array(result))) if outline(&result).eq(outline(&steps)) => return true,
                Ok(answer) if corruption(&answer).is_some() => return true,
                Ok(_) => {}
                Err(_) => {
                    self.session.forget(node);
                    break;
                }
            }
        }
        false
    }

    /// The values are above those of any plan, in case the system requires unique elements.
    fn step(&mut self, f: &str, suffix: char) -> Value {
        self.last_value += 1;
        json!([f, format!("hearsay-shape-{suffix}"), (f != "r").then_some(1_000_000_000 + self.last_value)])
    }
}

/// Returns the function and the key of each step.
fn outline(steps: &[Value]) -> impl Iterator<Item = (&Value, &Value)> {
    steps.iter().map(|step| (&step[0], &step[1]))
}
