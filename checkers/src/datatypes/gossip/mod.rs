//! Models for broadcast and membership protocols.

pub(crate) mod broadcast;
pub(crate) mod members;
pub(crate) mod views;
