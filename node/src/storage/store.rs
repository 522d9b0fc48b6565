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
//! and later reads are served from the replica's memory. A corrupted store is rejected, never
//! served. However, corruption in the last group, or in the last two if they were in flight
//! together, is indistinguishable from a power cut.
//!
//! # Invariants
//!
//! - Only one process has the store open.
//! - A group is applied atomically and is durable when [`Store::write`] returns.
//! - A file's directory entry is durable before its first byte is written.
//! - Journal headers are written before the table is initialized, so a table without them is
//!   corruption.
//! - A segment is overwritten only after its groups are durable in the table.

use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;

use hearsay_core::{RecoveredState, WriteBatch};
use redb::DatabaseError;

use crate::counters::Counters;
use crate::storage::commit::{Disk, Place};
use crate::storage::group::{Change, Group, decode};
use crate::storage::journal::{Journal, record_bytes};
use crate::storage::table::{Entries, Labels, Latest, Table, damaged, yield_cpu};

/// The maximum number of groups in flight. Each uses its own journal.
pub(crate) const IN_FLIGHT_MAX: usize = 2;
/// The journals of two segments. One segment receives groups while the other is checkpointed.
const JOURNALS: usize = 2 * IN_FLIGHT_MAX;
/// The journal size at which a segment is sealed. It bounds the memory of a boot or checkpoint.
const JOURNAL_BYTES_MAX: usize = 1 << 20;

/// An error in opening, reading or writing the store.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The data directory cannot be created.
    #[error("cannot create the data directory {0}: {1}")]
    Directory(PathBuf, std::io::Error),
    /// Another process has the store open.
    #[error("another process has {0} open\nhelp: stop that process, or give this node its own data directory")]
    InUse(PathBuf),
    /// The store is corrupted or has the format of another release.
    #[error(
        "the store {0} is damaged or was written by another release ({1})\n\
         help: start the release that wrote it, or move the data directory away so that the node starts empty and \
         catches up from the other replicas"
    )]
    Damaged(PathBuf, String),
    /// Any other failure, with the action that failed.
    #[error("the store {0} could not be {1}: {2}")]
    Failed(PathBuf, &'static str, Box<redb::Error>),
}

/// Creates the directory and empty files, and syncs their directory entries. Syncing a file does
/// not sync its entry, and a power cut that loses the entry loses the file's contents.
fn create_files(directory: &Path, files: impl IntoIterator<Item = PathBuf>) -> std::io::Result<()> {
    let first_existing = directory.ancestors().find(|ancestor| ancestor.exists()).unwrap_or(Path::new(""));
    std::fs::create_dir_all(directory)?;
    for file in files {
        File::options().write(true).create(true).truncate(false).open(file)?;
    }
    for ancestor_path in directory.ancestors() {
        // The last ancestor of a relative path is empty and stands for the working directory.
        File::open(if ancestor_path.as_os_str().is_empty() { Path::new(".") } else { ancestor_path })?.sync_all()?;
        if ancestor_path == first_existing {
            break;
        }
    }
    Ok(())
}

/// Calls `visit` with each change of an encoded group.
fn replay<'a>(number: u64, group: &'a [u8], mut visit: impl FnMut(Change<'a>)) -> Result<(), redb::Error> {
    let mut rest = group;
    while !rest.is_empty() {
        let Some((change, remaining)) = decode(rest) else {
            return Err(damaged(format_args!("cannot read commit group {number}")));
        };
        visit(change);
        rest = remaining;
    }
    Ok(())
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
    journals: [Mutex<Journal>; JOURNALS],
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
        let path = directory.join("store.redb");
        let journal_path = |index| directory.join(format!("store.journal-{index}"));
        if !path.exists() {
            if (0..JOURNALS).any(|index| journal_path(index).metadata().is_ok_and(|file| file.len() > 0)) {
                return Err(StoreError::Damaged(path, "the journals exist, but the table is missing".to_owned()));
            }
            create_files(directory, (0..JOURNALS).map(journal_path).chain([path.clone()]))
                .map_err(|error| StoreError::Directory(directory.to_owned(), error))?;
        }

        let table = match Table::open(&path) {
            Ok(table) => table,
            Err(DatabaseError::DatabaseAlreadyOpen) => return Err(StoreError::InUse(path)),
            Err(error) => return Err(store_error(path, "opened", error.into())),
        };
        let contents = table.read().map_err(|error| store_error(path.clone(), "read", error))?;
        let has_table = contents.is_some();
        let mut contents = contents.unwrap_or_default();

        // The table's file lock is held by now, so another process's journals are never touched.
        let open = |pair: u64, slot: u64| {
            // Each pair holds the table's segment or the next one, whichever has its parity.
            let segment = contents.segment + (contents.segment + pair) % 2;
            let journal = Journal::open(&journal_path(journal_of(segment, slot)), segment, journal_bytes_max);
            journal.map(Mutex::new).map_err(|error| store_error(path.clone(), "opened", redb::Error::Io(error)))
        };
        let journals = [open(0, 0)?, open(0, 1)?, open(1, 0)?, open(1, 1)?];
        let files = Files { path, table, journals };

        let recovered = if has_table {
            files.recover(&mut contents.entries, contents.next)
        } else {
            files.expect_no_group().map(|()| Recovered::default())
        };
        let Recovered { latest, next, has_groups } =
            recovered.map_err(|error| store_error(files.path.clone(), "read", error))?;

        let (mut segment, next) = (contents.segment, if has_table { next } else { 0 });
        if has_groups {
            // Skip both segments, so that a group after a gap is never mistaken for a later group
            // with the same number.
            segment += 2;
            let changes = latest.iter().map(|(key, value)| (key.as_slice(), value.as_deref()));
            let begun = files
                .table
                .commit(changes, &[], next, segment)
                .and_then(|()| files.begin_segments([segment, segment + 1]));
            begun.map_err(|error| store_error(files.path.clone(), "written", error))?;
        }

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

    /// Returns a label. A new store and a store of an earlier release have none.
    pub(crate) fn label(&self, name: &str) -> Result<Option<u64>, StoreError> {
        if !lock(&self.segments).has_table {
            return Ok(None);
        }
        self.files.table.label(name).map_err(|error| store_error(self.files.path.clone(), "read", error))
    }

    /// Stores labels and the changes that they require atomically. No group may have been written yet.
    pub(crate) fn relabel(&self, labels: Labels<'_>, batch: &WriteBatch) -> Result<(), StoreError> {
        let mut segments = lock(&self.segments);
        let puts = batch.puts.iter().map(|(key, value)| (key.as_slice(), Some(value.as_slice())));
        let changes = puts.chain(batch.deletes.iter().map(|key| (key.as_slice(), None)));
        self.check_write(self.files.begin())?;
        self.check_write(self.files.table.commit(changes, labels, segments.next, segments.current))?;
        segments.has_table = true;
        Ok(())
    }

    /// Waits for or performs the previous segment's checkpoint. All of its groups must be durable.
    fn wait_for_checkpoint(&self, segments: &mut Segments) -> Result<(), StoreError> {
        if let Some(checkpoint) = segments.checkpoint.take() {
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
        if segments.used[slot] + bytes > self.journal_bytes_max {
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
                self.check_write(journal.append(number, durable_end, group.encoded()).map_err(redb::Error::Io))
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
            let (files, segment) = (Arc::clone(&self.files), segments.current - 1);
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
    /// Checkpoints the journals, because the table detects corruption that a journal cannot.
    fn drop(&mut self) {
        if !self.is_healthy.load(Ordering::Acquire) {
            return;
        }
        if let Err(error) = self.close() {
            tracing::warn!("could not checkpoint the store; no data was lost: {error}");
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

/// The result of replaying the journals.
#[derive(Default)]
struct Recovered {
    /// The last change of each key in the replayed groups.
    latest: Latest,
    /// The number after the last valid group.
    next: u64,
    /// Whether the journals contain any group, including a discarded one.
    has_groups: bool,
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
        let mut latest = HashMap::new();
        for (number, group) in &groups {
            assert!(*number < next, "group {number} in a segment that ends before {next}");
            replay(*number, group, |(key, value)| {
                latest.insert(key, value);
            })?;
            yield_cpu();
        }
        let mut latest: Vec<Change<'_>> = latest.into_iter().collect();
        latest.sort_unstable();
        self.table.commit(latest, &[], next, segment + 1)?;
        self.begin_segments([segment + 2])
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

    /// Checks that the journals are empty, which they must be if the table was never initialized.
    fn expect_no_group(&self) -> Result<(), redb::Error> {
        let group_alone = |number, _, _: &[u8]| {
            Err(damaged(format_args!("the journal contains commit group {number}, but the table is missing")))
        };
        self.journals.iter().try_for_each(|journal| lock(journal).read(group_alone))
    }

    /// Replays the journals onto `entries`. `next` is the first group that is not in the table.
    fn recover(&self, entries: &mut Entries, mut next: u64) -> Result<Recovered, redb::Error> {
        let mut groups = BTreeMap::new();
        for (index, journal) in self.journals.iter().enumerate() {
            let journal = lock(journal);
            if !journal.has_header() {
                return Err(damaged(format_args!("journal {index} is missing or has no valid header")));
            }
            journal.read(|number, durable_end, group| {
                let is_in_right_journal = number % IN_FLIGHT_MAX as u64 == (index % IN_FLIGHT_MAX) as u64;
                if !is_in_right_journal || groups.insert(number, (durable_end, group.to_vec())).is_some() {
                    return Err(damaged(format_args!("commit group {number} is out of place")));
                }
                Ok(())
            })?;
        }

        let mut recovered = Recovered { has_groups: !groups.is_empty(), ..Recovered::default() };
        for (number, (durable_end, group)) in &groups {
            if *number != next {
                // A gap is valid only before the last group, and only if that group recorded the
                // missing one as not durable. Power was then lost with both groups in flight, so
                // neither was acknowledged.
                let follows_gap = *number == next + 1
                    && *durable_end == next
                    && groups.last_key_value().is_some_and(|(last, _)| last == number);
                if follows_gap {
                    break;
                }
                return Err(damaged(format_args!("commit group {number} is out of place; expected group {next}")));
            }

            next += 1;
            replay(*number, group, |(key, value)| {
                match value {
                    Some(value) => drop(entries.insert(key.to_vec(), value.to_vec())),
                    None => drop(entries.remove(key)),
                }
                recovered.latest.insert(key.to_vec(), value.map(<[u8]>::to_vec));
            })?;
        }

        recovered.next = next;
        Ok(recovered)
    }
}

/// Converts a redb error, distinguishing corruption from other failures.
fn store_error(path: PathBuf, action: &'static str, error: redb::Error) -> StoreError {
    use std::io::ErrorKind::{InvalidData, UnexpectedEof};
    match error {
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
