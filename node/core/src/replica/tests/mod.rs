//! Tests of complete replicas, both alone and in simulated clusters.

mod broadcast;
mod cluster;
mod dcc;
mod hint_rerouting;
mod lww;
mod metadata;
mod moves;
mod near_neighbors;
mod operations;
#[cfg(feature = "planted-bugs")]
mod planted;
mod rateless;
mod repair;
mod single;
mod swim;
mod zones;

use hearsay_soak as soak;

/// The items at the root of the crate, with the current form of each.
mod prelude {
    #[cfg(feature = "planted-bugs")]
    pub(super) use crate::Bug;
    pub(super) use crate::{Cluster, ClusterConfig, Detection, Input, Output, Planted, Send, *};
}

// Use the same allocator as the binary, because simulated clusters allocate heavily.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Starts an initial member without a planted bug.
fn boot_member(
    config: crate::config::ClusterConfig,
    node: crate::NodeId,
    incarnation: u64,
    recovered: crate::RecoveredState,
    seed: [u8; 32],
    now: crate::Now,
) -> Result<(crate::Replica, crate::Output), crate::ConfigError> {
    let cluster = crate::Cluster::new(config)?;
    crate::Replica::start(&cluster, None, crate::Planted::NONE, node, incarnation, recovered, seed, now)
}
