//! General helpers that several of Hearsay's crates share.
//!
//! - [`parallel`] maps a function over a slice on several threads and keeps the order of the items.
//! - [`suggest`] and [`counted`] help to word messages.
//! - [`svg`] has the frame, colors and shapes that all diagrams use.

pub mod parallel;
mod plural;
pub mod suggest;
pub mod svg;

pub use plural::counted;
