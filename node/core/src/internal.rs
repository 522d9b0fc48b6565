//! Items that Hearsay's own crates share. They are not part of the public API and may change in any
//! release.

#[cfg(feature = "planted-bugs")]
pub use crate::planted::Bug;
pub use crate::planted::Planted;
pub use crate::storage::causal::CausalConfig;
