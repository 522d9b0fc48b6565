//! Decides who is to blame for a failure: the system under test, the harness or the machine.
//!
//! ```text
//! facts.rs, delays.rs    the failures of the harness and the delays that an environment reports
//! failure.rs, exits.rs   the classes of failure
//! rules.rs, timing.rs    which cause can explain which class
//! ```
//!
//! Invariants:
//! - A failure belongs to the system unless a rule names another cause.
//! - A rule makes a failure unknown. It never makes the failure a pass.
//! - A node's log matters only if a language runtime reports a crash in it.
//!
//! `docs/reference/verdicts.md` states the same rules as a table.

mod delays;
mod exits;
mod facts;
mod failure;
pub(crate) mod rules;
mod timing;

pub use crate::compat::plans::Circumstances;
pub use delays::Delays;
pub use exits::{crash_message, is_bug, is_crash};
pub use facts::Fact;
pub use rules::{reports_data_loss, withhold_violations};

#[cfg(test)]
mod tests;
