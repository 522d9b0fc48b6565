//! Who makes dots, and dots.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::common::types::NodeId;
use crate::ring::topology::View;

/// One life of a node, from an empty disk to the loss of it. A node that lost its disk is another actor: it does not know how
/// many dots it had made, and using a counter twice would silently drop a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ActorId {
    /// The node.
    pub node: NodeId,
    /// Drawn when its store was begun.
    pub life: u64,
}

/// Set in the lives of proxy actors alone.
const PROXY: u64 = 1 << 63;
/// Bits of a proxy actor's life that are its own; above them stands the view that it writes in.
const PROXY_BITS: u32 = 48;

impl ActorId {
    /// One life of a node's store. `life` must be new.
    pub fn of_store(node: NodeId, life: u64) -> ActorId {
        ActorId { node, life: life & !PROXY }
    }

    /// Who writes for a node that is out of reach, in this view. `drawn` must be new.
    pub fn proxy(node: NodeId, view: View, drawn: u64) -> ActorId {
        ActorId { node, life: PROXY | ActorId::view_bits(view) | (drawn & ((1 << PROXY_BITS) - 1)) }
    }

    /// Whether it is no store of a node.
    pub fn is_proxy(self) -> bool {
        self.life & PROXY != 0
    }

    /// Whether it is a proxy actor that writes no more, for it did so in another view. In one of 32,768 cases this is not noticed.
    pub fn is_proxy_of_the_past(self, view: View) -> bool {
        self.is_proxy() && (self.life & !PROXY) >> PROXY_BITS << PROXY_BITS != ActorId::view_bits(view)
    }

    /// The name of earlier releases.
    #[deprecated(note = "use `proxy`")]
    pub fn guest(node: NodeId, view: View, drawn: u64) -> ActorId {
        ActorId::proxy(node, view, drawn)
    }

    /// The name of earlier releases.
    #[deprecated(note = "use `is_proxy`")]
    pub fn is_guest(self) -> bool {
        self.is_proxy()
    }

    /// The name of earlier releases.
    #[deprecated(note = "use `is_proxy_of_the_past`")]
    pub fn is_guest_of_the_past(self, view: View) -> bool {
        self.is_proxy_of_the_past(view)
    }

    fn view_bits(view: View) -> u64 {
        (view.0 & !PROXY) >> PROXY_BITS << PROXY_BITS
    }
}

impl fmt::Display for ActorId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{:x}", self.node, self.life)
    }
}

/// Names one write: the actor that coordinated it, and its count of writes then, from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dot {
    /// Who coordinated the write.
    pub actor: ActorId,
    /// Which of its writes, from 1.
    pub counter: u64,
}

impl fmt::Display for Dot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.actor, self.counter)
    }
}
