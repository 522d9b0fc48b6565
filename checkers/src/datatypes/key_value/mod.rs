//! Models for the range scans, watches and revisions of a key-value store.

pub(crate) mod monotonic_revisions;
pub(crate) mod scans;
pub(crate) mod watch;
