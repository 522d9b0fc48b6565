//! Cluster metadata: a small versioned map that is replicated on every node and converges.
//!
//! A member's *incarnation* is the version number of its record.
//!
//! ```text
//!   name         record                                       changed by
//!   member n7    state, incarnation, tokens, address | gone   n7; any node can mark it down
//!   option x.y   value, version, origin                       any node, at a client's request
//! ```
//!
//! Each record is a CRDT ([`members`], [`options`]), and so is the [`map`]. Changes are broadcast
//! with the configured dissemination protocol. A periodic digest [`exchange`] with one peer
//! recovers missed changes.
//!
//! Invariants:
//! - Merging is commutative, associative, idempotent and monotonic.
//! - Only a member itself raises its incarnation, and announces it only once it is durable.
//! - A member that is gone never returns under its ID, even if an old digest or message names it.
//! - Message sizes do not depend on the cluster size. Long lists are split, never refused.
//!
//! Options cannot be changed conditionally or removed. An empty value stands for a removed option.
//!
//! [`map`]: crate::storage::metadata::map
//! [`members`]: crate::storage::metadata::members
//! [`options`]: crate::storage::metadata::options

pub(crate) mod exchange;
pub(crate) mod plane;
pub(crate) mod service;
#[cfg(test)]
mod tests;
