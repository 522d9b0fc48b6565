//! Copies a node's disk and puts the copy back, for both FUSE disks and plain directories.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::{self, File, FileTimes, Metadata};
use std::io::{self, BufRead, BufReader};
use std::os::unix::fs::{MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tempfile::TempDir;
use walkdir::WalkDir;

use crate::disk::{Disk, Snapshot};
use crate::node_disk::{DiskPlace, empty, files_below};

/// A copy of a disk, with the disk to which it belongs.
#[derive(Debug)]
pub(crate) enum Backup {
    Plain(PathBuf, TempDir),
    Served(Arc<Disk>, Snapshot),
}

impl Backup {
    /// Copies a disk. Its node must be paused or down, so that the copy shows one moment.
    pub(crate) fn of(disk: DiskPlace) -> io::Result<Backup> {
        match disk {
            DiskPlace::Plain(directory) => {
                // A sibling is on the same file system, so that its files can be moved back.
                fs::create_dir_all(&directory)?;
                let copy = TempDir::with_prefix_in(".backup-", directory.parent().unwrap_or(&directory))?;
                copy_contents(&directory, copy.path())?;
                Ok(Backup::Plain(directory, copy))
            }
            DiskPlace::Served(disk) => {
                // A crash keeps the dirty mapped pages. A write of them fails only under another disk fault.
                let _ = disk.write_back_mapped_pages()?;
                let snapshot = disk.snapshot();
                Ok(Backup::Served(disk, snapshot))
            }
        }
    }

    /// Replaces the contents of the disk, and returns the number of files that differed. Its node must
    /// be down.
    pub(crate) fn restore(self) -> io::Result<u64> {
        match self {
            Backup::Plain(directory, copy) => {
                let (old, new) = (hashes(copy.path())?, hashes(&directory)?);
                let changed = new.iter().filter(|(path, hash)| old.get(*path) != Some(hash)).count();
                let removed = old.keys().filter(|path| !new.contains_key(*path)).count();

                let permissions = fs::metadata(&directory)?.permissions();
                empty(&DiskPlace::Plain(directory.clone()))?;
                for entry in fs::read_dir(copy.path())? {
                    let entry = entry?;
                    fs::rename(entry.path(), directory.join(entry.file_name()))?;
                }
                fs::set_permissions(&directory, permissions)?;
                Ok((changed + removed) as u64)
            }
            Backup::Served(disk, snapshot) => {
                let files = disk.roll_back(snapshot);
                disk.check_mounted().map(|()| files)
            }
        }
    }
}

/// Copies directories, regular files and links with their owners, permissions and modification times.
/// Sockets and named pipes have no contents, and their programs create them again.
fn copy_contents(from: &Path, to: &Path) -> io::Result<()> {
    let (mut first_names, mut directories) = (BTreeMap::new(), Vec::new());
    for entry in WalkDir::new(from).min_depth(1) {
        let entry = entry?;
        let (source, metadata) = (entry.path(), entry.metadata()?);
        let target = to.join(source.strip_prefix(from).expect("the walk stays below its root"));
        if metadata.is_dir() {
            fs::create_dir(&target)?;
            directories.push((target, metadata));
        } else if metadata.is_symlink() {
            symlink(fs::read_link(source)?, &target)?;
        } else if metadata.is_file() {
            match first_names.entry(metadata.ino()) {
                Entry::Occupied(first) => fs::hard_link(first.get(), &target)?,
                Entry::Vacant(slot) => {
                    fs::copy(source, &target)?;
                    copy_attributes(&metadata, slot.insert(target))?;
                }
            }
        }
    }

    // A directory may be read-only, and each new entry changes its time.
    directories.iter().rev().try_for_each(|(target, metadata)| copy_attributes(metadata, target))
}

fn copy_attributes(metadata: &Metadata, target: &Path) -> io::Result<()> {
    File::open(target)?.set_times(FileTimes::new().set_modified(metadata.modified()?))?;
    lchown(target, Some(metadata.uid()), Some(metadata.gid()))?;
    fs::set_permissions(target, metadata.permissions())
}

/// Hashes the regular files under a directory, by their relative paths.
fn hashes(directory: &Path) -> io::Result<BTreeMap<PathBuf, blake3::Hash>> {
    let mut hashes = BTreeMap::new();
    for (path, _) in files_below(directory)? {
        if path.symlink_metadata()?.is_file() {
            let (mut file, mut hasher) = (BufReader::new(File::open(&path)?), blake3::Hasher::new());
            while let length @ 1.. = file.fill_buf()?.len() {
                hasher.update(file.buffer());
                file.consume(length);
            }
            let hash = hasher.finalize();
            hashes.insert(path.strip_prefix(directory).expect("the file is below the directory").to_owned(), hash);
        }
    }
    Ok(hashes)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn a_plain_directory_returns_to_its_earlier_state() {
        let parent = tempfile::tempdir().unwrap();
        let data = parent.path().join("n1");
        fs::create_dir_all(data.join("wal")).unwrap();
        for name in ["same", "changed", "wal/removed"] {
            fs::write(data.join(name), "old").unwrap();
        }
        fs::hard_link(data.join("same"), data.join("wal/linked")).unwrap();
        symlink("/nowhere", data.join("link")).unwrap();
        let _socket = UnixListener::bind(data.join("socket")).unwrap();
        for directory in [&data, &data.join("wal")] {
            fs::set_permissions(directory, fs::Permissions::from_mode(0o700)).unwrap();
        }
        let metadata = |name: &str| fs::metadata(data.join(name)).unwrap();
        let modified = metadata("changed").modified().unwrap();

        let backup = || Backup::of(DiskPlace::Plain(data.clone())).unwrap();
        let earlier = backup();
        fs::write(data.join("changed"), "new").unwrap();
        fs::rename(data.join("wal/removed"), data.join("added")).unwrap();
        assert_eq!(earlier.restore().unwrap(), 3);

        assert_eq!(["changed", "wal/removed"].map(|name| fs::read(data.join(name)).unwrap()), [b"old"; 2]);
        assert!(!data.join("added").exists());
        assert_eq!(fs::read_link(data.join("link")).unwrap(), Path::new("/nowhere"));
        assert_eq!(metadata("same").ino(), metadata("wal/linked").ino());
        assert_eq!([".", "wal"].map(|name| metadata(name).mode() & 0o777), [0o700; 2]);
        assert_eq!(metadata("changed").modified().unwrap(), modified);

        assert_eq!(backup().restore().unwrap(), 0);
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 1, "a backup is left behind");
    }
}
