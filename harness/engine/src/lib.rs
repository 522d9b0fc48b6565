//! Executes a plan in a real or simulated [`Environment`] and checks the results.
//!
//! ```text
//! start -> ready -> warm-up -> faults -> recovered -> healed phase -> converged -> final reads
//! ```
//!
//! [`run()`] is sequential async code that takes all time and I/O from the environment and starts
//! no threads. The decisions are made by modules that do no I/O:
//!
//! - [`load`] and [`client`] turn the plan's operations into requests and history events.
//! - [`timeline`] orders the faults, and [`non_members`] tracks ring changes.
//! - [`proof`] and [`settled`] decide whether the cluster has recovered.
//! - [`convergence`] compares the replicas, [`pending`] explains differences, and [`end_state`] and
//!   [`final_reads`] define the final observations.
//!
//! [`gossip`] polls each node for its view, its deliveries or its replica, and checks the answers.
//!
//! [`store`] and [`metrics`] read and write a run's files. [`judge`] runs the checkers
//! and produces a [`report`], whose outcome maps to an [`exit`] code. [`blame`] decides which
//! failures belong to the system under test, from the run's [`facts`].

pub mod blame;
pub mod client;
mod cluster_probe;
mod collection_repairs;
pub mod convergence;
mod ending;
mod environment;
mod evidence;
pub mod exit;
pub mod facts;
mod fault_line;
pub mod forbidden_logs;
pub mod gossip;
mod late_nodes;
#[cfg(not(without_legacy))]
mod legacy;
pub mod metrics;
mod observation;
mod observer;
mod outcome;
pub mod overload;
mod preload;
mod prevented;
pub mod programs;
pub mod proof;
mod records;
mod reply_error;
pub mod report;
mod run;
mod schedule;
pub mod semantics;
pub mod settled;
pub mod sightings;
mod spans;
mod step_report;
pub mod store;
mod units;
mod verdicts;
mod version;

pub use blame::withhold_violations;
pub use cluster_probe::ClusterProbe;
pub use environment::{Environment, unless_ended};
pub use fault_line::FaultLine;
#[cfg(not(without_legacy))]
pub use legacy::*;
pub use outcome::{RunOutcome, UnstartedOperations};
pub use records::Records;
pub use version::{COMMIT, commit, set_commit};

/// The current forms of released items, and the items that only Hearsay's own crates may use.
#[doc(hidden)]
pub mod internal {
    pub use crate::blame::rules::Circumstances;
    pub use crate::client::pace::Pace;
    pub use crate::client::preload::{Access, Held, PreloadClient};
    pub use crate::client::steps::{CommandEnd, Copies, NO_VALUE, StepRequest, StepResponse};
    pub use crate::collection_repairs::{Witness, needs_witnesses, witnesses};
    pub use crate::ending::{end_state, final_reads, pending};
    pub use crate::evidence::require_evidence;
    pub use crate::gossip::curves::curves;
    pub use crate::outcome::tombstones_collected;
    pub use crate::reply_error::ReplyError;
    pub use crate::report::coverage::{Coverage, Gap, ModelCoverage, describe_opportunities};
    pub use crate::report::expectations::outcome_of;
    pub use crate::report::results::Results;
    pub use crate::report::roles::NodeRoles;
    pub use crate::report::staleness::StalenessMeasurement;
    pub use crate::report::types::{PreventedOperations, RunReport};
    pub use crate::report::unavailable::{FAULT_INJECTION, UnavailableFault, UnavailableFaults};
    pub use crate::run::{recovery_limit, run};
    pub use crate::schedule::{load, non_members, timeline};
    pub use crate::semantics::sessions::likely_sessions;
    pub use crate::verdicts::judge;
    pub use crate::verdicts::keys::{KeyViolation, violating_keys};
    pub use crate::verdicts::missing_evidence::needs_run_evidence;
    pub use crate::verdicts::unexercised::stalled_writes;
}
