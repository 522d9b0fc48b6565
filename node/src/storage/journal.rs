//! A write-ahead journal of commit groups. A *group* is a set of write batches that become durable
//! together, and each group is durable before the next is appended. The *table* is the main
//! database file (redb), to which a *checkpoint* moves the groups.
//!
//! The file is a header followed by a `wal-db` log with a checksum on every record. A record
//! contains the group's number, the number of the first group that was not durable when it was
//! written (8 bytes each, little-endian), and the [encoded group](crate::storage::group). A group
//! costs one write and one sync, whereas a redb commit writes and frees at least seven pages.
//!
//! The file is never truncated. Once its groups are in the table, the journal starts a new
//! *segment* that overwrites the previous one. Overwriting changes no file system metadata, and the
//! sync was measured to be 33% faster than after an append.
//!
//! Every byte of the log is XORed with a mask derived from the segment number, so records left by
//! earlier segments fail their checksums. Nothing needs to be erased, so nothing can be partly
//! erased. The segment number is stored in the table and changes in the commit that adds the
//! groups.
//!
//! An invalid record followed by a valid one is corruption, and the journal is rejected. An invalid
//! record with no valid record after it ends the log. The journal cannot tell whether a power cut
//! interrupted that record or synced groups were lost. The [watermark](crate::storage::watermark)
//! decides that.

use std::fs::File;
use std::io::{Error, ErrorKind, Result};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use wal_db::{OpenPolicy, Wal, WalConfig, WalError, WalStore};

/// The file header. It is synced before any group is written.
const HEADER: &[u8; 32] = b"hearsay journal 2: groups behind";
/// The file offset at which the log starts.
pub(crate) const LOG_OFFSET: usize = HEADER.len();
/// The size of the two numbers that precede a group.
const NUMBERS_BYTES: usize = 16;
/// The size of the checksum and length that the log adds to each record.
const RECORD_HEAD_BYTES: usize = 8;

/// An open journal file.
#[derive(Debug)]
pub(crate) struct Journal {
    file: Arc<File>,
    has_header: bool,
    config: WalConfig,
    wal: Wal<Segment>,
}

impl Journal {
    /// Opens the file, without changing it, and skips a partly written last group.
    /// `record_bytes_max` is the limit on [`record_bytes`] for any group.
    ///
    /// # Errors
    /// Returns an error if I/O fails or the file is corrupted.
    pub(crate) fn open(path: &Path, segment: u64, record_bytes_max: usize) -> Result<Journal> {
        let record_bytes_max = u32::try_from(record_bytes_max).expect("the length is far below 4 GiB");
        let config = WalConfig::new().with_max_record_size(record_bytes_max).with_open_policy(OpenPolicy::Strict);
        let file = Arc::new(File::options().read(true).write(true).open(path)?);
        let mut header = [0; LOG_OFFSET];
        let bytes = file.metadata()?.len();
        let has_header = bytes >= LOG_OFFSET as u64 && {
            file.read_exact_at(&mut header, 0)?;
            header == *HEADER
        };
        let log_bytes = if has_header { bytes - LOG_OFFSET as u64 } else { 0 };
        let wal = Wal::with_store_and_config(Segment::new(&file, segment, log_bytes), config).map_err(io_error)?;
        Ok(Journal { file, has_header, config, wal })
    }

    /// Returns whether the file has a valid header.
    pub(crate) fn has_header(&self) -> bool {
        self.has_header
    }

    /// Writes and syncs the header if it is missing.
    ///
    /// # Errors
    /// Returns an error if I/O fails.
    pub(crate) fn begin(&mut self) -> Result<()> {
        if !self.has_header {
            self.file.write_all_at(HEADER, 0)?;
            self.file.sync_data()?;
            self.has_header = true;
        }
        Ok(())
    }

    /// Appends and syncs a group. All groups before `durable_end` are already durable.
    ///
    /// # Errors
    /// Returns an error if I/O fails. The group may or may not have been stored.
    pub(crate) fn append(&mut self, number: u64, durable_end: u64, group: &[u8]) -> Result<()> {
        assert!(self.has_header, "the header goes before any group");
        let mut record = Vec::with_capacity(NUMBERS_BYTES + group.len());
        record.extend_from_slice(&number.to_le_bytes());
        record.extend_from_slice(&durable_end.to_le_bytes());
        record.extend_from_slice(group);
        self.wal.append_and_sync(&record).map(|_at| ()).map_err(io_error)
    }

    /// Calls `visit` with the number, `durable_end` and bytes of each group, in order.
    ///
    /// # Errors
    /// Returns an error if I/O fails, a record is corrupted or `visit` fails.
    pub(crate) fn read<E: From<Error>>(
        &self,
        mut visit: impl FnMut(u64, u64, &[u8]) -> std::result::Result<(), E>,
    ) -> std::result::Result<(), E> {
        for record in self.wal.iter().map_err(io_error)? {
            let record = record.map_err(io_error)?;
            let numbers = record.data().split_first_chunk().and_then(|(number, rest)| {
                let (durable_end, group) = rest.split_first_chunk()?;
                Some((u64::from_le_bytes(*number), u64::from_le_bytes(*durable_end), group))
            });
            let (number, durable_end, group) = numbers.ok_or_else(|| {
                Error::new(ErrorKind::InvalidData, "a journal record is too short to contain its group numbers")
            })?;
            visit(number, durable_end, group)?;
        }
        Ok(())
    }

    /// Starts an empty segment. The table must already durably contain the previous segment's
    /// groups and the new segment number.
    ///
    /// # Errors
    /// Passes on errors of `wal-db`, although none is known for an empty log.
    pub(crate) fn begin_segment(&mut self, segment: u64) -> Result<()> {
        self.wal = Wal::with_store_and_config(Segment::new(&self.file, segment, 0), self.config).map_err(io_error)?;
        Ok(())
    }

    /// Returns the size of the current segment in bytes.
    #[cfg(test)]
    pub(crate) fn bytes(&self) -> usize {
        usize::try_from(self.wal.len()).expect("the store limits the journal size")
    }
}

/// Returns the number of bytes that `group` adds to a segment.
pub(crate) fn record_bytes(group: &[u8]) -> usize {
    RECORD_HEAD_BYTES + NUMBERS_BYTES + group.len()
}

/// The masked view of the file after its header, which stores the log of one segment.
#[derive(Debug)]
struct Segment {
    file: Arc<File>,
    mask: [u8; Segment::MASK_BYTES],
    /// The end of the bytes that this segment may have written.
    end: AtomicU64,
}

impl Segment {
    const MASK_BYTES: usize = 64;

    fn new(file: &Arc<File>, segment: u64, end: u64) -> Segment {
        let mut mask = [0; Segment::MASK_BYTES];
        blake3::Hasher::new().update(HEADER).update(&segment.to_le_bytes()).finalize_xof().fill(&mut mask);
        Segment { file: Arc::clone(file), mask, end: AtomicU64::new(end) }
    }

    /// XORs `bytes`, which start at `offset` in the log, with the mask. A second call undoes this.
    fn mask(&self, offset: u64, bytes: &mut [u8]) {
        let mut mask = self.mask;
        mask.rotate_left((offset % Segment::MASK_BYTES as u64) as usize);
        for chunk in bytes.chunks_mut(Segment::MASK_BYTES) {
            for (byte, mask) in chunk.iter_mut().zip(&mask) {
                *byte ^= mask;
            }
        }
    }
}

impl WalStore for Segment {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> wal_db::Result<()> {
        let mut masked = bytes.to_vec();
        self.mask(offset, &mut masked);
        self.file.write_all_at(&masked, LOG_OFFSET as u64 + offset)?;
        self.end.fetch_max(offset + bytes.len() as u64, Ordering::AcqRel);
        Ok(())
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> wal_db::Result<usize> {
        let available = self.end.load(Ordering::Acquire).saturating_sub(offset);
        let wanted = buffer.len().min(usize::try_from(available).unwrap_or(usize::MAX));
        let read = &mut buffer[..wanted];
        self.file.read_exact_at(read, LOG_OFFSET as u64 + offset)?;
        self.mask(offset, read);
        Ok(wanted)
    }

    /// Leaves the bytes in the file. They are overwritten later or fail the next segment's
    /// checksums.
    fn truncate(&self, bytes: u64) -> wal_db::Result<()> {
        self.end.fetch_min(bytes, Ordering::AcqRel);
        Ok(())
    }

    fn sync(&self) -> wal_db::Result<()> {
        Ok(self.file.sync_data()?)
    }

    fn len(&self) -> wal_db::Result<u64> {
        Ok(self.end.load(Ordering::Acquire))
    }
}

/// Converts a log error to an I/O error. Corruption becomes `InvalidData`.
fn io_error(error: WalError) -> Error {
    match error {
        WalError::Io { source, .. } => source,
        WalError::Corruption { .. } => Error::new(ErrorKind::InvalidData, format!("journal: {error}")),
        error => Error::other(error),
    }
}
