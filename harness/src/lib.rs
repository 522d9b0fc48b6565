//! Hearsay, a Jepsen-style chaos testing harness. This crate contains the `hearsay` command line and
//! re-exports the other crates of the harness.
//!
//! ```text
//! faults <- plan <- engine <- sandbox, sim, report <- this crate: command line, shrink, trace, claims, bench
//! ```

pub mod bench;
pub mod claims;
pub mod cli;
mod cores;
mod former_paths;
pub mod history_file;
pub mod model_program;
pub mod overlay_moments;
#[cfg(feature = "planted-bugs")]
pub mod planted;
pub mod promises;
pub mod shrink;
pub mod trace;

#[expect(deprecated, reason = "they are the old names")]
pub use former_paths::{input, links, run};
pub use hearsay_engine::{self as engine, COMMIT, exit, store};
pub use hearsay_faults::reading;
pub use hearsay_plan::{self as plan, campaign};
pub use hearsay_sandbox::{self as sandbox, disk, progress, recorder};
pub use hearsay_sim as sim;
pub use hearsay_subjects as subjects;

/// What can be done to a cluster, with names that earlier releases had here.
pub mod faults {
    pub use hearsay_faults::*;

    #[doc(hidden)]
    pub use crate::former_paths::faults::*;
    /// Of addresses, as in earlier releases; a pair of nodes is a [`hearsay_faults::Pair`].
    pub use crate::sandbox::firewall::AddressPair as Pair;
}

/// What a run ended with: as data ([`RunReport`](report::RunReport), the content of `verdict.json`) and for people.
pub mod report {
    pub use hearsay_engine::report::*;
    pub use hearsay_report::*;
}

// As in the program: simulated clusters allocate all the time.
#[cfg(test)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
