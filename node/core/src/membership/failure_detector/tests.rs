//! Tests of the failure detector.

use alloc::vec;

use super::*;

const NEIGHBOR: NodeId = NodeId(2);
const NON_NEIGHBOR: NodeId = NodeId(3);

enum Step {
    Up(NodeId),
    Down(NodeId),
    Heard(NodeId),
    Used(NodeId),
    Sent(NodeId),
    Tick,
}
use Liveness::*;
use Step::*;

/// Runs rows of (milliseconds, step, peer, expected state) and returns the events.
fn run(rows: &[(u64, Step, NodeId, Liveness)]) -> Vec<Event> {
    run_on(&mut all(), rows)
}

fn is_never_needed(_: NodeId) -> bool {
    false
}

fn all() -> FailureDetector {
    FailureDetector::watching_all([NEIGHBOR, NON_NEIGHBOR].into_iter(), &[NEIGHBOR], 1_000, 1_500, Time(0))
}

fn watching_neighbors() -> FailureDetector {
    FailureDetector::watching_neighbors(&[NEIGHBOR], 1_000, 1_500, Time(0))
}

fn run_on(detector: &mut FailureDetector, rows: &[(u64, Step, NodeId, Liveness)]) -> Vec<Event> {
    let mut counters = Counters::default();
    let mut events = Vec::new();
    for (line, (ms, step, peer, expected)) in rows.iter().enumerate() {
        let now = Time::default().plus_ms(*ms);
        match step {
            Up(id) => detector.on_link(*id, Link::Up, now, &mut counters, &mut events),
            Down(id) => detector.on_link(*id, Link::Down, now, &mut counters, &mut events),
            Heard(id) => detector.on_heard(*id, Traffic::Heartbeat, now, &mut counters, &mut events),
            Used(id) => detector.on_heard(*id, Traffic::Use, now, &mut counters, &mut events),
            Sent(id) => detector.on_sent(*id, Traffic::Use, now),
            Tick => drop(detector.tick(now, is_never_needed, &mut counters, &mut events)),
        }
        assert_eq!(detector.liveness(*peer, now), *expected, "row {line}");
    }
    events
}

#[test]
fn a_silent_linked_peer_dies_and_any_message_revives_it() {
    let events = run(&[
        (0, Tick, NEIGHBOR, Assumed),
        (1, Up(NEIGHBOR), NEIGHBOR, Alive),
        (1_000, Tick, NEIGHBOR, Alive),
        (1_100, Heard(NEIGHBOR), NEIGHBOR, Alive),
        (2_000, Tick, NEIGHBOR, Alive),
        (2_600, Tick, NEIGHBOR, Alive),
        (2_601, Tick, NEIGHBOR, Dead),
        (3_000, Tick, NEIGHBOR, Dead),
        (3_001, Heard(NEIGHBOR), NEIGHBOR, Alive),
    ]);
    assert_eq!(events, vec![Event::PeerUp(NEIGHBOR), Event::PeerDown(NEIGHBOR), Event::PeerUp(NEIGHBOR)]);
}

#[test]
fn higher_ids_get_one_timeout_to_dial_at_first_start() {
    let mut detector = FailureDetector::watching_neighbors(&[1, 3].map(NodeId), 1_000, 1_500, Time(0));
    detector.await_higher_ids(NodeId(2));
    let mut tick = |ms| detector.tick(Time(0).plus_ms(ms), is_never_needed, &mut Counters::default(), &mut Vec::new());
    assert_eq!([0, 1_000, 2_000, 3_000].map(|ms| tick(ms).heartbeats.len()), [1, 1, 1, 2]);
}

#[test]
fn a_neighbour_whose_link_went_down_is_dead_until_it_is_up() {
    let events = run(&[
        (0, Up(NEIGHBOR), NEIGHBOR, Alive),
        (10, Down(NEIGHBOR), NEIGHBOR, Dead),
        (20, Down(NEIGHBOR), NEIGHBOR, Dead),
        (60_000, Tick, NEIGHBOR, Dead),
        (60_001, Up(NEIGHBOR), NEIGHBOR, Alive),
    ]);
    assert_eq!(events, vec![Event::PeerUp(NEIGHBOR), Event::PeerDown(NEIGHBOR), Event::PeerUp(NEIGHBOR)]);
}

#[test]
fn a_non_neighbor_is_assumed_alive_two_seconds_after_a_failure() {
    run(&[
        (0, Down(NON_NEIGHBOR), NON_NEIGHBOR, Dead),
        (1_999, Sent(NEIGHBOR), NON_NEIGHBOR, Dead),
        (2_000, Sent(NEIGHBOR), NON_NEIGHBOR, Assumed),
    ]);
}

#[test]
fn unanswered_connection_attempt_marks_the_peer_dead() {
    run(&[
        (0, Sent(NON_NEIGHBOR), NON_NEIGHBOR, Assumed),
        (800, Tick, NON_NEIGHBOR, Assumed),
        (1_500, Tick, NON_NEIGHBOR, Assumed),
        (1_501, Tick, NON_NEIGHBOR, Dead),
    ]);
}

#[test]
fn own_pause_does_not_count_as_peer_silence() {
    run(&[
        (0, Up(NEIGHBOR), NEIGHBOR, Alive),
        (10_000, Tick, NEIGHBOR, Alive),
        (11_000, Tick, NEIGHBOR, Alive),
        (11_501, Tick, NEIGHBOR, Dead),
    ]);
}

#[test]
fn heartbeats_go_to_the_linked_each_time_and_to_unlinked_neighbours_once_a_second() {
    let mut detector = all();
    let mut counters = Counters::default();
    let mut events = Vec::new();
    detector.on_link(NON_NEIGHBOR, Link::Up, Time(0), &mut counters, &mut events);
    let mut sent = Vec::new();
    for ms in [0, 250, 500, 750, 1_000] {
        sent.push(detector.tick(Time::default().plus_ms(ms), is_never_needed, &mut counters, &mut events).heartbeats);
    }
    let both = vec![NEIGHBOR, NON_NEIGHBOR];
    let one = vec![NON_NEIGHBOR];
    assert_eq!(sent, vec![both.clone(), one.clone(), one.clone(), one, both]);
}

#[test]
fn in_a_large_cluster_heartbeats_of_both_ends_fall_together() {
    let mut counters = Counters::default();
    let mut events = Vec::new();
    let mut ends = [watching_neighbors(), watching_neighbors()];
    let mut sent = 0;
    let mut answered = 0;
    for end in &mut ends {
        end.on_link(NEIGHBOR, Link::Up, Time(0), &mut counters, &mut events);
    }

    for ms in (0..20_000).step_by(100) {
        let now = Time::default().plus_ms(ms);
        for (sender, phase_ms) in [(0, 0), (1, 600)] {
            let [one, other] = &mut ends;
            let (from, to) = if sender == 0 { (one, other) } else { (other, one) };
            if ms % 1_000 != phase_ms
                || from.tick(now, is_never_needed, &mut counters, &mut events).heartbeats.is_empty()
            {
                continue;
            }

            sent += 1;
            to.on_heard(NEIGHBOR, Traffic::Heartbeat, now, &mut counters, &mut events);
            if to.answers_heartbeat(NEIGHBOR, now) {
                answered += 1;
                from.on_heard(NEIGHBOR, Traffic::Heartbeat, now, &mut counters, &mut events);
                assert!(!from.answers_heartbeat(NEIGHBOR, now), "an answer is not answered");
            }
        }
    }

    assert_eq!((sent, answered), (20, 20), "as many as without, in pairs");
    assert_eq!(events, [Event::PeerUp(NEIGHBOR), Event::PeerUp(NEIGHBOR)], "no peer was marked down");

    let mut small = all();
    small.on_link(NEIGHBOR, Link::Up, Time(0), &mut counters, &mut events);
    assert!(!small.answers_heartbeat(NEIGHBOR, Time::default().plus_ms(5_000)), "not in a small cluster");
}

#[test]
fn a_small_cluster_keeps_every_link_however_little_it_is_used() {
    let mut detector = all();
    run_on(&mut detector, &[(0, Up(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);
    for second in 1..=60 {
        run_on(&mut detector, &[(second * 1_000, Heard(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);
        let now = Time::default().plus_ms(second * 1_000);
        let round = detector.tick(now, is_never_needed, &mut Counters::default(), &mut Vec::new());
        assert_eq!(round.hang_up, []);
        assert!(round.heartbeats.contains(&NON_NEIGHBOR));
    }
}

#[test]
fn a_large_cluster_gives_up_a_link_that_carries_only_heartbeats_but_never_a_neighbours() {
    let mut detector = watching_neighbors();
    run_on(&mut detector, &[(0, Up(NEIGHBOR), NEIGHBOR, Alive), (0, Up(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);

    let mut given_up = Vec::new();
    for second in 1..=40 {
        let now_ms = second * 1_000;
        run_on(&mut detector, &[(now_ms, Heard(NEIGHBOR), NEIGHBOR, Alive)]);
        if given_up.is_empty() {
            run_on(&mut detector, &[(now_ms, Heard(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);
        }
        if second == 5 {
            run_on(&mut detector, &[(now_ms, Used(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);
        }
        let round =
            detector.tick(Time::default().plus_ms(now_ms), is_never_needed, &mut Counters::default(), &mut Vec::new());
        given_up.extend(round.hang_up.into_iter().map(|id| (second, id)));
    }

    assert_eq!(given_up, vec![(16, NON_NEIGHBOR)], "ten seconds after its last use");
    let watched: Vec<NodeId> = detector.statuses().iter().map(|status| status.peer).collect();
    assert_eq!(watched, vec![NEIGHBOR]);
    run_on(&mut detector, &[(41_000, Sent(NON_NEIGHBOR), NON_NEIGHBOR, Assumed)]);
}

#[test]
fn idle_overlay_link_stays_open_and_watched() {
    let mut detector = watching_neighbors();
    run_on(&mut detector, &[(0, Up(NON_NEIGHBOR), NON_NEIGHBOR, Alive)]);
    let mut counters = Counters::default();
    let mut events = Vec::new();
    for second in 1..=60 {
        let now = Time::default().plus_ms(second * 1_000);
        detector.on_heard(NON_NEIGHBOR, Traffic::Heartbeat, now, &mut counters, &mut events);
        let round = detector.tick(now, |peer| peer == NON_NEIGHBOR, &mut counters, &mut events);
        assert_eq!((round.hang_up, round.heartbeats.contains(&NON_NEIGHBOR)), (vec![], true), "second {second}");
        if second % 12 == 0 {
            detector.on_sent(NON_NEIGHBOR, Traffic::Use, now);
        }
    }
    assert_eq!(events, [], "an update over a link that is up is not a connection attempt");
    run_on(&mut detector, &[(61_000, Tick, NON_NEIGHBOR, Alive), (62_000, Tick, NON_NEIGHBOR, Dead)]);
}

#[test]
fn losing_a_link_is_a_failure_only_if_it_was_in_use() {
    let mut detector = watching_neighbors();
    let events = run_on(
        &mut detector,
        &[
            (0, Up(NON_NEIGHBOR), NON_NEIGHBOR, Alive),
            (9_900, Down(NON_NEIGHBOR), NON_NEIGHBOR, Assumed),
            (20_000, Up(NON_NEIGHBOR), NON_NEIGHBOR, Alive),
            (20_100, Used(NON_NEIGHBOR), NON_NEIGHBOR, Alive),
            (21_000, Down(NON_NEIGHBOR), NON_NEIGHBOR, Dead),
            (30_000, Up(NEIGHBOR), NEIGHBOR, Alive),
            (40_000, Down(NEIGHBOR), NEIGHBOR, Dead),
        ],
    );
    let expected = [Event::PeerUp(NON_NEIGHBOR), Event::PeerUp(NON_NEIGHBOR), Event::PeerDown(NON_NEIGHBOR)];
    assert_eq!(events[..3], expected);
}

#[test]
fn unreachable_non_neighbor_is_marked_dead_and_later_forgotten() {
    let mut detector = watching_neighbors();
    run_on(
        &mut detector,
        &[
            (0, Sent(NON_NEIGHBOR), NON_NEIGHBOR, Assumed),
            (800, Tick, NON_NEIGHBOR, Assumed),
            (1_501, Tick, NON_NEIGHBOR, Dead),
            (2_500, Tick, NON_NEIGHBOR, Dead),
            (3_400, Tick, NON_NEIGHBOR, Dead),
        ],
    );
    assert_eq!(detector.statuses().len(), 2);
    run_on(&mut detector, &[(3_501, Tick, NON_NEIGHBOR, Assumed)]);
    assert_eq!(detector.statuses().len(), 1, "the peer may be retried");
}

#[test]
fn number_of_watched_peers_stays_bounded() {
    let mut detector = watching_neighbors();
    let mut counters = Counters::default();
    let mut events = Vec::new();
    for number in 0..10_000_u64 {
        let now = Time::default().plus_ms(10 * number);
        let id = NodeId(3 + number as u16);
        detector.on_link(id, Link::Up, now, &mut counters, &mut events);
        if number % 100 == 0 {
            detector.tick(now, is_never_needed, &mut counters, &mut events);
        }
        assert!(detector.statuses().len() <= 1 + 1_101, "one peer every 10 ms, each watched for ten seconds");
    }
}

/// Counts how often the detector marks down a peer that, for ten minutes, alternates between
/// `silent_ms` of silence and one second of heartbeats.
fn flaps(detector: &mut FailureDetector, silent_ms: u64) -> usize {
    let mut counters = Counters::default();
    let mut events = Vec::new();
    detector.on_link(NEIGHBOR, Link::Up, Time(0), &mut counters, &mut events);
    let interval_ms = 250;
    for step in 0..(600_000 / interval_ms) {
        let now = Time::default().plus_ms(step * interval_ms);
        if (step * interval_ms) % (silent_ms + 1_000) >= silent_ms {
            detector.on_heard(NEIGHBOR, Traffic::Heartbeat, now, &mut counters, &mut events);
        }
        detector.tick(now, is_never_needed, &mut counters, &mut events);
    }
    events.iter().filter(|event| **event == Event::PeerDown(NEIGHBOR)).count()
}

#[test]
fn suspicion_does_not_flap_without_bound_where_a_fixed_time_out_does() {
    let quick = || FailureDetector::watching_all([NEIGHBOR].into_iter(), &[NEIGHBOR], 250, 1_500, Time(0));
    for silent_ms in [2_000, 5_000, 10_000, 17_000] {
        let fixed = flaps(&mut quick(), silent_ms);
        let phi = flaps(&mut quick().with_phi(8), silent_ms);
        assert!(fixed as u64 > 600_000 / (silent_ms + 1_000) - 3, "{fixed} with {silent_ms} ms");
        // The bound allows one flap per 30 seconds, plus those needed to adapt.
        assert!(phi <= 22, "{phi} with {silent_ms} ms, the fixed time-out {fixed}");
    }
    // A peer that never returns is still marked down.
    let mut detector = quick().with_phi(8);
    assert_eq!(flaps(&mut detector, 600_000), 1);
    assert_eq!(detector.liveness(NEIGHBOR, Time::default().plus_ms(600_000)), Dead);
}

#[test]
fn own_pause_does_not_raise_phi() {
    let mut detector = watching_neighbors().with_phi(2);
    run_on(
        &mut detector,
        &[
            (0, Up(NEIGHBOR), NEIGHBOR, Alive),
            (1_000, Heard(NEIGHBOR), NEIGHBOR, Alive),
            (1_000, Tick, NEIGHBOR, Alive),
            (31_000, Tick, NEIGHBOR, Alive),
            (32_000, Tick, NEIGHBOR, Alive),
            (33_000, Tick, NEIGHBOR, Alive),
            (34_000, Tick, NEIGHBOR, Alive),
            (35_000, Tick, NEIGHBOR, Alive),
            (36_000, Tick, NEIGHBOR, Dead),
        ],
    );
}

/// Ticks a detector with rotating probes and 20 neighbors once a second. Every peer except `silent` answers
/// its probes, and `needed` is an overlay peer. With `is_used`, a request goes to `silent` at the start.
fn rotate(silent: &[u16], needed: u16, is_used: bool) -> Vec<HeartbeatActions> {
    let peers: Vec<NodeId> = (1..=20).map(NodeId).collect();
    let mut detector = FailureDetector::watching_neighbors(&peers, 1_000, 3_000, Time(0)).with_rotation();
    let mut counters = Counters::default();
    let mut events = Vec::new();
    for peer in &peers {
        detector.on_link(*peer, Link::Up, Time(0), &mut counters, &mut events);
    }
    if is_used {
        detector.on_sent(NodeId(silent[0]), Traffic::Use, Time(1));
    }

    let round = |second: u64| {
        let now = Time(0).plus_ms(second * 1_000);
        let actions = detector.tick(now, |peer| peer.0 == needed, &mut counters, &mut events);
        for &peer in &actions.heartbeats {
            detector.on_sent(peer, Traffic::Heartbeat, now);
            if !silent.contains(&peer.0) {
                detector.on_heard(peer, Traffic::Heartbeat, now.plus_ms(1), &mut counters, &mut events);
            }
        }
        assert!(peers.iter().all(|peer| detector.is_alive(*peer) != actions.timed_out.contains(peer)));
        actions
    };
    (1..=20).map(round).collect()
}

#[test]
fn quiet_peers_are_probed_in_turn_and_stay_alive() {
    let rounds = rotate(&[], 0, false);
    assert!(rounds.iter().all(|round| round.heartbeats.len() == PROBES_PER_INTERVAL && round.timed_out.is_empty()));
    assert!(rounds.iter().flat_map(|round| &round.heartbeats).map(|peer| peer.0).eq((1..=20).chain(1..=20)));
}

#[test]
fn only_a_quiet_peer_waits_for_its_turn_before_it_times_out() {
    let seconds = |needed, is_used| {
        1 + rotate(&[20], needed, is_used).iter().position(|round| round.timed_out == [NodeId(20)]).unwrap()
    };
    assert_eq!([seconds(20, false), seconds(0, true), seconds(0, false)], [4, 4, 14]);
}

#[test]
fn two_unanswered_probes_end_the_wait_of_all_peers() {
    assert_eq!(rotate(&[1, 2, 20], 0, false)[4].timed_out, [1, 2, 20].map(NodeId));
}
