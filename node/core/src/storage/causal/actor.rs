//! Dots, which identify writes, and the actors that create them.
//!
//! A *dot* is the unique ID of a write. A *view* is one version of the member list.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::common::types::NodeId;
use crate::ring::topology::View;

/// One incarnation of a node's store, from an empty disk until the loss of that disk. A node that
/// lost its disk becomes a new actor, because it no longer knows its last counter and reusing a
/// counter would silently drop a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ActorId {
    /// The node.
    pub node: NodeId,
    /// Identifies the incarnation of the store. It is chosen when the store is created.
    pub life: u64,
}

/// The bit of `life` that marks a proxy actor.
const PROXY: u64 = 1 << 63;
/// The number of low bits of `life` that identify a proxy actor. The bits above them identify its
/// view.
const PROXY_BITS: u32 = 48;

impl ActorId {
    /// Returns the actor of a node's store. `life` must not have been used before.
    pub fn of_store(node: NodeId, life: u64) -> ActorId {
        ActorId { node, life: life & !PROXY }
    }

    /// Returns an actor that writes on behalf of the unreachable `node` in `view`. `drawn` must not
    /// have been used before.
    pub fn proxy(node: NodeId, view: View, drawn: u64) -> ActorId {
        ActorId { node, life: PROXY | ActorId::view_bits(view) | (drawn & ((1 << PROXY_BITS) - 1)) }
    }

    /// Returns whether this is a proxy actor rather than a node's store.
    pub fn is_proxy(self) -> bool {
        self.life & PROXY != 0
    }

    /// Returns whether this is a proxy actor of another view, which creates no more dots. One in
    /// 32,768 such actors goes undetected.
    pub fn is_proxy_of_the_past(self, view: View) -> bool {
        self.is_proxy() && (self.life & !PROXY) >> PROXY_BITS << PROXY_BITS != ActorId::view_bits(view)
    }

    /// The former name of [`ActorId::proxy`].
    #[deprecated(note = "use `proxy`")]
    pub fn guest(node: NodeId, view: View, drawn: u64) -> ActorId {
        ActorId::proxy(node, view, drawn)
    }

    /// The former name of [`ActorId::is_proxy`].
    #[deprecated(note = "use `is_proxy`")]
    pub fn is_guest(self) -> bool {
        self.is_proxy()
    }

    /// The former name of [`ActorId::is_proxy_of_the_past`].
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
