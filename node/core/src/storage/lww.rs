//! The store of a replica under the last-write-wins policy.
//!
//! Invariant: every change of the table is in the `durable` part of the current output. After boot,
//! only [`LwwStore::merge`], [`LwwStore::sweep`] and ring changes modify the table.
//!
//! An incremental sweep removes tombstones after their grace period. An expired tombstone for an
//! absent key is discarded on arrival. Otherwise, replicas that sweep at different times would pass
//! it back and forth forever. Acknowledging it is still correct, because no older value can be read
//! here.
//!
//! Limitation: a replica that misses a delete for longer than the grace period resurrects the old
//! value.

use alloc::collections::BTreeSet;

use super::batch::WriteBatch;
use super::disk_format;
use super::table::{Table, keeps};
use crate::common::counters::Counters;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, Version, WallTime};
use crate::planted;
use crate::ring::Token;

/// The maximum number of tombstones that one sweep step removes.
const SWEEP_KEYS: usize = 512;

/// The store of one replica.
#[derive(Debug)]
pub(crate) struct LwwStore {
    /// The records. Other modules must modify them only through this store's methods.
    pub(crate) table: Table,
    /// The grace period of tombstones.
    pub(crate) grace_ns: u64,
    /// The tombstones, oldest first. An entry outlives a tombstone that a ring change has removed.
    tombstones: BTreeSet<(WallTime, Key)>,
}

impl LwwStore {
    pub(crate) fn new(table: Table, tombstone_grace_ms: u64) -> LwwStore {
        let unit_ns = if planted!(table.planted(), TombstoneDroppedEarly) { 1 } else { 1_000_000 };
        LwwStore { table, grace_ns: tombstone_grace_ms.saturating_mul(unit_ns), tombstones: BTreeSet::new() }
    }

    /// Adds a version that is already on the disk.
    pub(crate) fn recover(&mut self, key: Key, version: Version) {
        self.tombstones.extend(version.value.is_none().then(|| (version.stamp, key.clone())));
        self.table.merge(key, version);
    }

    /// Deletes from the disk a key that this node no longer holds, unless the key has returned
    /// since.
    pub(crate) fn delete_unowned(&self, key: &Key, durable: &mut WriteBatch) {
        if self.table.get(key).is_none() {
            durable.deletes.push(disk_format::data_key(key));
        }
    }

    /// Drops a key that this node should hold. Only a planted bug calls this.
    #[cfg(feature = "planted-bugs")]
    pub(crate) fn drop_owned_key(&mut self, key: &Key, durable: &mut WriteBatch) {
        self.table.remove(key);
        durable.deletes.push(disk_format::data_key(key));
    }

    /// Stores the version if it is newer than the stored version, and returns whether it did. The
    /// key must be owned.
    pub(crate) fn merge(
        &mut self,
        wall: WallTime,
        key: Key,
        version: Version,
        durable: &mut WriteBatch,
        counters: &mut Counters,
    ) -> bool {
        let token = Token::of_key(&key);
        let stored = self.table.get_at(token, &key);
        assert!(
            stored.is_some() || self.table.range_of(token).is_some(),
            "a version for a key outside the owned ranges"
        );

        if stored.is_none() && version.is_expired(wall, self.grace_ns) {
            counters.tombstones_refused += 1;
            counters.hit(CoverageProbe::TombstoneRefused);
            return false;
        }

        if let Some(stored) = stored
            && stored.stamp == version.stamp
            && *stored != version
        {
            counters.hit(CoverageProbe::StampTie);
        }
        if let Some(stored) = stored.filter(|stored| keeps(self.table.planted(), stored, &version)) {
            counters.writes_stale += 1;
            counters.hit(if *stored == version { CoverageProbe::VersionAgain } else { CoverageProbe::VersionOlder });
            return false;
        }

        if !(planted!(self.table.planted(), UpdateNotLogged) && stored.is_some()) {
            durable.put(disk_format::data_key(&key), disk_format::data_value(&version));
        }
        if let Some(tombstone) = stored.filter(|stored| stored.value.is_none()) {
            self.tombstones.remove(&(tombstone.stamp, key.clone()));
        }
        self.tombstones.extend(version.value.is_none().then(|| (version.stamp, key.clone())));
        let applied = self.table.merge_at(token, key, version);
        assert!(applied, "the table accepts a newer version");
        counters.writes_applied += 1;
        true
    }

    /// Removes a bounded number of expired tombstones. Returns whether more may have expired.
    pub(crate) fn sweep(&mut self, wall: WallTime, durable: &mut WriteBatch, counters: &mut Counters) -> bool {
        let oldest_kept = (WallTime(wall.0.saturating_sub(self.grace_ns)), Key(Default::default()));
        let mut examined = 0;
        for (_, key) in self.tombstones.extract_if(..oldest_kept, |_| true).take(SWEEP_KEYS) {
            examined += 1;
            if self.table.get(&key).is_some_and(|version| version.is_expired(wall, self.grace_ns)) {
                // Deletes are applied after puts, so this also overrides a put in the same output.
                durable.deletes.push(disk_format::data_key(&key));
                self.table.remove(&key);
                counters.tombstones_removed += 1;
                counters.hit(CoverageProbe::TombstoneCollected);
            }
        }
        if examined > 0 && !self.tombstones.is_empty() {
            counters.hit(CoverageProbe::SweepInPieces);
        }
        examined == SWEEP_KEYS
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::vec;
    use alloc::vec::Vec;

    use super::*;
    use crate::common::types::{NodeId, Value};
    use crate::ring::Ring;

    const GRACE_MS: u64 = 10;
    const MS: u64 = 1_000_000;

    fn store() -> LwwStore {
        let ring = Ring::new(&[NodeId(1)], 2, 1);
        LwwStore::new(Table::new(&ring.owned_token_ranges(NodeId(1)), 2), GRACE_MS)
    }
    fn key(name: &str) -> Key {
        Key(name.as_bytes().to_vec())
    }
    fn tombstone(ms: u64) -> Version {
        Version { stamp: WallTime(ms * MS), value: None }
    }
    fn value(ms: u64) -> Version {
        Version { stamp: WallTime(ms * MS), value: Some(Value(vec![1])) }
    }

    #[test]
    fn merging_keeps_the_newest_and_makes_only_changes_durable() {
        let mut store = store();
        let mut durable = WriteBatch::default();
        let mut counters = Counters::default();
        let table =
            [(value(5), true), (value(5), false), (value(4), false), (tombstone(5), false), (tombstone(6), true)];
        for (version, applied) in table {
            assert_eq!(store.merge(WallTime(6 * MS), key("k"), version, &mut durable, &mut counters), applied);
        }
        assert_eq!(durable.puts.len(), 2);
        assert_eq!((counters.writes_applied, counters.writes_stale), (2, 3));
    }

    #[test]
    fn expired_tombstone_removes_an_older_value_but_is_discarded_for_an_absent_key() {
        let mut store = store();
        let mut durable = WriteBatch::default();
        let mut counters = Counters::default();
        let wall = WallTime(100 * MS);
        assert!(!store.merge(wall, key("absent"), tombstone(50), &mut durable, &mut counters));
        assert_eq!((counters.tombstones_refused, durable.is_empty()), (1, true));
        assert!(store.merge(wall, key("present"), value(40), &mut durable, &mut counters));
        assert!(store.merge(wall, key("present"), tombstone(50), &mut durable, &mut counters));
        assert!(store.merge(wall, key("absent"), tombstone(90), &mut durable, &mut counters), "just within the grace");
    }

    #[test]
    fn the_sweep_removes_expired_tombstones_in_bounded_steps_and_nothing_else() {
        let mut store = store();
        let mut counters = Counters::default();
        let total = SWEEP_KEYS + 10;
        let mut durable = WriteBatch::default();
        for i in 0..total {
            store.merge(WallTime(0), key(&format!("dead {i:05}")), tombstone(1), &mut durable, &mut counters);
        }
        store.merge(WallTime(0), key("a value"), value(1), &mut durable, &mut counters);
        store.merge(WallTime(0), key("z fresh"), tombstone(15), &mut durable, &mut counters);
        let wall = WallTime(20 * MS);
        let steps: Vec<usize> = (0..3)
            .map(|_| {
                let mut durable = WriteBatch::default();
                store.sweep(wall, &mut durable, &mut counters);
                durable.deletes.len()
            })
            .collect();
        assert_eq!(steps, vec![SWEEP_KEYS, 10, 0]);
        assert_eq!(store.table.len(), 2);
        assert_eq!(counters.tombstones_removed, total as u64);
    }

    #[test]
    fn live_values_do_not_delay_the_sweep() {
        let mut store = store();
        let mut durable = WriteBatch::default();
        let mut counters = Counters::default();
        for i in 0..SWEEP_KEYS {
            store.merge(WallTime(0), key(&format!("alive {i:05}")), value(1), &mut durable, &mut counters);
        }
        store.merge(WallTime(0), key("dead"), tombstone(1), &mut durable, &mut counters);
        store.sweep(WallTime(20 * MS), &mut durable, &mut counters);
        assert_eq!(counters.tombstones_removed, 1);
    }

    #[test]
    fn a_put_after_a_sweep_of_the_same_output_survives_it() {
        let mut store = store();
        let mut counters = Counters::default();
        store.merge(WallTime(0), key("k"), tombstone(1), &mut WriteBatch::default(), &mut counters);
        let mut durable = WriteBatch::default();
        store.sweep(WallTime(20 * MS), &mut durable, &mut counters);
        assert_eq!(durable.deletes.len(), 1);
        store.merge(WallTime(20 * MS), key("k"), value(20), &mut durable, &mut counters);
        assert_eq!((durable.puts.len(), durable.deletes.len()), (1, 0));
    }

    #[test]
    fn a_scan_goes_on_where_it_stopped() {
        let mut store = store();
        let mut durable = WriteBatch::default();
        let mut counters = Counters::default();
        for i in 0..40 {
            let version = Version { stamp: WallTime(i), value: Some(Value(vec![0; Value::LENGTH_MAX])) };
            store.merge(WallTime(0), key(&format!("{i:02}")), version, &mut durable, &mut counters);
        }
        let mut seen = Vec::new();
        let mut after: Option<Key> = None;
        loop {
            let (entries, more) =
                crate::common::paging::first_page(store.table.scan(after.as_ref()), 5, usize::MAX, |_| 0);
            assert!(entries.len() <= 5);
            seen.extend(entries.iter().map(|(_, version)| version.stamp.0));
            after = entries.last().map(|(key, _)| (*key).clone());
            if !more {
                break;
            }
        }
        assert_eq!(seen, (0..40).collect::<Vec<u64>>());
    }
}
