//! A tree of inodes, and the elementary changes that can be applied to it.
//!
//! A volume has two trees: the cached tree that processes see, and the durable tree. Every change
//! is applied to the cached tree at once, and to the durable tree when the journal commits it.
//! The volume validates changes beforehand, so applying one never fails.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::ops::Range;
use std::path::PathBuf;
use std::time::SystemTime;

use super::pages::{Page, Pages};

/// An inode number. Numbers are never reused.
pub(super) type Ino = u64;

/// The inode number of the root directory.
pub(super) const ROOT: Ino = 1;

/// The attributes that `chmod`, `chown` and `utimensat` set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Attributes {
    pub(super) permissions: u16,
    pub(super) uid: u32,
    pub(super) gid: u32,
    pub(super) accessed: SystemTime,
    pub(super) modified: SystemTime,
}

impl Attributes {
    /// Returns the attributes of an inode that is created at the current time.
    pub(super) fn new(permissions: u16, owner: (u32, u32)) -> Attributes {
        let (uid, gid) = owner;
        let now = SystemTime::now();
        Attributes { permissions, uid, gid, accessed: now, modified: now }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Inode {
    pub(super) attributes: Attributes,
    /// The time of the last status change (`ctime`).
    pub(super) changed: SystemTime,
    /// The number of directory entries that refer to this inode, not counting `.` and `..`.
    pub(super) links: u32,
    pub(super) xattrs: BTreeMap<OsString, Vec<u8>>,
    pub(super) kind: Kind,
}

impl Inode {
    /// Returns an inode that no directory entry refers to yet.
    pub(super) fn new(attributes: Attributes, kind: Kind) -> Inode {
        Inode { attributes, changed: attributes.modified, links: 0, xattrs: BTreeMap::new(), kind }
    }

    /// Updates the timestamps after a change of the contents.
    pub(super) fn touch(&mut self, time: SystemTime) {
        self.attributes.modified = time;
        self.changed = time;
    }
}

/// The type of an inode, with its contents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Directory(Directory),
    File(Pages),
    Symlink(PathBuf),
    /// A named pipe. The kernel implements its behavior, so the disk stores only the inode.
    Fifo,
    /// The name of a Unix socket. The kernel implements its behavior.
    Socket,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Directory {
    pub(super) parent: Ino,
    pub(super) entries: BTreeMap<OsString, Ino>,
    pub(super) subdirectories: u32,
}

/// An elementary change of one inode.
#[derive(Clone, Debug)]
pub(super) enum Change {
    /// Adds, replaces or removes an entry of a directory.
    Entry {
        name: OsString,
        target: Option<Ino>,
    },
    Attributes(Attributes),
    /// Sets or removes an extended attribute.
    Xattr {
        name: OsString,
        value: Option<Vec<u8>>,
    },
    SetLength(u64),
    PunchHole(Range<u64>),
    Reserve(Range<u64>),
    /// Stores pages and extends the file. It represents data that a journal commit waits for.
    Data {
        pages: Vec<(u64, Page)>,
        length: u64,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Tree {
    inodes: BTreeMap<Ino, Inode>,
}

impl Tree {
    /// Returns a tree with an empty root directory that belongs to `owner`.
    pub(super) fn new(owner: (u32, u32)) -> Tree {
        let kind = Kind::Directory(Directory { parent: ROOT, ..Directory::default() });
        let root = Inode { links: 1, ..Inode::new(Attributes::new(0o755, owner), kind) };
        Tree { inodes: [(ROOT, root)].into() }
    }

    pub(super) fn get(&self, ino: Ino) -> Option<&Inode> {
        self.inodes.get(&ino)
    }

    pub(super) fn get_mut(&mut self, ino: Ino) -> Option<&mut Inode> {
        self.inodes.get_mut(&ino)
    }

    /// Returns the contents of a regular file, or `None` for any other inode.
    pub(super) fn file(&self, ino: Ino) -> Option<&Pages> {
        if let Kind::File(pages) = &self.get(ino)?.kind { Some(pages) } else { None }
    }

    pub(super) fn file_mut(&mut self, ino: Ino) -> Option<&mut Pages> {
        if let Kind::File(pages) = &mut self.get_mut(ino)?.kind { Some(pages) } else { None }
    }

    /// Returns a directory, or `None` for any other inode.
    pub(super) fn directory(&self, ino: Ino) -> Option<&Directory> {
        if let Kind::Directory(directory) = &self.get(ino)?.kind { Some(directory) } else { None }
    }

    fn directory_mut(&mut self, ino: Ino) -> Option<&mut Directory> {
        if let Kind::Directory(directory) = &mut self.get_mut(ino)?.kind { Some(directory) } else { None }
    }

    /// Returns the number of inodes, including unlinked inodes that are still in use.
    pub(super) fn len(&self) -> usize {
        self.inodes.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Ino, &Inode)> {
        self.inodes.iter().map(|(&ino, inode)| (ino, inode))
    }

    /// Returns the contents of the regular files that have a name.
    pub(super) fn files_by_path(&self) -> BTreeMap<PathBuf, &Pages> {
        let mut files = BTreeMap::new();
        let mut directories = vec![(ROOT, PathBuf::new())];
        while let Some((directory, path)) = directories.pop() {
            for (name, &ino) in self.directory(directory).into_iter().flat_map(|directory| &directory.entries) {
                match self.file(ino) {
                    Some(pages) => drop(files.insert(path.join(name), pages)),
                    None => directories.push((ino, path.join(name))),
                }
            }
        }
        files
    }

    /// Returns the number of pages that an inode occupies.
    pub(super) fn allocated(&self, ino: Ino) -> u64 {
        self.file(ino).map_or(0, |pages| pages.allocated().count())
    }

    pub(super) fn insert(&mut self, ino: Ino, inode: Inode) {
        self.inodes.insert(ino, inode);
    }

    /// Removes an inode if it has no links, and likewise the inodes that only it referred to.
    /// Inodes for which `is_pinned` returns true are retained.
    pub(super) fn collect(&mut self, ino: Ino, is_pinned: impl Fn(Ino) -> bool) {
        let mut candidates = vec![ino];
        while let Some(ino) = candidates.pop() {
            if self.get(ino).is_none_or(|inode| inode.links > 0) || is_pinned(ino) {
                continue;
            }
            if let Some(Inode { kind: Kind::Directory(directory), .. }) = self.inodes.remove(&ino) {
                for child in directory.entries.into_values() {
                    self.get_mut(child).expect("a linked inode exists").links -= 1;
                    candidates.push(child);
                }
            }
        }
    }

    /// Applies a change that was made at `time`, and returns the inode that lost a link through it.
    /// A change of an inode that was already collected is ignored.
    pub(super) fn apply(&mut self, ino: Ino, change: &Change, time: SystemTime) -> Option<Ino> {
        let inode = self.get_mut(ino)?;
        if matches!(change, Change::Entry { .. } | Change::SetLength(_) | Change::PunchHole(_)) {
            inode.touch(time);
        }
        inode.changed = time;
        match change {
            Change::Entry { name, target } => return self.set_entry(ino, name, *target, time),
            Change::Attributes(attributes) => inode.attributes = *attributes,
            Change::Xattr { name, value: Some(value) } => drop(inode.xattrs.insert(name.clone(), value.clone())),
            Change::Xattr { name, value: None } => drop(inode.xattrs.remove(name)),
            Change::SetLength(length) => self.file_mut(ino)?.set_length(*length),
            Change::PunchHole(bytes) => self.file_mut(ino)?.punch_hole(bytes),
            Change::Reserve(bytes) => self.file_mut(ino)?.reserve(bytes),
            Change::Data { pages, length } => {
                let file = self.file_mut(ino)?;
                for (page, content) in pages {
                    file.set_page(*page, content.clone());
                }
                file.extend_to(*length);
            }
        }
        None
    }

    fn set_entry(&mut self, parent: Ino, name: &OsString, target: Option<Ino>, time: SystemTime) -> Option<Ino> {
        let entries = &mut self.directory_mut(parent)?.entries;
        let replaced = match target {
            Some(target) => entries.insert(name.clone(), target),
            None => entries.remove(name),
        };
        for (ino, delta) in [(target, 1), (replaced, -1)] {
            let Some(ino) = ino else { continue };
            let inode = self.get_mut(ino).expect("a linked inode exists");
            inode.links = inode.links.saturating_add_signed(delta);
            inode.changed = time;
            if let Kind::Directory(directory) = &mut inode.kind {
                if delta > 0 {
                    directory.parent = parent;
                }
                let count = &mut self.directory_mut(parent)?.subdirectories;
                *count = count.saturating_add_signed(delta);
            }
        }
        replaced
    }
}
