//! The events that the world schedules, and those that it passes to clients and the harness.
//!
//! The *world* holds the simulated nodes and network. The *dialer* of a connection opens it, and
//! the *acceptor* receives it. A *slot* is the number that identifies a client, and a *call* is one
//! request of a client.

use hearsay_core::{ClientResponse, NodeId};

use crate::connection::{ConnectionId, Packet, Side};

/// An event at one side of a connection. It is deferred while that side's process is blocked.
#[derive(Debug)]
pub(crate) enum ConnectionEvent {
    /// A packet arrives at side `to`.
    Packet { connection: ConnectionId, to: Side, packet: Packet },
    /// The dialer repeats its first packet unless the acceptor has responded.
    Dial { connection: ConnectionId, attempt: u32 },
    /// The time allowed for the handshake has passed.
    HandshakeTimeout { connection: ConnectionId },
    /// The time allowed for the hello, which identifies the acceptor, has passed.
    HelloTimeout { connection: ConnectionId },
    /// The dialer checks whether it must ping the acceptor.
    KeepAlive { connection: ConnectionId },
    /// A side checks whether its idle timeout has expired.
    Idle { connection: ConnectionId, side: Side },
    /// The link is free, so side `from` can transmit its queued frames.
    Drain { connection: ConnectionId, from: Side },
    /// Side `from` retries a stalled stream, unless a later retry has replaced number `retry`.
    Retry { connection: ConnectionId, from: Side, retry: u32 },
}

impl ConnectionEvent {
    /// Returns the connection and side at which the event happens.
    pub(crate) fn target(&self) -> (ConnectionId, Side) {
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

/// A scheduled event. `starts` is the number of times that the node had been started when the event
/// was scheduled. It identifies the process, so events from before a restart are ignored.
#[derive(Debug)]
pub(crate) enum Event {
    /// An event at one side of a connection.
    At(ConnectionEvent),
    /// A starting process loads its data and begins to run.
    Boot { node: NodeId, starts: u64 },
    /// A timer of the node, which was set for `time`, expires.
    Deadline { node: NodeId, time: u64 },
    /// A disk sync completes.
    Synced { node: NodeId, starts: u64 },
    /// A stopping process checks whether it can exit.
    Leaving { node: NodeId, starts: u64 },
    /// A wake-up for the code that drives the world.
    Wake(Wake),
}

/// The reason for waking the code that drives the world.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wake {
    /// The next operation of the client in this slot is due.
    Client(u32),
    /// The connection timeout of a call expires. The fields are the slot and the call number.
    ConnectTimeout(u32, u64),
    /// The request timeout of a call expires. The fields are the slot and the call number.
    CallTimeout(u32, u64),
    /// The timer with this wait ID expires.
    Timer(u64),
}

/// The result of [`World::step`](super::World::step).
#[derive(Debug)]
pub(crate) enum Step {
    /// The event queue is empty.
    Nothing,
    /// The world handled the event itself.
    World,
    /// The caller must handle a wake-up.
    Wake(Wake),
}

/// A network event for a client.
#[derive(Debug)]
pub(crate) enum ClientEvent {
    /// The connection was established.
    Connected { slot: u32, connection: ConnectionId },
    /// The response to call number `call` arrived.
    Response { slot: u32, connection: ConnectionId, call: u64, response: ClientResponse },
    /// The connection failed or was closed.
    Lost { slot: u32, connection: ConnectionId, reason: &'static str },
}

impl ClientEvent {
    /// Returns the slot of the client that receives the event.
    pub(crate) fn slot(&self) -> u32 {
        match self {
            ClientEvent::Connected { slot, .. }
            | ClientEvent::Response { slot, .. }
            | ClientEvent::Lost { slot, .. } => *slot,
        }
    }
}
