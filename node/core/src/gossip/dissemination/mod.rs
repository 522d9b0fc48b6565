//! Spreads application broadcasts and cluster metadata with the configured protocol.
//!
//! ```text
//!      publish        peer messages       links        time
//!          \               |                |           /
//!           +----------- Dissemination::step ----------+
//!           |   membership: full | hyparview           |   selects peers
//!           |   protocol: direct | periodic | rumor |  |   forwards broadcasts
//!           |             tree | plumtree              |
//!           |   exchange: digests, for all protocols   |   recovers missed broadcasts
//!           |   log: received IDs, recent payloads     |   drops duplicates
//!           +---------------- Effects -----------------+
//! ```
//!
//! The layer performs no I/O, and time and randomness are inputs. Every node embeds it, and a
//! lightweight simulator runs ten thousand instances.
//!
//! Invariants:
//! - A node delivers a broadcast at most once, as long as the node that published it is among the
//!   [`log::WINDOWS_MAX`] publishers that were heard from most recently.
//! - Every table and queue is bounded. Excess entries are dropped and counted, and never cause a
//!   panic.
//! - Messages between two nodes are assumed to arrive in order while their link is up, as on a QUIC
//!   stream.
//!
//! Payload encryption, topics, total or causal order, and flow control are not implemented.

mod counters;
mod effects;
mod layer;
pub(crate) mod log;
mod peer_sampling;
mod protocols;
mod random;
#[cfg(test)]
mod tests;

pub use counters::DisseminationCounters;
pub use effects::{Delivery, Effects};
pub use layer::{Dissemination, DisseminationInput};
pub use peer_sampling::Peers;

/// The maximum number of delivered broadcasts that a node retains for its clients. One response can
/// hold them all if their payloads are short.
pub const INBOX_MAX: usize = 32_768;
