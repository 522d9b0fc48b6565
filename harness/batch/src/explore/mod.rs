//! Searches for bugs that need a precisely timed fault.
//!
//! ```text
//! survey --> sites --> untried pairs of a site and a fault --> episodes --> plan --> run
//!              ^                                                                      |
//!              +------------------------- new sites ----------------------------------+
//!                                                       finding <-- diagnosis <-- failure
//! ```
//!
//! A *site* is a disk operation, a log message or a change of leader. An *episode* provokes one site,
//! injects one fault there, and exposes any damage. A run has several episodes.
//!
//! Invariants:
//! - Every run executes an ordinary plan, which `hearsay run` can replay.
//! - An episode stays within the faults that the campaign allows.
//! - A violation is reported even if no replay reproduces it.
//! - Nothing here knows a particular system.

mod allowed;
mod choice;
mod diagnosis;
mod episode;
mod failure;
mod findings;
mod learning;
mod script;
mod search;
mod sites;
mod state;
pub(crate) mod summary;
pub(crate) mod workers;

#[cfg(test)]
mod tests;

pub use search::{Options, Search};
pub use summary::{Coverage, ReportedFinding};
pub use workers::Explorer;
