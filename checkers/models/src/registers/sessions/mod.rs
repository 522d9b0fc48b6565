//! The session guarantees of Terry et al. (1994), and monotonic quorum reads.

mod across_keys;
mod client_contexts;
mod delete_choice;
pub(crate) mod monotonic_quorum_reads;
pub(crate) mod monotonic_reads;
pub(crate) mod monotonic_writes;
pub(crate) mod read_your_writes;
pub(crate) mod siblings;
pub(crate) mod writes_follow_reads;
