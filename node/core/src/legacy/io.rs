//! The released inputs and outputs of a replica.

use alloc::vec::Vec;

use super::message::PeerMessage;
use crate::api::client::{ClientRequest, ClientResponse};
use crate::api::io::{self as current, Event, Lane, Link, RequestId};
use crate::common::types::NodeId;
use crate::storage::batch::WriteBatch;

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

impl Input {
    #[inline]
    pub(super) fn into_current(self) -> current::Input {
        match self {
            Input::Peer { from, message } => current::Input::Peer { from, message: message.into_current() },
            Input::Client { request_id, request } => current::Input::Client { request_id, request },
            Input::Deadline => current::Input::Deadline,
            Input::Link { peer, state } => current::Input::Link { peer, state },
        }
    }
}

impl Output {
    #[inline]
    pub(super) fn from_current(output: current::Output) -> Output {
        let current::Output { durable, send, reply, hang_up, addresses, events } = output;
        let convert =
            |current::Send { to, lane, message }| Send { to, lane, message: PeerMessage::from_current(message) };
        Output { durable, send: send.into_iter().map(convert).collect(), reply, hang_up, addresses, events }
    }
}
