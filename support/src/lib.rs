//! General helpers that several of Hearsay's crates share.
//!
//! - [`parallel`] maps a function over a slice on several threads and keeps the order of the items.
//! - [`durations`] and [`sizes`] parse and format values with units.
//! - [`suggest`] and [`counted`] help to word messages.
//! - [`svg`] has the frame, colors and shapes that all diagrams use.

pub mod durations;
pub mod parallel;
mod plural;
mod shell;
pub mod sizes;
pub mod suggest;
pub mod svg;
mod vectors;

pub use plural::counted;
pub use shell::shell_quoted;
pub use vectors::{is_any_less, raise_each};

/// The number of nanoseconds in a millisecond.
pub const NS_PER_MS: u64 = 1_000_000;
