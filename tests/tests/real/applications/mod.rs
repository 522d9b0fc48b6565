//! The user's own programs, tests and models.

mod custom_workload;
mod maelstrom;
mod own_programs;
mod runners;
