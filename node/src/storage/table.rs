//! The store's table: a redb file with the value of every key, and the checkpoint position.
//!
//! Writes first go to a journal in numbered *groups*. A *checkpoint* moves them into this table,
//! and the journal then starts a new *segment*.
//!
//! | table | key | value |
//! |---|---|---|
//! | `replica` | the replica's key | checksum, value |
//! | `meta` | `next` | checksum, number of the first group that is not in the table |
//! | `meta` | `lap` | checksum, number of the segment that starts with that group |
//! | `meta` | `cluster`, `placement` | checksum, a [label](crate::storage::labels) |
//!
//! redb verifies the checksum of every page when it opens the file. If the last commit is partly
//! written or damaged, redb can fall back to the previous one. The
//! [watermark](crate::storage::watermark) reveals whether that lost a group.
//!
//! Limitation: redb trusts the pages of an open file. If a page is damaged while the node runs, a
//! commit can panic, or copy the damage to a page with a valid checksum. The entries therefore have
//! their own checksums, and are counted when the table is read.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use redb::{
    Database, Durability, ReadableDatabase, ReadableTable, ReadableTableMetadata, StorageBackend, TableDefinition,
    TableError,
};

use crate::storage::deferred_file::DeferredFile;
use crate::storage::group::{Change, encode};

/// The first 8 bytes of a BLAKE3 hash.
type Checksum = u64;
const ENTRIES: TableDefinition<'static, &[u8], (Checksum, &[u8])> = TableDefinition::new("replica");
const META: TableDefinition<'static, &str, (Checksum, u64)> = TableDefinition::new("meta");
/// The keys in [`META`]. Existing stores use the name `lap` for the segment.
const NEXT: &str = "next";
const SEGMENT: &str = "lap";
/// The length of the magic number at the start of a redb file.
const MAGIC_BYTES: u64 = 9;
/// The size of redb's page cache. It also holds the dirty pages of a commit.
const CACHE_BYTES: usize = 2 << 20;
/// The number of changes between two yields of the CPU, which is tens of microseconds of work.
const CHANGES_PER_YIELD: usize = 16;

/// The value of each stored key.
pub(crate) type Entries = BTreeMap<Vec<u8>, Vec<u8>>;
/// The last change of each key: its value, or `None` for a deletion.
pub(crate) type Latest = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// Named numbers that describe a store as a whole.
pub(crate) type Labels<'a> = &'a [(&'a str, u64)];

/// An open table.
#[derive(Debug)]
pub(crate) struct Table {
    database: Database,
    file: DeferredFile,
    /// The number of entries at the last read or commit.
    entries: AtomicU64,
    /// Whether writers will soon have to wait for the current checkpoint.
    is_urgent: AtomicBool,
}

/// The entire contents of a table.
#[derive(Debug, Default)]
pub(crate) struct Contents {
    pub(crate) entries: Entries,
    /// The first group that is not in the table.
    pub(crate) next: u64,
    /// The segment that begins with that group.
    pub(crate) segment: u64,
}

impl Table {
    /// Locks, opens and verifies the file, which does not change until [`Table::enable_writes`].
    /// If `may_be_unfinished`, a file whose creation was interrupted counts as empty.
    pub(crate) fn open(path: &Path, may_be_unfinished: bool) -> Result<Table, redb::Error> {
        let file = File::options().read(true).write(true).open(path)?;
        let is_unfinished = may_be_unfinished && is_unfinished(&file)?;
        let file = DeferredFile::new(file);
        if is_unfinished {
            file.set_len(0)?;
        }
        let database = Database::builder()
            .set_cache_size(CACHE_BYTES)
            .set_check_integrity_on_open(true)
            .create_with_backend(file.clone())?;
        Ok(Table { database, file, entries: AtomicU64::new(0), is_urgent: AtomicBool::new(false) })
    }

    /// Sets whether checkpoints keep the CPU. On a busy machine, each yield can cost an entire time slice.
    pub(crate) fn set_urgent(&self, is_urgent: bool) {
        self.is_urgent.store(is_urgent, Ordering::Relaxed);
    }

    /// Yields the CPU during a checkpoint that is not urgent. Without this, a checkpoint delays the
    /// node's event loop and the commit threads. Under full load, delays of 4 ms were measured eleven
    /// times per second.
    pub(crate) fn yield_cpu(&self) {
        if !self.is_urgent.load(Ordering::Relaxed) {
            std::thread::yield_now();
        }
    }

    /// Returns the number of entries, without waiting for a commit.
    pub(crate) fn entries(&self) -> u64 {
        self.entries.load(Ordering::Relaxed)
    }

    /// Makes the opened contents durable. No commit reaches the file before this call.
    pub(crate) fn enable_writes(&self) -> Result<(), redb::Error> {
        Ok(self.file.enable_writes()?)
    }

    /// Reads and verifies the entire table. Returns `None` if nothing was ever committed.
    pub(crate) fn read(&self) -> Result<Option<Contents>, redb::Error> {
        let transaction = self.database.begin_read()?;
        if transaction.list_tables()?.next().is_none() {
            return Ok(None);
        }
        let mut entries = Vec::new();
        let table = transaction.open_table(ENTRIES).map_err(missing_table_error)?;
        for entry in table.iter()? {
            let (key, value) = entry?;
            let key = key.value();
            let (stored_checksum, value) = value.value();
            if stored_checksum != entry_checksum(key, value) {
                return Err(damaged(format_args!("checksum mismatch in entry {}", entries.len())));
            }
            entries.push((key.to_vec(), value.to_vec()));
        }
        // A map is built from sorted entries without a search for each.
        let entries = Entries::from_iter(entries);
        if entries.len() as u64 != table.len()? {
            return Err(damaged(format_args!("found {} of {} entries", entries.len(), table.len()?)));
        }
        self.entries.store(table.len()?, Ordering::Relaxed);
        let meta = transaction.open_table(META).map_err(missing_table_error)?;
        let number = |name, label| match meta.get(name)?.map(|entry| entry.value()) {
            Some((stored_checksum, number)) if stored_checksum == checksum(&number.to_le_bytes()) => Ok(number),
            Some(_) => Err(damaged(format_args!("checksum mismatch in the {label} number"))),
            None => Err(damaged(format_args!("the {label} number is missing"))),
        };
        Ok(Some(Contents { entries, next: number(NEXT, "next group")?, segment: number(SEGMENT, "segment")? }))
    }

    /// Returns a label of an initialized table.
    pub(crate) fn label(&self, name: &str) -> Result<Option<u64>, redb::Error> {
        match self.database.begin_read()?.open_table(META)?.get(name)?.map(|entry| entry.value()) {
            Some((stored_checksum, number)) if stored_checksum != checksum(&number.to_le_bytes()) => {
                Err(damaged(format_args!("checksum mismatch in the label `{name}`")))
            }
            entry => Ok(entry.map(|(_, number)| number)),
        }
    }

    /// Atomically and durably applies `changes` and `labels`. The same commit records that all groups
    /// before `next` are in the table, and that group `next` belongs to `segment`.
    pub(crate) fn commit<'a>(
        &self,
        changes: impl IntoIterator<Item = Change<'a>>,
        labels: Labels<'_>,
        next: u64,
        segment: u64,
    ) -> Result<(), redb::Error> {
        let mut transaction = self.database.begin_write()?;
        transaction.set_durability(Durability::Immediate)?;
        let mut table = transaction.open_table(ENTRIES)?;
        for (index, (key, value)) in changes.into_iter().enumerate() {
            match value {
                Some(value) => drop(table.insert(key, (entry_checksum(key, value), value))?),
                None => drop(table.remove(key)?),
            }
            if index % CHANGES_PER_YIELD == 0 {
                self.yield_cpu();
            }
        }
        self.entries.store(table.len()?, Ordering::Relaxed);
        drop(table);
        let mut meta = transaction.open_table(META)?;
        for &(name, number) in labels.iter().chain(&[(NEXT, next), (SEGMENT, segment)]) {
            meta.insert(name, (checksum(&number.to_le_bytes()), number))?;
        }
        drop(meta);
        Ok(transaction.commit()?)
    }
}

/// Returns whether redb was interrupted while it created the file. It writes the magic number last,
/// and refuses a file that has none.
fn is_unfinished(file: &File) -> std::io::Result<bool> {
    let mut magic = Vec::new();
    file.take(MAGIC_BYTES).read_to_end(&mut magic)?;
    Ok(!magic.is_empty() && magic.iter().all(|byte| *byte == 0))
}

pub(crate) fn checksum(encoded: &[u8]) -> Checksum {
    let hash = blake3::hash(encoded);
    let (first, _) = hash.as_bytes().split_first_chunk().expect("the hash is longer than the checksum");
    Checksum::from_le_bytes(*first)
}

/// Returns the checksum of a key and its value.
fn entry_checksum(key: &[u8], value: &[u8]) -> Checksum {
    let mut encoded = Vec::new();
    encode((key, Some(value)), &mut encoded);
    checksum(&encoded)
}

/// Returns a corruption error with the given reason.
pub(crate) fn damaged(reason: fmt::Arguments<'_>) -> redb::Error {
    redb::Error::Corrupted(reason.to_string())
}

/// Treats a missing table as corruption, because both tables are created in one commit.
fn missing_table_error(error: TableError) -> redb::Error {
    match error {
        TableError::TableDoesNotExist(table) => damaged(format_args!("table {table} is missing")),
        error => error.into(),
    }
}

#[cfg(test)]
impl Table {
    /// Blocks commits until the returned transaction is dropped.
    pub(crate) fn hold(&self) -> redb::WriteTransaction {
        self.database.begin_write().unwrap()
    }

    /// Stores a next group number that does not match its checksum.
    pub(crate) fn forge_next(&self) {
        let transaction = self.database.begin_write().unwrap();
        transaction.open_table(META).unwrap().insert(NEXT, (checksum(b"of something else"), 7)).unwrap();
        transaction.commit().unwrap();
    }
}
