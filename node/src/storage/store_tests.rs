//! Tests of the store's contents after crashes, torn writes, corruption and full disks.

use hearsay_core::WriteBatch;
use proptest::prelude::*;

use super::*;
use crate::storage::journal::LOG_OFFSET;
use crate::storage::table::Table;

#[path = "recovery_tests.rs"]
mod recovery;

fn put(key: &str, value: &str) -> WriteBatch {
    WriteBatch { puts: vec![(key.into(), value.into())], deletes: vec![] }
}

fn group(batches: &[WriteBatch]) -> Group {
    let mut group = Group::default();
    for batch in batches {
        group.push(batch);
    }
    group
}

/// Writes a group with no other in flight. The store is notified of its durability only if
/// `settles`.
fn apply_with(store: &Store, group: &Group, settles: bool) -> Result<(), StoreError> {
    let number = store.next();
    let place = store.place(number, group, &Counters::default())?;
    store.write(number, number, place, group)?;
    if settles {
        store.note_durable(number + 1);
    }
    Ok(())
}

fn apply(store: &Store, batches: &[WriteBatch]) {
    apply_with(store, &group(batches), true).unwrap();
}

impl Store {
    /// Returns whether all groups are in the table.
    fn is_checkpointed(&self) -> bool {
        let segments = lock(&self.segments);
        segments.checkpoint.is_none() && segments.sealed.is_none() && segments.used == [0; IN_FLIGHT_MAX]
    }

    /// Waits for a running checkpoint, without starting one.
    fn wait_until_idle(&self) {
        let mut segments = lock(&self.segments);
        let sealed = segments.sealed.take();
        self.wait_for_checkpoint(&mut segments).unwrap();
        segments.sealed = sealed;
    }

    /// Returns the file offset at which each journal appends its next group.
    fn ends(&self) -> [usize; JOURNALS] {
        std::array::from_fn(|index| LOG_OFFSET + lock(&self.files.journals[index]).bytes())
    }
}

/// A copy of a store's files.
#[derive(Clone)]
struct Stored {
    table: Vec<u8>,
    journals: [Vec<u8>; JOURNALS],
    watermark: Vec<u8>,
}

/// The tests open thousands of stores, and a memory file system makes their syncs free.
fn memory_directory() -> tempfile::TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

fn journal_name(index: usize) -> String {
    format!("store.journal-{index}")
}

impl Stored {
    /// Copies the files of a store. For an open and idle store, this is the state after a kill.
    fn read_from(directory: &Path) -> Stored {
        let read = |name: &str| std::fs::read(directory.join(name)).unwrap();
        let journals = std::array::from_fn(|index| read(&journal_name(index)));
        Stored { table: read("store.redb"), journals, watermark: read("store.watermark") }
    }

    fn write_to(&self, directory: &Path) {
        std::fs::write(directory.join("store.redb"), &self.table).unwrap();
        std::fs::write(directory.join("store.watermark"), &self.watermark).unwrap();
        for (index, journal) in self.journals.iter().enumerate() {
            std::fs::write(directory.join(journal_name(index)), journal).unwrap();
        }
    }

    fn with_journal(&self, index: usize, bytes: impl Into<Vec<u8>>) -> Stored {
        let mut changed = self.clone();
        changed.journals[index] = bytes.into();
        changed
    }

    fn with_table(&self, bytes: &[u8]) -> Stored {
        Stored { table: bytes.to_vec(), ..self.clone() }
    }

    /// Opens a store on these files, returns its contents and closes it.
    fn open(&self) -> Result<RecoveredState, StoreError> {
        let directory = memory_directory();
        self.write_to(directory.path());
        Store::open(directory.path()).map(|(_, recovered)| recovered)
    }

    fn refused(&self) -> String {
        let error = self.open().unwrap_err();
        assert!(matches!(error, StoreError::Damaged(..)), "{error}");
        assert!(error.to_string().contains("store.redb is damaged"), "{error}");
        assert!(error.to_string().contains("move the data directory away"), "{error}");
        error.to_string()
    }
}

#[test]
fn batches_are_recovered_in_order() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("new").join("deep");
    let (store, recovered) = Store::open(&data).unwrap();
    assert!(recovered.entries.is_empty());
    let deletion = WriteBatch { puts: vec![("c".into(), "3".into())], deletes: vec!["b".into(), "absent".into()] };
    let batches = [put("a", "old"), put("b", "2"), put("a", "new"), deletion];
    let expected = [("a".into(), "new".into()), ("c".into(), "3".into())];
    // The first group initializes the table, and the others go to two journals.
    for _ in 0..3 {
        apply(&store, &batches);
        assert_eq!(Stored::read_from(&data).open().unwrap().entries, expected);
    }
    apply(&store, &[put("d", "last")]);
    assert!(!store.is_checkpointed());
    drop(store);
    let closed = Stored::read_from(&data);
    let expected = [&expected[..], &[("d".into(), "last".into())]].concat();
    let (store, recovered) = Store::open(&data).unwrap();
    assert_eq!(recovered.entries, expected);
    drop(store);
    let without_journals = closed.journals.clone().map(|journal| journal[..LOG_OFFSET].to_vec());
    let table_alone = Stored { journals: without_journals, ..closed };
    assert_eq!(table_alone.open().unwrap().entries, expected, "a closed store has all its data in the table");
}

fn batch() -> impl Strategy<Value = WriteBatch> {
    let key = || proptest::collection::vec(0_u8..4, 1..3);
    let puts = proptest::collection::vec((key(), proptest::collection::vec(any::<u8>(), 0..30)), 0..4);
    (puts, proptest::collection::vec(key(), 0..2)).prop_map(|(puts, deletes)| WriteBatch { puts, deletes })
}

proptest! {
    // Each case syncs a file some dozens of times.
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// Compares the store with a map. The journal size varies from always writing through to never
    /// sealing a segment. The store is reopened every few groups, after a close or a kill, with or
    /// without a pending checkpoint.
    #[test]
    fn the_recovered_state_matches_a_map(
        boots in proptest::collection::vec(
            (any::<bool>(), proptest::collection::vec(proptest::collection::vec(batch(), 1..4), 0..12)), 1..4),
        journal_bytes_max in prop_oneof![Just(0_usize), 1_usize..400, Just(JOURNAL_BYTES_MAX)],
    ) {
        let directory = tempfile::tempdir().unwrap();
        let mut model = BTreeMap::new();
        for (is_killed, groups) in boots {
            let (store, recovered) = Store::open_with(directory.path(), journal_bytes_max).unwrap();
            prop_assert_eq!(recovered.entries, model.clone().into_iter().collect::<Vec<_>>());
            for batches in groups {
                apply(&store, &batches);
                for batch in batches {
                    model.extend(batch.puts);
                    batch.deletes.iter().for_each(|key| drop(model.remove(key)));
                }
                prop_assert!(store.ends().iter().all(|end| *end <= LOG_OFFSET + (1 + OVERFLOW_MIN) * journal_bytes_max));
            }
            store.wait_until_idle();
            let files = Stored::read_from(directory.path());
            drop(store);
            if is_killed {
                files.write_to(directory.path());
            }
        }
        let (_, recovered) = Store::open_with(directory.path(), journal_bytes_max).unwrap();
        prop_assert_eq!(recovered.entries, model.into_iter().collect::<Vec<_>>());
    }
}

#[test]
fn a_store_in_use_is_rejected_and_left_untouched() {
    let directory = tempfile::tempdir().unwrap();
    let (store, _) = Store::open(directory.path()).unwrap();
    for number in 0..3 {
        apply(&store, &[put("key", &number.to_string())]);
    }
    let error = Store::open(directory.path()).unwrap_err();
    assert!(matches!(error, StoreError::InUse(_)), "{error}");
    assert!(error.to_string().contains("another process"), "{error}");
    assert!(!store.is_checkpointed());
    let recovered = Stored::read_from(directory.path()).open().unwrap();
    assert_eq!(recovered.entries, [("key".into(), "2".into())], "the journals of the open store are untouched");
}

/// A store with 50 keys spread over the table and two segments, after a close and after a kill.
struct Specimen {
    closed: Stored,
    killed: Stored,
    complete: RecoveredState,
    /// The contents of the killed store without its last group, which is in journal 3.
    but_last: RecoveredState,
    /// The files before the last group was written.
    before: Stored,
    /// The byte range of the last group in journal 3.
    last: std::ops::Range<usize>,
    /// The end offset of each journal's last group.
    ends: [usize; JOURNALS],
}

fn specimen() -> Specimen {
    let directory = tempfile::tempdir().unwrap();
    let (store, _) = Store::open_with(directory.path(), 4_000).unwrap();
    let mut killed: Option<(Stored, usize)> = None;
    let mut before = None;
    for number in 0..72_u32 {
        let value = "v".repeat(200 + number as usize % 40);
        // Leave the second-to-last segment without a checkpoint.
        apply_with(&store, &group(&[put(&format!("key-{:03}", number * 7 % 50), &value)]), number < 50).unwrap();
        store.wait_until_idle();
        before = killed.replace((Stored::read_from(directory.path()), store.ends()[3]));
    }
    let (killed, end) = killed.unwrap();
    let (before, begin) = before.unwrap();
    let ends = store.ends();
    assert!(lock(&store.segments).sealed.is_some(), "two segments are in the journals");
    drop(store);
    let closed = Stored::read_from(directory.path());
    let complete = killed.open().unwrap();
    assert_eq!(complete.entries.len(), 50);
    assert_eq!(closed.open().unwrap().entries, complete.entries);
    let but_last = before.open().unwrap();
    assert_ne!(but_last.entries, complete.entries);
    assert!(ends.iter().all(|end| 1_000 < *end) && begin < end);
    assert!(end + 500 < killed.journals[3].len(), "data of an earlier segment follows");
    Specimen { closed, killed, complete, but_last, before, last: begin..end, ends }
}

/// Opens the store with one byte corrupted.
fn flipped(files: &Stored, journal: Option<usize>, at: usize) -> Result<RecoveredState, StoreError> {
    let mut files = files.clone();
    journal.map_or(&mut files.table, |index| &mut files.journals[index])[at] ^= 0x55;
    files.open()
}

#[test]
fn a_flipped_byte_is_never_served() {
    let specimen = specimen();
    for files in [&specimen.closed, &specimen.killed] {
        let mut refused = 0;
        for at in (0..files.table.len()).step_by(997) {
            match flipped(files, None, at) {
                Ok(recovered) => assert_eq!(recovered.entries, specimen.complete.entries, "byte {at}"),
                Err(error) => refused += usize::from(matches!(error, StoreError::Damaged(..))),
            }
        }
        assert!(refused > 10, "only {refused}");
    }
}

#[test]
fn a_flipped_byte_of_a_journal_is_refused_unless_it_is_unused() {
    let specimen = specimen();
    for (is_killed, files) in [(false, &specimen.closed), (true, &specimen.killed)] {
        for (index, journal) in files.journals.iter().enumerate() {
            for at in (0..journal.len()).step_by(31) {
                let case = format!("byte {at} of journal {index}, killed: {is_killed}");
                let opened = flipped(files, Some(index), at);
                // Bytes after `end` are left from earlier segments. A closed store has no live
                // groups.
                let end = if is_killed { specimen.ends[index] } else { LOG_OFFSET };
                match opened {
                    Err(error) => {
                        assert!(at < end, "{case}: {error}");
                        assert!(matches!(error, StoreError::Damaged(..)), "{case}: {error}");
                    }
                    Ok(_) if at < end => panic!("{case} was accepted"),
                    Ok(recovered) => assert_eq!(recovered.entries, specimen.complete.entries, "{case}"),
                }
            }
        }
    }
}

#[test]
fn a_corrupted_store_is_rejected_with_advice() {
    let Specimen { closed, killed, .. } = specimen();
    for complete in [closed, killed] {
        let table = &complete.table;
        let value = table.windows(100).position(|window| window == [b'v'; 100]).unwrap();
        let mut flipped = table.clone();
        // Corrupt every copy of the pages, so that it does not matter which are in use.
        for byte in flipped[value..].iter_mut().filter(|byte| **byte == b'v') {
            *byte = b'w';
        }
        for damaged in [&flipped[..], &table[..table.len() / 2], b"another file"] {
            complete.with_table(damaged).refused();
        }
        for index in 0..JOURNALS {
            for damaged in ["", "another file", "another file that is longer than a title"] {
                let reason = complete.with_journal(index, damaged).refused();
                assert!(reason.contains(&format!("journal {index} is missing or has no valid header")), "{reason}");
            }
        }
    }
}

#[test]
fn a_torn_group_is_discarded_and_the_store_remains_usable() {
    let Specimen { killed, but_last, before, last, .. } = specimen();
    let directory = tempfile::tempdir().unwrap();
    for length in last.step_by(23) {
        let half = &killed.journals[3][..length];
        let rest = killed.journals[3].len() - length;
        for tail in [vec![0; rest], vec![0xa5; rest], vec![], before.journals[3][length..].to_vec()] {
            before.with_journal(3, [half, &tail].concat()).write_to(directory.path());
            let (store, recovered) = Store::open(directory.path()).unwrap();
            assert_eq!(recovered.entries, but_last.entries, "after {length} bytes");
            apply(&store, &[put("zz", "later")]);
            let entries = Stored::read_from(directory.path()).open().unwrap().entries;
            assert_eq!(entries.last(), Some(&("zz".into(), "later".into())), "after {length} bytes");
            assert_eq!(entries.len(), but_last.entries.len() + 1);
        }
    }
}

/// Places `groups` groups but writes only those in `written`, as if the others were in flight. Each
/// entry has a group's index and its `durable_end`, both relative to the first group.
fn write_with_gaps(store: &Store, written: &[(u64, u64)], groups: u64) {
    let first = store.next();
    let make_group = |number: u64| group(&[put("key", &format!("group {number}")), put(&format!("key {number}"), "")]);
    let places: Vec<_> =
        (0..groups).map(|index| store.place(first + index, &make_group(index), &Counters::default())).collect();
    for (index, durable_end) in written {
        let place = *places[*index as usize].as_ref().unwrap();
        store.write(first + index, first + durable_end, place, &make_group(*index)).unwrap();
    }
}

/// A store with two groups, one in the table and one in a journal.
fn begun() -> (tempfile::TempDir, Store) {
    let directory = tempfile::tempdir().unwrap();
    let (store, _) = Store::open(directory.path()).unwrap();
    apply(&store, &[put("key", "made")]);
    apply(&store, &[put("key", "before")]);
    (directory, store)
}

#[test]
fn a_group_after_a_gap_is_discarded_permanently() {
    let (directory, store) = begun();
    write_with_gaps(&store, &[(1, 0)], 2);
    let files = Stored::read_from(directory.path());
    let again = tempfile::tempdir().unwrap();
    files.write_to(again.path());
    let (store, recovered) = Store::open(again.path()).unwrap();
    assert_eq!(recovered.entries, [("key".into(), "before".into())]);
    // The numbers of the discarded group and the missing group are reused.
    apply(&store, &[put("other", "1")]);
    let recovered = Stored::read_from(again.path()).open().unwrap();
    assert_eq!(recovered.entries, [("key".into(), "before".into()), ("other".into(), "1".into())]);
    apply(&store, &[put("other", "2")]);
    assert_eq!(Stored::read_from(again.path()).open().unwrap().entries[1], ("other".into(), "2".into()));
}

#[test]
fn groups_written_out_of_order_are_recovered_in_order() {
    let (directory, store) = begun();
    write_with_gaps(&store, &[(1, 0), (0, 0)], 2);
    let entries = Stored::read_from(directory.path()).open().unwrap().entries;
    assert_eq!(entries.len(), 3);
    assert_eq!(entries[0], ("key".into(), "group 1".into()));
}

#[test]
fn a_gap_that_no_power_cut_can_cause_is_rejected() {
    // Either a later group recorded the missing group as durable, or the gap is too far back.
    for written in [&[(1, 1)][..], &[(1, 0), (2, 0)], &[(1, 0), (3, 2)], &[(2, 2)], &[(0, 0), (3, 2)]] {
        let (directory, store) = begun();
        write_with_gaps(&store, written, 4);
        let reason = Stored::read_from(directory.path()).refused();
        assert!(reason.contains("is out of place"), "{written:?}: {reason}");
    }
}

/// Power can fail right after a checkpoint, while the journals still contain the old groups.
#[test]
fn checkpointed_groups_are_invisible_to_later_segments() {
    let directory = tempfile::tempdir().unwrap();
    let (store, _) = Store::open_with(directory.path(), 1_000).unwrap();
    apply(&store, &[put("made", "first")]);
    for (key, value) in [("a", "old"), ("b", "old"), ("c", "old"), ("d", "old")] {
        apply(&store, &[put(key, value)]);
    }
    let journals = Stored::read_from(directory.path()).journals;
    // Each of these groups is too large for a journal and therefore ends a segment.
    for key in ["a", "b"] {
        apply(&store, &[put(key, &"n".repeat(1_000))]);
    }
    assert!(store.is_checkpointed());
    let files = Stored::read_from(directory.path());
    assert!(files.journals == journals, "nothing is erased");
    let expected = files.open().unwrap().entries;
    assert_eq!(expected.len(), 5);
    assert_eq!(expected[0], ("a".into(), vec![b'n'; 1_000]));

    // These groups are as long as the old first groups, so intact old records follow them.
    for key in ["x", "y"] {
        apply(&store, &[put(key, "new")]);
        let after = Stored::read_from(directory.path());
        for (index, end) in store.ends().into_iter().enumerate() {
            assert_eq!(after.journals[index].len(), journals[index].len());
            assert_eq!(after.journals[index][end..], journals[index][end..]);
        }
        let entries = after.open().unwrap().entries;
        assert_eq!(entries.last(), Some(&(key.into(), "new".into())));
        assert_eq!(entries[..expected.len()], expected);
    }
    let [.., second, third] = Stored::read_from(directory.path()).journals;
    assert!(second != journals[2] && third != journals[3], "the same pair of journals is reused");
}

/// A segment must not be overwritten before it is durable in the table.
#[test]
fn writers_wait_for_the_checkpoint_of_the_previous_segment() {
    let directory = tempfile::tempdir().unwrap();
    let (store, _) = Store::open_with(directory.path(), 300).unwrap();
    let value = |number: u64| format!("{number:0100}");
    let counters = Counters::default();
    let mut written = 1;
    apply(&store, &[put("key 0", &value(0))]);

    let files = Arc::clone(&store.files);
    // Block the checkpoint of the first segment.
    let held = files.table.hold();
    let has_space = |used: &usize| used + 150 <= 300 * (1 + OVERFLOW_MIN);
    while lock(&store.segments).current < 2 || lock(&store.segments).used.iter().any(has_space) {
        apply(&store, &[put(&format!("key {written}"), &value(written))]);
        written += 1;
    }
    assert!(lock(&store.segments).checkpoint.is_some());

    std::thread::scope(|scope| {
        let (placed, is_placed) = std::sync::mpsc::channel();
        let store = &store;
        let counters = &counters;
        scope.spawn(move || {
            let next = group(&[put(&format!("key {written}"), &value(written))]);
            let place = store.place(written, &next, counters).unwrap();
            let _ = placed.send(());
            store.write(written, written, place, &next).unwrap();
        });

        let begun = std::time::Instant::now();
        while counters.store_fold_waits.count() == 0 {
            assert!(begun.elapsed().as_secs() < 60, "the writer did not wait");
            std::thread::yield_now();
        }

        let waits = is_placed.recv_timeout(std::time::Duration::from_millis(100)).is_err();
        let entries = Stored::read_from(directory.path()).open().unwrap().entries;
        drop(held);
        assert!(waits, "a group overwrote groups that were not checkpointed");
        assert_eq!(entries.len() as u64, written, "all groups are in the journals");
    });

    store.note_durable(written + 1);
    store.wait_until_idle();
    assert_eq!(Stored::read_from(directory.path()).open().unwrap().entries.len() as u64, written + 1);
}

#[test]
fn a_journal_with_a_group_missing_or_without_its_table_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let (store, _) = Store::open(directory.path()).unwrap();
    for number in 0..7 {
        // Each record is 64 bytes, like the mask, so records stay valid when one is removed.
        apply(&store, &[put("key", &format!("{number:029}"))]);
    }
    assert_eq!(
        store.ends(),
        [0, 0, 3, 3].map(|records| LOG_OFFSET + 64 * records),
        "the first group creates the table"
    );
    let files = Stored::read_from(directory.path());

    for index in [2, 3] {
        let journal = &files.journals[index];
        for record in [0, 1] {
            let begin = LOG_OFFSET + 64 * record;
            let end = LOG_OFFSET + 64 * (record + 1);
            let reason = files.with_journal(index, [&journal[..begin], &journal[end..]].concat()).refused();
            assert!(reason.contains("is out of place"), "{reason}");
        }
    }

    let [a, b, c, d] = files.journals.clone();
    let swapped = Stored { journals: [a, b, d, c], ..files.clone() }.refused();
    assert!(swapped.contains("is out of place"), "{swapped}");

    let new = tempfile::tempdir().unwrap();
    drop(Store::open(new.path()).unwrap());
    let empty = Stored::read_from(new.path());
    // Power failed when at most the header had been written.
    for bytes in [0, LOG_OFFSET / 2, LOG_OFFSET] {
        let begun = empty.with_journal(2, &files.journals[2][..bytes]);
        assert!(begun.open().unwrap().entries.is_empty());
    }

    let path = new.path().join("a group alone");
    std::fs::write(&path, "").unwrap();
    let mut journal = Journal::open(&path, 1, 1_000).unwrap();
    journal.begin().unwrap();
    journal.append(0, 0, b"").unwrap();
    let reason = empty.with_journal(2, std::fs::read(&path).unwrap()).refused();
    assert!(reason.contains("the table is missing"), "{reason}");
}

#[test]
fn an_unrelated_log_and_a_corrupted_group_number_are_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let (store, _) = Store::open(directory.path()).unwrap();
    apply(&store, &[put("key", "value")]);
    drop(store);
    let path = directory.path().join("another");
    let another = wal_db::Wal::open(&path).unwrap();
    let _at = another.append_and_sync(b"another's log, and longer than a title").unwrap();
    let reason = Stored::read_from(directory.path()).with_journal(1, std::fs::read(&path).unwrap()).refused();
    assert!(reason.contains("has no valid header"), "{reason}");

    let table = Table::open(&directory.path().join("store.redb"), false).unwrap();
    table.enable_writes().unwrap();
    table.forge_next();
    drop(table);
    let reason = Stored::read_from(directory.path()).refused();
    assert!(reason.contains("checksum mismatch in the next group number"), "{reason}");
}

#[test]
fn a_failed_store_is_not_checkpointed_on_drop() {
    let directory = tempfile::tempdir().unwrap();
    let (store, _) = Store::open(directory.path()).unwrap();
    for number in 0..3 {
        apply(&store, &[put("key", &number.to_string())]);
    }
    let before = Stored::read_from(directory.path());
    let failed = store.check_write(Err(redb::Error::Io(std::io::ErrorKind::StorageFull.into())));
    assert!(failed.is_err());
    drop(store);
    assert!(Stored::read_from(directory.path()).journals == before.journals);
    assert_eq!(Stored::read_from(directory.path()).open().unwrap().entries, [("key".into(), "2".into())]);
}
