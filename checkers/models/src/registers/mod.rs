//! Consistency models for registers. A *register* is a key whose value clients read, write and
//! delete.
//!
//! The models are in three modules, from the weakest to the strongest: `sessions`, `causality` and
//! `atomicity`. The other modules contain the algorithms that the models share.

pub mod atomicity;
pub(crate) mod causality;
pub(crate) mod failed_deletes;
pub mod fast_path;
pub(crate) mod focus;
pub(crate) mod input;
mod intervals;
pub(crate) mod known_order;
pub(crate) mod reads_from;
pub(crate) mod sessions;
pub mod versions;
pub mod visibility;
pub(crate) mod zones;
