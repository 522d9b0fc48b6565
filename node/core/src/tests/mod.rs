//! Tests of whole replicas: tables of (inputs -> outputs) for one, and simulated clusters of several.

mod broadcast;
mod cluster;
mod dcc;
mod dcc_absent;
mod dcc_hints;
mod dcc_nemesis;
mod dcc_ring;
mod dcc_scans;
mod dcc_sloppy;
mod hints;
mod kept_moves;
mod levels;
mod metadata;
mod nemesis;
#[cfg(feature = "planted-bugs")]
mod planted;
mod protocol;
mod read_repair;
mod repair;
mod ring;
mod scans;
mod single;
mod sloppy;

use hearsay_soak as soak;

// As in the program: simulated clusters allocate all the time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
