//! Translates FUSE requests into operations on a [`Volume`].
//!
//! The kernel implements permission checks, file locks, pipes and sockets itself. It turns `msync`
//! and writes with `O_SYNC` or `O_DSYNC` into write requests followed by a sync request.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use fuser::{
    FallocateFlags, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, InitFlags,
    KernelConfig, LockOwner, Mode, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory,
    ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, ReplyXattr, Request, SecurityContext, SetAttr,
    WriteFlags, XattrFlags,
};
use hearsay_faults::Operation;
use nix::errno::Errno;
use nix::libc;

use super::connection::TRANSFER_MAX;
use super::interception::{Entry, Names, Operand};
use super::mapped_pages::WRITEBACK_FLAGS;
use super::metadata::{Listing, list, new_attributes, resolve_time, stat};
use super::pages::{PAGE, Pages};
use super::replies::{CACHE_TIME, fuse_error, reply_attributes, reply_data, reply_empty, reply_entry, reply_xattr};
use super::state::{Shared, State};
use super::tree::{Attributes, Directory, Ino, Kind};
use super::volume::{Allocation, RenameMode, Result, SyncScope, Volume};

const OPEN_FLAGS: FopenFlags = FopenFlags::FOPEN_NOFLUSH.union(FopenFlags::FOPEN_KEEP_CACHE);

/// The directories that are open.
#[derive(Default)]
struct Listings {
    by_handle: BTreeMap<u64, Listing>,
    next_handle: u64,
}

/// One mount of a [`Disk`](super::Disk).
pub(super) struct DiskFilesystem {
    shared: Arc<Shared>,
    generation: u64,
    listings: Mutex<Listings>,
    names: Names,
    /// The bytes of each synchronous write whose sync is still to come, by file handle and thread.
    /// A FUSE sync request has no range, but the writing thread sends it as its next request.
    synchronous_writes: Mutex<BTreeMap<(u64, u32), Range<u64>>>,
}

impl DiskFilesystem {
    pub(super) fn new(shared: Arc<Shared>, generation: u64) -> DiskFilesystem {
        DiskFilesystem {
            shared,
            generation,
            listings: Mutex::default(),
            names: Names::default(),
            synchronous_writes: Mutex::default(),
        }
    }

    /// Locks the state. Fails if a newer mount has replaced this one.
    fn state(&self) -> Result<MutexGuard<'_, State>> {
        Some(self.shared.lock()).filter(|state| state.generation == self.generation).ok_or(Errno::EIO)
    }

    fn listings(&self) -> MutexGuard<'_, Listings> {
        self.listings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn synchronous_writes(&self) -> MutexGuard<'_, BTreeMap<(u64, u32), Range<u64>>> {
        self.synchronous_writes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs an operation on the volume, unless the power is off.
    fn with_volume<T>(&self, operation: impl FnOnce(&mut Volume) -> Result<T>) -> Result<T> {
        let mut state = self.state()?;
        if state.is_off() { Err(Errno::EIO) } else { operation(&mut state.volume) }
    }

    /// Runs `execute` between the interceptor's events for an operation. The state is not locked during
    /// these events, so the harness can inject a fault.
    fn intercepted<T>(
        &self,
        operation: Operation,
        operand: Operand<'_>,
        execute: impl FnOnce() -> Result<T>,
    ) -> Result<T> {
        let find = |entry| self.with_volume(|volume| volume.lookup(entry)).ok();
        let ino = match operand {
            Operand::Inode(ino) => Some(ino),
            Operand::Entry(entry) | Operand::Renamed(entry, _) => find(entry),
        };

        let interceptor = self.shared.interceptor.get().filter(|_| !self.shared.is_unobserved.load(Ordering::SeqCst));
        let watched = interceptor.map(|watch| (watch, self.names.describe(operation, operand, ino)));
        watched.iter().try_for_each(|(interceptor, described)| described.before(interceptor))?;
        let result = execute()?;

        if let Some(ino) = ino {
            self.names.set_previous(ino, operation);
        }
        if let Operand::Renamed(from, to) = operand {
            // An exchange moves two inodes.
            for entry in [from, to] {
                if let Some(ino) = find(entry) {
                    self.names.set_name(ino, entry);
                }
            }
        }
        if let Some((interceptor, described)) = watched {
            described.after(interceptor);
        }
        Ok(result)
    }

    /// Runs an operation on the volume like [`DiskFilesystem::intercepted`].
    fn change<T>(
        &self,
        operation: Operation,
        operand: Operand<'_>,
        change: impl FnOnce(&mut Volume) -> Result<T>,
    ) -> Result<T> {
        self.intercepted(operation, operand, || self.with_volume(change))
    }

    /// Executes a write between the interceptor's events.
    ///
    /// The kernel copies a buffered write into the page cache before it asks the disk. If other threads
    /// can read those bytes, the write has already taken effect, and a fault must not undo it. Both
    /// events then follow the write.
    fn write_intercepted(&self, ino: Ino, offset: u64, data: &[u8], is_buffered: bool) -> Result<usize> {
        let write = |volume: &mut Volume| {
            if is_buffered { volume.write_buffered(ino, offset, data) } else { volume.write(ino, offset, data) }
        };
        let is_watched = is_buffered && self.shared.interceptor.get().is_some();
        if !is_watched || !self.with_volume(|volume| Ok(volume.is_exposed(ino, offset)))? {
            return self.change(Operation::Write, Operand::Inode(ino), write);
        }

        let written = self.with_volume(write)?;
        self.shared.holds_completed_write.store(true, Ordering::SeqCst);
        let _ = self.intercepted(Operation::Write, Operand::Inode(ino), || Ok(()));
        self.shared.holds_completed_write.store(false, Ordering::SeqCst);
        Ok(written)
    }

    /// Gives the kernel a reference to the inode of an entry.
    fn refer(&self, volume: &mut Volume, ino: Ino, entry: Entry<'_>) -> Result<FileAttr> {
        volume.add_lookup(ino);
        self.names.set_name(ino, entry);
        stat(volume.tree(), ino)
    }

    /// Runs an operation that adds an entry to a directory.
    fn add_entry(&self, entry: Entry<'_>, add: impl FnOnce(&mut Volume) -> Result<Ino>) -> Result<FileAttr> {
        self.change(Operation::Create, Operand::Entry(entry), |volume| {
            let ino = add(volume)?;
            self.names.set_previous(ino, Operation::Create);
            self.refer(volume, ino, entry)
        })
    }

    fn create_entry(&self, entry: Entry<'_>, attributes: Attributes, kind: Kind) -> Result<FileAttr> {
        self.add_entry(entry, |volume| volume.create(entry, attributes, kind))
    }

    fn open_created(&self, created: Result<FileAttr>, flags: OpenFlags, reply: ReplyCreate) {
        match created.and_then(|file| self.with_volume(|volume| Ok((file, volume.open_with(file.ino.0, flags.0))))) {
            Ok((file, handle)) => reply.created(&CACHE_TIME, &file, Generation(0), FileHandle(handle), OPEN_FLAGS),
            Err(errno) => reply.error(fuse_error(errno)),
        }
    }

    /// Performs the sync of an `O_SYNC` write whose process was killed. On a real file system, a signal cannot
    /// separate the two.
    fn complete_write(&self, scope: SyncScope) {
        if let Some(mut state) = self.state().ok().filter(|state| state.is_healthy()) {
            let _ = state.sync_now(scope, Instant::now());
        }
    }

    fn sync(&self, ino: Ino, scope: SyncScope, reply: ReplyEmpty) {
        let mut reply = Some(reply);
        let mut has_started = false;
        let result = self.intercepted(Operation::Sync, Operand::Inode(ino), || {
            has_started = true;
            let mut state = self.state()?;
            if state.is_healthy() {
                return state.sync_now(scope, Instant::now());
            }

            // During a disk fault, the reply may come later, and the interceptor sees no completion.
            let reply = reply.take().expect("the sync has not been answered");
            self.shared.sync(&mut state, scope, move |result| reply_empty(reply, result));
            Err(Errno::EINPROGRESS)
        });

        if let (false, Err(Errno::EIO), Ok(mut state)) = (has_started, result, self.state()) {
            state.fail_sync(scope);
        }
        if !has_started && result == Err(super::KILLED) && matches!(scope, SyncScope::Write { .. }) {
            self.complete_write(scope);
        }
        if let Some(reply) = reply {
            reply_empty(reply, result);
        }
    }
}

impl Filesystem for DiskFilesystem {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> std::io::Result<()> {
        // These calls fail only if the kernel has a lower limit or lacks the capability.
        let _ = config.set_max_write(TRANSFER_MAX);
        let _ = config.set_max_readahead(TRANSFER_MAX);
        // Without this capability, the kernel asks for `security.capability` before every write.
        let _ = config.add_capabilities(InitFlags::FUSE_HANDLE_KILLPRIV_V2);
        // With this capability, a short direct write fails with EIO, and the parts of a write can be reordered.
        config.remove_capabilities(InitFlags::FUSE_ASYNC_DIO);
        Ok(())
    }

    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let entry = (parent.0, name);
        reply_entry(
            reply,
            self.with_volume(|volume| volume.lookup(entry).and_then(|ino| self.refer(volume, ino, entry))),
        );
    }

    fn forget(&self, _: &Request, ino: INodeNo, count: u64) {
        if let Ok(mut state) = self.state() {
            state.volume.forget(ino.0, count);
            if state.volume.tree().get(ino.0).is_none() {
                self.names.forget(ino.0);
            }
        }
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        reply_attributes(reply, self.with_volume(|volume| stat(volume.tree(), ino.0)));
    }

    fn setattr(&self, _: &Request, ino: INodeNo, changes: SetAttr, _: Option<FileHandle>, _: bool, reply: ReplyAttr) {
        let SetAttr { mode, uid, gid, size, atime, mtime, .. } = changes;
        // A truncation updates the modification time by itself.
        let mtime = if size.is_none() { mtime } else { None };
        let truncated = size.map_or(Ok(()), |length| {
            self.change(Operation::Truncate, Operand::Inode(ino.0), |volume| volume.set_length(ino.0, length))
        });
        let result = self.with_volume(|volume| {
            truncated?;
            if mode.is_some() || uid.or(gid).is_some() || atime.or(mtime).is_some() {
                volume.set_attributes(ino.0, |attributes| {
                    attributes.permissions = mode.map_or(attributes.permissions, |mode| mode.bits());
                    attributes.uid = uid.unwrap_or(attributes.uid);
                    attributes.gid = gid.unwrap_or(attributes.gid);
                    attributes.accessed = atime.map_or(attributes.accessed, resolve_time);
                    attributes.modified = mtime.map_or(attributes.modified, resolve_time);
                })?;
            }
            stat(volume.tree(), ino.0)
        });

        reply_attributes(reply, result);
    }

    fn readlink(&self, _: &Request, ino: INodeNo, reply: ReplyData) {
        let target = self.with_volume(|volume| match &volume.tree().get(ino.0).ok_or(Errno::ENOENT)?.kind {
            Kind::Symlink(target) => Ok(target.as_os_str().as_encoded_bytes().to_vec()),
            _ => Err(Errno::EINVAL),
        });
        reply_data(reply, target);
    }

    fn mknod(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        kind: FileType,
        mode: Mode,
        _: Mode,
        _: u32,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let kind = match kind {
            FileType::RegularFile => Kind::File(Pages::default()),
            FileType::NamedPipe => Kind::Fifo,
            FileType::Socket => Kind::Socket,
            _ => return reply.error(fuser::Errno::EPERM),
        };
        reply_entry(reply, self.create_entry((parent.0, name), new_attributes(owner, mode), kind));
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let kind = Kind::Directory(Directory::default());
        reply_entry(reply, self.create_entry((parent.0, name), new_attributes(owner, mode), kind));
    }

    fn symlink(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        target: &Path,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let kind = Kind::Symlink(target.to_owned());
        reply_entry(
            reply,
            self.create_entry((parent.0, name), new_attributes(owner, Mode::from_bits_retain(0o777)), kind),
        );
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let entry = (parent.0, name);
        reply_empty(reply, self.change(Operation::Remove, Operand::Entry(entry), |volume| volume.unlink(entry)));
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let entry = (parent.0, name);
        reply_empty(
            reply,
            self.change(Operation::Remove, Operand::Entry(entry), |volume| volume.remove_directory(entry)),
        );
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let mode = match flags.bits() {
            0 => RenameMode::Replace,
            libc::RENAME_NOREPLACE => RenameMode::NoReplace,
            libc::RENAME_EXCHANGE => RenameMode::Exchange,
            _ => return reply.error(fuser::Errno::EINVAL),
        };
        let from = (parent.0, name);
        let to = (new_parent.0, new_name);
        reply_empty(
            reply,
            self.change(Operation::Rename, Operand::Renamed(from, to), |volume| volume.rename(from, to, mode)),
        );
    }

    fn link(&self, _: &Request, ino: INodeNo, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let entry = (parent.0, name);
        reply_entry(reply, self.add_entry(entry, |volume| volume.link(ino.0, entry).map(|()| ino.0)));
    }

    fn open(&self, _: &Request, ino: INodeNo, flags: OpenFlags, _: bool, reply: ReplyOpen) {
        let mut reply_flags = OPEN_FLAGS;
        let is_harness = flags.0 & WRITEBACK_FLAGS == WRITEBACK_FLAGS;
        reply_flags.set(FopenFlags::FOPEN_NOFLUSH, !is_harness);

        let open = || self.with_volume(|volume| Ok(volume.open_with(ino.0, flags.0)));
        let opened = if is_harness { open() } else { self.intercepted(Operation::Open, Operand::Inode(ino.0), open) };
        match opened {
            Ok(handle) => reply.opened(FileHandle(handle), reply_flags),
            Err(errno) => reply.error(fuse_error(errno)),
        }
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        flags: OpenFlags,
        _: bool,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let created = self.create_entry((parent.0, name), new_attributes(owner, mode), Kind::File(Pages::default()));
        self.open_created(created, flags, reply);
    }

    fn tmpfile(
        &self,
        _: &Request,
        parent: INodeNo,
        mode: Mode,
        _: Mode,
        flags: OpenFlags,
        _: bool,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let created = self.add_entry((parent.0, "O_TMPFILE".as_ref()), |volume| {
            volume.create_unlinked(parent.0, new_attributes(owner, mode), Kind::File(Pages::default()))
        });
        self.open_created(created, flags, reply);
    }

    fn release(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        let mut writes = self.synchronous_writes();
        let interrupted = Vec::from_iter(writes.keys().copied().filter(|(of_write, _)| *of_write == handle.0));
        let interrupted = Vec::from_iter(interrupted.iter().filter_map(|key| writes.remove(key)));
        drop(writes);
        for Range { start, end } in interrupted {
            self.complete_write(SyncScope::Write { handle: handle.0, data_only: true, start, end });
        }

        let closed = self.with_volume(|volume| {
            volume.close(handle.0);
            Ok(())
        });
        reply_empty(reply, closed);
    }

    fn read(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let read = |volume: &mut Volume| {
            volume.read(ino.0, offset, size as usize).inspect(|_| volume.note_cached(ino.0, offset, size.into()))
        };
        reply_data(reply, self.with_volume(read));
    }

    fn write(
        &self,
        request: &Request,
        ino: INodeNo,
        handle: FileHandle,
        offset: u64,
        data: &[u8],
        flags: WriteFlags,
        open_flags: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let result = if flags.contains(WriteFlags::FUSE_WRITE_CACHE) {
            // The kernel hands over mapped pages when a killed process exits, even if the power is
            // off. They become dirty pages, which the power cut then loses or tears.
            let written = self.state().and_then(|mut state| state.volume.write_mapped(ino.0, offset, data));
            // The kernel would ignore a short write here.
            written.and_then(|written| if written == data.len() { Ok(written) } else { Err(Errno::ENOSPC) })
        } else {
            let written = self.write_intercepted(ino.0, offset, data, open_flags.0 & libc::O_DIRECT == 0);
            // O_SYNC includes the bit of O_DSYNC. The ID is 0 for a thread outside the sandbox.
            if written.is_ok() && open_flags.0 & libc::O_DSYNC != 0 && request.pid() != 0 {
                let mut writes = self.synchronous_writes();
                let end = offset + data.len() as u64;
                let bytes = writes.entry((handle.0, request.pid())).or_insert(offset..end);
                *bytes = bytes.start.min(offset)..bytes.end.max(end);
            }
            written
        };

        match result {
            Ok(written) => reply.written(written as u32),
            Err(errno) => reply.error(fuse_error(errno)),
        }
    }

    /// `ENOSYS` tells the kernel that it need not send this request on every `close`.
    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        reply.error(fuser::Errno::ENOSYS);
    }

    fn fsync(&self, request: &Request, ino: INodeNo, handle: FileHandle, data_only: bool, reply: ReplyEmpty) {
        let scope = match self.synchronous_writes().remove(&(handle.0, request.pid())) {
            Some(Range { start, end }) => SyncScope::Write { handle: handle.0, data_only, start, end },
            None => SyncScope::File { handle: handle.0, data_only },
        };
        self.sync(ino.0, scope, reply);
    }

    fn fsyncdir(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.sync(ino.0, SyncScope::Directory(ino.0), reply);
    }

    fn opendir(&self, _: &Request, _: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        let mut listings = self.listings();
        listings.next_handle += 1;
        reply.opened(FileHandle(listings.next_handle), FopenFlags::empty());
    }

    fn readdir(&self, _: &Request, ino: INodeNo, handle: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        let mut listings = self.listings();
        // After `rewinddir`, a process must see the current entries.
        if offset == 0 || !listings.by_handle.contains_key(&handle.0) {
            match self.with_volume(|volume| list(volume.tree(), ino.0)) {
                Ok(listing) => drop(listings.by_handle.insert(handle.0, listing)),
                Err(errno) => return reply.error(fuse_error(errno)),
            }
        }
        let skipped = usize::try_from(offset).unwrap_or(usize::MAX);
        for (index, (ino, kind, name)) in listings.by_handle[&handle.0].iter().enumerate().skip(skipped) {
            let is_full = reply.add(INodeNo(*ino), index as u64 + 1, *kind, name);
            if is_full {
                break;
            }
        }
        reply.ok();
    }

    fn releasedir(&self, _: &Request, _: INodeNo, handle: FileHandle, _: OpenFlags, reply: ReplyEmpty) {
        self.listings().by_handle.remove(&handle.0);
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let state = self.shared.lock();
        let space = state.volume.space();
        let inodes = state.volume.inodes();
        reply.statfs(space.total, space.free, space.free, inodes.total, inodes.free, PAGE as u32, 255, PAGE as u32);
    }

    fn setxattr(
        &self,
        _: &Request,
        ino: INodeNo,
        name: &OsStr,
        value: &[u8],
        flags: XattrFlags,
        _: u32,
        _: bool,
        reply: ReplyEmpty,
    ) {
        let must_exist = match flags.bits() {
            0 => None,
            libc::XATTR_CREATE => Some(false),
            libc::XATTR_REPLACE => Some(true),
            _ => return reply.error(fuser::Errno::EINVAL),
        };
        reply_empty(reply, self.with_volume(|volume| volume.set_xattr(ino.0, name, Some(value), must_exist)));
    }

    fn getxattr(&self, _: &Request, ino: INodeNo, name: &OsStr, size: u32, reply: ReplyXattr) {
        reply_xattr(reply, size, self.with_volume(|volume| volume.xattr(ino.0, name).map(<[u8]>::to_vec)));
    }

    fn listxattr(&self, _: &Request, ino: INodeNo, size: u32, reply: ReplyXattr) {
        let names = self.with_volume(|volume| {
            let names = volume.tree().get(ino.0).ok_or(Errno::ENOENT)?.xattrs.keys();
            Ok(names.flat_map(|name| name.as_encoded_bytes().iter().copied().chain([0])).collect())
        });
        reply_xattr(reply, size, names);
    }

    fn removexattr(&self, _: &Request, ino: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        reply_empty(reply, self.with_volume(|volume| volume.set_xattr(ino.0, name, None, Some(true))));
    }

    fn fallocate(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: FallocateFlags,
        reply: ReplyEmpty,
    ) {
        let keep_size = mode.contains(FallocateFlags::FALLOC_FL_KEEP_SIZE);
        let mode = match mode.bits() & !libc::FALLOC_FL_KEEP_SIZE {
            0 => Allocation::Reserve { keep_size },
            libc::FALLOC_FL_ZERO_RANGE => Allocation::ZeroRange { keep_size },
            libc::FALLOC_FL_PUNCH_HOLE => Allocation::PunchHole,
            _ => return reply.error(fuser::Errno::EOPNOTSUPP),
        };
        let allocate = |volume: &mut Volume| volume.allocate(ino.0, offset, length, mode);
        reply_empty(reply, self.change(Operation::Allocate, Operand::Inode(ino.0), allocate));
    }
}
