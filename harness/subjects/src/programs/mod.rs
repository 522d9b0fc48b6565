//! Runs the drivers and checks of the `command` workload and the commands of steps, and collects the assertions that
//! the programs and the nodes report. The engine's judgment decides what the results mean.

mod assertions;
mod launch_errors;
mod launcher;
mod process;
mod runners;
mod steps;
mod traffic;
mod workload;

pub(crate) use assertions::AssertionFiles;
pub(crate) use launch_errors::reported_launch_error;
pub(crate) use workload::{Programs, check_installed, create_directories};
