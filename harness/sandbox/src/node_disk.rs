//! Inspects, empties, corrupts and power-cycles the disks of nodes, both FUSE disks and plain
//! directories.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;
use hearsay_core::NodeId;
use hearsay_engine::store::RunDirectory;

use super::disk::Disk;
use super::disk::damage::{Damage, DamageKind};
use super::process::{DiskPlace, Nodes};

impl Nodes {
    /// Returns whether the nodes' disks are plain directories.
    pub fn has_plain_disks(&self) -> bool {
        self.served_disks().next().is_none()
    }

    /// Returns the nodes that ran out of disk space at some point.
    pub fn full_disks(&self) -> Vec<NodeId> {
        self.served_disks().filter(|(_, disk)| disk.was_full()).map(|(node, _)| node).collect()
    }

    /// Copies the contents of all FUSE disks into the run's data directory for inspection.
    ///
    /// # Errors
    /// Returns an error if a copy cannot be written.
    pub fn export_disks(&self, directory: &RunDirectory) -> anyhow::Result<()> {
        for (node, disk) in self.served_disks() {
            let to = directory.data().join(node.to_string());
            let copied = fs::create_dir_all(&to).and_then(|()| disk.export(&to));
            copied.with_context(|| format!("cannot copy the disk of {node} to {}", to.display()))?;
        }
        Ok(())
    }

    fn served_disks(&self) -> impl Iterator<Item = (NodeId, Arc<Disk>)> {
        self.all().into_iter().filter_map(|node| match self.places(node)?.disk {
            DiskPlace::Served(disk) => Some((node, disk)),
            DiskPlace::Plain(_) => None,
        })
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
fn files_below(directory: &Path) -> io::Result<Vec<(PathBuf, u64)>> {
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
