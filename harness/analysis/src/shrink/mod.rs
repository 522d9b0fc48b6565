//! Reduces a failing plan to the few faults and operations that cause the failure.
//!
//! The algorithm is delta debugging (Zeller and Hildebrandt, *Simplifying and isolating
//! failure-inducing input*, 2002), adapted to the structure of a plan. It first tries the
//! operations that the verdict names, alone and then with more of their surroundings (`jump`). It
//! then removes faults, nodes, keys, clients and chunks of operations, shortens idle times and
//! removes parts of faults (`passes`). These passes repeat until none makes progress.
//!
//! Removing traffic changes the timing, so a smaller plan seldom fails unchanged. Each candidate is
//! therefore tried in several variations (`vary`), with other seeds and slightly shifted
//! operations. This is cheap, because small plans simulate in milliseconds. The failing variation
//! is kept, so the result replays exactly.
//!
//! Invariants:
//! - A candidate is accepted only if the same checker finds the same kind of violation
//!   ([`Anomaly`]) in a run of it.
//! - Every candidate is a valid plan ([`hearsay_plan::Plan::validate`]). Settings that could cause
//!   a violation on their own never shrink: replication, consistency levels, timeouts and the
//!   convergence deadline.
//! - The first failing candidate in order is accepted, however many are tried in parallel. The
//!   result depends on the machine only if the budget expires.
//!
//! Shrinking does not change values, keys (which determine the replicas) or consistency levels, and
//! does not round times.
//!
//! A failed run also becomes a scenario, whose steps have their own passes (`scenario`).

pub(crate) mod anomaly;
mod defaults;
mod fault_parts;
mod jump;
mod outcome;
mod passes;
mod race;
mod real;
mod scenario;
mod search;
mod size;
mod sweep;
mod times;
mod trial;
mod vary;
mod waits;
mod witness;

#[cfg(test)]
mod tests;

pub use anomaly::{Anomaly, Choice, NothingToShrink, anomalies_of, choose};
pub use outcome::{Ended, ScenarioResult, Shrunk, render, render_with};
pub use race::RaceResult;
pub use real::RealProcesses;
pub use scenario::{FailedRun, Seeds};
pub use search::{Budget, Search, processor_time};
pub use size::PlanSize;
pub use sweep::sweep;
pub use times::with_more_time;
pub use trial::{Simulator, Trial};
pub use waits::as_executed;
pub use witness::{Focus, Witness, witness_with_records};
