//! The *watermark*: a small file with the number of commit groups that have become durable.
//!
//! A journal that has lost its end looks like a journal to which less was written, and an older
//! table is a valid table. The watermark reveals both, because recovery then ends below it.
//!
//! The number is written after a group's sync and before its acknowledgment. Every version of the
//! file is therefore a lower bound, and the file needs no sync per group. It is synced at each
//! start and checkpoint.
//!
//! The file holds two copies of the number and its checksum (8 bytes each, little-endian), so a
//! torn write or a flipped bit leaves one copy intact. It gets its name only once it is durable, so
//! a file without a valid copy is damaged.
//!
//! Limitation: a power cut resets the file to the version that the kernel last wrote back. The
//! watermark does not protect the later groups until the next start.

use std::fs::File;
use std::io::{Error, ErrorKind, Result};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::sync::{Mutex, PoisonError};

use crate::storage::directory::{Directory, FILE_MODE};
use crate::storage::table::checksum;

/// The size of the number and its checksum.
const COPY_BYTES: usize = 16;

/// An open watermark file.
#[derive(Debug)]
pub(crate) struct Watermark {
    file: File,
    progress: Mutex<Progress>,
}

#[derive(Debug)]
struct Progress {
    /// The number of the first group that is not durable.
    durable_end: u64,
    /// Whether group `durable_end + 1` is already synced.
    finished_early: bool,
}

impl Watermark {
    /// Returns the stored number, or `None` if the file does not exist.
    pub(crate) fn read(directory: &Directory) -> Result<Option<u64>> {
        let bytes = match std::fs::read(directory.watermark()) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            bytes => bytes?,
        };
        match bytes.chunks(COPY_BYTES).filter_map(decode).max() {
            None => Err(Error::new(ErrorKind::InvalidData, "store.watermark contains no valid number")),
            durable_end => Ok(durable_end),
        }
    }

    /// Opens or creates the file, and records that all groups before `durable_end` are durable.
    pub(crate) fn open(directory: &Directory, durable_end: u64) -> Result<Watermark> {
        let path = directory.watermark();
        let is_new = !path.try_exists()?;
        let written_path = if is_new { path.with_added_extension("new") } else { path.clone() };
        let file = File::options().write(true).create(is_new).truncate(is_new).mode(FILE_MODE).open(&written_path)?;
        write(&file, durable_end)?;
        file.sync_data()?;
        if is_new {
            std::fs::rename(written_path, path)?;
            directory.sync()?;
        }
        Ok(Watermark { file, progress: Mutex::new(Progress { durable_end, finished_early: false }) })
    }

    /// Records that group `number` is synced. The group counts only once its predecessor is synced
    /// too, because recovery discards a group that follows a gap. A repeated call has no effect.
    pub(crate) fn advance(&self, number: u64) -> Result<()> {
        let mut progress = self.progress.lock().unwrap_or_else(PoisonError::into_inner);
        if number != progress.durable_end {
            progress.finished_early |= number == progress.durable_end + 1;
            return Ok(());
        }
        progress.durable_end += 1 + u64::from(std::mem::take(&mut progress.finished_early));
        write(&self.file, progress.durable_end)
    }

    /// Makes the current number durable.
    pub(crate) fn sync(&self) -> Result<()> {
        self.file.sync_data()
    }
}

fn write(file: &File, durable_end: u64) -> Result<()> {
    let number = durable_end.to_le_bytes();
    let checksum = checksum(&number).to_le_bytes();
    file.write_all_at([number, checksum, number, checksum].as_flattened(), 0)
}

fn decode(copy: &[u8]) -> Option<u64> {
    let (number, stored_checksum) = copy.split_first_chunk()?;
    (stored_checksum == checksum(number).to_le_bytes()).then_some(u64::from_le_bytes(*number))
}
