//! Node disks that can lose power. Each disk is a FUSE file system that the harness serves from
//! memory.
//!
//! ```text
//! node process -> kernel -> connection -> filesystem -> volume: cached tree | durable tree
//!                                                          ^
//!                          Disk: hold, delay or fail syncs, cut the power, wipe, export
//! ```
//!
//! The page cache survives SIGKILL, so killing a process never shows whether it synced the data
//! that it acknowledged. This disk tracks the difference between cached and durable state, and a
//! power cut discards it. `docs/reference/crash-model.md` specifies the rules, and the module
//! `volume` implements them.
//!
//! Invariants:
//! - **The harness never accesses its own mounts**, not even to read. If it were killed during
//!   such an access, it would wait for its own reply forever. Use the methods of [`Disk`] instead.
//!   The module `mapped_pages` is the only exception.
//! - The kernel caches names, attributes and data. Every change that bypasses the kernel (a power
//!   cut, a wipe, corruption) is therefore followed by a new mount.
//! - A mount exists only in the sandbox's mount namespaces, so it disappears with the sandbox.
//! - Each disk has its own mount and threads, so a slow disk does not stall the others.
//! - The memory of a disk is bounded by a multiple of its size.

pub(crate) mod connection;
pub(crate) mod damage;
mod extents;
mod filesystem;
mod handle;
mod interception;
mod journal;
mod mapped_pages;
mod metadata;
mod options;
mod pages;
mod replies;
mod state;
mod tree;
mod volume;

pub(crate) use handle::Snapshot;
pub use handle::{Cut, Disk, DiskError, DiskKind, unavailable};
pub use options::DiskOptions;
pub use volume::Loss;

/// The error that cancels the operations of a killed process, which never sees it.
pub(crate) const KILLED: nix::errno::Errno = nix::errno::Errno::ECANCELED;
