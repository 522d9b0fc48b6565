//! Durable storage for the replica's write batches.
//!
//! The [`commit`] threads combine batches into a [`group`] and write it to the [`store`]. The store
//! appends each group to a [`journal`], and checkpoints full journals into its [`table`].

pub(crate) mod commit;
pub(crate) mod group;
mod journal;
pub(crate) mod labels;
pub(crate) mod store;
mod table;
