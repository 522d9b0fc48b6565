//! The simulated world: all nodes, connections and scheduled events.
//!
//! [`World::step`] processes one event at a time, in order of time and scheduling. This file routes
//! events and passes inputs and outputs between the replicas and the world. The submodules add the
//! behavior of processes, disks and links.
//!
//! A *replica* is the state machine of a node, which is the same code as in a real node. The world
//! acts as its *driver*: it supplies the clock, the disk and the network. A *lane* is one of the
//! prioritized streams of a connection. A *ticket* is the sequence number of a batch of disk
//! writes. A *planted* bug is one that is enabled on purpose, to test that the checkers find it.

pub(crate) mod addresses;
mod degraded_links;
mod event;
pub(crate) mod event_queue;
pub(crate) mod links;
pub(crate) mod node;
mod prefetch;
mod processes;
mod ring;
pub(crate) mod shutdown;
mod syncs;
pub(crate) mod wire;

use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};

use hearsay_core::{
    ClientRequest, ClientResponse, Cluster, ClusterConfig, ConfigError, CoverageCounts, Input, Joining, NodeId, Output,
    Planted, Replica, RequestId, Send, planted,
};
use hearsay_faults::ActionError;
use hearsay_plan::Zones;

use crate::connection::{ConnectionId, Frame, Packet, Party, Side};
use crate::observe::inspector::{SharedInspector, inspect};
use crate::observe::run_hash::{RunHash, Watch};
use crate::observe::trace::{DropReason, MessageRef};
use crate::random::noise::Noise;
use crate::settings::{Settings, UNRELEASED_MAX};
use crate::world::event_queue::EventQueue;
use crate::world::links::Connections;
use crate::world::node::{Effects, Node, Outgoing, Process};
use crate::world::prefetch::CacheAligned;
use crate::world::wire::Wire;

pub(crate) use event::{ClientEvent, ConnectionEvent, Event, Step, Wake};

/// The maximum number of log lines stored for all nodes together.
const LOG_LINES_MAX: usize = 200_000;
/// The queue length at which a paused process drops packets that are not stream frames.
const WAITING_MAX: usize = 16_384;

/// A line of a node's log.
#[derive(Debug)]
pub(crate) struct LogLine {
    pub(crate) time: u64,
    pub(crate) node: NodeId,
    pub(crate) event: hearsay_core::Event,
}

impl LogLine {
    pub(crate) fn text(&self) -> String {
        use hearsay_core::Event;
        match &self.event {
            Event::PeerUp(peer) => format!("{peer} is alive"),
            Event::PeerDown(peer) => format!("{peer} is marked down"),
            Event::CatchingUp => "catching up".to_owned(),
            Event::CaughtUp => "caught up".to_owned(),
            Event::Ring(text) => text.clone(),
            Event::Warning(text) => format!("warning: {text}"),
        }
    }
}

/// The complete state of a simulated cluster and its network.
#[derive(Debug)]
pub(crate) struct World {
    pub(crate) seed: u64,
    pub(crate) settings: Settings,
    /// The configuration and ring that all nodes share.
    pub(crate) cluster: Cluster,
    request_timeout_ms: u64,
    link_idle_timeout_ms: u64,
    link_keep_alive_ms: u64,
    pub(crate) planted: Planted,
    /// The join configuration of each node that is not an initial member.
    pub(crate) joining: BTreeMap<NodeId, Joining>,
    /// `None` if no fault affects addresses or names, so that every dial finds its peer.
    pub(crate) addresses: Option<addresses::Addresses>,
    pub(crate) queue: EventQueue<Event>,
    pub(crate) nodes: Vec<CacheAligned<Node>>,
    pub(crate) connections: Connections,
    /// The number of dials so far for each pair.
    pub(crate) dialled: BTreeMap<(Party, NodeId), u64>,
    pub(crate) wire: Wire,
    /// The digest of all events so far. It also records the trace, if one was requested.
    pub(crate) hash: RunHash,
    pub(crate) inspector: Option<SharedInspector>,
    /// The sequence number of the event that is being processed.
    pub(crate) sequence: u64,
    /// The number of events processed so far.
    events: u64,
    /// The number of peer messages so far, which is used to number them.
    messages: u64,
    /// The network events that the clients have not handled yet.
    client_events: VecDeque<ClientEvent>,
    /// Empty buffers that are reused for outputs that need not wait for the disk.
    pub(crate) spare: Effects,
    /// An empty output that is reused for each input.
    output: Option<Box<Output>>,
    pub(crate) log: Vec<LogLine>,
    pub(crate) log_lines_omitted: u64,
    /// The first node whose replica panicked, and the panic message.
    died: Option<(NodeId, String)>,
    /// The requests from [`World::begin_direct_request`] whose responses have not been collected.
    /// The value is `None` until the response arrives.
    direct_requests: BTreeMap<(NodeId, RequestId), Option<ClientResponse>>,
    /// The coverage counts of processes that have exited.
    pub(crate) marks: CoverageCounts,
}

/// Runs replica code and converts a panic into its message.
pub(crate) fn catch_panic<T>(act: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(act)).map_err(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        text.or_else(|| panic.downcast_ref::<&str>().map(|&text| text.to_owned())).unwrap_or_default()
    })
}

/// Returns the index of a node in `World::nodes`. Nodes are numbered n1, n2, ...
pub(crate) fn node_index(node: NodeId) -> usize {
    usize::from(node.0) - 1
}

impl World {
    /// Creates a world in which no node is started.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid or the members are not numbered from n1
    /// without gaps.
    pub(crate) fn new(
        config: &ClusterConfig,
        seed: u64,
        settings: Settings,
        watch: Watch,
    ) -> Result<World, ConfigError> {
        let cluster = Cluster::new(config.clone().unattended())?;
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
            link_idle_timeout_ms: hearsay_core::links::limits::idle_timeout_ms(config),
            link_keep_alive_ms: hearsay_core::links::limits::keep_alive_ms(config),
            cluster,
            planted: Planted::default(),
            joining: BTreeMap::new(),
            addresses: None,
            queue: EventQueue::new(),
            nodes: members.iter().map(node).map(CacheAligned::new).collect(),
            connections: Connections::new(members.len()),
            dialled: BTreeMap::new(),
            wire: Wire::new(settings.link),
            hash: RunHash::new(watch),
            inspector: None,
            sequence: 0,
            events: 0,
            messages: 0,
            client_events: VecDeque::new(),
            spare: Effects::default(),
            output: None,
            log: Vec::new(),
            log_lines_omitted: 0,
            died: None,
            direct_requests: BTreeMap::new(),
            marks: CoverageCounts::default(),
        })
    }

    /// Places the nodes in zones.
    pub(crate) fn in_zones(mut self, zones: &Zones) -> Result<World, ConfigError> {
        if !zones.is_empty() {
            self.cluster = zones.build_cluster(self.cluster.config())?;
            self.wire.zones = zones.clone();
        }
        Ok(self)
    }

    /// Plants a bug in every node.
    pub(crate) fn with(self, planted: Planted) -> World {
        World { planted, ..self }
    }

    /// Returns the virtual time in nanoseconds.
    pub(crate) fn now(&self) -> u64 {
        self.queue.now()
    }

    /// Returns a coordinator's request timeout in nanoseconds.
    pub(crate) fn request_timeout(&self) -> u64 {
        self.request_timeout_ms.saturating_mul(1_000_000)
    }

    /// Returns the number of events processed so far.
    pub(crate) fn events(&self) -> u64 {
        self.events
    }

    /// Returns the coverage counts of all past and current processes.
    pub(crate) fn marks(&self) -> CoverageCounts {
        let mut marks = self.marks.clone();
        for replica in self.nodes.iter().filter_map(|node| node.replica.as_ref()) {
            marks.add(&replica.marks());
        }
        marks
    }

    /// Returns the first node whose replica panicked, and the panic message.
    pub(crate) fn died(&self) -> Option<&(NodeId, String)> {
        self.died.as_ref()
    }

    /// Processes the next event.
    pub(crate) fn step(&mut self) -> Step {
        let Some((sequence, event)) = self.queue.pop() else { return Step::Nothing };
        self.sequence = sequence;
        self.events += 1;
        self.prefetch();
        match event {
            Event::At(event) => {
                if let Some(event) = self.apply_partitions(event) {
                    self.handle_connection_event(event);
                }
            }
            Event::Boot { node, starts } => self.boot(node, starts),
            Event::Deadline { node, time } => self.deadline(node, time),
            Event::Synced { node, starts } => self.synced(node, starts),
            Event::Leaving { node, starts } => self.poll_shutdown(node, starts),
            Event::Wake(wake) => return Step::Wake(wake),
        }
        Step::World
    }

    /// Handles a connection event, or queues it if the process is paused or blocked on its disk.
    pub(crate) fn handle_connection_event(&mut self, event: ConnectionEvent) {
        let (id, side) = event.target();
        let Some(connection) = self.connections.get_mut(id) else { return self.trace_undelivered(&event) };
        if let Party::Node(node) = connection.party(side) {
            let node = &mut self.nodes[node_index(node)];
            if !node.exists() {
                return self.trace_undelivered(&event);
            }
            if node.process == Process::Paused || node.unreleased.len() >= UNRELEASED_MAX {
                let is_frame = |packet: &Packet| matches!(packet, Packet::Frame(..));
                // This models a full socket buffer. Stream frames are kept because they would be
                // retransmitted. Their number is bounded because the sender gives up after the idle
                // timeout.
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

    /// Traces a frame whose connection or recipient no longer exists.
    fn trace_undelivered(&mut self, event: &ConnectionEvent) {
        let now = self.now();
        if let ConnectionEvent::Packet { packet: Packet::Frame(_, frame, _), .. } = event {
            self.hash.trace(|trace| trace.dropped(now, frame, DropReason::ConnectionLost));
        }
    }

    // Inputs and outputs.

    /// Passes an input to a running node and applies its output. `number` identifies a peer message
    /// in the run hash and the trace, and is 0 for other inputs.
    pub(crate) fn input(&mut self, id: NodeId, input: Input, number: u64) {
        if self.ignores_input(id) {
            return;
        }
        let output = self.handle(id, input, number);
        self.apply_output(id, output);
        self.stop_if_retired(id);
    }

    /// Hashes an input, passes it to the replica, and returns the output without applying it.
    fn handle(&mut self, id: NodeId, input: Input, number: u64) -> Box<Output> {
        let now = self.now();
        self.hash.input((now, self.sequence), id, &input, number);
        let node = &mut *self.nodes[node_index(id)];
        node.handled += 1;
        let clocks = node.clock.now(now);
        let replica = node.replica.as_mut().expect("only a process takes inputs");
        let mut output = self.output.take().unwrap_or_default();
        inspect(self.inspector.as_ref(), |inspector| {
            let caller = match &input {
                Input::Client { request_id, .. } => node.open_requests.get(request_id),
                _ => None,
            };
            // The harness's probes have the call number 0.
            inspector.input(replica, clocks, &input, caller.map(|&(_, call)| call).filter(|&call| call > 0));
        });
        match catch_panic(|| replica.step_into(clocks, input, &mut output)) {
            Ok(()) => inspect(self.inspector.as_ref(), |inspector| inspector.output(id, replica, &output)),
            // The partial output stays inside the replica, so `output` is empty.
            Err(message) => self.record_panic(id, message),
        }
        output
    }

    /// Records that a replica panicked, which ends the run.
    pub(crate) fn record_panic(&mut self, id: NodeId, message: String) {
        self.died.get_or_insert((id, message));
        // Pausing prevents any further output. The run stops after this event.
        self.nodes[node_index(id)].process = Process::Paused;
    }

    /// Sends a request whose response comes later, bypassing the network and its faults. Returns
    /// `None` if the node is not running.
    pub(crate) fn begin_direct_request(&mut self, id: NodeId, request: ClientRequest) -> Option<RequestId> {
        let node = &mut self.nodes[node_index(id)];
        if !matches!(node.process, Process::Running) {
            return None;
        }
        node.last_request += 1;
        let request_id = RequestId(node.last_request);
        self.direct_requests.insert((id, request_id), None);
        let output = self.handle(id, Input::Client { request_id, request }, 0);
        self.apply_output(id, output);
        Some(request_id)
    }

    /// Removes and returns the response to a request from [`World::begin_direct_request`], if it
    /// has arrived.
    pub(crate) fn take_direct_response(&mut self, id: NodeId, request: RequestId) -> Option<ClientResponse> {
        let answered = self.direct_requests.get(&(id, request)).is_some_and(Option::is_some);
        if answered { self.direct_requests.remove(&(id, request)).flatten() } else { None }
    }

    /// Sends a request and returns the response in zero time, bypassing the network and its faults.
    ///
    /// # Errors
    /// Returns an error if the node is not running or does not respond immediately.
    pub(crate) fn ask(&mut self, id: NodeId, request: ClientRequest) -> Result<ClientResponse, ActionError> {
        self.running(id)?;
        let node = &mut self.nodes[node_index(id)];
        node.last_request += 1;
        let request_id = RequestId(node.last_request);
        let mut output = self.handle(id, Input::Client { request_id, request }, 0);
        let at = output.reply.iter().position(|(answered, _)| *answered == request_id);
        let response = at.map(|at| output.reply.remove(at).1);
        if let Some(response) = &response {
            self.hash.reply(request_id.0, response);
        }
        self.apply_output(id, output);
        match response {
            Some(mut response) => {
                self.add_driver_counters(id, &mut response);
                Ok(response)
            }
            None => Err("it did not answer at once".into()),
        }
    }

    /// Returns a node's status without its Merkle roots. This is not an input and is not hashed.
    ///
    /// # Errors
    /// Returns an error if the node is not running.
    pub(crate) fn sample(&mut self, id: NodeId) -> Result<ClientResponse, ActionError> {
        self.running(id)?;
        let node = &mut *self.nodes[node_index(id)];
        let replica = node.replica.as_mut().expect("the node is running");
        let mut response = ClientResponse::Status(replica.quick_status(node.clock.now(self.queue.now())));
        self.add_driver_counters(id, &mut response);
        Ok(response)
    }

    /// Returns the replica of a running node.
    ///
    /// # Errors
    /// Returns an error if the node is down, starting or paused.
    pub(crate) fn running(&self, id: NodeId) -> Result<&Replica, ActionError> {
        let node = &self.nodes[node_index(id)];
        match node.process {
            Process::Running => Ok(node.replica.as_ref().expect("a process has a replica")),
            Process::Down | Process::Starting => Err("its process is not running".into()),
            Process::Paused => Err("it is paused".into()),
        }
    }

    /// Adds the driver's counters to a status response.
    fn add_driver_counters(&self, id: NodeId, response: &mut ClientResponse) {
        let ClientResponse::Status(report) = response else { return };
        let node = &self.nodes[node_index(id)];
        let stored = node.replica.iter().flat_map(Replica::stored_counters);
        let own = node.counters.by_name().map(|(name, count)| (name.to_owned(), count));
        report.counters.extend(stored.chain(node.sent.by_name()).chain(own));
        report.counters.insert("disk_bytes".to_owned(), node.disk.bytes());
    }

    /// Applies a replica's output. Messages and responses wait until all earlier writes are
    /// durable.
    pub(crate) fn apply_output(&mut self, id: NodeId, mut output: Box<Output>) {
        let Output { durable, send, reply, hang_up, addresses, events } = &mut *output;
        for (peer, address) in addresses.drain(..) {
            if let Some(known) = &mut self.addresses {
                known.on_announced(id, peer, &address);
            }
        }

        for event in events.drain(..) {
            self.hash.event(&event);
            if self.log.len() < LOG_LINES_MAX {
                self.log.push(LogLine { time: self.queue.now(), node: id, event });
            } else {
                self.log_lines_omitted += 1;
            }
        }

        // The replica closes only links that are idle or dead. No output that waits for the disk
        // needs them, so they can be closed immediately.
        for peer in hang_up.drain(..) {
            self.hash.hang_up(peer);
            self.hang_up(id, peer);
        }

        let node = &mut self.nodes[node_index(id)];
        if !durable.is_empty() {
            self.hash.durable(durable, node.disk.last() + 1);
            node.disk.append(std::mem::take(durable));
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
            let node = &mut self.nodes[node_index(id)];
            let ticket = node.disk.last();
            if releases_early || (node.unreleased.is_empty() && node.disk.is_durable(ticket)) {
                self.release_effects(id, &mut effects);
                self.spare = effects;
            } else {
                node.unreleased.push_back((ticket, effects));
                node.counters.backpressure += u64::from(node.unreleased.len() == UNRELEASED_MAX);
            }
        }

        self.output = Some(output);
        self.schedule_deadline(id);
    }

    /// Returns whether outputs skip the wait for the disk. Only tests enable this.
    #[cfg(test)]
    fn releases_early(&self) -> bool {
        self.settings.releases_early
    }
    #[cfg(not(test))]
    fn releases_early(&self) -> bool {
        false
    }

    /// Sends the messages and responses in `effects`, leaving it empty.
    pub(crate) fn release_effects(&mut self, id: NodeId, effects: &mut Effects) {
        let now = self.now();
        for message in effects.send.drain(..) {
            let kind = message.message.kind();
            self.nodes[node_index(id)].sent.note_to(message.to, kind, u64::from(message.bytes));
            self.hash.trace(|trace| trace.leaves(now, MessageRef::Message(message.number)));
            self.send_message(id, message);
        }
        for (request_id, mut response, bytes) in effects.reply.drain(..) {
            if let Some(direct_requests) = self.direct_requests.get_mut(&(id, request_id)) {
                *direct_requests = Some(*response);
                continue;
            }
            self.add_driver_counters(id, &mut response);
            let caller = self.nodes[node_index(id)].open_requests.remove(&request_id);
            let (connection, call) = caller.expect("the replica answers each request once");
            self.hash.trace(|trace| trace.leaves(now, MessageRef::Response(call)));
            let frame = Frame::Response(call, response);
            self.send_frame(connection, Side::Acceptor, hearsay_core::Lane::Data, frame, bytes);
        }
    }

    /// Accepts a client request, or rejects it if the node is stopping.
    pub(crate) fn take_request(&mut self, connection: ConnectionId, id: NodeId, call: u64, request: ClientRequest) {
        let node = &mut self.nodes[node_index(id)];
        if node.leaving.is_some() {
            return self.refuse_request(connection, id, call);
        }
        node.counters.requests += 1;
        node.last_request += 1;
        let request_id = RequestId(node.last_request);
        node.open_requests.insert(request_id, (connection, call));
        let now = self.queue.now();
        self.hash.trace(|trace| trace.taken(now, id, call, request_id));
        self.input(id, Input::Client { request_id, request }, 0);
    }

    // Timers.

    /// Schedules the replica's next deadline, unless an earlier one is already scheduled.
    pub(crate) fn schedule_deadline(&mut self, id: NodeId) {
        let node = &mut self.nodes[node_index(id)];
        let Some(next) = node.replica.as_ref().and_then(Replica::next_deadline) else { return };
        if node.deadline.is_none_or(|planned| next.0 < planned) {
            node.deadline = Some(next.0);
            self.queue.push(next.0, Event::Deadline { node: id, time: next.0 });
        }
    }

    /// Handles the deadline event that was scheduled for `time`, unless it has been replaced.
    fn deadline(&mut self, id: NodeId, time: u64) {
        let now = self.now();
        let node = &mut self.nodes[node_index(id)];
        if node.deadline != Some(time) {
            return;
        }
        node.deadline = None;
        if node.process != Process::Running || node.unreleased.len() >= UNRELEASED_MAX {
            // The deadline is scheduled again when the process can take input.
            return;
        }
        let due = node.replica.as_ref().and_then(Replica::next_deadline).is_some_and(|next| next.0 <= now);
        if due { self.input(id, Input::Deadline, 0) } else { self.schedule_deadline(id) }
    }

    // Clients.

    /// Queues a network event for a client.
    pub(crate) fn notify_client(&mut self, event: ClientEvent) {
        self.client_events.push_back(event);
    }

    /// Removes and returns the oldest pending client event.
    pub(crate) fn next_client_event(&mut self) -> Option<ClientEvent> {
        self.client_events.pop_front()
    }

    /// Sends a client request over `connection`.
    pub(crate) fn send_request(&mut self, connection: ConnectionId, call: u64, request: ClientRequest) {
        let now = self.now();
        let bytes = self.hash.request(&request);
        self.hash.trace(|trace| trace.leaves(now, MessageRef::Request(call)));
        let frame = Frame::Request(call, Box::new(request));
        self.send_frame(connection, Side::Dialler, hearsay_core::Lane::Data, frame, bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_converted_to_its_message() {
        assert_eq!(catch_panic(|| 7), Ok(7));
        assert_eq!(catch_panic(|| -> u8 { panic!("{} is broken", "it") }), Err("it is broken".to_owned()));
    }
}
