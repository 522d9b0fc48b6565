//! The state of a file system, both as processes see it and as a power cut would leave it.
//!
//! ```text
//! write ---------------> cached tree + dirty pages --- sync or writeback ---> durable tree
//! create, rename, ... -> cached tree + journal ------- sync or commit ------> durable tree
//! ```
//!
//! This module defines the state and tracks which inodes the kernel uses. The submodules implement
//! the system calls (`names`, `files`), syncs and writeback (`sync`), and power cuts (`crash`).
//!
//! A new inode is added to both trees at once. It survives a power cut only if a durable directory
//! entry refers to it. The volume does no I/O, and reads the clock only for file timestamps.

mod crash;
mod files;
mod names;
mod sync;

#[cfg(test)]
mod model_tests;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime};

use hearsay_plan::disk::Semantics;
use nix::errno::Errno;
use nix::libc;

pub use crash::Loss;
pub(super) use files::Allocation;
pub(super) use names::RenameMode;
pub(super) use sync::SyncScope;

use super::DiskOptions;
use super::extents::Extents;
use super::journal::{Journal, Position, Record};
use super::pages::{PAGE_BYTES, Page};
use super::tree::{Change, Ino, Inode, Kind, ROOT, Tree};

/// The number of uncommitted records at which the journal is full and commits by itself.
const JOURNAL_MAX: usize = 65_536;
/// The number of inodes of a small disk.
const INODES_MIN: u64 = 65_536;
/// A larger disk has one inode per this many bytes, which is the default of `mkfs.ext4`.
const BYTES_PER_INODE: u64 = 16 << 10;

pub(super) type Result<T> = std::result::Result<T, Errno>;

/// The identifier of an open file description.
pub(super) type HandleId = u64;

/// The total and the free amount of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Capacity {
    pub(super) total: u64,
    pub(super) free: u64,
}

/// The pages of a file that were written since its last sync.
#[derive(Debug)]
struct DirtyFile {
    /// The age of the disk at the first of these writes.
    since: Duration,
    pages: BTreeMap<u64, DirtyPage>,
}

#[derive(Debug, Default)]
struct DirtyPage {
    /// The position of the journal at the latest write to this page.
    position: Position,
    /// Earlier unsynced contents, which the kernel might have written back in the meantime.
    earlier_versions: Vec<Page>,
}

/// The state of an inode that exists only in memory.
#[derive(Debug, Default)]
struct InodeState {
    /// The journal position that `fsync` commits (`i_sync_tid` in ext4).
    fsync_position: Position,
    /// The journal position that `fdatasync` commits (`i_datasync_tid` in ext4).
    fdatasync_position: Position,
    /// The number of lookups that the kernel has not forgotten yet.
    lookups: u64,
    open_handles: u64,
    /// Whether the file was truncated to zero, so that ext4 flushes it when it is closed.
    flush_on_close: bool,
    /// The pages whose writeback failed. They are clean, but differ from the durable pages.
    dropped_pages: BTreeSet<u64>,
    /// The pages that the kernel may have in its cache, because a process has read them or written them in full.
    cached_pages: Extents,
    /// The number of failed writebacks.
    write_errors: u64,
    /// The value of `write_errors` that was last reported through any handle.
    reported_errors: u64,
}

#[derive(Debug)]
struct Handle {
    ino: Ino,
    is_readable: bool,
    /// The number of the inode's write errors that this handle does not need to report.
    reported_errors: u64,
}

#[derive(Debug)]
pub(super) struct Volume {
    options: DiskOptions,
    /// The user and group that own a new root directory.
    owner: (u32, u32),
    /// The time since the disk was created.
    age: Duration,
    cached: Tree,
    durable: Tree,
    journal: Journal,
    dirty: BTreeMap<Ino, DirtyFile>,
    /// The keys of `dirty`, ordered by the time at which they became dirty.
    writeback_queue: BTreeSet<(Duration, Ino)>,
    inode_states: BTreeMap<Ino, InodeState>,
    /// The inodes of the cached tree that have no links.
    unlinked: BTreeSet<Ino>,
    handles: BTreeMap<HandleId, Handle>,
    next_ino: Ino,
    next_handle: HandleId,
    /// The number of pages that the cached tree occupies.
    allocated_pages: u64,
    /// An upper bound on the pages that stay in memory only because the journal is not committed.
    retained_pages: u64,
    /// Whether a writeback failed since the last `syncfs`.
    has_unreported_error: bool,
    /// The first time at which a process ran out of space while no `full-disk` fault was active.
    pub(super) filled_at: Option<Instant>,
    /// The first time at which the disk refused bytes that were already readable in the page cache.
    pub(super) exposed_refused_bytes: Option<Instant>,
    /// Whether a `full-disk` fault is active.
    is_forced_full: bool,
    /// The number of operations that failed with `ENOSPC` since `is_forced_full` was last set.
    refused: u64,
}

impl Volume {
    /// Returns an empty volume whose root directory belongs to `owner`.
    pub(super) fn new(options: DiskOptions, owner: (u32, u32)) -> Volume {
        let tree = Tree::new(owner);
        Volume {
            options,
            owner,
            age: Duration::ZERO,
            cached: tree.clone(),
            durable: tree,
            journal: Journal::default(),
            dirty: BTreeMap::new(),
            writeback_queue: BTreeSet::new(),
            inode_states: BTreeMap::new(),
            unlinked: BTreeSet::new(),
            handles: BTreeMap::new(),
            next_ino: ROOT + 1,
            next_handle: 0,
            allocated_pages: 0,
            retained_pages: 0,
            has_unreported_error: false,
            filled_at: None,
            exposed_refused_bytes: None,
            is_forced_full: false,
            refused: 0,
        }
    }

    /// Returns the tree that processes see.
    pub(super) fn tree(&self) -> &Tree {
        &self.cached
    }

    /// Returns the used percentage of the pages or of the inodes, whichever is higher.
    pub(super) fn used_percent(&self) -> u64 {
        let percent = |Capacity { total, free }| (total - free) * 100 / total.max(1);
        percent(self.space()).max(percent(self.inodes()))
    }

    /// Returns the capacity in pages.
    pub(super) fn space(&self) -> Capacity {
        // The kernel forgets inodes lazily, but a deleted file must free its space when it is closed.
        let is_closed = |ino: &&Ino| self.inode_states.get(ino).is_none_or(|state| state.open_handles == 0);
        let deleted: u64 = self.unlinked.iter().filter(is_closed).map(|&ino| self.cached.allocated(ino)).sum();
        let total = self.options.size / PAGE_BYTES;
        Capacity { total, free: total.saturating_sub(self.allocated_pages - deleted) }
    }

    /// Returns the capacity in inodes.
    pub(super) fn inodes(&self) -> Capacity {
        let total = INODES_MIN.max(self.options.size / BYTES_PER_INODE);
        Capacity { total, free: total.saturating_sub(self.cached.len() as u64) }
    }

    /// Returns the number of linked inodes other than directories, and the length of all files.
    pub(super) fn contents(&self) -> (u64, u64) {
        let linked = self.cached.iter().filter(|(_, inode)| inode.links > 0);
        linked.fold((0, 0), |(files, bytes), (_, inode)| match &inode.kind {
            Kind::File(pages) => (files + 1, bytes + pages.length()),
            Kind::Symlink(_) | Kind::Fifo | Kind::Socket => (files + 1, bytes),
            Kind::Directory(_) => (files, bytes),
        })
    }

    /// Starts or ends a `full-disk` fault, and returns the number of operations that failed with
    /// `ENOSPC` since the previous call.
    pub(super) fn force_full(&mut self, is_full: bool) -> u64 {
        self.is_forced_full = is_full;
        std::mem::take(&mut self.refused)
    }

    /// Records that the kernel received a reference to an inode.
    pub(super) fn add_lookup(&mut self, ino: Ino) {
        self.state(ino).lookups += 1;
    }

    /// Records that the kernel dropped `count` references to an inode.
    pub(super) fn forget(&mut self, ino: Ino, count: u64) {
        if let Some(state) = self.inode_states.get_mut(&ino) {
            state.lookups = state.lookups.saturating_sub(count);
            self.release_if_unused(ino);
        }
    }

    pub(super) fn open(&mut self, ino: Ino) -> HandleId {
        let state = self.state(ino);
        state.open_handles += 1;
        // As on Linux, a new handle reports an earlier error only if no other handle has.
        let handle = Handle { ino, is_readable: true, reported_errors: state.reported_errors };
        self.next_handle += 1;
        self.handles.insert(self.next_handle, handle);
        self.next_handle
    }

    /// Opens a file with the flags of `open`.
    pub(super) fn open_with(&mut self, ino: Ino, flags: i32) -> HandleId {
        let handle = self.open(ino);
        self.handles.entry(handle).and_modify(|handle| handle.is_readable = flags & libc::O_ACCMODE != libc::O_WRONLY);
        handle
    }

    /// Returns whether a process could read the byte at `offset` from the page cache without a request
    /// to the disk. A mapping keeps its handle open.
    pub(super) fn is_exposed(&self, ino: Ino, offset: u64) -> bool {
        self.cached.file(ino).is_some_and(|file| offset < file.length())
            && self.handles.values().any(|handle| handle.ino == ino && handle.is_readable)
    }

    pub(super) fn open_files(&self) -> BTreeSet<Ino> {
        self.handles.values().map(|handle| handle.ino).collect()
    }

    pub(super) fn close(&mut self, handle: HandleId) {
        let Some(Handle { ino, .. }) = self.handles.remove(&handle) else { return };
        let state = self.state(ino);
        state.open_handles -= 1;
        if std::mem::take(&mut state.flush_on_close) {
            self.flush_with_next_commit(ino);
        }
        self.release_if_unused(ino);
    }

    /// Frees an unlinked inode once the kernel no longer refers to it.
    fn release_if_unused(&mut self, ino: Ino) {
        let is_used = self.inode_states.get(&ino).is_some_and(|state| state.lookups + state.open_handles > 0);
        if is_used || !self.unlinked.remove(&ino) {
            return;
        }
        self.allocated_pages -= self.cached.allocated(ino);
        self.cached.collect(ino, |_| false);
        self.inode_states.remove(&ino);
        self.take_dirty(ino);
        self.collect_durable(ino);
        self.retained_pages += self.durable.allocated(ino);
    }

    /// Frees an inode of the durable tree if it can never become reachable again.
    fn collect_durable(&mut self, ino: Ino) {
        self.durable.collect(ino, |ino| self.cached.get(ino).is_some() || self.journal.links_to(ino));
    }

    fn inode(&self, ino: Ino) -> Result<&Inode> {
        self.cached.get(ino).ok_or(Errno::ENOENT)
    }

    fn state(&mut self, ino: Ino) -> &mut InodeState {
        self.inode_states.entry(ino).or_default()
    }

    fn is_ext4(&self) -> bool {
        self.options.semantics == Semantics::Ext4
    }

    /// Counts an operation that failed for lack of space, and returns its error.
    fn no_space(&mut self) -> Errno {
        if !self.is_forced_full {
            self.filled_at.get_or_insert_with(Instant::now);
        }
        self.refused += 1;
        Errno::ENOSPC
    }

    /// Returns the next journal record, with these changes.
    fn record(&self, changes: Vec<(Ino, Change)>) -> Record {
        Record {
            position: self.journal.last() + 1,
            added_at: self.age,
            wall_time: SystemTime::now(),
            changes,
            moves_directory: false,
            removed_directory: None,
        }
    }

    /// Applies one change to the cached tree and adds it to the journal.
    fn change(&mut self, ino: Ino, change: Change) {
        self.execute(self.record(vec![(ino, change)]));
    }

    /// Applies a record to the cached tree and adds it to the journal.
    fn execute(&mut self, record: Record) {
        let mut relinked: Vec<Ino> = record.link_targets().collect();
        for (ino, change) in &record.changes {
            let allocated_before = self.cached.allocated(*ino);
            relinked.extend(self.cached.apply(*ino, change, record.wall_time));
            self.allocated_pages = self.allocated_pages + self.cached.allocated(*ino) - allocated_before;
        }
        // Linking, unlinking and renaming update the inode's ctime, so its fsync commits them.
        for &ino in &relinked {
            if self.is_ext4() {
                self.state(ino).fsync_position = record.position;
            }
        }
        self.log(record);
        for ino in relinked {
            if self.cached.get(ino).is_some_and(|inode| inode.links == 0) {
                self.unlinked.insert(ino);
                self.release_if_unused(ino);
            } else {
                self.unlinked.remove(&ino);
            }
        }
    }

    /// Adds a record to the journal, and commits the journal if it uses too much memory.
    fn log(&mut self, record: Record) {
        for (ino, change) in &record.changes {
            let state = self.state(*ino);
            state.fsync_position = record.position;
            if !matches!(change, Change::Attributes(_) | Change::Xattr { .. }) {
                state.fdatasync_position = record.position;
            }
        }
        self.journal.push(record);
        if self.journal.records().len() >= JOURNAL_MAX || self.retained_pages > self.options.size / PAGE_BYTES {
            self.commit_through(self.journal.last());
        }
    }
}
