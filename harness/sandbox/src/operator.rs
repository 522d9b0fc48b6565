//! The operations that faults need from a third-party system.

use futures::future::BoxFuture;
use hearsay_core::NodeId;
use hearsay_faults::ActionError;
use hearsay_faults::Step;

/// Administrative operations on a third-party system, which has no status API that Hearsay
/// understands. Errors are messages for the user.
pub trait Operator: Send + Sync {
    /// Checks that a node serves requests over the clients' network path.
    fn serves(&self, node: NodeId) -> BoxFuture<'_, Result<(), ActionError>>;

    /// Returns the leader, or `None` if no node reports one.
    fn leader(&self) -> BoxFuture<'_, Option<NodeId>> {
        Box::pin(std::future::ready(None))
    }

    /// Returns a future that removes a running node from the cluster, or `None` if the system does
    /// not support that.
    fn decommission(&self, _node: NodeId) -> Option<BoxFuture<'_, Result<(), ActionError>>> {
        None
    }

    /// Returns a future that runs the `inject` or `heal` command of a custom fault for a node, or
    /// `None` if the fault has no such command. Both results are a sentence that quotes the output.
    fn run_fault_command(
        &self,
        _node: NodeId,
        name: &str,
        _step: Step,
    ) -> Option<BoxFuture<'_, Result<String, ActionError>>> {
        Some(Box::pin(std::future::ready(Err(ActionError(format!("the subject has no fault `{name}`."))))))
    }

    /// Makes all later starts of a stopped node use the system's second version.
    ///
    /// # Errors
    /// Returns an error if the system has no second version, or if its files cannot be written.
    fn use_upgrade(&self, node: NodeId) -> Result<(), ActionError> {
        Err(ActionError(format!("the subject has no upgrade for {node}")))
    }

    /// Makes the next start of an upgraded node convert its data again, because the data predates the upgrade.
    fn repeat_upgrade(&self, _node: NodeId) {}

    /// Updates the placeholders and files after some nodes have changed their addresses.
    fn follow_addresses(&self) -> anyhow::Result<()> {
        Ok(())
    }

    /// Describes the original or the upgraded version of a node, for the report.
    fn version(&self, _node: NodeId, _upgraded: bool) -> BoxFuture<'_, Option<String>> {
        Box::pin(std::future::ready(None))
    }
}
