//! The data types of a simulated QUIC connection: two sides, two directions, and three ordered
//! lanes (prioritized streams) in each direction.
//!
//! ```text
//! dialer: Initial ->            <- Accepted          a client can send after 1 round trip
//!         Hello (control) ->    <- Hello (control)   between nodes, the acceptor's link is up
//!                                                    after 1.5 round trips, the dialer's after 2
//! ```
//!
//! A side can end in three ways. It times out when idle, without notifying the peer. It is closed
//! on purpose, which notifies the peer. Or it sends to a restarted peer and receives a reset.
//!
//! The behavior is in [`crate::world::wire`] (packets and streams) and [`crate::world::links`]
//! (handshakes).
//!
//! The *dialer* opens a connection, and the *acceptor* receives it.

use std::collections::VecDeque;

pub(crate) use hearsay_core::links::Side;
use hearsay_core::links::limits::{LANES, has_room, lane_index};
use hearsay_core::{ClientRequest, ClientResponse, Lane, NodeId, PeerMessage};

use hearsay_plan::Endpoint;

use crate::random::noise::Noise;

/// Identifies a connection. An ID is never reused within a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ConnectionId {
    pub(crate) index: u32,
    pub(crate) generation: u32,
}

/// A node or client at one end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Party {
    Node(NodeId),
    /// A client, identified by its slot.
    Client(u32),
}

impl Party {
    /// Returns the endpoint to which network faults apply. All clients share one endpoint.
    pub(crate) fn endpoint(self) -> Endpoint {
        match self {
            Party::Node(node) => Endpoint::Node(node),
            Party::Client(_) => Endpoint::Clients,
        }
    }
}

/// A unit of data on a stream. Payloads are boxed because every event is as large as the largest
/// variant and is moved several times.
#[derive(Clone, Debug)]
pub(crate) enum Frame {
    Hello,
    /// An empty frame that tests whether the connection is alive.
    Probe,
    /// A peer message, with the number that identifies it in the run hash.
    Message(u64, Box<PeerMessage>),
    /// A client request, with its call number.
    Request(u64, Box<ClientRequest>),
    /// A response, with the call number of its request.
    Response(u64, Box<ClientResponse>),
}

/// A packet between the two sides of a connection.
#[derive(Clone, Debug)]
pub(crate) enum Packet {
    /// The dialer's first packet.
    Initial,
    /// The acceptor's response to `Initial`.
    Accepted,
    /// A stream frame, with its size in bytes.
    Frame(Lane, Frame, u32),
    /// An unreliable message, with the number that identifies it in the run hash.
    Datagram(u64, Box<PeerMessage>),
    /// A keep-alive packet.
    Ping,
    /// The response to a packet for a connection that the receiver does not know.
    Reset,
    /// An intentional close. `duplicate` means that the pair uses another connection instead.
    Close { duplicate: bool },
}

/// The state of a connection at one side.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct End {
    /// Whether this side has the connection open.
    pub(crate) open: bool,
    /// For a node, whether this connection is its link to the peer. For a client, whether the
    /// handshake is complete.
    pub(crate) up: bool,
    /// The time at which this side last received something from the peer.
    pub(crate) heard: u64,
}

#[derive(Debug)]
struct PendingFrame {
    frame: Frame,
    bytes: u32,
    remaining: u32,
}

/// The send queues of the three lanes. They are usually empty and then need no allocation.
#[derive(Debug, Default)]
pub(crate) struct LaneQueues(Option<Box<[LaneQueue; 3]>>);

#[derive(Debug, Default)]
struct LaneQueue {
    frames: VecDeque<PendingFrame>,
    bytes: usize,
    /// The number of frames at the front that were in flight and were requeued for retransmission.
    /// They do not count toward the queue limits.
    requeued: usize,
}

/// A frame that was removed from its queue.
#[derive(Debug)]
pub(crate) struct Queued {
    pub(crate) lane: Lane,
    pub(crate) frame: Frame,
    pub(crate) bytes: u32,
    /// The number of bytes not yet transmitted. The frame arrives with its last part.
    pub(crate) remaining: u32,
    /// Whether the frame is a retransmission.
    pub(crate) requeued: bool,
}

impl LaneQueues {
    fn lane(&mut self, lane: Lane) -> &mut LaneQueue {
        &mut self.0.get_or_insert_default()[lane_index(lane)]
    }

    fn lanes(&self) -> &[LaneQueue] {
        self.0.as_deref().map_or(&[], |lanes| lanes)
    }

    /// Queues a frame of size `bytes`. Returns false if the lane is full.
    pub(crate) fn push(&mut self, lane: Lane, frame: Frame, bytes: u32) -> bool {
        let queue = self.lane(lane);
        if !has_room(lane, queue.frames.len() - queue.requeued, queue.bytes, bytes as usize) {
            return false;
        }
        queue.bytes += bytes as usize;
        queue.frames.push_back(PendingFrame { frame, bytes, remaining: bytes });
        true
    }

    /// Returns the queued frames, lane by lane.
    pub(crate) fn frames(&self) -> impl Iterator<Item = &Frame> {
        self.lanes().iter().flat_map(|queue| &queue.frames).map(|waiting| &waiting.frame)
    }

    /// Puts a frame that was just popped back at the front of its lane.
    pub(crate) fn put_back(&mut self, queued: Queued) {
        let Queued { lane, frame, bytes, remaining, requeued } = queued;
        let queue = self.lane(lane);
        if requeued {
            queue.requeued += 1;
        } else {
            queue.bytes += bytes as usize;
        }
        queue.frames.push_front(PendingFrame { frame, bytes, remaining });
    }

    /// Requeues a frame that was in flight and did not arrive, after earlier retransmissions in its
    /// lane. The number of such frames is bounded by the number that were in flight.
    pub(crate) fn requeue(&mut self, lane: Lane, frame: Frame, bytes: u32) {
        let queue = self.lane(lane);
        queue.frames.insert(queue.requeued, PendingFrame { frame, bytes, remaining: bytes });
        queue.requeued += 1;
    }

    /// Returns whether `lane` has frames to retransmit.
    pub(crate) fn has_requeued(&self, lane: Lane) -> bool {
        self.lanes().get(lane_index(lane)).is_some_and(|queue| queue.requeued > 0)
    }

    /// Returns whether any lane has frames to retransmit.
    pub(crate) fn any_requeued(&self) -> bool {
        self.lanes().iter().any(|queue| queue.requeued > 0)
    }

    /// Removes the first frame of the non-empty lane with the highest priority.
    pub(crate) fn pop(&mut self) -> Option<Queued> {
        let lanes = self.0.as_mut()?;
        let lane = LANES.into_iter().find(|&lane| !lanes[lane_index(lane)].frames.is_empty())?;
        let queue = &mut lanes[lane_index(lane)];
        let PendingFrame { frame, bytes, remaining } = queue.frames.pop_front()?;
        let requeued = queue.requeued > 0;
        if requeued {
            queue.requeued -= 1;
        } else {
            queue.bytes -= bytes as usize;
        }
        if self.is_empty() {
            self.0 = None;
        }
        Some(Queued { lane, frame, bytes, remaining, requeued })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn len(&self) -> usize {
        self.lanes().iter().map(|queue| queue.frames.len()).sum()
    }
}

/// The sending state of one direction of a connection.
#[derive(Debug)]
pub(crate) struct Direction {
    pub(crate) queues: LaneQueues,
    /// The arrival time of the last frame on each lane. Later frames must arrive after it.
    pub(crate) last_arrival: [u64; 3],
    /// The time until which the sender is busy transmitting.
    pub(crate) busy_until: u64,
    /// Whether a `Drain` event is scheduled to send the queued frames.
    pub(crate) draining: bool,
    /// Whether packets fail to get through. Queued frames are then retried with backoff.
    pub(crate) stalled: bool,
    /// The number of the current `Retry` event. Events with another number are stale.
    pub(crate) retry: u32,
    /// The number of consecutive retries that failed.
    pub(crate) retries: u32,
    /// Whether a new packet got through and an early retry is already scheduled.
    pub(crate) early_retry_scheduled: bool,
    /// The number of frames in flight.
    pub(crate) in_flight: u32,
    /// The random source for stream frames.
    pub(crate) noise: Noise,
    /// The random source for packets outside the streams. It is separate so that a heartbeat does
    /// not shift the delays of stream frames.
    pub(crate) packet_noise: Noise,
}

impl Direction {
    pub(crate) fn new(noise: Noise, packet_noise: Noise) -> Direction {
        Direction {
            queues: LaneQueues::default(),
            last_arrival: [0; 3],
            busy_until: 0,
            draining: false,
            stalled: false,
            retry: 0,
            retries: 0,
            early_retry_scheduled: false,
            in_flight: 0,
            noise,
            packet_noise,
        }
    }
}

/// A simulated connection, with the state of both sides.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) id: ConnectionId,
    /// The two parties, indexed by [`Side`].
    pub(crate) parties: [Party; 2],
    pub(crate) ends: [End; 2],
    /// The two directions, indexed by the sending side.
    pub(crate) directions: [Direction; 2],
    /// The incarnations of the two processes, indexed by [`Side`]. A client has 0.
    pub(crate) incarnations: [u64; 2],
    /// Whether the dialer is a node and its dial is still in progress.
    pub(crate) dialling: bool,
    /// Whether the dialer has received `Accepted`.
    pub(crate) answered: bool,
    /// Whether one side has a wrong address for the other, so that no packet arrives.
    pub(crate) is_misdirected: bool,
    /// The number of consecutive unanswered pings from the dialer.
    pub(crate) pings: u32,
    /// Frames that reached the dialer before the response to its hello.
    pub(crate) early: Vec<(Lane, Frame)>,
}

impl Connection {
    pub(crate) fn party(&self, side: Side) -> Party {
        self.parties[side as usize]
    }
    pub(crate) fn end(&mut self, side: Side) -> &mut End {
        &mut self.ends[side as usize]
    }
    pub(crate) fn is_open(&self, side: Side) -> bool {
        self.ends[side as usize].open
    }
    /// Returns the direction in which `side` sends.
    pub(crate) fn direction(&mut self, side: Side) -> &mut Direction {
        &mut self.directions[side as usize]
    }
    /// Returns whether both parties are nodes.
    pub(crate) fn between_nodes(&self) -> bool {
        matches!(self.parties, [Party::Node(_), Party::Node(_)])
    }
}

#[cfg(test)]
mod tests {
    use hearsay_core::links::limits::{LANE_BYTES_MAX, LANE_FRAMES_MAX};

    use super::*;

    #[test]
    fn lanes_are_bounded_and_taken_by_priority() {
        let mut queues = LaneQueues::default();
        for lane in [Lane::Bulk, Lane::Control, Lane::Data, Lane::Control] {
            assert!(queues.push(lane, Frame::Probe, 9));
        }
        let taken: Vec<_> = std::iter::from_fn(|| queues.pop().map(|queued| queued.lane)).collect();
        assert_eq!(taken, [Lane::Control, Lane::Control, Lane::Data, Lane::Bulk]);
        assert!(queues.is_empty());
        for lane in LANES {
            let at = lane_index(lane);
            let frames =
                std::iter::repeat_with(|| queues.push(lane, Frame::Probe, 1)).take_while(|&taken| taken).count();
            assert_eq!(frames, LANE_FRAMES_MAX[at]);
            while queues.pop().is_some() {}
            assert!(queues.push(lane, Frame::Probe, LANE_BYTES_MAX[at] as u32));
            assert!(!queues.push(lane, Frame::Probe, 1), "{lane:?} takes more bytes than it may");
            while queues.pop().is_some() {}
        }
    }
}
