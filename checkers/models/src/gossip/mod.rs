//! Checks how quickly and how completely gossip spreads, from polls of each node's local state.
//!
//! A [`State`] replays [`Update`]s. The modules [`membership`], [`broadcast`] and [`replicas`] each
//! check one kind of local state. Polls are not client operations, so they are not part of the history.
//!
//! Invariants:
//! - A model holds only if every polled node gave a valid answer in the last round.
//! - Disagreement is a violation only in a round that began at or after the deadline.

use hearsay_support::NS_PER_MS;

pub mod broadcast;
mod changes;
mod conclusion;
mod deliveries;
mod differences;
pub mod membership;
pub mod replicas;
mod state;
mod timeline;
mod update;

pub use self::changes::Changes;
pub use self::differences::{Difference, Differences, count_copies};
pub use self::state::{Contents, LostTime, Setup, State};
pub use self::update::{Faults, Item, Node, Update};
pub use crate::cluster::acknowledged_writes::check as check_acknowledged_writes;
pub use crate::cluster::convergence::check as check_final_state;
pub use crate::cluster::facts::{Facts, Outage};

/// The name of the model of reliable broadcast.
pub const BROADCAST: &str = "broadcast";
/// The name of the model in which all nodes end with the same state.
pub const CONVERGENCE: &str = "convergence";
/// The name of the model that looks for lost writes in the final values.
pub const ACKNOWLEDGED_WRITES: &str = crate::cluster::acknowledged_writes::CHECKER.name;
const MEMBERSHIP: &str = "membership";

#[cfg(test)]
mod tests;
