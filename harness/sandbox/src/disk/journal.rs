//! The metadata changes that are not durable yet, and the order in which they may become durable.
//!
//! Each system call adds one record, which commits atomically. With ext4 semantics, records commit
//! in order. With POSIX semantics, any record can commit together with the earlier records that it
//! depends on.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ffi::OsString;
use std::time::{Duration, SystemTime};

use super::tree::{Change, Ino};

/// The sequence number of a record, starting at 1.
pub(super) type Position = u64;

/// The changes of one system call.
#[derive(Debug)]
pub(super) struct Record {
    pub(super) position: Position,
    /// The age of the disk when the record was added.
    pub(super) added_at: Duration,
    /// The time for the timestamps of the changed inodes.
    pub(super) wall_time: SystemTime,
    pub(super) changes: Vec<(Ino, Change)>,
    /// Whether the record renames a directory. Such records commit in order, because reordering
    /// them could create a cycle.
    pub(super) moves_directory: bool,
    /// The directory that the record removes. The changes that emptied it commit first.
    pub(super) removed_directory: Option<Ino>,
}

impl Record {
    pub(super) fn changes_inode(&self, ino: Ino) -> bool {
        self.changes.iter().any(|(changed, _)| *changed == ino)
    }

    /// Returns whether a process requested this change, as opposed to the kernel's writeback.
    pub(super) fn is_metadata(&self) -> bool {
        !matches!(self.changes[..], [(_, Change::Data { .. })])
    }

    /// Iterates over the inodes that the record links into a directory.
    pub(super) fn link_targets(&self) -> impl Iterator<Item = Ino> {
        self.changes.iter().filter_map(|(_, change)| match change {
            Change::Entry { target, .. } => *target,
            _ => None,
        })
    }

    /// Iterates over the changed objects. An object is a directory entry, or the rest of an inode.
    fn objects(&self) -> impl Iterator<Item = (Ino, Option<&OsString>)> {
        self.changes.iter().map(|(ino, change)| match change {
            Change::Entry { name, .. } => (*ino, Some(name)),
            _ => (*ino, None),
        })
    }
}

#[derive(Debug, Default)]
pub(super) struct Journal {
    records: VecDeque<Record>,
    last: Position,
    /// How often each inode occurs as a link target in the records.
    link_targets: BTreeMap<Ino, usize>,
}

impl Journal {
    /// Returns the position of the latest record, which may be committed already.
    pub(super) fn last(&self) -> Position {
        self.last
    }

    /// Returns the position up to which all records are committed.
    pub(super) fn committed(&self) -> Position {
        self.records.front().map_or(self.last, |record| record.position - 1)
    }

    pub(super) fn records(&self) -> &VecDeque<Record> {
        &self.records
    }

    /// Returns whether an uncommitted record links this inode into a directory.
    pub(super) fn links_to(&self, ino: Ino) -> bool {
        self.link_targets.contains_key(&ino)
    }

    /// Appends a record, whose position must follow [`Journal::last`].
    pub(super) fn push(&mut self, record: Record) {
        self.last = record.position;
        for ino in record.link_targets() {
            *self.link_targets.entry(ino).or_default() += 1;
        }
        self.records.push_back(record);
    }

    /// Removes the longest prefix of records that satisfy `is_due`.
    pub(super) fn take_prefix(&mut self, is_due: impl Fn(&Record) -> bool) -> Vec<Record> {
        let count = self.records.iter().take_while(|record| is_due(record)).count();
        let taken = self.records.drain(..count).collect();
        self.forget_link_targets(taken)
    }

    /// Removes the selected records and all records that they depend on, in their original order.
    /// A record depends on the earlier records that change one of the same objects.
    pub(super) fn take_with_dependencies(&mut self, mut select: impl FnMut(&Record) -> bool) -> Vec<Record> {
        let mut objects = BTreeSet::new();
        let mut removed_directories = BTreeSet::new();
        let mut moves_directory = false;
        let mut positions = BTreeSet::new();
        for record in self.records.iter().rev() {
            let is_needed = select(record)
                || (moves_directory && record.moves_directory)
                || record.objects().any(|object| objects.contains(&object) || removed_directories.contains(&object.0));
            if is_needed {
                objects.extend(record.objects());
                removed_directories.extend(record.removed_directory);
                moves_directory |= record.moves_directory;
                positions.insert(record.position);
            }
        }
        let Some(&first) = positions.first() else { return Vec::new() };
        let tail = self.records.split_off(self.records.partition_point(|record| record.position < first));
        let (taken, remaining): (Vec<_>, Vec<_>) =
            tail.into_iter().partition(|record| positions.contains(&record.position));
        self.records.extend(remaining);
        self.forget_link_targets(taken)
    }

    fn forget_link_targets(&mut self, taken: Vec<Record>) -> Vec<Record> {
        for ino in taken.iter().flat_map(Record::link_targets) {
            let count = self.link_targets.get_mut(&ino).expect("`push` counted every link target");
            *count -= 1;
            if *count == 0 {
                self.link_targets.remove(&ino);
            }
        }
        taken
    }
}
