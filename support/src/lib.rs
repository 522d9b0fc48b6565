//! General helpers that several of Hearsay's crates share.
//!
//! - [`parallel`] maps a function over a slice on several threads and keeps the order of the items.
//! - [`svg`] has the frame, colors and shapes that all diagrams use.

pub mod parallel;
pub mod svg;
