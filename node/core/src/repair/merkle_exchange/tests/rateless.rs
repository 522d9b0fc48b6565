//! Tests of sessions that begin with rateless set reconciliation.

use alloc::collections::BTreeMap;
use core::ops::Range;

use proptest::prelude::*;

use super::*;
use crate::api::peer::rateless::{DifferingBucket, RangeGroup, RatelessReply, RatelessRequest};
use crate::storage::symbols::{Symbol, bucket_of, weight_of};
use crate::storage::table::version_digest;

/// The numbers of tokens that give the most and the fewest symbols per range.
const MANY_SYMBOLS: u16 = 1;
const FEW_SYMBOLS: u16 = 256;

fn number_key(number: usize) -> Key {
    Key(format!("k{number}").into_bytes())
}

impl TestCluster {
    /// Returns two equal replicas of `keys` keys, with a schedule that runs only on `pass_deadline`.
    fn rateless(keys: usize, vnodes: u16) -> TestCluster {
        let mut cluster = TestCluster::with_schedule(2, 2, 6, 1_000_000);
        for id in [N1, N2] {
            cluster.overwrite(id, 0..keys, 1);
            cluster.table(id).enable_symbols(vnodes);
        }
        cluster
    }

    /// Returns replicas of 1,000 keys that differ in 200 keys, in both directions.
    fn diverged() -> TestCluster {
        let mut cluster = TestCluster::rateless(1_000, MANY_SYMBOLS);
        cluster.overwrite(N1, 0..100, 2);
        cluster.overwrite(N2, 100..200, 2);
        cluster
    }

    fn overwrite(&mut self, id: NodeId, numbers: Range<usize>, stamp: u64) {
        for number in numbers {
            self.put(id, &number_key(number), version(stamp, Some(b"value")));
        }
    }

    fn rateless_counters(&self) -> RatelessCounters {
        self.nodes[&N1].sync.rateless_counters().clone()
    }

    /// Runs the next scheduled session of n1, and returns its report.
    fn run_scheduled(&mut self) -> SessionReport {
        self.pass_deadline(N1);
        self.settle();
        self.finished(N1).pop().expect("the session finishes")
    }
}

/// Returns the first two numbers for which `hash` is equal.
fn find_collision(hash: impl Fn(usize) -> u32) -> [usize; 2] {
    let mut seen = BTreeMap::new();
    (0..1_000_000).find_map(|number| Some([seen.insert(hash(number), number)?, number])).expect("a collision")
}

/// Gives n1 and n2 different versions of a key that have the same weight.
fn plant_collision(cluster: &mut TestCluster) {
    let key = Key(b"collision".to_vec());
    let version_at = |stamp: usize| version(stamp as u64, Some(b"x"));
    let stamps = find_collision(|stamp| weight_of(&version_digest(&key, Some(&version_at(stamp)))));
    cluster.put(N1, &key, version_at(stamps[0]));
    cluster.put(N2, &key, version_at(stamps[1]));
}

#[test]
fn equal_replicas_exchange_one_small_request_and_answer() {
    let mut cluster = TestCluster::rateless(1_000, MANY_SYMBOLS);
    cluster.assert_nothing_left(N1, N2);
    assert!(cluster.sent == 2 && cluster.bytes < 80, "{} messages, {} bytes", cluster.sent, cluster.bytes);
}

#[test]
fn only_the_newer_version_of_each_differing_key_is_sent() {
    for differing in [1, 4, 30, 500] {
        let mut cluster = TestCluster::rateless(5_000, MANY_SYMBOLS);
        cluster.overwrite(N1, 0..differing, 2);
        cluster.overwrite(N2, differing..2 * differing, 2);
        cluster.overwrite(N1, 5_000..5_000 + differing, 2);
        cluster.put(N2, &number_key(4_999), version(2, None));
        let report = cluster.run_session(N1, N2);
        cluster.assert_agree(N1, N2);
        let differing = differing as u64;
        assert_eq!((report.keys_sent, report.keys_received), (2 * differing, differing + 1));
        assert!(report.leaves_compared == 0 && report.rounds <= 6, "{report:?}");
        assert!((1..=report.ranges_compared).contains(&report.ranges_differing), "{report:?}");
        let expected = RatelessCounters { decodings: 1, buckets_decoded: 3 * differing + 1, ..Default::default() };
        assert_eq!(cluster.rateless_counters(), expected);
        cluster.assert_nothing_left(N2, N1);
    }
}

#[test]
fn a_peer_without_symbols_receives_only_merkle_messages() {
    for (with, without) in [(N1, N2), (N2, N1)] {
        let mut cluster = TestCluster::new(2, 2, 6);
        cluster.table(with).enable_symbols(MANY_SYMBOLS);
        cluster.overwrite(with, 0..50, 2);
        cluster.overwrite(without, 25..75, 3);
        cluster.request(N1, N2);
        while let Some((_, _, message)) = cluster.in_flight.front() {
            assert!(!matches!(message, SyncMessage::RatelessRequest { .. } | SyncMessage::RatelessReply { .. }));
            cluster.deliver_next();
        }
        assert_eq!(cluster.finished(N1).len(), 1);
        cluster.assert_agree(N1, N2);
        assert_eq!(cluster.rateless_counters().fallbacks_unsupported, u64::from(with == N1));
    }
}

#[test]
fn mostly_different_replicas_compare_merkle_trees() {
    for (keys, changed) in [(0, 1_000), (1_000, 800)] {
        let mut cluster = TestCluster::rateless(keys, MANY_SYMBOLS);
        cluster.overwrite(N2, 0..changed, 2);
        let report = cluster.run_scheduled();
        cluster.assert_agree(N1, N2);
        assert_eq!(report.ranges_compared, 16);
        assert_eq!(
            cluster.rateless_counters(),
            RatelessCounters { fallbacks_mostly_different: 1, ..Default::default() }
        );
    }
}

#[test]
fn a_difference_beyond_the_stored_symbols_is_split_and_a_single_range_falls_back() {
    let mut cluster = TestCluster::rateless(25_000, FEW_SYMBOLS);
    cluster.overwrite(N2, 0..8_000, 2);
    let report = cluster.run_scheduled();
    cluster.assert_agree(N1, N2);
    assert_eq!((report.ranges_compared, report.keys_received), (16, 8_000));
    let counters = cluster.rateless_counters();
    assert!(counters.splits > 3 && counters.decodings > 3 && counters.fallbacks_over_limit > 0, "{counters:?}");
}

#[test]
fn large_values_are_paged_in_both_directions() {
    let mut cluster = TestCluster::rateless(100, MANY_SYMBOLS);
    for (number, id) in (0..30).zip([N1, N2].into_iter().cycle()) {
        cluster.put(id, &number_key(number), version(2, Some(&vec![7; Value::LENGTH_MAX])));
    }
    let report = cluster.run_scheduled();
    cluster.assert_agree(N1, N2);
    assert_eq!((report.keys_sent, report.keys_received, report.leaves_compared), (15, 15, 0));
}

#[test]
fn two_keys_in_one_bucket_are_both_repaired() {
    let keys = find_collision(|number| bucket_of(Token::of_key(&number_key(number)))).map(number_key);
    // Each base-3 digit is the timestamp of one key on one node, and 0 means absent.
    for stamps in 0..81 {
        let mut cluster = TestCluster::rateless(0, FEW_SYMBOLS);
        for (digit, (id, key)) in (0..).zip([(N1, 0), (N1, 1), (N2, 0), (N2, 1)]) {
            let stamp = stamps / 3_u64.pow(digit) % 3;
            if stamp > 0 {
                cluster.put(id, &keys[key], version(stamp, Some(b"value")));
            }
        }
        cluster.run_session(N1, N2);
        cluster.assert_agree(N1, N2);
    }
}

#[test]
fn a_collision_is_repaired_by_the_merkle_exchange() {
    let mut cluster = TestCluster::rateless(100, MANY_SYMBOLS);
    plant_collision(&mut cluster);
    cluster.run_scheduled();
    cluster.assert_agree(N1, N2);
    assert_eq!(cluster.rateless_counters(), RatelessCounters { fallbacks_collision: 1, ..Default::default() });
}

#[test]
fn a_requested_session_finds_a_collision_among_other_differences() {
    let mut cluster = TestCluster::diverged();
    plant_collision(&mut cluster);
    let report = cluster.run_session(N1, N2);
    cluster.assert_agree(N1, N2);
    assert!(report.ranges_differing <= report.ranges_compared, "{report:?}");
    assert_eq!(cluster.rateless_counters().verifications, 1);
}

#[test]
fn constant_writes_do_not_hide_a_collision_forever() {
    let mut cluster = TestCluster::rateless(100, MANY_SYMBOLS);
    plant_collision(&mut cluster);
    for session in 0..=UNCONFIRMED_SESSIONS_MAX {
        assert_ne!(cluster.shared_digests(N1, N2), cluster.shared_digests(N2, N1));
        cluster.overwrite(N2, 0..1, 2 + u64::from(session));
        cluster.run_scheduled();
    }
    cluster.assert_agree(N1, N2);
    assert_eq!(cluster.rateless_counters().verifications, 1);
}

#[test]
fn writes_between_any_two_messages_do_not_prevent_decoding() {
    let mut restarts = 0;
    for differing in (20..300).step_by(14) {
        let mut cluster = TestCluster::rateless(1_000, MANY_SYMBOLS);
        cluster.overwrite(N2, 0..differing, 2);
        cluster.pass_deadline(N1);
        // Each write reaches n1 two messages after it reaches n2.
        let mut number = 500;
        while cluster.deliver_next() {
            cluster.overwrite(N1, number..number + 3, 3);
            number += 3;
            cluster.overwrite(N2, number + 3..number + 6, 3);
        }
        assert_eq!(cluster.finished(N1).pop().map(|report| report.leaves_compared), Some(0));
        assert!((0..differing).all(|number| cluster.table(N1).get(&number_key(number)).unwrap().stamp.0 == 2));
        restarts += cluster.rateless_counters().restarts;
        assert_eq!(cluster.rateless_counters().malformed, 0);
    }
    assert!(restarts > 0);
}

#[test]
fn a_lost_message_ends_the_session_and_the_retry_completes_it() {
    let mut cluster = TestCluster::diverged();
    cluster.run_session(N1, N2);
    for lost in 0..cluster.sent {
        let mut cluster = TestCluster::diverged();
        cluster.lost.insert(lost);
        cluster.request(N1, N2);
        cluster.settle();
        assert_eq!(cluster.finished(N1), [], "finished without message {lost}");
        cluster.pass_deadline(N1);
        assert_eq!(cluster.counters(N1).sessions_abandoned, 1);
        assert!(cluster.run_scheduled().requested);
        cluster.assert_agree(N1, N2);
    }
}

#[test]
fn repeated_answers_are_ignored() {
    let mut cluster = TestCluster::diverged();
    cluster.request(N1, N2);
    while let Some((from, to, message)) = cluster.in_flight.pop_front() {
        for _ in 0..if to == N1 { 2 } else { 1 } {
            cluster.deliver(from, to, message.clone());
        }
    }
    let rounds = cluster.finished(N1)[0].rounds;
    assert_eq!(cluster.counters(N1).messages_ignored, rounds);
    cluster.assert_agree(N1, N2);
}

#[test]
fn symbols_do_not_depend_on_the_history_of_the_table() {
    let mut cluster = TestCluster::rateless(300, FEW_SYMBOLS);
    cluster.overwrite(N1, 200..400, 2);
    cluster.table(N1).put(number_key(1), version(9, None));
    cluster.table(N1).remove(&number_key(2));
    let other_ring = Ring::new(&[N1, N2, N3], 8, 2);
    for owned in [cluster.ring.owned_token_ranges(N1), other_ring.owned_token_ranges(N1)] {
        let mut rebuilt: Table = Table::new(&owned, 6);
        let table = cluster.table(N1);
        if !table.ranges().eq(rebuilt.ranges()) {
            table.hold(&owned);
        }
        for (key, version) in table.scan(None) {
            rebuilt.put(key.clone(), version.clone());
        }
        rebuilt.enable_symbols(FEW_SYMBOLS);
        for range in owned.iter().map(|range| [range.id()]) {
            assert_eq!(table.summary(&range), rebuilt.summary(&range));
            assert_eq!(table.symbols(&range, 0..1_024), rebuilt.symbols(&range, 0..1_024));
        }
    }
}

#[test]
fn malformed_requests_get_no_answer() {
    let mut cluster = TestCluster::diverged();
    let all = RangeGroup { begin: 0, end: 16 };
    let repair = |entries, gaps: &[u32]| RatelessRequest::Repair {
        entries,
        newest: 0,
        buckets: gaps.iter().map(|&gap| DifferingBucket { gap, age: [0; 2] }).collect(),
    };
    let entry = (number_key(0), version(9, None));
    let requests = [
        (RangeGroup { begin: 0, end: 17 }, RatelessRequest::Sketch),
        (RangeGroup { begin: 3, end: 3 }, RatelessRequest::Sketch),
        (RangeGroup { begin: 4, end: 3 }, RatelessRequest::Sketch),
        (all, RatelessRequest::Symbols { begin: 0, end: 32_769 }),
        (all, RatelessRequest::Symbols { begin: 9, end: 8 }),
        (all, repair(vec![entry.clone()], &[5, 0])),
        (all, repair(vec![entry.clone()], &[u32::MAX])),
        (all, repair(vec![entry.clone()], &[1 << 31, 1 << 31])),
        (all, repair(vec![entry.clone()], &[1; 4_097])),
        (all, repair(vec![entry, (Key(Vec::new()), version(9, None))], &[])),
    ];
    let before = cluster.table(N1).state_digest();
    for (count, (group, request)) in (1..).zip(requests) {
        cluster.deliver(N2, N1, SyncMessage::RatelessRequest { question: 1, group, request });
        assert_eq!((cluster.sent, cluster.rateless_counters().malformed), (0, count));
    }
    assert_eq!(cluster.table(N1).state_digest(), before);
}

/// Runs a requested session in which `damage` edits every rateless reply. The session must finish
/// with equal replicas.
fn run_with_damaged_replies(mut damage: impl FnMut(&mut RatelessReply)) -> TestCluster {
    let mut cluster = TestCluster::diverged();
    cluster.request(N1, N2);
    while let Some((from, to, mut message)) = cluster.in_flight.pop_front() {
        if let SyncMessage::RatelessReply { reply, .. } = &mut message {
            damage(reply);
        }
        cluster.deliver(from, to, message);
        assert!(cluster.sent < 200, "the session does not end");
    }
    assert_eq!(cluster.finished(N1).len(), 1);
    cluster.assert_agree(N1, N2);
    cluster
}

#[test]
fn malformed_replies_are_reported_and_the_merkle_exchange_takes_over() {
    let damages: [fn(&mut RatelessReply); 7] = [
        |reply| *reply = RatelessReply::Symbols(Vec::new()),
        |reply| _ = if let RatelessReply::Sketch { samples, .. } = reply { samples.pop() } else { None },
        |reply| _ = if let RatelessReply::Symbols(symbols) = reply { symbols.pop() } else { None },
        |reply| {
            if let RatelessReply::Symbols(symbols) = reply {
                symbols.fill(0xff);
            }
        },
        |reply| {
            if let RatelessReply::Repaired { answered, .. } = reply {
                *answered += 1;
            }
        },
        |reply| {
            if let RatelessReply::Repaired { push, .. } = reply {
                push.push((number_key(999), version(9, None)));
            }
        },
        |reply| {
            if let RatelessReply::Repaired { deleted, .. } = reply {
                deleted.push((number_key(999), version(9, None)));
            }
        },
    ];

    for damage in damages {
        let mut cluster = run_with_damaged_replies(damage);
        assert_eq!(cluster.rateless_counters().malformed, 1);
        assert!(cluster.nodes.get_mut(&N1).unwrap().sync.take_malformed_reply().is_some());
        assert_eq!(cluster.table(N1).get(&number_key(999)).unwrap().stamp.0, 1);
    }
}

#[test]
fn symbols_that_never_decode_and_answers_that_never_advance_reach_a_limit() {
    let damages: [fn(&mut RatelessReply); 2] = [
        |reply| {
            if let RatelessReply::Symbols(symbols) = reply {
                symbols.fill(1);
            }
        },
        |reply| {
            if let RatelessReply::Repaired { answered, push, .. } = reply {
                *answered = 0;
                *push = Vec::new();
            }
        },
    ];
    for damage in damages {
        assert_eq!(run_with_damaged_replies(damage).rateless_counters().fallbacks_over_limit, 1);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn any_damage_to_the_symbols_still_ends_with_equal_replicas(
        edits in prop::collection::vec((any::<usize>(), any::<u8>()), 1..4),
        claimed_keys in prop::option::of(any::<u64>()),
    ) {
        run_with_damaged_replies(|reply| {
            if let RatelessReply::Sketch { keys, .. } = reply {
                *keys = claimed_keys.unwrap_or(*keys);
            }
            if let RatelessReply::Sketch { symbols, .. } | RatelessReply::Symbols(symbols) = reply {
                let length = symbols.len();
                assert_eq!(length % Symbol::BYTES, 0);
                edits.iter().for_each(|&(position, byte)| symbols[position % length] = byte);
            }
        });
    }
}
