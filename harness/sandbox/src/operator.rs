//! The operations that faults need from a third-party system.

use futures::future::BoxFuture;
use hearsay_core::NodeId;

/// Administrative operations on a third-party system, which has no status API that Hearsay
/// understands. Errors are messages for the user.
pub trait Operator: Send + Sync {
    /// Checks that a node serves requests over the clients' network path.
    fn serves(&self, node: NodeId) -> BoxFuture<'_, Result<(), String>>;

    /// Returns the leader, or `None` if no node reports one.
    fn leader(&self) -> BoxFuture<'_, Option<NodeId>> {
        Box::pin(std::future::ready(None))
    }

    /// Returns a future that removes a running node from the cluster, or `None` if the system does
    /// not support that.
    fn decommission(&self, _node: NodeId) -> Option<BoxFuture<'_, Result<(), String>>> {
        None
    }
}
