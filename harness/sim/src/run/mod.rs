//! Runs a plan by connecting the simulated world to [`hearsay_engine`].
//!
//! The engine implements the phases and faults of a run. This module supplies its environment: the
//! executor, the clients, the history and the fault primitives.

pub(crate) mod clients;
pub(crate) mod environment;
mod primitives;
pub(crate) mod recording;
pub(crate) mod simulate;
