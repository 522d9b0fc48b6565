//! Explains a failed run.
//!
//! - [`shrink`] reduces the run's plan to the faults and operations that cause the failure.
//! - [`trace`] replays the plan in the simulator and shows the messages around an operation as a
//!   sequence diagram. It also finds the first event in which two simulated runs differ.
//!
//! Both work on plans, not on seeds, so they apply to any stored run.

pub mod shrink;
pub mod trace;

// The `hearsay` binary uses the same allocator, which makes simulations faster.
#[cfg(test)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
