//! The on-disk store: a table with four write-ahead journals in front of it.
//!
//! Writes arrive in numbered *groups*, each of which becomes durable atomically. A group is first
//! appended to a journal, and a *checkpoint* later moves it to the *table*, which is the main
//! database file. A *segment* is the run of groups that one checkpoint moves.
//!
//! Appending a group to a [journal](crate::storage::journal) (`store.journal-0` to `-3`) costs one
//! write and one sync. A commit of the [table](crate::storage::table) (`store.redb`) writes one
//! page per key and takes three to four times the CPU time, measured with groups of 8 and 32
//! writes.
//!
//! # Two groups in flight
//!
//! Even and odd groups go to different journals, so one can be synced while its predecessor is
//! still in flight. Group `n` is assigned to a journal only after group `n - 2` is durable, and it
//! records whether group `n - 1` was durable too. After a power cut, only the last two groups can
//! be incomplete, or the last can be present while its predecessor is missing (a *gap*). Neither
//! group was acknowledged, because groups are acknowledged in order. The store is corrupted if more
//! than one group follows a gap, or if that group recorded the missing group as durable.
//!
//! # Segments and checkpoints
//!
//! The four journals form two pairs, and segment `s` uses pair `s % 2`. When a journal is full, its
//! segment is *sealed* and later groups go to the other pair. A checkpoint thread then writes the
//! last change of each key in the sealed segment to the table, in one commit. That commit also
//! increments the segment number stored in the table, which invalidates the pair's contents.
//!
//! The stored segment number is thus the oldest segment that is not in the table. The other pair
//! holds the following segment or nothing. Segment `s` can start only after segment `s - 2` is
//! checkpointed. Writers wait for that, and `store_fold_waits` counts the waits.
//!
//! # Recovery
//!
//! The stored state is the table plus the groups of its segment and the next, in group order. A
//! store that was not closed is checkpointed when it is opened. The entire store is read at boot,
//! and later reads are served from the replica's memory. [Recovery](crate::storage::recovery)
//! refuses a store that has lost synced data, and lists the losses that it cannot detect.
//!
//! # Invariants
//!
//! - Only one process has the store open.
//! - A group is applied atomically and is durable when [`Store::write`] returns.
//! - A file's directory entry is durable before its first byte is written.
//! - Journal headers are written before the table is initialized, so a table without them is
//!   corruption.
//! - A segment is overwritten only after its groups are durable in the table.
//! - The [watermark](crate::storage::watermark) covers a group after the group is durable and
//!   before it is acknowledged.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use hearsay_core::{RecoveredState, WriteBatch};

use crate::counters::Counters;
use crate::storage::commit::{Disk, Place};
use crate::storage::directory::Directory;
use crate::storage::group::{Change, Group};
use crate::storage::journal::{Journal, record_bytes};
use crate::storage::recovery::{Recovered, recover, replay};
use crate::storage::table::{Labels, Table, damaged};
use crate::storage::watermark::Watermark;

/// The maximum number of groups in flight. Each uses its own journal.
pub(crate) const IN_FLIGHT_MAX: usize = 2;
/// The journals of two segments. One segment receives groups while the other is checkpointed.
pub(crate) const JOURNALS: usize = 2 * IN_FLIGHT_MAX;
/// The size of the largest group in a journal, and the journal size at which a small store seals a segment.
const JOURNAL_BYTES_MAX: usize = 1 << 20;
/// The journals grow by their initial size for each so many entries of the table. A checkpoint rewrites a page for
/// each scattered key, so a fixed size would rewrite most of a large table for every few thousand keys.
const ENTRIES_PER_GROWTH: u64 = 1 << 16;
/// The largest such growth, which bounds the memory of a boot or checkpoint.
const GROWTH_MAX: u64 = 63;
/// The factor by which that growth is multiplied while the previous checkpoint still runs.
const OVERFLOW_FACTOR: usize = 4;
/// The smallest growth in that case. The table of a node that refills its disk is still small.
const OVERFLOW_MIN: usize = 7;

/// An error in opening, reading or writing the store.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The data directory cannot be created.
    #[error("cannot create the data directory {0}: {1}")]
    Directory(PathBuf, std::io::Error),
    /// The store's files are open to other users, and their mode cannot be changed.
    #[error(
        "cannot make the store in {0} private: {1}\n\
         help: make the user who runs the node the owner of the directory and its files"
    )]
    Shared(PathBuf, std::io::Error),
    /// Another process has the store open.
    #[error("another process has {0} open\nhelp: stop that process, or give this node its own data directory")]
    InUse(PathBuf),
    /// The store is corrupted, has lost synced data, or has a newer format.
    #[error(
        "the store {0} is damaged or was written by a newer release ({1})\n\
         help: if a newer release wrote it, start that release; otherwise move the data directory away so that the node \
         starts empty and catches up from the other replicas; if no other replica has the data, replace the entire \
         directory with a backup, or see \"Recover from a damaged store\" in docs/guides/run-a-cluster.md"
    )]
    Damaged(PathBuf, String),
    /// Any other failure, with the action that failed.
    #[error("the store {0} could not be {1}: {2}")]
    Failed(PathBuf, &'static str, Box<redb::Error>),
}

/// Returns the index of the journal for group `number` in `segment`.
fn journal_of(segment: u64, number: u64) -> usize {
    (segment % 2) as usize * IN_FLIGHT_MAX + (number % IN_FLIGHT_MAX as u64) as usize
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An open store.
#[derive(Debug)]
pub(crate) struct Store {
    files: Arc<Files>,
    segments: Mutex<Segments>,
    /// Whether all writes have succeeded.
    is_healthy: AtomicBool,
    journal_bytes_max: usize,
}

/// The files, which the commit threads and the checkpoint thread share.
#[derive(Debug)]
struct Files {
    path: PathBuf,
    table: Table,
    /// The number of the first group that is not in the table.
    table_end: AtomicU64,
    journals: [Mutex<Journal>; JOURNALS],
    watermark: Watermark,
}

/// The progress of the journals and checkpoints.
#[derive(Debug)]
struct Segments {
    /// Whether the table has been initialized by a first commit.
    has_table: bool,
    /// The segment that receives new groups.
    current: u64,
    /// The bytes used in each journal of the current segment, including groups in flight.
    used: [usize; IN_FLIGHT_MAX],
    /// The number of the next group.
    next: u64,
    /// The number of the first group that is not durable.
    durable_end: u64,
    /// The first group of the current segment, while the previous segment awaits its checkpoint.
    sealed: Option<u64>,
    /// The thread that checkpoints the previous segment.
    checkpoint: Option<JoinHandle<Result<(), redb::Error>>>,
}

impl Store {
    /// Opens or creates the store in `directory` and returns its entire contents.
    ///
    /// # Errors
    /// Returns an error if the store is in use or corrupted, or if I/O fails.
    pub(crate) fn open(directory: &Path) -> Result<(Store, RecoveredState), StoreError> {
        Store::open_with(directory, JOURNAL_BYTES_MAX)
    }

    /// Opens the store with the given journal size. Reads the table, replays the journals onto it,
    /// and checkpoints any groups that they contain.
    fn open_with(directory: &Path, journal_bytes_max: usize) -> Result<(Store, RecoveredState), StoreError> {
        let directory = Directory(directory.to_owned());
        let path = directory.table();
        let failed = |action, error| store_error(path.clone(), action, error);
        let directory_error = |error| StoreError::Directory(directory.0.clone(), error);
        let had_table = directory.had_table().map_err(directory_error)?;
        if !path.exists() {
            if had_table {
                return Err(StoreError::Damaged(path, "the table is missing, but other files exist".to_owned()));
            }
            directory.create_files().map_err(directory_error)?;
        }

        // The table's file lock also protects the other files.
        let table = Table::open(&path, !had_table).map_err(|error| failed("opened", error))?;
        let Recovered { contents, journals, latest, has_table, has_groups } =
            recover(&directory, &table, journal_bytes_max).map_err(|error| failed("read", error))?;
        directory.make_private().map_err(|error| StoreError::Shared(directory.0.clone(), error))?;
        table.enable_writes().map_err(|error| failed("opened", error))?;

        let next = contents.next;
        let mut segment = contents.segment;
        if has_groups {
            // Skip both segments, so that a group after a gap is never mistaken for a later group
            // with the same number.
            segment += 2;
            let changes = latest.iter().map(|(key, value)| (key.as_slice(), value.as_deref()));
            table.commit(changes, &[], next, segment).map_err(|error| failed("written", error))?;
        }
        // A killed process can leave an unsynced group, which only the commit above makes durable.
        let watermark = Watermark::open(&directory, next).map_err(|error| failed("written", error.into()))?;
        let files = Files {
            path: path.clone(),
            table,
            table_end: AtomicU64::new(next),
            journals: journals.map(Mutex::new),
            watermark,
        };
        files.begin_segments([segment, segment + 1]).map_err(|error| failed("written", error))?;

        let segments = Segments {
            has_table,
            current: segment,
            used: [0; IN_FLIGHT_MAX],
            next,
            durable_end: next,
            sealed: None,
            checkpoint: None,
        };
        let store = Store {
            files: Arc::new(files),
            segments: Mutex::new(segments),
            is_healthy: AtomicBool::new(true),
            journal_bytes_max,
        };
        Ok((store, RecoveredState { entries: contents.entries.into_iter().collect() }))
    }

    /// Returns a label, if the store has it.
    pub(crate) fn label(&self, name: &str) -> Result<Option<u64>, StoreError> {
        if !lock(&self.segments).has_table {
            return Ok(None);
        }
        self.files.table.label(name).map_err(|error| store_error(self.files.path.clone(), "read", error))
    }

    /// Stores labels and the changes that they require atomically. No group may have been written yet.
    /// The commit takes a group number, so that recovery notices a table that lacks it.
    pub(crate) fn relabel(&self, labels: Labels<'_>, batch: &WriteBatch) -> Result<(), StoreError> {
        let mut segments = lock(&self.segments);
        let puts = batch.puts.iter().map(|(key, value)| (key.as_slice(), Some(value.as_slice())));
        let changes = puts.chain(batch.deletes.iter().map(|key| (key.as_slice(), None)));
        self.check_write(self.files.begin())?;
        self.check_write(self.files.commit(changes, labels, segments.next + 1, segments.current))?;
        segments.next += 1;
        segments.durable_end = segments.next;
        segments.has_table = true;
        Ok(())
    }

    /// Waits for or performs the previous segment's checkpoint. All of its groups must be durable.
    fn wait_for_checkpoint(&self, segments: &mut Segments) -> Result<(), StoreError> {
        if let Some(checkpoint) = segments.checkpoint.take() {
            self.files.table.set_urgent(true);
            self.check_write(checkpoint.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))?;
        }
        match segments.sealed.take() {
            Some(first) => {
                assert!(
                    first <= segments.durable_end,
                    "the segment before group {first} is checkpointed before it is durable"
                );
                self.check_write(self.files.checkpoint(segments.current - 1, first, None))
            }
            None => Ok(()),
        }
    }

    /// Records whether a write failed and converts its error.
    fn check_write(&self, result: Result<(), redb::Error>) -> Result<(), StoreError> {
        self.is_healthy.fetch_and(result.is_ok(), Ordering::AcqRel);
        result.map_err(|error| store_error(self.files.path.clone(), "written", error))
    }

    /// Writes a group and all earlier groups to the table. The earlier groups must be durable.
    fn write_through(&self, number: u64, group: &[u8]) -> Result<(), StoreError> {
        self.note_durable(number);
        let mut segments = lock(&self.segments);
        self.wait_for_checkpoint(&mut segments)?;
        if !segments.has_table {
            self.check_write(self.files.begin())?;
        }
        self.files.table.set_urgent(true);
        self.check_write(self.files.checkpoint(segments.current, number + 1, Some((number, group))))?;
        segments.has_table = true;
        segments.current += 1;
        segments.used = [0; IN_FLIGHT_MAX];
        Ok(())
    }
}

impl Disk for Store {
    fn next(&self) -> u64 {
        lock(&self.segments).next
    }

    /// Assigns a group to the current segment, and starts a new segment if the journal is full.
    /// The first group of a new store and oversized groups go directly to the table.
    fn place(&self, number: u64, group: &Group, counters: &Counters) -> Result<Place, StoreError> {
        let mut segments = lock(&self.segments);
        assert!(segments.next == number, "group {number} is placed where {} belongs", segments.next);
        segments.next += 1;
        let is_checkpointed = segments.checkpoint.as_ref().is_none_or(JoinHandle::is_finished);
        if is_checkpointed && segments.sealed.is_none() {
            // This reports a failed checkpoint early instead of when the segment is full.
            self.wait_for_checkpoint(&mut segments)?;
        }
        let bytes = record_bytes(group.encoded());
        if !segments.has_table || bytes > self.journal_bytes_max {
            return Ok(Place::WriteThrough);
        }
        let slot = (number % IN_FLIGHT_MAX as u64) as usize;
        let growth = (self.files.table.entries() / ENTRIES_PER_GROWTH).min(GROWTH_MAX) as usize;
        let exceeds = |growth: usize| segments.used[slot] + bytes > (1 + growth) * self.journal_bytes_max;
        if !is_checkpointed && exceeds(growth) {
            self.files.table.set_urgent(true);
        }
        // In a bulk load, a few full segments cost less than many checkpoints that each rewrite a small table.
        let has_overflowed = segments.used.iter().any(|used| *used > (1 + growth) * self.journal_bytes_max);
        let allowed_growth = match (is_checkpointed, has_overflowed) {
            (false, _) => (OVERFLOW_FACTOR * growth).max(OVERFLOW_MIN),
            (true, true) => growth.max(OVERFLOW_MIN),
            (true, false) => growth,
        };
        if exceeds(allowed_growth) {
            if !is_checkpointed {
                counters.store_fold_waits.one();
            }
            self.wait_for_checkpoint(&mut segments)?;
            segments.sealed = Some(number);
            segments.current += 1;
            segments.used = [0; IN_FLIGHT_MAX];
        }
        segments.used[slot] += bytes;
        Ok(Place::Segment(segments.current))
    }

    /// Makes a group durable in the journal or the table, as `place` specifies.
    fn write(&self, number: u64, durable_end: u64, place: Place, group: &Group) -> Result<(), StoreError> {
        match place {
            Place::Segment(segment) => {
                let mut journal = lock(&self.files.journals[journal_of(segment, number)]);
                let appended = journal.append(number, durable_end, group.encoded());
                self.check_write(appended.and_then(|()| self.files.watermark.advance(number)).map_err(redb::Error::Io))
            }
            Place::WriteThrough => {
                assert!(
                    durable_end == number,
                    "group {number} is written through, and only those before {durable_end} are durable"
                );
                self.write_through(number, group.encoded())
            }
        }
    }

    /// Starts the checkpoint of a sealed segment once all of its groups are durable.
    fn note_durable(&self, durable_end: u64) {
        let mut segments = lock(&self.segments);
        segments.durable_end = segments.durable_end.max(durable_end);
        if let Some(first) = segments.sealed.filter(|first| *first <= segments.durable_end) {
            self.files.table.set_urgent(false);
            let files = Arc::clone(&self.files);
            let segment = segments.current - 1;
            let thread = std::thread::Builder::new().name("checkpoint".into()).stack_size(512 << 10);
            // If spawning fails, the next group retries, or a waiting writer performs the
            // checkpoint.
            if let Ok(checkpoint) = thread.spawn(move || files.checkpoint(segment, first, None)) {
                segments.sealed = None;
                segments.checkpoint = Some(checkpoint);
            }
        }
    }
}

impl Drop for Store {
    /// Checkpoints the journals, so that a closed store has all its data in the table.
    fn drop(&mut self) {
        if !self.is_healthy.load(Ordering::Acquire) {
            return;
        }
        if let Err(error) = self.close() {
            tracing::warn!("could not checkpoint the store; the next start reads its journals: {error}");
        }
    }
}

impl Store {
    /// Checkpoints all groups, which must be durable.
    fn close(&self) -> Result<(), StoreError> {
        let next = lock(&self.segments).next;
        self.note_durable(next);
        let mut segments = lock(&self.segments);
        self.wait_for_checkpoint(&mut segments)?;
        if segments.used == [0; IN_FLIGHT_MAX] {
            return Ok(());
        }
        self.check_write(self.files.checkpoint(segments.current, next, None))
    }
}

impl Files {
    /// Writes the groups of `segment`, and optionally a `last` group, to the table. The table
    /// records that group `next` starts segment `segment + 1`. The freed journals then start
    /// `segment + 2`.
    fn checkpoint(&self, segment: u64, next: u64, last: Option<(u64, &[u8])>) -> Result<(), redb::Error> {
        let mut groups = BTreeMap::new();
        for slot in 0..IN_FLIGHT_MAX as u64 {
            lock(&self.journals[journal_of(segment, slot)]).read(|number, _, group| {
                groups.insert(number, group.to_vec());
                Ok::<_, redb::Error>(())
            })?;
        }
        groups.extend(last.map(|(number, group)| (number, group.to_vec())));
        let expected = self.table_end.load(Ordering::Acquire)..next;
        if !groups.keys().copied().eq(expected.clone()) {
            return Err(damaged(format_args!("the journals no longer contain the commit groups {expected:?}")));
        }
        let mut latest: Vec<Change<'_>> = Vec::new();
        for (number, group) in &groups {
            replay(*number, group, |change| latest.push(change))?;
            self.table.yield_cpu();
        }
        // The sort is stable, so the last change of each key comes first.
        latest.reverse();
        latest.sort_by_key(|(key, _)| *key);
        latest.dedup_by_key(|(key, _)| *key);
        self.commit(latest, &[], next, segment + 1)?;
        self.begin_segments([segment + 2])
    }

    /// Calls [`Table::commit`], and makes the watermark durable up to group `next`.
    fn commit<'a>(
        &self,
        changes: impl IntoIterator<Item = Change<'a>>,
        labels: Labels<'_>,
        next: u64,
        segment: u64,
    ) -> Result<(), redb::Error> {
        self.table.commit(changes, labels, next, segment)?;
        self.table_end.store(next, Ordering::Release);
        // Only the last group can have bypassed the journals.
        self.watermark.advance(next - 1)?;
        Ok(self.watermark.sync()?)
    }

    /// Starts each of `segments` as an empty segment in its pair of journals.
    fn begin_segments(&self, segments: impl IntoIterator<Item = u64>) -> Result<(), redb::Error> {
        for segment in segments {
            for slot in 0..IN_FLIGHT_MAX as u64 {
                lock(&self.journals[journal_of(segment, slot)]).begin_segment(segment).map_err(redb::Error::Io)?;
            }
        }
        Ok(())
    }

    /// Writes the journals' headers.
    fn begin(&self) -> Result<(), redb::Error> {
        self.journals.iter().try_for_each(|journal| lock(journal).begin()).map_err(redb::Error::Io)
    }
}

/// Converts a redb error, distinguishing corruption from other failures.
fn store_error(path: PathBuf, action: &'static str, error: redb::Error) -> StoreError {
    use std::io::ErrorKind::{InvalidData, UnexpectedEof};
    match error {
        redb::Error::DatabaseAlreadyOpen => StoreError::InUse(path),
        redb::Error::Corrupted(reason) => StoreError::Damaged(path, reason),
        redb::Error::Io(error) if matches!(error.kind(), InvalidData | UnexpectedEof) => {
            StoreError::Damaged(path, error.to_string())
        }
        error @ (redb::Error::TableTypeMismatch { .. } | redb::Error::UpgradeRequired(_)) => {
            StoreError::Damaged(path, error.to_string())
        }
        error => StoreError::Failed(path, action, Box::new(error)),
    }
}

#[cfg(test)]
#[path = "store_tests.rs"]
mod tests;
