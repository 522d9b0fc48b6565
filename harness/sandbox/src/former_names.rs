//! Methods under the names that they had at commit `c1efd43`, for programs that were written then. The harness uses none of them.

use std::collections::BTreeMap;

use futures::future::join_all;
use hearsay_core::{ClientRequest, ClientResponse, NodeId, RingReport};
use hearsay_engine::proof::Statuses;
use hearsay_faults::{Readings, Rings};

use crate::observer::Observer;
use crate::{Nodes, ProcessError};

impl Nodes {
    /// From now on every process of this node may end by itself.
    ///
    /// # Errors
    /// There is no such node.
    #[deprecated(note = "use `may_end`")]
    pub fn retire(&self, node: NodeId) -> Result<(), ProcessError> {
        self.may_end(node, true)
    }
}

async fn each<T>(nodes: impl IntoIterator<Item = NodeId>, ask: impl AsyncFn(NodeId) -> T) -> BTreeMap<NodeId, T> {
    let ask = &ask;
    join_all(nodes.into_iter().map(|node| async move { (node, ask(node).await) })).await.into_iter().collect()
}

impl Observer {
    /// What each of these nodes says about itself, asked at once.
    #[deprecated(note = "use `status`")]
    pub async fn statuses(&self, nodes: impl IntoIterator<Item = NodeId>) -> Statuses {
        each(nodes, async |node| self.status(node).await).await
    }

    /// What the wall clocks of these nodes show, asked at once.
    #[deprecated(note = "use `clock`")]
    pub async fn clocks(&self, nodes: impl IntoIterator<Item = NodeId>) -> Readings {
        each(nodes, async |node| self.clock(node).await).await
    }

    /// What each of these nodes says of its ring, asked at once.
    #[deprecated(note = "use `ask`")]
    pub async fn rings(&self, nodes: impl IntoIterator<Item = NodeId>) -> Rings {
        each(nodes, async |node| self.ring(node, &ClientRequest::Ring).await).await
    }

    /// Tells a node to leave for good.
    ///
    /// # Errors
    /// It gave no answer, or does not leave, as a sentence.
    #[deprecated(note = "use `ask`")]
    pub async fn retire(&self, node: NodeId) -> Result<RingReport, String> {
        self.ring(node, &ClientRequest::Leave).await
    }

    /// Has a node compare itself with all others.
    ///
    /// # Errors
    /// It gave no answer, as a sentence.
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
