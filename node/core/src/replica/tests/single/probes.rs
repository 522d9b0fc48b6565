//! Tests that each coverage probe and counter counts exactly its own branch. Campaigns rely on them
//! as evidence that faults took effect.

use CoverageProbe::*;

use super::*;

/// Answers all read requests in `output`, and any follow-up requests, with `version`. Returns the
/// last output.
fn answer_reads(node: &mut Single, mut output: Output, version: &Version) -> Output {
    let mut asked = Vec::new();
    loop {
        asked.extend(output.send.iter().filter(|send| matches!(send.message, PeerMessage::Read { .. })).cloned());
        let Some(Send { to, message: PeerMessage::Read { operation, key, digest_only }, .. }) = asked.pop() else {
            return output;
        };
        let answer = match digest_only {
            true => ReadAnswer::Digest(version_digest(&key, Some(version))),
            false => ReadAnswer::Full(Some(version.clone())),
        };
        output = node.reply(to, operation, answer);
    }
}

#[test]
fn write_probes_count_dead_replicas_non_replica_coordinators_and_raised_stamps() {
    let probes = [WriteSkipsDead, WriteFromOutside, StampRaised];
    let mut node = Single::new(config(), &[]);
    node.put(Level::One);
    assert_eq!(node.marks(probes), [0, 0, 0]);
    node.input(Input::Link { peer: A, state: Link::Down });
    node.put(Level::One);
    assert_eq!(node.marks(probes), [1, 0, 1], "the second write of one nanosecond");
    assert_eq!(node.counters(["peers_up", "peers_down", "mark_write_skips_dead"]), [2, 1, 1]);

    let mut node = Single::new(ClusterConfig { replication: 1, ..config() }, &[]);
    let key = node.key_of(&[A]);
    node.client(ClientRequest::Delete { key: key.clone(), level: Level::One });
    node.client(ClientRequest::Get { key, level: Level::One });
    assert_eq!(node.marks([WriteFromOutside, OwnCopyLeftOut]), [1, 0]);
}

#[test]
fn a_version_that_is_not_taken_is_the_same_one_an_older_one_or_loses_a_tie() {
    let tied = Version { value: Some(Value(b"a".to_vec())), ..version(5) };
    for (sent, expected) in [(version(5), [1, 0, 0]), (version(4), [0, 1, 0]), (tied, [0, 1, 1])] {
        let mut node = Single::new(config(), &[(key("k"), version(5))]);
        node.peer(A, PeerMessage::Write { operation: OperationId(9), key: key("k"), version: sent });
        assert_eq!(node.marks([VersionAgain, VersionOlder, StampTie]), expected);
    }
}

#[test]
fn a_read_leaves_its_own_copy_out_only_before_the_node_has_caught_up() {
    for (mut node, skipped) in [(Single::new(config(), &[]), 0), (Single::boot(config(), Vec::new()), 1)] {
        node.get(Level::One);
        assert_eq!(node.marks([OwnCopyLeftOut]), [skipped]);
    }
}

#[test]
fn a_read_times_out_waiting_for_answers_or_for_its_repair() {
    let mut node = Single::new(config(), &[]);
    node.get(Level::All);
    node.pass_ms(250);
    assert_eq!(node.marks([ReadAskedAgain]), [1]);
    node.pass_ms(750);
    assert_eq!(node.marks([ReadTimedOut, RepairTimedOut]), [1, 0]);
    assert!(node.counter("heartbeats_sent") >= 8, "four a second to each");

    let mut node = Single::new(config(), &[(key("k"), version(5))]);
    let output = node.get(Level::Quorum);
    let stale = output.send[0].to;
    answer_reads(&mut node, output, &version(4));
    let bytes = node.counter("read_repair_bytes");
    assert_eq!(node.counter(&format!("read_repairs_to_{stale}")), 1);
    assert!(bytes > 0 && node.counter(&format!("read_repair_bytes_to_{stale}")) == bytes);
    node.pass_ms(1_000);
    assert_eq!(node.marks([ReadTimedOut, RepairTimedOut, VersionElsewhere]), [0, 1, 0]);
}

#[test]
fn a_write_timeout_reports_progress_and_is_indeterminate() {
    for (primaries, replicas) in [(None, ""), (Some(Level::Quorum), ", 2 of them replicas of the key themselves,")] {
        let mut node = Single::new(config(), &[]);
        let options = WriteOptions { level: Level::All, primaries, durable: None };
        node.client(ClientRequest::PutWith { key: key("k"), value: None, options });
        let [(_, ClientResponse::Failed(error))] = &node.pass_ms(1_000).reply[..] else {
            panic!("the request did not time out")
        };
        assert!(error.message.starts_with(&format!("1 of 3 replicas{replicas} acknowledged the write")), "{error:?}");
        assert!(!error.kind.is_definite() && ClientErrorKind::Unavailable.is_definite());
    }
}

#[test]
fn a_write_at_any_that_nobody_acknowledges_is_written_by_its_hint() {
    let mut node = Single::new(ClusterConfig { replication: 1, hints: Hints::Coordinator, ..config() }, &[]);
    let key = node.key_of(&[A]);
    node.client(ClientRequest::Delete { key, level: Level::Any });
    assert_eq!((answer(&node.pass_ms(1_000)), node.counter("writes_hinted_only")), (Some(Ok(0)), 1));
}

#[test]
fn excess_unacknowledged_writes_are_hinted_immediately() {
    let mut node = Single::new(ClusterConfig { requests_max: 1, hints: Hints::Coordinator, ..config() }, &[]);
    for hints in [0, 0, 0, 0, 2] {
        node.put(Level::One);
        assert_eq!(node.counter("hints_stored"), hints);
    }
}

#[test]
fn a_coordinator_that_is_a_fallback_reads_and_repairs_its_hints() {
    let mut node = Single::new(ClusterConfig { sloppy: true, hints: Hints::Coordinator, ..of_members(4, 3) }, &[]);
    let key = node.key_of(&[A, B, NodeId(4)]);
    node.input(Input::Link { peer: NodeId(4), state: Link::Down });
    let output = node.client(ClientRequest::Get { key, level: Level::All });
    assert_eq!(answer(&answer_reads(&mut node, output, &version(5))), Some(Ok(5)));
    assert_eq!(node.counters(["stand_in_reads", "stand_in_writes"]), [1, 1]);
}

#[test]
fn each_further_replica_is_asked_after_the_speculative_delay() {
    let mut node = Single::new(ClusterConfig { speculative_delay_ms: Some(10), ..of_members(5, 5) }, &[]);
    node.get(Level::Count(2));
    assert_eq!([9, 1, 9, 1].map(|ms| node.pass_ms(ms).send.len()), [0, 1, 0, 1]);
}

#[test]
fn the_speculative_delay_follows_how_long_reads_took() {
    let mut node = Single::new(ClusterConfig { speculative_percentile: Some(99), ..config() }, &[]);
    for _ in 0..200 {
        let output = node.get(Level::Quorum);
        node.pass_ms(30);
        node.reply(output.send[0].to, operation(&output), ReadAnswer::Digest(version_digest(&key("k"), None)));
    }
    node.get(Level::Quorum);
    assert_eq!([25, 50].map(|ms| node.pass_ms(ms).send.len()), [0, 1]);
}

#[test]
fn a_local_scan_ends_at_its_limit_or_is_cut_at_half_a_megabyte() {
    // Each entry takes 128 bytes, including its key and overhead.
    for conflict in [Conflict::Lww, Conflict::Dcc] {
        let mut node = Single::new(ClusterConfig { conflict, ..of_members(1, 1) }, &[]);
        let key = |number: u32| key(&format!("{number:06}"));
        for number in 0..4_100 {
            node.client(ClientRequest::Put { key: key(number), value: Value(vec![7; 106]), level: Level::One });
        }
        for (after, limit, expected) in
            [(None, 7, (7, true, 0)), (Some(key(4_000)), 500, (99, false, 0)), (None, 5_000, (4_096, true, 1))]
        {
            let ClientResponse::Entries { entries, more } = node.ask(ClientRequest::LocalScan { after, limit }) else {
                panic!("no entries");
            };
            assert_eq!((entries.len(), more, node.marks([ScanCut])[0]), expected, "{conflict:?}");
        }
    }
}

#[test]
fn phi_detection_adapts_only_to_heartbeat_intervals() {
    let other = PeerMessage::WriteAck { operation: OperationId(9) };
    for (detection, message, tolerated_ms) in [
        (Detection::Timeout, PeerMessage::Heartbeat, 1_500..1_800),
        (Detection::Phi, other, 4_600..4_900),
        (Detection::Phi, PeerMessage::Heartbeat, 8_500..9_600),
    ] {
        let mut node = Single::new(ClusterConfig { detection, ..config() }, &[]);
        node.silent.push(A);
        for _ in 0..70 {
            node.pass_ms(500);
            node.peer(A, message.clone());
        }
        let ms = (1..20_000).find(|_| node.pass_ms(1).events.contains(&Event::PeerDown(A)));
        assert!(ms.is_some_and(|ms| tolerated_ms.contains(&ms)), "{detection:?}, {message:?}: {ms:?}");
        let status = node.replica.status().peers;
        assert_eq!(status[0], PeerStatus { peer: A, linked: true, alive: false });
    }
}

#[test]
fn in_a_large_cluster_a_link_that_carries_nothing_but_heartbeats_is_given_up() {
    for (is_used, given_up) in [(true, 0), (false, 1)] {
        let mut node = Single::boot(of_members(60, 1), Vec::new());
        // The link to A, the successor of this node, would stay open.
        node.silent = node.others().into_iter().filter(|other| *other != B).collect();
        node.input(Input::Link { peer: B, state: Link::Up });
        let key = node.key_of(&[B]);
        for _ in 0..12 {
            if is_used {
                node.client(ClientRequest::Delete { key: key.clone(), level: Level::One });
            }
            node.pass_ms(1_000);
        }
        assert_eq!((node.counter("links_given_up"), node.marks([PeerRevived])), (given_up, [0]));
    }
}

#[test]
fn a_fallback_copy_that_is_dropped_unsent_is_worth_a_warning() {
    let config =
        ClusterConfig { sloppy: true, hints: Hints::Coordinator, tombstone_grace_ms: 5_000, ..of_members(3, 1) };
    let mut node = Single::new(config, &[]);
    node.input(Input::Link { peer: B, state: Link::Down });
    let key = node.key_of(&[B]);
    node.peer(A, PeerMessage::StandInWrite { operation: OperationId(9), owner: B, key, version: version(1) });
    let is_warning = |event: &&Event| matches!(event, Event::Warning(message) if message.starts_with("1 writes"));
    assert_eq!(node.pass_ms(7_000).events.iter().filter(is_warning).count(), 1);
}
