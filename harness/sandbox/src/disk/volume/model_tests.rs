//! Runs random operations with power cuts, and checks the guarantees of the crash model.
//!
//! The test does not predict what a power cut leaves. It records what the syncs have promised, and
//! checks that every promise is kept and that the resulting file system is consistent.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::time::Duration;

use hearsay_plan::disk::Semantics;
use rand::seq::IteratorRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::tests::{attributes, volume};
use super::{Allocation, RenameMode, SyncScope, Volume};
use crate::disk::pages::Pages;
use crate::disk::tree::{Directory, Ino, Kind, ROOT, Tree};

type Entries = BTreeMap<OsString, Ino>;
/// The entries of all directories that are reachable from the root.
type Namespace = BTreeMap<Ino, Entries>;

fn namespace(tree: &Tree) -> Namespace {
    let mut namespace = Namespace::new();
    let mut unvisited = vec![ROOT];
    while let Some(ino) = unvisited.pop() {
        if let Some(directory) = tree.directory(ino) {
            assert!(namespace.insert(ino, directory.entries.clone()).is_none(), "a directory has two links");
            unvisited.extend(directory.entries.values());
        }
    }
    namespace
}

fn contents(tree: &Tree, ino: Ino) -> Option<Vec<u8>> {
    tree.file(ino).map(|pages| pages.read(0, usize::MAX))
}

struct Test {
    volume: Volume,
    random: ChaCha8Rng,
    /// The namespaces since the last sync of everything. On ext4, a power cut leaves one of them.
    namespaces: Vec<Namespace>,
    /// The files and directories that were synced and have not changed since.
    synced: BTreeSet<Ino>,
}

impl Test {
    fn pick(&mut self, is_wanted: impl Fn(&Kind) -> bool) -> Option<Ino> {
        let candidates = self.volume.cached.iter().filter(|(_, inode)| inode.links > 0 && is_wanted(&inode.kind));
        candidates.map(|(ino, _)| ino).choose(&mut self.random)
    }

    fn location(&mut self) -> (Ino, &'static OsStr) {
        let directory = self.pick(|kind| matches!(kind, Kind::Directory(_))).expect("the root exists");
        (directory, OsStr::new(["a", "b", "c"][self.random.random_range(0..3)]))
    }

    /// Performs one random operation. Many of them fail, which is part of the test.
    fn step(&mut self) {
        let from = self.location();
        let to = self.location();
        let file = self.pick(|kind| matches!(kind, Kind::File(_)));
        let offset = self.random.random_range(0..12_000);
        let length = self.random.random_range(1..6_000);
        let operation = self.random.random_range(0..24);

        let volume = &mut self.volume;
        let _ = match (operation, file) {
            (0..=1, _) => volume.create(from, attributes(), Kind::File(Pages::default())).map(drop),
            (2, _) => volume.create(from, attributes(), Kind::Directory(Directory::default())).map(drop),
            (3, _) => volume.unlink(from),
            (4, _) => volume.remove_directory(from),
            (5..=7, _) => volume.rename(from, to, RenameMode::Replace),
            (8, _) => volume.rename(from, to, RenameMode::Exchange),
            (9, Some(file)) => volume.link(file, to),
            (10..=13, Some(file)) => volume.write(file, offset, &vec![offset as u8; length]).map(drop),
            (14, Some(file)) => volume.set_length(file, if length % 2 == 0 { 0 } else { offset }),
            (15, Some(file)) => volume.allocate(file, offset, length as u64, Allocation::PunchHole),
            (16, Some(file)) => {
                volume.allocate(file, offset, length as u64, Allocation::ZeroRange { keep_size: false })
            }
            (17, Some(file)) => {
                let handle = volume.open(file);
                volume.close(handle);
                Ok(())
            }
            (18..=19, Some(file)) => {
                volume.fsync(file, operation == 18);
                self.synced.insert(file);
                Ok(())
            }
            (20..=21, _) => volume.sync(SyncScope::Directory(from.0), false).map(|()| self.synced.extend([from.0])),
            (22, _) => {
                volume.advance(volume.age + Duration::from_millis(offset), true);
                Ok(())
            }
            _ => Ok(()),
        };

        match (operation, file) {
            (0..=9, _) => self.synced.retain(|&ino| ino != from.0 && ino != to.0),
            (10..=16, Some(file)) => drop(self.synced.remove(&file)),
            _ => {}
        }
        self.namespaces.push(namespace(&self.volume.cached));
    }

    fn cut(&mut self) {
        if self.random.random_range(0..5) == 0 {
            self.volume.sync(SyncScope::Everything, false).unwrap();
            assert!(!self.volume.has_unsynced());
            assert_eq!(self.volume.durable.len(), self.volume.cached.len(), "the durable tree leaks inodes");
            self.synced = self.volume.cached.iter().map(|(ino, _)| ino).collect();
            self.namespaces = vec![namespace(&self.volume.cached)];
        }
        let before = self.volume.cached.clone();
        let allocated: u64 = before.iter().map(|(ino, _)| before.allocated(ino)).sum();
        assert_eq!(self.volume.allocated_pages, allocated);
        let is_torn: bool = self.random.random();
        self.volume.cut(is_torn.then_some(&mut self.random));

        let after = &self.volume.cached;
        let is_ext4 = self.volume.is_ext4();
        let namespace = namespace(after);
        assert!(!is_ext4 || self.namespaces.contains(&namespace), "the names are not those of an earlier moment");
        for &ino in self.synced.iter().filter(|&&ino| before.get(ino).is_some()) {
            assert!(after.get(ino).is_some() || !is_ext4, "a synced inode disappeared");
            if after.get(ino).is_some() {
                assert!(contents(after, ino) == contents(&before, ino), "synced data changed");
                let entries = |tree: &Tree| tree.directory(ino).map(|directory| directory.entries.clone());
                assert_eq!(entries(after), entries(&before), "synced entries changed");
            }
        }
        for (ino, inode) in after.iter().filter(|(ino, _)| *ino != ROOT) {
            let links = namespace.values().flat_map(Entries::values).filter(|&&target| target == ino).count();
            assert!(links > 0 && inode.links as usize == links, "inode {ino} has a wrong link count");
            assert!(after.file(ino).is_none_or(|file| file.iter().all(|(page, _)| file.bytes_in(page) > 0)));
        }
        self.synced = after.iter().map(|(ino, _)| ino).collect();
        self.namespaces = vec![namespace];
    }
}

#[test]
fn power_cuts_keep_the_promises_of_all_syncs() {
    for semantics in [Semantics::Ext4, Semantics::Posix] {
        for seed in 0..300 {
            println!("{semantics:?}, seed {seed}");
            let volume = volume(semantics);
            let namespaces = vec![namespace(&volume.cached)];
            let mut test =
                Test { volume, random: ChaCha8Rng::seed_from_u64(seed), namespaces, synced: BTreeSet::new() };
            for _ in 0..5 {
                for _ in 0..40 {
                    test.step();
                }
                test.cut();
            }
        }
    }
}
