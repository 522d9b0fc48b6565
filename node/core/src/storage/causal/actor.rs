//! Dots, which identify writes, and the actors that create them.
//!
//! A *dot* is the unique ID of a write.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::common::types::NodeId;

/// The creator of a sequence of dots. A node becomes a new actor at each start, because its disk may
/// have forgotten its last counter, and reusing a counter would silently drop a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ActorId {
    /// The node.
    pub node: NodeId,
    /// Distinguishes the actors of the node.
    pub life: u64,
}

/// The number of low bits of `life` that are random. The bits above them hold the epoch.
const DRAWN_BITS: u32 = 35;
/// The highest bit of `life` is reserved.
const LIFE_MAX: u64 = u64::MAX >> 1;
/// The epoch of the actors that are never retired.
pub(super) const EPOCH_MAX: u64 = LIFE_MAX >> DRAWN_BITS;

impl ActorId {
    /// The entry of a clock or vector that covers all dots of the actors whose epoch is below its counter.
    pub(crate) const FLOOR: ActorId = ActorId { node: NodeId(0), life: 0 };

    pub(crate) fn in_epoch(node: NodeId, epoch: u64, drawn: u64) -> ActorId {
        ActorId { node, life: epoch.min(EPOCH_MAX) << DRAWN_BITS | drawn & ((1 << DRAWN_BITS) - 1) }
    }

    pub(crate) fn epoch(self) -> u64 {
        if self.predates_epochs() { 0 } else { self.life >> DRAWN_BITS }
    }

    /// Returns whether a floor covers this actor.
    pub(crate) fn is_below(self, floor: u64) -> bool {
        self.epoch() < floor.min(EPOCH_MAX) && self != ActorId::FLOOR
    }

    /// Returns the actor of a node's store. `life` must not have been used before.
    pub fn of_store(node: NodeId, life: u64) -> ActorId {
        ActorId { node, life: life & LIFE_MAX }
    }
}

impl fmt::Display for ActorId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{:x}", self.node, self.life)
    }
}

/// Identifies a write by the actor that coordinated it and that actor's write counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dot {
    /// The actor that coordinated the write.
    pub actor: ActorId,
    /// The position among the actor's writes, starting at 1.
    pub counter: u64,
}

impl fmt::Display for Dot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.actor, self.counter)
    }
}
