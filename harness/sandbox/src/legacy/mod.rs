//! Deprecated methods that keep programs written for earlier releases compiling. The harness does
//! not use them.

pub(crate) mod cluster;
pub(crate) mod disk;
mod image;
pub(crate) mod plans;
pub mod v2;

pub use plans::{execute, execute_on, read_final_state};

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use hearsay_core::{ClientRequest, ClientResponse, NodeId, RingReport};
use hearsay_engine::proof::Statuses;
use hearsay_faults::{Readings, Rings};
use hearsay_plan::Plan;

use crate::cluster::Cluster;
use crate::observer::Observer;
use crate::{Nodes, ProcessError};

impl Nodes {
    /// Allows every process of this node to exit without being reported.
    ///
    /// # Errors
    /// Returns an error if the node does not exist.
    #[deprecated(note = "use `may_end`")]
    #[inline]
    pub fn retire(&self, node: NodeId) -> Result<(), ProcessError> {
        self.may_end(node, true)
    }

    /// The former name of [`Nodes::allow_failure`].
    #[deprecated(note = "use `allow_failure`")]
    #[inline]
    pub fn excuse(&self, node: NodeId) -> Result<(), ProcessError> {
        self.allow_failure(node)
    }

    /// The former name of [`Nodes::thread_stats`].
    #[deprecated(note = "use `thread_stats`")]
    #[inline]
    pub fn look(&self, node: NodeId) -> Result<(u64, u64, u64), ProcessError> {
        self.thread_stats(node)
    }
}

impl Cluster {
    /// The former name of [`Cluster::wait_until_healthy`].
    #[deprecated(note = "use `wait_until_healthy`")]
    pub async fn prove_whole(&self, plan: &Plan) -> Result<Duration, String> {
        self.wait_until_healthy(plan).await
    }
}

async fn query_each<T>(nodes: impl IntoIterator<Item = NodeId>, ask: impl AsyncFn(NodeId) -> T) -> BTreeMap<NodeId, T> {
    let ask = &ask;
    join_all(nodes.into_iter().map(|node| async move { (node, ask(node).await) })).await.into_iter().collect()
}

impl Observer {
    /// Requests the status of each node concurrently.
    #[deprecated(note = "use `status`")]
    pub async fn statuses(&self, nodes: impl IntoIterator<Item = NodeId>) -> Statuses {
        query_each(nodes, async |node| self.status(node).await).await
    }

    /// Measures the wall clock of each node concurrently.
    #[deprecated(note = "use `clock`")]
    pub async fn clocks(&self, nodes: impl IntoIterator<Item = NodeId>) -> Readings {
        query_each(nodes, async |node| self.clock(node).await).await
    }

    /// Requests each node's view of the ring concurrently.
    #[deprecated(note = "use `ask`")]
    pub async fn rings(&self, nodes: impl IntoIterator<Item = NodeId>) -> Rings {
        query_each(nodes, async |node| self.ring(node, &ClientRequest::Ring).await).await
    }

    /// Asks a node to leave the cluster permanently.
    ///
    /// # Errors
    /// Returns a message if the node does not respond or refuses.
    #[deprecated(note = "use `ask`")]
    pub async fn retire(&self, node: NodeId) -> Result<RingReport, String> {
        self.ring(node, &ClientRequest::Leave).await
    }

    /// Asks a node to run anti-entropy with all of its peers.
    ///
    /// # Errors
    /// Returns a message if the node does not respond.
    #[deprecated(note = "use `ask`")]
    pub async fn repair(&self, node: NodeId) -> Result<ClientResponse, String> {
        self.ask(node, &ClientRequest::Repair).await
    }

    async fn ring(&self, node: NodeId, request: &ClientRequest) -> Result<RingReport, String> {
        match self.ask(node, request).await? {
            ClientResponse::Ring(report) => Ok(report),
            ClientResponse::Failed(error) => Err(error.message),
            _ => Err("the response does not match the request".to_owned()),
        }
    }
}

impl crate::links::Emulator {
    /// The former name of [`Self::on_resume`].
    #[deprecated(note = "use `on_resume`")]
    #[inline]
    pub fn goes_on(&self, node: NodeId) {
        self.on_resume(node);
    }
}

impl crate::links::BadLinks {
    /// The former name of [`Self::on_resume`].
    #[deprecated(note = "use `on_resume`")]
    #[inline]
    pub fn goes_on(&self, node: NodeId) {
        self.on_resume(node);
    }
}

impl crate::doctor::Check {
    /// The former name of [`Self::is_blocking`].
    #[deprecated(note = "use `is_blocking`")]
    #[inline]
    pub fn hinders(&self) -> bool {
        self.is_blocking()
    }
}

impl crate::Sandbox {
    /// The former name of [`Self::is_ephemeral`].
    #[deprecated(note = "use `is_ephemeral`")]
    #[inline]
    pub fn forgets(&self, path: &std::path::Path) -> bool {
        self.is_ephemeral(path)
    }
}
