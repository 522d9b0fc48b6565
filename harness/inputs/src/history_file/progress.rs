//! The read position of a history file, which another thread can poll to draw a progress bar.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The position of the reader that last read from a [`super::HistoryFile`]. It moves back when a
/// new pass over the file starts.
#[derive(Clone, Debug)]
pub struct ReadProgress {
    bytes: u64,
    unread: Arc<AtomicU64>,
}

impl ReadProgress {
    pub(super) fn new(bytes: u64) -> ReadProgress {
        ReadProgress { bytes, unread: Arc::new(AtomicU64::new(bytes)) }
    }

    pub(super) fn set_unread(&self, bytes: u64) {
        self.unread.store(bytes, Ordering::Relaxed);
    }

    /// Returns the length of the text in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the number of bytes before the position.
    pub fn bytes_read(&self) -> u64 {
        self.bytes - self.unread.load(Ordering::Relaxed)
    }
}
