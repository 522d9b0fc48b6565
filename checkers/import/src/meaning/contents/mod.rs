//! Examines the contents of the fields that have no role.
//!
//! A field that could hold the results of reads, conditions, sessions or nodes is another plausible reading.
//! Each of these has a module that recognizes it and applies it.

mod conditions;
mod log;
mod nodes;
mod parts;
mod questions;
mod results;
mod screen;
mod sessions;

pub(super) use questions::resolve;
pub(crate) use screen::Screen;
