//! Examines the replies to probes, which are the requests that Hearsay sends outside the workload.
//!
//! The history normally omits probes. A corrupt reply is evidence, so the first one is added to it.

use std::sync::{Arc, OnceLock};

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_checkers::EventType;
use hearsay_checkers::record::{Datum, Process, Record};
use hearsay_core::NodeId;
use hearsay_plan::Plan;
use hearsay_sandbox::recorder::Line;

use super::padding::padded;
use super::results::ResultRules;
use crate::Answer;
use crate::clients::Session;
use crate::replies::corruption;
use crate::request::{Request, datum};

/// The process of a recorded probe. No client reaches this number.
const PROCESS: Process = Process::Client(1_000_000_000);

/// The state that all probes of a run share.
#[derive(Clone)]
pub(crate) struct Probes {
    rules: ResultRules,
    value_bytes: u64,
    /// The completion of the first probe that got a corrupt reply.
    corrupt: Arc<OnceLock<Record>>,
}

impl Probes {
    pub(crate) fn new(plan: &Plan) -> Probes {
        Probes { rules: ResultRules::of(plan), value_bytes: plan.workload.load().value_bytes, corrupt: Arc::default() }
    }

    /// Returns a session that sends probes through `session`.
    pub(crate) fn watch(&self, session: Box<dyn Session>) -> Box<dyn Session> {
        Box::new(Watched { session: padded(session, self.value_bytes), probes: self.clone() })
    }

    /// Returns the invocation and the completion of the first probe that got a corrupt reply.
    pub(crate) fn events(&self) -> Vec<Line> {
        let Some(completion) = self.corrupt.get() else { return Vec::new() };
        let invocation = Record { kind: EventType::Invoke, error: None, ..completion.clone() };
        vec![invocation.into(), completion.clone().into()]
    }

    fn examine(&self, node: NodeId, request: &Request, answer: &Answer) {
        let Some(error) = corruption(self.rules.reject(request, answer).as_ref().unwrap_or(answer)) else { return };

        let mut record = Record::new(EventType::Info, PROCESS, request.f, datum(&request.value));
        record.key = Some(request.key.as_str()).filter(|key| !key.is_empty()).map(Datum::text);
        record.node = Some(node.to_string().into());
        record.error = Some(Box::new(Datum::text(&format!("{error} (a probe, recorded at the end of the run)"))));
        let _ = self.corrupt.set(record);
    }
}

struct Watched {
    session: Box<dyn Session>,
    probes: Probes,
}

impl Session for Watched {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        let probes = &self.probes;
        self.session.ask(node, request).inspect(move |answer| probes.examine(node, request, answer)).boxed()
    }

    fn forget(&mut self, node: NodeId) {
        self.session.forget(node);
    }
}
