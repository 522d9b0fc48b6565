//! Degrades links between real processes by routing packets through an emulator that applies the
//! model in [`hearsay_faults::link`]. The emulator also loses replies and resets TCP connections.

mod accepted;
mod disruptor;
mod emulator;
mod fault;
mod mtu;
mod probe;
mod routes;
mod segment;
mod tun;

pub use emulator::{Emulator, LinkError};
pub use fault::BadLinks;
pub use probe::Probes;
pub use tun::link_problem;

/// The kinds of faults that need the emulator.
pub(crate) const EMULATED_KINDS: [&str; 4] = ["links", "lost-replies", "connection-reset", "connection-drop"];
