//! The commands that need the sandbox. `unsupported.rs` replaces this file in builds without it.

pub(super) mod bench;
pub(super) mod claims;
pub(super) mod doctor;
pub(super) mod fault;
pub(super) mod maelstrom;
pub(super) mod shell;
pub(super) mod subject;
