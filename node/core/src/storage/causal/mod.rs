//! Causality: bitmap version vectors and dotted causal containers, the conflict policy `dcc`.
//!
//! Source: Gonçalves, Almeida, Baquero, Fonte, *DottedDB: Anti-Entropy without Merkle Trees, Deletes without Tombstones*
//! (SRDS 2017) and *Concise Server-Wide Causality Management for Eventually Consistent Data Stores* (DAIS 2015); *Database
//! Internals*, chapter 12.
//!
//! ```text
//! dot         identifies a write: an actor and its write counter
//! vector      per actor, all dots up to a counter
//! clock       per actor, all dots up to a base and a bitmap above it; one per node
//! container   per key, the live values by dot and a vector of all dots seen
//! context     the dots that a client has seen of a key, sent with its next write
//! dot log     maps dots to keys, to find the data for a node whose clock lacks a dot
//! watermarks  per neighbor, its last reported clock; dots that all have leave the log
//! ```
//!
//! `store` combines these parts, and `exchange` synchronizes two stores. `ring_changes` preserves
//! the invariants when the ring changes. `range_clocks` allows deletes to be forgotten when the
//! node clock cannot advance, and `epochs` creates and retires actors.
//!
//! The central invariant: *a node's clock contains a dot only if the node has accounted for it*.
//! Either the node does not replicate the dot's key, or its container holds the dot's value, or it
//! knows that the value was overwritten.

mod actor;
mod clock;
pub(crate) mod codec;
mod container;
mod context;
mod dot_log;
mod epochs;
mod exchange;
mod late_values;
mod range_clocks;
mod ring_changes;
mod store;
#[cfg(test)]
mod tests;
mod vector;
mod watermarks;

pub use actor::{ActorId, Dot};
pub(crate) use clock::NodeClock;
pub use codec::CausalContent;
pub use container::Container;
pub use context::CausalContext;
pub(crate) use dot_log::DotLog;
pub(crate) use epochs::epoch_at;
pub use exchange::{ExchangeMessage, ExchangeOutcome, Exchanges};
pub(crate) use range_clocks::RangeClocks;
pub(crate) use ring_changes::Members;
pub(crate) use store::SIBLINGS_MAX;
pub use store::{CausalConfig, CausalStore, Update};
pub use vector::VersionVector;
pub(crate) use watermarks::Watermarks;
