//! Makes changes durable: syncs, background writeback, journal commits, and their failures.
//!
//! ext4 commits entire transactions, and a transaction can end after any system call. A sync of a
//! file therefore guarantees only the journal up to the file's own last change (`fs/ext4/fsync.c`).
//! This module commits exactly that prefix, which is the least that ext4 may commit. A sync of a
//! directory commits the entire journal, as `ext4_force_commit` does.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use nix::errno::Errno;

use super::{DirtyFile, HandleId, Result, Volume};
use crate::disk::journal::{Position, Record};
use crate::disk::pages::{LENGTH_MAX, PAGE_BYTES, pages_touched};
use crate::disk::tree::{Change, Ino};

/// The age at which ext4 commits a metadata change (its mount option `commit`).
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);

/// The part of a volume that a sync makes durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::disk) enum SyncScope {
    /// `fsync` or `fdatasync` of a regular file.
    File { handle: HandleId, data_only: bool },
    /// The sync that follows a write with `O_SYNC` or `O_DSYNC`. It covers only the written bytes.
    Write { handle: HandleId, data_only: bool, start: u64, end: u64 },
    /// `fsync` or `fdatasync` of a directory.
    Directory(Ino),
    /// `syncfs` or `sync`.
    Everything,
}

impl Volume {
    /// Returns whether a power cut would lose anything that a sync can still save.
    pub(in crate::disk) fn has_unsynced(&self) -> bool {
        !self.journal.records().is_empty() || !self.dirty.is_empty()
    }

    /// Sets the age of the disk. If `is_writable`, this also performs the commits and writebacks
    /// that became due. Callers do this before every operation, so no timer is needed.
    pub(in crate::disk) fn advance(&mut self, age: Duration, is_writable: bool) {
        self.age = age;
        let Some(delay) = self.options.writeback else { return };
        if !is_writable {
            return;
        }
        while let Some(&(since, ino)) = self.writeback_queue.first()
            && since + delay <= age
        {
            self.sync_inode(ino, false);
        }
        if self.is_ext4() {
            let due = self.journal.take_prefix(|record| record.added_at + delay.min(COMMIT_INTERVAL) <= age);
            self.commit(due);
        }
    }

    /// Performs a sync. If `data_writes_fail`, the dirty pages in its scope are marked clean without
    /// being written, as on Linux.
    ///
    /// Returns `EIO` once per open file description for each failed writeback of the file.
    pub(in crate::disk) fn sync(&mut self, scope: SyncScope, data_writes_fail: bool) -> Result<()> {
        let failed = match scope {
            SyncScope::File { handle, data_only } | SyncScope::Write { handle, data_only, .. } => {
                let ino = self.handles.get(&handle).ok_or(Errno::EBADF)?.ino;
                if data_writes_fail && self.dirty.contains_key(&ino) {
                    self.fail_writeback(ino);
                } else if let SyncScope::Write { start, end, .. } = scope {
                    self.sync_pages(ino, data_only, pages_touched(&(start..end)));
                } else {
                    self.sync_inode(ino, data_only);
                }

                let state = self.inode_states.entry(ino).or_default();
                state.reported_errors = state.write_errors;
                let handle = self.handles.get_mut(&handle).expect("the handle was found above");
                std::mem::replace(&mut handle.reported_errors, state.write_errors) != state.write_errors
            }
            SyncScope::Directory(ino) => {
                self.sync_inode(ino, false);
                if self.is_ext4() {
                    self.commit_through(self.journal.last());
                }
                false
            }
            SyncScope::Everything => {
                while let Some(&(_, ino)) = self.writeback_queue.first() {
                    if data_writes_fail { self.fail_writeback(ino) } else { self.sync_inode(ino, false) }
                }
                self.commit_through(self.journal.last());
                std::mem::take(&mut self.has_unreported_error)
            }
        };
        if failed { Err(Errno::EIO) } else { Ok(()) }
    }

    /// Makes an inode's data durable, together with the journal records that this requires.
    fn sync_inode(&mut self, ino: Ino, data_only: bool) {
        self.sync_pages(ino, data_only, 0..LENGTH_MAX / PAGE_BYTES);
    }

    /// Like [`Volume::sync_inode`], but leaves the pages outside a range dirty.
    fn sync_pages(&mut self, ino: Ino, data_only: bool, range: Range<u64>) {
        let Some(state) = self.inode_states.get_mut(&ino) else { return };
        let position = if data_only {
            std::mem::take(&mut state.fdatasync_position)
        } else {
            state.fdatasync_position = 0;
            std::mem::take(&mut state.fsync_position)
        };
        if self.is_ext4() {
            self.commit_through(position);
        } else if position > self.journal.committed() {
            let records =
                self.journal.take_with_dependencies(|record| record.position <= position && record.changes_inode(ino));
            self.commit(records);
        }
        let Some(dirty) = self.dirty.get_mut(&ino) else { return };
        let written: Vec<u64> = dirty.pages.extract_if(range.clone(), |_, _| true).map(|(page, _)| page).collect();
        if dirty.pages.is_empty() {
            self.take_dirty(ino);
        }
        let mut data = self.snapshot(ino, written.iter());
        if let Change::Data { length, .. } = &mut data {
            *length = (*length).min(range.end * PAGE_BYTES);
        }
        let cached = self.cached.get(ino).expect("a dirty file exists");
        self.durable.apply(ino, &data, cached.changed);
        self.durable.get_mut(ino).expect("a cached inode is pinned").attributes.modified = cached.attributes.modified;
    }

    /// Marks a file's dirty pages clean without writing them. The cache keeps their contents.
    fn fail_writeback(&mut self, ino: Ino) {
        let Some(dirty) = self.take_dirty(ino) else { return };
        let state = self.state(ino);
        state.dropped_pages.extend(dirty.pages.keys());
        state.write_errors += 1;
        self.has_unreported_error = true;
        // The journal still works, so the new length becomes durable without the data.
        self.log(self.record(vec![(ino, self.snapshot(ino, [].iter()))]));
    }

    /// Implements ext4's `auto_da_alloc`: if a file has data without blocks, its dirty pages become
    /// durable no later than the next journal record.
    pub(super) fn flush_with_next_commit(&mut self, ino: Ino) {
        let (Some(dirty), Some(durable)) = (self.dirty.get(&ino), self.durable.file(ino)) else { return };
        let has_pending_layout = self.inode_states[&ino].fdatasync_position > self.journal.committed();
        if !self.is_ext4() || !(has_pending_layout || dirty.pages.keys().any(|&page| durable.page(page).is_none())) {
            return;
        }
        let data = self.snapshot(ino, dirty.pages.keys());
        for page in self.dirty.get_mut(&ino).into_iter().flat_map(|dirty| dirty.pages.values_mut()) {
            // An earlier version must not replace the flushed one in a torn power cut.
            page.earlier_versions.clear();
            self.retained_pages += 1;
        }
        self.log(self.record(vec![(ino, data)]));
    }

    /// Returns the change that stores the cached length of a file and some of its cached pages.
    fn snapshot<'a>(&self, ino: Ino, pages: impl Iterator<Item = &'a u64>) -> Change {
        let file = self.cached.file(ino).expect("only regular files have dirty pages");
        let pages = pages.map(|&page| (page, file.page(page).expect("a dirty page is cached").clone()));
        Change::Data { pages: pages.collect(), length: file.length() }
    }

    pub(super) fn take_dirty(&mut self, ino: Ino) -> Option<DirtyFile> {
        let dirty = self.dirty.remove(&ino)?;
        self.writeback_queue.remove(&(dirty.since, ino));
        Some(dirty)
    }

    /// Commits all records up to and including a position.
    pub(super) fn commit_through(&mut self, position: Position) {
        let records = self.journal.take_prefix(|record| record.position <= position);
        self.commit(records);
    }

    /// Applies records that were taken from the journal to the durable tree.
    pub(super) fn commit(&mut self, records: Vec<Record>) {
        let mut maybe_unreachable = Vec::new();
        for record in &records {
            maybe_unreachable.extend(record.link_targets());
            for (ino, change) in &record.changes {
                maybe_unreachable.extend(self.durable.apply(*ino, change, record.wall_time));
                self.mark_flushed_pages_clean(*ino, change);
            }
        }
        for ino in maybe_unreachable {
            self.collect_durable(ino);
        }
        if self.journal.records().is_empty() {
            self.retained_pages = 0;
        }
    }

    /// Marks the pages that a committed change stored as clean, unless they were written again.
    fn mark_flushed_pages_clean(&mut self, ino: Ino, change: &Change) {
        let (Change::Data { pages, length }, Some(dirty), Some(file)) =
            (change, self.dirty.get_mut(&ino), self.cached.file(ino))
        else {
            return;
        };
        for (page, content) in pages {
            if *length == file.length() && file.page(*page).is_some_and(|cached| Arc::ptr_eq(cached, content)) {
                dirty.pages.remove(page);
            }
        }
        if dirty.pages.is_empty() {
            self.take_dirty(ino);
        }
    }
}
