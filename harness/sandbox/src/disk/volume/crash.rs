//! Power cuts, wipes and corruption: the events that replace the cached tree with the durable tree.
//!
//! A clean power cut loses everything that is not durable. A torn power cut first performs a random
//! part of the pending work, in an order that the file system allows.

use std::collections::BTreeMap;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{DirtyFile, SyncScope, Volume};
use crate::disk::damage::{Damage, DamageKind};
use crate::disk::journal::Record;
use crate::disk::pages::{PAGE, PAGE_BYTES};
use crate::disk::tree::{Change, Ino, Kind, Tree};

/// The number of bytes that the device writes atomically.
pub(super) const SECTOR: usize = 512;
/// The probabilities that a dirty sector or page survives. Each file uses one of them, so that
/// large files can also survive almost completely or hardly at all.
const SURVIVAL_RATES: [f64; 6] = [0.1, 0.5, 0.5, 0.5, 0.9, 1.0];
/// The probability that a file's new length survives regardless of its data.
const LENGTH_SURVIVAL_RATE: f64 = 0.25;

/// The effect of a power cut on unsynced data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Loss {
    /// The number of files that had unsynced data.
    pub files: u64,
    /// The number of unsynced bytes that were lost.
    pub bytes_lost: u64,
    /// The number of unsynced bytes that survived.
    pub bytes_kept: u64,
    /// The number of unsynced changes to names and attributes that were lost.
    pub changes_lost: u64,
    /// The number of unsynced changes to names and attributes that survived.
    pub changes_kept: u64,
}

impl Loss {
    /// Returns the sum of two losses.
    #[must_use]
    pub fn and(self, other: Loss) -> Loss {
        Loss {
            files: self.files + other.files,
            bytes_lost: self.bytes_lost + other.bytes_lost,
            bytes_kept: self.bytes_kept + other.bytes_kept,
            changes_lost: self.changes_lost + other.changes_lost,
            changes_kept: self.changes_kept + other.changes_kept,
        }
    }

    /// Returns whether anything was unsynced.
    pub fn is_anything(&self) -> bool {
        *self != Loss::default()
    }
}

impl Volume {
    /// Cuts the power. With a random number generator, the cut is torn.
    pub(in crate::disk) fn cut(&mut self, torn: Option<&mut ChaCha8Rng>) -> Loss {
        let before = self.unsynced();
        let mut loss = before;
        if let Some(random) = torn {
            let records = if self.is_ext4() {
                let position = random.random_range(self.journal.committed()..=self.journal.last());
                self.journal.take_prefix(|record| record.position <= position)
            } else {
                self.journal.take_with_dependencies(|_| random.random())
            };
            self.commit(records);
            loss = Loss { files: before.files, ..self.unsynced() };
            let barriers = self.pending_layout_changes();
            for (ino, dirty) in std::mem::take(&mut self.dirty) {
                let written = self.tear(ino, &dirty, barriers.get(&ino).copied(), random);
                if !self.unlinked.contains(&ino) {
                    loss.bytes_lost -= written;
                }
            }
            loss.bytes_kept = before.bytes_lost - loss.bytes_lost;
            loss.changes_kept = before.changes_lost - loss.changes_lost;
        }
        self.reboot();
        loss
    }

    /// Removes everything durably, and returns the number of files and bytes that existed.
    pub(in crate::disk) fn wipe(&mut self) -> (u64, u64) {
        let contents = self.contents();
        self.durable = Tree::new(self.owner);
        self.reboot();
        contents
    }

    /// Replaces all contents durably with an earlier cached tree, and returns the number of files that
    /// differed.
    pub(in crate::disk) fn roll_back(&mut self, earlier: Tree) -> u64 {
        let old = earlier.files_by_path();
        let new = self.cached.files_by_path();
        let changed = new.iter().filter(|(path, pages)| old.get(*path) != Some(pages)).count();
        let removed = old.keys().filter(|path| !new.contains_key(*path)).count();
        self.durable = earlier;
        self.reboot();
        (changed + removed) as u64
    }

    /// Syncs everything, corrupts files as determined by `seed`, and returns the number of
    /// corrupted locations.
    pub(in crate::disk) fn damage(&mut self, seed: u64) -> u64 {
        // The result can only report an earlier write error, which does not matter here.
        let _ = self.sync(SyncScope::Everything, false);
        let linked_files = self.durable.iter().filter_map(|(ino, inode)| match &inode.kind {
            Kind::File(pages) if inode.links > 0 => Some((ino, pages.length())),
            _ => None,
        });
        let (files, lengths): (Vec<Ino>, Vec<u64>) = linked_files.unzip();
        let damages = Damage::generate(&lengths, seed);
        for damage in &damages {
            let pages = self.durable.file_mut(files[damage.file]).expect("the file was listed above");
            match damage.kind {
                DamageKind::FlipBit { offset, bit } => pages.write(offset, &[pages.read(offset, 1)[0] ^ 1 << bit]),
                DamageKind::Truncate { length } => pages.set_length(length),
            }
        }
        self.reboot();
        damages.len() as u64
    }

    /// Returns the loss that a clean power cut would cause. Unlinked files do not count.
    fn unsynced(&self) -> Loss {
        let changes = self.journal.records().iter().filter(|record| record.is_metadata());
        let mut loss = Loss { changes_lost: changes.count() as u64, ..Loss::default() };
        for (ino, state) in self.inode_states.iter().filter(|(ino, _)| !self.unlinked.contains(ino)) {
            let Some(file) = self.cached.file(*ino) else { continue };
            let dirty = self.dirty.get(ino).into_iter().flat_map(|dirty| dirty.pages.keys());
            let bytes: usize = dirty.chain(&state.dropped_pages).map(|&page| file.bytes_in(page)).sum();
            loss.files += u64::from(bytes > 0);
            loss.bytes_lost += bytes as u64;
        }
        loss
    }

    /// Returns, for each file, the lowest offset that an uncommitted truncation or hole affects.
    /// Later writes from that offset on belong to blocks that the durable file does not have.
    fn pending_layout_changes(&self) -> BTreeMap<Ino, u64> {
        let mut barriers = BTreeMap::new();
        for (ino, change) in self.journal.records().iter().flat_map(|record: &Record| &record.changes) {
            let offset = match change {
                Change::SetLength(length) => *length,
                Change::PunchHole(bytes) => bytes.start,
                _ => continue,
            };
            barriers.entry(*ino).and_modify(|lowest: &mut u64| *lowest = offset.min(*lowest)).or_insert(offset);
        }
        barriers
    }

    /// Writes a random subset of a file's dirty pages or sectors, and returns the number of bytes
    /// whose latest contents were written.
    fn tear(&mut self, ino: Ino, dirty: &DirtyFile, barrier: Option<u64>, random: &mut ChaCha8Rng) -> u64 {
        let is_ext4 = self.is_ext4();
        let committed = self.journal.committed();
        let (Some(cached), Some(durable)) = (self.cached.file(ino), self.durable.file_mut(ino)) else { return 0 };
        let tears_sectors: bool = random.random();
        let survival_rate = SURVIVAL_RATES[random.random_range(0..SURVIVAL_RATES.len())];
        // On ext4, new blocks and a new length are journaled after all earlier metadata changes.
        let may_allocate = |position| barrier.is_none() && (!is_ext4 || position <= committed);

        let mut written = 0;
        for (&page, dirty_page) in &dirty.pages {
            let start = page * PAGE_BYTES;
            let has_block = durable.page(page).is_some();
            let writable_bytes = if may_allocate(dirty_page.position) {
                cached.bytes_in(page)
            } else if has_block && barrier.is_none_or(|barrier| start + PAGE_BYTES <= barrier) {
                cached.bytes_in(page).min(durable.bytes_in(page))
            } else {
                continue;
            };

            let earlier = dirty_page.earlier_versions.get(random.random_range(0..=dirty_page.earlier_versions.len()));
            let content = earlier.or(cached.page(page)).expect("a dirty page is cached");
            // ext4 exposes a new block only after all of it was written.
            let unit = if tears_sectors && (has_block || !is_ext4) { SECTOR } else { PAGE };
            for from in (0..writable_bytes).step_by(unit) {
                if random.random_bool(survival_rate) {
                    let bytes = &content[from..writable_bytes.min(from + unit)];
                    durable.write(start + from as u64, bytes);
                    written += if earlier.is_none() { bytes.len() as u64 } else { 0 };
                }
            }
        }

        if random.random_bool(LENGTH_SURVIVAL_RATE) && dirty.pages.values().all(|page| may_allocate(page.position)) {
            durable.extend_to(cached.length());
        }
        written
    }

    /// Discards all state that exists only in memory, and removes unreachable inodes.
    fn reboot(&mut self) {
        let mut tree = std::mem::replace(&mut self.durable, Tree::new(self.owner));
        let unlinked: Vec<Ino> = tree.iter().filter(|(_, inode)| inode.links == 0).map(|(ino, _)| ino).collect();
        for ino in unlinked {
            tree.collect(ino, |_| false);
        }
        *self = Volume {
            age: self.age,
            allocated_pages: tree.iter().map(|(ino, _)| tree.allocated(ino)).sum(),
            cached: tree.clone(),
            durable: tree,
            next_ino: self.next_ino,
            next_handle: self.next_handle,
            filled_at: self.filled_at,
            exposed_refused_bytes: self.exposed_refused_bytes,
            is_forced_full: self.is_forced_full,
            refused: self.refused,
            ..Volume::new(self.options, self.owner)
        };
    }
}
