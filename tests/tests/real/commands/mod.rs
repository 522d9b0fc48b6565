//! Commands that start real clusters, and their behavior after signals and errors.

mod everyday;
mod exploration;
mod failures;
mod getting_started;
mod kubernetes;
pub(crate) mod matrix;
mod overlay;
mod results_survive;
mod shell;
mod shrinking;
mod signals;
mod user_files;
