//! The second tier: real faults, databases, images and browsers.
//!
//! `cargo test --workspace --test real [FILTER]`

mod applications;
mod commands;
mod containers;
mod databases;
mod faults;
mod reports;
mod subjects;
mod verdicts;
