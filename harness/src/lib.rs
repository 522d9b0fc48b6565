//! Hearsay, a Jepsen-style chaos testing harness.
//!
//! This crate contains the `hearsay` command line ([`cli`]). It also re-exports the library crates,
//! so that a program can plan, run, check and shrink a test with this one dependency:
//!
//! ```text
//! faults <- plan <- engine <- sim, sandbox, report <- analysis <- batch, runs, lab <- cli
//! ```
//!
//! The default feature `sandbox` adds runs on real processes. It has no effect outside Linux.
//! Without it, the modules `sandbox`, `subjects`, `bench` and `claims` are absent, and the commands
//! that need them exit with an explanation.

pub mod cli;
pub mod testing;

pub use hearsay_analysis::{shrink, trace};
pub use hearsay_engine::{self as engine, COMMIT, exit, store};
pub use hearsay_faults as faults;
pub use hearsay_faults::reading;
pub use hearsay_inputs::{history_file, model_program};
pub use hearsay_lab::overlay::snapshots as overlay_moments;
#[cfg(feature = "planted-bugs")]
pub use hearsay_lab::planted;
pub use hearsay_lab::promises;
#[cfg(sandbox)]
pub use hearsay_lab::{bench, claims};
pub use hearsay_plan::{self as plan, campaign};
#[cfg(sandbox)]
pub use hearsay_sandbox::{self as sandbox, disk, progress, recorder};
pub use hearsay_sim as sim;
#[cfg(sandbox)]
pub use hearsay_subjects as subjects;

/// The result of a run, as data ([`RunReport`](report::RunReport), the content of `verdict.json`)
/// and rendered for people.
pub mod report {
    pub use hearsay_engine::report::*;
    pub use hearsay_report::*;
}
