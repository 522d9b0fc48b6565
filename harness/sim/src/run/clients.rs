//! Simulated clients. They run the same state machine as real clients, over simulated connections.
//!
//! Failures are classified as in the real client: a request is *not sent* if no connection was
//! established, and its outcome is *unknown* otherwise.
//!
//! Each session is identified by a number, its *slot*, and each client by the slot of its first
//! session. A *call* is one request with its response, and a session has at most one call in flight.
//! A *final reader* is a client that reads keys from one node at the end of the run.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hearsay_checkers::EventType;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};

use hearsay_engine::client::{CallError, ClientProcess, ClientSettings, Failover, Next, Sessions};
use hearsay_engine::load::Load;
use hearsay_engine::{Pace, StepRequest, StepResponse};
use hearsay_plan::PlannedOperation;

use crate::connection::{ConnectionId, Party, Side};
use crate::observe::inspector::inspect;
use crate::run::recording::Recording;
use crate::settings::SECOND;
use crate::world::{ClientEvent, Event, Wake, World};

/// The connection timeout, equal to that of real clients.
const CONNECT_TIMEOUT: u64 = SECOND;

/// The workload clients, and later the clients that perform the final reads.
#[derive(Debug)]
pub(crate) struct Clients {
    clients: BTreeMap<u32, Client>,
    sessions: BTreeMap<u32, Session>,
    /// The request timeout in nanoseconds.
    timeout: u64,
    /// The number of calls that all clients have started.
    calls: u64,
    /// Whether clients must not start new operations.
    stopping: bool,
    /// The number of clients that are not done.
    busy: usize,
    failover: Option<Failover>,
    pace: Option<Pace>,
    /// For each session of the steps of a scenario, the completion that its step has not taken yet.
    step_results: BTreeMap<u32, Option<StepResponse>>,
}

/// One simulated client.
#[derive(Debug)]
struct Client {
    /// The operations that no session has started.
    operations: VecDeque<PlannedOperation>,
    sessions: Sessions,
    /// The slot of each session.
    slots: Vec<u32>,
    /// The time of the latest wake-up that was scheduled, since the start of the run.
    wake_at: u64,
    done: bool,
}

/// One session of a client.
#[derive(Debug)]
struct Session {
    client: u32,
    /// The position among the client's sessions.
    index: usize,
    /// The state machine that chooses the next operation and interprets its result.
    process: ClientProcess,
    /// The established connection to each node.
    connections: BTreeMap<NodeId, ConnectionId>,
    call: Option<Call>,
    /// For a final reader, the keys that it has not read successfully. Each key needs one success.
    unanswered: Option<BTreeSet<String>>,
}

/// A request in flight.
#[derive(Debug)]
struct Call {
    /// Identifies the call among the calls of all clients, starting at 1.
    number: u64,
    node: NodeId,
    connection: ConnectionId,
    /// The request, while it waits for the connection to be established.
    unsent: Option<ClientRequest>,
    /// The world time at which the call started, in nanoseconds.
    began: u64,
}

impl Clients {
    /// Creates an empty set of clients with the given request timeout.
    pub(crate) fn new(timeout_ms: u64, failover: Option<Failover>, pace: Option<Pace>) -> Clients {
        Clients {
            clients: BTreeMap::new(),
            sessions: BTreeMap::new(),
            timeout: timeout_ms * 1_000_000,
            calls: 0,
            stopping: false,
            busy: 0,
            failover,
            pace,
            step_results: BTreeMap::new(),
        }
    }

    /// Adds a client whose sessions have `slots`, out of `slot_count` in total. With `keys`, the client is
    /// a final reader, which is done when it has read every key.
    pub(crate) fn add(
        &mut self,
        world: &mut World,
        slots: impl IntoIterator<Item = u64>,
        slot_count: u64,
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
        mut keys: Option<BTreeSet<String>>,
    ) {
        let slots: Vec<u32> = slots.into_iter().map(|slot| slot.try_into().expect("a slot fits in a u32")).collect();
        let client = slots[0];
        let sessions = Sessions::new(slots.len());
        for (index, &slot) in slots.iter().enumerate() {
            let mut process = ClientProcess::new(u64::from(slot), slot_count, settings, VecDeque::new());
            if keys.is_none() {
                process.schedule().set_failover(self.failover.as_ref());
                if let Some(pace) = &self.pace {
                    process.schedule().follow(pace, client);
                }
            }
            let session =
                Session { client, index, process, connections: BTreeMap::new(), call: None, unanswered: keys.take() };
            assert!(self.sessions.insert(slot, session).is_none(), "a slot has one session");
        }

        self.clients.insert(client, Client { operations, sessions, slots, wake_at: 0, done: false });
        self.busy += 1;
        // A new client must start even if `stop` was called for the earlier clients.
        self.stopping = false;
        world.queue.push(world.now(), Event::Wake(Wake::Client(client)));
    }

    /// Starts the operation of a step. Its session belongs to no client, because the steps decide when it acts.
    pub(crate) fn perform(&mut self, world: &mut World, recording: &mut Recording, load: &Load, request: StepRequest) {
        let slot = u32::try_from(request.slot).expect("a slot fits in a u32");
        let session = self.sessions.entry(slot).or_insert_with(|| {
            let process = ClientProcess::new(request.slot, load.slots(), load.settings(), VecDeque::new());
            Session { client: slot, index: 0, process, connections: BTreeMap::new(), call: None, unanswered: None }
        });
        let now = recording.time(world.now());
        if request.renews_connection
            && let Some(connection) = session.connections.remove(&request.node)
        {
            world.close(connection, Side::Dialler, false);
        }
        session.process.schedule().give(request);
        let Next::Start(call) = session.process.next(now) else { unreachable!("the operation of a step is due") };
        self.step_results.insert(slot, None);
        recording.record(world, call.invocation);
        self.send(world, now, slot, call.node, call.request);
    }

    pub(crate) fn has_step_result(&self, slot: u32) -> bool {
        self.step_results.get(&slot).is_some_and(Option::is_some)
    }

    pub(crate) fn take_step_result(&mut self, slot: u32) -> Option<StepResponse> {
        self.step_results.get_mut(&slot)?.take()
    }

    /// Returns whether every client is done.
    pub(crate) fn are_done(&self) -> bool {
        self.busy == 0
    }

    /// Stops clients from starting new operations. Operations in flight still complete.
    pub(crate) fn stop(&mut self) {
        self.stopping = true;
        let idle = self.clients.values_mut().filter(|client| !client.done && client.sessions.are_idle());
        for client in idle {
            client.done = true;
            self.busy -= 1;
        }
    }

    /// Removes all clients, so that the final readers can be added. Returns the numbers of
    /// operations that were skipped and that were not yet started.
    pub(crate) fn clear(&mut self, world: &mut World) -> (u64, u64) {
        assert!(self.are_done(), "clients leave when they are done");
        let remaining = std::mem::take(&mut self.clients).values().map(|client| client.operations.len() as u64).sum();
        let mut skipped = 0;
        for (_, session) in self.sessions.extract_if(.., |slot, _| !self.step_results.contains_key(slot)) {
            skipped += session.process.skipped();
            for connection in session.connections.into_values() {
                world.close(connection, Side::Dialler, false);
            }
        }
        (skipped, remaining)
    }

    /// Starts the next operation of a client, or schedules a wake-up for the time at which it can start.
    pub(crate) fn act(&mut self, world: &mut World, recording: &mut Recording, id: u32) {
        let now = recording.time(world.now());
        while let Some(client) = self.clients.get_mut(&id).filter(|client| !client.done)
            && let Some((index, from)) = client.sessions.first_free()
        {
            let slot = client.slots[index];
            let session = self.sessions.get_mut(&slot).expect("a slot has a session");
            let next = if self.stopping {
                Next::Done
            } else if from > now {
                Next::Wait { until: from }
            } else {
                session.process.schedule().swap_operations(&mut client.operations);
                let next = session.process.next(now);
                session.process.schedule().swap_operations(&mut client.operations);
                next
            };

            match next {
                Next::Done => {
                    client.done = client.sessions.are_idle();
                    self.busy -= usize::from(client.done);
                    return;
                }
                Next::Wait { until } => {
                    if std::mem::replace(&mut client.wake_at, until) != until {
                        world.queue.push(recording.world_time(until), Event::Wake(Wake::Client(id)));
                    }
                    return;
                }
                // A final reader skips the retries of keys that it has already read.
                Next::Start(call)
                    if session.unanswered.as_ref().is_some_and(|keys| !keys.contains(&call.invocation.key)) =>
                {
                    session.process.withdraw();
                }
                Next::Start(call) => {
                    client.sessions.begin(index, now);
                    recording.record(world, call.invocation);
                    self.send(world, now, slot, call.node, call.request);
                }
            }
        }
    }

    /// Starts a call of the session in `slot`. `now` is the time since the start of the run.
    fn send(&mut self, world: &mut World, now: u64, slot: u32, node: NodeId, request: ClientRequest) {
        let session = self.sessions.get_mut(&slot).expect("a slot has a session");
        if self.failover.is_some() {
            world.wire.detours.insert(slot, session.process.schedule().detour_ns());
        }
        self.calls += 1;
        let number = self.calls;
        let began = world.now();
        world.hash.trace(|trace| trace.call(began, number, slot, node));
        inspect(world.inspector.as_ref(), |inspector| inspector.invoked(now, slot, &request));

        let (connection, unsent) = match session.connections.get(&node).copied() {
            Some(connection) => {
                world.send_request(connection, number, request);
                (connection, None)
            }
            None => {
                let connection = world.dial(Party::Client(slot), node);
                let at = began + CONNECT_TIMEOUT.min(self.timeout);
                world.queue.push(at, Event::Wake(Wake::ConnectTimeout(slot, number)));
                (connection, Some(request))
            }
        };

        world.queue.push(began + self.timeout, Event::Wake(Wake::CallTimeout(slot, number)));
        session.call = Some(Call { number, node, connection, unsent, began });
    }

    /// Handles a network event for a client.
    pub(crate) fn handle_event(&mut self, world: &mut World, recording: &mut Recording, event: ClientEvent) {
        match event {
            ClientEvent::Connected { slot, connection } => {
                let Some(session) = self.sessions.get_mut(&slot) else { return };
                let Some(call) = session.call.as_mut().filter(|call| call.connection == connection) else { return };
                session.connections.insert(call.node, connection);
                if let Some(request) = call.unsent.take() {
                    world.send_request(connection, call.number, request);
                }
            }
            ClientEvent::Response { slot, connection, call, response } => {
                let open = self.sessions.get(&slot).and_then(|session| session.call.as_ref());
                if open.is_some_and(|open| open.number == call && open.connection == connection) {
                    let now = world.now();
                    world.hash.trace(|trace| trace.answered(now, call));
                    self.complete(world, recording, slot, Ok(response));
                }
            }
            ClientEvent::Lost { slot, connection, reason } => {
                let Some(session) = self.sessions.get_mut(&slot) else { return };
                session.connections.retain(|_, other| *other != connection);
                let Some(call) = session.call.as_ref().filter(|call| call.connection == connection) else { return };
                let error = match call.unsent {
                    Some(_) => CallError::NotSent(format!("not sent: no connection to {}: {reason}", call.node)),
                    None => CallError::Unknown(format!("unknown: connection lost: {reason}")),
                };
                self.complete(world, recording, slot, Err(error));
            }
        }
    }

    /// Fails a call whose connection was not established in time.
    pub(crate) fn connect_timeout(&mut self, world: &mut World, recording: &mut Recording, slot: u32, number: u64) {
        let Some(call) = self.open_call(slot, number).filter(|call| call.unsent.is_some()) else { return };
        let connection = call.connection;
        let node = call.node;
        let waited = (world.now() - call.began) / 1_000_000;
        world.close(connection, Side::Dialler, false);
        let reason = format!("not sent: no connection to {node}: no answer within {waited} ms");
        self.complete(world, recording, slot, Err(CallError::NotSent(reason)));
    }

    /// Completes a call that received no response in time. Its outcome is unknown.
    pub(crate) fn call_timeout(&mut self, world: &mut World, recording: &mut Recording, slot: u32, number: u64) {
        let timeout_ms = self.timeout / 1_000_000;
        let Some(call) = self.open_call(slot, number) else { return };
        let connection = call.connection;
        let node = call.node;
        // The next request starts with a fresh handshake, as with real clients.
        if let Some(session) = self.sessions.get_mut(&slot) {
            session.connections.remove(&node);
        }
        world.close(connection, Side::Dialler, false);
        let reason = format!("unknown: {node} did not answer within {timeout_ms} ms");
        self.complete(world, recording, slot, Err(CallError::Unknown(reason)));
    }

    /// Returns call `number` of the session in `slot` if that call is still in flight.
    fn open_call(&self, slot: u32, number: u64) -> Option<&Call> {
        self.sessions.get(&slot)?.call.as_ref().filter(|call| call.number == number)
    }

    /// Records the result of a session's call in the history and starts the client's next operation.
    fn complete(
        &mut self,
        world: &mut World,
        recording: &mut Recording,
        slot: u32,
        result: Result<ClientResponse, CallError>,
    ) {
        let Some(session) = self.sessions.get_mut(&slot) else { return };
        if let Some(call) = session.call.take() {
            inspect(world.inspector.as_ref(), |inspector| {
                inspector.completed(recording.time(world.now()), call.number, &result);
            });
        }
        let completion = session.process.complete(result);
        if let Some(unanswered) = &mut session.unanswered
            && completion.kind == EventType::Ok
        {
            unanswered.remove(&completion.key);
        }
        let step_result = self.step_results.get_mut(&slot).map(|result| result.insert((&completion).into()));
        recording.record(world, completion);
        if let Some(version) = session.process.version() {
            recording.add_version(version);
        }
        if step_result.is_some() {
            return;
        }
        let client = session.client;
        self.clients.get_mut(&client).expect("a session has a client").sessions.end(session.index);
        self.act(world, recording, client);
    }
}
