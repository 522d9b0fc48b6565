//! Tests of simulated clusters under the last-write-wins policy.

mod clock_skew;
mod expiry;
mod hints;
mod levels;
mod nemesis;
mod protocol;
mod read_repair;
pub(crate) mod ring;
pub(crate) mod scans;
mod sloppy;
