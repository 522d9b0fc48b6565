//! A lightweight simulator of the gossip layer of `hearsay_core` alone, for up to 10,000 nodes.
//!
//! `hearsay_sim` runs complete nodes with disks, clients and a network. This simulator models only
//! messages with latencies, and link failures that are detected after a delay. A run with 10,000
//! nodes therefore takes about a second.
//!
//! There are two ways to drive the gossip layer:
//!
//! - [`World`] runs it in virtual time, with crashes and partitions. [`shape`] measures the
//!   overlay.
//! - [`trial`] runs rumor mongering in synchronous cycles, as in Demers et al. (1987).
//!
//! The experiments build on these:
//!
//! - [`scenarios`] tests Plumtree and HyParView under load, failures and partitions.
//! - [`zones`] measures the preference for near neighbors in three zones.
//! - [`ways`] compares the broadcast protocols.
//! - [`tables`] reproduces the tables of Demers et al.
//! - [`pictures`] renders plots and overlay diagrams as SVG.
//!
//! Invariants:
//! - There are no clocks, threads or unseeded random numbers, so a seed reproduces a run exactly.
//! - Each pair of nodes has a fixed latency, so its messages arrive in order, as on a QUIC stream.

mod cycles;
mod graph;
pub mod pictures;
pub mod scenarios;
mod schedule;
pub mod tables;
pub mod ways;
mod world;
pub mod zones;

pub use cycles::{Outcome, Trial, trial};
pub use graph::{Shape, components, components_of, shape};
pub use world::{Spread, World, WorldConfig};
