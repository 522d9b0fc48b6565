//! Reads YAML written by users. Every error has a line and column, the allowed values, and a suggested fix.

mod input;
mod mistakes;
mod reader;
mod spec;
mod tree;

pub use input::{cut_around, cut_lines, read_text};
pub use mistakes::{Mistake, Mistakes, Place};
pub use reader::{DURATION_MAX_MS, join, show_ms};
pub use reader::{Fields, KeyDoc, Reader, Span};
pub use spec::{KeySpec, Omitted, Shape};
pub use tree::{Node, Value};
