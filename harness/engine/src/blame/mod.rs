//! Decides who is to blame for a failure: the system under test, the harness or the machine.
//!
//! ```text
//! delays.rs              the delays that an environment reports
//! failure.rs             the classes of failure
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
mod failure;
pub(crate) mod rules;
mod timing;

pub use crate::facts::incidents::Fact;
pub use crate::facts::legacy::reports_data_loss;
pub use crate::facts::runtimes::{is_bug, is_crash, is_fatal_signal};
#[cfg(not(without_legacy))]
pub use crate::legacy::plans::Circumstances;
pub use delays::Delays;
pub use rules::withhold_violations;

#[cfg(test)]
mod tests;
