//! The client library: connections to nodes, and requests whose failures are classified.
//!
//! Each request uses one stream, and a node acts on it only after the stream has finished. A
//! failure before the stream is finished is therefore *not sent*: the request definitely has no
//! effect. After that point, the outcome is *unknown* until a response arrives.

mod pool;

use std::net::{SocketAddr, UdpSocket};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use hearsay_core::codec::{self, FRAME_LENGTH_MAX};
use hearsay_core::{ClientRequest, ClientResponse, Key, NodeId, Value};
use quinn::{ReadError, ReadToEndError, SendStream, WriteError};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

pub use self::pool::ConnectionPool;
use crate::certificates::Identity;
use crate::names::{self, Subject};
use crate::tls::{self, TlsError};
use crate::transport::settings::{self, code};

/// The close reason that a client sends after the node has announced its shutdown.
const NODE_SHUTDOWN_REASON: &[u8] = b"the node is shutting down";

/// The reason why a request received no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// The node definitely did not execute the request and never will.
    #[error("not sent: {0}")]
    NotSent(String),
    /// The request may have been sent. It may have taken effect, or may still do so.
    #[error("outcome unknown: {0}")]
    Unknown(String),
}

/// An error in creating a [`ClientEndpoint`].
#[derive(Debug, thiserror::Error)]
pub enum ClientSetupError {
    /// The certificates or the key are invalid.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The socket cannot be used.
    #[error("cannot use the socket: {0}")]
    Socket(#[from] std::io::Error),
}

/// A UDP socket for connections to any number of nodes of one cluster.
#[derive(Debug)]
pub struct ClientEndpoint {
    endpoint: quinn::Endpoint,
    /// The configuration that accepts only the node whose name is dialed.
    by_name: quinn::ClientConfig,
    /// The configuration that accepts any node of the cluster.
    any_node: quinn::ClientConfig,
    cluster: String,
    pool: ConnectionPool,
}

impl ClientEndpoint {
    /// Creates an endpoint on a bound socket. `identity` is a client identity, and `authority_pem`
    /// is the cluster's CA certificate. This must be called within a Tokio runtime.
    ///
    /// # Errors
    /// Returns an error if the certificates are invalid or the socket cannot be used.
    pub fn new(
        socket: UdpSocket,
        identity: &Identity,
        authority_pem: &str,
        cluster: &str,
    ) -> Result<ClientEndpoint, ClientSetupError> {
        let config = |any_node_of| -> Result<quinn::ClientConfig, TlsError> {
            let crypto = tls::dialling(identity, authority_pem, &[tls::ALPN_CLIENT], any_node_of)?;
            let mut config = quinn::ClientConfig::new(crypto);
            config.transport_config(settings::transport(
                settings::NODE_STREAMS_MAX,
                settings::IDLE_TIMEOUT,
                Some(settings::CLIENT_KEEP_ALIVE),
            ));
            Ok(config)
        };
        let by_name = config(None)?;
        let any_node = config(Some(cluster))?;
        settings::enlarge_buffers(&socket);
        let runtime = Arc::new(quinn::TokioRuntime);
        let endpoint = quinn::Endpoint::new(quinn::EndpointConfig::default(), None, socket, runtime)?;
        Ok(ClientEndpoint { endpoint, by_name, any_node, cluster: cluster.to_owned(), pool: ConnectionPool::default() })
    }

    /// Returns the pool through which the users of this endpoint can share connections.
    pub fn pool(&self) -> ConnectionPool {
        self.pool.clone()
    }

    /// Connects to `node` and verifies its identity. A node may reject this client's certificate
    /// after this call has succeeded, in which case the first request fails.
    ///
    /// # Errors
    /// Returns [`RequestError::NotSent`] if the connection fails or times out.
    pub async fn connect(
        &self,
        node: NodeId,
        address: SocketAddr,
        timeout: Duration,
    ) -> Result<ClientConnection, RequestError> {
        let name = names::node_name(&self.cluster, node);
        self.dial(self.by_name.clone(), &name, address, timeout).await
    }

    /// Connects to whichever node of the cluster listens at `address`.
    ///
    /// # Errors
    /// Returns [`RequestError::NotSent`] if the connection fails or times out.
    pub async fn connect_any(&self, address: SocketAddr, timeout: Duration) -> Result<ClientConnection, RequestError> {
        self.dial(self.any_node.clone(), "any.node.hearsay", address, timeout).await
    }

    /// Connects to `address` and reads the node's ID from its certificate.
    async fn dial(
        &self,
        config: quinn::ClientConfig,
        name: &str,
        address: SocketAddr,
        timeout: Duration,
    ) -> Result<ClientConnection, RequestError> {
        let not_sent =
            |reason: &dyn std::fmt::Display| RequestError::NotSent(format!("could not connect to {address}: {reason}"));
        let connecting = self.endpoint.connect_with(config, address, name).map_err(|error| not_sent(&error))?;
        let connection = match timeout_at(Instant::now() + timeout, connecting).await {
            Ok(connected) => connected.map_err(|error| not_sent(&error))?,
            Err(_) => return Err(not_sent(&format_args!("no response within {timeout:?}"))),
        };
        let subject = tls::remote_identity(&connection)
            .ok_or_else(|| "the peer presented no certificate".to_owned())
            .and_then(|(certificate, _)| names::subject(&certificate, &self.cluster));
        match subject {
            Ok(Subject::Node(node)) => Ok(ClientConnection::new(node, connection)),
            Ok(Subject::Client(name)) => Err(not_sent(&format_args!("{name:?} is a client, not a node"))),
            Err(reason) => Err(not_sent(&reason)),
        }
    }

    /// Closes every connection. Unanswered requests fail with [`RequestError::Unknown`].
    pub async fn close(&self) {
        self.endpoint.close(code::STOPPING, b"the client is shutting down");
        self.endpoint.wait_idle().await;
    }
}

/// A connection to one node. Clones share the connection, which closes when the last is dropped.
#[derive(Clone, Debug)]
pub struct ClientConnection {
    node: NodeId,
    connection: Arc<Shared>,
}

/// The state that clones of a connection share. Dropping it closes the connection.
#[derive(Debug)]
struct Shared {
    connection: quinn::Connection,
    go_away: Arc<GoAway>,
    /// Limits the number of requests in flight.
    request_slots: Semaphore,
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.connection.close(code::STOPPING, b"the client is shutting down");
    }
}

/// Tracks a node's announcement that it is shutting down, like GOAWAY in HTTP/2.
///
/// After the announcement, the client sends no requests and closes the connection once none is in
/// flight. No request then races with the node's exit.
#[derive(Debug, Default)]
struct GoAway {
    received: AtomicBool,
    in_flight: AtomicUsize,
}

impl GoAway {
    /// Waits for the announcement, and closes the connection if no request is in flight.
    async fn receive(self: Arc<GoAway>, connection: quinn::Connection) {
        if connection.accept_uni().await.is_ok() {
            self.received.store(true, Ordering::SeqCst);
            if self.in_flight.load(Ordering::SeqCst) == 0 {
                connection.close(code::STOPPING, NODE_SHUTDOWN_REASON);
            }
        }
    }
}

/// A guard that counts a request as in flight.
struct InFlight<'c>(&'c Shared);

impl InFlight<'_> {
    /// Registers a request. Returns `None` if the node is shutting down.
    fn begin(shared: &Shared) -> Option<InFlight<'_>> {
        shared.go_away.in_flight.fetch_add(1, Ordering::SeqCst);
        let in_flight = InFlight(shared);
        (!shared.go_away.received.load(Ordering::SeqCst)).then_some(in_flight)
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        let go_away = &self.0.go_away;
        if go_away.in_flight.fetch_sub(1, Ordering::SeqCst) == 1 && go_away.received.load(Ordering::SeqCst) {
            self.0.connection.close(code::STOPPING, NODE_SHUTDOWN_REASON);
        }
    }
}

impl ClientConnection {
    fn new(node: NodeId, connection: quinn::Connection) -> ClientConnection {
        let go_away = Arc::default();
        tokio::spawn(GoAway::receive(Arc::clone(&go_away), connection.clone()));
        let request_slots = Semaphore::new(settings::CLIENT_REQUESTS_MAX as usize);
        ClientConnection { node, connection: Arc::new(Shared { connection, go_away, request_slots }) }
    }

    /// Returns the node's ID, as verified by its certificate.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Returns the address of the node.
    pub fn address(&self) -> SocketAddr {
        self.connection.connection.remote_address()
    }

    /// Returns whether the connection is closed or closing. Further requests then fail with
    /// [`RequestError::NotSent`].
    pub fn is_closed(&self) -> bool {
        self.connection.go_away.received.load(Ordering::SeqCst) || self.connection.connection.close_reason().is_some()
    }

    /// Closes the connection for all clones.
    pub fn close(&self) {
        self.connection.connection.close(code::STOPPING, b"the client is shutting down");
    }

    /// Returns the connection's close reason if there is one, because stream errors do not include
    /// it.
    fn reason(&self, error: &dyn std::fmt::Display) -> String {
        self.connection.connection.close_reason().map_or_else(|| error.to_string(), |reason| reason.to_string())
    }

    /// Sends a request and waits at most `timeout` in total for the response. If 256 requests are
    /// in flight on the connection, the request first waits for one of them to finish.
    ///
    /// # Errors
    /// Returns an error if no valid response arrives. A [`ClientResponse::Failed`] response is
    /// returned as `Ok`.
    pub async fn request(&self, request: &ClientRequest, timeout: Duration) -> Result<ClientResponse, RequestError> {
        self.boxed_request(request, timeout).await
    }

    /// An `async fn` is compiled in each crate that awaits it, which may be less optimized than this
    /// one. A trait object is compiled only here.
    #[inline(never)]
    fn boxed_request<'a>(
        &'a self,
        request: &'a ClientRequest,
        timeout: Duration,
    ) -> Pin<Box<dyn Future<Output = Result<ClientResponse, RequestError>> + Send + Sync + 'a>> {
        Box::pin(async move {
            check_lengths(request)?;
            self.timed_request(codec::encode(request), timeout).await
        })
    }

    async fn timed_request(&self, frame: Vec<u8>, timeout: Duration) -> Result<ClientResponse, RequestError> {
        // `sent` records whether the node may have the complete request, which decides how a
        // timeout is classified. One timer covers all steps.
        let sent = AtomicBool::new(false);
        match tokio::time::timeout(timeout, self.exchange(&frame, &sent)).await {
            Ok(answer) => codec::decode(&answer?).map_err(|error| {
                RequestError::Unknown(format!("could not read the response from {}: {error}", self.node))
            }),
            Err(_) if sent.load(Ordering::Relaxed) => {
                Err(RequestError::Unknown(format!("{} did not respond within {timeout:?}", self.node)))
            }
            Err(_) => {
                Err(RequestError::NotSent(format!("{} did not accept the request within {timeout:?}", self.node)))
            }
        }
    }

    /// Writes a request frame to a new stream and reads the response frame. Sets `sent` as soon as
    /// the node may have received the complete request.
    async fn exchange(&self, frame: &[u8], sent: &AtomicBool) -> Result<Vec<u8>, RequestError> {
        let _slot = self.connection.request_slots.acquire().await.expect("the semaphore is never closed");
        let Some(_in_flight) = InFlight::begin(&self.connection) else {
            return Err(RequestError::NotSent(format!("{}: the node is shutting down", self.node)));
        };
        let opened = self.connection.connection.open_bi().await;
        let (send, mut receive) = opened.map_err(|error| RequestError::NotSent(error.to_string()))?;
        // Until the stream is finished, any failure resets it, including cancellation of this
        // future.
        let mut send = Unfinished(Some(send));
        match send.stream().write_all(frame).await {
            Ok(()) => send.finish(),
            Err(WriteError::Stopped(code)) => return Err(RequestError::NotSent(rejection_reason(code))),
            Err(error) => return Err(RequestError::NotSent(self.reason(&error))),
        }
        sent.store(true, Ordering::Relaxed);
        // If this future is dropped, quinn stops the unread stream, which notifies the node.
        match receive.read_to_end(FRAME_LENGTH_MAX).await {
            Ok(answer) => Ok(answer),
            Err(ReadToEndError::Read(ReadError::Reset(code))) if is_definite(code) => {
                Err(RequestError::NotSent(rejection_reason(code)))
            }
            Err(error) => Err(RequestError::Unknown(self.reason(&error))),
        }
    }
}

/// Returns whether the stream error `code` shows that the node did not execute the request.
fn is_definite(code: quinn::VarInt) -> bool {
    code == code::BUSY || code == code::PROTOCOL || code == code::NOT_TAKEN
}

/// Describes the error code with which a node rejected a request.
fn rejection_reason(code: quinn::VarInt) -> String {
    match code {
        code::BUSY => "the node has too many requests in flight".to_owned(),
        code::PROTOCOL => {
            "the node does not understand the request\nhelp: run the same release on the client and on every node"
                .to_owned()
        }
        code::NOT_TAKEN => "the node is shutting down".to_owned(),
        code => format!("the node rejected the request with code {code}"),
    }
}

/// Rejects a request whose key or value exceeds its length limit, before it is sent.
fn check_lengths(request: &ClientRequest) -> Result<(), RequestError> {
    let (key, value) = match request {
        ClientRequest::Put { key, value, .. } => (Some(key), Some(value)),
        ClientRequest::PutWith { key, value, .. } => (Some(key), value.as_ref()),
        ClientRequest::Get { key, .. }
        | ClientRequest::GetWith { key, .. }
        | ClientRequest::Delete { key, .. }
        | ClientRequest::Locate { key } => (Some(key), None),
        ClientRequest::LocalScan { after, .. } => (after.as_ref(), None),
        ClientRequest::Write { key, value, .. } => (Some(key), value.as_ref()),
        // The node itself rejects scan bounds that are too long.
        ClientRequest::Status
        | ClientRequest::QuickStatus
        | ClientRequest::Ring
        | ClientRequest::Leave
        | ClientRequest::Remove { .. }
        | ClientRequest::Repair
        | ClientRequest::Scan { .. }
        | ClientRequest::Deliveries { .. }
        | ClientRequest::Members { .. }
        | ClientRequest::Options { .. }
        | ClientRequest::SetOption { .. }
        | ClientRequest::Overlay => (None, None),
        ClientRequest::Publish { payload } => (None, Some(payload)),
    };

    let too_long = |part, length, limit| {
        Err(RequestError::NotSent(format!("the {part} has {length} bytes, but the limit is {limit}")))
    };
    match (key, value) {
        (Some(key), _) if key.0.len() > Key::LENGTH_MAX => too_long("key", key.0.len(), Key::LENGTH_MAX),
        (_, Some(value)) if value.0.len() > Value::LENGTH_MAX => too_long("value", value.0.len(), Value::LENGTH_MAX),
        _ => Ok(()),
    }
}

/// A stream that is reset when dropped. By default, quinn would finish it instead.
struct Unfinished(Option<SendStream>);

impl Unfinished {
    fn stream(&mut self) -> &mut SendStream {
        self.0.as_mut().expect("present until finished")
    }

    fn finish(mut self) {
        if let Some(mut stream) = self.0.take() {
            // This fails only if the node stopped the stream or the connection is lost. Reading the
            // response reports which.
            let _ = stream.finish();
        }
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if let Some(mut stream) = self.0.take() {
            let _ = stream.reset(code::ABANDONED);
        }
    }
}
