//! The world: all nodes, connections and what is to come; every event changes it at its time, in its order.

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};

use hearsay_core::{
    ClientRequest, ClientResponse, Cluster, ClusterConfig, ConfigError, CoverageCounts, Input, Joining, MessageKind,
    NodeId, Output, Planted, Replica, RequestId, Send, planted,
};

use super::connection::{ConnectionId, Frame, Packet, Party, Side};
use super::event_queue::EventQueue;
use super::links::Connections;
use super::node::{Effects, Node, Outgoing, Process};
use super::noise::Noise;
use super::prefetch::CacheAligned;
use super::run_hash::{RunHash, Watch};
use super::settings::{Settings, UNRELEASED_MAX};
use super::trace::{DropReason, MessageRef};
use super::wire::Wire;

/// Lines of all nodes' logs that are kept.
const LOG_LINES_MAX: usize = 200_000;
/// Packets that wait for a paused process at most, besides those of streams.
const WAITING_MAX: usize = 16_384;

/// Something that happens to a side of a connection, when its process lets it.
#[derive(Debug)]
pub(super) enum ConnectionEvent {
    Packet { connection: ConnectionId, to: Side, packet: Packet },
    Dial { connection: ConnectionId, attempt: u32 },
    HandshakeTimeout { connection: ConnectionId },
    HelloTimeout { connection: ConnectionId },
    KeepAlive { connection: ConnectionId },
    Idle { connection: ConnectionId, side: Side },
    Drain { connection: ConnectionId, from: Side },
    Retry { connection: ConnectionId, from: Side, retry: u32 },
}

impl ConnectionEvent {
    pub(super) fn place(&self) -> (ConnectionId, Side) {
        match *self {
            ConnectionEvent::Packet { connection, to, .. } => (connection, to),
            ConnectionEvent::Dial { connection, .. }
            | ConnectionEvent::HandshakeTimeout { connection }
            | ConnectionEvent::HelloTimeout { connection }
            | ConnectionEvent::KeepAlive { connection } => (connection, Side::Dialler),
            ConnectionEvent::Idle { connection, side } => (connection, side),
            ConnectionEvent::Drain { connection, from } | ConnectionEvent::Retry { connection, from, .. } => {
                (connection, from)
            }
        }
    }
}

/// What is planned.
#[derive(Debug)]
pub(super) enum Event {
    At(ConnectionEvent),
    Boot {
        node: NodeId,
        starts: u64,
    },
    Deadline {
        node: NodeId,
        time: u64,
    },
    Synced {
        node: NodeId,
        starts: u64,
    },
    /// A process that was asked to end looks whether it may.
    Leaving {
        node: NodeId,
        starts: u64,
    },
    /// For the harness around the world.
    Wake(Wake),
}

/// When the harness around the world acts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wake {
    /// A client is due.
    Client(u32),
    /// Slot and number of a call.
    ConnectTimeout(u32, u64),
    /// Slot and number of a call.
    CallTimeout(u32, u64),
    /// The run waits for this time.
    Timer(u64),
}

/// What a step did.
#[derive(Debug)]
pub(super) enum Step {
    /// Nothing is planned any more.
    Nothing,
    /// Something within the world.
    World,
    /// It is for the harness to act.
    Wake(Wake),
}

/// What clients hear.
#[derive(Debug)]
pub(super) enum ClientEvent {
    Connected { slot: u32, connection: ConnectionId },
    Response { slot: u32, connection: ConnectionId, call: u64, response: ClientResponse },
    Lost { slot: u32, connection: ConnectionId, reason: &'static str },
}

impl ClientEvent {
    /// Who hears it.
    pub(super) fn slot(&self) -> u32 {
        match self {
            ClientEvent::Connected { slot, .. }
            | ClientEvent::Response { slot, .. }
            | ClientEvent::Lost { slot, .. } => *slot,
        }
    }
}

/// A line of a node's log.
#[derive(Debug)]
pub(super) struct LogLine {
    pub(super) time: u64,
    pub(super) node: NodeId,
    pub(super) event: hearsay_core::Event,
}

/// The world.
#[derive(Debug)]
pub(super) struct World {
    pub(super) seed: u64,
    pub(super) settings: Settings,
    /// What the nodes have in common, shared between them.
    pub(super) cluster: Cluster,
    request_timeout_ms: u64,
    pub(super) planted: Planted,
    /// How nodes that are no members at the start come into the cluster.
    pub(super) joining: BTreeMap<NodeId, Joining>,
    pub(super) queue: EventQueue<Event>,
    pub(super) nodes: Vec<CacheAligned<Node>>,
    pub(super) connections: Connections,
    /// Connections begun so far, by pair.
    pub(super) dialled: BTreeMap<(Party, NodeId), u64>,
    pub(super) wire: Wire,
    pub(super) hash: RunHash,
    pub(super) sequence: u64,
    events: u64,
    messages: u64,
    client_events: VecDeque<ClientEvent>,
    /// Empty; its memory is used again by every output that waits for nothing.
    pub(super) spare: Effects,
    /// Empty; lent to the node that takes an input.
    output: Option<Box<Output>>,
    pub(super) log: Vec<LogLine>,
    pub(super) log_left_out: u64,
    died: Option<(NodeId, String)>,
    /// What was asked by [`World::examine`] and not fetched yet, with the answer once there is one.
    examined: BTreeMap<(NodeId, RequestId), Option<ClientResponse>>,
    /// Of processes that have ended.
    pub(super) marks: CoverageCounts,
}

/// Runs the core's code; a panic comes back as its message.
pub(super) fn guarded<T>(act: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(act)).map_err(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        text.or_else(|| panic.downcast_ref::<&str>().map(|&text| text.to_owned())).unwrap_or_default()
    })
}

/// Place of a node in the table of nodes: members are n1, n2, ...
pub(super) fn place(node: NodeId) -> usize {
    usize::from(node.0) - 1
}

impl World {
    /// A world whose nodes are not started yet.
    ///
    /// # Errors
    /// A configuration that can't work.
    pub(super) fn new(
        config: &ClusterConfig,
        seed: u64,
        settings: Settings,
        watch: Watch,
    ) -> Result<World, ConfigError> {
        let cluster = Cluster::new(config.clone())?;
        let mut members = config.members.clone();
        members.sort_unstable();
        if members.iter().zip(1..).any(|(member, number)| member.0 != number) {
            return Err(ConfigError(
                "the simulator requires consecutively numbered members\nhelp: number them n1, n2, ... without gaps"
                    .to_owned(),
            ));
        }
        let node = |&id: &NodeId| Node::new(settings.clock, Noise::new(seed, "disk", &[u64::from(id.0)]));
        Ok(World {
            seed,
            settings,
            request_timeout_ms: config.request_timeout_ms,
            cluster,
            planted: Planted::NONE,
            joining: BTreeMap::new(),
            queue: EventQueue::new(),
            nodes: members.iter().map(node).map(CacheAligned::new).collect(),
            connections: Connections::new(members.len()),
            dialled: BTreeMap::new(),
            wire: Wire::new(settings.link),
            hash: RunHash::new(watch),
            sequence: 0,
            events: 0,
            messages: 0,
            client_events: VecDeque::new(),
            spare: Effects::default(),
            output: None,
            log: Vec::new(),
            log_left_out: 0,
            died: None,
            examined: BTreeMap::new(),
            marks: CoverageCounts::default(),
        })
    }

    /// The same with a bug planted in every node.
    pub(super) fn with(self, planted: Planted) -> World {
        World { planted, ..self }
    }

    /// Nanoseconds since the start of the world.
    pub(super) fn now(&self) -> u64 {
        self.queue.now()
    }

    /// How long a coordinator works for one request, nanoseconds.
    pub(super) fn request_timeout(&self) -> u64 {
        self.request_timeout_ms.saturating_mul(1_000_000)
    }

    /// Events so far.
    pub(super) fn events(&self) -> u64 {
        self.events
    }

    /// Rare branches that all processes have taken so far.
    pub(super) fn marks(&self) -> CoverageCounts {
        let mut marks = self.marks.clone();
        for replica in self.nodes.iter().filter_map(|node| node.replica.as_ref()) {
            marks.add(&replica.marks());
        }
        marks
    }

    /// The first node whose replica broke an invariant of its own, with its last words.
    pub(super) fn died(&self) -> Option<&(NodeId, String)> {
        self.died.as_ref()
    }

    /// Carries out the next event.
    pub(super) fn step(&mut self) -> Step {
        let Some((sequence, event)) = self.queue.pop() else { return Step::Nothing };
        self.sequence = sequence;
        self.events += 1;
        self.prefetch();
        match event {
            Event::At(event) => {
                if let Some(event) = self.cross(event) {
                    self.happen(event);
                }
            }
            Event::Boot { node, starts } => self.boot(node, starts),
            Event::Deadline { node, time } => self.deadline(node, time),
            Event::Synced { node, starts } => self.synced(node, starts),
            Event::Leaving { node, starts } => self.leaving(node, starts),
            Event::Wake(wake) => return Step::Wake(wake),
        }
        Step::World
    }

    pub(super) fn happen(&mut self, event: ConnectionEvent) {
        let (id, side) = event.place();
        let Some(connection) = self.connections.get_mut(id) else { return self.undelivered(&event) };
        if let Party::Node(node) = connection.party(side) {
            let node = &mut self.nodes[place(node)];
            if !node.exists() {
                return self.undelivered(&event);
            }
            if node.process == Process::Paused || node.unreleased.len() >= UNRELEASED_MAX {
                let is_frame = |packet: &Packet| matches!(packet, Packet::Frame(..));
                // As a full socket buffer does. What is lost of a stream comes again, so it is not lost here; its sender gives
                // up within the idle time-out.
                match &event {
                    ConnectionEvent::Packet { packet, .. }
                        if !is_frame(packet) && node.waiting.len() >= WAITING_MAX =>
                    {
                        node.counters.dropped_waiting += 1;
                    }
                    _ => node.waiting.push_back(event),
                }
                return;
            }
        }
        match event {
            ConnectionEvent::Packet { connection, to, packet } => self.arrive(connection, to, packet),
            ConnectionEvent::Dial { connection, attempt } => self.try_dial(connection, attempt),
            ConnectionEvent::HandshakeTimeout { connection } => self.dial_timeout(connection, false),
            ConnectionEvent::HelloTimeout { connection } => self.dial_timeout(connection, true),
            ConnectionEvent::KeepAlive { connection } => self.keep_alive(connection),
            ConnectionEvent::Idle { connection, side } => self.check_idle(connection, side),
            ConnectionEvent::Drain { connection, from } => self.drain(connection, from),
            ConnectionEvent::Retry { connection, from, retry } => self.retry(connection, from, retry),
        }
    }

    /// A packet whose connection or receiver is gone.
    fn undelivered(&mut self, event: &ConnectionEvent) {
        let now = self.now();
        if let ConnectionEvent::Packet { packet: Packet::Frame(_, frame, _), .. } = event {
            self.hash.trace(|trace| trace.dropped(now, frame, DropReason::ConnectionLost));
        }
    }

    // Inputs and outputs.

    /// Hands a running node an input. `number` is that of the message, where it is one.
    pub(super) fn input(&mut self, id: NodeId, input: Input, number: u64) {
        if self.is_deaf(id) {
            return;
        }
        let output = self.handle(id, input, number);
        self.take(id, output);
        self.end_if_left(id);
    }

    fn handle(&mut self, id: NodeId, input: Input, number: u64) -> Box<Output> {
        let now = self.now();
        self.hash.input((now, self.sequence), id, &input, number);
        let node = &mut self.nodes[place(id)];
        node.handled += 1;
        let clocks = node.clock.now(now);
        let replica = node.replica.as_mut().expect("only a process takes inputs");
        let mut output = self.output.take().unwrap_or_default();
        if let Err(message) = guarded(|| replica.handle_into(clocks, input, &mut output)) {
            // What the replica was about to do stays with it: its own output is here instead, and empty.
            self.dies(id, message);
        }
        output
    }

    /// A replica broke an invariant of its own: its process ends, and with it soon the run.
    pub(super) fn dies(&mut self, id: NodeId, message: String) {
        self.died.get_or_insert((id, message));
        // What it was about to do stays undone; the run looks no further than this event.
        self.nodes[place(id)].process = Process::Paused;
    }

    /// Asks a node what it answers later, over a path that no fault touches; `None`: it does not run.
    pub(super) fn examine(&mut self, id: NodeId, request: ClientRequest) -> Option<RequestId> {
        let node = &mut self.nodes[place(id)];
        if !matches!(node.process, Process::Running) {
            return None;
        }
        node.last_request += 1;
        let request_id = RequestId(node.last_request);
        self.examined.insert((id, request_id), None);
        let output = self.handle(id, Input::Client { request_id, request }, 0);
        self.take(id, output);
        Some(request_id)
    }

    /// The answer to what was asked, if it has come.
    pub(super) fn take_examined(&mut self, id: NodeId, request: RequestId) -> Option<ClientResponse> {
        let answered = self.examined.get(&(id, request)).is_some_and(Option::is_some);
        if answered { self.examined.remove(&(id, request)).flatten() } else { None }
    }

    /// Asks a node over a path that no fault touches and that takes no time.
    ///
    /// # Errors
    /// It gives no answer, as a sentence.
    pub(super) fn ask(&mut self, id: NodeId, request: ClientRequest) -> Result<ClientResponse, String> {
        self.running(id)?;
        let node = &mut self.nodes[place(id)];
        node.last_request += 1;
        let request_id = RequestId(node.last_request);
        let mut output = self.handle(id, Input::Client { request_id, request }, 0);
        let at = output.reply.iter().position(|(answered, _)| *answered == request_id);
        let response = at.map(|at| output.reply.remove(at).1);
        if let Some(response) = &response {
            self.hash.reply(request_id.0, response);
        }
        self.take(id, output);
        match response {
            Some(mut response) => {
                self.add_driver_counters(id, &mut response);
                Ok(response)
            }
            None => Err("it did not answer at once".to_owned()),
        }
    }

    /// The status of a node without its Merkle roots. It is no input, so nothing of it is hashed.
    ///
    /// # Errors
    /// As [`World::running`].
    pub(super) fn sample(&mut self, id: NodeId) -> Result<ClientResponse, String> {
        self.running(id)?;
        let node = &mut *self.nodes[place(id)];
        let replica = node.replica.as_mut().expect("it runs");
        let mut response = ClientResponse::Status(replica.sampled_status(node.clock.now(self.queue.now())));
        self.add_driver_counters(id, &mut response);
        Ok(response)
    }

    /// The replica of a node that can be asked.
    ///
    /// # Errors
    /// Why it can't, as a sentence.
    pub(super) fn running(&self, id: NodeId) -> Result<&Replica, String> {
        let node = &self.nodes[place(id)];
        match node.process {
            Process::Running => Ok(node.replica.as_ref().expect("a process has a replica")),
            Process::Down | Process::Starting => Err("its process is not running".to_owned()),
            Process::Paused => Err("it is paused".to_owned()),
        }
    }

    /// What the driver counts joins the replica's own counters in every status report.
    fn add_driver_counters(&self, id: NodeId, response: &mut ClientResponse) {
        let ClientResponse::Status(report) = response else { return };
        let node = &self.nodes[place(id)];
        let stored = node.replica.iter().flat_map(Replica::stored_counters);
        let own = node.counters.by_name().map(|(name, count)| (name.to_owned(), count));
        report.counters.extend(stored.chain(node.sent.by_name()).chain(own));
    }

    pub(super) fn take(&mut self, id: NodeId, mut output: Box<Output>) {
        let Output { durable, send, reply, hang_up, addresses, events } = &mut *output;
        // Links lead everywhere here: nobody needs to be told where another is.
        addresses.clear();
        for event in events.drain(..) {
            self.hash.event(&event);
            if self.log.len() < LOG_LINES_MAX {
                self.log.push(LogLine { time: self.queue.now(), node: id, event });
            } else {
                self.log_left_out += 1;
            }
        }
        // Nothing has been sent on these for long, so nothing that waits for the disk is for them.
        for peer in hang_up.drain(..) {
            self.hash.hang_up(peer);
            self.hang_up(id, peer);
        }
        let node = &mut self.nodes[place(id)];
        if !durable.is_empty() {
            self.hash.durable(durable, node.disk.last() + 1);
            node.disk.gather(std::mem::take(durable));
            self.begin_sync(id);
        }
        if !send.is_empty() || !reply.is_empty() {
            let mut effects = std::mem::take(&mut self.spare);
            for Send { to, lane, message } in send.drain(..) {
                self.messages += 1;
                let number = self.messages;
                let bytes = self.hash.send(to, lane, number, &message);
                effects.send.push(Outgoing { to, lane, number, bytes, message: Box::new(message) });
            }
            for (request_id, response) in reply.drain(..) {
                let bytes = self.hash.reply(request_id.0, &response);
                effects.reply.push((request_id, Box::new(response), bytes));
            }
            let releases_early = self.releases_early() || planted!(self.planted, AcknowledgeBeforeDurable);
            let node = &mut self.nodes[place(id)];
            let ticket = node.disk.last();
            if releases_early || (node.unreleased.is_empty() && node.disk.is_durable(ticket)) {
                self.carry_out(id, &mut effects);
                self.spare = effects;
            } else {
                node.unreleased.push_back((ticket, effects));
                node.counters.backpressure += u64::from(node.unreleased.len() == UNRELEASED_MAX);
            }
        }
        self.output = Some(output);
        self.plan_deadline(id);
    }

    #[cfg(test)]
    fn releases_early(&self) -> bool {
        self.settings.releases_early
    }
    #[cfg(not(test))]
    fn releases_early(&self) -> bool {
        false
    }

    /// Lets everything of an output go, and leaves the effects empty.
    pub(super) fn carry_out(&mut self, id: NodeId, effects: &mut Effects) {
        let now = self.now();
        for message in effects.send.drain(..) {
            let kind = MessageKind::of(&message.message);
            self.nodes[place(id)].sent.note_to(message.to, kind, u64::from(message.bytes));
            self.hash.trace(|trace| trace.leaves(now, MessageRef::Message(message.number)));
            self.send_message(id, message);
        }
        for (request_id, mut response, bytes) in effects.reply.drain(..) {
            if let Some(examined) = self.examined.get_mut(&(id, request_id)) {
                *examined = Some(*response);
                continue;
            }
            self.add_driver_counters(id, &mut response);
            let asked = self.nodes[place(id)].asking.remove(&request_id);
            let (connection, call) = asked.expect("the replica answers each request once");
            self.hash.trace(|trace| trace.leaves(now, MessageRef::Response(call)));
            let frame = Frame::Response(call, response);
            self.send_frame(connection, Side::Acceptor, hearsay_core::Lane::Data, frame, bytes);
        }
    }

    pub(super) fn take_request(&mut self, connection: ConnectionId, id: NodeId, call: u64, request: ClientRequest) {
        let node = &mut self.nodes[place(id)];
        if node.leaving.is_some() {
            return self.refuse_request(connection, id, call);
        }
        node.counters.requests += 1;
        node.last_request += 1;
        let request_id = RequestId(node.last_request);
        node.asking.insert(request_id, (connection, call));
        let now = self.queue.now();
        self.hash.trace(|trace| trace.taken(now, id, call, request_id));
        self.input(id, Input::Client { request_id, request }, 0);
    }

    // Timers.

    pub(super) fn plan_deadline(&mut self, id: NodeId) {
        let node = &mut self.nodes[place(id)];
        let Some(next) = node.replica.as_ref().and_then(Replica::next_deadline) else { return };
        if node.deadline.is_none_or(|planned| next.0 < planned) {
            node.deadline = Some(next.0);
            self.queue.push(next.0, Event::Deadline { node: id, time: next.0 });
        }
    }

    fn deadline(&mut self, id: NodeId, time: u64) {
        let now = self.now();
        let node = &mut self.nodes[place(id)];
        if node.deadline != Some(time) {
            return;
        }
        node.deadline = None;
        if node.process != Process::Running || node.unreleased.len() >= UNRELEASED_MAX {
            // Planned again when it goes on.
            return;
        }
        let due = node.replica.as_ref().and_then(Replica::next_deadline).is_some_and(|next| next.0 <= now);
        if due { self.input(id, Input::Deadline, 0) } else { self.plan_deadline(id) }
    }

    // Clients.

    pub(super) fn tell_client(&mut self, event: ClientEvent) {
        self.client_events.push_back(event);
    }

    /// What clients heard since this was asked last.
    pub(super) fn next_client_event(&mut self) -> Option<ClientEvent> {
        self.client_events.pop_front()
    }

    /// A client sends a request over its connection.
    pub(super) fn send_request(&mut self, connection: ConnectionId, call: u64, request: ClientRequest) {
        let (now, bytes) = (self.now(), self.hash.request(&request));
        self.hash.trace(|trace| trace.leaves(now, MessageRef::Request(call)));
        let frame = Frame::Request(call, Box::new(request));
        self.send_frame(connection, Side::Dialler, hearsay_core::Lane::Data, frame, bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_words_of_a_replica_are_kept() {
        assert_eq!(guarded(|| 7), Ok(7));
        assert_eq!(guarded(|| -> u8 { panic!("{} is broken", "it") }), Err("it is broken".to_owned()));
    }
}
