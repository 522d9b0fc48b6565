//! Runs the drivers and checks of the `command` workload and the commands of steps, and collects the assertions that
//! the programs and the nodes report. The engine's judgment decides what the results mean.

mod assertions;
mod launcher;
mod process;
mod runners;
mod silenced_errors;
mod steps;
mod traffic;
mod workload;

pub(crate) use assertions::AssertionFiles;
pub(crate) use workload::{Programs, check_installed, create_directories};
