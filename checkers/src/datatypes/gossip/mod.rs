//! Models for broadcast and membership protocols.

pub(crate) mod broadcast;
pub(crate) mod views;
