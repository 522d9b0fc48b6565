//! Checks stored data again: the directory of a run, or a history that a run may have recorded.

mod evidence;
mod run;

pub use evidence::{HistoryFiles, RunEvidence};
pub use run::{CheckedRun, ModelProgram, RunCheck, RunError};
