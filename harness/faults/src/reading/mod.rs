//! Reading what people write: YAML whose every mistake is told with its line and column, what is allowed there, and the mend.

mod input;
mod mistakes;
mod reader;
mod tree;

pub use input::{cut_around, cut_lines, read_text};
pub use mistakes::{Mistake, Mistakes, Place};
pub use reader::{DURATION_MAX_MS, join, show_ms};
pub use reader::{Fields, KeyDoc, Reader, Span};
pub use tree::{Node, Value};
