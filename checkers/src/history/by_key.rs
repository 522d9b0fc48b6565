//! Splits a history by key, and matches values to the writes that produced them.
//!
//! Positions are `u32` indices into [`History::operations`]. Failed deletes and unsuccessful reads
//! are dropped. Failed writes are stored separately.

use super::event::{Function, History, Operation, Outcome};
use crate::util::hash::{Table, hash_bytes};

/// The operations on one key.
#[derive(Debug)]
pub(crate) struct KeyHistory<'h> {
    pub(crate) key: &'h str,
    pub(crate) operations: &'h [Operation],
    /// Successful and indeterminate writes, sorted by value.
    pub(crate) writes: Vec<u32>,
    /// The value of each entry of `writes`. A search here has far fewer cache misses than a search
    /// through the operations.
    written_values: Vec<Option<u64>>,
    /// Writes that definitely failed, sorted by value.
    pub(crate) failed_writes: Vec<u32>,
    /// Successful and indeterminate deletes, sorted by invocation time.
    pub(crate) deletes: Vec<u32>,
    /// Successful reads, in history order.
    pub(crate) reads: Vec<u32>,
    /// Two writes of the same value, if any. They make the reads-from relation ambiguous.
    pub(crate) duplicate: Option<(u32, u32)>,
}

/// The source of a value that was read or found in storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The value comes from the write at this position in [`KeyHistory::writes`].
    Written(u32),
    /// The only write of the value is this operation, which began after the value was observed.
    LaterWrite(u32),
    /// The only write of the value is this operation, which definitely failed.
    FailedWrite(u32),
    /// No client wrote the value.
    Unwritten,
}

/// Splits a history by key. The result is sorted by key.
///
/// # Panics
/// Panics if the history has 2^32 operations or more.
pub(crate) fn by_key(history: &History) -> Vec<KeyHistory<'_>> {
    let operations = history.operations.as_slice();
    assert!(u32::try_from(operations.len()).is_ok(), "a history of 2^32 operations or more is not supported");

    let mut keys: Vec<KeyHistory<'_>> = Vec::new();
    let mut key_indices = Table::default();
    let mut hashes = Vec::new();
    let register_operations = operations.iter().enumerate().filter(|(_, operation)| operation.f.is_of_register());
    for (position, operation) in register_operations {
        let name = operation.key.as_str();
        let hash = hash_bytes(name.as_bytes());
        let is_same = |index: u32| keys[index as usize].key == name;
        let key_index = key_indices.find_or_insert(hash, keys.len() as u32, is_same, |index| hashes[index as usize]);
        if key_index as usize == keys.len() {
            hashes.push(hash);
            keys.push(KeyHistory {
                key: name,
                operations,
                writes: Vec::new(),
                written_values: Vec::new(),
                failed_writes: Vec::new(),
                deletes: Vec::new(),
                reads: Vec::new(),
                duplicate: None,
            });
        }

        let key = &mut keys[key_index as usize];
        match (operation.f, operation.outcome) {
            (Function::Write, Outcome::Fail) => &mut key.failed_writes,
            (Function::Write, _) => &mut key.writes,
            (Function::Delete, Outcome::Ok | Outcome::Info) => &mut key.deletes,
            (Function::Read, Outcome::Ok) => &mut key.reads,
            (Function::Delete | Function::Read, _) => continue,
            (Function::Add | Function::Remove | Function::Scan, _) => unreachable!("operations on registers only"),
        }
        .push(position as u32);
    }

    keys.sort_by_key(|key| key.key);
    for key in &mut keys {
        let operation = |position: &u32| &operations[*position as usize];
        let value = |position: &u32| operation(position).value.map_or((0, 0), |value| (1, value));
        key.writes.sort_by_cached_key(value);
        key.failed_writes.sort_by_cached_key(value);
        key.deletes.sort_by_cached_key(|position| operation(position).invoked);
        key.written_values = key.writes.iter().map(|write| operation(write).value).collect();
        let repeated = key.written_values.windows(2).position(|pair| pair[0] == pair[1]);
        key.duplicate = repeated.map(|at| (key.writes[at], key.writes[at + 1]));
    }
    keys
}

impl<'h> KeyHistory<'h> {
    /// The operation at a position.
    pub(crate) fn operation(&self, position: u32) -> &'h Operation {
        &self.operations[position as usize]
    }

    /// Returns the source of a value that was observed no later than `seen` (in nanoseconds).
    pub(crate) fn origin(&self, value: u64, seen: u64) -> Origin {
        match self.written_values.binary_search(&Some(value)) {
            Ok(at) if self.operation(self.writes[at]).invoked > seen => Origin::LaterWrite(self.writes[at]),
            Ok(at) => Origin::Written(at as u32),
            Err(_) => match self.failed_writes.binary_search_by_key(&Some(value), |write| self.operation(*write).value)
            {
                Ok(at) => Origin::FailedWrite(self.failed_writes[at]),
                Err(_) => Origin::Unwritten,
            },
        }
    }

    /// Returns the source of the value that a successful operation read or wrote. A session is
    /// sequential, so it cannot read its own later write, even if the timestamps are equal.
    pub(crate) fn origin_for(&self, operation: &Operation, value: u64) -> Origin {
        let done = operation.completed.expect("successful operations are complete");
        match self.origin(value, done) {
            Origin::Written(at) => {
                let write = self.operation(self.writes[at as usize]);
                let later = write.process == operation.process && write.index > operation.index;
                if later { Origin::LaterWrite(self.writes[at as usize]) } else { Origin::Written(at) }
            }
            other => other,
        }
    }

    /// Returns an explanation if the key's written values are not unique.
    pub(crate) fn duplicate_message(&self) -> Option<String> {
        let (first, second) = self.duplicate?;
        let first = self.operation(first);
        let second = self.operation(second);
        Some(format!(
            "Key {}: {} was written twice ({} and {}), so a read cannot be matched to its write. This model \
             requires unique values per key.",
            self.key,
            first.value.unwrap_or_default(),
            first.index,
            second.index
        ))
    }

    /// For each entry of [`KeyHistory::writes`], returns the time by which the write definitely
    /// took effect and the operation that proves it: the write itself or a read of its value. The
    /// time is in nanoseconds, or `u64::MAX` if it is unknown.
    pub(crate) fn write_visibility_times(&self) -> Vec<(u64, u32)> {
        let acknowledged = |write: &u32| (self.operation(*write).acknowledged().unwrap_or(u64::MAX), *write);
        let mut visibility: Vec<(u64, u32)> = self.writes.iter().map(acknowledged).collect();
        for read in &self.reads {
            let operation = self.operation(*read);
            let seen = operation.completed.expect("successful reads are complete");
            if let Some(value) = operation.value
                && let Origin::Written(at) = self.origin_for(operation, value)
                && seen < visibility[at as usize].0
            {
                visibility[at as usize] = (seen, *read);
            }
        }
        visibility
    }
}
