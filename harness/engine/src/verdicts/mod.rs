//! Turns the records of a run into verdicts and a report.

pub mod judge;
pub(crate) mod limits;
pub(crate) mod missing_evidence;
pub(crate) mod restarts;
mod staleness;
pub(crate) mod unexercised;
