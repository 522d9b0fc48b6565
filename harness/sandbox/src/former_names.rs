//! Methods and types under the names that they had at commit `c1efd43`, for programs that were written then. The harness uses none of them.

#![expect(deprecated, reason = "they are made of each other")]

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use futures::future::join_all;
use hearsay_core::{ClientRequest, ClientResponse, NodeId, RingReport};
use hearsay_engine::proof::Statuses;
use hearsay_faults::{DiskMode, Readings, Rings, Syncs};

use crate::disk::Disk;
use crate::observer::Observer;
use crate::{Nodes, ProcessError};

/// How long syncs took.
#[deprecated(note = "use `hearsay_faults::Syncs`")]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SyncTimes {
    /// Done.
    pub count: u64,
    /// From being asked for to being answered, all together.
    pub total: Duration,
    /// The quickest of them.
    pub shortest: Duration,
    /// Refused.
    pub refused: u64,
}

fn times(Syncs { done, took_ns, shortest_ns, refused }: Syncs) -> SyncTimes {
    SyncTimes {
        count: done,
        total: Duration::from_nanos(took_ns),
        shortest: Duration::from_nanos(shortest_ns),
        refused,
    }
}

impl Disk {
    /// From now on no sync comes to its end.
    #[deprecated(note = "use `set_mode`")]
    pub fn hold(&self) {
        self.switch_to(DiskMode::Holding);
    }

    /// From now on every sync takes so much longer; the times until now.
    ///
    /// # Errors
    /// The system refuses a thread.
    #[deprecated(note = "use `set_mode`")]
    pub fn slow(&self, by: Duration) -> io::Result<SyncTimes> {
        self.set_mode(DiskMode::Slow(by)).map(times)
    }

    /// From now on every sync is refused; the times until now.
    #[deprecated(note = "use `set_mode`")]
    pub fn refuse(&self) -> SyncTimes {
        self.switch_to(DiskMode::Refusing)
    }

    /// From now on it is well; the times until now.
    #[deprecated(note = "use `set_mode`")]
    pub fn heal(&self) -> SyncTimes {
        self.switch_to(DiskMode::Well)
    }

    /// Syncs since its mode was set last.
    #[deprecated(note = "use `syncs`")]
    pub fn times(&self) -> SyncTimes {
        times(self.syncs())
    }

    fn switch_to(&self, mode: DiskMode) -> SyncTimes {
        times(self.set_mode(mode).expect("only a slow disk needs a thread"))
    }
}

impl Nodes {
    /// From now on a running node may end by itself.
    ///
    /// # Errors
    /// There is no such node, or it does not run.
    #[deprecated(note = "use `may_end`")]
    pub fn excuse(&self, node: NodeId) -> Result<(), ProcessError> {
        if self.all().contains(&node) && self.pid(node).is_none() {
            return Err(ProcessError::NotRunning(node));
        }
        self.may_end(node, true)
    }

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
            _ => Err("it gave another request's answer".to_owned()),
        }
    }
}
