//! A catalogue of broken in-process stores, which measures how many bugs the workloads provoke.
//!
//! [`store`] is a small database with optional flaws. [`entries`] pairs the flaws with workloads and
//! models, and [`run`] tests a store with the planner, clients and checkers of a real run. [`table`]
//! renders the results for this directory's `README.md`. The bugs that need faults are in
//! `tests/simulated-subject`.

mod client_tests;
mod corruption_tests;
mod entries;
mod history;
mod run;
mod store;
mod table;
mod tests;
