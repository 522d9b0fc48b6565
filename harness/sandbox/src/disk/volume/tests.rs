//! Examples of each rule of the crash model, on a volume without a kernel.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::time::Duration;

use hearsay_plan::disk::Semantics;
use nix::errno::Errno;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::crash::SECTOR;
use super::{Allocation, RenameMode, SyncScope, Volume};
use crate::disk::DiskOptions;
use crate::disk::pages::{PAGE, PAGE_BYTES, Pages};
use crate::disk::tree::{Attributes, Directory, Ino, Kind, ROOT};

const RESERVE: Allocation = Allocation::Reserve { keep_size: false };

pub(super) fn volume(semantics: Semantics) -> Volume {
    Volume::new(DiskOptions { semantics, ..DiskOptions::default() }, (0, 0))
}

pub(super) fn attributes() -> Attributes {
    Attributes::new(0o755, (0, 0))
}

fn at(name: &str) -> (Ino, &OsStr) {
    (ROOT, OsStr::new(name))
}

impl Volume {
    fn new_file(&mut self, name: &str, contents: &[u8]) -> Ino {
        let ino = self.create(at(name), attributes(), Kind::File(Pages::default())).unwrap();
        assert_eq!(self.write(ino, 0, contents), Ok(contents.len()));
        ino
    }

    fn durable_file(&mut self, name: &str, contents: &[u8]) -> Ino {
        let ino = self.new_file(name, contents);
        self.sync(SyncScope::Everything, false).unwrap();
        ino
    }

    pub(super) fn fsync(&mut self, ino: Ino, data_only: bool) {
        let handle = self.open(ino);
        self.sync(SyncScope::File { handle, data_only }, false).unwrap();
        self.close(handle);
    }

    fn contents_of(&self, name: &str) -> Option<Vec<u8>> {
        self.read(self.lookup(at(name)).ok()?, 0, usize::MAX).ok()
    }

    fn after_cut(mut self, name: &str) -> Option<Vec<u8>> {
        self.cut(None);
        self.contents_of(name)
    }
}

/// Returns all results of `observe` after many torn power cuts that follow `prepare`.
fn torn_outcomes<T: Ord>(
    semantics: Semantics,
    prepare: impl Fn(&mut Volume),
    observe: impl Fn(&Volume) -> T,
) -> BTreeSet<T> {
    let outcome = |seed| {
        let mut volume = volume(semantics);
        prepare(&mut volume);
        volume.cut(Some(&mut ChaCha8Rng::seed_from_u64(seed)));
        observe(&volume)
    };
    (0..300).map(outcome).collect()
}

#[test]
fn only_existing_bytes_of_a_file_that_is_open_for_reading_are_exposed() {
    let mut volume = volume(Semantics::Ext4);
    let ino = volume.new_file("slots", b"old");
    volume.open_with(ino, nix::libc::O_WRONLY);
    assert!(!volume.is_exposed(ino, 0));

    let reader = volume.open_with(ino, nix::libc::O_RDWR);
    assert!(volume.is_exposed(ino, 2) && !volume.is_exposed(ino, 3));
    volume.close(reader);
    assert!(!volume.is_exposed(ino, 2));
}

#[test]
fn a_rollback_makes_the_files_of_an_earlier_moment_durable() {
    let mut volume = volume(Semantics::Ext4);
    volume.durable_file("same", b"old");
    let changed = volume.new_file("unsynced", b"old");
    let earlier = volume.tree().clone();
    volume.write(changed, 0, b"new").unwrap();
    volume.durable_file("added", b"new");

    assert_eq!(volume.roll_back(earlier.clone()), 2);
    assert_eq!(volume.roll_back(earlier), 0);
    assert_eq!(volume.contents_of("added"), None);
    assert_eq!(volume.after_cut("unsynced"), Some(b"old".to_vec()));
}

#[test]
fn syncing_another_file_commits_a_rename_only_if_ext4_must() {
    type Step = fn(&mut Volume, Ino);
    let overwrite: Step = |volume, ino| assert_eq!(volume.write(ino, 0, b"X"), Ok(1));
    let append: Step = |volume, ino| assert_eq!(volume.write(ino, 5, b"X"), Ok(1));
    let chmod: Step = |volume, ino| volume.set_attributes(ino, |attributes| attributes.permissions = 0).unwrap();
    let nothing: Step = |_, _| {};
    for (index, (before, after, data_only, is_committed)) in [
        (nothing, nothing, false, false),
        (append, nothing, false, false),
        (nothing, overwrite, true, false),
        (nothing, chmod, true, false),
        (nothing, overwrite, false, true),
        (nothing, chmod, false, true),
        (nothing, append, true, true),
    ]
    .into_iter()
    .enumerate()
    {
        let mut volume = volume(Semantics::Ext4);
        let other = volume.durable_file("other", b"other");
        volume.durable_file("old", b"data");
        before(&mut volume, other);
        volume.rename(at("old"), at("new"), RenameMode::Replace).unwrap();
        after(&mut volume, other);
        volume.fsync(other, data_only);
        assert_eq!(volume.after_cut("new").is_some(), is_committed, "case {index}");
    }
}

#[test]
fn syncing_another_directory_commits_a_rename_only_on_ext4() {
    for (semantics, survives) in [(Semantics::Ext4, true), (Semantics::Posix, false)] {
        let mut volume = volume(semantics);
        let other = volume.create(at("other"), attributes(), Kind::Directory(Directory::default())).unwrap();
        let file = volume.durable_file("old", b"data");

        volume.write(file, 0, b"lost").unwrap();
        volume.rename(at("old"), at("new"), RenameMode::Replace).unwrap();
        volume.sync(SyncScope::Directory(other), false).unwrap();
        assert_eq!(volume.after_cut("new"), survives.then(|| b"data".to_vec()));
    }
}

#[test]
fn a_new_file_needs_a_directory_sync_only_with_posix_semantics() {
    for (semantics, syncs_directory, survives) in
        [(Semantics::Ext4, false, true), (Semantics::Posix, false, false), (Semantics::Posix, true, true)]
    {
        let mut volume = volume(semantics);
        let ino = volume.new_file("file", b"data");
        volume.fsync(ino, true);
        if syncs_directory {
            volume.sync(SyncScope::Directory(ROOT), false).unwrap();
        }
        if semantics == Semantics::Posix {
            volume.advance(Duration::from_secs(100), true);
        }
        assert_eq!(volume.after_cut("file"), survives.then(|| b"data".to_vec()));
    }
}

#[test]
fn with_posix_semantics_a_sync_leaves_other_directories_alone() {
    let mut volume = volume(Semantics::Posix);
    let directory = volume.create(at("directory"), attributes(), Kind::Directory(Directory::default())).unwrap();
    volume.create((directory, OsStr::new("fifo")), attributes(), Kind::Fifo).unwrap();
    volume.new_file("file", b"");
    volume.sync(SyncScope::Directory(ROOT), false).unwrap();
    volume.cut(None);
    assert_eq!(volume.contents_of("file"), Some(Vec::new()));
    assert_eq!(volume.lookup((directory, OsStr::new("fifo"))), Err(Errno::ENOENT));
}

#[test]
fn only_ext4_flushes_a_file_that_replaces_another() {
    let replace = |volume: &mut Volume| {
        volume.durable_file("file", b"old");
        volume.new_file("temporary", b"new");
        volume.rename(at("temporary"), at("file"), RenameMode::Replace).unwrap();
    };
    let contents = |volume: &Volume| volume.contents_of("file").unwrap();
    assert_eq!(torn_outcomes(Semantics::Ext4, replace, contents), [b"new".to_vec(), b"old".to_vec()].into());
    assert!(torn_outcomes(Semantics::Posix, replace, contents).contains(&Vec::new()));
}

#[test]
fn a_rename_to_a_new_name_does_not_flush_the_file() {
    let mut volume = volume(Semantics::Ext4);
    volume.new_file("temporary", b"new");
    volume.rename(at("temporary"), at("file"), RenameMode::Replace).unwrap();
    volume.sync(SyncScope::Directory(ROOT), false).unwrap();
    assert_eq!(volume.after_cut("file"), Some(Vec::new()));
}

#[test]
fn a_truncated_file_is_flushed_when_it_is_closed() {
    for (closes, expected) in [(true, &b"new"[..]), (false, b"")] {
        let mut volume = volume(Semantics::Ext4);
        let ino = volume.durable_file("file", b"old");
        let handle = volume.open(ino);
        volume.set_length(ino, 0).unwrap();
        volume.write(ino, 0, b"new").unwrap();
        if closes {
            volume.close(handle);
        }
        volume.advance(Duration::from_secs(5), true);
        assert_eq!(volume.after_cut("file").unwrap(), expected);
    }
}

#[test]
fn metadata_is_committed_after_5_seconds_and_data_after_30() {
    let default = DiskOptions::default().writeback;
    for (writeback, seconds, is_writable, expected) in [
        (default, 4, true, None),
        (default, 5, true, Some(&b""[..])),
        (default, 29, true, Some(b"")),
        (default, 30, true, Some(b"data")),
        (default, 30, false, None),
        (Some(Duration::from_secs(1)), 1, true, Some(b"data")),
        (None, 1_000, true, None),
    ] {
        let mut volume = Volume::new(DiskOptions { writeback, ..DiskOptions::default() }, (0, 0));
        volume.new_file("file", b"data");
        volume.advance(Duration::from_secs(seconds), is_writable);
        assert_eq!(volume.after_cut("file").as_deref(), expected, "{writeback:?} after {seconds} s");
    }
}

#[test]
fn a_failed_sync_drops_its_pages_and_is_reported_once_per_handle() {
    for rewrites in [false, true] {
        let mut volume = volume(Semantics::Ext4);
        let ino = volume.durable_file("file", b"old");
        let scope = |handle| SyncScope::File { handle, data_only: false };
        let first = scope(volume.open(ino));
        let second = scope(volume.open(ino));
        volume.write(ino, 0, b"newer").unwrap();
        assert_eq!(volume.sync(first, true), Err(Errno::EIO));
        assert_eq!(volume.sync(first, true), Ok(()));
        assert_eq!(volume.sync(second, false), Err(Errno::EIO));
        assert_eq!(volume.contents_of("file").unwrap(), b"newer");
        if rewrites {
            volume.write(ino, 0, b"newer").unwrap();
        }
        volume.fsync(ino, false);
        assert_eq!(volume.cut(None).bytes_lost, if rewrites { 0 } else { 5 });
        assert_eq!(volume.contents_of("file").unwrap(), if rewrites { b"newer" } else { b"old\0\0" });
    }
}

#[test]
fn a_torn_cut_reorders_overwrites_and_can_leave_an_earlier_version() {
    let overwrite = |volume: &mut Volume| {
        let ino = volume.durable_file("file", &[0; PAGE]);
        volume.write(ino, 0, &[1; PAGE]).unwrap();
        volume.write(ino, 0, &[2; PAGE]).unwrap();
    };
    let outcomes = torn_outcomes(Semantics::Ext4, overwrite, |volume| {
        let contents = volume.contents_of("file").unwrap();
        assert!(contents.chunks(SECTOR).all(|sector| sector == [sector[0]; SECTOR]));
        (contents[0], contents[SECTOR])
    });
    assert!(outcomes.is_superset(&[(0, 0), (0, 2), (2, 0), (1, 1), (2, 2)].into()), "{outcomes:?}");
}

#[test]
fn a_torn_append_can_have_holes_but_never_overtakes_a_rename_on_ext4() {
    let rename_and_append = |volume: &mut Volume| {
        let log = volume.durable_file("log", b"");
        volume.durable_file("old", b"");
        volume.rename(at("old"), at("new"), RenameMode::Replace).unwrap();
        volume.write(log, 0, &[1; 2 * PAGE]).unwrap();
    };
    let observe = |volume: &Volume| {
        let pages: Vec<u8> = volume.contents_of("log").unwrap().into_iter().step_by(PAGE).collect();
        (volume.contents_of("new").is_some(), pages)
    };
    let renamed = [vec![], vec![1], vec![0, 0], vec![0, 1], vec![1, 0], vec![1, 1]].map(|pages| (true, pages));
    let expected = renamed.into_iter().chain([(false, vec![])]).collect();
    assert_eq!(torn_outcomes(Semantics::Ext4, rename_and_append, observe), expected);
    assert!(torn_outcomes(Semantics::Posix, rename_and_append, observe).contains(&(false, vec![1, 1])));
}

#[test]
fn a_sync_saves_the_length_of_a_file_whose_unsynced_end_was_zeroed() {
    for semantics in [Semantics::Ext4, Semantics::Posix] {
        for mode in [Allocation::PunchHole, Allocation::ZeroRange { keep_size: false }] {
            let mut volume = volume(semantics);
            let ino = volume.durable_file("file", b"");
            volume.write(ino, 0, &[1; PAGE]).unwrap();
            volume.allocate(ino, 0, PAGE_BYTES, mode).unwrap();
            volume.fsync(ino, true);
            assert_eq!(volume.after_cut("file"), Some(vec![0; PAGE]), "{semantics:?}, {mode:?}");
        }
    }
}

#[test]
fn reserved_space_stays_writable_on_a_full_disk() {
    let mut volume = Volume::new(DiskOptions { size: 8 * PAGE_BYTES, ..DiskOptions::default() }, (0, 0));
    let reserved = volume.new_file("reserved", b"");
    let other = volume.new_file("other", b"");
    volume.allocate(reserved, 0, 6 * PAGE_BYTES, RESERVE).unwrap();
    assert_eq!(volume.allocate(other, 0, 3 * PAGE_BYTES, RESERVE), Err(Errno::ENOSPC));
    assert_eq!(volume.write(other, 0, &[1; 3 * PAGE]), Ok(2 * PAGE));
    assert_eq!(volume.write(other, 2 * PAGE_BYTES, b"x"), Err(Errno::ENOSPC));
    assert!(volume.filled_at.is_some());
    assert_eq!(volume.used_percent(), 100);
    assert_eq!(volume.write(reserved, 0, &[1; 6 * PAGE]), Ok(6 * PAGE));
    volume.allocate(reserved, 0, PAGE_BYTES, Allocation::PunchHole).unwrap();
    assert_eq!(volume.space().free, 1);
    volume.unlink(at("reserved")).unwrap();
    assert_eq!(volume.space().free, 6);
}

#[test]
fn a_full_disk_fault_refuses_all_writes_outside_reserved_space() {
    let mut volume = volume(Semantics::Ext4);
    let plain = volume.new_file("plain", b"old");
    let reserved = volume.new_file("reserved", b"");
    volume.allocate(reserved, 0, 10, RESERVE).unwrap();
    volume.force_full(true);
    assert_eq!(volume.write(plain, 0, b"new"), Err(Errno::ENOSPC));
    assert_eq!(volume.write(reserved, 0, b"new"), Ok(3));
    assert_eq!(volume.write_mapped(plain, 0, b"new"), Ok(3));
    assert!(volume.filled_at.is_none());
    assert_eq!(volume.force_full(false), 1);
    assert_eq!(volume.write(plain, 0, b"new"), Ok(3));
}

#[test]
fn a_temporary_file_survives_only_if_it_is_linked() {
    for semantics in [Semantics::Ext4, Semantics::Posix] {
        let mut volume = volume(semantics);
        let [linked, _] = [(); 2].map(|()| {
            let ino = volume.create_unlinked(ROOT, attributes(), Kind::File(Pages::default())).unwrap();
            volume.add_lookup(ino);
            volume.write(ino, 0, b"data").unwrap();
            volume.fsync(ino, false);
            ino
        });
        volume.link(linked, at("file")).unwrap();
        volume.sync(SyncScope::Directory(ROOT), false).unwrap();
        volume.cut(None);
        assert_eq!(volume.contents_of("file").unwrap(), b"data");
        assert_eq!(volume.space().total - volume.space().free, 1);
    }
}

#[test]
fn a_full_disk_refuses_only_the_bytes_that_no_reader_can_see() {
    for is_forced in [true, false] {
        let mut volume = Volume::new(DiskOptions { size: 4 * PAGE_BYTES, ..DiskOptions::default() }, (0, 0));
        let ino = volume.new_file("sparse", b"");
        volume.set_length(ino, 100 * PAGE_BYTES).unwrap();
        volume.new_file("filler", &vec![1; if is_forced { 0 } else { 4 * PAGE }]);
        volume.force_full(is_forced);

        let handle = volume.open_with(ino, nix::libc::O_RDWR);
        assert_eq!(volume.write_buffered(ino, 0, b"data"), Err(Errno::ENOSPC));
        volume.note_cached(ino, 0, PAGE_BYTES);
        assert_eq!(volume.write_buffered(ino, PAGE_BYTES - 2, b"data"), Ok(2));
        assert_eq!(volume.write_buffered(ino, 5 * PAGE_BYTES, &[1; PAGE]), Ok(PAGE));
        assert_eq!(volume.write_buffered(ino, 100 * PAGE_BYTES, &[1; PAGE]), Err(Errno::ENOSPC));
        volume.close(handle);
        assert_eq!(volume.write_buffered(ino, 6 * PAGE_BYTES, &[1; PAGE]), Err(Errno::ENOSPC));
        assert!(volume.exposed_refused_bytes.is_none());

        // The data cannot exceed twice the size of the disk.
        volume.open_with(ino, nix::libc::O_RDWR);
        assert!(volume.write_buffered(ino, 10 * PAGE_BYTES, &[1; 8 * PAGE]).unwrap() < 8 * PAGE);
        assert!(volume.exposed_refused_bytes.is_some());
    }
}
