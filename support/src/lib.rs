//! General helpers that several of Hearsay's crates share.
//!
//! - [`parallel`] maps a function over a slice on several threads and keeps the order of the items.
//! - [`suggest`] and [`counted`] help to word messages.
//! - [`svg`] has the frame, colors and shapes that all diagrams use.

mod key_order;
pub mod parallel;
mod plural;
mod sort;
mod sorted_map;
mod sorted_set;
pub mod suggest;
pub mod svg;
mod vectors;
mod wrap;

pub use plural::counted;
pub use sort::OrderBy;
pub use sorted_map::SortedMap;
pub use sorted_set::SortedSet;
pub use vectors::{is_any_less, raise_each};
pub use wrap::wrap_words;

/// The number of nanoseconds in a millisecond.
pub const NS_PER_MS: u64 = 1_000_000;
