//! Tests of complete replicas, both alone and in simulated clusters.

mod broadcast;
mod cluster;
mod dcc;
mod hint_rerouting;
mod lww;
mod metadata;
mod near_neighbors;
mod operations;
#[cfg(feature = "planted-bugs")]
mod planted;
mod rateless;
mod repair;
mod single;
mod zones;

use hearsay_soak as soak;

/// The items at the root of the crate, with the current form of each.
mod prelude {
    #[cfg(feature = "planted-bugs")]
    pub(super) use crate::internal::Bug;
    pub(super) use crate::internal::Planted;
    pub(super) use crate::*;
}

// Use the same allocator as the binary, because simulated clusters allocate heavily.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
