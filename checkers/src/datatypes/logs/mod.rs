//! Logs: the checkers of texts of comments and logs with offsets, one file each in the folder of this name.

pub(crate) mod comments;
mod cycles;
mod intern;
pub(crate) mod log;
mod messages;
mod offsets;
mod sessions;
