//! The report of a run: `RunReport`, which judgment returns and which is stored as `verdict.json`.

pub(crate) mod about;
pub(crate) mod coverage;
pub(crate) mod curves;
pub(crate) mod expectations;
mod json;
pub mod marks;
mod migrate;
pub(crate) mod onset;
pub(crate) mod operations;
pub(crate) mod recoveries;
pub(crate) mod results;
pub(crate) mod types;

pub use crate::record::outcome::{FaultReport, Simulation, VersionSpan};
pub use crate::record::problem::{Problem, ProblemKind};

pub use expectations::required_outcome;
pub use operations::PhaseOperations;
pub use types::{JudgedVerdict, RunReport};

pub(crate) use coverage::{Coverage, Gap, ModelCoverage};
pub(crate) use onset::{LISTED_MAX, Onset, describe_loss, explains_each_kind};
pub(crate) use operations::count_by_phase;
pub(crate) use recoveries::{Elapsed, RecoveryTimes};
pub(crate) use results::StalenessMeasurement;
pub(crate) use types::{AppliedRule, PreventedOperations, RuleEffect};
