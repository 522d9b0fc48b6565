//! Durable storage for the replica's write batches.
//!
//! The [`commit`] threads combine batches into a [`group`] and write it to the [`store`]. The store
//! appends each group to a [`journal`], and checkpoints full journals into its [`table`]. At a
//! start, [`recovery`] reads both and compares the result with the [`watermark`].

pub(crate) mod commit;
mod deferred_file;
mod directory;
pub(crate) mod group;
mod journal;
pub(crate) mod labels;
mod recovery;
pub(crate) mod store;
mod table;
mod watermark;
