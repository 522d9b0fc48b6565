//! A deterministic simulator that runs a cluster of Hearsay nodes in one process, on virtual time.
//!
//! The simulator runs the same plans, engine ([`hearsay_engine`]) and node logic
//! ([`hearsay_core::Replica`]) as a real run. It replaces only the network, the disks, the clocks
//! and the processes.
//!
//! [`simulate`] runs a plan. Use [`simulate_with`] to trace keys or log every event, and
//! [`SimulatedCluster`] to drive a cluster step by step without a plan.
//!
//! # Modules
//!
//! Each module imports only from those listed after it.
//!
//! | Module | Purpose |
//! |---|---|
//! | `run` | Runs a plan: the executor, clients, history and fault primitives |
//! | `cluster` | A cluster under the caller's direct control |
//! | [`lanes`] | An experiment that measures stream priorities during a repair |
//! | `world` | The event loop, processes, links and disk syncs |
//! | `observe` | The run hash, event log and traces |
//! | `connection`, `disk` | The state of a QUIC connection and of a disk |
//! | `random`, `settings` | Seeded random sources and the simulation's parameters |
//!
//! # Invariants
//!
//! - There are no real clocks, threads or unseeded random numbers. Equal plans and settings produce
//!   identical runs.
//! - Every random number comes from a source that is named by its purpose and its object.
//! - *Durable first*: a node's messages and responses wait until its earlier writes are synced.
//!
//! # Limits
//!
//! The simulator does not model CPU time, congestion windows or limits on accepted connections.
//! Certificates and configurations always match, so no connection is rejected because of them.

mod cluster;
mod connection;
mod disk;
pub mod lanes;
mod observe;
mod random;
mod run;
mod settings;
#[cfg(test)]
mod tests;
mod world;

pub use cluster::SimulatedCluster;
pub use observe::event_log::{Events, LoggedEvent};
pub use observe::inspector::Inspector;
pub use observe::run_hash::Watch;
pub use observe::trace::{DropReason, MessageRef, Note, Say, Trace, What};
pub use run::simulate::{Simulated, simulate, simulate_inspected, simulate_with};
pub use settings::{ClockSettings, DiskSettings, LinkSettings, Settings};
pub use world::event_queue::benchmark_queue;

// Simulations allocate constantly, so the tests use the same allocator as the `hearsay` binary.
#[cfg(test)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
