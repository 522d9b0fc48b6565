//! Models for logs with offsets, and for the comments workload.

pub(crate) mod comments;
mod cycles;
pub(crate) mod log;
pub(crate) mod messages;
mod offsets;
mod sessions;
