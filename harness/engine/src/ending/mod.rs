//! Defines the observations at the end of a run, and describes a cluster that has not converged.

pub mod end_state;
mod final_readers;
pub mod final_reads;
pub mod pending;
