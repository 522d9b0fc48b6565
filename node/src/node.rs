//! Starts a node from its configuration, runs it and shuts it down.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hearsay_core::links::limits::{idle_timeout_ms, keep_alive_ms};
use hearsay_core::{ConfigError, Outdated, Planted, Replica};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::timeout;

use crate::certificates::{CertificateError, Identity};
use crate::clock_correction::{CorrectionError, CorrectionFile};
use crate::config::NodeConfig;
use crate::counters::Counters;
use crate::driver::clock::Clock;
use crate::driver::{Driver, DriverError, INBOX_MAX};
use crate::logs::LogRateLimiter;
use crate::names::{self, Subject};
use crate::storage::commit::Committer;
use crate::storage::labels::Relabeling;
use crate::storage::store::{Store, StoreError};
use crate::tls::{self, TlsError};
use crate::transport::hello::{Hello, config_digest};
use crate::transport::links::Links;
use crate::transport::settings::{self, code};
use crate::transport::{Context, accept};

/// The time allowed for connections to close.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(200);
/// The time allowed for draining requests during a shutdown, beyond the request timeout.
const DRAIN_MARGIN: Duration = Duration::from_secs(1);
/// The time allowed for the last responses to arrive during a shutdown.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(1);
/// The time allowed for clients to disconnect after the shutdown announcement. This is one round
/// trip plus a margin.
const CLIENTS_CLOSE_TIMEOUT: Duration = Duration::from_millis(300);
/// Slightly more than QUIC's maximum acknowledgment delay of 25 ms.
const ACK_DELAY_MAX: Duration = Duration::from_millis(30);
/// The rate limit for log lines about the misbehavior of peers and clients.
const LOGS_PER_SECOND_MAX: u32 = 5;

/// The reason why a node could not start or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// A certificate or key cannot be read.
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    /// A certificate or key is invalid.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The certificate was not issued to this node.
    #[error("the certificate in {path} does not match this node: {reason}")]
    NotOurs {
        /// The path of the certificate.
        path: std::path::PathBuf,
        /// A description of the mismatch.
        reason: String,
    },
    /// The clock correction file is invalid.
    #[error(transparent)]
    Clock(#[from] CorrectionError),
    /// The cluster configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The store cannot be opened.
    #[error(transparent)]
    Store(StoreError),
    /// The node shut down without answering all requests that it had accepted.
    #[error("{requests} in-flight requests did not finish within {within:?} of the shutdown request")]
    Unanswered {
        /// The number of unanswered requests.
        requests: usize,
        /// The drain timeout that expired.
        within: Duration,
    },
    /// A commit failed.
    #[error("the node cannot make writes durable, so it must not acknowledge them: {0}")]
    Commit(StoreError),
    /// Another process with this node's identity is serving the cluster.
    #[error("peers reject this node, so no other node would see the writes that it acknowledges: {0}")]
    Contested(String),
    /// The store is older than the tombstones that a peer has removed.
    #[error(transparent)]
    Outdated(Outdated),
    /// The node cannot listen on its address.
    #[error("cannot listen on {0}: {1}")]
    Listen(SocketAddr, std::io::Error),
    /// A thread cannot be spawned.
    #[error("cannot start: {0}")]
    System(std::io::Error),
}

/// Runs a node until `stop` completes and the requests in flight are answered. This must be called
/// within a current-thread Tokio runtime.
///
/// # Errors
/// Returns an error if the node cannot start or does not shut down gracefully.
pub async fn run(config: NodeConfig, stop: impl Future<Output = ()>) -> Result<(), NodeError> {
    run_with(Planted::NONE, &config, stop).await
}

/// Runs a node like [`run`], with a planted bug if the build supports them.
pub(crate) async fn run_with(
    planted: Planted,
    config: &NodeConfig,
    stop: impl Future<Output = ()>,
) -> Result<(), NodeError> {
    let clock = match &config.clock_correction {
        Some(path) => {
            let file = CorrectionFile::open(path)?;
            let corrected = Clock::start().corrected_by(file.shared());
            tokio::spawn(file.follow());
            corrected
        }
        None => Clock::start(),
    };
    let node = config.node.0;
    let cluster = config.cluster.as_str();
    let paths = &config.certificates;
    let authority_pem = std::fs::read_to_string(&paths.authority)
        .map_err(|error| CertificateError::File(paths.authority.clone(), error))?;
    let identity = Identity::read(&paths.certificate, &paths.key)?;
    check_own_certificate(config, &identity)?;

    let cluster_state = config.cluster()?;
    let idle_timeout = Duration::from_millis(idle_timeout_ms(&config.settings));
    let peer_crypto = tls::dialling(&identity, &authority_pem, &tls::PEER_OFFERS, None)?;
    let mut dialling = quinn::ClientConfig::new(peer_crypto);
    dialling.transport_config(settings::transport(
        settings::PEER_STREAMS_MAX,
        idle_timeout,
        Some(Duration::from_millis(keep_alive_ms(&config.settings))),
    ));
    let mut accepting = quinn::ServerConfig::with_crypto(tls::accepting(&identity, &authority_pem, &tls::PEER_OFFERS)?);
    accepting.transport_config(settings::transport(0, idle_timeout, None)).max_incoming(2 * settings::HANDSHAKES_MAX);

    let (store, mut recovered) = Store::open(&config.data).map_err(NodeError::Store)?;
    let recovered_entries = recovered.entries.len();
    let mut labels = Relabeling::read(&store, cluster, &cluster_state).map_err(NodeError::Store)?;
    labels.adapt(&cluster_state, node, &mut recovered)?;
    let incarnation = u64::from_le_bytes(tls::random());
    let (mut replica, booted) = Replica::start(
        &cluster_state,
        config.joining(),
        planted,
        node,
        incarnation,
        recovered,
        tls::random(),
        clock.now(),
    )?;
    replica.set_seeds(config.seeds());

    let listen = config.listen_address();
    let socket = std::net::UdpSocket::bind(listen).map_err(|error| NodeError::Listen(listen, error))?;
    settings::enlarge_buffers(&socket);
    let endpoint_config = settings::endpoint(&identity);
    let endpoint = quinn::Endpoint::new(endpoint_config, Some(accepting), socket, Arc::new(quinn::TokioRuntime))
        .map_err(|error| NodeError::Listen(listen, error))?;
    let address = endpoint.local_addr().map_err(|error| NodeError::Listen(listen, error))?;
    labels.commit(&store).map_err(NodeError::Commit)?;

    let counters = Arc::new(Counters::default());
    let (inbox, arrivals) = mpsc::channel(INBOX_MAX);
    let members = BTreeMap::from_iter(config.members.iter().map(|(id, address)| (id.0, address.clone())));
    let config_digest = cluster_state.zones().extend_digest(config_digest(&config.settings));
    let context = Arc::new(Context {
        hello: Hello { cluster: cluster.to_owned(), node, incarnation, config_digest },
        endpoint: endpoint.clone(),
        dialling,
        inbox,
        counters: Arc::clone(&counters),
        log_limiter: LogRateLimiter::new(LOGS_PER_SECOND_MAX),
        requests: Arc::new(Semaphore::new(settings::REQUESTS_MAX)),
        clients: Arc::new(Semaphore::new(settings::CLIENTS_MAX)),
        handshakes: Arc::new(Semaphore::new(settings::HANDSHAKES_MAX)),
        stopping: false.into(),
        go_away: watch::Sender::new(false),
    });
    let links = Links::new(node, &members, Arc::clone(&counters));
    let committer = Committer::start(store, counters).map_err(NodeError::System)?;
    tokio::spawn(accept::accept(Arc::clone(&context)));
    tracing::info!("serving {node} on {address}, cluster {cluster}, {recovered_entries} entries recovered");
    let drain_timeout = Duration::from_millis(config.settings.request_timeout_ms) + DRAIN_MARGIN;
    let driver = Driver::new(replica, clock, Arc::clone(&context), links, committer).drain_timeout(drain_timeout);
    let result = driver.run(booted, arrivals, stop).await;
    let reason: &[u8] = match &result {
        Ok(_) => b"the node is shutting down",
        Err(DriverError::Disk(_)) => b"the node's disk failed",
        Err(DriverError::Contested(_)) => b"another process has this node's identity",
        Err(DriverError::Outdated(_)) => b"the node's data is outdated",
    };
    if result.is_ok() {
        announce_shutdown(&context).await;
    }
    endpoint.close(code::STOPPING, reason);
    let _ = timeout(CLOSE_TIMEOUT, endpoint.wait_idle()).await;
    match result {
        Ok(0) => Ok(()),
        Ok(requests) => Err(NodeError::Unanswered { requests, within: drain_timeout }),
        Err(DriverError::Disk(error)) => Err(NodeError::Commit(error)),
        Err(DriverError::Contested(reason)) => Err(NodeError::Contested(reason)),
        Err(DriverError::Outdated(outdated)) => Err(NodeError::Outdated(outdated)),
    }
}

/// Announces the shutdown to clients and waits, with a timeout, for them to disconnect.
///
/// Clients disconnect once all of their requests are answered. Requests that arrive meanwhile are
/// rejected, so their clients know that they had no effect.
async fn announce_shutdown(context: &Context) {
    context.go_away.send_replace(true);
    let all = u32::try_from(settings::CLIENTS_MAX).expect("the limit of clients is small");
    if timeout(CLIENTS_CLOSE_TIMEOUT, context.clients.acquire_many(all)).await.is_ok() {
        return;
    }
    // A client is slow or ignores the announcement. Closing its connection would discard unsent
    // responses, so wait for them.
    let all = u32::try_from(settings::REQUESTS_MAX).expect("the limit of requests is small");
    if timeout(DELIVERY_TIMEOUT, context.requests.acquire_many(all)).await.is_err() {
        tracing::warn!("some responses may not have reached their clients");
    }
    // Responses from just before the shutdown are not tracked, so allow them a fixed time.
    tokio::time::sleep(ACK_DELAY_MAX).await;
}

/// Fails early if the certificate belongs to another node, since every peer would reject it.
fn check_own_certificate(config: &NodeConfig, identity: &Identity) -> Result<(), NodeError> {
    let not_ours = |reason| NodeError::NotOurs { path: config.certificates.certificate.clone(), reason };
    let chain = tls::chain("certificate", &identity.certificate_pem)?;
    match names::subject(&chain[0], &config.cluster) {
        Ok(Subject::Node(node)) if node == config.node.0 => Ok(()),
        Ok(subject) => Err(not_ours(format!("it was issued to {subject:?}, but this node is {}", config.node.0))),
        Err(reason) => Err(not_ours(reason)),
    }
}
