//! Models for broadcast and membership protocols.

pub(crate) mod broadcast;
pub mod members;
pub(crate) mod views;
