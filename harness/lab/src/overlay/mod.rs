//! Diagrams of the gossip overlay: of a stored run, of a running cluster, or of a simulated
//! failure.

#[cfg(all(feature = "sandbox", target_os = "linux"))]
pub mod live;
mod simulated;
pub mod snapshots;

pub use simulated::mass_failure;
