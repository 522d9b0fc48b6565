//! The transmission of packets and streams over links, and the effects of partitions.
//!
//! - A packet in a blocked direction is dropped and counted for its pair.
//! - A stream stalls if its frames are dropped or its recipient is down. It retains the frames and
//!   retries with backoff, or promptly when a new packet gets through. The frames are lost when the
//!   connection ends.
//! - A datagram is transmitted before all queued frames. It can be lost, delayed or reordered, and
//!   is never retransmitted. QUIC removes duplicates by packet number.
//! - Each lane is ordered. Links have limited bandwidth, and the lane with the highest priority
//!   transmits first, even between the parts of a long frame.
//! - A lost stream packet arrives late instead, and delays later frames in its lane.
//! - Partitions also apply on arrival, so a slow packet cannot cross a partition that started while
//!   it was in flight. Such a frame is requeued ahead of all unsent frames.
//!
//! A *lane* is one of the prioritized streams of a connection, and a *frame* is one message on a
//! lane. A *pair* is a sender and a recipient, which is one direction of a link. A *degraded* link
//! has extra delay, loss or duplication because of a fault.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_core::links::limits::lane_index;
use hearsay_core::{Lane, PeerMessage};
use hearsay_plan::Zones;
use rand::Rng;

use hearsay_plan::Endpoint;

use crate::connection::{Connection, ConnectionId, Frame, Packet, Party, Queued, Side};
use crate::observe::trace::DropReason;
use crate::settings::{LinkSettings, MILLISECOND, PROBE_TIMEOUT, RETRY_DOUBLINGS_MAX, SECOND};
use crate::world::degraded_links::DegradedLinks;
use crate::world::node::Node;
use crate::world::prefetch::CacheAligned;
use crate::world::{ConnectionEvent, Event, World, node_index};

/// The maximum number of frames that a dialer buffers before its link is up.
const EARLY_MAX: usize = 1_024;

/// The size of a packet outside the streams.
const PACKET_BYTES: u32 = 60;

/// The size of a packet that carries stream data.
const STREAM_PACKET_BYTES: u32 = 1_452;

/// The number of bytes of a frame that are transmitted without interruption.
const PART_BYTES: u32 = 16 << 10;

/// A sender and a recipient.
pub(crate) type Pair = (Endpoint, Endpoint);

/// The network between all nodes and clients.
#[derive(Debug)]
pub(crate) struct Wire {
    pub(crate) zones: Zones,
    /// The extra latency of the requests and responses of each client slot that has failed over, in nanoseconds.
    pub(crate) detours: BTreeMap<u32, [u64; 2]>,
    pub(crate) link: LinkSettings,
    pub(crate) degraded: DegradedLinks,
    /// The blocked pairs, encoded by [`pair_code`].
    blocked: BTreeSet<u32>,
    /// The pairs of each filtered partition by its ID, and those of all other partitions under `None`.
    partitions: BTreeMap<Option<String>, BTreeSet<Pair>>,
    /// The number of packets that partitions have dropped for each pair.
    dropped: BTreeMap<Pair, u64>,
}

/// Whether a packet can reach its recipient.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Route {
    Open,
    /// A partition drops the packet.
    Blocked(Pair),
    /// The recipient's process is down.
    Silent,
}

impl Wire {
    pub(crate) fn new(link: LinkSettings) -> Wire {
        assert!(link.bandwidth > 0, "a link without bandwidth carries nothing");
        Wire {
            zones: Zones::default(),
            detours: BTreeMap::new(),
            link,
            degraded: DegradedLinks::default(),
            blocked: BTreeSet::new(),
            partitions: BTreeMap::new(),
            dropped: BTreeMap::new(),
        }
    }

    /// Replaces the set of blocked pairs.
    pub(crate) fn block(&mut self, pairs: BTreeSet<Pair>) {
        self.set_partition(None, pairs);
    }

    /// Replaces the pairs of a filtered partition, or with `None` those of all other partitions.
    pub(crate) fn set_partition(&mut self, fault: Option<String>, pairs: BTreeSet<Pair>) {
        self.partitions.insert(fault, pairs);
        self.partitions.retain(|_, pairs| !pairs.is_empty());
        self.blocked = self.partitions.values().flatten().map(pair_code).collect();
    }

    /// Returns the number of packets dropped so far for each pair.
    pub(crate) fn dropped(&self) -> &BTreeMap<Pair, u64> {
        &self.dropped
    }

    /// Sends a packet that no process receives.
    pub(crate) fn probe(&mut self, pair: Pair) {
        if self.blocked.contains(&pair_code(&pair)) {
            self.drop_packet(pair);
        }
    }

    /// Counts a packet that a partition dropped.
    fn drop_packet(&mut self, pair: Pair) {
        *self.dropped.entry(pair).or_default() += 1;
    }

    /// Returns whether a packet from side `from` can currently reach the other side.
    fn route(&self, nodes: &[CacheAligned<Node>], connection: &Connection, from: Side) -> Route {
        let source = connection.party(from);
        let destination = connection.party(from.other());
        if !self.blocked.is_empty() {
            let pair = (source.endpoint(), destination.endpoint());
            if self.blocked.contains(&pair_code(&pair)) {
                return Route::Blocked(pair);
            }
        }
        match destination {
            Party::Node(node) if !nodes[node_index(node)].exists() => Route::Silent,
            _ if connection.is_misdirected => Route::Silent,
            _ => Route::Open,
        }
    }

    /// Returns the latency between the zones of a connection, for packets from side `from`.
    fn distance(&self, connection: &Connection, from: Side) -> u64 {
        if self.zones.is_empty() {
            return 0;
        }
        match (connection.party(from), connection.party(from.other())) {
            (Party::Node(from), Party::Node(to)) => self.zones.latency_ms(from, to) * MILLISECOND,
            (Party::Client(slot), _) => self.detours.get(&slot).map_or(0, |[request, _]| *request),
            (_, Party::Client(slot)) => self.detours.get(&slot).map_or(0, |[_, response]| *response),
        }
    }

    /// Samples the latency of one packet and whether it is lost.
    fn sample_latency(&self, random: &mut impl Rng) -> (u64, bool) {
        let sample = random.next_u64();
        let jitter = ((sample & 0xffff_ffff) * self.link.jitter_ns) >> 32;
        let lost = ((sample >> 32) * 1_000_000) >> 32 < u64::from(self.link.loss_per_million);
        (self.link.latency_ns + jitter, lost)
    }

    /// Samples the latency of a packet that is retransmitted if it is lost.
    fn sample_reliable_latency(&self, random: &mut impl Rng) -> u64 {
        let (duration, lost) = self.sample_latency(random);
        duration + if lost { PROBE_TIMEOUT } else { 0 }
    }

    /// Returns the time that it takes to transmit `bytes` bytes.
    fn transmission_time(&self, bytes: u32) -> u64 {
        u64::from(bytes) * SECOND / self.link.bandwidth
    }

    /// Returns the approximate round-trip time of `pair`.
    pub(crate) fn round_trip(&self, pair: Pair) -> u64 {
        self.healthy_round_trip(pair)
            + self.degraded.median_delay(&pair)
            + self.degraded.median_delay(&(pair.1, pair.0))
    }

    /// Returns the approximate round-trip time if neither direction is degraded.
    fn healthy_round_trip(&self, pair: Pair) -> u64 {
        let distance_ms = match pair {
            (Endpoint::Node(one), Endpoint::Node(other)) => {
                self.zones.latency_ms(one, other) + self.zones.latency_ms(other, one)
            }
            _ => 0,
        };
        distance_ms * MILLISECOND + 2 * self.link.latency_ns + self.link.jitter_ns
    }
}

/// Encodes a pair as one integer, which makes the lookup for every packet cheap.
pub(crate) fn pair_code(pair: &Pair) -> u32 {
    let (from, to) = pair;
    let code = |end: &Endpoint| match end {
        Endpoint::Clients => 0,
        Endpoint::Node(node) => u32::from(node.0),
    };
    code(from) << 16 | code(to)
}

/// Returns the sender and recipient of packets that side `from` sends.
pub(crate) fn directed_pair(connection: &Connection, from: Side) -> Pair {
    (connection.party(from).endpoint(), connection.party(from.other()).endpoint())
}

impl World {
    /// Sends a packet outside the streams. The caller is responsible for any retry.
    pub(crate) fn send_packet(&mut self, id: ConnectionId, from: Side, packet: Packet) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        match self.wire.route(&self.nodes, connection, from) {
            Route::Open => {
                let at = now
                    + self.wire.distance(connection, from)
                    + self.wire.sample_reliable_latency(connection.direction(from).packet_noise.at(now));
                // `held` is the effect of a degraded link, or `None` if the link is healthy.
                let held = self.wire.degraded.packet(&directed_pair(connection, from), now, PACKET_BYTES);
                let (delay, duplicate_delay) = held.map_or((Some(0), None), |held| (held.delay, held.duplicate_delay));
                for late in [delay, duplicate_delay].into_iter().flatten() {
                    let packet = packet.clone();
                    self.queue.push(
                        at + late,
                        Event::At(ConnectionEvent::Packet { connection: id, to: from.other(), packet }),
                    );
                }
            }
            Route::Blocked(pair) => self.wire.drop_packet(pair),
            Route::Silent => {}
        }
    }

    /// Sends a message as an unreliable datagram. A closed side sends nothing.
    pub(crate) fn send_datagram(&mut self, id: ConnectionId, from: Side, message: (u64, Box<PeerMessage>), bytes: u32) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id).filter(|connection| connection.is_open(from)) else {
            return;
        };
        let pair = directed_pair(connection, from);
        let sender = connection.party(from);
        let route = self.wire.route(&self.nodes, connection, from);
        if let Party::Node(node) = sender {
            self.nodes[node_index(node)].counters.datagrams_sent += 1;
        }

        let frame = Frame::Message(message.0, message.1);
        if route != Route::Open {
            let reason = if route == Route::Silent { DropReason::NobodyThere } else { DropReason::Blocked };
            self.hash.trace(|trace| trace.dropped(now, &frame, reason));
            if let Route::Blocked(pair) = route {
                self.wire.drop_packet(pair);
            }
            return;
        }

        let distance = self.wire.distance(connection, from);
        let direction = connection.direction(from);
        // Streams are split into packets, so a datagram waits for at most one of them.
        let wait_time = direction.busy_until.saturating_sub(now).min(self.wire.transmission_time(STREAM_PACKET_BYTES));
        let duration = self.wire.transmission_time(bytes);
        direction.busy_until = direction.busy_until.max(now) + duration;
        let departed = now + wait_time + duration;

        let (latency, lost) = self.wire.sample_latency(direction.packet_noise.at(now));
        let held = self.wire.degraded.packet(&pair, departed, bytes);
        let delays = held.map_or([Some(0), None], |held| [held.delay, held.duplicate_delay]);
        if let Some(held) = held {
            direction.busy_until = direction.busy_until.max(held.busy_until);
        }

        // If the datagram was duplicated, only the earlier copy is delivered.
        let delay = if lost { None } else { delays.into_iter().flatten().min() };
        let Some(delay) = delay else {
            return self.hash.trace(|trace| trace.dropped(now, &frame, DropReason::Lost));
        };

        let Frame::Message(number, message) = frame else { unreachable!("the frame is a message") };
        let packet = Packet::Datagram(number, message);
        let at = departed + distance + latency + delay;
        self.queue.push(at, Event::At(ConnectionEvent::Packet { connection: id, to: from.other(), packet }));
        // The acknowledgment of a new packet reveals earlier losses.
        self.retry_early(id, from);
    }

    /// Sends a frame on a stream, or queues it if the link is busy. A closed side sends nothing.
    pub(crate) fn send_frame(&mut self, id: ConnectionId, from: Side, lane: Lane, frame: Frame, bytes: u32) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id).filter(|connection| connection.is_open(from)) else {
            return;
        };
        let sender = connection.party(from);
        let direction = connection.direction(from);
        if !direction.stalled && !direction.draining && direction.busy_until <= now {
            self.transmit_frame(id, from, Queued { lane, frame, bytes, remaining: bytes, requeued: false });
            return self.schedule_drain(id, from);
        }
        if !direction.queues.push(lane, frame, bytes)
            && let Party::Node(node) = sender
        {
            self.nodes[node_index(node)].counters.dropped_full += 1;
        }
        self.schedule_drain(id, from);
        self.retry_early(id, from);
    }

    /// Schedules the transmission of queued frames for when the link is free.
    fn schedule_drain(&mut self, id: ConnectionId, from: Side) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        let direction = connection.direction(from);
        if !direction.stalled && !direction.draining && !direction.queues.is_empty() {
            direction.draining = true;
            self.queue.push(direction.busy_until, Event::At(ConnectionEvent::Drain { connection: id, from }));
        }
    }

    /// Retries a stalled stream after one round trip if a new packet gets through, because the
    /// acknowledgment of that packet reveals the earlier losses.
    pub(crate) fn retry_early(&mut self, id: ConnectionId, from: Side) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        if !connection.direction(from).stalled {
            return;
        }
        let again_at = now + self.wire.round_trip(directed_pair(connection, from));
        match self.wire.route(&self.nodes, connection, from) {
            Route::Open => {
                let direction = connection.direction(from);
                if !direction.early_retry_scheduled {
                    direction.early_retry_scheduled = true;
                    direction.retry += 1;
                    let retry = direction.retry;
                    self.queue.push(again_at, Event::At(ConnectionEvent::Retry { connection: id, from, retry }));
                }
            }
            Route::Blocked(pair) => self.wire.drop_packet(pair),
            Route::Silent => {}
        }
    }

    /// Transmits a frame or its next part. The rest is requeued, so that lanes with higher priority
    /// can go first. Returns false if the stream stalls instead.
    fn transmit_frame(&mut self, id: ConnectionId, from: Side, queued: Queued) -> bool {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return false };
        let route = self.wire.route(&self.nodes, connection, from);
        let pair = directed_pair(connection, from);
        let distance = self.wire.distance(connection, from);
        let direction = connection.direction(from);

        if route == Route::Open {
            let lane = queued.lane;
            let part = queued.remaining.min(PART_BYTES);
            direction.busy_until = now + self.wire.transmission_time(part);
            let mut arrives =
                direction.busy_until + distance + self.wire.sample_reliable_latency(direction.noise.at(now));
            if let Some(held) = self.wire.degraded.frame(&pair, now, part, self.wire.healthy_round_trip(pair)) {
                // Later frames wait in their lanes, so the control lane keeps its priority.
                direction.busy_until = direction.busy_until.max(held.busy_until);
                arrives += held.delay.expect("a stream sends again what was lost");
            }

            // Frames of one lane arrive in order.
            let last = &mut direction.last_arrival[lane_index(lane)];
            let at = arrives.max(*last + 1);
            *last = at;
            if queued.remaining > part {
                direction.queues.put_back(Queued { remaining: queued.remaining - part, ..queued });
                return true;
            }

            let Queued { frame, bytes, .. } = queued;
            direction.in_flight += 1;
            let packet = Packet::Frame(lane, frame, bytes);
            self.queue.push(at, Event::At(ConnectionEvent::Packet { connection: id, to: from.other(), packet }));
            return true;
        }

        let reason = if route == Route::Silent { DropReason::NobodyThere } else { DropReason::Blocked };
        self.hash.trace(|trace| trace.dropped(now, &queued.frame, reason));
        direction.queues.put_back(queued);
        self.stall_stream(id, from);
        if let Route::Blocked(pair) = route {
            self.wire.drop_packet(pair);
        }
        false
    }

    /// Marks a stream as stalled and schedules a retry.
    fn stall_stream(&mut self, id: ConnectionId, from: Side) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        let direction = connection.direction(from);
        direction.stalled = true;
        direction.draining = false;
        direction.early_retry_scheduled = false;
        direction.retries = 0;
        direction.retry += 1;
        let retry = direction.retry;
        self.queue.push(now + PROBE_TIMEOUT, Event::At(ConnectionEvent::Retry { connection: id, from, retry }));
    }

    /// Applies the current partitions to an arriving packet. Returns `None` if it does not arrive.
    pub(crate) fn apply_partitions(&mut self, event: ConnectionEvent) -> Option<ConnectionEvent> {
        let ConnectionEvent::Packet { connection: id, to, packet } = event else { return Some(event) };
        let from = to.other();
        let connection = self.connections.get_mut(id)?;
        let pair = directed_pair(connection, from);
        let blocked = self.wire.blocked.contains(&pair_code(&pair));
        if let Packet::Frame(lane, ..) = packet {
            let open = connection.is_open(from);
            let direction = connection.direction(from);
            direction.in_flight -= 1;
            // To preserve order, a frame that follows a requeued frame is also requeued.
            if open && (blocked || direction.queues.has_requeued(lane)) {
                let Packet::Frame(lane, frame, bytes) = packet else {
                    unreachable!("the packet kind was checked above")
                };
                direction.queues.requeue(lane, frame, bytes);
                if !direction.stalled {
                    self.stall_stream(id, from);
                }
                if blocked {
                    self.wire.drop_packet(pair);
                }
                return None;
            }
        }
        if blocked {
            self.wire.drop_packet(pair);
            return None;
        }
        Some(ConnectionEvent::Packet { connection: id, to, packet })
    }

    /// Transmits queued frames until the link is busy or the queues are empty.
    pub(crate) fn drain(&mut self, id: ConnectionId, from: Side) {
        let now = self.now();
        loop {
            let Some(connection) = self.connections.get_mut(id).filter(|connection| connection.is_open(from)) else {
                return;
            };
            let direction = connection.direction(from);
            if direction.stalled {
                return;
            }
            if direction.queues.is_empty() {
                direction.draining = false;
                return;
            }
            direction.draining = true;
            if direction.busy_until > now {
                self.queue.push(direction.busy_until, Event::At(ConnectionEvent::Drain { connection: id, from }));
                return;
            }
            let queued = direction.queues.pop().expect("the queue is not empty");
            if !self.transmit_frame(id, from, queued) {
                return;
            }
        }
    }

    /// Resumes a stalled stream if its route is open, and otherwise schedules another retry with
    /// backoff. `retry` numbers the scheduled retries, and only the latest one takes effect.
    pub(crate) fn retry(&mut self, id: ConnectionId, from: Side, retry: u32) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id).filter(|connection| connection.is_open(from)) else {
            return;
        };
        let route = self.wire.route(&self.nodes, connection, from);
        let direction = connection.direction(from);
        if !direction.stalled || direction.retry != retry {
            return;
        }

        direction.early_retry_scheduled = false;
        if route == Route::Open && direction.in_flight > 0 && direction.queues.any_requeued() {
            // Wait until the frames still in flight are requeued too, so that order is preserved.
            direction.retry += 1;
            let retry = direction.retry;
            self.queue.push(now + PROBE_TIMEOUT, Event::At(ConnectionEvent::Retry { connection: id, from, retry }));
            return;
        }

        if route == Route::Open {
            direction.stalled = false;
            self.drain(id, from);
            return;
        }

        direction.retries += 1;
        direction.retry += 1;
        let retry = direction.retry;
        let wait = PROBE_TIMEOUT << direction.retries.min(RETRY_DOUBLINGS_MAX);
        self.queue.push(now + wait, Event::At(ConnectionEvent::Retry { connection: id, from, retry }));
        if let Route::Blocked(pair) = route {
            self.wire.drop_packet(pair);
        }
    }

    /// Resets the idle timer of side `to`, and of the sender if the acknowledgment gets through.
    fn note_received(&mut self, id: ConnectionId, to: Side) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        connection.end(to).heard = now;
        match self.wire.route(&self.nodes, connection, to) {
            Route::Open => {
                let back = now
                    + self.wire.link.latency_ns
                    + self.wire.distance(connection, to)
                    + self.wire.degraded.median_delay(&directed_pair(connection, to));
                let other = connection.end(to.other());
                other.heard = other.heard.max(back);
            }
            Route::Blocked(pair) => self.wire.drop_packet(pair),
            Route::Silent => {}
        }
    }

    /// Handles a packet at a side whose process can take input.
    pub(crate) fn arrive(&mut self, id: ConnectionId, to: Side, packet: Packet) {
        let now = self.now();
        let Some(connection) = self.connections.get_mut(id) else { return };
        let open = connection.is_open(to);
        if !open && let Packet::Frame(_, frame, _) = &packet {
            self.hash.trace(|trace| trace.dropped(now, frame, DropReason::ConnectionLost));
        }
        match packet {
            Packet::Initial => self.accept(id),
            Packet::Frame(..) | Packet::Datagram(..) | Packet::Ping if !open => self.send_packet(id, to, Packet::Reset),
            _ if !open => {}
            Packet::Accepted => self.answered(id),
            Packet::Ping => self.note_received(id, to),
            Packet::Datagram(number, message) => {
                if let Party::Node(node) = connection.party(to) {
                    self.nodes[node_index(node)].counters.datagrams_received += 1;
                }
                self.note_received(id, to);
                self.take_frame(id, to, Lane::Control, Frame::Message(number, message));
            }
            Packet::Reset => self.lost(id, to, "reset by peer", false),
            Packet::Close { duplicate } => self.lost(id, to, "closed by peer", duplicate),
            Packet::Frame(lane, frame, _) => {
                self.note_received(id, to);
                self.take_frame(id, to, lane, frame);
            }
        }
    }

    /// Passes a received frame to the handshake, the replica or the client.
    pub(crate) fn take_frame(&mut self, id: ConnectionId, to: Side, lane: Lane, frame: Frame) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        let receiver = connection.party(to);
        let sender = connection.party(to.other());
        let up = connection.ends[to as usize].up;
        match (frame, receiver, sender) {
            (Frame::Probe, ..) => {}
            (Frame::Hello, ..) if to == Side::Acceptor => self.offer_accepted(id),
            (Frame::Hello, ..) => self.offer_dialled(id),
            (Frame::Message(number, message), Party::Node(node), Party::Node(from)) => {
                if up {
                    self.input(node, hearsay_core::Input::Peer { from, message: *message }, number);
                } else if to == Side::Dialler && connection.early.len() < EARLY_MAX {
                    // The frame overtook the acceptor's hello, so it waits until the link is up.
                    connection.early.push((lane, Frame::Message(number, message)));
                }
            }
            (Frame::Request(call, request), Party::Node(node), _) => self.take_request(id, node, call, *request),
            (Frame::Response(call, response), Party::Client(slot), _) => {
                self.notify_client(crate::world::ClientEvent::Response {
                    slot,
                    connection: id,
                    call,
                    response: *response,
                });
            }
            (frame, receiver, sender) => unreachable!("{sender:?} sends {frame:?} to {receiver:?}"),
        }
    }
}
