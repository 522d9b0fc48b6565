//! The commands that explain a failed run: `shrink` and `trace`.

mod compare;
pub(super) mod shrink;
mod shrink_output;
mod shrink_real;
mod shrink_scenario;
pub(super) mod trace;
