//! The store of a replica under the last-write-wins policy.
//!
//! Invariant: every change of the table is in the `durable` part of the current output. After boot,
//! only [`LwwStore::merge`], [`LwwStore::sweep`] and ring changes modify the table.
//!
//! A tombstone *expires* after its grace period. The repair layer sets the expired tombstones aside, and
//! *releases* them once no replica needs them (see `repair::expiry`). With `tombstone_expiry: timed`, they
//! need no release. An incremental sweep then removes them.
//!
//! A tombstone for an absent key is discarded on arrival if it is as old as the removed ones. Otherwise,
//! replicas that sweep at different times would pass it back and forth forever. Acknowledging it is still
//! correct, because no older value can be read here.

use alloc::collections::BTreeSet;

use super::arrivals::Arrivals;
use super::batch::WriteBatch;
use super::disk_format;
use super::table::{Table, keeps};
use crate::common::counters::Counters;
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, Version, WallTime};
use crate::config::{ClusterConfig, TombstoneExpiry};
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
    grace_ns: u64,
    /// Whether tombstones are removed without a release.
    is_timed: bool,
    /// The tombstones, oldest first. An entry outlives a tombstone that a ring change has removed.
    tombstones: BTreeSet<(WallTime, Key)>,
    /// The expired tombstones that were set aside. An entry outlives a tombstone that was replaced.
    expired: BTreeSet<(WallTime, Key)>,
    /// Whether the sweep may remove those tombstones.
    is_released: bool,
    /// A time after the timestamps of all tombstones that this process has released.
    released_before: WallTime,
    /// No stored version has a later timestamp. Most writes have one, and need no further lookup.
    newest_stamp: WallTime,
    arrivals: Arrivals,
}

impl LwwStore {
    pub(crate) fn new(table: Table, config: &ClusterConfig) -> LwwStore {
        let drops_early = planted!(table.planted(), TombstoneDroppedEarly);
        let unit_ns = if drops_early { 1 } else { 1_000_000 };
        LwwStore {
            table,
            grace_ns: config.tombstone_grace_ms.saturating_mul(unit_ns),
            is_timed: drops_early || config.tombstone_expiry == TombstoneExpiry::Timed,
            tombstones: BTreeSet::new(),
            expired: BTreeSet::new(),
            is_released: false,
            released_before: WallTime(0),
            newest_stamp: WallTime(0),
            arrivals: Arrivals::new(config.request_timeout_ms),
        }
    }

    /// Returns the age beyond which a replica that lacks a key has no use for its tombstone.
    pub(crate) fn useless_after_ns(&self, wall: WallTime) -> u64 {
        if self.is_timed { self.grace_ns } else { self.grace_ns.max(wall.0.saturating_sub(self.released_before.0)) }
    }

    /// Returns a time that no stored timestamp exceeds.
    pub(crate) fn newest_stamp(&self) -> WallTime {
        self.newest_stamp
    }

    /// Returns the stored version of `key` unless it is older than `stamp`.
    pub(crate) fn version_since(&self, key: &Key, stamp: WallTime) -> Option<&Version> {
        if stamp > self.newest_stamp {
            return None;
        }
        self.table.get(key).filter(|stored| stored.stamp >= stamp)
    }

    /// Returns the nanoseconds since the version with this timestamp arrived, if it arrived recently and on time.
    pub(crate) fn age_ns(&self, stamp: WallTime, wall: WallTime) -> Option<u64> {
        self.arrivals.age_ns(stamp, wall)
    }

    /// Returns whether any tombstone will need a release.
    pub(crate) fn has_tombstones_to_release(&self) -> bool {
        !self.is_timed && (!self.tombstones.is_empty() || (!self.expired.is_empty() && !self.is_released))
    }

    /// Returns whether any tombstone has expired and is not released.
    pub(crate) fn has_expired(&self, wall: WallTime) -> bool {
        self.newest_set_aside().is_some()
            || self.tombstones.first().is_some_and(|first| *first < self.oldest_kept(wall))
    }

    /// Sets the expired tombstones aside for the next release. Those that arrive later are not part of it.
    pub(crate) fn set_expired_aside(&mut self, wall: WallTime) {
        let kept = self.tombstones.split_off(&self.oldest_kept(wall));
        self.expired.extend(core::mem::replace(&mut self.tombstones, kept));
        self.is_released = false;
    }

    /// Returns the latest timestamp among the tombstones that wait for their release.
    pub(crate) fn newest_set_aside(&self) -> Option<WallTime> {
        if self.is_released { None } else { self.expired.last().map(|(stamp, _)| *stamp) }
    }

    /// Lets the sweep remove the tombstones that were set aside.
    pub(crate) fn release(&mut self) {
        if let Some(newest) = self.newest_set_aside() {
            self.released_before = self.released_before.max(WallTime(newest.0 + 1));
        }
        self.is_released = true;
    }

    fn oldest_kept(&self, wall: WallTime) -> (WallTime, Key) {
        (WallTime(wall.0.saturating_sub(self.grace_ns)), Key(Default::default()))
    }

    /// Adds a version that is already on the disk.
    pub(crate) fn recover(&mut self, key: Key, version: Version) {
        self.tombstones.extend(version.value.is_none().then(|| (version.stamp, key.clone())));
        self.newest_stamp = self.newest_stamp.max(version.stamp);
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

        if stored.is_none() && version.is_expired(wall, self.useless_after_ns(wall)) {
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
        self.newest_stamp = self.newest_stamp.max(version.stamp);
        self.arrivals.record(version.stamp, wall);
        let applied = self.table.merge_at(token, key, version);
        assert!(applied, "the table accepts a newer version");
        counters.writes_applied += 1;
        true
    }

    /// Removes a bounded number of expired tombstones. Returns whether more may have expired.
    pub(crate) fn sweep(&mut self, wall: WallTime, durable: &mut WriteBatch, counters: &mut Counters) -> bool {
        if self.is_timed {
            self.set_expired_aside(wall);
            self.release();
        }

        let mut examined = 0;
        while self.is_released
            && examined < SWEEP_KEYS
            && let Some((stamp, key)) = self.expired.pop_first()
        {
            examined += 1;
            if self.table.get(&key) == Some(&Version { stamp, value: None }) {
                // Deletes are applied after puts, so this also overrides a put in the same output.
                durable.deletes.push(disk_format::data_key(&key));
                self.table.remove(&key);
                counters.tombstones_removed += 1;
                counters.hit(CoverageProbe::TombstoneCollected);
            }
        }
        if examined > 0 && !(self.tombstones.is_empty() && self.expired.is_empty()) {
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
        store_with(TombstoneExpiry::Timed)
    }
    fn store_with(tombstone_expiry: TombstoneExpiry) -> LwwStore {
        let ring = Ring::new(&[NodeId(1)], 2, 1);
        let config = ClusterConfig { tombstone_grace_ms: GRACE_MS, tombstone_expiry, ..ClusterConfig::default() };
        LwwStore::new(Table::new(&ring.owned_token_ranges(NodeId(1)), 2), &config)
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
    fn a_release_covers_only_the_tombstones_that_were_set_aside() {
        let mut store = store_with(TombstoneExpiry::Repaired);
        let mut durable = WriteBatch::default();
        let mut counters = Counters::default();
        let wall = WallTime(100 * MS);
        assert!(store.merge(wall, key("early"), tombstone(50), &mut durable, &mut counters));
        store.set_expired_aside(wall);
        assert!(store.merge(wall, key("late"), tombstone(40), &mut durable, &mut counters));
        store.sweep(wall, &mut durable, &mut counters);
        assert_eq!(store.table.len(), 2);

        store.release();
        store.sweep(wall, &mut durable, &mut counters);
        assert_eq!(durable.deletes, [disk_format::data_key(&key("early"))]);
        assert!(!store.merge(wall, key("early"), tombstone(50), &mut durable, &mut counters));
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
