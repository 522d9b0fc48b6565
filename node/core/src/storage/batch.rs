//! The interface to the disk: batches of changes, and the contents recovered at boot.

use alloc::vec::Vec;

/// Changes to the store, all or nothing. Keys and values are opaque to the driver.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteBatch {
    /// Entries to insert or replace, in order.
    pub puts: Vec<(Vec<u8>, Vec<u8>)>,
    /// Entries to remove, after the puts.
    pub deletes: Vec<Vec<u8>>,
}

impl WriteBatch {
    /// Whether there is nothing to make durable.
    pub fn is_empty(&self) -> bool {
        self.puts.is_empty() && self.deletes.is_empty()
    }

    /// Adds a put and cancels any delete of its key, because deletes are applied after puts.
    pub(crate) fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.deletes.retain(|deleted| *deleted != key);
        self.puts.push((key, value));
    }
}

/// All entries of the store at boot, in any order. It is empty for a new node or after a disk loss.
#[derive(Clone, Debug, Default)]
pub struct RecoveredState {
    /// Entries as [`WriteBatch::puts`] wrote them.
    pub entries: Vec<(Vec<u8>, Vec<u8>)>,
}

impl RecoveredState {
    /// Applies a small batch to the entries.
    pub fn apply(&mut self, batch: &WriteBatch) {
        for entry in &batch.puts {
            self.entries.retain(|(key, _)| *key != entry.0);
            self.entries.push(entry.clone());
        }
        self.entries.retain(|(key, _)| !batch.deletes.contains(key));
    }
}
