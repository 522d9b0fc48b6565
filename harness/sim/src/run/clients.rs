//! Simulated clients. They run the same state machine as real clients, over simulated connections.
//!
//! Failures are classified as in the real client: a request is *not sent* if no connection was
//! established, and its outcome is *unknown* otherwise.
//!
//! Each client is identified by a number, its *slot*. A *call* is one request with its response,
//! and a client has at most one call in flight. A *final reader* is a client that reads every key
//! from one node at the end of the run.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hearsay_checkers::EventType;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};

use hearsay_engine::client::{CallError, ClientProcess, ClientSettings, Next};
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
    /// The request timeout in nanoseconds.
    timeout: u64,
    /// The number of calls that all clients have started.
    calls: u64,
    /// Whether clients must not start new operations.
    stopping: bool,
    /// The number of clients that are not done.
    busy: usize,
}

/// One simulated client.
#[derive(Debug)]
struct Client {
    /// The state machine that chooses the next operation and interprets its result.
    process: ClientProcess,
    /// The established connection to each node.
    connections: BTreeMap<NodeId, ConnectionId>,
    call: Option<Call>,
    /// For a final reader, the keys that it has not read successfully. Each key needs one success.
    unanswered: Option<BTreeSet<String>>,
    done: bool,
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
    pub(crate) fn new(timeout_ms: u64) -> Clients {
        Clients { clients: BTreeMap::new(), timeout: timeout_ms * 1_000_000, calls: 0, stopping: false, busy: 0 }
    }

    /// Adds a client in `slot`, out of `slots` in total. With `keys`, the client is a final reader,
    /// which is done when it has read every key.
    pub(crate) fn add(
        &mut self,
        world: &mut World,
        (slot, slots): (u32, u64),
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
        keys: Option<BTreeSet<String>>,
    ) {
        let process = ClientProcess::new(u64::from(slot), slots, settings, operations);
        let client = Client { process, connections: BTreeMap::new(), call: None, unanswered: keys, done: false };
        let before = self.clients.insert(slot, client);
        assert!(before.is_none(), "a slot has one client");
        self.busy += 1;
        // A new client must start even if `stop` was called for the earlier clients.
        self.stopping = false;
        world.queue.push(world.now(), Event::Wake(Wake::Client(slot)));
    }

    /// Returns whether every client is done.
    pub(crate) fn are_done(&self) -> bool {
        self.busy == 0
    }

    /// Stops clients from starting new operations. Operations in flight still complete.
    pub(crate) fn stop(&mut self) {
        self.stopping = true;
        let idle = self.clients.values_mut().filter(|client| !client.done && client.call.is_none());
        for client in idle {
            client.done = true;
            self.busy -= 1;
        }
    }

    /// Removes all clients, so that the final readers can be added. Returns the numbers of
    /// operations that were skipped and that were not yet started.
    pub(crate) fn clear(&mut self, world: &mut World) -> (u64, u64) {
        assert!(self.are_done(), "clients leave when they are done");
        let mut undone = (0, 0);
        for client in std::mem::take(&mut self.clients).into_values() {
            undone.0 += client.process.skipped();
            undone.1 += client.process.remaining() as u64;
            for connection in client.connections.into_values() {
                world.close(connection, Side::Dialler, false);
            }
        }
        undone
    }

    /// Starts the next operation of an idle client, or schedules a wake-up for when it is due.
    pub(crate) fn act(&mut self, world: &mut World, recording: &mut Recording, slot: u32) {
        let Some(client) = self.clients.get_mut(&slot) else { return };
        if client.done || client.call.is_some() {
            return;
        }

        loop {
            let next = if self.stopping { Next::Done } else { client.process.next(recording.time(world.now())) };
            match next {
                Next::Done => {
                    client.done = true;
                    self.busy -= 1;
                    return;
                }
                Next::Wait { until } => {
                    world.queue.push(recording.world_time(until), Event::Wake(Wake::Client(slot)));
                    return;
                }
                Next::Start(call) => {
                    // A final reader skips the retries of keys that it has already read.
                    let answered = |keys: &BTreeSet<String>| !keys.contains(&call.invocation.key);
                    if client.unanswered.as_ref().is_some_and(answered) {
                        client.process.withdraw();
                        continue;
                    }

                    recording.record(world, call.invocation);
                    self.calls += 1;
                    let number = self.calls;
                    let began = world.now();
                    world.hash.trace(|trace| trace.call(began, number, slot, call.node));
                    inspect(world.inspector.as_ref(), |inspector| {
                        inspector.invoked(recording.time(began), slot, &call.request);
                    });

                    let existing = client.connections.get(&call.node).copied();
                    let (connection, unsent) = match existing {
                        Some(connection) => {
                            world.send_request(connection, number, call.request);
                            (connection, None)
                        }
                        None => {
                            let connection = world.dial(Party::Client(slot), call.node);
                            let at = began + CONNECT_TIMEOUT.min(self.timeout);
                            world.queue.push(at, Event::Wake(Wake::ConnectTimeout(slot, number)));
                            (connection, Some(call.request))
                        }
                    };

                    world.queue.push(began + self.timeout, Event::Wake(Wake::CallTimeout(slot, number)));
                    client.call = Some(Call { number, node: call.node, connection, unsent, began });
                    return;
                }
            }
        }
    }

    /// Handles a network event for a client.
    pub(crate) fn handle_event(&mut self, world: &mut World, recording: &mut Recording, event: ClientEvent) {
        match event {
            ClientEvent::Connected { slot, connection } => {
                let Some(client) = self.clients.get_mut(&slot) else { return };
                let Some(call) = client.call.as_mut().filter(|call| call.connection == connection) else { return };
                client.connections.insert(call.node, connection);
                if let Some(request) = call.unsent.take() {
                    world.send_request(connection, call.number, request);
                }
            }
            ClientEvent::Response { slot, connection, call, response } => {
                let open = self.clients.get(&slot).and_then(|client| client.call.as_ref());
                if open.is_some_and(|open| open.number == call && open.connection == connection) {
                    let now = world.now();
                    world.hash.trace(|trace| trace.answered(now, call));
                    self.complete(world, recording, slot, Ok(response));
                }
            }
            ClientEvent::Lost { slot, connection, reason } => {
                let Some(client) = self.clients.get_mut(&slot) else { return };
                client.connections.retain(|_, other| *other != connection);
                let Some(call) = client.call.as_ref().filter(|call| call.connection == connection) else { return };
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
        let (connection, node, waited) = (call.connection, call.node, (world.now() - call.began) / 1_000_000);
        world.close(connection, Side::Dialler, false);
        let reason = format!("not sent: no connection to {node}: no answer within {waited} ms");
        self.complete(world, recording, slot, Err(CallError::NotSent(reason)));
    }

    /// Completes a call that received no response in time. Its outcome is unknown.
    pub(crate) fn call_timeout(&mut self, world: &mut World, recording: &mut Recording, slot: u32, number: u64) {
        let timeout_ms = self.timeout / 1_000_000;
        let Some(call) = self.open_call(slot, number) else { return };
        let (connection, node) = (call.connection, call.node);
        // The next request starts with a fresh handshake, as with real clients.
        if let Some(client) = self.clients.get_mut(&slot) {
            client.connections.remove(&node);
        }
        world.close(connection, Side::Dialler, false);
        let reason = format!("unknown: {node} did not answer within {timeout_ms} ms");
        self.complete(world, recording, slot, Err(CallError::Unknown(reason)));
    }

    /// Returns call `number` of the client in `slot` if that call is still in flight.
    fn open_call(&self, slot: u32, number: u64) -> Option<&Call> {
        self.clients.get(&slot)?.call.as_ref().filter(|call| call.number == number)
    }

    /// Records the result of the client's call in the history and starts its next operation.
    fn complete(
        &mut self,
        world: &mut World,
        recording: &mut Recording,
        slot: u32,
        result: Result<ClientResponse, CallError>,
    ) {
        let Some(client) = self.clients.get_mut(&slot) else { return };
        if let Some(call) = client.call.take() {
            inspect(world.inspector.as_ref(), |inspector| {
                inspector.completed(recording.time(world.now()), call.number, &result);
            });
        }
        let completion = client.process.complete(result);
        if let Some(unanswered) = &mut client.unanswered
            && completion.kind == EventType::Ok
        {
            unanswered.remove(&completion.key);
        }
        recording.record(world, completion);
        if let Some(version) = client.process.version() {
            recording.add_version(version);
        }
        self.act(world, recording, slot);
    }
}
