//! Converts inode attributes and directory entries to and from their FUSE representation.

use std::ffi::OsString;
use std::time::{SystemTime, UNIX_EPOCH};

use fuser::{FileAttr, FileType, INodeNo, Mode, Owner, TimeOrNow};
use nix::errno::Errno;

use super::pages::{PAGE, PAGE_BYTES};
use super::tree::{Attributes, Ino, Kind, Tree};
use super::volume::Result;

/// The unit of `st_blocks`, in bytes.
const STAT_BLOCK: u64 = 512;

/// The entries of a directory at the time when a process started to read it.
pub(super) type Listing = Vec<(Ino, FileType, OsString)>;

fn file_type(kind: &Kind) -> FileType {
    match kind {
        Kind::Directory(_) => FileType::Directory,
        Kind::File(_) => FileType::RegularFile,
        Kind::Symlink(_) => FileType::Symlink,
        Kind::Fifo => FileType::NamedPipe,
        Kind::Socket => FileType::Socket,
    }
}

pub(super) fn stat(tree: &Tree, ino: Ino) -> Result<FileAttr> {
    let inode = tree.get(ino).ok_or(Errno::ENOENT)?;
    let (size, nlink) = match &inode.kind {
        Kind::Directory(_) if inode.links == 0 => (0, 0),
        Kind::Directory(directory) => (PAGE_BYTES, 2 + directory.subdirectories),
        Kind::File(pages) => (pages.length(), inode.links),
        Kind::Symlink(target) => (target.as_os_str().len() as u64, inode.links),
        Kind::Fifo | Kind::Socket => (0, inode.links),
    };
    Ok(FileAttr {
        ino: INodeNo(ino),
        size,
        blocks: tree.allocated(ino) * (PAGE_BYTES / STAT_BLOCK),
        atime: inode.attributes.accessed,
        mtime: inode.attributes.modified,
        ctime: inode.changed,
        crtime: UNIX_EPOCH,
        kind: file_type(&inode.kind),
        perm: inode.attributes.permissions,
        nlink,
        uid: inode.attributes.uid,
        gid: inode.attributes.gid,
        rdev: 0,
        blksize: PAGE as u32,
        flags: 0,
    })
}

pub(super) fn list(tree: &Tree, ino: Ino) -> Result<Listing> {
    let directory = tree.directory(ino).ok_or(Errno::ENOTDIR)?;
    let dots = [(ino, FileType::Directory, ".".into()), (directory.parent, FileType::Directory, "..".into())];
    let entries = directory.entries.iter();
    let entries = entries.filter_map(|(name, &entry)| Some((entry, file_type(&tree.get(entry)?.kind), name.clone())));
    Ok(dots.into_iter().chain(entries).collect())
}

/// Returns the attributes of a new inode. The kernel has already applied the umask to `mode`.
pub(super) fn new_attributes(owner: Owner, mode: Mode) -> Attributes {
    Attributes::new(mode.bits(), (owner.uid, owner.gid))
}

pub(super) fn resolve_time(time: TimeOrNow) -> SystemTime {
    match time {
        TimeOrNow::SpecificTime(time) => time,
        TimeOrNow::Now => SystemTime::now(),
    }
}
