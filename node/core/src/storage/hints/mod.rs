//! Writes that this node holds for unreachable replicas, in one durable queue per replica.
//!
//! [`crate::repair::handoff`] delivers them and lists the invariants.

pub(crate) mod codec;
pub(crate) mod content;
pub(crate) mod queue;
#[cfg(test)]
mod tests;
