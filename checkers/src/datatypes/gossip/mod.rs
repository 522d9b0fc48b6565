//! Models for broadcast and membership protocols.

pub(crate) mod broadcast;
mod members;
pub(crate) mod views;
