//! Models for the range scans, watches and revisions of a key-value store.

mod key_changes;
pub(crate) mod monotonic_revisions;
mod scanned_siblings;
pub(crate) mod scans;
pub(crate) mod watch;
