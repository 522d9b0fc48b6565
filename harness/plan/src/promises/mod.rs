//! Derives the guarantees of a cluster configuration from its replication, level and repair
//! settings.
//!
//! Two properties of a [`Scenario`] determine most guarantees:
//!
//! - *Overlap*: every read contacts a replica that has each acknowledged write (R + W > N).
//! - *Agreement*: every read contacts a replica that has the value returned by an earlier read.
//!
//! [`Scenario::promises`] lists the consistency models that follow, with reasons.
//! [`expected`](crate::campaign::internal::expected) turns them into the expectations of a campaign.
//!
//! Sources: Gifford, *Weighted voting for replicated data*, 1979; Attiya, Bar-Noy and Dolev,
//! *Sharing memory robustly in message-passing systems*, 1995 (a read writes back the value that it
//! returns); DeCandia et al., *Dynamo*, 2007 (fallback replicas).

mod configuration;
mod models;
mod scenario;
#[cfg(test)]
mod tests;
mod zones;

pub use models::{Promise, Standing};
pub use zones::ClientZones;

#[cfg(not(without_legacy))]
pub use crate::legacy::promises::{Configuration, Scenario, promises};
pub(crate) use zones::primaries_problem;

/// The current forms of released items, and the items that only Hearsay's own crates may use.
#[doc(hidden)]
pub mod internal {
    pub use super::configuration::Configuration;
    pub use super::models::promises;
    pub use super::scenario::Scenario;
}
