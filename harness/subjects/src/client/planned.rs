//! The client of a third-party system. It schedules operations, sends them through a [`Session`]
//! and converts the results to history records.

use std::sync::Arc;
use std::time::Duration;

use hearsay_checkers::record::{Datum, Process, Record};
use hearsay_checkers::{EventType, ProcessId, ReportedVersions};
use hearsay_core::NodeId;
use hearsay_engine::ReplyError;
use hearsay_engine::client::{Due, Next, Schedule};
use hearsay_plan::PlannedOperation;
use hearsay_sandbox::recorder::Line;
use hearsay_workloads::{Action, Level, Setting, WorkloadSpec, single_append_steps};
use serde_json::Value;
use tokio::time::Instant;

use super::results::{record_corruption, record_registers};
use crate::Answer;
use crate::clients::Session;
use crate::replies::corruption;
use crate::request::{PROBED_KEY, Request, datum};

/// The time that a client program gets for its start.
pub(super) const STARTUP_TIME: Duration = Duration::from_secs(5);
/// The number of broken connections to one node that the pool of a client may have.
const TEST_READS_MAX: usize = 256;

/// The times that a client gets in addition to `client_timeout`.
#[derive(Clone, Copy)]
pub(super) struct ExtraTime {
    /// For a drain.
    pub(super) drain: Duration,
    /// For the first operation.
    pub(super) startup: Duration,
    /// For a late response, which keeps the session alive. The operation is still indeterminate.
    pub(super) late_response: Duration,
}

/// The ways in which the operations of a client differ from those of the workload.
#[derive(Clone, Copy)]
pub(super) struct Adjustments {
    /// Whether a transaction may have only one append and distinct keys.
    pub(super) single_appends: bool,
    /// Whether reads replace the deletes.
    pub(super) no_deletes: bool,
    /// Whether a read returns a list of siblings.
    pub(super) reads_siblings: bool,
    /// Whether reads use the level `one`.
    pub(super) reads_one_replica: bool,
}

/// A sequential client.
pub struct PlannedClient {
    schedule: Schedule,
    workload: Arc<WorkloadSpec>,
    session: Box<dyn Session>,
    open: Option<Record>,
    /// The request that releases the lock this client holds. It replaces a planned operation.
    release: Option<(NodeId, Request)>,
    /// The time before which the client does not release its lock, in nanoseconds.
    holds_until: Option<u64>,
    /// The key and the elements of the set that the previous operation read.
    last_read: Option<(String, Vec<Value>)>,
    extra_time: ExtraTime,
    adjustments: Adjustments,
    /// The process number of this client's watches. It stays the same after an indeterminate write,
    /// so that the checker compares the events seen before and after that write.
    watcher: Option<ProcessId>,
}

impl PlannedClient {
    /// Creates a client that sends its requests through `session`.
    pub(super) fn new(
        schedule: Schedule,
        workload: Arc<WorkloadSpec>,
        session: Box<dyn Session>,
        extra_time: ExtraTime,
        adjustments: Adjustments,
    ) -> PlannedClient {
        PlannedClient {
            schedule,
            workload,
            session,
            open: None,
            release: None,
            holds_until: None,
            last_read: None,
            extra_time,
            adjustments,
            watcher: None,
        }
    }

    /// Returns whether the client must keep its lock. The first call after an acquire starts the hold.
    fn must_hold(&mut self, now: u64) -> bool {
        if self.release.is_none() || self.schedule.step().is_some() {
            self.holds_until = None;
            return false;
        }
        let hold_ms = self.workload.load().settings.get(Setting::Hold).unwrap_or(0);
        now < *self.holds_until.get_or_insert(now + hold_ms * 1_000_000)
    }

    /// Converts an operation to a request. A removal takes one of the elements that the client has just
    /// read, and is another read if there is none.
    fn request(&mut self, mut operation: PlannedOperation) -> Request {
        if self.adjustments.single_appends {
            let steps = single_append_steps(self.workload.steps(&operation.action));
            if let Action::Call(call) = &mut operation.action {
                call.value = steps.into();
            }
        }
        match (operation.action, self.last_read.take()) {
            (Action::Remove { key }, Some((read_key, mut elements))) if key == read_key && !elements.is_empty() => {
                let value = elements.swap_remove((operation.at_ms % elements.len() as u64) as usize);
                Request::new("remove", "set", key, value, self.workload.write_level())
            }
            (Action::Delete { key }, _) if self.adjustments.no_deletes => {
                Request::of(Action::Read { key }, &self.workload)
            }
            (action, _) => Request::of(action, &self.workload),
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

    /// Sends test reads until the client has discarded its broken connections. Returns the first error, which the
    /// history needs because it may end the session.
    async fn renew_connections(&mut self, node: NodeId, timeout: Duration) -> Option<String> {
        let read = Request { level: Level::One, ..Request::probe(&self.workload, PROBED_KEY, None) };
        let mut first_error = None;
        let began = Instant::now();
        for _ in (0..TEST_READS_MAX).take_while(|_| began.elapsed() < timeout) {
            match tokio::time::timeout(timeout, self.session.ask(node, &read)).await {
                Ok(Answer::Ok(_)) => break,
                Ok(Answer::Unknown(reason)) if ReplyError::ClientEnded.decode(&reason).is_some() => {
                    return Some(reason);
                }
                Ok(Answer::Fail(reason) | Answer::Unknown(reason)) => _ = first_error.get_or_insert(reason),
                Err(_) => {
                    self.session.forget(node);
                    return Some(
                        ReplyError::NoResponse.encode(format!("no response within {} ms", timeout.as_millis())),
                    );
                }
            }
        }
        first_error
    }

    /// Completes the open operation and returns its record.
    fn complete(&mut self, request: &Request, answer: Answer) -> Record {
        let mut record = self.open.take().expect("only an open operation completes");
        if let Some(error) = corruption(&answer) {
            record_corruption(&mut record, request, &self.workload, &error);
            if record.kind == EventType::Info {
                self.schedule.retire_process();
            }
            return record;
        }

        let error = |reason: String| Some(Box::new(Datum::text(&reason)));
        match answer {
            // A client that tries to release a lock no longer holds it, even if the system did not
            // get the request.
            Answer::Unknown(reason) | Answer::Fail(reason) if request.data == "lock" && request.f == "release" => {
                record.kind = EventType::Info;
                record.error = error(reason);
                self.schedule.retire_process();
            }
            Answer::Ok(value) => {
                record.kind = EventType::Ok;
                if let Some(version) = self.session.version()
                    && let WorkloadSpec::Register(_) = &*self.workload
                {
                    ReportedVersions::attach(version, &mut record);
                }
                // A write keeps the value from its invocation, because systems return arbitrary
                // responses to writes.
                let returns_value = matches!(record.f.as_ref(), "txn" | "echo" | "send" | "poll" | "read");
                let has_siblings = self.adjustments.reads_siblings && request.f == "read";
                if has_siblings || (request.f == "scan" && !request.is_custom()) {
                    record_registers(&mut record, &value);
                } else if record.value.is_nil() || returns_value || request.is_custom() {
                    record.value = datum(&value);
                }
            }
            Answer::Fail(reason) => {
                record.kind = EventType::Fail;
                record.error = error(reason);
            }
            // A read-only operation without a result had no effect, and need not be linearized.
            Answer::Unknown(reason) if request.is_custom() && request.is_read() => {
                record.kind = EventType::Fail;
                record.error = error(reason);
            }
            Answer::Unknown(reason) => {
                self.watcher.take_if(|_| record.f.as_ref() == "final-watch");
                record.kind = EventType::Info;
                record.error = error(reason);
                self.schedule.retire_process();
            }
        }
        record
    }
}

impl hearsay_sandbox::Client for PlannedClient {
    type Call = (NodeId, Request);

    fn next(&mut self, now: u64) -> Next<(Line, Self::Call)> {
        assert!(self.open.is_none(), "a client starts no second operation while one is open");
        let must_hold = self.must_hold(now);
        let operation = loop {
            match self.schedule.next(now) {
                Due::At(until) => return Next::Wait { until },
                Due::Never => return Next::Done,
                Due::Now(_) if must_hold => {}
                Due::Now(operation) => break operation,
            }
        };

        let planned = (operation.node, self.request(operation));
        let (node, request) = self.release.take().unwrap_or(planned);
        let request = match self.schedule.step().and_then(|step| step.level.as_deref()) {
            Some(level) => request.at_step_level(level),
            None if self.adjustments.reads_one_replica => request.at_step_level("one"),
            None => request,
        };
        let process = Process::Client(self.process(&request).0);
        let value = match (request.data, request.f) {
            // The process number identifies the holder of a lock, so its value is not recorded.
            ("lock", _) => Datum::Nil,
            ("set", "remove") => Datum::List(vec![datum(&request.value)]),
            _ => datum(&request.value),
        };

        let mut invocation = Record::new(EventType::Invoke, process, request.f, value);
        invocation.key = Some(request.key.as_str()).filter(|key| !key.is_empty()).map(Datum::text);
        invocation.node = Some(node.to_string().into());
        self.open = Some(invocation.clone());
        Next::Start((invocation.into(), (node, request)))
    }

    fn withdraw(&mut self) {
        assert!(self.open.take().is_some(), "only an open operation can be withdrawn");
    }

    async fn call(&mut self, call: Self::Call, timeout: Duration) -> Line {
        let (node, request) = call;
        let timeout = timeout + std::mem::take(&mut self.extra_time.startup);
        // A lock belongs to the connection that has acquired it.
        let renews = self.schedule.step().is_some_and(|step| step.renews_connection) && request.f != "release";
        if renews
            && self.workload.has_reads()
            && let Some(error) = self.renew_connections(node, timeout).await
        {
            self.last_read = (request.f == "remove").then(|| (request.key.clone(), vec![request.value.clone()]));
            if [ReplyError::NoResponse, ReplyError::ClientEnded].iter().any(|kind| kind.decode(&error).is_some()) {
                self.extra_time.startup = STARTUP_TIME;
            }
            return self.complete(&request, Answer::Fail(ReplyError::BrokenConnection.encode(error))).into();
        }
        let timeout = if request.f == "drain" { timeout + self.extra_time.drain } else { timeout };
        let sent = Instant::now();
        let limit = timeout + self.extra_time.late_response;
        let answer = match tokio::time::timeout(limit, self.session.ask(node, &request)).await {
            // An `Unknown` keeps its reason, which may report a corrupt reply or the end of the program.
            Ok(Answer::Ok(_) | Answer::Fail(_)) if limit > timeout && sent.elapsed() > timeout => {
                Answer::Unknown(format!("the response took more than {} ms", timeout.as_millis()))
            }
            Ok(Answer::Ok(id)) if request.data == "ids" && is_rounded(&id) => {
                Answer::Unknown("the ID has a number of more than 64 bits; return it as a string".to_owned())
            }
            Ok(answer) => answer,
            Err(_) => {
                self.session.forget(node);
                Answer::Unknown(ReplyError::NoResponse.encode(format!("no response within {} ms", limit.as_millis())))
            }
        };
        if request.data == "lock" && request.f == "acquire" && matches!(answer, Answer::Ok(_)) {
            self.release = Some((node, Request { f: "release", ..request.clone() }));
        }
        if let ("set", "read", Answer::Ok(Value::Array(elements))) = (request.data, request.f, &answer)
            && (self.workload.load().mix.delete > 0 || self.schedule.step().is_some())
        {
            self.last_read = Some((request.key.clone(), elements.clone()));
        }
        self.complete(&request, answer).into()
    }

    fn schedule(&mut self) -> Option<&mut Schedule> {
        Some(&mut self.schedule)
    }

    fn skipped(&self) -> u64 {
        self.schedule.skipped()
    }

    fn remaining(&self) -> usize {
        self.schedule.remaining()
    }
}

/// Returns whether parsing may have rounded an integer, which would make distinct IDs look equal.
fn is_rounded(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(is_rounded),
        Value::Object(entries) => entries.values().any(is_rounded),
        _ => value.is_f64() && value.as_f64().is_some_and(|number| number.abs() >= i64::MAX as f64),
    }
}
