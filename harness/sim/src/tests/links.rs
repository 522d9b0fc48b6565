//! Tests of links: ordering, priority, stalls, broken connections, resets and duplicate dials.

use std::collections::BTreeMap;

use hearsay_core::links::limits::DIALS_MAX;
use hearsay_core::{Lane, PeerMessage};

use super::*;
use crate::connection::{Frame, Packet};
use crate::settings::{IDLE_TIMEOUT, MILLISECOND};
use crate::world::node::Outgoing;
use crate::world::{ClientEvent, ConnectionEvent, Event};

/// Sends frames with the given numbers over the link from n1 to n2.
pub(super) fn send(world: &mut World, lane: Lane, numbers: impl IntoIterator<Item = u64>, bytes: u32) {
    let (connection, side) = link(world, 1, 2).expect("n1 has a link to n2");
    for number in numbers {
        world.send_frame(connection, side, lane, Frame::Message(number, PeerMessage::Heartbeat.into()), bytes);
    }
}

/// Advances time and returns the test frames that arrived, in order. Each is given as its lane and
/// its number minus [`NUMBERS`].
pub(super) fn received(world: &mut World, nanoseconds: u64) -> Vec<(Lane, u64)> {
    let until = world.now() + nanoseconds;
    let mut received = Vec::new();
    while world.queue.next_time().is_some_and(|next| next < until) {
        let (_, event) = world.queue.pop().unwrap();
        let Event::At(event) = event else {
            // Requeue the event at the same time. Its order among simultaneous events does not
            // matter here.
            world.queue.push(world.now(), event);
            let at = world.now();
            while world.queue.next_time() == Some(at) {
                world.step();
            }
            continue;
        };
        let Some(event) = world.apply_partitions(event) else { continue };
        if let ConnectionEvent::Packet { packet: Packet::Frame(lane, Frame::Message(number, _), _), .. } = &event
            && *number >= NUMBERS
        {
            received.push((*lane, *number - NUMBERS));
        }
        world.handle_connection_event(event);
    }
    world.queue.wait_until(until);
    received
}

/// The first message number of test frames, far above the numbers of real messages.
pub(super) const NUMBERS: u64 = 1_000_000_000;

#[test]
fn lanes_keep_their_order_and_control_transmits_first() {
    let mut world = settled(3, Settings::default());
    // Transmitting 3 MB takes 24 ms.
    send(&mut world, Lane::Bulk, NUMBERS..NUMBERS + 300, 10_000);
    send(&mut world, Lane::Data, NUMBERS..NUMBERS + 50, 100);
    send(&mut world, Lane::Control, NUMBERS..NUMBERS + 50, 100);
    let received = received(&mut world, 300 * MILLISECOND);
    let mut by_lane: BTreeMap<Lane, Vec<u64>> = BTreeMap::new();
    for (lane, number) in &received {
        by_lane.entry(*lane).or_default().push(*number);
    }
    for (lane, count) in [(Lane::Control, 50), (Lane::Data, 50), (Lane::Bulk, 300)] {
        assert_eq!(by_lane[&lane], (0..count).collect::<Vec<_>>(), "{lane:?}");
    }
    let before_last_control =
        received.iter().take_while(|frame| **frame != (Lane::Control, 49)).filter(|(lane, _)| *lane == Lane::Bulk);
    assert!(before_last_control.count() < 30, "bulk delays control");
}

#[test]
fn a_blocked_stream_retains_its_frames_and_resumes_in_order() {
    let mut world = settled(3, Settings::default());
    let before = link(&world, 1, 2);
    world.wire.block([pair(1, 2)].into());
    send(&mut world, Lane::Data, NUMBERS..NUMBERS + 10, 100);
    assert_eq!(received(&mut world, SECOND), []);
    assert!(world.wire.dropped()[&pair(1, 2)] >= 10, "what was held back counts as dropped packets");
    world.wire.block([].into());
    let expected: Vec<_> = (0..10).map(|number| (Lane::Data, number)).collect();
    assert_eq!(received(&mut world, SECOND), expected);
    assert_eq!(link(&world, 1, 2), before, "it is the same connection still");
}

#[test]
fn a_broken_connection_loses_undelivered_frames() {
    let mut world = settled(3, Settings::default());
    let before = link(&world, 1, 2);
    world.wire.block([pair(1, 2), pair(2, 1)].into());
    send(&mut world, Lane::Data, NUMBERS..NUMBERS + 10, 100);
    pass(&mut world, IDLE_TIMEOUT - 500 * MILLISECOND);
    assert!(linked(&mut world, 1, 2) && linked(&mut world, 2, 1), "silence was not long enough yet");
    pass(&mut world, SECOND);
    assert!(!linked(&mut world, 1, 2) && !linked(&mut world, 2, 1));
    assert!(status(&mut world, 1).counters["transport_dropped_lost"] >= 10);
    world.wire.block([].into());
    assert_eq!(received(&mut world, 3 * SECOND), [], "what was lost stays lost");
    assert!(linked(&mut world, 1, 2) && linked(&mut world, 2, 1));
    assert_ne!(link(&world, 1, 2), before);
    assert_eq!(connections(&mut world, 1, 2), 1, "nobody holds the old connection");
}

#[test]
fn in_a_one_way_partition_the_recipient_times_out_and_the_sender_is_reset() {
    let mut world = settled(3, Settings::default());
    world.wire.block([pair(1, 2)].into());
    pass(&mut world, IDLE_TIMEOUT + SECOND);
    assert!(!linked(&mut world, 2, 1), "n2 has heard nothing for long");
    assert!(linked(&mut world, 1, 2), "n1 heard n2 until then");
    world.wire.block([].into());
    pass(&mut world, 400 * MILLISECOND);
    assert!(status(&mut world, 1).counters["transport_links_down"] == 1, "n2 resets what it does not know");
    pass(&mut world, 2 * SECOND);
    assert!(linked(&mut world, 1, 2) && linked(&mut world, 2, 1));
}

#[test]
fn a_restarted_node_is_linked_again_long_before_the_idle_time_out() {
    let mut world = settled(3, Settings::default());
    assert!(world.kill(n(2)).is_some());
    pass(&mut world, 500 * MILLISECOND);
    assert!(linked(&mut world, 1, 2), "nobody told n1");
    assert!(world.start(n(2)));
    pass(&mut world, 300 * MILLISECOND);
    assert_eq!(status(&mut world, 1).counters["transport_links_down"], 1);
    assert!(linked(&mut world, 1, 2) && linked(&mut world, 2, 1));
    assert_eq!(connections(&mut world, 1, 2), 1);
}

#[test]
fn a_node_that_dies_while_it_is_dialled_is_linked_again() {
    let mut world = settled(3, Settings::default());
    // This is true when n2 has accepted the dial and n1 waits for its hello.
    let waits_for_hello = |world: &mut World| match world.nodes[0].peers.get(&n(2)).map(|peer| peer.state) {
        Some(LinkState::Dialling { connection }) => {
            world.connections.get_mut(connection).is_some_and(|dial| dial.answered)
        }
        _ => false,
    };
    // Which node dials first depends on when n2 restarts.
    let n1_dialed = (0..20).any(|moment| {
        assert!(world.kill(n(2)).is_some());
        pass(&mut world, IDLE_TIMEOUT + SECOND + moment * 100 * MILLISECOND);
        assert!(world.start(n(2)));
        while link(&world, 1, 2).is_none() && !waits_for_hello(&mut world) {
            world.step();
        }
        waits_for_hello(&mut world)
    });
    assert!(n1_dialed, "n1 never dialled");
    assert!(world.kill(n(2)).is_some());
    pass(&mut world, IDLE_TIMEOUT + SECOND);
    assert!(world.start(n(2)));
    pass(&mut world, 3 * SECOND);
    assert!(linked(&mut world, 1, 2) && linked(&mut world, 2, 1));
}

#[test]
fn simultaneous_dials_leave_one_link_per_pair() {
    let mut world = settled(7, Settings::default());
    for one in 1..=7 {
        for other in (1..=7).filter(|&other| other != one) {
            if !linked(&mut world, one, other) {
                continue;
            }
            let (mine, my_side) = link(&world, one, other).unwrap();
            let (theirs, their_side) = link(&world, other, one).expect("a link has two ends");
            assert_eq!((mine, my_side), (theirs, their_side.other()));
            assert_eq!(connections(&mut world, one, other), 1, "n{one} and n{other}");
        }
    }
    let duplicates: u64 = (1..=7).map(|node| status(&mut world, node).counters["transport_duplicates"]).sum();
    assert!(duplicates > 0, "nodes that start together dial each other");
}

#[test]
fn a_handshake_takes_two_round_trips_and_tries_again() {
    let mut settings = Settings::default();
    settings.link.jitter_ns = 0;
    settings.link.loss_per_million = 0;
    settings.link.latency_ns = 10 * MILLISECOND;
    let mut world = settled(1, settings);
    world.wire.block([(Endpoint::Clients, Endpoint::Node(n(1)))].into());
    let began = world.now();
    world.dial(Party::Client(0), n(1));
    pass(&mut world, 100 * MILLISECOND);
    world.wire.block([].into());
    let at = loop {
        assert!(!matches!(world.step(), Step::Nothing));
        if let Some(event) = world.next_client_event() {
            assert!(matches!(event, ClientEvent::Connected { slot: 0, .. }), "{event:?}");
            break world.now() - began;
        }
    };
    // The attempts are at 0, 60 and 180 ms, and the last one gets through.
    assert_eq!(at, 200 * MILLISECOND);
}

/// Returns a world whose nodes send almost nothing on their own.
fn silent(nodes: u16) -> World {
    let members = (1..=nodes).map(NodeId).collect();
    let config = ClusterConfig {
        members,
        replication: 2,
        heartbeat_interval_ms: 60_000,
        heartbeat_timeout_ms: 120_000,
        ..ClusterConfig::default()
    };
    let mut world = World::new(&config, 7, Settings::default(), Watch::default()).unwrap();
    for node in 1..=nodes {
        assert!(world.start(n(node)));
    }
    pass(&mut world, 61 * SECOND);
    world
}

#[test]
fn an_idle_link_survives_short_partitions_because_pings_are_retried() {
    let mut world = silent(2);
    let before = link(&world, 1, 2);
    assert!(before.is_some());
    for _ in 0..25 {
        world.wire.block([pair(1, 2), pair(2, 1)].into());
        pass(&mut world, 400 * MILLISECOND);
        world.wire.block([].into());
        pass(&mut world, 800 * MILLISECOND);
    }
    assert_eq!(link(&world, 1, 2), before);
}

#[test]
fn messages_to_many_unlinked_peers_wait_until_each_is_dialed() {
    let mut world = silent(40);
    for other in 2..=40 {
        world.hang_up(n(1), n(other));
    }
    pass(&mut world, SECOND);
    let dropped = |world: &World| {
        let counters = world.nodes[node_index(n(1))].counters;
        counters.dropped_unlinked + counters.dropped_full + counters.dropped_lost
    };
    let before = dropped(&world);
    for other in (2..=40).map(n) {
        let message = PeerMessage::Heartbeat;
        world.send_message(
            n(1),
            Outgoing { to: other, lane: Lane::Control, number: 0, bytes: 30, message: message.into() },
        );
    }
    let dialling = |state: &&LinkState| matches!(state, LinkState::Dialling { .. });
    let states = || world.nodes[node_index(n(1))].peers.values().map(|peer| &peer.state);
    assert_eq!(states().filter(dialling).count(), DIALS_MAX);
    pass(&mut world, SECOND);
    assert_eq!((2..=40).filter(|&other| link(&world, 1, other).is_some()).count(), 39);
    assert_eq!(dropped(&world), before);
}
