//! Tests of degraded links, and of partitions that start while packets are in flight.

use hearsay_core::Lane;

use super::links::{NUMBERS, received, send};
use super::*;
use crate::settings::{IDLE_TIMEOUT, MILLISECOND};
use hearsay_plan::{Fault, LinkConditions, LinkScope, PlannedFault};

fn link_fault(id: &str, impaired: &[Pair], conditions: LinkConditions) -> PlannedFault {
    let fault = Fault::Links { scope: LinkScope::Nodes, impaired: impaired.to_vec(), conditions };
    PlannedFault::new(id.to_owned(), 0, 1, fault)
}

fn lossless() -> Settings {
    let mut settings = Settings::default();
    settings.link.loss_per_million = 0;
    settings
}

fn in_order(count: u64) -> Vec<(Lane, u64)> {
    (0..count).map(|number| (Lane::Data, number)).collect()
}

#[test]
fn a_degraded_link_delays_frames_and_keeps_their_order() {
    let mut world = settled(3, lossless());
    let mut faults = Faults::new();
    let conditions = LinkConditions {
        latency_ms: 50,
        jitter_ms: 40,
        loss_per_million: 100_000,
        duplicate_per_million: 100_000,
        reorder_per_million: 100_000,
        ..Default::default()
    };
    let fault = link_fault("f1", &[pair(1, 2)], conditions);
    assert_eq!(faults.inject(&mut world, &fault).numbers["impaired_pairs"], 1);
    // One frame in ten is not delayed, but it still waits for all earlier frames.
    send(&mut world, Lane::Data, NUMBERS..NUMBERS + 100, 100);
    assert_eq!(received(&mut world, 49 * MILLISECOND).len(), 0, "the first frame is held");
    let rest = received(&mut world, 10 * SECOND);
    assert_eq!(rest, in_order(100), "nothing is lost, doubled or overtaken on a stream");
    let healed = faults.heal(&mut world, &fault);
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{healed:?}");
    for counter in ["packets_held", "packets_lost", "packets_duplicated", "packets_reordered"] {
        assert!(healed.numbers[counter] > 0, "{counter}: {healed:?}");
    }
    assert!((50_000..=90_000).contains(&healed.numbers["delay_p50_us"]), "{healed:?}");
    send(&mut world, Lane::Data, NUMBERS..NUMBERS + 10, 100);
    assert_eq!(received(&mut world, 2 * MILLISECOND).len(), 10, "a good link is quick again");
}

#[test]
fn degrading_one_direction_does_not_affect_the_other() {
    let mut world = settled(3, lossless());
    world.wire.degraded.impair(1, "f1", &[pair(2, 1)], LinkConditions { latency_ms: 500, ..Default::default() });
    send(&mut world, Lane::Data, NUMBERS..NUMBERS + 10, 100);
    assert_eq!(received(&mut world, 2 * MILLISECOND), in_order(10));
}

#[test]
fn a_link_fault_that_saw_no_packet_did_not_take_effect() {
    let mut world = settled(3, lossless());
    let mut faults = Faults::new();
    let fault = link_fault("f1", &[pair(1, 2)], LinkConditions { latency_ms: 5, ..Default::default() });
    faults.inject(&mut world, &fault);
    assert_eq!(faults.heal(&mut world, &fault).bit, Some(false), "no packet came by");
}

#[test]
fn frames_in_flight_do_not_cross_a_partition_and_arrive_in_order_after_it() {
    let mut world = settled(3, lossless());
    let before = link(&world, 1, 2);
    let slow = LinkConditions { latency_ms: 100, jitter_ms: 50, ..Default::default() };
    world.wire.degraded.impair(1, "f1", &[pair(1, 2)], slow);
    send(&mut world, Lane::Data, NUMBERS..NUMBERS + 20, 100);
    assert_eq!(received(&mut world, 20 * MILLISECOND).len(), 0);
    world.wire.block([pair(1, 2)].into());
    send(&mut world, Lane::Data, NUMBERS + 20..NUMBERS + 30, 100);
    assert_eq!(received(&mut world, 500 * MILLISECOND).len(), 0, "what was sent before the partition crossed it");
    assert!(world.wire.dropped()[&pair(1, 2)] >= 20);
    world.wire.block([].into());
    assert_eq!(received(&mut world, 2 * SECOND), in_order(30));
    assert_eq!(link(&world, 1, 2), before, "it is the same connection still");
}

#[test]
fn a_partition_that_heals_with_frames_in_flight_preserves_their_order() {
    let mut world = settled(3, lossless());
    world.wire.degraded.impair(1, "f1", &[pair(1, 2)], LinkConditions { latency_ms: 100, ..Default::default() });
    // The first half arrives during the partition, the second after it.
    send(&mut world, Lane::Data, NUMBERS..NUMBERS + 5, 100);
    pass(&mut world, 50 * MILLISECOND);
    send(&mut world, Lane::Data, NUMBERS + 5..NUMBERS + 10, 100);
    pass(&mut world, 40 * MILLISECOND);
    world.wire.block([pair(1, 2)].into());
    pass(&mut world, 40 * MILLISECOND);
    world.wire.block([].into());
    send(&mut world, Lane::Data, NUMBERS + 10..NUMBERS + 15, 100);
    assert_eq!(received(&mut world, 2 * SECOND), in_order(15));
}

#[test]
fn a_broken_connection_loses_the_frames_in_flight() {
    let mut world = settled(3, lossless());
    world.wire.degraded.impair(1, "f1", &[pair(1, 2)], LinkConditions { latency_ms: 200, ..Default::default() });
    send(&mut world, Lane::Data, NUMBERS..NUMBERS + 10, 100);
    pass(&mut world, 50 * MILLISECOND);
    world.wire.block([pair(1, 2), pair(2, 1)].into());
    assert_eq!(received(&mut world, IDLE_TIMEOUT + SECOND), []);
    assert!(!linked(&mut world, 1, 2) && !linked(&mut world, 2, 1));
    world.wire.block([].into());
    assert_eq!(received(&mut world, 5 * SECOND), [], "the suffix that was not delivered stays lost");
    assert!(linked(&mut world, 1, 2) && linked(&mut world, 2, 1));
}

#[test]
fn a_bandwidth_limit_delays_bulk_frames_but_not_control_frames() {
    let mut world = settled(3, lossless());
    let narrow = LinkConditions { bandwidth_bytes_per_s: 125_000, ..Default::default() };
    world.wire.degraded.impair(1, "f1", &[pair(1, 2)], narrow);
    // 100 kB take 0.8 s.
    send(&mut world, Lane::Bulk, NUMBERS..NUMBERS + 100, 1_000);
    send(&mut world, Lane::Control, NUMBERS..NUMBERS + 1, 100);
    let early = received(&mut world, 30 * MILLISECOND);
    assert!(early.contains(&(Lane::Control, 0)), "control waits for bulk: {early:?}");
    assert!(early.len() < 10, "{} frames of 1 kB in 30 ms", early.len());
    let late = received(&mut world, 2 * SECOND);
    assert_eq!(early.len() + late.len(), 101);
}

#[test]
fn handshakes_get_through_a_link_that_loses_half_of_everything() {
    let mut world = settled(1, lossless());
    let client = Endpoint::Clients;
    let node = Endpoint::Node(n(1));
    let lossy = LinkConditions { loss_per_million: 500_000, duplicate_per_million: 500_000, ..Default::default() };
    world.wire.degraded.impair(1, "f1", &[(client, node), (node, client)], lossy);
    for slot in 0..50 {
        world.dial(Party::Client(slot), n(1));
    }
    pass(&mut world, 60 * SECOND);
    let connected = std::iter::from_fn(|| world.next_client_event())
        .filter(|event| matches!(event, crate::world::ClientEvent::Connected { .. }))
        .count();
    assert_eq!(connected, 50, "a dialler tries again, and connects once");
}

#[test]
fn a_node_that_leaves_at_any_moment_of_a_handshake_is_linked_again() {
    for after_ms in (0..600).step_by(25) {
        let mut world = settled(2, lossless());
        let slow = LinkConditions { latency_ms: 100, ..Default::default() };
        Faults::new().inject(&mut world, &link_fault("f1", &[pair(1, 2), pair(2, 1)], slow));
        world.hang_up(n(1), n(2));
        pass(&mut world, after_ms * MILLISECOND);
        assert!(world.leave(n(2)));
        pass(&mut world, SECOND);
        assert!(world.start(n(2)));
        pass(&mut world, 10 * SECOND);
        assert!(link(&world, 1, 2).is_some() && link(&world, 2, 1).is_some(), "it left after {after_ms} ms");
    }
}
