//! The deterministic simulator: the same plan in one process on virtual time, bit-identical per seed.
//!
//! ```text
//!       the engine's run: faults, proofs, convergence       (environment, primitives, clients)
//!                              |
//!   world: events by (time, sequence) -> nodes, links, disks -> rolling hash
//!                              |
//!     node = hearsay_core::Replica + disk + outputs that wait for the disk + its links
//! ```
//!
//! The run itself is the one of real processes ([`hearsay_engine`]). What stands in for the real thing is here: connections and streams
//! (`connection`, `links`), bad links (`bad_links`), disks (`disk`), processes (`node`), the firewall and signals (`primitives`).
//!
//! Invariants:
//! - No clock, no thread, no ambient randomness: equal plans and settings give equal runs, to the bit.
//! - Every random draw comes from a stream named by its purpose and its object (`streams`).
//! - *Durable first* holds by construction: what an output sends waits until its batch is synced (`node`).
//!
//! Left out: the time that computing takes, congestion windows, limits on accepted connections, logs of
//! transport refusals (certificates and configurations always fit here).

mod bad_links;
mod clients;
mod connection;
mod disk;
mod environment;
mod event_queue;
mod events;
mod hashed_wording;
pub mod lanes;
mod leave;
mod links;
mod node;
mod noise;
mod prefetch;
mod primitives;
mod processes;
mod recording;
mod ring;
mod run_hash;
mod settings;
mod simulate;
mod stage;
mod streams;
mod syncs;
#[cfg(test)]
mod tests;
mod trace;
mod wire;
mod world;

pub use event_queue::turn_bare_queue;
pub use events::{Events, LoggedEvent};
pub use run_hash::Watch;
pub use settings::{ClockSettings, DiskSettings, LinkSettings, Settings};
pub use simulate::{Simulated, simulate, simulate_with};
pub use stage::SimulatedCluster;
pub use trace::{DropReason, MessageRef, Note, Say, Trace, What};

/// The name of earlier releases.
#[deprecated(note = "use `Trace`")]
pub type Tape = Trace;

/// The name of earlier releases.
#[deprecated(note = "use `MessageRef`")]
pub type Parcel = MessageRef;

/// The name of earlier releases.
#[deprecated(note = "use `DropReason`")]
pub type Hindrance = DropReason;

// As in the program: simulated clusters allocate all the time.
#[cfg(test)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
