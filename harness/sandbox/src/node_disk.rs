//! Inspects, empties, corrupts and power-cycles the disks of nodes, both FUSE disks and plain
//! directories.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::disk::Disk;
use super::disk::damage::{Damage, DamageKind};

/// A node's disk.
#[derive(Clone, Debug)]
pub enum DiskPlace {
    /// A plain directory, which never loses data.
    Plain(PathBuf),
    /// A FUSE disk, which loses unsynced data in a power cut.
    Served(Arc<Disk>),
}

impl DiskPlace {
    /// Returns the directory in which the node sees the disk.
    pub fn path(&self) -> &Path {
        match self {
            DiskPlace::Plain(path) => path,
            DiskPlace::Served(disk) => disk.path(),
        }
    }

    /// Returns true if the disk contains no files.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be read.
    pub fn is_empty(&self) -> io::Result<bool> {
        Ok(contents(self)?.files == 0)
    }
}

/// The number of files on a disk and their total length.
pub(super) struct Contents {
    pub(super) files: u64,
    pub(super) bytes: u64,
}

pub(super) fn contents(disk: &DiskPlace) -> io::Result<Contents> {
    match disk {
        DiskPlace::Plain(directory) => {
            let files = files_below(directory)?;
            Ok(Contents { files: files.len() as u64, bytes: files.iter().map(|(_, length)| length).sum() })
        }
        DiskPlace::Served(disk) => {
            let (files, bytes) = disk.contents();
            Ok(Contents { files, bytes })
        }
    }
}

/// Lists the files under a directory with their lengths, sorted by path. A missing directory is empty.
pub(super) fn files_below(directory: &Path) -> io::Result<Vec<(PathBuf, u64)>> {
    let entries = match fs::read_dir(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let mut found = Vec::new();
    for entry in entries {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.is_dir() {
            found.extend(files_below(&entry.path())?);
        } else {
            found.push((entry.path(), metadata.len()));
        }
    }
    found.sort();
    Ok(found)
}

/// Removes everything on a disk.
pub(super) fn empty(disk: &DiskPlace) -> io::Result<()> {
    let directory = match disk {
        DiskPlace::Plain(directory) => directory,
        DiskPlace::Served(disk) => {
            disk.wipe();
            return disk.check_mounted();
        }
    };
    match fs::remove_dir_all(directory) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    fs::create_dir_all(directory)
}

/// Corrupts files as determined by `seed`, and returns the number of corrupted locations.
pub(super) fn damage(disk: &DiskPlace, seed: u64) -> io::Result<u64> {
    let directory = match disk {
        DiskPlace::Plain(directory) => directory,
        DiskPlace::Served(disk) => {
            let locations = disk.damage(seed);
            return disk.check_mounted().map(|()| locations);
        }
    };
    let files = files_below(directory)?;
    let lengths: Vec<u64> = files.iter().map(|(_, length)| *length).collect();
    let damages = Damage::generate(&lengths, seed);
    for damage in &damages {
        let file = File::options().read(true).write(true).open(&files[damage.file].0)?;
        match damage.kind {
            DamageKind::FlipBit { offset, bit } => {
                let mut byte = [0];
                file.read_exact_at(&mut byte, offset)?;
                file.write_all_at(&[byte[0] ^ 1 << bit], offset)?;
            }
            DamageKind::Truncate { length } => file.set_len(length)?,
        }
    }
    Ok(damages.len() as u64)
}
