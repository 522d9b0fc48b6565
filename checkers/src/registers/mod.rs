//! Consistency models for registers. A *register* is a key whose value clients read, write and
//! delete.
//!
//! The models are in three modules, from the weakest to the strongest: `sessions`, `causality` and
//! `atomicity`. The other modules contain the algorithms that the models share.

pub(crate) mod atomicity;
pub(crate) mod causality;
pub(crate) mod failed_deletes;
pub(crate) mod fast_path;
pub(crate) mod input;
mod intervals;
pub(crate) mod known_order;
pub(crate) mod reads_from;
pub(crate) mod sessions;
pub(crate) mod versions;
pub(crate) mod visibility;
pub(crate) mod zones;
