//! Tests of the hint queues: their contents, size limit, expiry and persistence.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use proptest::prelude::*;

use super::content::HintContent;
use super::queue::{HintKind, HintOutcome, HintQueues};
use crate::common::counters::Counters;
use crate::common::types::{Key, NodeId, Value, Version, WallTime};
use crate::config::Conflict;
use crate::planted::Planted;
use crate::storage::batch::{RecoveredState, WriteBatch};

const MS: u64 = 1_000_000;
const OWNER: NodeId = NodeId(2);
const GRACE_MS: u64 = 1_000;

fn queues(bytes_max: u64) -> HintQueues {
    HintQueues::new(bytes_max, 500, GRACE_MS, Planted::NONE)
}

fn key(n: u8) -> Key {
    Key(vec![n])
}

fn version(ms: u64, length: usize) -> Version {
    Version { stamp: WallTime(ms * MS), value: Some(Value(vec![7; length])) }
}

fn wall(ms: u64) -> WallTime {
    WallTime(ms * MS)
}

/// Stores a hint. Returns the outcome and the write batch.
fn put(queues: &mut HintQueues, n: u8, version: &Version, kind: HintKind, ms: u64) -> (HintOutcome, WriteBatch) {
    let mut durable = WriteBatch::default();
    let mut counters = Counters::default();
    let put =
        queues.put(OWNER, &key(n), HintContent::Version(version.clone()), kind, wall(ms), &mut durable, &mut counters);
    (put, durable)
}

fn records(queues: &HintQueues) -> u64 {
    queues.pending().map(|(_, records, _)| records).sum()
}

#[test]
fn the_greatest_version_of_a_key_is_kept_and_only_it_can_be_removed() {
    let mut queues = queues(1_000);
    let old = version(1, 3);
    let new = version(2, 3);
    assert_eq!(put(&mut queues, 1, &new, HintKind::Hint, 2).0, HintOutcome::Kept);
    let (again, durable) = put(&mut queues, 1, &old, HintKind::Hint, 2);
    assert_eq!((again, durable), (HintOutcome::Kept, WriteBatch::default()), "a newer version is already stored");
    assert_eq!(queues.batch(OWNER, 9, 900, wall(2)), [(key(1), HintContent::Version(new.clone()))]);
    let mut durable = WriteBatch::default();
    assert_eq!(queues.remove(OWNER, &key(1), &HintContent::Version(old), &mut durable), None);
    assert!(durable.is_empty() && records(&queues) == 1);
    assert!(queues.remove(OWNER, &key(1), &HintContent::Version(new), &mut durable).is_some());
    assert_eq!(durable.deletes, [crate::storage::hints::codec::hint_key(OWNER, &key(1))]);
    assert_eq!(queues.pending().count(), 0);
}

#[test]
fn hint_that_is_also_a_fallback_copy_is_stored_as_fallback() {
    let mut queues = queues(1_000);
    let newer = version(2, 3);
    let version = version(1, 3);
    put(&mut queues, 1, &version, HintKind::Fallback, 1);
    assert_eq!(put(&mut queues, 1, &version, HintKind::Hint, 1).1, WriteBatch::default());
    let (_, durable) = put(&mut queues, 2, &version, HintKind::Hint, 1);
    assert_eq!(durable.puts[0].1[0], 0);
    let (_, durable) = put(&mut queues, 2, &version, HintKind::Fallback, 1);
    assert_eq!(durable.puts[0].1[0], 1, "rewritten as a fallback replica's copy");
    assert_eq!(put(&mut queues, 2, &newer, HintKind::Hint, 2).1.puts[0].1[0], 1, "the hint remains a fallback copy");
}

#[test]
fn the_time_to_live_counts_from_the_stamp_and_ends_at_the_grace() {
    let mut queues = queues(1_000);
    // Stamped at 100, kept at 900.
    put(&mut queues, 1, &version(100, 1), HintKind::Hint, 900);
    assert_eq!(queues.batch(OWNER, 9, 900, wall(1_099)).len(), 1);
    assert!(queues.newest(&key(1), wall(1_099)).is_some());
    assert_eq!(queues.batch(OWNER, 9, 900, wall(1_100)).len(), 0);
    assert!(queues.newest(&key(1), wall(1_100)).is_none());
    // A timestamp in the future does not extend the time to live.
    put(&mut queues, 2, &version(9_000, 1), HintKind::Hint, 900);
    assert_eq!(queues.batch(OWNER, 9, 900, wall(1_901)).len(), 0);
    let mut durable = WriteBatch::default();
    let mut counters = Counters::default();
    assert_eq!(queues.sweep(wall(1_500), &mut durable, &mut counters), 0);
    assert_eq!((counters.hints_expired, durable.deletes.len(), records(&queues)), (1, 1, 1));
    assert_eq!(put(&mut queues, 3, &version(1, 1), HintKind::Hint, 1_001).0, HintOutcome::Expired);
}

#[test]
fn a_shorter_grace_after_a_restart_ends_old_hints_sooner_and_a_longer_one_not_later() {
    for (grace_ms, lifetime_ms) in [(300, 300), (9_000, GRACE_MS)] {
        let mut before = queues(1_000);
        let (_, durable) = put(&mut before, 1, &version(100, 1), HintKind::Hint, 100);
        let content = crate::storage::recovery::decode(RecoveredState { entries: durable.puts }, Conflict::Lww)
            .expect("valid entries");
        let mut after = HintQueues::new(1_000, 500, grace_ms, Planted::NONE);
        for (owner, key, held) in content.hints {
            after.recover(owner, key, held);
        }
        assert_eq!(after.batch(OWNER, 9, 900, wall(100 + lifetime_ms - 1)).len(), 1, "grace {grace_ms}");
        assert_eq!(after.batch(OWNER, 9, 900, wall(100 + lifetime_ms)).len(), 0, "grace {grace_ms}");
    }
}

#[test]
fn the_window_is_for_hints_alone() {
    let mut queues = queues(1_000);
    put(&mut queues, 1, &version(100, 1), HintKind::Hint, 100);
    assert_eq!(put(&mut queues, 2, &version(700, 1), HintKind::Hint, 700).0, HintOutcome::OutsideWindow);
    assert_eq!(put(&mut queues, 2, &version(700, 1), HintKind::Fallback, 700).0, HintOutcome::Kept);
    queues.mark_reachable(OWNER);
    assert_eq!(put(&mut queues, 3, &version(701, 1), HintKind::Hint, 701).0, HintOutcome::Kept);
}

#[test]
fn a_batch_is_bounded_in_records_and_bytes_but_never_empty() {
    let mut queues = queues(100_000);
    for n in 0..10 {
        put(&mut queues, n, &version(1, 1_000), HintKind::Hint, 1);
    }
    assert_eq!(queues.batch(OWNER, 3, 100_000, wall(1)).len(), 3);
    assert_eq!(queues.batch(OWNER, 10, 2_500, wall(1)).len(), 2);
    assert_eq!(queues.batch(OWNER, 10, 1, wall(1)).len(), 1);
}

#[test]
fn a_sweep_over_many_owners_gets_to_everything_in_steps() {
    let mut queues = queues(10_000_000);
    let mut durable = WriteBatch::default();
    let mut counters = Counters::default();
    for owner in 2..5 {
        for n in 0..1_000u16 {
            let key = Key(n.to_be_bytes().to_vec());
            queues.put(
                NodeId(owner),
                &key,
                HintContent::Version(version(1, 1)),
                HintKind::Fallback,
                wall(1),
                &mut durable,
                &mut counters,
            );
        }
    }
    let mut steps = 0;
    let mut lost = 0;
    while records(&queues) > 0 {
        let mut durable = WriteBatch::default();
        lost += queues.sweep(wall(5_000), &mut durable, &mut counters);
        assert!(durable.deletes.len() <= 512);
        steps += 1;
        assert!(steps < 20, "the sweep does not terminate");
    }
    assert_eq!((lost, counters.hints_expired), (3_000, 3_000));
}

proptest! {
    /// After any sequence of puts and removals, the size limit holds and the disk matches the
    /// memory.
    #[test]
    fn bytes_are_bounded_and_the_disk_follows(
        steps in proptest::collection::vec((0u8..6, 1u64..9, 0usize..60, any::<bool>(), 0u8..4), 0..80),
    ) {
        let mut queues = queues(400);
        let mut disk: BTreeMap<Vec<u8>, Vec<u8>> = BTreeMap::new();
        for (n, stamp, length, is_fallback, action) in steps {
            let version = version(stamp, length);
            let mut durable = WriteBatch::default();
            if action == 0 {
                queues.remove(OWNER, &key(n), &HintContent::Version(version), &mut durable);
            } else {
                let kind = if is_fallback { HintKind::Fallback } else { HintKind::Hint };
                durable = put(&mut queues, n, &version, kind, 10).1;
            }
            disk.extend(durable.puts);
            durable.deletes.iter().for_each(|key| drop(disk.remove(key)));
            prop_assert!(queues.pending().all(|(_, _, bytes)| bytes <= 400));
            let entries = disk.clone().into_iter().collect();
            let content = crate::storage::recovery::decode(RecoveredState { entries }, Conflict::Lww).expect("valid entries");
            let mut recovered = HintQueues::new(400, 500, GRACE_MS, Planted::NONE);
            content.hints.into_iter().for_each(|(owner, key, held)| recovered.recover(owner, key, held));
            prop_assert_eq!(recovered.batch(OWNER, 99, 9_999, wall(10)), queues.batch(OWNER, 99, 9_999, wall(10)));
            let pending = |queues: &HintQueues| queues.pending().collect::<Vec<_>>();
            prop_assert_eq!(pending(&recovered), pending(&queues));
        }
    }
}

#[test]
fn a_record_that_moves_frees_its_bytes_and_never_replaces_a_newer_one() {
    let mut queues = queues(1_000);
    let heir = NodeId(3);
    let mut durable = WriteBatch::default();
    let newer = HintContent::Version(version(500, 20));
    put(&mut queues, 1, &version(1, 10), HintKind::Fallback, 1);
    put(&mut queues, 2, &version(1, 10), HintKind::Hint, 1);
    queues.force_put(vec![(vec![heir], key(1), newer.clone())], wall(500), &mut durable);
    let heirs = |owner, queued_key: &Key| vec![if *queued_key == key(1) { heir } else { owner }];
    assert_eq!(queues.reassign(NodeId(1), heirs, &mut durable), (vec![], 1));
    assert_eq!(queues.pending().collect::<Vec<_>>(), [(OWNER, 1, 1 + 10 + 64), (heir, 1, 1 + 20 + 64)]);
    assert_eq!(
        queues.batch(heir, 9, 900, wall(GRACE_MS + 100)),
        [(key(1), newer.clone())],
        "the hint has the age of the newer version"
    );
    let kind = queues.remove(heir, &key(1), &newer, &mut durable).map(|held| held.kind);
    assert_eq!(kind, Some(HintKind::Fallback), "the copy counted toward a quorum");
}

#[test]
fn the_sweep_gets_past_many_that_stay_and_on_to_the_next_owner() {
    let mut queues = queues(1 << 20);
    let mut counters = Counters::default();
    let durable = &mut WriteBatch::default();
    let mut keep = |owner, key: u16, ms| {
        let key = Key(key.to_be_bytes().into());
        let content = HintContent::Version(version(ms, 1));
        queues.put(NodeId(owner), &key, content, HintKind::Fallback, wall(600), durable, &mut counters)
    };
    for key in 1..=600 {
        assert_eq!(keep(2, key, 600), HintOutcome::Kept);
    }
    keep(3, 0, 1);
    let swept = [(); 2].map(|()| queues.sweep(wall(1_500), durable, &mut counters));
    assert_eq!((swept, records(&queues)), ([0, 1], 600));
    let late = HintContent::Version(version(1, 1));
    assert_eq!(
        queues.put(OWNER, &key(1), late, HintKind::Hint, wall(1_500), durable, &mut counters),
        HintOutcome::Expired
    );
    assert_eq!(counters.hints_expired, 2);
}

#[test]
fn hint_stored_again_in_the_batch_that_removed_it_stays_on_disk() {
    let mut queues = queues(1_000);
    let content = HintContent::Version(version(1, 3));
    let deletes = [1, 2, 3].map(|n| crate::storage::hints::codec::hint_key(OWNER, &key(n))).into();
    let mut durable = WriteBatch { puts: Vec::new(), deletes };
    queues.put(OWNER, &key(1), content.clone(), HintKind::Hint, wall(1), &mut durable, &mut Counters::default());
    queues.force_put(vec![(vec![OWNER], key(2), content)], wall(1), &mut durable);
    assert_eq!(durable.deletes, [crate::storage::hints::codec::hint_key(OWNER, &key(3))]);
}

#[test]
fn older_fallback_copy_keeps_the_newer_version_in_an_exactly_full_queue() {
    let mut sized = queues(1_000);
    put(&mut sized, 1, &version(2, 3), HintKind::Hint, 2);
    let mut queues = queues(sized.pending().map(|(_, _, bytes)| bytes).sum());
    assert_eq!(put(&mut queues, 1, &version(2, 3), HintKind::Hint, 2).0, HintOutcome::Kept);
    assert_eq!(put(&mut queues, 1, &version(1, 3), HintKind::Fallback, 2).0, HintOutcome::Kept);
    assert_eq!(queues.newest(&key(1), wall(1_001)), Some(&version(2, 3)));
}
