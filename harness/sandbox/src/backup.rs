//! Copies a node's disk and puts the copy back, for both FUSE disks and plain directories.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::SystemTime;

use tempfile::TempDir;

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
                // A sibling is on the same file system, so that it can be moved back.
                fs::create_dir_all(&directory)?;
                let copy = TempDir::with_prefix_in("backup-", directory.parent().unwrap_or(&directory))?;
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
                // A write through a mapping need not change the modification time.
                let files = match count_differences(copy.path(), &directory, length_and_time)? {
                    0 => count_differences(copy.path(), &directory, hash)?,
                    files => files,
                };

                empty(&DiskPlace::Plain(directory.clone()))?;
                fs::rename(copy.path(), &directory)?;
                Ok(files)
            }
            Backup::Served(disk, snapshot) => {
                let files = disk.roll_back(snapshot);
                disk.check_mounted().map(|()| files)
            }
        }
    }
}

/// Copies a directory with all attributes, links, holes and special files.
fn copy_contents(from: &Path, to: &Path) -> io::Result<()> {
    let output = Command::new("cp").arg("-a").arg("--").arg(from.join(".")).arg(to).stdin(Stdio::null()).output()?;
    let error = || io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned());
    if output.status.success() { Ok(()) } else { Err(error()) }
}

/// Returns the number of regular files that differ between two directories in the property `of`.
fn count_differences<T: PartialEq>(one: &Path, other: &Path, of: fn(&Path) -> io::Result<T>) -> io::Result<u64> {
    let describe = |directory: &Path| -> io::Result<BTreeMap<PathBuf, T>> {
        let mut files = files_below(directory)?;
        files.retain(|(path, _)| path.symlink_metadata().is_ok_and(|metadata| metadata.is_file()));
        let relative = |path: &Path| path.strip_prefix(directory).expect("the file is in the directory").to_owned();
        files.iter().map(|(path, _)| Ok((relative(path), of(path)?))).collect()
    };

    let old = describe(one)?;
    let new = describe(other)?;
    let changed = new.iter().filter(|(path, property)| old.get(*path) != Some(property)).count();
    Ok((changed + old.keys().filter(|path| !new.contains_key(*path)).count()) as u64)
}

fn length_and_time(path: &Path) -> io::Result<(u64, SystemTime)> {
    let metadata = fs::metadata(path)?;
    Ok((metadata.len(), metadata.modified()?))
}

fn hash(path: &Path) -> io::Result<blake3::Hash> {
    let mut file = BufReader::new(File::open(path)?);
    let mut hasher = blake3::Hasher::new();
    while let length @ 1.. = file.fill_buf()?.len() {
        hasher.update(file.buffer());
        file.consume(length);
    }
    Ok(hasher.finalize())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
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
        File::create(data.join("sparse")).unwrap().set_len(8 << 20).unwrap();
        let _socket = UnixListener::bind(data.join("socket")).unwrap();
        for directory in [&data, &data.join("wal")] {
            fs::set_permissions(directory, fs::Permissions::from_mode(0o700)).unwrap();
        }
        let metadata = |name: &str| fs::metadata(data.join(name)).unwrap();
        let modified = metadata("changed").modified().unwrap();

        let backup = || Backup::of(DiskPlace::Plain(data.clone())).unwrap();
        let earlier = backup();
        fs::write(data.join("changed"), "newer").unwrap();
        fs::rename(data.join("wal/removed"), data.join("added")).unwrap();
        assert_eq!(earlier.restore().unwrap(), 3);

        assert_eq!(["changed", "wal/removed"].map(|name| fs::read(data.join(name)).unwrap()), [b"old"; 2]);
        assert!(!data.join("added").exists() && data.join("socket").exists());
        assert!(metadata("sparse").blocks() < 100);
        assert_eq!(fs::read_link(data.join("link")).unwrap(), Path::new("/nowhere"));
        assert_eq!(metadata("same").ino(), metadata("wal/linked").ino());
        assert_eq!([".", "wal"].map(|name| metadata(name).mode() & 0o777), [0o700; 2]);
        assert_eq!(metadata("changed").modified().unwrap(), modified);

        assert_eq!(backup().restore().unwrap(), 0);
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 1, "a backup is left behind");
    }
}
