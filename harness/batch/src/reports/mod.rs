//! The files in which a batch is reported, and the merging of results from several machines.

mod fingerprint;
mod known;
pub(crate) mod merge;
mod migrate;
mod outputs;
mod reserved;
mod results;

pub(crate) use fingerprint::short_hash;
pub(crate) use outputs::try_to_write;
pub use outputs::{Notice, OutputPaths, Outputs};
pub use results::ResultsFile;
pub(crate) use results::read_versioned;
