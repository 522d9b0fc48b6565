//! The system calls that read and change the contents and attributes of an inode.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::ops::Range;
use std::time::{Instant, SystemTime};

use nix::errno::Errno;

use super::{DirtyFile, Result, Volume};
use crate::disk::pages::{LENGTH_MAX, PAGE_BYTES, Pages, pages_touched};
use crate::disk::tree::{Attributes, Change, Ino, Kind};

/// The number of earlier versions that are kept of a dirty page: the first and the most recent.
const EARLIER_VERSIONS_MAX: usize = 2;
/// The space for the extended attributes of one inode, in bytes. ext4 has about one block.
const XATTR_BYTES_MAX: usize = 4096;
/// The namespaces of the supported extended attributes. Access control lists are not supported.
const XATTR_NAMESPACES: [&str; 3] = ["user.", "trusted.", "security."];

/// The operation of a call to `fallocate`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::disk) enum Allocation {
    Reserve { keep_size: bool },
    ZeroRange { keep_size: bool },
    PunchHole,
}

fn byte_range(offset: u64, length: u64) -> Result<Range<u64>> {
    offset.checked_add(length).filter(|&end| end <= LENGTH_MAX).map(|end| offset..end).ok_or(Errno::EFBIG)
}

impl Volume {
    pub(in crate::disk) fn read(&self, ino: Ino, offset: u64, length: usize) -> Result<Vec<u8>> {
        Ok(self.file(ino)?.read(offset, length))
    }

    /// Records that the kernel has asked for some bytes, which it may now cache.
    pub(in crate::disk) fn note_cached(&mut self, ino: Ino, offset: u64, length: u64) {
        self.state(ino).cached_pages.insert(pages_touched(&(offset..offset.saturating_add(length))));
    }

    /// Executes a write whose bytes the kernel has already copied into its page cache. The bytes that another
    /// thread can read there must not be refused, so they may exceed the capacity by up to the disk's size.
    pub(in crate::disk) fn write_buffered(&mut self, ino: Ino, offset: u64, bytes: &[u8]) -> Result<usize> {
        let range = byte_range(offset, bytes.len() as u64)?;
        let full_pages = range.start.div_ceil(PAGE_BYTES)..range.end / PAGE_BYTES;
        if !full_pages.is_empty() {
            self.state(ino).cached_pages.insert(full_pages);
        }
        if !self.is_exposed(ino, offset) {
            return self.write(ino, offset, bytes);
        }

        // The kernel hides a partly written page that it has not cached, and the bytes after the end of the file.
        let cached = &self.state(ino).cached_pages;
        let hidden = pages_touched(&range).find(|page| cached.missing(*page..page + 1) > 0);
        let end = hidden.map_or(range.end, |page| page * PAGE_BYTES).min(self.file(ino)?.length());
        let visible = end.saturating_sub(offset) as usize;
        if visible == 0 {
            return self.write(ino, offset, bytes);
        }

        let space = self.space();
        let reserve = (2 * space.total).saturating_sub(self.allocated_pages).max(space.free);
        let fits = self.file(ino)?.allocated().missing(pages_touched(&range)) <= space.free;
        if !fits {
            self.filled_at.get_or_insert_with(Instant::now);
        }
        let accepted = if fits && !self.is_forbidden(ino, &range)? { bytes } else { &bytes[..visible] };
        let written = self.store(ino, offset, accepted, reserve);
        if written.unwrap_or(0) < visible {
            self.exposed_refused_bytes.get_or_insert_with(Instant::now);
        }
        written
    }

    /// Returns whether a `full-disk` fault forbids a write to these bytes.
    fn is_forbidden(&self, ino: Ino, range: &Range<u64>) -> Result<bool> {
        Ok(self.is_forced_full && self.file(ino)?.reserved().missing(pages_touched(range)) > 0)
    }

    /// Writes as many bytes as fit on the disk, and returns their number.
    ///
    /// During a `full-disk` fault, only writes to reserved space succeed. Overwrites fail too, as
    /// on a copy-on-write file system, because a node that reuses its log would otherwise never
    /// notice the fault.
    pub(in crate::disk) fn write(&mut self, ino: Ino, offset: u64, bytes: &[u8]) -> Result<usize> {
        if self.is_forbidden(ino, &byte_range(offset, bytes.len() as u64)?)? {
            return Err(self.no_space());
        }
        self.write_mapped(ino, offset, bytes)
    }

    /// Stores pages that a process changed through a memory mapping. A `full-disk` fault does not
    /// apply, because the process has already made the change and cannot be told that it failed.
    pub(in crate::disk) fn write_mapped(&mut self, ino: Ino, offset: u64, bytes: &[u8]) -> Result<usize> {
        self.store(ino, offset, bytes, self.space().free)
    }

    /// Writes as many bytes as fit in `free` new pages, and returns their number.
    fn store(&mut self, ino: Ino, offset: u64, bytes: &[u8], free: u64) -> Result<usize> {
        let mut range = byte_range(offset, bytes.len() as u64)?;
        let file = self.file(ino)?;
        let wanted = pages_touched(&range);
        if let Some(page) = wanted.clone().find(|page| file.allocated().missing(wanted.start..page + 1) > free) {
            range.end = page * PAGE_BYTES;
            if range.is_empty() {
                return Err(self.no_space());
            }
        }
        if range.is_empty() {
            return Ok(0);
        }

        let written = (range.end - range.start) as usize;
        let position = self.journal.last();
        let is_ext4 = self.is_ext4();
        let inode = self.cached.get_mut(ino).expect("the file was found above");
        inode.touch(SystemTime::now());
        let Kind::File(file) = &mut inode.kind else { unreachable!("the file was found above") };
        let dirty = self.dirty.entry(ino).or_insert_with(|| {
            self.writeback_queue.insert((self.age, ino));
            DirtyFile { since: self.age, pages: BTreeMap::new() }
        });

        let state = self.inode_states.entry(ino).or_default();
        // Growing a file or filling a hole changes metadata that is needed to read the data.
        let mut changes_layout = range.end > file.length();
        for page in pages_touched(&range) {
            changes_layout |= file.page(page).is_none();
            let was_dirty = dirty.pages.contains_key(&page);
            let dirty_page = dirty.pages.entry(page).or_default();
            dirty_page.position = position;
            if was_dirty {
                dirty_page.earlier_versions.truncate(EARLIER_VERSIONS_MAX - 1);
                dirty_page.earlier_versions.extend(file.page(page).cloned());
            }
            state.dropped_pages.remove(&page);
        }

        self.allocated_pages += file.allocated().missing(pages_touched(&range));
        file.write(offset, &bytes[..written]);
        if is_ext4 {
            state.fsync_position = position;
            if changes_layout {
                state.fdatasync_position = position;
            }
        }
        Ok(written)
    }

    pub(in crate::disk) fn set_length(&mut self, ino: Ino, length: u64) -> Result<()> {
        let cut_off = length..LENGTH_MAX;
        byte_range(0, length)?;
        if length < self.file(ino)?.length() {
            self.discard_dirty(ino, &cut_off);
        }
        self.state(ino).flush_on_close |= length == 0;
        self.change(ino, Change::SetLength(length));
        Ok(())
    }

    /// Implements `fallocate`. If there is not enough space, nothing changes.
    pub(in crate::disk) fn allocate(&mut self, ino: Ino, offset: u64, length: u64, mode: Allocation) -> Result<()> {
        let range = byte_range(offset, length)?;
        let file = self.file(ino)?;
        let mut changes = Vec::new();
        let zeroes = !matches!(mode, Allocation::Reserve { .. });
        if zeroes {
            changes.push((ino, Change::PunchHole(range.clone())));
            // The discarded dirty pages may be the only record that the file has grown. ext4 also
            // journals the length here (`ext4_update_disksize_before_punch`).
            if range.start < file.length() && file.length() <= range.end {
                changes.push((ino, Change::Data { pages: Vec::new(), length: file.length() }));
            }
        }
        if let Allocation::Reserve { keep_size } | Allocation::ZeroRange { keep_size } = mode {
            let free = if self.is_forced_full { 0 } else { self.space().free };
            if file.allocated().missing(pages_touched(&range)) > free {
                return Err(self.no_space());
            }
            changes.push((ino, Change::Reserve(range.clone())));
            if !keep_size && range.end > file.length() {
                changes.push((ino, Change::SetLength(range.end)));
            }
        }
        if zeroes {
            self.discard_dirty(ino, &range);
        }
        self.execute(self.record(changes));
        Ok(())
    }

    pub(in crate::disk) fn set_attributes(&mut self, ino: Ino, update: impl FnOnce(&mut Attributes)) -> Result<()> {
        let mut attributes = self.inode(ino)?.attributes;
        update(&mut attributes);
        self.change(ino, Change::Attributes(attributes));
        Ok(())
    }

    pub(in crate::disk) fn xattr(&self, ino: Ino, name: &OsStr) -> Result<&[u8]> {
        if !XATTR_NAMESPACES.iter().any(|prefix| name.as_encoded_bytes().starts_with(prefix.as_bytes())) {
            return Err(Errno::EOPNOTSUPP);
        }
        self.inode(ino)?.xattrs.get(name).map(Vec::as_slice).ok_or(Errno::ENODATA)
    }

    /// Sets an extended attribute, or removes it if `value` is `None`. The call fails if
    /// `must_exist` is given and does not match.
    pub(in crate::disk) fn set_xattr(
        &mut self,
        ino: Ino,
        name: &OsStr,
        value: Option<&[u8]>,
        must_exist: Option<bool>,
    ) -> Result<()> {
        match (self.xattr(ino, name), must_exist) {
            (Ok(_), Some(false)) => return Err(Errno::EEXIST),
            (Ok(_), _) | (Err(Errno::ENODATA), None | Some(false)) => {}
            (Err(errno), _) => return Err(errno),
        }
        let others = self.inode(ino)?.xattrs.iter().filter(|(other, _)| *other != name);
        let used: usize = others.map(|(name, value)| name.len() + value.len()).sum();
        if value.is_some_and(|value| used + name.len() + value.len() > XATTR_BYTES_MAX) {
            return Err(Errno::ENOSPC);
        }
        self.change(ino, Change::Xattr { name: name.to_owned(), value: value.map(<[u8]>::to_vec) });
        Ok(())
    }

    fn file(&self, ino: Ino) -> Result<&Pages> {
        match &self.inode(ino)?.kind {
            Kind::File(pages) => Ok(pages),
            Kind::Directory(_) => Err(Errno::EISDIR),
            Kind::Symlink(_) | Kind::Fifo | Kind::Socket => Err(Errno::EINVAL),
        }
    }

    /// Forgets the unsynced data in a byte range that is about to be zeroed or cut off.
    fn discard_dirty(&mut self, ino: Ino, bytes: &Range<u64>) {
        let covered = bytes.start.div_ceil(PAGE_BYTES)..bytes.end / PAGE_BYTES;
        self.state(ino).dropped_pages.retain(|page| !covered.contains(page));
        let Some(dirty) = self.dirty.get_mut(&ino) else { return };
        let touched: Vec<u64> = dirty.pages.range(pages_touched(bytes)).map(|(&page, _)| page).collect();
        for page in touched {
            if covered.contains(&page) {
                dirty.pages.remove(&page);
            } else if let Some(partly_covered) = dirty.pages.get_mut(&page) {
                partly_covered.earlier_versions.clear();
                partly_covered.position = self.journal.last() + 1;
            }
        }
        if dirty.pages.is_empty() {
            self.take_dirty(ino);
        }
    }
}
