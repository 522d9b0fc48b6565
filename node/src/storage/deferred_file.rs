//! A redb backend that keeps its writes in memory until the store has been verified.
//!
//! redb writes to a file when it opens it, and its repair can discard a damaged commit for good.
//! Its read-only mode neither verifies checksums nor opens a file after a crash. With this backend,
//! a refused table stays unmodified.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Bound;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use redb::backends::FileBackend;
use redb::{BackendError, StorageBackend};

type Result<T> = std::result::Result<T, BackendError>;

/// A shared handle to a file whose changes wait for [`DeferredFile::enable_writes`].
#[derive(Clone, Debug)]
pub(crate) struct DeferredFile {
    file: Arc<FileBackend>,
    /// The waiting operations in order, or `None` once writes are enabled.
    deferred: Arc<Mutex<Option<Vec<Operation>>>>,
}

#[derive(Debug)]
enum Operation {
    Write { offset: u64, bytes: Vec<u8> },
    SetLength(u64),
    Sync,
}

impl DeferredFile {
    pub(crate) fn new(file: File) -> DeferredFile {
        DeferredFile { file: Arc::new(FileBackend::new(file)), deferred: Arc::new(Mutex::new(Some(Vec::new()))) }
    }

    /// Executes the deferred operations, and passes later ones directly to the file. The syncs keep
    /// their positions, because redb's crash safety depends on them.
    pub(crate) fn enable_writes(&self) -> io::Result<()> {
        let mut deferred = self.deferred();
        for operation in deferred.iter().flatten() {
            match operation {
                Operation::Write { offset, bytes } => self.file.write(*offset, bytes)?,
                Operation::SetLength(length) => self.file.set_len(*length)?,
                Operation::Sync => self.file.sync_data()?,
            }
        }
        *deferred = None;
        Ok(())
    }

    fn deferred(&self) -> MutexGuard<'_, Option<Vec<Operation>>> {
        self.deferred.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Defers an operation. Returns false if writes are enabled, so that the caller must execute it.
    fn defer(&self, operation: impl FnOnce() -> Operation) -> bool {
        self.deferred().as_mut().map(|operations| operations.push(operation())).is_some()
    }
}

/// Returns the length of a file after `operations`.
fn length_after(length: u64, operations: &[Operation]) -> u64 {
    operations.iter().fold(length, |length, operation| match operation {
        Operation::Write { offset, bytes } => length.max(offset + bytes.len() as u64),
        Operation::SetLength(length) => *length,
        Operation::Sync => length,
    })
}

/// Converts a file position to the nearest index in a buffer that starts at the position `start`.
fn index_of(position: u64, start: u64, buffer: &[u8]) -> usize {
    usize::try_from(position.saturating_sub(start)).unwrap_or(usize::MAX).min(buffer.len())
}

impl StorageBackend for DeferredFile {
    fn len(&self) -> Result<u64> {
        Ok(length_after(self.file.len()?, self.deferred().as_deref().unwrap_or_default()))
    }

    fn read(&self, start: u64, buffer: &mut [u8]) -> Result<()> {
        let deferred = self.deferred();
        let Some(operations) = deferred.as_deref() else { return self.file.read(start, buffer) };
        let stored_length = self.file.len()?;
        let end = start.saturating_add(buffer.len() as u64);
        if end > length_after(stored_length, operations) {
            return Err(io::Error::new(
                ErrorKind::UnexpectedEof,
                "the table refers to data beyond the end of its file",
            )
            .into());
        }

        let (stored, added) = buffer.split_at_mut(index_of(stored_length, start, buffer));
        self.file.read(start, stored)?;
        added.fill(0);
        for operation in operations {
            match operation {
                Operation::Write { offset, bytes } => {
                    let overlap = &bytes[index_of(start, *offset, bytes)..index_of(end, *offset, bytes)];
                    let first = index_of(*offset, start, buffer);
                    buffer[first..first + overlap.len()].copy_from_slice(overlap);
                }
                Operation::SetLength(length) => {
                    let first = index_of(*length, start, buffer);
                    buffer[first..].fill(0);
                }
                Operation::Sync => {}
            }
        }
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<()> {
        if self.defer(|| Operation::SetLength(length)) { Ok(()) } else { self.file.set_len(length) }
    }

    fn sync_data(&self) -> Result<()> {
        if self.defer(|| Operation::Sync) { Ok(()) } else { self.file.sync_data() }
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<()> {
        let operation = || Operation::Write { offset, bytes: bytes.to_vec() };
        if self.defer(operation) { Ok(()) } else { self.file.write(offset, bytes) }
    }

    fn close(&self) -> Result<()> {
        self.file.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool> {
        self.file.try_lock_range(start, end)
    }

    fn try_lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool> {
        self.file.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<()> {
        self.file.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<()> {
        self.file.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<()> {
        self.file.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool> {
        self.file.query_lock_range(start, end)
    }
}
