//! Runs a model store as a subject under the real engine, on Tokio's paused clock.
//!
//! Only the nodes, their machine and the client's driver are simulated. The planner, the clients, the calibration,
//! the nemesis, the polls, the final reads and the checkers are those of a run on real processes.
//!
//! A [`Case`] describes the store and its machine, and [`Case::generate`] derives one from a seed. [`Case::run`]
//! executes a plan, and a [`Scorecard`] compares the verdicts of many runs with the store's own record of its bugs.

mod bug;
mod case;
mod design;
mod driver;
mod machine;
mod mishandling;
mod run;
mod scorecard;
mod store;
mod testbed;

pub use bug::{Bug, BugChoice};
pub use case::{Case, MachineBehavior, Stalls, Timing};
pub use design::{Coordination, DataLoss, DataType, Design, DesignError, Storage};
pub use mishandling::{Mishandling, Reaction};
pub use run::{Run, RunError, load_plan};
pub use scorecard::{Score, Scorecard};
