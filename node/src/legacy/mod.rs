//! Released forms that current code no longer uses.

use hearsay_core::Planted;

use crate::config::NodeConfig;
use crate::node::{NodeError, run_with};

/// The ALPN identifier of version 1 of the protocol between nodes.
pub const ALPN_PEER: &[u8] = b"hearsay-peer/1";

/// Runs a node like [`run`], with a planted bug if the build supports them.
///
/// # Errors
/// Returns an error if the node cannot start or does not shut down gracefully.
pub async fn run_planted(
    planted: Planted,
    config: NodeConfig,
    stop: impl Future<Output = ()>,
) -> Result<(), NodeError> {
    run_with(planted.into(), &config.into(), stop).await
}

/// Runs a node until `stop` completes and the requests in flight are answered. This must be called
/// within a current-thread Tokio runtime.
///
/// # Errors
/// Returns an error if the node cannot start or does not shut down gracefully.
pub async fn run(config: NodeConfig, stop: impl Future<Output = ()>) -> Result<(), NodeError> {
    run_with(Planted::NONE.into(), &config.into(), stop).await
}
