//! A client of a subject as the sandbox drives it: when it asks, and what is written down of it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hearsay_checkers::record::{Datum, Process, Record};
use hearsay_checkers::{EventType, ProcessId};
use hearsay_core::NodeId;
use hearsay_engine::client::{Due, Next, Schedule};
use hearsay_plan::PlannedOperation;
use hearsay_sandbox::recorder::Line;
use hearsay_workloads::WorkloadSpec;

use crate::clients::Session;
use crate::request::datum;
use crate::{Answer, Request};

/// A sequential client.
pub struct SubjectClient {
    schedule: Schedule,
    workload: Arc<WorkloadSpec>,
    session: Box<dyn Session>,
    open: Option<Record>,
    /// Where and how it gives back the lock that it holds: by its next operation, whatever was planned.
    release: Option<(NodeId, Request)>,
    /// The process of its watches. A write of unknown outcome ends no watch, and what is seen before and after it has to fit together.
    watcher: Option<ProcessId>,
}

impl SubjectClient {
    /// One with these connections.
    pub(crate) fn new(
        slot: (u64, u64),
        overdue_skip_ms: u64,
        operations: VecDeque<PlannedOperation>,
        workload: Arc<WorkloadSpec>,
        session: Box<dyn Session>,
    ) -> SubjectClient {
        SubjectClient {
            schedule: Schedule::new(slot, overdue_skip_ms, operations),
            workload,
            session,
            open: None,
            release: None,
            watcher: None,
        }
    }

    /// Whose operation this is.
    fn process(&mut self, f: &str) -> ProcessId {
        let next = self.schedule.process();
        if f != "final-watch" {
            return next;
        }
        *self.watcher.get_or_insert_with(|| {
            self.schedule.retire_process();
            next
        })
    }

    /// Ends the open operation.
    fn complete(&mut self, answer: Answer) -> Record {
        let mut record = self.open.take().expect("only an open operation completes");
        let why = |reason: String| Some(Box::new(Datum::text(&reason)));
        match answer {
            // Whoever wants to release a lock holds it no more, whether the system has heard of it or not.
            Answer::Unknown(reason) | Answer::Fail(reason) if record.f.as_ref() == "release" => {
                (record.kind, record.error) = (EventType::Info, why(reason));
                self.schedule.retire_process();
            }
            Answer::Ok(value) => {
                record.kind = EventType::Ok;
                // What was written stands in the invocation; a system may answer anything to it.
                let returns_it = matches!(record.f.as_ref(), "txn" | "echo" | "send" | "poll" | "read");
                if record.value.is_nil() || returns_it {
                    record.value = datum(&value);
                }
            }
            Answer::Fail(reason) => (record.kind, record.error) = (EventType::Fail, why(reason)),
            Answer::Unknown(reason) => {
                self.watcher.take_if(|_| record.f.as_ref() == "final-watch");
                (record.kind, record.error) = (EventType::Info, why(reason));
                self.schedule.retire_process();
            }
        }
        record
    }
}

impl hearsay_sandbox::Client for SubjectClient {
    type Call = (NodeId, Request);

    fn next(&mut self, now: u64) -> Next<(Line, Self::Call)> {
        assert!(self.open.is_none(), "a client starts no second operation while one is open");
        let operation = match self.schedule.next(now) {
            Due::At(until) => return Next::Wait { until },
            Due::Never => return Next::Done,
            Due::Now(operation) => operation,
        };
        let planned = (operation.node, Request::of(operation.action, &self.workload));
        let (node, request) = self.release.take().unwrap_or(planned);
        let process = Process::Client(self.process(request.f).0);
        // Who holds a lock is the process.
        let value = if request.data == "lock" { Datum::Nil } else { datum(&request.value) };
        let mut invocation = Record::new(EventType::Invoke, process, request.f, value);
        invocation.key = Some(request.key.as_str()).filter(|key| !key.is_empty()).map(Datum::text);
        invocation.node = Some(node.to_string().into());
        self.open = Some(invocation.clone());
        Next::Start((invocation.into(), (node, request)))
    }

    fn withdraw(&mut self) {
        assert!(self.open.take().is_some(), "only an open operation can be withdrawn");
    }

    async fn call(&mut self, (node, request): Self::Call, timeout: Duration) -> Line {
        let answer = match tokio::time::timeout(timeout, self.session.ask(node, &request)).await {
            Ok(answer) => answer,
            Err(_) => {
                self.session.forget(node);
                Answer::Unknown(format!("no response within {} ms", timeout.as_millis()))
            }
        };
        if request.f == "acquire" && matches!(answer, Answer::Ok(_)) {
            self.release = Some((node, Request { f: "release", ..request }));
        }
        self.complete(answer).into()
    }

    fn skipped(&self) -> u64 {
        self.schedule.skipped()
    }

    fn remaining(&self) -> usize {
        self.schedule.remaining()
    }
}
