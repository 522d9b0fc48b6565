//! The state that all layers share.

pub(crate) mod timers;
