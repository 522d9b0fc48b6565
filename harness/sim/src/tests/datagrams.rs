//! Tests of datagrams, of long frames that are sent in parts, and of time-keyed randomness.

use std::collections::BTreeMap;

use hearsay_core::{Lane, PeerMessage};

use super::links::{NUMBERS, received, send};
use super::*;
use crate::settings::MILLISECOND;
use crate::simulate;
use hearsay_plan::{LinkConditions, Plan, campaign, make_plan};

const NARROW: LinkConditions = LinkConditions {
    latency_ms: 0,
    jitter_ms: 0,
    distribution: hearsay_plan::Distribution::Uniform,
    loss_per_million: 0,
    duplicate_per_million: 0,
    reorder_per_million: 0,
    bandwidth_bytes_per_s: 125_000,
    queue_ms: 0,
    stall_ms: 0,
    after_pause_ms: 0,
};

/// Returns a world with lossless links whose nodes send no heartbeats during a test.
fn quiet() -> World {
    let mut settings = Settings::default();
    settings.link.loss_per_million = 0;
    let members = (1..=2).map(NodeId).collect();
    let config = ClusterConfig {
        members,
        replication: 2,
        heartbeat_interval_ms: 60_000,
        heartbeat_timeout_ms: 120_000,
        ..ClusterConfig::default()
    };
    let mut world = World::new(&config, 7, settings, Watch::default()).unwrap();
    for node in 1..=2 {
        assert!(world.start(n(node)));
    }
    pass(&mut world, 60 * SECOND);
    world
}

fn heartbeat(world: &mut World, number: u64) {
    let (connection, side) = link(world, 1, 2).expect("n1 has a link to n2");
    world.send_datagram(connection, side, (number, PeerMessage::Heartbeat.into()), 30);
}

fn datagrams_received(world: &World) -> u64 {
    world.nodes[node_index(n(2))].counters.datagrams_received
}

#[test]
fn a_datagram_overtakes_queued_frames() {
    let mut world = quiet();
    world.wire.degraded.impair(1, "f1", &[pair(1, 2)], NARROW);
    let before = datagrams_received(&world);
    // 100 kB take 0.8 s.
    send(&mut world, Lane::Control, NUMBERS..NUMBERS + 100, 1_000);
    heartbeat(&mut world, 1);
    let early = received(&mut world, 30 * MILLISECOND);
    assert_eq!(datagrams_received(&world) - before, 1, "it waits for {} frames", early.len());
    assert!(early.len() < 10);
    assert_eq!(early.len() + received(&mut world, 2 * SECOND).len(), 100);
}

#[test]
fn datagrams_are_neither_retransmitted_nor_duplicated() {
    let mut world = quiet();
    let lossy = LinkConditions { loss_per_million: 500_000, duplicate_per_million: 400_000, ..Default::default() };
    world.wire.degraded.impair(1, "f1", &[pair(1, 2)], lossy);
    let before = datagrams_received(&world);
    for number in 0..400 {
        heartbeat(&mut world, number);
        pass(&mut world, 10 * MILLISECOND);
    }
    pass(&mut world, 5 * SECOND);
    let (tally, _) = world.wire.degraded.restore("f1");
    let arrived = datagrams_received(&world) - before;
    assert!((100..350).contains(&arrived), "{arrived} of 400 came");
    assert!(tally.lost > 100 && tally.duplicated > 20, "{tally:?}");
}

#[test]
fn a_partition_drops_datagrams_permanently() {
    let mut world = quiet();
    world.wire.block([pair(1, 2)].into());
    let before = datagrams_received(&world);
    for number in 0..10 {
        heartbeat(&mut world, number);
    }
    assert!(world.wire.dropped()[&pair(1, 2)] >= 10);
    pass(&mut world, SECOND);
    world.wire.block([].into());
    pass(&mut world, SECOND);
    assert_eq!(datagrams_received(&world), before);
}

#[test]
fn a_long_frame_yields_to_lanes_with_higher_priority() {
    let mut world = quiet();
    world.wire.degraded.impair(1, "f1", &[pair(1, 2)], NARROW);
    // A megabyte takes 8 s.
    send(&mut world, Lane::Bulk, [NUMBERS], 1_000_000);
    send(&mut world, Lane::Data, [NUMBERS + 1], 100);
    assert_eq!(received(&mut world, 300 * MILLISECOND), [(Lane::Data, 1)]);
    assert_eq!(received(&mut world, 7_000 * MILLISECOND), [], "all of it takes the line");
    assert_eq!(received(&mut world, 2 * SECOND), [(Lane::Bulk, 0)]);
    // A stream that stalls in the middle of a frame resumes where it stopped.
    send(&mut world, Lane::Bulk, [NUMBERS + 2], 200_000);
    pass(&mut world, SECOND / 2);
    world.wire.block([pair(1, 2)].into());
    pass(&mut world, SECOND / 2);
    world.wire.block([].into());
    assert_eq!(received(&mut world, 5 * SECOND), [(Lane::Bulk, 2)]);
}

/// Some later operations do change, because a node's own random numbers depend on the order of its
/// requests.
#[test]
fn removing_an_operation_leaves_the_timing_of_most_others_unchanged() {
    let mut plan = make_plan(&campaign::load("quickstart").unwrap(), 5);
    plan.faults.clear();
    plan.operations.retain(|operation| operation.at_ms < 12_000);
    let ended = |plan: &Plan| {
        let run = simulate(plan, Settings::default());
        let case = run.case.unwrap().unwrap();
        let operations = case.history.operations.into_iter();
        operations.map(|operation| ((operation.invoked, operation.key), operation.completed)).collect::<Vec<_>>()
    };
    let original = ended(&plan);
    plan.operations.sort_by_key(|operation| operation.at_ms);
    let removed = plan.operations.remove(plan.operations.len() / 8);
    plan.operations.sort_by_key(|operation| (operation.client, operation.at_ms));
    let without: BTreeMap<_, _> = ended(&plan).into_iter().collect();
    let later: Vec<_> = original.into_iter().filter(|((at, _), _)| *at > removed.at_ms * MILLISECOND).collect();
    let same = later.iter().filter(|(begun, ended)| without.get(begun) == Some(ended)).count();
    assert!(later.len() > 2_000, "{}", later.len());
    assert!(same * 4 > later.len() * 3, "{same} of {} later operations end as they did", later.len());
}
