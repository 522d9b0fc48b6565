//! Tests of scheduled and requested sessions and of the concurrency limits.

use alloc::collections::BTreeSet;

use super::*;

/// Discards the messages in flight and returns their recipients in order.
fn asked(cluster: &mut TestCluster) -> Vec<NodeId> {
    cluster.in_flight.drain(..).map(|(_, to, _)| to).collect()
}

#[test]
fn the_schedule_goes_round_the_live_peers() {
    let mut cluster = TestCluster::with_schedule(5, 5, 2, 1_000);
    cluster.dead.insert(NodeId(4));
    let mut peers = Vec::new();
    for _ in 0..6 {
        let before = cluster.now;
        cluster.pass_deadline(N1);
        let waited_ms = cluster.now.since_ms(before);
        assert!((800..=1_200).contains(&waited_ms), "waited {waited_ms} ms");
        peers.extend(cluster.in_flight.iter().map(|(_, to, _)| *to));
        cluster.settle();
        assert_eq!(cluster.finished(N1).len(), 1);
    }
    assert_eq!(peers, [2, 3, 5, 2, 3, 5].map(NodeId));
}

#[test]
fn intervals_differ_from_one_another_and_between_nodes() {
    let mut cluster = TestCluster::with_schedule(2, 2, 2, 1_000);
    let first: BTreeSet<Option<Time>> = [N1, N2].iter().map(|id| cluster.nodes[id].sync.next_deadline()).collect();
    assert_eq!(first.len(), 2);
    let mut waits = BTreeSet::new();
    for _ in 0..5 {
        let before = cluster.now;
        cluster.pass_deadline(N1);
        cluster.settle();
        waits.insert(cluster.now.0 - before.0);
    }
    assert_eq!(waits.len(), 5);
}

#[test]
fn without_a_schedule_or_without_peers_there_is_no_deadline() {
    assert_eq!(TestCluster::new(3, 3, 2).nodes[&N1].sync.next_deadline(), None);
    // With one replica per key, no nodes share a range.
    assert_eq!(TestCluster::with_schedule(3, 1, 2, 1_000).nodes[&N1].sync.next_deadline(), None);
}

#[test]
fn the_schedule_starts_no_third_session_and_requests_no_fifth() {
    let mut cluster = TestCluster::with_schedule(9, 9, 2, 1_000);
    for _ in 0..6 {
        cluster.pass_deadline(N1);
    }
    assert_eq!(asked(&mut cluster), [N2, N3]);
    for peer in 2..=9 {
        cluster.request(N1, NodeId(peer));
    }
    assert_eq!(asked(&mut cluster), [4, 5].map(NodeId));
    assert_eq!(cluster.counters(N1).sessions_started, 4);
    // While all slots are busy, waiting requests set no deadline, so the node does not spin.
    assert!(cluster.nodes[&N1].sync.next_deadline().unwrap() > cluster.now);
    // Ending a session frees a slot for the next request.
    cluster.act(N1, |now, sync, _| sync.on_link_down(now, N2));
    cluster.act(N1, |now, sync, host| sync.on_deadline(now, host));
    assert_eq!(asked(&mut cluster), [NodeId(6)]);
}

#[test]
fn requests_are_all_met_in_the_end() {
    let mut cluster = TestCluster::new(9, 9, 2);
    for peer in 2..=9 {
        cluster.request(N1, NodeId(peer));
    }
    cluster.settle();
    let finished: BTreeSet<NodeId> = cluster.finished(N1).into_iter().map(|report| report.peer).collect();
    assert_eq!(finished, (2..=9).map(NodeId).collect());
    assert_eq!(cluster.nodes[&N1].sync.next_deadline(), None);
}

#[test]
fn repeated_requests_do_not_starve_other_peers() {
    let mut cluster = TestCluster::new(12, 12, 2);
    let peers: BTreeSet<NodeId> = (2..=12).map(NodeId).collect();
    let mut finished = BTreeSet::new();

    // A session between equal tables has two messages.
    for _ in 0..4 * peers.len() {
        for peer in &peers {
            cluster.request(N1, *peer);
        }
        cluster.now = cluster.now.plus_ms(100);
        cluster.deliver_next();
        finished.extend(cluster.finished(N1).into_iter().map(|report| report.peer));
    }
    assert_eq!(finished, peers);
}

#[test]
fn a_request_to_a_dead_peer_is_tried_each_second() {
    let mut cluster = TestCluster::new(2, 2, 2);
    cluster.dead.insert(N2);
    cluster.request(N1, N2);
    for second in 1..4 {
        assert_eq!(cluster.nodes[&N1].sync.next_deadline(), Some(Time(0).plus_ms(second * REQUEST_RETRY_MS)));
        cluster.pass_deadline(N1);
        assert_eq!(asked(&mut cluster), []);
    }
    cluster.dead.clear();
    cluster.pass_deadline(N1);
    cluster.settle();
    assert_eq!(cluster.finished(N1).len(), 1);
}

/// Comparisons made before the request do not satisfy it.
#[test]
fn a_request_is_met_only_by_a_session_that_begins_after_it() {
    let mut cluster = TestCluster::with_schedule(2, 2, 2, 1_000);
    cluster.pass_deadline(N1);
    cluster.request(N1, N2);
    assert_eq!(cluster.counters(N1).sessions_started, 1);
    cluster.settle();
    assert_eq!(cluster.counters(N1).sessions_started, 2);
    assert_eq!(cluster.finished(N1).len(), 2);
    assert_eq!(cluster.nodes[&N1].sync.requested.len(), 0);
}

#[test]
fn a_request_to_a_peer_that_shares_nothing_is_met_at_once() {
    let mut cluster = TestCluster::new(3, 1, 2);
    cluster.request(N1, N2);
    assert_eq!(cluster.finished(N1), [SessionReport { requested: true, ..SessionReport::new(N2) }]);
    assert!(cluster.in_flight.is_empty());
}

/// Both begin with one another at the same moment.
#[test]
fn sessions_in_both_directions_at_once_both_finish() {
    let mut cluster = TestCluster::new(2, 2, 4);
    for number in 0..400 {
        let key = Key(format!("k{number}").into_bytes());
        cluster.put(if number % 2 == 0 { N1 } else { N2 }, &key, version(number, None));
    }
    cluster.request(N1, N2);
    cluster.request(N2, N1);
    cluster.settle();
    assert_eq!((cluster.finished(N1).len(), cluster.finished(N2).len()), (1, 1));
    cluster.assert_agree(N1, N2);
    cluster.assert_nothing_left(N1, N2);
}

#[test]
fn rate_limited_session_still_finishes() {
    // 200 versions of 10 kB at 100 kB a second: about 20 seconds, where without a limit no time passes.
    let run = |bytes_per_s| {
        let mut cluster = TestCluster::new(2, 2, 4);
        let node = cluster.nodes.get_mut(&N1).unwrap();
        let rng = ChaCha8Rng::from_seed([1; 32]);
        node.sync = AntiEntropy::new(&cluster.ring, N1, 0, 1, rng, Time(0)).with_limits(4, bytes_per_s);
        for number in 0..200_u32 {
            let key = Key(number.to_be_bytes().to_vec());
            let node = if number % 2 == 0 { N1 } else { N2 };
            cluster.table(node).merge(key, version(1, Some(&[7; 10_000])));
        }

        cluster.act(N1, |now, sync, host| sync.request_session(now, N2, host));
        let mut steps = 0;
        while cluster.finished(N1).is_empty() {
            steps += 1;
            assert!(steps < 10_000, "the session does not end");
            while let Some((from, to, message)) = cluster.in_flight.pop_front() {
                cluster.act(to, |now, sync, host| sync.on_sync(now, from, message, host));
            }
            let deadline = cluster.nodes[&N1].sync.next_deadline();
            if cluster.in_flight.is_empty()
                && let Some(deadline) = deadline
            {
                cluster.now = cluster.now.max(deadline);
                cluster.act(N1, |now, sync, host| sync.on_deadline(now, host));
            }
        }

        cluster.assert_agree(N1, N2);
        cluster.now
    };

    assert_eq!(run(0), Time(0));
    let paced = run(100_000);
    assert!((16_000..24_000).contains(&paced.since_ms(Time(0))), "{paced:?}");
}

#[test]
fn ring_change_ends_sessions_and_late_answers_are_ignored() {
    let mut cluster = TestCluster::new(5, 5, 2);
    for peer in [N2, N3] {
        cluster.request(N1, peer);
    }
    let ring = Ring::new(&[N1, N2, N3], 8, 3);
    cluster.act(N1, |now, sync, _| sync.on_ring(now, &ring, N1));
    assert_eq!(cluster.counters(N1).sessions_abandoned, 2);
    cluster.settle();
    assert_eq!(cluster.finished(N1).len(), 0);
}

#[test]
fn a_peer_that_found_equal_ranges_is_visited_only_after_a_change() {
    for changes_later in [false, true] {
        let mut cluster = TestCluster::with_schedule(12, 9, 2, 1_000);
        for peer in (2..=12).map(NodeId) {
            cluster.request(peer, N1);
        }
        cluster.settle();
        if changes_later {
            for number in 0..50 {
                cluster.put(N1, &Key(vec![number]), version(1, None));
            }
        }

        cluster.pass_deadline(N1);
        cluster.settle();
        // The round robin always visits one peer.
        assert_eq!(cluster.counters(N1).sessions_started, if changes_later { 11 } else { 1 });
    }
}
