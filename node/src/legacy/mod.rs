//! Released forms that current code no longer uses.

use hearsay_core::Planted;

use crate::config::NodeConfig;
use crate::node::{NodeError, run_with};

/// Runs a node like [`run`](crate::node::run), with a planted bug if the build supports them.
///
/// # Errors
/// Returns an error if the node cannot start or does not shut down gracefully.
pub async fn run_planted(
    planted: Planted,
    config: NodeConfig,
    stop: impl Future<Output = ()>,
) -> Result<(), NodeError> {
    run_with(planted.into(), config.into(), stop).await
}
