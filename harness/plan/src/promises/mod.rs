//! What the configuration of a cluster promises its clients: a pure function of replicas, levels and repair.
//!
//! Two questions decide most of it ([`Configuration`]): does every read ask a replica that has each acknowledged write (*overlap*, R + W >
//! N), and does it ask one that has whatever an earlier read returned (*agreement*)? [`promises`] says which models follow, and why.
//! [`expected`](crate::campaign::expected) makes of that what a campaign may expect under its faults.
//!
//! Sources: Gifford, *Weighted voting for replicated data*, 1979; Attiya, Bar-Noy and Dolev, *Sharing memory robustly in message-passing
//! systems*, 1995 (a read writes back what it returns); DeCandia et al., *Dynamo*, 2007 (stand-ins).

mod configuration;
mod models;
#[cfg(test)]
mod tests;

pub use configuration::Configuration;
pub use models::{Promise, Standing, promises};
