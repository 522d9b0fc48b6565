//! Tests that a damaged store is either complete or refused and unmodified, and that a crash never
//! causes a refusal.

use std::sync::LazyLock;

use proptest::sample::Index;

use super::*;

const TABLE: &str = "store.redb";
const WATERMARK: &str = "store.watermark";
const PAGE_BYTES: usize = 4096;
const SECTOR_BYTES: usize = 512;

/// The contents of each file in a data directory.
#[derive(Clone, Default, PartialEq)]
struct Image(BTreeMap<String, Vec<u8>>);

impl Image {
    fn of(directory: &Path) -> Image {
        let files = std::fs::read_dir(directory).unwrap().map(Result::unwrap);
        Image(
            files.map(|file| (file.file_name().into_string().unwrap(), std::fs::read(file.path()).unwrap())).collect(),
        )
    }

    fn with(mut self, name: &str, bytes: &[u8]) -> Image {
        self.0.insert(name.to_owned(), bytes.to_vec());
        self
    }

    fn without(mut self, name: &str) -> Image {
        self.0.remove(name);
        self
    }

    fn to_directory(&self) -> tempfile::TempDir {
        let directory = memory_directory();
        for (name, bytes) in &self.0 {
            std::fs::write(directory.path().join(name), bytes).unwrap();
        }
        directory
    }

    /// Returns the number of keys, after checking their values, or `None` if the store is refused.
    fn keys(&self) -> Option<usize> {
        let directory = self.to_directory();
        match Store::open(directory.path()) {
            Ok((_, recovered)) => {
                let keys = recovered.entries.len();
                assert!(recovered.entries.into_iter().eq((0..keys).flat_map(|key| numbered(key).puts)), "wrong data");
                Some(keys)
            }
            Err(error) => {
                assert!(matches!(error, StoreError::Damaged(..)), "{error}");
                assert!(Image::of(directory.path()) == *self, "the refused store was modified: {error}");
                None
            }
        }
    }
}

/// Returns the write of a key. Some values are too large for the journals of [`HISTORY`].
fn numbered(key: usize) -> WriteBatch {
    put(&format!("{key:03}"), &"v".repeat(if key % 20 == 17 { 1_200 } else { 200 + key }))
}

/// The files of a store at a moment at which all of its `keys` are acknowledged.
struct Moment {
    image: Image,
    keys: usize,
    is_closed: bool,
}

/// A store after each write, checkpoint, close and start. A new store is larger and thus slower to
/// copy, so the history begins after a first close.
static HISTORY: LazyLock<Vec<Moment>> = LazyLock::new(|| {
    let directory = memory_directory();
    let open = || Store::open_with(directory.path(), 1_000).unwrap().0;
    apply(&open(), &[numbered(0)]);
    let mut history = Vec::new();
    let moment = |keys| Moment { image: Image::of(directory.path()), keys, is_closed: false };
    for keys in [1..30, 30..45] {
        let store = open();
        history.push(moment(keys.start));
        store.relabel(&[("label", 1)], &numbered(keys.start)).unwrap();
        history.push(moment(keys.start + 1));
        for key in keys.clone().skip(1) {
            apply_with(&store, &group(&[numbered(key)]), false).unwrap();
            history.push(moment(key + 1));
            if key % 3 == 0 {
                store.note_durable(store.next());
                store.wait_until_idle();
                history.push(moment(key + 1));
            }
        }
        drop(store);
        history.push(Moment { is_closed: true, ..moment(keys.end) });
    }
    history
});

#[derive(Clone, Copy, Debug)]
enum Damage {
    Delete,
    Empty,
    Zero,
    Truncate,
    TruncateToPage,
    ZeroEnd,
    FlipBit,
    /// Flips a bit near the start of a page, where redb keeps lengths and offsets.
    FlipHeaderBit,
    OlderCopy,
}

impl Damage {
    fn any() -> impl Strategy<Value = Damage> {
        use Damage::{Delete, Empty, FlipBit, FlipHeaderBit, OlderCopy, Truncate, TruncateToPage, Zero, ZeroEnd};
        proptest::sample::select(vec![
            Delete,
            Empty,
            Zero,
            Truncate,
            TruncateToPage,
            ZeroEnd,
            FlipBit,
            FlipHeaderBit,
            OlderCopy,
        ])
    }

    fn apply(self, image: &mut Image, name: &str, position: Index, past: &[Moment]) {
        let bytes = image.0.get_mut(name).unwrap();
        let bit = position.index(8 * bytes.len());
        let at = bit / 8;
        let page = at - at % PAGE_BYTES;
        match self {
            Damage::Delete => drop(image.0.remove(name)),
            Damage::Empty => bytes.clear(),
            Damage::Zero => bytes.fill(0),
            Damage::Truncate => bytes.truncate(at),
            Damage::TruncateToPage => bytes.truncate(page),
            Damage::ZeroEnd => bytes[at..].fill(0),
            Damage::FlipBit => bytes[at] ^= 1 << (bit % 8),
            Damage::FlipHeaderBit => bytes[page + at % 32] ^= 1 << (bit % 8),
            Damage::OlderCopy => bytes.clone_from(&position.get(past).image.0[name]),
        }
    }
}

/// Chooses the files to damage. The watermark is only damaged alone.
fn damaged_files() -> impl Strategy<Value = Vec<String>> {
    let journals: Vec<_> = (0..JOURNALS).map(journal_name).collect();
    let data_files = [journals.clone(), vec![TABLE.to_owned()]].concat();
    prop_oneof![
        3 => Just(vec![TABLE.to_owned()]),
        2 => Just(journals),
        3 => proptest::sample::subsequence(data_files, 1..=JOURNALS + 1),
        1 => Just(vec![WATERMARK.to_owned()]),
    ]
}

proptest! {
    #[test]
    fn a_damaged_store_is_complete_or_refused(
        moment: Index, names in damaged_files(), damage in Damage::any(), position: Index,
    ) {
        let moment = moment.index(HISTORY.len());
        let mut image = HISTORY[moment].image.clone();
        for name in names {
            damage.apply(&mut image, &name, position, &HISTORY[..=moment]);
        }
        if let Some(keys) = image.keys() {
            prop_assert_eq!(keys, HISTORY[moment].keys);
        }
    }

    /// Any sectors of the next write or checkpoint survive, together with any earlier watermark.
    #[test]
    fn a_store_opens_after_a_power_cut(moment: Index, watermark: Index, lost_sectors: [bool; 13]) {
        let moment = moment.index(HISTORY.len() - 1);
        let before = &HISTORY[moment];
        let after = &HISTORY[moment + 1];
        let mut image = after.image.clone();
        // A start or a close syncs the table several times, so its sectors do not mix freely.
        if !before.is_closed && !after.is_closed {
            for (name, bytes) in &mut image.0 {
                let mut old = before.image.0[name].clone();
                old.resize(old.len().max(bytes.len()), 0);
                let sectors = old.chunks_mut(SECTOR_BYTES).zip(bytes.chunks(SECTOR_BYTES));
                for ((old, new), _) in sectors.zip(lost_sectors.iter().cycle()).filter(|(_, is_lost)| !**is_lost) {
                    old[..new.len()].copy_from_slice(new);
                }
                *bytes = old;
            }
        }
        let keys = image.with(WATERMARK, &watermark.get(&HISTORY[..=moment]).image.0[WATERMARK]).keys();
        prop_assert!(keys == Some(before.keys) || keys == Some(after.keys), "{keys:?} after moment {moment}");
    }
}

/// Returns the files of a store that is killed after each of `keys` writes.
fn killed_after_each_write(keys: usize) -> Vec<Image> {
    let directory = memory_directory();
    let (store, _) = Store::open(directory.path()).unwrap();
    let write = |key| {
        apply(&store, &[numbered(key)]);
        Image::of(directory.path())
    };
    (0..keys).map(write).collect()
}

#[test]
fn journals_that_end_at_an_earlier_record_are_refused() {
    let mut images = killed_after_each_write(6);
    let last = images.pop().unwrap();
    for (key, image) in images.into_iter().enumerate() {
        assert_eq!(image.keys(), Some(key + 1), "a backup of all files opens");
        assert_eq!(image.with(WATERMARK, &last.0[WATERMARK]).keys(), None, "after key {key}");
    }
}

#[test]
fn a_flipped_bit_in_the_header_of_the_table_loses_nothing() {
    // These are the flags and the layout, which have no checksum.
    for bit in 9 * 8..32 * 8 {
        for moment in &HISTORY[HISTORY.len() - 2..] {
            let mut image = moment.image.clone();
            image.0.get_mut(TABLE).unwrap()[bit / 8] ^= 1 << (bit % 8);
            assert!(image.keys().is_none_or(|keys| keys == moment.keys), "bit {bit}");
        }
    }
}

/// By default, redb trusts the pages of a file that was closed, and panics on an invalid offset.
#[test]
fn a_flipped_bit_in_any_page_of_a_closed_table_causes_no_panic() {
    let closed = HISTORY.last().unwrap();
    for at in (7..closed.image.0[TABLE].len()).step_by(PAGE_BYTES) {
        let mut image = closed.image.clone();
        image.0.get_mut(TABLE).unwrap()[at] ^= 64;
        assert!(image.keys().is_none_or(|keys| keys == closed.keys), "byte {at}");
    }
}

#[test]
fn a_table_from_before_a_relabeling_is_refused() {
    for moment in &HISTORY[1..4] {
        assert_eq!(moment.image.clone().with(TABLE, &HISTORY[0].image.0[TABLE]).keys(), None);
    }
}

#[test]
fn a_store_whose_files_are_all_empty_is_refused() {
    let mut image = HISTORY[0].image.clone();
    for bytes in image.0.values_mut() {
        bytes.clear();
    }
    assert_eq!(image.keys(), None);
}

#[test]
fn a_torn_watermark_is_accepted() {
    let old = &HISTORY[2].image.0[WATERMARK];
    let Moment { image, keys, .. } = &HISTORY[3];
    for length in 0..old.len() {
        let torn = [&image.0[WATERMARK][..length], &old[length..]].concat();
        assert_eq!(image.clone().with(WATERMARK, &torn).keys(), Some(*keys), "{length} bytes");
    }
}

#[test]
fn the_watermark_covers_groups_that_finish_out_of_order() {
    let (directory, store) = begun();
    write_with_gaps(&store, &[(1, 0), (0, 0)], 2);
    assert_eq!(Watermark::read(&Directory(directory.path().to_owned())).unwrap(), Some(store.next()));
}

#[test]
fn a_store_without_a_watermark_opens_and_gets_one() {
    let Moment { image, keys, .. } = &HISTORY[HISTORY.len() - 2];
    let released = image.clone().without(WATERMARK);
    assert_eq!(released.keys(), Some(*keys));
    assert_eq!(released.clone().with(TABLE, b"").keys(), None);
    let directory = released.with("store.watermark.new", b"torn").to_directory();
    drop(Store::open(directory.path()).unwrap());
    assert_eq!(Image::of(directory.path()).0[WATERMARK], image.0[WATERMARK]);
}

#[test]
fn an_interrupted_creation_is_completed() {
    let directory = memory_directory();
    let _store = Store::open(directory.path()).unwrap();
    let created = Image::of(directory.path()).0.remove(TABLE).unwrap();
    let without_magic = [&[0; 9], &created[9..]].concat();
    for table in [&[][..], &vec![0; created.len()], &without_magic[..SECTOR_BYTES], &without_magic, &created] {
        let directory = Image::default().with(TABLE, table).with(&journal_name(1), b"").to_directory();
        let (store, _) = Store::open(directory.path()).unwrap();
        for key in 0..3 {
            apply(&store, &[numbered(key)]);
        }
        assert_eq!(Image::of(directory.path()).keys(), Some(3));
    }
}

#[test]
fn a_checkpoint_does_not_hide_damage_to_an_open_journal() {
    for is_zeroed in [false, true] {
        let directory = memory_directory();
        let (store, _) = Store::open(directory.path()).unwrap();
        for key in 0..2 {
            apply(&store, &[numbered(key)]);
        }
        let path = directory.path().join(journal_name(3));
        let journal = std::fs::File::options().write(true).open(path).unwrap();
        journal.set_len(LOG_OFFSET as u64).unwrap();
        if is_zeroed {
            journal.set_len(store.ends()[3] as u64).unwrap();
        }
        assert!(matches!(store.close(), Err(StoreError::Damaged(..))));
        drop(store);
        assert_eq!(Image::of(directory.path()).keys(), None);
    }
}

#[test]
fn a_checkpoint_refuses_journals_that_lack_a_group() {
    let (_directory, store) = begun();
    write_with_gaps(&store, &[(0, 0)], 2);
    assert!(matches!(store.close(), Err(StoreError::Damaged(..))));
}
