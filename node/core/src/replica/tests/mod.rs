//! Tests of whole replicas: tables of (inputs -> outputs) for one, and simulated clusters of several.

mod broadcast;
mod cluster;
mod dcc;
mod hint_rerouting;
mod lww;
mod metadata;
#[cfg(feature = "planted-bugs")]
mod planted;
mod repair;
mod single;

use hearsay_soak as soak;

// As in the program: simulated clusters allocate all the time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
