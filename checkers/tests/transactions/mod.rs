//! Tests of the isolation levels.

mod databases;
mod definitions;
mod explanations;
mod import;
mod serial_order;
