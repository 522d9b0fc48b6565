//! The events that the world schedules, and those that it passes to clients and the harness.

use hearsay_core::{ClientResponse, NodeId};

use crate::connection::{ConnectionId, Packet, Side};

/// An event at one side of a connection. It is deferred while that side's process is blocked.
#[derive(Debug)]
pub(crate) enum ConnectionEvent {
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

/// A scheduled event. `starts` identifies the process, so events from before a restart are ignored.
#[derive(Debug)]
pub(crate) enum Event {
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
    /// A stopping process checks whether it can exit.
    Leaving {
        node: NodeId,
        starts: u64,
    },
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
    Connected { slot: u32, connection: ConnectionId },
    Response { slot: u32, connection: ConnectionId, call: u64, response: ClientResponse },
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
