//! The run, written once: phases, faults, proofs, convergence and judgement of a plan, in any [`Environment`].
//!
//! ```text
//! nodes -> ready -> warm-up -> faults -> whole again -> healed -> converged -> final reads
//! ```
//!
//! What decides is pure ([`client`], [`timeline`], [`proof`], [`convergence`]); the run itself is plain sequential async code
//! ([`run()`]) that knows neither a clock nor a thread.

pub mod client;
mod cluster_probe;
pub mod convergence;
pub mod end_state;
mod environment;
pub mod exit;
pub mod final_reads;
mod ineffective_sync;
pub mod judge;
mod limits;
pub mod load;
pub mod metrics;
mod nemesis;
pub mod non_members;
mod outcome;
pub mod pending;
pub mod proof;
pub mod report;
mod restarts;
mod run;
pub mod settled;
pub mod store;
pub mod timeline;
mod unexercised;

pub use cluster_probe::ClusterProbe;
pub use environment::{Environment, unless_ended};
pub use ineffective_sync::withhold_violations;
pub use nemesis::FaultLine;
pub use outcome::{RunOutcome, Undone, tombstones_collected};
pub use run::run;

/// The commit this program was built from; `unknown` outside a checkout.
pub const COMMIT: &str = env!("HEARSAY_COMMIT");

#[cfg(test)]
mod tests;
