//! Rewrites the report files of a batch, even after their disk has filled up.
//!
//! Each version of a file replaces the previous one atomically, and reserves disk space beyond its
//! end. If the disk has no space for the next version, that version overwrites the previous one in
//! place and grows into the reserve.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

use hearsay_engine::store::{StoreError, partial_path};
use hearsay_report::BatchTally;

/// The reserve for each campaign. A new kind of finding needs up to 3 KiB.
const RESERVE_BYTES: usize = 16 << 10;
const RESERVE_BYTES_MAX: usize = 4 << 20;

/// Returns the number of bytes that a report of a running batch reserves.
pub(super) fn reserve_for(batch: &BatchTally) -> usize {
    (batch.campaigns.len() * RESERVE_BYTES).min(RESERVE_BYTES_MAX)
}

/// Replaces a file and reserves `reserve` further bytes for it. The format of the file must allow
/// trailing spaces. If the content does not fit, the previous content remains.
pub(super) fn rewrite(path: &Path, content: &[u8], reserve: usize) -> Result<(), StoreError> {
    let written = match replace(path, content, reserve) {
        Err(error) if is_full(&error) => overwrite(path, content),
        written => written,
    };
    written.map_err(|source| StoreError::Io { action: "can't write", path: path.to_owned(), source })
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

fn replace(path: &Path, content: &[u8], reserve: usize) -> io::Result<()> {
    let partial = partial_path(path);
    let written = File::create(&partial).and_then(|mut file| {
        // Not every file system can reserve space.
        allocate(&file, content.len() + reserve).or_else(|error| if is_full(&error) { Err(error) } else { Ok(()) })?;
        file.write_all(content)?;
        file.sync_data()?;
        fs::rename(&partial, path)
    });
    written.inspect_err(|_| drop(fs::remove_file(&partial)))
}

fn overwrite(path: &Path, content: &[u8]) -> io::Result<()> {
    let file = File::options().write(true).create(true).truncate(false).open(path)?;
    let length = file.metadata()?.len() as usize;

    // The file grows first, so that a lack of space leaves the previous content intact.
    file.write_all_at(&b" ".repeat(content.len().saturating_sub(length)), length as u64)?;

    // Truncating the file would release its reserve.
    let mut padded = content.to_vec();
    padded.resize(content.len().max(length), b' ');
    file.write_all_at(&padded, 0)
}

#[cfg(target_os = "linux")]
fn allocate(file: &File, bytes: usize) -> io::Result<()> {
    use nix::fcntl::{FallocateFlags, fallocate};

    Ok(fallocate(file, FallocateFlags::FALLOC_FL_KEEP_SIZE, 0, bytes.try_into().map_err(io::Error::other)?)?)
}

#[cfg(not(target_os = "linux"))]
fn allocate(_file: &File, _bytes: usize) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}
