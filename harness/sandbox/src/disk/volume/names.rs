//! The system calls that create inodes and change directory entries.

use std::ffi::OsStr;

use nix::errno::Errno;

use super::{Result, Volume};
use crate::disk::tree::{Attributes, Change, Ino, Inode, Kind, ROOT};

const NAME_BYTES_MAX: usize = 255;
/// The maximum number of hard links to a file, as on ext4.
const LINKS_MAX: u32 = 65_000;
const SET_GROUP_ID: u16 = 0o2000;

/// A directory and a name in it.
type Location<'a> = (Ino, &'a OsStr);

/// How a rename treats an existing destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::disk) enum RenameMode {
    Replace,
    /// `RENAME_NOREPLACE`.
    NoReplace,
    /// `RENAME_EXCHANGE`.
    Exchange,
}

fn entry(location: Location<'_>, target: Option<Ino>) -> (Ino, Change) {
    let (parent, name) = location;
    (parent, Change::Entry { name: name.to_owned(), target })
}

impl Volume {
    pub(in crate::disk) fn lookup(&self, location: Location<'_>) -> Result<Ino> {
        let (parent, name) = location;
        if name.len() > NAME_BYTES_MAX {
            return Err(Errno::ENAMETOOLONG);
        }
        let Kind::Directory(directory) = &self.inode(parent)?.kind else { return Err(Errno::ENOTDIR) };
        directory.entries.get(name).copied().ok_or(Errno::ENOENT)
    }

    /// Creates an inode with a directory entry.
    pub(in crate::disk) fn create(&mut self, at: Location<'_>, attributes: Attributes, kind: Kind) -> Result<Ino> {
        self.check_vacant(at)?;
        let ino = self.create_unlinked(at.0, attributes, kind)?;
        self.execute(self.record(vec![entry(at, Some(ino))]));
        if self.is_ext4() {
            // The entry and the new inode are in one transaction, so even fdatasync commits both.
            self.state(ino).fdatasync_position = self.journal.last();
        }
        Ok(ino)
    }

    /// Creates an inode without a directory entry, as `O_TMPFILE` does.
    pub(in crate::disk) fn create_unlinked(
        &mut self,
        parent: Ino,
        mut attributes: Attributes,
        kind: Kind,
    ) -> Result<Ino> {
        let inherited = self.inode(parent)?.attributes;
        if self.is_forced_full || self.inodes().free == 0 {
            return Err(self.no_space());
        }
        if inherited.permissions & SET_GROUP_ID != 0 {
            attributes.gid = inherited.gid;
            if matches!(kind, Kind::Directory(_)) {
                attributes.permissions |= SET_GROUP_ID;
            }
        }
        let ino = self.next_ino;
        let inode = Inode::new(attributes, kind);
        self.next_ino += 1;
        self.durable.insert(ino, inode.clone());
        self.cached.insert(ino, inode);
        self.unlinked.insert(ino);
        Ok(ino)
    }

    /// Adds a hard link. The kernel allows this for an unlinked inode only after `O_TMPFILE`.
    pub(in crate::disk) fn link(&mut self, ino: Ino, at: Location<'_>) -> Result<()> {
        if self.is_directory(ino) {
            return Err(Errno::EPERM);
        }
        if self.inode(ino)?.links >= LINKS_MAX {
            return Err(Errno::EMLINK);
        }
        self.check_vacant(at)?;
        self.execute(self.record(vec![entry(at, Some(ino))]));
        Ok(())
    }

    /// Removes the entry of an inode that is not a directory.
    pub(in crate::disk) fn unlink(&mut self, at: Location<'_>) -> Result<()> {
        if self.is_directory(self.lookup(at)?) {
            return Err(Errno::EISDIR);
        }
        self.execute(self.record(vec![entry(at, None)]));
        Ok(())
    }

    pub(in crate::disk) fn remove_directory(&mut self, at: Location<'_>) -> Result<()> {
        let ino = self.lookup(at)?;
        self.check_empty_directory(ino)?;
        let mut record = self.record(vec![entry(at, None)]);
        record.removed_directory = Some(ino);
        self.execute(record);
        Ok(())
    }

    pub(in crate::disk) fn rename(&mut self, from: Location<'_>, to: Location<'_>, mode: RenameMode) -> Result<()> {
        let source = self.lookup(from)?;
        let destination = match self.lookup(to) {
            Err(Errno::ENOENT) if mode != RenameMode::Exchange => self.check_vacant(to).map(|()| None)?,
            found => Some(found?),
        };
        match (destination, mode) {
            (Some(_), RenameMode::NoReplace) => return Err(Errno::EEXIST),
            (Some(destination), _) if destination == source => return Ok(()),
            (Some(destination), RenameMode::Exchange) => self.check_not_ancestor(destination, from.0)?,
            (Some(destination), _) if self.is_directory(source) => self.check_empty_directory(destination)?,
            (Some(destination), _) if self.is_directory(destination) => return Err(Errno::EISDIR),
            _ => {}
        }
        self.check_not_ancestor(source, to.0)?;
        let (swapped, replaced) = if mode == RenameMode::Exchange { (destination, None) } else { (None, destination) };
        if replaced.is_some() {
            self.flush_with_next_commit(source);
        }
        let mut record = self.record(vec![entry(to, Some(source)), entry(from, swapped)]);
        record.moves_directory = self.is_directory(source) || swapped.is_some_and(|ino| self.is_directory(ino));
        record.removed_directory = replaced.filter(|&ino| self.is_directory(ino));
        self.execute(record);
        Ok(())
    }

    pub(super) fn is_directory(&self, ino: Ino) -> bool {
        self.cached.directory(ino).is_some()
    }

    fn check_vacant(&self, at: Location<'_>) -> Result<()> {
        match self.lookup(at) {
            Ok(_) => Err(Errno::EEXIST),
            // A removed directory accepts no entries, even if a process still has it open.
            Err(Errno::ENOENT) if self.inode(at.0)?.links > 0 => Ok(()),
            Err(errno) => Err(errno),
        }
    }

    fn check_empty_directory(&self, ino: Ino) -> Result<()> {
        let directory = self.cached.directory(ino).ok_or(Errno::ENOTDIR)?;
        if directory.entries.is_empty() { Ok(()) } else { Err(Errno::ENOTEMPTY) }
    }

    /// Checks that moving `moved` into `directory` does not create a cycle.
    fn check_not_ancestor(&self, moved: Ino, mut directory: Ino) -> Result<()> {
        while directory != ROOT {
            if directory == moved {
                return Err(Errno::EINVAL);
            }
            directory = self.cached.directory(directory).ok_or(Errno::ENOENT)?.parent;
        }
        Ok(())
    }
}
