//! The client of a third-party system. It schedules operations, sends them through a [`Session`]
//! and converts the results to history records.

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
    /// The request that releases the lock this client holds. It replaces the next planned
    /// operation.
    release: Option<(NodeId, Request)>,
    /// The process number of this client's watches. It stays the same after an indeterminate write,
    /// so that the checker compares the events seen before and after that write.
    watcher: Option<ProcessId>,
}

impl SubjectClient {
    /// Creates a client that sends its requests through `session`.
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

    /// Returns the process number for a request.
    fn process(&mut self, request: &Request) -> ProcessId {
        let next = self.schedule.process();
        if request.f != "final-watch" || request.is_custom() {
            return next;
        }
        *self.watcher.get_or_insert_with(|| {
            self.schedule.retire_process();
            next
        })
    }

    /// Completes the open operation and returns its record.
    fn complete(&mut self, request: &Request, answer: Answer) -> Record {
        let mut record = self.open.take().expect("only an open operation completes");
        let error = |reason: String| Some(Box::new(Datum::text(&reason)));
        match answer {
            // A client that tries to release a lock no longer holds it, even if the system did not
            // get the request.
            Answer::Unknown(reason) | Answer::Fail(reason) if request.data == "lock" && request.f == "release" => {
                (record.kind, record.error) = (EventType::Info, error(reason));
                self.schedule.retire_process();
            }
            Answer::Ok(value) => {
                record.kind = EventType::Ok;
                // A write keeps the value from its invocation, because systems return arbitrary
                // responses to writes.
                let returns_value = matches!(record.f.as_ref(), "txn" | "echo" | "send" | "poll" | "read");
                if record.value.is_nil() || returns_value || request.is_custom() {
                    record.value = datum(&value);
                }
            }
            Answer::Fail(reason) => (record.kind, record.error) = (EventType::Fail, error(reason)),
            // A read-only operation without a result had no effect, and need not be linearized.
            Answer::Unknown(reason) if request.is_custom() && request.is_read() => {
                (record.kind, record.error) = (EventType::Fail, error(reason));
            }
            Answer::Unknown(reason) => {
                self.watcher.take_if(|_| record.f.as_ref() == "final-watch");
                (record.kind, record.error) = (EventType::Info, error(reason));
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
        let process = Process::Client(self.process(&request).0);
        // The process number identifies the holder of a lock, so the token is not recorded.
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
        if request.data == "lock" && request.f == "acquire" && matches!(answer, Answer::Ok(_)) {
            self.release = Some((node, Request { f: "release", ..request.clone() }));
        }
        self.complete(&request, answer).into()
    }

    fn skipped(&self) -> u64 {
        self.schedule.skipped()
    }

    fn remaining(&self) -> usize {
        self.schedule.remaining()
    }
}
