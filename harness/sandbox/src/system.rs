//! What a run in the sandbox is about: nodes, and clients that speak to them. Our own cluster is one ([`crate::cluster`]), and so is
//! anybody else's.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_engine::client::{ClientSettings, Next};
use hearsay_plan::PlannedOperation;

use crate::firewall::Firewall;
use crate::recorder::Line;
use crate::{Machine, Network, Nodes};

/// A started system.
pub trait System {
    /// How it is spoken to.
    type Client: Client;

    /// The network it is in.
    fn network(&self) -> &Arc<Network>;

    /// Its processes.
    fn nodes(&self) -> &Nodes;

    /// What can be done to it.
    fn machine(&self, firewall: Box<dyn Firewall>) -> Machine;

    /// How long its nodes may take until all of them serve.
    fn ready_within(&self) -> Duration;

    /// Waits, when the load is over, until nothing is under way any more that clients could read later, or for as long as the plan
    /// allows. The final reads follow. Unless a system says otherwise its clients may read at once.
    fn settle(&self) -> impl Future<Output = ()> {
        std::future::ready(())
    }

    /// Why the nodes' disks are plain directories, where they were to be more.
    fn plain_disks(&self) -> Option<&str>;

    /// A client with its place among all clients (of how many), and what it is to do by time.
    fn client(
        &self,
        slot: (u64, u64),
        settings: ClientSettings,
        operations: VecDeque<PlannedOperation>,
    ) -> Self::Client;
}

/// What can be asked of a system whose nodes say nothing of themselves that we understand. Errors are sentences.
pub trait Operator: Send + Sync {
    /// Whether a node serves its clients, along their path.
    fn serves(&self, node: NodeId) -> BoxFuture<'_, Result<(), String>>;

    /// Who leads; `None`: nobody, or nobody says so.
    fn leader(&self) -> BoxFuture<'_, Option<NodeId>> {
        Box::pin(std::future::ready(None))
    }

    /// What takes a running node out of the cluster; `None`: the system has nothing for that.
    fn decommission(&self, _node: NodeId) -> Option<BoxFuture<'_, Result<(), String>>> {
        None
    }
}

/// A sequential client.
pub trait Client: Send + 'static {
    /// What it asks.
    type Call: Send;

    /// What to do at `now`, nanoseconds since the start of the run: a call comes with its invocation, to be recorded first.
    fn next(&mut self, now: u64) -> Next<(Line, Self::Call)>;

    /// Takes the call back that it was about to make. Only before anything of it was recorded or sent.
    fn withdraw(&mut self);

    /// Makes the call and waits no longer than `timeout`; its completion, to be recorded.
    fn call(&mut self, call: Self::Call, timeout: Duration) -> impl Future<Output = Line> + Send;

    /// Operations that were not started because they were overdue.
    fn skipped(&self) -> u64;

    /// Operations that are still to come.
    fn remaining(&self) -> usize;

    /// Returns whether this client, as a final reader, decides for itself which operations to
    /// execute. Otherwise the final reads end for each key with the first successful read.
    fn chooses_final_reads(&self) -> bool {
        false
    }
}
