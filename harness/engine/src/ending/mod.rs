//! Defines the observations at the end of a run, and describes a cluster that has not converged.

pub mod end_state;
pub mod final_reads;
pub mod pending;
