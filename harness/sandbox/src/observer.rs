//! Queries Hearsay nodes for their status. The harness observes nodes over a path that no fault
//! affects, and also over the clients' path to check reachability.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use hearsay_core::{ClientRequest, ClientResponse, NodeId, OverlayReport, StatusReport};
use hearsay_faults::ActionError;
use hearsay_node::client::ClientEndpoint;
use tokio::sync::{Mutex, Semaphore};

use crate::Network;
use crate::connections::follow;
use hearsay_faults::Reading;

/// The timeout for connecting and for a response in a small cluster.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1_000);
/// The timeout for a full repair.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(20);
/// The timeout for a read or a write. The node answers when its own timeout expires.
const DATA_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of measurements of a wall clock, of which the most precise is used.
const CLOCK_SAMPLES: u32 = 3;
/// The maximum number of requests in flight. All responses arrive at one socket.
const REQUESTS_MAX: usize = 64;

/// Queries nodes over the connections in the pool of its endpoint.
#[derive(Debug)]
pub struct Observer {
    endpoint: Arc<ClientEndpoint>,
    nodes: BTreeMap<NodeId, Observed>,
    network: Option<Arc<Network>>,
    requests: Semaphore,
}

#[derive(Debug)]
struct Observed {
    address: SocketAddr,
    connecting: Mutex<()>,
    /// Whether the latest request failed.
    has_failed: AtomicBool,
}

impl Observer {
    /// Creates an observer without connecting. The endpoint's socket determines the network path.
    pub fn new(endpoint: Arc<ClientEndpoint>, addresses: &BTreeMap<NodeId, SocketAddr>) -> Observer {
        let observed = |&address| Observed { address, connecting: Mutex::new(()), has_failed: false.into() };
        let nodes = addresses.iter().map(|(&node, address)| (node, observed(address))).collect();
        Observer { endpoint, nodes, network: None, requests: Semaphore::new(REQUESTS_MAX) }
    }

    /// Makes new connections use the current addresses of the nodes.
    pub(crate) fn following(self, network: &Arc<Network>) -> Self {
        Self { network: Some(Arc::clone(network)), ..self }
    }

    /// Requests a node's status.
    ///
    /// # Errors
    /// Returns a message if the node gives no valid response.
    pub async fn status(&self, node: NodeId) -> Result<StatusReport, ActionError> {
        status_of(node, self.ask(node, &ClientRequest::Status).await?)
    }

    /// Requests a node's view of the overlay.
    ///
    /// # Errors
    /// Returns a message if the node gives no valid response or has no overlay.
    pub async fn overlay(&self, node: NodeId) -> Result<OverlayReport, ActionError> {
        match self.ask(node, &ClientRequest::Overlay).await? {
            ClientResponse::Overlay(report) if report.node == node => Ok(report),
            ClientResponse::Overlay(report) => Err(ActionError(format!("{} responded instead", report.node))),
            ClientResponse::Failed(error) => Err(ActionError(error.message)),
            _ => Err("the response does not match the request".into()),
        }
    }

    /// Measures a node's wall clock several times and returns the measurement with the shortest
    /// round trip.
    ///
    /// # Errors
    /// Returns a message if the node gives no valid response.
    pub async fn clock(&self, node: NodeId) -> Result<Reading, ActionError> {
        let now_ns = || {
            let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            u64::try_from(since_epoch.as_nanos()).unwrap_or(u64::MAX)
        };
        let mut best: Option<Reading> = None;
        for _ in 0..CLOCK_SAMPLES {
            let asked_ns = now_ns();
            let wall = status_of(node, self.ask(node, &ClientRequest::QuickStatus).await?)?.wall;
            let reading = Reading::between(asked_ns, wall.0, now_ns());
            if best.is_none_or(|best| reading.uncertainty_ns < best.uncertainty_ns) {
                best = Some(reading);
            }
        }
        Ok(best.expect("there is at least one sample"))
    }

    /// Sends a request to a node. A repair gets a longer timeout than other requests.
    ///
    /// # Errors
    /// Returns a message if the node does not respond.
    pub async fn ask(&self, node: NodeId, request: &ClientRequest) -> Result<ClientResponse, ActionError> {
        let timeout = match request {
            ClientRequest::Repair => REPAIR_TIMEOUT,
            _ if request.is_coordinated() => DATA_TIMEOUT + self.timeout(),
            _ => self.timeout(),
        };
        self.ask_within(node, request, timeout).await
    }

    /// Returns the response timeout. It grows with the cluster, whose nodes take turns on the CPUs.
    fn timeout(&self) -> Duration {
        RESPONSE_TIMEOUT * (1 + self.nodes.len() as u32 / 100)
    }

    async fn ask_within(
        &self,
        node: NodeId,
        request: &ClientRequest,
        timeout: Duration,
    ) -> Result<ClientResponse, ActionError> {
        let observed = self.nodes.get(&node).expect("only members are queried");
        // Hold the lock while connecting, so that concurrent requests share one connection.
        let pool = self.endpoint.pool();
        let connecting = observed.connecting.lock().await;
        let permit = self.requests.acquire().await;
        let address = follow(self.network.as_deref(), &pool, node, observed.address);
        let connection = match pool.get(node) {
            Some(connection) => connection,
            None => {
                let connected = self.endpoint.connect(node, address, self.timeout()).await;
                connected
                    .inspect(|connection| pool.insert(connection.clone()))
                    .map_err(|error| ActionError(error.to_string()))?
            }
        };
        drop(connecting);
        // A preload has its own limit, and its responses are small.
        let permit = (!request.is_coordinated()).then_some(permit);
        let response = connection.request(request, timeout).await;
        drop(permit);

        // One timeout usually means that the machine is busy, and a handshake would add to its load.
        if observed.has_failed.swap(response.is_err(), Ordering::Relaxed) && response.is_err() {
            pool.discard(&connection);
        }
        response.map_err(|error| ActionError(error.to_string()))
    }
}

fn status_of(node: NodeId, response: ClientResponse) -> Result<StatusReport, ActionError> {
    match response {
        ClientResponse::Status(report) if report.node == node => Ok(report),
        ClientResponse::Status(report) => Err(ActionError(format!("{} responded instead", report.node))),
        _ => Err("the response does not match the request".into()),
    }
}
