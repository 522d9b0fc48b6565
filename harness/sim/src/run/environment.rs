//! The engine's [`Environment`](hearsay_engine::Environment) for a simulated run, and an executor that runs on virtual time.
//!
//! The run is a single future. It waits for timers, which are events in the world's queue, and for
//! conditions, which are checked after a client event or a node's death. Wake-ups follow the order
//! of the events, so equal plans produce equal runs.
//!
//! The *world* holds the simulated nodes, the network and the event queue. The *load* is the
//! workload that the clients run. A *slot* is the number that identifies a client. A *probe* is a
//! status request with which the harness tests whether a node is reachable.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake as TaskWake, Waker};
use std::time::Duration;

use async_trait::async_trait;
use futures::future::{Either, select};
use hearsay_checkers::FinalState;
use hearsay_core::{ClientRequest, NodeId};
use hearsay_faults::ActionError;

use crate::connection::{ConnectionId, Party, Side};
use crate::observe::inspector::inspect;
use crate::run::clients::Clients;
use crate::run::recording::Recording;
use crate::settings::{MICROSECOND, MILLISECOND, SECOND};
use crate::world::{ClientEvent, Event, Step, Wake, World};
use hearsay_engine::client::Failover;
use hearsay_engine::facts::Facts;
use hearsay_engine::final_reads::{FinalReader, final_readers, reads};
use hearsay_engine::load::{Load, operations_by_client};
use hearsay_engine::metrics::Sample;
use hearsay_engine::store::Observed;
use hearsay_engine::{FaultLine, Observation, Pace, StepRequest, StepResponse, UnstartedOperations};
use hearsay_faults::{HarnessResult, Primitives};
use hearsay_plan::Plan;

/// The timeout for all nodes to become ready at the start.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// The minimum interval between two polls of the cluster's status.
const POLL_INTERVAL: u64 = 100 * MILLISECOND;
/// The poll interval per node. Without this scaling, polls would dominate in large clusters.
const POLL_INTERVAL_PER_NODE: u64 = 100 * MICROSECOND;
/// The minimum interval between two samples of the nodes' counters.
const SAMPLE_INTERVAL: u64 = SECOND;
/// The sample interval per node. Each node's sample takes about a kilobyte.
const SAMPLE_INTERVAL_PER_NODE: u64 = MILLISECOND;
/// The timeout of a reachability probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The first client slot that is reserved for the harness's reachability probes.
const PROBE_SLOTS: u32 = u32::MAX - u16::MAX as u32;
/// The call number of every probe. A trace identifies calls by number, and clients count from 1.
const PROBE_CALL: u64 = 0;

/// A condition for which a future can wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    /// More than this number of writes have been acknowledged.
    Acknowledged(u64),
    /// Every client is done.
    ClientsDone,
    /// The operation of a step has completed in the session with this slot.
    StepAnswered(u32),
    /// A replica panicked, which ends the run.
    Died,
}

/// The mutable state of a simulated run.
#[derive(Debug)]
pub(crate) struct State {
    pub(crate) world: World,
    pub(crate) recording: Recording,
    pub(crate) clients: Clients,
    /// The contents of the fault log, as JSON lines.
    pub(crate) fault_lines: Vec<u8>,
    /// The samples of the nodes' counters, as JSON lines.
    pub(crate) metrics: Vec<u8>,
    /// The nodes' answers to polls.
    pub(crate) observations: Vec<Observation>,

    /// The wakers of futures that wait for a time, by wait ID.
    timers: BTreeMap<u64, Waker>,
    /// The wakers of futures that wait for a condition, by wait ID.
    conditions: BTreeMap<u64, (Condition, Waker)>,
    /// The probes in flight. Several recovery checks may probe the same node at once.
    probes: BTreeMap<ConnectionId, Probe>,
    /// The next unused wait ID. Each waiting future has its own ID.
    next_wait_id: u64,
}

/// A status request that tests whether clients can reach a node.
#[derive(Debug)]
struct Probe {
    /// The result, or `None` while the probe is in flight.
    answer: Option<Result<(), ActionError>>,
    /// The waker of the future that waits for the result.
    waker: Option<Waker>,
}

impl State {
    fn holds(&self, condition: Condition) -> bool {
        match condition {
            Condition::Acknowledged(before) => self.recording.acknowledged_writes() > before,
            Condition::ClientsDone => self.clients.are_done(),
            Condition::StepAnswered(slot) => self.clients.has_step_result(slot),
            Condition::Died => self.world.died().is_some(),
        }
    }

    /// Processes one event. Returns false if the queue is empty.
    fn step(&mut self) -> bool {
        let State { world, recording, clients, .. } = self;
        let mut clients_progressed = match world.step() {
            Step::Nothing => return false,
            Step::World => false,
            Step::Wake(wake) => {
                match wake {
                    Wake::Client(slot) => clients.act(world, recording, slot),
                    Wake::ConnectTimeout(slot, call) => clients.connect_timeout(world, recording, slot, call),
                    Wake::CallTimeout(slot, call) => clients.call_timeout(world, recording, slot, call),
                    Wake::Timer(number) => {
                        if let Some(waker) = self.timers.remove(&number) {
                            waker.wake();
                        }
                    }
                }
                true
            }
        };
        while let Some(event) = self.world.next_client_event() {
            clients_progressed = true;
            match event.slot() {
                PROBE_SLOTS.. => self.handle_probe_event(event),
                _ => self.clients.handle_event(&mut self.world, &mut self.recording, event),
            }
        }
        if clients_progressed || self.world.died().is_some() {
            self.check_conditions();
        }
        true
    }

    /// Wakes every future whose condition holds.
    fn check_conditions(&mut self) {
        while let Some((&wait, _)) = self.conditions.iter().find(|(_, (condition, _))| self.holds(*condition)) {
            if let Some((_, waker)) = self.conditions.remove(&wait) {
                waker.wake();
            }
        }
    }

    /// Sends the probe's request once it is connected, or stores its result and wakes its future.
    fn handle_probe_event(&mut self, event: ClientEvent) {
        let (ClientEvent::Connected { connection, .. }
        | ClientEvent::Response { connection, .. }
        | ClientEvent::Lost { connection, .. }) = event;
        let Some(probe) = self.probes.get_mut(&connection) else { return };
        let answer = match event {
            ClientEvent::Connected { .. } => {
                return self.world.send_request(connection, PROBE_CALL, ClientRequest::Status);
            }
            ClientEvent::Response { .. } => Ok(()),
            ClientEvent::Lost { reason, .. } => Err(reason.to_owned()),
        };
        probe.answer = Some(answer.map_err(ActionError));
        if let Some(waker) = probe.waker.take() {
            waker.wake();
        }
    }
}

/// The environment of a simulated run.
pub(crate) struct Simulation<'a> {
    failover: Option<Failover>,
    pace: Pace,
    pub(super) plan: &'a Plan,
    load: Load,
    pub(crate) state: RefCell<State>,
    pub(crate) facts: RefCell<Facts>,
    pub(crate) backups: RefCell<hearsay_faults::Backups<crate::disk::Backup>>,
}

/// A flag that is set when the run's future must be polled.
struct Woken(AtomicBool);

impl TaskWake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl<'a> Simulation<'a> {
    /// Creates the environment for a world whose nodes have been started.
    pub(crate) fn new(plan: &'a Plan, world: World) -> Simulation<'a> {
        let load = Load::from_plan(plan);
        let failover = Failover::from_plan(plan);
        let timeout_ms = u64::try_from(load.timeout().as_millis()).unwrap_or(u64::MAX);
        let pace = Pace::new(plan);
        let state = State {
            world,
            recording: Recording::starting_at(0, 0),
            clients: Clients::new(timeout_ms, failover.clone(), Some(pace.clone())),
            fault_lines: Vec::new(),
            metrics: Vec::new(),
            observations: Vec::new(),

            timers: BTreeMap::new(),
            conditions: BTreeMap::new(),
            probes: BTreeMap::new(),
            next_wait_id: 0,
        };
        Simulation {
            failover,
            pace,
            plan,
            load,
            state: RefCell::new(state),
            backups: RefCell::default(),
            facts: RefCell::default(),
        }
    }

    /// Runs a future to completion, advancing the world whenever the future waits.
    pub(crate) fn drive<T>(&self, run: impl Future<Output = T>) -> T {
        let woken = Arc::new(Woken(AtomicBool::new(true)));
        let waker = Waker::from(Arc::clone(&woken));
        let mut context = Context::from_waker(&waker);
        let mut run = pin!(run);
        loop {
            if woken.0.load(Ordering::Relaxed) {
                woken.0.store(false, Ordering::Relaxed);
                if let Poll::Ready(result) = run.as_mut().poll(&mut context) {
                    return result;
                }
            } else {
                let stepped = self.state.borrow_mut().step();
                assert!(stepped, "the event queue is empty, but the run has not ended");
            }
        }
    }

    /// Returns a future that completes when `condition` holds.
    pub(crate) fn until(&self, condition: Condition) -> Wait<'_> {
        Wait { state: &self.state, condition, wait: None }
    }

    /// Returns the number of nodes.
    fn nodes(&self) -> u64 {
        self.state.borrow().world.nodes.len() as u64
    }
}

/// A future that waits for a condition. Dropping it cancels the wait.
pub(crate) struct Wait<'a> {
    state: &'a RefCell<State>,
    condition: Condition,
    /// The wait ID, which is assigned when the future first has to wait.
    wait: Option<u64>,
}

impl Future for Wait<'_> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.borrow_mut();
        if state.holds(self.condition) {
            return Poll::Ready(());
        }
        let wait = self.wait.unwrap_or(state.next_wait_id);
        state.next_wait_id = state.next_wait_id.max(wait + 1);
        state.conditions.insert(wait, (self.condition, context.waker().clone()));
        drop(state);
        self.wait = Some(wait);
        Poll::Pending
    }
}

impl Drop for Wait<'_> {
    fn drop(&mut self) {
        if let Some(wait) = self.wait {
            self.state.borrow_mut().conditions.remove(&wait);
        }
    }
}

/// A future that waits for a virtual time.
pub(crate) struct Sleep<'a> {
    state: &'a RefCell<State>,
    /// The world time at which the sleep ends.
    until: u64,
    /// The wait ID, which is assigned when the future first has to wait.
    wait: Option<u64>,
}

impl<'a> Sleep<'a> {
    /// Sleeps until `time`, which is measured from the start of the workload.
    pub(crate) fn until(simulation: &'a Simulation<'_>, time: u64) -> Sleep<'a> {
        let until = simulation.state.borrow().recording.world_time(time);
        Sleep { state: &simulation.state, until, wait: None }
    }
}

impl Future for Sleep<'_> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.borrow_mut();
        if state.world.now() >= self.until {
            return Poll::Ready(());
        }
        let wait = match self.wait {
            Some(wait) => wait,
            None => {
                let wait = state.next_wait_id;
                state.next_wait_id += 1;
                state.world.queue.push(self.until, Event::Wake(Wake::Timer(wait)));
                wait
            }
        };
        state.timers.insert(wait, context.waker().clone());
        drop(state);
        self.wait = Some(wait);
        Poll::Pending
    }
}

impl Drop for Sleep<'_> {
    fn drop(&mut self) {
        if let Some(wait) = self.wait {
            self.state.borrow_mut().timers.remove(&wait);
        }
    }
}

/// A future that waits for the result of a reachability probe.
struct ReachNode<'a> {
    state: &'a RefCell<State>,
    connection: ConnectionId,
}

impl Future for ReachNode<'_> {
    type Output = Result<(), ActionError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<(), ActionError>> {
        let mut state = self.state.borrow_mut();
        let probe = state.probes.get_mut(&self.connection).expect("the probe was started");
        match probe.answer.take() {
            Some(answer) => Poll::Ready(answer),
            None => {
                probe.waker = Some(context.waker().clone());
                Poll::Pending
            }
        }
    }
}

impl Drop for ReachNode<'_> {
    fn drop(&mut self) {
        let mut state = self.state.borrow_mut();
        state.probes.remove(&self.connection);
        state.world.close(self.connection, Side::Dialler, false);
    }
}

impl Simulation<'_> {
    /// Checks that `node` responds over the network that clients use.
    pub(crate) async fn reach_node(&self, node: NodeId) -> Result<(), ActionError> {
        let slot = PROBE_SLOTS + u32::from(node.0);
        let connection = self.state.borrow_mut().world.dial(Party::Client(slot), node);
        self.state.borrow_mut().probes.insert(connection, Probe { answer: None, waker: None });
        let reach = ReachNode { state: &self.state, connection };
        match select(reach, pin!(self.sleep(PROBE_TIMEOUT))).await {
            Either::Left((answer, _)) => answer,
            Either::Right(_) => Err(ActionError(format!("no answer within {} ms", PROBE_TIMEOUT.as_millis()))),
        }
    }
}

#[async_trait(?Send)]
impl hearsay_engine::Cluster for Simulation<'_> {
    fn primitives(&self) -> &dyn Primitives {
        self
    }

    fn ready_within(&self) -> Duration {
        READY_TIMEOUT
    }

    /// Returns the interval between two polls of the cluster's status.
    fn look_interval(&self) -> Duration {
        Duration::from_nanos(POLL_INTERVAL.max(POLL_INTERVAL_PER_NODE * self.nodes()))
    }

    /// Completes when a replica panics.
    async fn ended_early(&self) {
        self.until(Condition::Died).await;
    }
}

#[async_trait(?Send)]
impl hearsay_engine::Workload for Simulation<'_> {
    /// Starts the history and the run's clock at the current time.
    fn begin_load(&self) -> HarnessResult<()> {
        let mut state = self.state.borrow_mut();
        let now = state.world.now();
        // The extra eighth of capacity is for the final reads.
        state.recording = Recording::starting_at(now, self.plan.operations.len() * 9 / 8);
        state.world.hash.trace(|trace| trace.load_starts(now));
        Ok(())
    }

    /// Runs the workload clients until they are done. Returns the numbers of operations that were
    /// skipped or never started.
    async fn clients(&self) -> HarnessResult<UnstartedOperations> {
        {
            let State { world, clients, .. } = &mut *self.state.borrow_mut();
            for (client, operations) in operations_by_client(self.plan) {
                clients.add(
                    world,
                    self.load.session_slots(client),
                    self.load.slots(),
                    self.load.settings(),
                    operations,
                    None,
                );
            }
        }
        select(self.until(Condition::ClientsDone), self.until(Condition::Died)).await;
        let State { world, clients, .. } = &mut *self.state.borrow_mut();
        // If a node's death ended the run early, some clients still wait for responses.
        let (skipped, remaining) = if clients.are_done() { clients.clear(world) } else { (0, 0) };
        Ok(UnstartedOperations { skipped, remaining })
    }

    fn failover(&self) -> Option<&Failover> {
        self.failover.as_ref()
    }

    fn pace(&self) -> Option<&Pace> {
        Some(&self.pace)
    }

    /// Stops the clients from starting new operations.
    fn end_load(&self) {
        let mut state = self.state.borrow_mut();
        state.clients.stop();
        state.check_conditions();
    }

    /// Runs the final readers until they are done.
    async fn final_reads(&self) -> HarnessResult<()> {
        {
            let State { world, clients, recording, .. } = &mut *self.state.borrow_mut();
            inspect(world.inspector.as_ref(), |inspector| {
                for (id, node) in (1..).map(NodeId).zip(&world.nodes) {
                    if let Some(replica) = &node.replica {
                        inspector.settled(id, replica);
                    }
                }
            });

            let plan = self.pace.executed(self.plan);
            for FinalReader { node, slot, keys, .. } in final_readers(&plan, &recording.needed_keys) {
                let (settings, operations) = reads(slot, self.load.final_settings(), node, &keys);
                clients.add(world, [slot], self.load.slots(), settings, operations, Some(keys));
            }
        }
        self.until(Condition::ClientsDone).await;
        Ok(())
    }

    async fn perform(&self, request: StepRequest) -> HarnessResult<StepResponse> {
        let slot = u32::try_from(request.slot).expect("a slot fits in a u32");
        {
            let State { world, clients, recording, .. } = &mut *self.state.borrow_mut();
            clients.perform(world, recording, &self.load, request);
        }
        self.until(Condition::StepAnswered(slot)).await;
        // If the next operation began at the same instant, the checkers would take the two to be concurrent.
        self.sleep(Duration::from_nanos(MICROSECOND)).await;
        Ok(self.state.borrow_mut().clients.take_step_result(slot).expect("the operation has completed"))
    }
}

impl hearsay_engine::Inspection for Simulation<'_> {
    fn latest_log_line(&self, node: NodeId, pattern: &str) -> Option<(u64, String)> {
        let matcher = hearsay_faults::Event::Log(pattern.to_owned()).matcher().ok()?;
        let State { world, recording, .. } = &*self.state.borrow();
        let lines = world.log.iter().rev().take_while(|line| line.time >= recording.world_time(0));
        let mut texts = lines.filter(|line| line.node == node).map(|line| (recording.time(line.time), line.text()));
        texts.find(|(_, text)| matcher.matches(&hearsay_faults::Event::Log(text.clone()), None))
    }
}

impl hearsay_engine::Recorder for Simulation<'_> {
    fn sample_interval(&self) -> Duration {
        Duration::from_nanos(SAMPLE_INTERVAL.max(SAMPLE_INTERVAL_PER_NODE * self.nodes()))
    }

    /// Appends a line to the fault log and adds it to the run hash.
    fn keep_fault_line(&self, line: &FaultLine<'_>) -> HarnessResult<()> {
        let State { world, fault_lines, .. } = &mut *self.state.borrow_mut();
        let begin = fault_lines.len();
        serde_json::to_writer(&mut *fault_lines, line).expect("the store's own types always serialize");
        fault_lines.push(b'\n');
        let now = world.now();
        world.hash.fault_line(now, &fault_lines[begin..], &line.facts());
        Ok(())
    }

    /// Appends a sample of a node's counters to the metrics.
    fn keep_sample(&self, sample: &Sample<'_>) -> HarnessResult<()> {
        let metrics = &mut self.state.borrow_mut().metrics;
        serde_json::to_writer(&mut *metrics, sample).expect("the store's own types always serialize");
        metrics.push(b'\n');
        Ok(())
    }

    fn keep_observation(&self, observation: &Observation) -> HarnessResult<()> {
        self.state.borrow_mut().observations.push(observation.clone());
        Ok(())
    }

    /// Does nothing, because a simulated run writes its files only after it has ended.
    fn keep_observed(&self, _observed: &Observed) -> HarnessResult<()> {
        Ok(())
    }

    /// Does nothing, because the run's outcome also contains the final state.
    fn keep_final_state(&self, _state: &FinalState) -> HarnessResult<()> {
        Ok(())
    }

    fn facts(&self) -> RefMut<'_, Facts> {
        self.facts.borrow_mut()
    }
}

impl hearsay_engine::Progress for Simulation<'_> {}
