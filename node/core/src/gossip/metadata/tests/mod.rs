//! Tests of the metadata map and the metadata plane.

mod map;
mod plane;
#[cfg(feature = "planted-bugs")]
mod planted;
