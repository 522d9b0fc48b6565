//! Observers of a run: the run hash, the log of all events, and traces of selected keys.
//!
//! The world reports every input and output to the run hash, which forwards them to the optional
//! event log and trace. Observers never change a run.

pub(crate) mod event_log;
pub(crate) mod inspector;
pub(crate) mod run_hash;
pub(crate) mod trace;
