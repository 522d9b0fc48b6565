//! Asks nodes about themselves: the harness's own eyes, over a path that no fault touches, and a look along the
//! clients' path.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use hearsay_core::{ClientRequest, ClientResponse, NodeId, OverlayReport, StatusReport};
use hearsay_node::client::{ClientConnection, ClientEndpoint};
use tokio::sync::Mutex;

use hearsay_faults::Reading;

/// Longest wait for a connection or an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(1_000);
/// Longest wait for a repair that compares everything.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(20);
/// Looks at a wall clock, of which one counts.
const CLOCK_LOOKS: u32 = 3;
/// Asks every node about itself.
#[derive(Debug)]
pub struct Observer {
    endpoint: Arc<ClientEndpoint>,
    nodes: BTreeMap<NodeId, Observed>,
}

#[derive(Debug)]
struct Observed {
    address: SocketAddr,
    connection: Mutex<Option<ClientConnection>>,
}

impl Observer {
    /// Nothing is asked yet. The endpoint's socket decides which path is taken.
    pub fn new(endpoint: Arc<ClientEndpoint>, addresses: &BTreeMap<NodeId, SocketAddr>) -> Observer {
        let observed = |&address| Observed { address, connection: Mutex::new(None) };
        let nodes = addresses.iter().map(|(&node, address)| (node, observed(address))).collect();
        Observer { endpoint, nodes }
    }

    /// What one node says about itself.
    ///
    /// # Errors
    /// It gave no answer, as a sentence.
    pub async fn status(&self, node: NodeId) -> Result<StatusReport, String> {
        match self.ask(node, &ClientRequest::Status).await? {
            ClientResponse::Status(report) if report.node == node => Ok(report),
            ClientResponse::Status(report) => Err(format!("{} responded instead", report.node)),
            _ => Err("the response does not match the request".to_owned()),
        }
    }

    /// What one node says of its place in the overlay.
    ///
    /// # Errors
    /// It gave no answer, or has no overlay, as a sentence.
    pub async fn overlay(&self, node: NodeId) -> Result<OverlayReport, String> {
        match self.ask(node, &ClientRequest::Overlay).await? {
            ClientResponse::Overlay(report) if report.node == node => Ok(report),
            ClientResponse::Overlay(report) => Err(format!("{} responded instead", report.node)),
            ClientResponse::Failed(error) => Err(error.message),
            _ => Err("the response does not match the request".to_owned()),
        }
    }

    /// What a node's wall clock shows; of a few looks the one that took least.
    ///
    /// # Errors
    /// It gave no answer, as a sentence.
    pub async fn clock(&self, node: NodeId) -> Result<Reading, String> {
        let now_ns = || {
            let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            u64::try_from(since_epoch.as_nanos()).unwrap_or(u64::MAX)
        };
        let mut best: Option<Reading> = None;
        for _ in 0..CLOCK_LOOKS {
            let asked_ns = now_ns();
            let wall = self.status(node).await?.wall;
            let reading = Reading::between(asked_ns, wall.0, now_ns());
            if best.is_none_or(|best| reading.uncertainty_ns < best.uncertainty_ns) {
                best = Some(reading);
            }
        }
        Ok(best.expect("there is at least one look"))
    }

    /// Asks a node. A repair, which compares everything, may take longer than a look.
    ///
    /// # Errors
    /// It gave no answer, as a sentence.
    pub async fn ask(&self, node: NodeId, request: &ClientRequest) -> Result<ClientResponse, String> {
        let timeout = if matches!(request, ClientRequest::Repair) { REPAIR_TIMEOUT } else { ANSWER_TIMEOUT };
        self.ask_within(node, request, timeout).await
    }

    async fn ask_within(
        &self,
        node: NodeId,
        request: &ClientRequest,
        timeout: Duration,
    ) -> Result<ClientResponse, String> {
        let observed = self.nodes.get(&node).expect("only members are asked");
        // Held while connecting, so that two questions make one connection.
        let mut held = observed.connection.lock().await;
        let connection = match held.as_ref().filter(|connection| !connection.is_closed()) {
            Some(connection) => connection.clone(),
            None => {
                let connected = self.endpoint.connect(node, observed.address, ANSWER_TIMEOUT).await;
                held.insert(connected.map_err(|error| error.to_string())?).clone()
            }
        };
        drop(held);
        let answer = connection.request(request, timeout).await;
        if answer.is_err() {
            *observed.connection.lock().await = None;
        }
        answer.map_err(|error| error.to_string())
    }
}
