//! The inputs and outputs of the node's state machine. All effects are represented as data.
//!
//! The state machine is called the *replica*. The *driver* is the code around it that performs the
//! I/O, either in a real process or in the simulator. A *link* is a connection to a peer.

use alloc::string::String;
use alloc::vec::Vec;

use super::client::{ClientRequest, ClientResponse};
use super::peer::PeerMessage;
use crate::common::types::NodeId;
use crate::storage::batch::WriteBatch;

/// Identifies a client request. The driver keeps it unique for the lifetime of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// State of the connection to a peer, as the driver sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Link {
    /// The connection is established, and both nodes have identified themselves.
    Up,
    /// The connection was lost or could not be made. Messages sent on it may or may not have
    /// arrived.
    Down,
}

/// An event that the driver passes to a replica.
#[derive(Clone, Debug)]
pub enum Input {
    /// A decoded message of an authenticated peer.
    Peer {
        /// The sender, which the driver has verified against its certificate.
        from: NodeId,
        /// The message.
        message: PeerMessage,
    },
    /// A request of a client.
    Client {
        /// The ID that the reply will carry.
        request_id: RequestId,
        /// The request.
        request: ClientRequest,
    },
    /// The time returned by `next_deadline` has been reached. A driver may be late, but never
    /// early.
    Deadline,
    /// A link to a peer came up or went down. If there is no link, the driver tries to connect and
    /// drops the messages for that peer when the attempt fails.
    Link {
        /// The peer.
        peer: NodeId,
        /// The new state of the link.
        state: Link,
    },
}

/// The traffic class of a message. The real driver maps lanes to QUIC stream priorities, and the
/// simulator maps them to bandwidth shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Membership changes, metadata and heartbeats. The other lanes never delay this one.
    Control,
    /// Replication and reads.
    Data,
    /// Background transfers: anti-entropy, hinted handoff and the data of moved ranges.
    Bulk,
}

/// A message to send to a peer.
#[derive(Clone, Debug, PartialEq)]
pub struct Send {
    /// The receiver, never the sender itself.
    pub to: NodeId,
    /// The lane to send it on.
    pub lane: Lane,
    /// The message.
    pub message: PeerMessage,
}

/// An event to log. Events never affect the protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The failure detector marked a peer up.
    PeerUp(NodeId),
    /// The failure detector marked a peer down.
    PeerDown(NodeId),
    /// This node started with missing data and answers no replica reads until it has caught up.
    CatchingUp,
    /// This node has compared itself with every other replica of its ranges.
    CaughtUp,
    /// A description of a change in the ring's members.
    Ring(String),
    /// A description of unexpected external input.
    Warning(String),
}

/// The effects that the driver must execute. The crate documentation specifies their order.
#[derive(Debug, Default)]
pub struct Output {
    /// The writes that must be durable before any part of this or a later output is released.
    pub durable: WriteBatch,
    /// The messages to send. They stay in order per peer and lane, except those for which
    /// [`PeerMessage::may_be_lost`] is true.
    pub send: Vec<Send>,
    /// The responses to send to clients.
    pub reply: Vec<(RequestId, ClientResponse)>,
    /// The links to close because they are no longer needed. No [`Input::Link`] follows, and a
    /// later send dials again.
    pub hang_up: Vec<NodeId>,
    /// The addresses of members that are not in the configuration, so that the driver can reach
    /// them.
    pub addresses: Vec<(NodeId, Vec<u8>)>,
    /// The events to log.
    pub events: Vec<Event>,
}
