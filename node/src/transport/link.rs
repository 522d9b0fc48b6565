//! The lifecycle of one connection between two nodes.
//!
//! Each side first sends a *hello* message that identifies it. The connection is then offered to
//! the *driver*, the node's event loop, which decides whether it becomes the *link*: the one
//! connection that the two nodes use. A link has three *lanes* (control, data and bulk), which are
//! QUIC streams with different priorities.
//!
//! ```text
//! dialer:   connect -> send hello -> check hello -> offer to the driver -> lanes -> lost
//! acceptor: check certificate -> check hello -> offer to the driver -> send hello -> lanes -> lost
//! ```
//!
//! An offer is *contested* if another process with the same identity is already linked (see
//! [`super::links`]). The offer then waits until that process responds to a probe or times out. A
//! live connection acknowledges any data, so an empty frame suffices as the probe.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use hearsay_core::links::limits::{LANES, OFFERS_MAX, lane_index};
use hearsay_core::{Lane, Link, NodeId, PeerMessage, codec};
use quinn::{Connection, ConnectionError, SendStream, VarInt, WriteError};
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::frames::{self, FrameError, FrameReader};
use super::handshake_timeout::await_handshake;
use super::hello::Hello;
use super::lane_queue::LaneQueue;
use super::links::{DialOrder, Incumbent, LinkId, Offer, Queues, Verdict};
use super::settings::{PEER_STREAMS_MAX, PROBE_TIMEOUT, STREAM_TIMEOUT, code};
use super::{Arrival, Context, DialFailure, lookup};
use crate::names::{self, Subject};
use crate::tls;

/// The interval between two checks of whether a probe was acknowledged.
const PROBE_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The reason why a connection did not become a link.
#[derive(Debug)]
enum Refusal {
    /// The two nodes use another connection instead.
    Duplicate,
    /// The connection could not be established or was lost.
    Broken(String),
    /// One side rejected the other, or the name did not resolve. This is logged as a warning.
    Refused(String),
    /// The peer reports that another process with this node's identity is linked and responds.
    Contested(String),
}

impl From<ConnectionError> for Refusal {
    fn from(error: ConnectionError) -> Refusal {
        match &error {
            ConnectionError::ApplicationClosed(close) if close.error_code == code::DUPLICATE => Refusal::Duplicate,
            ConnectionError::ApplicationClosed(close) if close.error_code == code::REFUSED => {
                Refusal::Refused(format!("the peer rejected this node: {}", String::from_utf8_lossy(&close.reason)))
            }
            ConnectionError::ApplicationClosed(close) if close.error_code == code::CONTESTED => {
                Refusal::Contested(String::from_utf8_lossy(&close.reason).into_owned())
            }
            // An invalid certificate causes one of these errors.
            ConnectionError::TransportError(_) | ConnectionError::ConnectionClosed(_) => {
                Refusal::Refused(error.to_string())
            }
            _ => Refusal::Broken(error.to_string()),
        }
    }
}

impl Refusal {
    /// Classifies a stream error, preferring the connection's close reason if there is one.
    fn from_stream_error(connection: &Connection, error: &dyn std::fmt::Display) -> Refusal {
        match connection.close_reason() {
            Some(reason) => reason.into(),
            None => Refusal::Broken(error.to_string()),
        }
    }
}

/// Dials a peer and serves the link until it ends.
pub(crate) async fn dial(context: Arc<Context>, order: DialOrder) {
    let resolved = lookup::resolve(&order.address, &context.endpoint).await;
    let established = match &resolved {
        Ok(address) => establish_outgoing(&context, &order, *address).await,
        Err(error) => Err(Some(Refusal::Refused(error.to_string()))),
    };
    match established {
        Ok(link) => link.run(&context).await,
        // The connection is a duplicate, and the offer has already informed the driver.
        Err(None) => {}
        Err(Some(refusal)) => {
            match &refusal {
                Refusal::Refused(reason) | Refusal::Contested(reason) => {
                    context.log_limiter.warn(format_args!("could not connect to {}: {reason}", order.peer));
                }
                Refusal::Broken(reason) => tracing::debug!("could not connect to {}: {reason}", order.peer),
                Refusal::Duplicate => context.counters.transport_duplicates.one(),
            }
            let why = match refusal {
                Refusal::Duplicate => DialFailure::Duplicate,
                Refusal::Contested(reason) => DialFailure::Contested(reason),
                Refusal::Broken(_) | Refusal::Refused(_) => DialFailure::Failed,
            };
            let _ = context
                .inbox
                .send(Arrival::DialFailed { peer: order.peer, dial: order.dial, why, resolved: resolved.ok() })
                .await;
        }
    }
}

/// Connects to a peer and offers the connection to the driver. `Err(None)` means that the
/// connection is a duplicate and that the driver already knows this.
async fn establish_outgoing(
    context: &Context,
    order: &DialOrder,
    address: SocketAddr,
) -> Result<Established, Option<Refusal>> {
    let (connection, reader, writer, hello) = connect(context, order, address).await.map_err(Some)?;
    let offer = Offer {
        peer: order.peer,
        incarnation: hello.incarnation,
        from: connection.remote_address(),
        silent: None,
        dial: Some(order.dial),
        connection: connection.clone(),
    };
    // An outgoing connection is never contested.
    let Ok((link, queues)) = offer_to_driver(context, offer).await else {
        connection.close(code::DUPLICATE, b"this pair has another connection");
        return Err(None);
    };
    Ok(Established { peer: order.peer, link, connection, reader, writer, queues })
}

/// Opens a connection, exchanges hello messages and validates the peer's hello. Returns the
/// connection, the two streams of the control lane and the peer's hello.
async fn connect(
    context: &Context,
    order: &DialOrder,
    address: SocketAddr,
) -> Result<(Connection, FrameReader, SendStream, Hello), Refusal> {
    let name = names::node_name(&context.hello.cluster, order.peer);
    let connecting = context
        .endpoint
        .connect_with(context.dialling.clone(), address, &name)
        .map_err(|error| Refusal::Refused(error.to_string()))?;
    let connection =
        await_handshake(connecting).await.map_err(|_| Refusal::Broken(format!("{address} does not respond")))??;

    let hellos = async {
        if let Err(error) = check_version(&connection, order.peer) {
            context.counters.transport_refused_hello.one();
            return Err(Refusal::Refused(error.to_string()));
        }
        let mut writer = connection.open_uni().await?;
        write_hello(&mut writer, &context.hello)
            .await
            .map_err(|error| Refusal::from_stream_error(&connection, &error))?;
        let stream = connection.accept_uni().await?;
        let (reader, hello) = read_hello(stream).await.map_err(|error| {
            error.count(&context.counters);
            if error.is_violation() {
                Refusal::Refused(error.to_string())
            } else {
                Refusal::from_stream_error(&connection, &error)
            }
        })?;
        Ok((writer, reader, hello))
    };

    let greeted = match timeout(STREAM_TIMEOUT, hellos).await {
        Ok(greeted) => greeted,
        Err(_) => Err(Refusal::Broken("the peer sent no hello message".into())),
    };
    let checked = greeted.and_then(|(writer, reader, hello)| match context.hello.check(&hello, order.peer) {
        Ok(()) => Ok((writer, reader, hello)),
        Err(reason) => {
            context.counters.transport_refused_hello.one();
            Err(Refusal::Refused(reason))
        }
    });

    match checked {
        Ok((writer, reader, hello)) => Ok((connection, reader, writer, hello)),
        Err(refusal) => {
            if let Refusal::Refused(reason) | Refusal::Broken(reason) = &refusal {
                connection.close(code::REFUSED, reason.as_bytes());
            }
            Err(refusal)
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error(
    "{0} runs a release that is too old: it has only version 1 of the peer protocol\n\
     help: upgrade all nodes to release 0.1.1 (commit 04e0e13) first, or stop all nodes and upgrade them together"
)]
struct OutdatedPeer(NodeId);

fn check_version(connection: &Connection, peer: NodeId) -> Result<(), OutdatedPeer> {
    match tls::remote_identity(connection) {
        Some((_, alpn)) if alpn == tls::ALPN_PEER || alpn == tls::ALPN_PEER_2 => Ok(()),
        _ => Err(OutdatedPeer(peer)),
    }
}

/// Serves an incoming peer connection from the end of its handshake until it closes.
pub(crate) async fn accepted(context: Arc<Context>, connection: Connection, subject: Subject) {
    let from = connection.remote_address();
    let refuse_with = |code, reason: &str| {
        context.log_limiter.warn(format_args!("rejected a peer connection from {from}: {reason}"));
        connection.close(code, reason.as_bytes());
    };
    let refuse = |reason: &str| refuse_with(code::REFUSED, reason);

    let peer = match subject {
        // The certificate proves that the node belongs to the cluster. The replica decides whether
        // it is a member of the ring.
        Subject::Node(node) if node != context.hello.node => node,
        Subject::Node(node) => {
            context.counters.transport_refused_identity.one();
            return refuse(&format!("{node} is this node itself"));
        }
        Subject::Client(name) => {
            context.counters.transport_refused_identity.one();
            return refuse(&format!("the client {name:?} may not use the peer protocol"));
        }
    };

    if let Err(error) = check_version(&connection, peer) {
        context.counters.transport_refused_hello.one();
        return refuse(&error.to_string());
    }

    connection.set_max_concurrent_uni_streams(VarInt::from_u32(PEER_STREAMS_MAX));
    let greeting = async { read_hello(connection.accept_uni().await.map_err(quinn::ReadError::from)?).await };
    let (reader, hello) = match timeout(STREAM_TIMEOUT, greeting).await {
        Ok(Ok(greeting)) => greeting,
        Ok(Err(error)) if error.is_violation() => {
            error.count(&context.counters);
            context.counters.transport_refused_hello.one();
            return refuse(&format!("could not read the hello message of {peer}: {error}"));
        }
        // The dialer closed the connection.
        Ok(Err(_)) => return,
        Err(_) => {
            context.counters.transport_refused_hello.one();
            return refuse(&format!("{peer} sent no hello message in time"));
        }
    };

    if let Err(reason) = context.hello.check(&hello, peer) {
        context.counters.transport_refused_hello.one();
        return refuse(&reason);
    }

    let incarnation = hello.incarnation;
    let offer = Offer { peer, incarnation, from, silent: None, dial: None, connection: connection.clone() };
    let (link, queues) = match offer_to_driver(&context, offer).await {
        Ok(link) => link,
        Err(None) => return connection.close(code::DUPLICATE, b"this pair has another connection"),
        Err(Some(incumbent_address)) => {
            context.counters.transport_identity_contested.one();
            let reason = format!(
                "two processes claim to be {peer}: the process at {incumbent_address} is connected and responding, and the \
                 other is at {from}; stop one of them, or give it the certificate and data directory of another node"
            );
            return refuse_with(code::CONTESTED, &reason);
        }
    };

    let answer = async {
        let mut writer = connection.open_uni().await?;
        write_hello(&mut writer, &context.hello).await?;
        Ok::<_, WriteError>(writer)
    };
    match timeout(STREAM_TIMEOUT, answer).await {
        Ok(Ok(writer)) => Established { peer, link, connection, reader, writer, queues }.run(&context).await,
        Ok(Err(_)) | Err(_) => {
            connection.close(code::ABANDONED, b"the hello could not be sent");
            let _ = context.inbox.send(Arrival::Lost { peer, link }).await;
        }
    }
}

/// Starts the control lane by writing its lane index, 0, and the hello message.
async fn write_hello(writer: &mut SendStream, hello: &Hello) -> Result<(), WriteError> {
    set_priority(writer, 0);
    let mut bytes = vec![0];
    frames::append(&codec::encode(hello), &mut bytes);
    writer.write_all(&bytes).await
}

/// Reads the lane index and the hello message from the start of the control lane.
async fn read_hello(stream: quinn::RecvStream) -> Result<(FrameReader, Hello), FrameError> {
    let mut reader = FrameReader::new(stream);
    if reader.lane_byte().await? != 0 {
        return Err(FrameError::Codec(codec::CodecError::Malformed));
    }
    let hello = reader.next().await?;
    Ok((reader, hello))
}

/// Offers a connection to the driver as the link to its peer.
///
/// # Errors
/// Returns `None` if the connection is a duplicate, or the address of another live process that has
/// the peer's identity.
async fn offer_to_driver(
    context: &Context,
    mut offer: Offer<Connection>,
) -> Result<(LinkId, Queues), Option<SocketAddr>> {
    let mut incumbent_address = None;
    for _ in 0..OFFERS_MAX {
        let (verdict, decided) = oneshot::channel();
        context.inbox.send(Arrival::Offer { offer: offer.clone(), verdict }).await.map_err(|_| None)?;
        match decided.await {
            Ok(Verdict::Link(link, queues)) => return Ok((link, queues)),
            Ok(Verdict::Duplicate) | Err(_) => return Err(None),
            Ok(Verdict::Contested(incumbent)) if responds_to_probe(&incumbent).await => {
                return Err(Some(incumbent.from));
            }
            // The linked process did not respond, so repeat the offer and report that.
            Ok(Verdict::Contested(incumbent)) => {
                offer.silent = Some(incumbent.link);
                incumbent_address = Some(incumbent.from);
            }
        }
    }
    Err(incumbent_address)
}

/// Probes an existing link and returns whether the peer acknowledges anything in time.
async fn responds_to_probe(incumbent: &Incumbent<Connection>) -> bool {
    let acknowledged = || incumbent.connection.stats().frame_rx.acks;
    let before = acknowledged();
    // If the queue is full, its frames serve as the probe.
    let _ = incumbent.queues[lane_index(Lane::Control)].push(&[]);
    let answered = async {
        while incumbent.connection.close_reason().is_none() {
            if acknowledged() > before {
                return true;
            }
            tokio::time::sleep(PROBE_POLL_INTERVAL).await;
        }
        false
    };
    timeout(PROBE_TIMEOUT, answered).await.unwrap_or(false)
}

/// Sets a stream's priority. Lanes with a lower index have a higher priority.
fn set_priority(writer: &SendStream, lane: usize) {
    // This fails only on a closed stream, which the next write reports.
    let _ = writer.set_priority((LANES.len() - lane) as i32);
}

/// A connection that the driver has accepted as the link to a peer.
struct Established {
    peer: NodeId,
    link: LinkId,
    connection: Connection,
    reader: FrameReader,
    writer: SendStream,
    queues: Queues,
}

/// The reason why a link ended.
#[derive(Debug, thiserror::Error)]
enum LinkEnd {
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error("a stream has an invalid or duplicate lane")]
    Stream,
    #[error("a datagram contains a message that requires reliable delivery")]
    Datagram,
    #[error("this node is shutting down")]
    Stopping,
}

impl Established {
    /// Reads and writes all lanes until the link ends, and then reports the loss to the driver.
    async fn run(self, context: &Context) {
        let Established { peer, link, connection, reader, mut writer, queues } = self;
        tracing::debug!("link to {peer} ({}) is {:?}", connection.remote_address(), Link::Up);

        let forward = |reader| forward(context, peer, link, reader);
        // Unlike `select!`, this set polls only the part that was woken.
        let parts = FuturesUnordered::from_iter([
            connection.closed().map(LinkEnd::from).boxed(),
            forward(reader).boxed(),
            read_other_lanes(&connection, forward).boxed(),
            read_datagrams(context, peer, link, &connection).boxed(),
            write_queue(&mut writer, &queues[0]).boxed(),
            write_lane(&connection, &queues, 1).boxed(),
            write_lane(&connection, &queues, 2).boxed(),
        ]);
        let end = parts.into_future().await.0.expect("a link has parts");

        match &end {
            LinkEnd::Frame(error) if error.is_violation() => {
                error.count(&context.counters);
                context.log_limiter.warn(format_args!("{peer} violated the protocol: {error}"));
                connection.close(code::PROTOCOL, error.to_string().as_bytes());
            }
            LinkEnd::Stream => {
                context.counters.transport_streams_unexpected.one();
                context.log_limiter.warn(format_args!("{peer} violated the protocol: {end}"));
                connection.close(code::PROTOCOL, end.to_string().as_bytes());
            }
            LinkEnd::Datagram => {
                context.counters.transport_datagrams_unexpected.one();
                context.log_limiter.warn(format_args!("{peer} violated the protocol: {end}"));
                connection.close(code::PROTOCOL, end.to_string().as_bytes());
            }
            _ => {
                tracing::debug!("link to {peer} is {:?}: {end}", Link::Down);
                connection.close(code::STOPPING, b"the link ended");
            }
        }

        let _ = context.inbox.send(Arrival::Lost { peer, link }).await;
    }
}

/// Forwards every message on a stream to the driver.
async fn forward(context: &Context, peer: NodeId, link: LinkId, mut reader: FrameReader) -> LinkEnd {
    loop {
        match reader.next::<PeerMessage>().await {
            Ok(message) => {
                if context.inbox.send(Arrival::Message { peer, link, message }).await.is_err() {
                    return LinkEnd::Stopping;
                }
            }
            Err(error) => return error.into(),
        }
    }
}

/// Forwards every datagram to the driver.
async fn read_datagrams(context: &Context, peer: NodeId, link: LinkId, connection: &Connection) -> LinkEnd {
    loop {
        let datagram = match connection.read_datagram().await {
            Ok(datagram) => datagram,
            Err(error) => return error.into(),
        };
        let message = match decode_datagram(&datagram) {
            Ok(message) => message,
            Err(end) => return end,
        };
        context.counters.transport_datagrams_received.one();
        if context.inbox.send(Arrival::Message { peer, link, message }).await.is_err() {
            return LinkEnd::Stopping;
        }
    }
}

/// Decodes a datagram, which may only contain a message that tolerates loss. Those messages need
/// no conversion between protocol versions.
fn decode_datagram(datagram: &[u8]) -> Result<PeerMessage, LinkEnd> {
    let message: PeerMessage = codec::decode(datagram).map_err(FrameError::Codec)?;
    if message.may_be_lost() { Ok(message) } else { Err(LinkEnd::Datagram) }
}

/// Accepts and reads the data and bulk lanes, in whichever order the peer opens them.
async fn read_other_lanes<F: Future<Output = LinkEnd>>(
    connection: &Connection,
    forward: impl Fn(FrameReader) -> F,
) -> LinkEnd {
    let (first, first_lane) = match accept_lane(connection, 0).await {
        Ok(accepted) => accepted,
        Err(end) => return end,
    };
    let second = async {
        match accept_lane(connection, first_lane).await {
            Ok((second, _)) => forward(second).await,
            Err(end) => end,
        }
    };
    tokio::select! {
        end = forward(first) => end,
        end = second => end,
    }
}

/// Accepts the peer's next stream and returns it with its lane index. The lane must not be the
/// control lane or the lane `taken`, which is already open.
async fn accept_lane(connection: &Connection, taken: u8) -> Result<(FrameReader, u8), LinkEnd> {
    let mut reader = FrameReader::new(connection.accept_uni().await?);
    let lane = reader.lane_byte().await?;
    if lane == 0 || lane == taken || usize::from(lane) >= LANES.len() {
        return Err(LinkEnd::Stream);
    }
    Ok((reader, lane))
}

/// Opens a lane's stream on first use and writes to it. Most pairs in a large cluster never use the
/// bulk lane.
async fn write_lane(connection: &Connection, queues: &Queues, lane: usize) -> LinkEnd {
    assert_eq!(lane_index(LANES[lane]), lane);
    let mut bytes = vec![lane as u8];
    bytes.append(&mut queues[lane].take().await);
    let mut writer = match connection.open_uni().await {
        Ok(writer) => writer,
        Err(error) => return error.into(),
    };
    set_priority(&writer, lane);
    if let Err(error) = writer.write_all(&bytes).await {
        return error.into();
    }
    drop(bytes);
    write_queue(&mut writer, &queues[lane]).await
}

/// Writes the frames of `queue` to a stream until a write fails.
async fn write_queue(writer: &mut SendStream, queue: &LaneQueue) -> LinkEnd {
    loop {
        let bytes = queue.take().await;
        if let Err(error) = writer.write_all(&bytes).await {
            return error.into();
        }
    }
}

#[cfg(test)]
#[path = "link_tests.rs"]
mod tests;
