//! A client's connections to Hearsay nodes. Each is opened on first use and discarded after a
//! failed request.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use hearsay_node::client::{ClientEndpoint, ConnectionPool, RequestError};

use crate::Network;
use hearsay_engine::client::CallError;
use hearsay_plan::SMALL_CLUSTER_MAX;

/// The timeout for connecting. It is shorter than the request timeout, so that a partitioned client
/// usually knows that its request was not sent.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1_000);

/// The connections of one client.
#[derive(Debug)]
pub struct Connections {
    endpoint: Arc<ClientEndpoint>,
    addresses: Arc<BTreeMap<NodeId, SocketAddr>>,
    network: Option<Arc<Network>>,
    open: ConnectionPool,
}

impl Connections {
    /// Creates an empty set. In a large cluster, the clients of one `endpoint` share their connections,
    /// because thousands of handshakes and keep-alives would cost more than the workload.
    pub fn new(endpoint: Arc<ClientEndpoint>, addresses: Arc<BTreeMap<NodeId, SocketAddr>>) -> Connections {
        let open = if addresses.len() > SMALL_CLUSTER_MAX { endpoint.pool() } else { ConnectionPool::default() };
        Connections { endpoint, addresses, network: None, open }
    }

    /// Makes new connections use the current addresses of the nodes.
    pub(crate) fn following(self, network: &Arc<Network>) -> Self {
        Self { network: Some(Arc::clone(network)), ..self }
    }

    /// Discards the connection to a node, so that the next request opens a new one.
    pub(crate) fn discard(&self, node: NodeId) {
        if let Some(connection) = self.open.get(node) {
            self.open.discard(&connection);
        }
    }

    /// Sends a request to `node`, connecting first if necessary. `timeout` covers both steps.
    ///
    /// # Errors
    /// The error distinguishes a request that was definitely not sent from one whose result is
    /// unknown.
    pub async fn call(
        &mut self,
        node: NodeId,
        request: &ClientRequest,
        timeout: Duration,
    ) -> Result<ClientResponse, CallError> {
        let deadline = Instant::now() + timeout;
        let address = self.addresses.get(&node).expect("a plan names members only");
        let address = follow(self.network.as_deref(), &self.open, node, *address);
        let dial = || Box::pin(self.endpoint.connect(node, address, timeout.min(CONNECT_TIMEOUT)));
        // Without a connection, the request was definitely not sent.
        let connection =
            self.open.get_or_dial(node, dial).await.map_err(|error| CallError::NotSent(error.to_string()))?;

        let remaining = deadline.saturating_duration_since(Instant::now());
        let response = connection.request(request, remaining).await;
        if response.is_err() {
            // The node may be dead or partitioned. Let the next request start a new handshake
            // rather than inherit this connection's backed-off timers.
            self.open.discard(&connection);
        }
        response.map_err(|error| match error {
            RequestError::NotSent(_) => CallError::NotSent(error.to_string()),
            RequestError::Unknown(_) => CallError::Unknown(error.to_string()),
        })
    }
}

/// Returns the address that a node has now, and discards a connection to a former address.
pub(crate) fn follow(
    network: Option<&Network>,
    pool: &ConnectionPool,
    node: NodeId,
    initial: SocketAddr,
) -> SocketAddr {
    let Some(network) = network else { return initial };
    let address = (network.node_address(node), initial.port()).into();
    if let Some(outdated) = pool.get(node).filter(|connection| connection.address() != address) {
        pool.discard(&outdated);
    }
    address
}
