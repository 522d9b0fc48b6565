//! The files of earlier releases, and the Rust names of the manual.

mod released;
mod rust_names;
