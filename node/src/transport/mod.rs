//! The QUIC transport between nodes and to clients.
//!
//! A node has one UDP socket with mutual TLS. ALPN selects one of two protocols. The transport's
//! tasks pass all events to the *driver*, which is the node's event loop. A *link* is the one
//! connection that two nodes use, and a *dial* is an attempt to open a connection.
//!
//! In the *peer* protocol, each pair of nodes has one connection, and both sides first send a hello
//! on their control stream. Each direction has three unidirectional streams, called lanes: control,
//! data and bulk, in decreasing priority. A stream starts with a byte that identifies its lane,
//! followed by length-prefixed frames. Messages that may be lost (heartbeats) are sent as datagrams
//! without a length prefix, or on the control stream if the peer does not support datagrams.
//! ALPN also selects the newest version of this protocol that both nodes support.
//!
//! In the *client* protocol, each request uses one bidirectional stream, and a frame extends to the
//! end of the stream. A node announces its shutdown by opening an empty stream. The client then
//! sends no more requests and disconnects once all are answered. This keeps requests from racing
//! with the node's exit, which would leave their outcome unknown.
//!
//! Invariants:
//! - A connection can open streams only after the name in its certificate was accepted.
//! - Invalid input ends at most its own stream or connection, and is counted.
//! - Every queue and every wait is bounded.

pub(crate) mod accept;
pub(crate) mod frames;
mod handshake_timeout;
pub(crate) mod hello;
pub(crate) mod lane_queue;
pub(crate) mod link;
pub(crate) mod links;
mod lookup;
pub(crate) mod requests;
pub(crate) mod settings;
#[cfg(test)]
mod version_tests;

use std::sync::Arc;

use hearsay_core::{ClientRequest, Link, NodeId, PeerMessage};
use tokio::sync::{mpsc, oneshot};

use crate::counters::Counters;
use crate::logs::LogRateLimiter;
use hello::Hello;
use links::{LinkId, Offer, Verdict};
use requests::Responder;

/// An event that a transport task sends to the driver.
#[derive(Debug)]
pub(crate) enum Arrival {
    /// A client request.
    Request { request: ClientRequest, responder: Responder },
    /// A message that arrived on a link.
    Message { peer: NodeId, link: LinkId, message: PeerMessage },
    /// A connection with a valid hello. The driver decides whether it becomes the link.
    Offer { offer: Offer<quinn::Connection>, verdict: oneshot::Sender<Verdict<quinn::Connection>> },
    /// A dial failed.
    DialFailed { peer: NodeId, dial: LinkId, why: DialFailure, resolved: Option<std::net::SocketAddr> },
    /// A link was lost.
    Lost { peer: NodeId, link: LinkId },
}

/// The reason why a dial failed.
#[derive(Debug)]
pub(crate) enum DialFailure {
    /// The connection failed or was rejected. The dial is retried after a delay.
    Failed,
    /// The peer prefers its own connection.
    Duplicate,
    /// The peer reports, with this message, that another process with this identity is linked.
    Contested(String),
}

/// A change in the state of a link, to be reported to the replica.
pub(crate) type LinkChange = (NodeId, Link);

/// The state that all transport tasks share.
#[derive(Debug)]
pub(crate) struct Context {
    /// The message with which this node identifies itself to peers.
    pub(crate) hello: Hello,
    pub(crate) endpoint: quinn::Endpoint,
    /// The configuration for outgoing connections to peers.
    pub(crate) dialling: quinn::ClientConfig,
    /// The channel to the driver.
    pub(crate) inbox: mpsc::Sender<Arrival>,
    pub(crate) counters: Arc<Counters>,
    /// The rate limiter for log lines that remote parties can trigger.
    pub(crate) log_limiter: LogRateLimiter,
    /// Limits the client requests in flight across all connections.
    pub(crate) requests: Arc<tokio::sync::Semaphore>,
    /// Limits the number of client connections.
    pub(crate) clients: Arc<tokio::sync::Semaphore>,
    /// Limits the number of concurrent incoming handshakes.
    pub(crate) handshakes: Arc<tokio::sync::Semaphore>,
    /// Whether the node is shutting down. The delivery of each response is then awaited.
    pub(crate) stopping: std::sync::atomic::AtomicBool,
    /// Set once all accepted requests are answered. The shutdown is then announced to clients,
    /// which disconnect when they have no request in flight.
    pub(crate) go_away: tokio::sync::watch::Sender<bool>,
}
