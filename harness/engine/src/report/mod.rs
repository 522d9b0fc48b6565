//! The report of a run: [`RunReport`], which is stored as `verdict.json`.

pub(crate) mod coverage;
pub(crate) mod expectations;
pub mod marks;
mod operations;
pub(crate) mod results;
pub(crate) mod roles;
pub(crate) mod staleness;
pub(crate) mod stored;
pub(crate) mod types;
pub(crate) mod unavailable;
mod versions;

pub use expectations::required_outcome;
pub use operations::{PhaseOperations, operations_by_phase, operations_of_case};
pub use types::{FaultReport, JudgedVerdict, Problem, ProblemKind, Simulation};
pub use versions::VersionSpan;

#[cfg(not(without_legacy))]
pub use crate::legacy::report::{RunReport, outcome_of};
