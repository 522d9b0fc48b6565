//! Opens the sessions of a subject, and sends the reads with which Hearsay tests whether its nodes serve and agree.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_engine::{ReplyError, is_unsupported};
use hearsay_faults::ActionError;
use hearsay_plan::Plan;
use hearsay_plan::subject::Ready;
use hearsay_workloads::WorkloadSpec;
use serde_json::Value;

use crate::client::{Probes, START_WITHIN};
use crate::clients::{Clients, Session};
use crate::places::Places;
use crate::replies::corruption;
use crate::request::{Answer, PROBED_KEY, Request};

/// The timeout of a readiness check.
pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// The source of the sessions of a run.
pub(crate) struct Prober {
    pub(crate) places: Arc<Places>,
    pub(crate) workload: WorkloadSpec,
    pub(crate) probes: Probes,
    clients: Clients,
    /// The nodes that a test read may have reached.
    probed: Mutex<BTreeSet<NodeId>>,
}

impl Prober {
    pub(crate) fn new(plan: &Plan, places: Arc<Places>, clients: Clients) -> Prober {
        Prober { places, workload: plan.workload.clone(), probes: Probes::new(plan), clients, probed: Mutex::default() }
    }

    pub(crate) fn probed_nodes(&self) -> BTreeSet<NodeId> {
        self.probed.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn note_probed(&self, node: NodeId) {
        self.probed.lock().unwrap_or_else(PoisonError::into_inner).insert(node);
    }

    /// Opens a session.
    pub(crate) fn session(&self) -> Box<dyn Session> {
        (self.clients)()
    }

    /// Opens a session for requests that are not part of the workload.
    pub(crate) fn probe_session(&self) -> Box<dyn Session> {
        self.probes.watch(self.session())
    }

    /// Returns whether a node's role serves clients, and the workload has reads.
    pub(crate) fn can_read(&self, node: NodeId) -> bool {
        self.places.subject.serves_clients(node) && self.workload.has_reads()
    }

    /// Checks that a node responds to a client's read. The error describes the failure.
    pub(crate) async fn reads(&self, node: NodeId) -> Result<(), ActionError> {
        let startup_time = self.places.subject.client.program().map_or(Duration::ZERO, |_| START_WITHIN);
        let mut session = self.probe_session();
        let read = Request::probe(&self.workload, PROBED_KEY, None);
        // A test read follows the node's `ready` checks. Without them, only the answer shows that the node listens.
        if self.places.subject.for_node(node).ready != Ready::default() {
            self.note_probed(node);
        }
        let answer = within(startup_time + ANSWER_WITHIN, session.ask(node, &read)).await;
        if matches!(answer, Ok(Answer::Ok(_))) {
            self.note_probed(node);
        }
        match answer.unwrap_or_else(|error| Answer::Unknown(error.0)) {
            Answer::Ok(_) => Ok(()),
            // The node serves reads, and the session has kept the reply as evidence.
            answer if corruption(&answer).is_some() => Ok(()),
            Answer::Fail(reason) if is_unsupported(&reason) => Err(ActionError(ReplyError::Unsupported.encode(reason))),
            Answer::Fail(reason) | Answer::Unknown(reason) => {
                Err(ActionError(format!("a test read did not succeed: {reason}")))
            }
        }
    }

    /// Reads `keys` through a node. Returns `None` if any read fails.
    pub(crate) async fn held(&self, node: NodeId, keys: &BTreeSet<String>) -> Option<Vec<Value>> {
        let mut session = self.probe_session();
        let mut values = Vec::new();
        for key in keys {
            let read = Request { level: self.workload.load().read_level, ..Request::probe(&self.workload, key, None) };
            let Ok(Answer::Ok(value)) = within(START_WITHIN + ANSWER_WITHIN, session.ask(node, &read)).await else {
                return None;
            };
            values.push(value);
        }
        Some(values)
    }
}

pub(crate) async fn within<T>(time: Duration, answer: impl Future<Output = T>) -> Result<T, ActionError> {
    tokio::time::timeout(time, answer)
        .await
        .map_err(|_| ActionError(format!("no response within {} s", time.as_secs())))
}
