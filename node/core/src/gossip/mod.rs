//! Gossip.

pub(crate) mod broadcast;
pub(crate) mod dissemination;
pub(crate) mod metadata;
