//! A FUSE file that replaces the pipe of a log, so that a process can be held at one of its lines.
//!
//! A write to a pipe returns before anybody has read it, and the process may send a request before a
//! trigger sees the line. A write to this file returns only after the log has processed it.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::sync::Weak;
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, io};

use fuser::{
    FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, InitFlags, KernelConfig, LockOwner,
    OpenFlags, ReplyAttr, ReplyEntry, ReplyOpen, ReplyWrite, Request, SetAttr, WriteFlags,
};

use super::Log;
use crate::disk::connection::{TRANSFER_MAX, mount, unmount};

const FILE: INodeNo = INodeNo(2);
/// The attributes never change.
const CACHED_FOR: Duration = Duration::from_secs(3_600);

/// A mounted file system with one file. Dropping it unmounts it.
pub(super) struct Gate(PathBuf);

impl Gate {
    pub(super) fn mount(directory: &Path, log: Weak<Log>) -> io::Result<Gate> {
        fs::create_dir_all(directory)?;
        mount(directory, GateFilesystem(log)).map_err(io::Error::other)?;
        Ok(Gate(directory.to_owned()))
    }

    pub(super) fn file(&self) -> PathBuf {
        self.0.join("log")
    }
}

impl Drop for Gate {
    fn drop(&mut self) {
        // The mount ends with the sandbox at the latest.
        let _ = unmount(&self.0);
    }
}

/// A write whose output is in the log. Its process continues when this value is dropped.
pub(crate) struct PendingWrite(Option<ReplyWrite>, u32);

impl Drop for PendingWrite {
    fn drop(&mut self) {
        if let Some(reply) = self.0.take() {
            reply.written(self.1);
        }
    }
}

struct GateFilesystem(Weak<Log>);

impl Filesystem for GateFilesystem {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        let _ = config.set_max_write(TRANSFER_MAX);
        // With this capability, the parts of a large direct write can be reordered.
        config.remove_capabilities(InitFlags::FUSE_ASYNC_DIO);
        Ok(())
    }

    fn lookup(&self, _: &Request, _: INodeNo, _: &OsStr, reply: ReplyEntry) {
        reply.entry(&CACHED_FOR, &attributes(FILE), Generation(0));
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        reply.attr(&CACHED_FOR, &attributes(ino));
    }

    // `> /dev/stderr` in a shell truncates the file, and some entry points change its owner.
    fn setattr(&self, _: &Request, ino: INodeNo, _: SetAttr, _: Option<FileHandle>, _: bool, reply: ReplyAttr) {
        reply.attr(&CACHED_FOR, &attributes(ino));
    }

    fn open(&self, _: &Request, _: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        reply.opened(FileHandle(0), FopenFlags::FOPEN_DIRECT_IO | FopenFlags::FOPEN_NOFLUSH);
    }

    fn write(
        &self,
        _: &Request,
        _: INodeNo,
        _: FileHandle,
        _: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let write = PendingWrite(Some(reply), data.len() as u32);
        if let Some(log) = self.0.upgrade() {
            log.write_through(data, write);
        }
    }
}

fn attributes(ino: INodeNo) -> FileAttr {
    let (kind, perm) = if ino == FILE { (FileType::RegularFile, 0o666) } else { (FileType::Directory, 0o755) };
    FileAttr {
        ino,
        size: 0,
        blocks: 0,
        atime: UNIX_EPOCH,
        mtime: UNIX_EPOCH,
        ctime: UNIX_EPOCH,
        crtime: UNIX_EPOCH,
        kind,
        perm,
        nlink: 1,
        uid: nix::unistd::getuid().as_raw(),
        gid: nix::unistd::getgid().as_raw(),
        rdev: 0,
        blksize: 4_096,
        flags: 0,
    }
}
