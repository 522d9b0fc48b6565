//! QUIC settings and limits, tuned to hold many idle links in little memory and to detect dead
//! links quickly.
//!
//! A *link* is the connection between two nodes. It starts with a *hello* message from each side
//! and has one stream per *lane* (traffic class).

use std::sync::Arc;
use std::time::Duration;

use hearsay_core::links::limits;
use quinn::crypto::HmacKey;
use quinn::{
    AckFrequencyConfig, ConnectionId, ConnectionIdGenerator, EndpointConfig, IdleTimeout, MtuDiscoveryConfig,
    TransportConfig, VarInt,
};
use rustls_pki_types::pem::PemObject;

use crate::certificates::Identity;

/// The time without incoming packets after which a client's connection is dropped.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_millis(limits::IDLE_TIMEOUT_MS);
/// The keep-alive interval of a client.
pub(crate) const CLIENT_KEEP_ALIVE: Duration = Duration::from_millis(limits::CLIENT_KEEP_ALIVE_MS);
/// The timeout of a handshake.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(limits::HANDSHAKE_TIMEOUT_MS);
/// The timeout for receiving a hello, receiving a request on an open stream, or sending a response.
pub(crate) const STREAM_TIMEOUT: Duration = Duration::from_millis(limits::HELLO_TIMEOUT_MS);
/// The timeout for probing a process whose identity another process claims.
pub(crate) const PROBE_TIMEOUT: Duration = Duration::from_millis(limits::ANSWERS_WITHIN_MS);

/// The maximum number of requests that this crate's client has in flight on one connection.
pub(crate) const CLIENT_REQUESTS_MAX: u32 = 256;
/// The maximum number of open streams per client, which is twice its limit of requests in flight.
///
/// A stream counts as open until the client acknowledges its response. A client without free
/// streams sends no packet that could carry the acknowledgment, so it would stall for QUIC's
/// acknowledgment delay of 25 ms.
pub(crate) const CLIENT_STREAMS_MAX: u32 = 2 * CLIENT_REQUESTS_MAX;
/// The size of the datagram send and receive buffers, enough for hundreds of heartbeats.
const DATAGRAM_BYTES_MAX: usize = 16 << 10;

/// The number of streams that a node may open to a client. It needs one to announce its shutdown.
pub(crate) const NODE_STREAMS_MAX: u32 = 1;
/// The number of streams that a peer may open, which is one per lane.
pub(crate) const PEER_STREAMS_MAX: u32 = limits::LANES.len() as u32;
/// The maximum number of client connections per node.
pub(crate) const CLIENTS_MAX: usize = 1_024;
/// The maximum number of client requests in flight per node, across all connections.
pub(crate) const REQUESTS_MAX: usize = 8_192;
/// The maximum number of concurrent incoming handshakes per node.
pub(crate) const HANDSHAKES_MAX: usize = 512;
/// The maximum number of events that the node's event loop handles in one iteration, or *turn*. The
/// writes of one turn are committed together.
///
/// The network is served between turns, so the other side can process the first responses while
/// this node produces the next. With 64 requests in flight, a limit of 32 uses 33% less CPU time
/// per read than a limit of 8. A limit of 64 delays the first responses too much.
pub(crate) const TURN_MAX: usize = 32;

/// The application error codes for closing connections and resetting streams.
pub(crate) mod code {
    use quinn::VarInt;

    /// The node or client is shutting down.
    pub(crate) const STOPPING: VarInt = VarInt::from_u32(0);
    /// The certificate, role, cluster, configuration or version is wrong.
    pub(crate) const REFUSED: VarInt = VarInt::from_u32(1);
    /// The two nodes use another connection.
    pub(crate) const DUPLICATE: VarInt = VarInt::from_u32(2);
    /// The remote side violated the protocol.
    pub(crate) const PROTOCOL: VarInt = VarInt::from_u32(3);
    /// A limit was reached, and nothing was executed.
    pub(crate) const BUSY: VarInt = VarInt::from_u32(4);
    /// The operation timed out or was canceled.
    pub(crate) const ABANDONED: VarInt = VarInt::from_u32(5);
    /// The node is shutting down and did not accept the request.
    pub(crate) const NOT_TAKEN: VarInt = VarInt::from_u32(7);
    /// A newer connection between the two nodes replaces this one.
    pub(crate) const REPLACED: VarInt = VarInt::from_u32(6);
    /// Another process with the dialer's identity is linked and responds.
    pub(crate) const CONTESTED: VarInt = VarInt::from_u32(8);
    /// The link was idle for too long.
    pub(crate) const UNUSED: VarInt = VarInt::from_u32(7);
}

/// The number of packets after which the remote side acknowledges without delay. The default of
/// every second packet costs an extra packet for every few requests that wait for the disk.
const PACKETS_PER_ACK: u32 = 10;

/// The requested size of a socket's buffers. All connections of an endpoint share one socket.
const SOCKET_BUFFER_BYTES: usize = 4 << 20;

/// Asks for larger UDP buffers. The kernel may grant less or refuse, which only causes more packet loss.
pub(crate) fn enlarge_buffers(socket: &std::net::UdpSocket) {
    let socket = socket2::SockRef::from(socket);
    let _ = socket.set_recv_buffer_size(SOCKET_BUFFER_BYTES);
    let _ = socket.set_send_buffer_size(SOCKET_BUFFER_BYTES);
}

/// Returns the transport configuration for either side. `streams_in` is the number of
/// unidirectional streams that the remote side may open initially. A connection uses the shorter of
/// the idle timeouts of its two sides.
pub(crate) fn transport(streams_in: u32, idle_timeout: Duration, keep_alive: Option<Duration>) -> Arc<TransportConfig> {
    let mut acks = AckFrequencyConfig::default();
    acks.ack_eliciting_threshold(VarInt::from_u32(PACKETS_PER_ACK));
    // Probe once for the Ethernet MTU. A binary search would cost more packets than the handshake.
    let mut sizes = MtuDiscoveryConfig::default();
    sizes.minimum_change(200);

    // Only the links of a large cluster have a longer timeout. Its nodes respond slowly while they all
    // connect, and retransmissions would add to their load.
    let round_trip_ms = limits::ROUND_TRIP_MS * if idle_timeout > IDLE_TIMEOUT { 5 } else { 1 };
    let mut config = TransportConfig::default();
    config
        .mtu_discovery_config(Some(sizes))
        .ack_frequency_config(Some(acks))
        .max_concurrent_bidi_streams(VarInt::from_u32(0))
        .max_concurrent_uni_streams(VarInt::from_u32(streams_in))
        .max_idle_timeout(Some(IdleTimeout::try_from(idle_timeout).expect("the idle time-out fits")))
        .keep_alive_interval(keep_alive)
        .initial_rtt(Duration::from_millis(round_trip_ms))
        .stream_receive_window(VarInt::from_u32(1 << 20))
        .receive_window(VarInt::from_u32(4 << 20))
        .send_window(4 << 20)
        .crypto_buffer_size(16 << 10)
        .datagram_receive_buffer_size(Some(DATAGRAM_BYTES_MAX))
        .datagram_send_buffer_size(DATAGRAM_BYTES_MAX);
    Arc::new(config)
}

/// Returns an endpoint configuration whose stateless reset key is derived from the private key. A
/// restarted node can then reset its old connections, and peers need not wait for the idle timeout.
pub(crate) fn endpoint(identity: &Identity) -> EndpointConfig {
    let secret = rustls_pki_types::PrivateKeyDer::from_pem_slice(identity.key_pem.as_bytes())
        .map_or_else(|_| identity.key_pem.clone().into_bytes(), |key| key.secret_der().to_vec());
    let reset_key = blake3::derive_key("hearsay 2026-11 stateless reset", &secret);
    let mut config = EndpointConfig::new(Arc::new(ResetKey(reset_key)));
    config
        .cid_generator(|| Box::new(RandomCids))
        // All former peers contact a restarted node at about the same time, and each needs a reset.
        .min_reset_interval(Duration::from_millis(1));
    config
}

/// Generates random connection IDs of a fixed length, so that the reset token for an unknown ID
/// depends only on [`ResetKey`].
#[derive(Debug)]
struct RandomCids;

const CID_BYTES: usize = 8;

impl ConnectionIdGenerator for RandomCids {
    fn generate_cid(&mut self) -> ConnectionId {
        ConnectionId::new(&crate::tls::random::<CID_BYTES>())
    }

    fn cid_len(&self) -> usize {
        CID_BYTES
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        None
    }
}

/// The key that signs stateless reset tokens, with keyed BLAKE3 as the MAC.
struct ResetKey([u8; 32]);

impl HmacKey for ResetKey {
    fn sign(&self, data: &[u8], signature_out: &mut [u8]) {
        signature_out.copy_from_slice(blake3::keyed_hash(&self.0, data).as_bytes());
    }

    fn signature_len(&self) -> usize {
        blake3::OUT_LEN
    }

    fn verify(&self, data: &[u8], signature: &[u8]) -> Result<(), quinn::crypto::CryptoError> {
        let signature: [u8; blake3::OUT_LEN] = signature.try_into().map_err(|_| quinn::crypto::CryptoError)?;
        // `blake3::Hash` compares in constant time.
        if blake3::keyed_hash(&self.0, data) == blake3::Hash::from_bytes(signature) {
            Ok(())
        } else {
            Err(quinn::crypto::CryptoError)
        }
    }
}
