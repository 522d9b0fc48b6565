//! Runs a sample of the search, and the shrunk scripts of the bugs that it has found.

use hearsay_core::internal::{Cluster, ClusterConfig, Planted};
use hearsay_core::{Conflict, Hints, Lane, NodeId};
use hearsay_plan::promises::internal::{Configuration, Scenario};
use hearsay_workloads::internal::Level;

use crate::run::Case;
use crate::scheduler::{Hold, NodeSet, Task};
use crate::script::Action::{self, *};
use crate::setup::Setup;

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
const N4: NodeId = NodeId(4);
const N5: NodeId = NodeId(5);
const ALL: NodeSet = NodeSet(u16::MAX);
const IDLE: Action = Steps(5_000);
const PAUSE: Action = Wait { ms: 2_000, ticks: 8 };

fn config(nodes: u16, replication: u8) -> ClusterConfig {
    let members = (1..=nodes).map(NodeId).collect();
    ClusterConfig { members, replication, merkle_depth: 0, ..ClusterConfig::default() }
}

fn writes(node: NodeId) -> Vec<Action> {
    (0..12).map(|key| Write { node, key, replaces: false }).collect()
}

fn isolate(nodes: &[NodeId]) -> Action {
    let side = nodes.iter().map(|node| NodeSet::of(*node).0).sum();
    Cut { label: 0, sides: [NodeSet(side), NodeSet(!side)] }
}

fn hold(from: NodeSet, to: NodeSet, lane: Lane) -> Action {
    Action::Hold { label: 1, hold: Hold::Messages { from, to, lane: Some(lane) } }
}

/// Runs a script under several schedules. It must always pass, and must sometimes fail with the planted `bug`.
fn check(bug: Option<&str>, config: ClusterConfig, write: Level, seeds: u64, script: impl Fn(u64) -> Vec<Vec<Action>>) {
    let scenario = Scenario::new(&config, Configuration::new(&config, Level::Quorum, write));
    let setup = Setup { cluster: Cluster::new(config).unwrap(), scenario };
    let run = |planted, seed| Case { setup: setup.clone(), script: script(seed).concat(), seed, planted }.run(false);
    for seed in 0..seeds {
        assert_eq!(run(Planted::NONE, seed), Ok(()), "seed {seed}");
    }
    if let Some(bug) = bug {
        assert!((0..seeds).any(|seed| run(Planted::named(bug).unwrap(), seed).is_err()), "{bug} has no effect");
    }
}

#[test]
fn a_sample_of_the_search_breaks_no_guarantee() {
    assert!(crate::search(1..2_001, &[], Planted::NONE));
}

#[test]
fn a_failure_replays_from_its_seed_and_shrinks() {
    let generate = |seed| Case::generate(seed, Planted::named("leaves-not-ordered").unwrap());
    let (seed, failure) = (1..2_000).find_map(|seed| Some((seed, generate(seed).run(false).err()?))).unwrap();
    let mut case = generate(seed);
    assert_eq!(case.run(false), Err(failure.clone()));

    case.shrink(&failure);
    assert!(case.script.len() <= 10 && case.run(false).is_err(), "{case}");
}

#[test]
fn the_acknowledgment_of_a_lost_disk_does_not_count() {
    let slow = hold(NodeSet::of(N1), NodeSet(!NodeSet::of(N2).0), Lane::Data);
    let wipe = vec![IDLE, Wipe(N2), Start(N2), IDLE];
    let script = vec![vec![slow], writes(N1), wipe, vec![Release { label: 1 }, IDLE]];
    check(Some("forgotten-ack-counts"), config(4, 2), Level::All, 10, |_| script.clone());

    // Only the crash vectors reveal the new process if it has no link to the coordinator.
    let apart = Cut { label: 0, sides: [NodeSet::of(N1), NodeSet::of(N2)] };
    let wipe = vec![IDLE, apart, Wipe(N2), Start(N2), IDLE, Release { label: 1 }, IDLE, Release { label: 0 }, PAUSE];
    let config = ClusterConfig { merkle_interval_ms: 0, ..config(4, 2) };
    check(Some("forgotten-ack-counts"), config, Level::All, 10, |_| vec![vec![slow], writes(N1), wipe.clone()]);
}

#[test]
fn a_lost_disk_is_repaired_only_when_sloppy_writes_have_two_copies_again() {
    for conflict in [Conflict::Lww, Conflict::Dcc] {
        for loss in [Wipe(N2), Restore(N2)] {
            let config = ClusterConfig { sloppy: true, conflict, merkle_interval_ms: 60_000, ..config(5, 3) };
            let recovery = vec![IDLE, Release { label: 0 }, loss, Start(N2), IDLE, IDLE, IDLE, PAUSE, PAUSE];
            let script = vec![vec![isolate(&[N1, N2]), IDLE], writes(N1), recovery];
            check(Some("fallbacks-not-awaited"), config, Level::Quorum, 10, |_| script.clone());
        }
    }
}

#[test]
fn concurrent_leaves_keep_the_replication_factor() {
    let script = |seed| vec![writes(N1), vec![IDLE, Leave(N1), Leave(N2), Steps(seed), Leave(N3)]];
    check(Some("leaves-not-ordered"), config(4, 2), Level::All, 20, script);
}

#[test]
fn a_restored_node_with_a_slow_clock_uses_no_retired_epoch() {
    let restart = [vec![Crash { node: N2, kept: 0 }, Start(N2), IDLE], writes(N2), vec![IDLE]].concat();
    let slow_clock = SetClock { node: N1, offset_ms: -7_200_000 };
    let restore = vec![Wait { ms: 60_000, ticks: 30 }, Restore(N1), slow_clock, Start(N1)];
    let script = vec![restart.repeat(10), restore, writes(N1), vec![IDLE]];
    let config = ClusterConfig { conflict: Conflict::Dcc, ..config(3, 3) };
    check(Some("epoch-from-clock"), config, Level::Quorum, 5, |_| script.clone());
}

#[test]
fn a_leaving_node_does_not_put_both_copies_on_one_disk() {
    let script = vec![vec![isolate(&[N2, N4]), IDLE, Leave(N4), IDLE], writes(N2), vec![PAUSE]];
    let config = ClusterConfig { sloppy: true, ..config(4, 3) };
    check(Some("transfer-merges-copies"), config, Level::Quorum, 10, |_| script.clone());
}

#[test]
fn a_hint_does_not_go_to_a_node_that_has_handed_over_its_ranges() {
    let late = Action::Hold { label: 2, hold: Hold::Task(Task::Timer(N1)) };
    let script = |seed| {
        let leave = vec![IDLE, late, Release { label: 0 }, Wait { ms: 1_200, ticks: 2 }, Leave(N2), Steps(seed % 50)];
        let handover = vec![hold(ALL, NodeSet::of(N2), Lane::Control), IDLE, Release { label: 2 }, PAUSE];
        vec![vec![isolate(&[N2]), IDLE], writes(N1), leave, handover]
    };
    let config = ClusterConfig { hints: Hints::Coordinator, merkle_interval_ms: 60_000, ..config(3, 1) };
    check(Some("hint-to-former-owner"), config, Level::Any, 100, script);
}

#[test]
fn two_nodes_enter_the_same_range() {
    let script = |seed| {
        let [first, second] = if seed % 2 == 0 { [N4, N5] } else { [N5, N4] };
        let no_fill = Action::Hold { label: 2, hold: Hold::Messages { from: ALL, to: ALL, lane: Some(Lane::Bulk) } };
        let unheard = hold(NodeSet::of(second), ALL, Lane::Data);
        let deaf = hold(ALL, NodeSet::of(second), Lane::Data);
        let unfinished = hold(NodeSet::of(NodeId(1 + (seed % 3) as u16)), NodeSet::of(first), Lane::Bulk);
        let mut joins = vec![no_fill, Join, Join, PAUSE, unheard, deaf, Release { label: 2 }];
        joins.extend([Steps(20 + seed % 61), unfinished, IDLE]);
        vec![joins, (0..100).map(|key| Write { node: first, key, replaces: false }).collect(), vec![IDLE]]
    };
    check(
        Some("interim-owner-drops"),
        ClusterConfig { merkle_interval_ms: 60_000, ..config(3, 1) },
        Level::One,
        200,
        script,
    );
}

#[test]
fn a_node_that_dies_while_it_leaves_can_be_replaced() {
    let script = |seed| vec![vec![Leave(N1), Steps(2 * seed), Crash { node: N1, kept: 0 }, IDLE, Replace(N1)]];
    check(None, config(4, 2), Level::All, 40, script);
}

#[test]
fn a_replaced_node_hands_over_its_values_without_a_schedule_of_exchanges() {
    let config = ClusterConfig { conflict: Conflict::Dcc, exchange_interval_ms: 0, ..config(3, 3) };
    check(None, config, Level::Quorum, 5, |_| vec![writes(N1), vec![IDLE, isolate(&[N1]), Replace(N1), PAUSE, PAUSE]]);
}

#[test]
fn only_one_side_of_a_partition_can_remove_members() {
    let cluster = Cluster::new(config(4, 2)).unwrap();
    let mut world = crate::world::World::new(cluster, Planted::NONE, 1, false);
    (0..4).for_each(|_| _ = world.add(None));
    world.wait(2_000, 8);
    world.cut(0, [NodeSet(0b00110), NodeSet(0b11000)]);
    world.wait(2_000, 8);

    for (via, node) in [(N1, N3), (N2, N4), (N3, N1), (N4, N2)] {
        world.request(via, hearsay_core::ClientRequest::Remove { node });
    }
    world.release(|_| true);
    world.wait(10_000, 40);
    assert_eq!(Vec::from_iter(world.replica(N1).unwrap().topology().present()), [N1, N2]);
}
