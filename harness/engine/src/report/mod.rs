//! The report of a run: [`RunReport`], which is stored as `verdict.json`.

mod expectations;
pub mod marks;
mod operations;
mod types;
mod versions;

pub use expectations::{outcome_of, required_outcome};
pub use operations::{PhaseOperations, operations_by_phase, operations_of_case};
pub use types::{FaultReport, JudgedVerdict, Problem, ProblemKind, RunReport, Simulation};
pub use versions::VersionSpan;
