//! Creates the clients of a run, and holds the state that they share.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_engine::client::{ClientSettings, Next, Schedule};
use hearsay_engine::load::Load;
use hearsay_engine::recovery_limit;
use hearsay_plan::subject::{Client, Deletes, TransactionShapes};
use hearsay_plan::{Plan, PlannedOperation};
use hearsay_sandbox::recorder::Line;
use hearsay_workloads::{Action, DataType, WorkloadSpec};

use super::log::{FinalPoller, LogSession, Logs};
use super::padding::padded;
use super::planned::{Adjustments, ExtraTime, PlannedClient, STARTUP_TIME};
use super::results::ResultRules;
use super::support::SupportProbe;
use crate::clients::Session;
use crate::request::Request;

/// The time after a timeout for which a process that may hold session tokens is not killed.
const LATE_RESPONSE_TIME: Duration = Duration::from_secs(5);
/// The time that a drain gets for each element that the queue may hold.
const DRAIN_TIME_PER_ELEMENT: Duration = Duration::from_millis(250);
/// The maximum time that a drain gets for all of its elements.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(600);

/// Creates the clients and the final readers of one run.
pub(crate) struct ClientFactory {
    workload: Arc<WorkloadSpec>,
    /// The number of slots that precede those of the final readers.
    sessions: AtomicU64,
    /// The slots of the clients of the steps, which send exactly the operations of their steps.
    step_slots: Range<u64>,
    /// The level of the workload's reads. Only the readers of witnesses have another level, which is `one`.
    read_level: hearsay_core::Level,
    logs: Logs,
    rules: ResultRules,
    extra_time: ExtraTime,
    /// Whether the client is a program that does not declare the transactions that it supports.
    needs_shape_probe: bool,
    uses_single_appends: AtomicBool,
    /// Whether the plan has optional deletes, and the client is a program that does not declare them.
    needs_delete_probe: bool,
    /// The time that the cluster gets to accept the write of a probe.
    writable_within: Duration,
    /// The reason why reads replace the planned deletes.
    delete_obstacle: OnceLock<String>,
    /// The client programs that were started before the workload and have no client yet.
    started_programs: Mutex<Vec<Box<dyn Session>>>,
}

impl ClientFactory {
    pub(crate) fn new(plan: &Plan) -> ClientFactory {
        let has_steps = |operation: &PlannedOperation| plan.workload.steps(&operation.action).len() > 1;
        let has_shapes =
            plan.workload.data_type() == Some(DataType::ListAppend) && plan.operations.iter().any(has_steps);
        let program = plan.subject.as_ref().filter(|subject| has_shapes && subject.client.is_user_defined());
        let declared = program.and_then(|subject| subject.transactions);
        let client = plan.subject.as_ref().map(|subject| &subject.client);
        let has_process_per_client = matches!(client, Some(Client::Program { shared: false, .. }));
        let process_holds_session = has_process_per_client
            && plan.subject.as_ref().is_some_and(|subject| subject.session_scope().is_none())
            && plan.expect.keys().any(|model| hearsay_checkers::depends_on_sessions(model));
        let load = plan.workload.load();
        let has_optional_deletes = load.mix.delete > 0 && load.settings.has_optional_deletes() && plan.runs_workload();
        let deletes = plan.subject.as_ref().and_then(|subject| subject.deletes());
        let is_program = matches!(client, Some(Client::Program { .. }));
        let declared_obstacle = (has_optional_deletes && deletes == Some(Deletes::Unsupported))
            .then(|| "the subject has `deletes: unsupported`".to_owned());

        ClientFactory {
            workload: Arc::new(plan.workload.clone()),
            sessions: AtomicU64::new(plan.sessions()),
            step_slots: plan.workload_sessions()..plan.sessions(),
            read_level: Load::from_plan(plan).final_settings().read_level,
            logs: Logs::default(),
            rules: ResultRules::of(plan),
            extra_time: ExtraTime {
                drain: drain_time(plan),
                startup: if has_process_per_client { STARTUP_TIME } else { Duration::ZERO },
                late_response: if process_holds_session { LATE_RESPONSE_TIME } else { Duration::ZERO },
            },
            needs_shape_probe: program.is_some() && declared.is_none(),
            uses_single_appends: AtomicBool::new(declared == Some(TransactionShapes::SingleAppend)),
            needs_delete_probe: has_optional_deletes && is_program && deletes.is_none(),
            writable_within: recovery_limit(plan, Duration::ZERO),
            delete_obstacle: declared_obstacle.map(OnceLock::from).unwrap_or_default(),
            started_programs: Mutex::default(),
        }
    }

    /// Falls back to single-append transactions, or replaces the planned deletes with reads, if the client program
    /// answers `unsupported`.
    pub(crate) async fn probe_support(&self, open: impl Fn() -> Box<dyn Session>, nodes: &[NodeId]) {
        let probe = || SupportProbe::new(open(), nodes, &self.workload, self.writable_within);
        if self.needs_shape_probe {
            self.uses_single_appends.store(probe().needs_single_appends().await, Ordering::Relaxed);
        }
        if self.needs_delete_probe
            && let Some(answer) = probe().refusal_of_deletes().await
        {
            self.delete_obstacle.get_or_init(|| format!("the client answered a test delete with \"{answer}\""));
        }
    }

    /// Starts the program of each session with a test read, if clients have several sessions. Otherwise a slow
    /// start would count as a stalled operation, and the workload would begin by starting all programs at once.
    pub(crate) async fn start_programs(&self, open: impl Fn() -> Box<dyn Session>, nodes: &[NodeId]) {
        // A step must not wait for a program either.
        let is_needed = self.workload.load().settings.sessions() > 1 || !self.step_slots.is_empty();
        if self.extra_time.startup.is_zero() || !is_needed {
            return;
        }
        let read = Request::probe(&self.workload, "hearsay-start", None);
        for (_, &node) in (0..self.sessions.load(Ordering::Relaxed)).zip(nodes.iter().cycle()) {
            let mut session = open();
            if tokio::time::timeout(STARTUP_TIME, session.ask(node, &read)).await.is_err() {
                // The remaining programs start with their first operations, which report any failure.
                return session.forget(node);
            }
            self.started_programs.lock().unwrap_or_else(PoisonError::into_inner).push(session);
        }
    }

    /// Adopts the number of sessions of a fitted plan.
    pub(crate) fn set_sessions(&self, sessions: u64) {
        self.sessions.store(sessions, Ordering::Relaxed);
    }

    pub(crate) fn take_started_program(&self) -> Option<Box<dyn Session>> {
        self.started_programs.lock().unwrap_or_else(PoisonError::into_inner).pop()
    }

    /// Returns a note for the report if the clients omit the planned deletes.
    pub(crate) fn untested_deletes(&self) -> Option<String> {
        self.delete_obstacle.get().map(|reason| format!("reads replaced the planned deletes, because {reason}"))
    }

    /// Creates a client that sends its requests through `session`. `slot` is its index and the number
    /// of slots.
    pub(crate) fn client(
        &self,
        slot: (u64, u64),
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
        session: Box<dyn Session>,
    ) -> SubjectClient {
        let is_final_reader = slot.0 >= self.sessions.load(Ordering::Relaxed);
        let mut session = self.rules.enforce(padded(session, self.workload.load().value_bytes));
        if self.workload.data_type() == Some(DataType::Log) {
            let log = LogSession::new(session, self.logs.clone(), self.workload.name() == "maelstrom");
            if let Some(first) = operations.front()
                && is_final_reader
            {
                let poll = Request::of(first.action.clone(), &self.workload);
                return SubjectClient::FinalPolls(Box::new(FinalPoller::new(log, poll, first.node, slot.0)));
            }
            session = Box::new(log);
        }

        let is_generated = !self.step_slots.contains(&slot.0);
        let adjustments = Adjustments {
            single_appends: is_generated && self.uses_single_appends.load(Ordering::Relaxed),
            no_deletes: is_generated && self.delete_obstacle.get().is_some(),
            reads_siblings: settings.causal,
            reads_one_replica: settings.read_level != self.read_level,
        };
        let late_response = if is_final_reader { Duration::ZERO } else { self.extra_time.late_response };
        let schedule = Schedule::new(slot, settings.overdue_skip_ms, operations);
        SubjectClient::Planned(Box::new(PlannedClient::new(
            schedule,
            Arc::clone(&self.workload),
            session,
            ExtraTime { late_response, ..self.extra_time },
            adjustments,
        )))
    }
}

/// A drain that times out loses the elements that it has removed, so its time grows with the queue.
fn drain_time(plan: &Plan) -> Duration {
    if plan.workload.data_type() != Some(DataType::Queue) {
        return Duration::ZERO;
    }
    let mut enqueues: BTreeMap<&str, u32> = BTreeMap::new();
    for action in plan.actions().filter(|action| matches!(action, Action::Write { .. })) {
        *enqueues.entry(action.key()).or_default() += 1;
    }

    let longest = enqueues.into_values().max().unwrap_or(0);
    Duration::from_millis(plan.phases.converge_within_ms) + DRAIN_TIME_MAX.min(DRAIN_TIME_PER_ELEMENT * longest)
}

/// A client of a run.
pub enum SubjectClient {
    /// Executes planned operations.
    Planned(Box<PlannedClient>),
    /// Executes the final polls of the `log` workload.
    FinalPolls(Box<FinalPoller>),
}

impl hearsay_sandbox::Client for SubjectClient {
    /// `None` for a final poller, which keeps track of its own operation.
    type Call = Option<(NodeId, Request)>;

    fn next(&mut self, now: u64) -> Next<(Line, Self::Call)> {
        match self {
            Self::Planned(client) => map_start(client.next(now), |(invocation, call)| (invocation, Some(call))),
            Self::FinalPolls(poller) => map_start(poller.next(), |invocation| (invocation, None)),
        }
    }

    fn withdraw(&mut self) {
        if let Self::Planned(client) = self {
            client.withdraw();
        }
    }

    async fn call(&mut self, call: Self::Call, timeout: Duration) -> Line {
        match self {
            Self::Planned(client) => client.call(call.expect("a planned operation has a request"), timeout).await,
            Self::FinalPolls(poller) => poller.call(timeout).await,
        }
    }

    fn schedule(&mut self) -> Option<&mut Schedule> {
        match self {
            SubjectClient::Planned(client) => client.schedule(),
            SubjectClient::FinalPolls(_) => None,
        }
    }

    fn skipped(&self) -> u64 {
        if let Self::Planned(client) = self { client.skipped() } else { 0 }
    }

    fn remaining(&self) -> usize {
        if let Self::Planned(client) = self { client.remaining() } else { 0 }
    }

    fn chooses_final_reads(&self) -> bool {
        matches!(self, Self::FinalPolls(_))
    }
}

fn map_start<A, B>(next: Next<A>, convert: impl FnOnce(A) -> B) -> Next<B> {
    match next {
        Next::Start(start) => Next::Start(convert(start)),
        Next::Wait { until } => Next::Wait { until },
        Next::Done => Next::Done,
    }
}
