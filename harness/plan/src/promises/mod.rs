//! Derives the guarantees of a cluster configuration from its replication, level and repair
//! settings.
//!
//! Two properties of a [`Scenario`] determine most guarantees:
//!
//! - *Overlap*: every read contacts a replica that has each acknowledged write (R + W > N).
//! - *Agreement*: every read contacts a replica that has the value returned by an earlier read.
//!
//! [`Scenario::promises`] lists the consistency models that follow, with reasons.
//! [`expected`](crate::campaign::expected) turns them into the expectations of a campaign.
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

pub use configuration::Configuration;
pub use models::{Promise, Standing, promises};
pub use scenario::Scenario;
pub use zones::ClientZones;

pub(crate) use zones::primaries_problem;
