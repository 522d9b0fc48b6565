//! Degrades links between real processes by routing packets through an emulator that applies the
//! model in [`hearsay_faults::link`].

mod emulator;
mod fault;
mod probe;
mod routes;
mod tun;

pub use emulator::{Emulator, LinkError};
pub use fault::BadLinks;
pub use probe::Probes;
