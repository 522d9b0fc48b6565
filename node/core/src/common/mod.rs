//! Types and helpers that every layer uses. This directory imports from no other.

pub mod codec;
pub(crate) mod collect;
pub(crate) mod counters;
pub(crate) mod coverage;
pub(crate) mod hash;
pub(crate) mod key_range;
pub(crate) mod paging;
pub(crate) mod rng;
pub(crate) mod types;
