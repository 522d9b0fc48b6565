//! Reads YAML that users write. Every error has a line and column, the allowed values, and a
//! suggested fix.
//!
//! Text is parsed into a tree of [`Node`]s that remember their position. A [`Reader`] converts
//! nodes to values and collects every [`Mistake`] instead of stopping at the first. Tables of
//! [`KeySpec`]s describe the keys of each map; the reference pages and JSON Schemas are generated
//! from them.

mod erased;
mod input;
mod mistakes;
mod reader;
mod settings;
mod spec;
mod tags;
mod tree;

pub use erased::deserialize;
pub use input::{cut_lines, read_text};
pub use mistakes::{Mistake, Mistakes, Place};
pub use reader::{DURATION_MAX_MS, Fields, KeyDoc, Reader, Span, join, show_ms};
pub use spec::{KeySpec, Omitted, Shape};
pub use tags::refuse_tags;
pub use tree::{Key, Node, Value};
