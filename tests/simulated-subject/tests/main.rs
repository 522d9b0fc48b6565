//! Tests the engine's rules on the simulated subject.

mod calibration;
mod cases;
mod differences;
mod dynamo;
mod final_reads;
mod lasting;
mod nemesis;
mod onsets;
mod optional_operations;
mod recovery;
mod repairs;
mod shapes;
mod standard;
mod steps;
mod store;
mod triggers;
mod waits;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
