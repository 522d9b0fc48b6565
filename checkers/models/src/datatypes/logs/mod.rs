//! Models for logs with offsets, and for the comments workload.

pub(crate) mod comments;
mod cycles;
pub mod log;
pub mod messages;
mod offsets;
mod sessions;
