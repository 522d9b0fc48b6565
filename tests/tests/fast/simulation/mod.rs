//! Campaigns and scenarios in the simulator.

mod determinism;
mod lasting;
mod oracle;
mod preload;
mod promises;
mod restores;
mod scenarios;
mod shrinking;
mod staleness;
