//! The commands that experiment on Hearsay's own node: `overlay`, `planted` and `promises`.

pub(super) mod overlay;
#[cfg(feature = "planted-bugs")]
pub(super) mod planted;
pub(super) mod promises;
