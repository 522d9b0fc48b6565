//! Reads YAML that users write. Every error has a line and column, the allowed values, and a
//! suggested fix.
//!
//! Text is parsed into a tree of [`Node`]s that remember their position. A [`Reader`] converts
//! nodes to values and collects every [`Mistake`] instead of stopping at the first. Tables of
//! [`KeySpec`]s describe the keys of each map; the reference pages and JSON Schemas are generated
//! from them.

mod erased;
mod input;
#[cfg(not(without_legacy))]
mod legacy;
mod mistakes;
mod reader;
mod settings;
mod spec;
mod tags;
mod tree;

pub use input::{cut_around, cut_lines, read_text};
pub use mistakes::{Mistake, Mistakes, Place};
pub use reader::{DURATION_MAX_MS, join, show_ms};
pub use reader::{Fields, KeyDoc, Reader, Span};
pub use spec::{KeySpec, Omitted, Shape};
pub use tree::{Key, Node, Value};

/// Items for Hearsay's own crates. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::erased::deserialize;
    pub use crate::tags::refuse_tags;
}
