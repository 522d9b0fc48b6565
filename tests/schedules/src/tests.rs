//! Runs a sample of the search, and the shrunk scripts of the bugs that it has found.

use hearsay_core::{ClientRequest, ClientResponse, Cluster, ClusterConfig, Conflict, Hints, Lane, NodeId, Planted};
use hearsay_plan::promises::{Configuration, Scenario};
use hearsay_workloads::Level;

use crate::run::Case;
use crate::scheduler::{Hold, NodeSet, Task};
use crate::script::Action::{self, *};
use crate::setup::Setup;
use crate::world::World;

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
fn check(bug: &str, config: ClusterConfig, write: Level, seeds: u64, script: impl Fn(u64) -> Vec<Vec<Action>>) {
    check_levels(bug, config, [Level::Quorum, write], seeds, script);
}

fn check_levels(
    bug: &str,
    config: ClusterConfig,
    [read, write]: [Level; 2],
    seeds: u64,
    script: impl Fn(u64) -> Vec<Vec<Action>>,
) {
    let scenario = Scenario::new(&config, Configuration::new(&config, read, write));
    let setup = Setup { cluster: Cluster::new(config).unwrap(), scenario };
    let run = |planted, seed| Case { setup: setup.clone(), script: script(seed).concat(), seed, planted }.run(false);
    for seed in 0..seeds {
        assert_eq!(run(Planted::NONE, seed), Ok(()), "seed {seed}");
    }
    assert!((0..seeds).any(|seed| run(Planted::named(bug).unwrap(), seed).is_err()), "{bug} has no effect");
}

#[test]
fn a_sample_of_the_search_breaks_no_guarantee() {
    assert!(crate::search(1..2_001, &[], Planted::NONE));
}

#[test]
fn the_search_does_not_wait_for_a_restored_node_that_has_left_the_ring() {
    assert_eq!(Case::generate(20_823_020_785, Planted::NONE).run(false).err(), None);
}

#[test]
fn a_scan_does_not_read_an_undecided_key_from_fallback_replicas() {
    assert_eq!(Case::generate(6_247_160_702, Planted::NONE).run(false).err(), None);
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
    check("forgotten-ack-counts", config(4, 2), Level::All, 10, |_| script.clone());

    // Only the crash vectors reveal the new process if it has no link to the coordinator.
    let apart = Cut { label: 0, sides: [NodeSet::of(N1), NodeSet::of(N2)] };
    let wipe = vec![IDLE, apart, Wipe(N2), Start(N2), IDLE, Release { label: 1 }, IDLE, Release { label: 0 }, PAUSE];
    let config = ClusterConfig { merkle_interval_ms: 0, ..config(4, 2) };
    check("forgotten-ack-counts", config, Level::All, 10, |_| vec![vec![slow], writes(N1), wipe.clone()]);
}

#[test]
fn a_lost_disk_is_repaired_only_when_sloppy_writes_have_two_copies_again() {
    for conflict in [Conflict::Lww, Conflict::Dcc] {
        for loss in [Wipe(N2), Restore(N2)] {
            let config = ClusterConfig { sloppy: true, conflict, merkle_interval_ms: 60_000, ..config(5, 3) };
            let recovery = vec![IDLE, Release { label: 0 }, loss, Start(N2), IDLE, IDLE, IDLE, PAUSE, PAUSE];
            let script = vec![vec![isolate(&[N1, N2]), IDLE], writes(N1), recovery];
            check("fallbacks-not-awaited", config, Level::Quorum, 10, |_| script.clone());
        }
    }
}

#[test]
fn concurrent_leaves_keep_the_replication_factor() {
    let script = |seed| vec![writes(N1), vec![IDLE, Leave(N1), Leave(N2), Steps(seed), Leave(N3)]];
    check("leaves-not-ordered", config(4, 2), Level::All, 20, script);
}

#[test]
fn a_restored_node_with_a_slow_clock_uses_no_retired_epoch() {
    let restart = [vec![Crash { node: N2, kept: 0 }, Start(N2), IDLE], writes(N2), vec![IDLE]].concat();
    let slow_clock = SetClock { node: N1, offset_ms: -7_200_000 };
    let restore = vec![Wait { ms: 60_000, ticks: 30 }, Restore(N1), slow_clock, Start(N1)];
    let script = vec![restart.repeat(10), restore, writes(N1), vec![IDLE]];
    let config = ClusterConfig { conflict: Conflict::Dcc, ..config(3, 3) };
    check("epoch-from-clock", config, Level::Quorum, 5, |_| script.clone());
}

#[test]
fn a_leaving_node_does_not_put_both_copies_on_one_disk() {
    let script = vec![vec![isolate(&[N2, N4]), IDLE, Leave(N4), IDLE], writes(N2), vec![PAUSE]];
    let config = ClusterConfig { sloppy: true, ..config(4, 3) };
    check("transfer-merges-copies", config, Level::Quorum, 10, |_| script.clone());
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
    check("hint-to-former-owner", config, Level::Any, 100, script);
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
    check("interim-owner-drops", ClusterConfig { merkle_interval_ms: 60_000, ..config(3, 1) }, Level::One, 200, script);
}

#[test]
fn a_node_that_dies_while_it_leaves_can_be_replaced() {
    let script = |seed| vec![vec![Leave(N1), Steps(2 * seed), Crash { node: N1, kept: 0 }, IDLE, Replace(N1)]];
    check("dead-member-blocks-ring", config(4, 2), Level::All, 40, script);
}

#[test]
fn a_replaced_node_hands_over_its_values_without_a_schedule_of_exchanges() {
    let config = ClusterConfig { conflict: Conflict::Dcc, exchange_interval_ms: 0, ..config(3, 3) };
    check("settles-only-on-schedule", config, Level::Quorum, 5, |_| {
        vec![writes(N1), vec![IDLE, isolate(&[N1]), Replace(N1), PAUSE, PAUSE]]
    });
}

#[test]
fn an_evicted_node_hands_over_its_values_while_a_leave_waits() {
    let removal = vec![PAUSE, Remove { node: N4, via: N1 }, PAUSE, Leave(N3), Leave(N5), PAUSE];
    let script = vec![writes(N5), vec![IDLE, isolate(&[N4])], removal];
    let config = ClusterConfig { conflict: Conflict::Dcc, ..config(5, 3) };
    check("waiting-leave-blocks-handover", config, Level::Quorum, 10, |_| script.clone());
}

#[test]
fn a_member_without_neighbors_learns_of_a_departure() {
    let config = ClusterConfig { vnodes: 1, ..config(5, 1) };
    let script = |seed: u64| {
        vec![vec![
            Cut { label: 0, sides: [N1, NodeId(2 + (seed % 4) as u16)].map(NodeSet::of) },
            PAUSE,
            Leave(N1),
            PAUSE,
            PAUSE,
        ]]
    };
    check("departure-not-spread", config, Level::One, 20, script);
}

#[test]
fn a_value_that_an_evicted_node_sent_to_a_member_stays_overwritten() {
    let deaf = [Lane::Control, Lane::Data, Lane::Bulk].map(|lane| hold(ALL, NodeSet::of(N3), lane));
    let overwrite = vec![IDLE, Read { node: N1, key: 0 }, PAUSE, Write { node: N1, key: 0, replaces: true }, IDLE];
    let script = vec![vec![PAUSE], deaf.into(), writes(N3), overwrite, vec![isolate(&[N3]), Replace(N3), PAUSE, PAUSE]];
    let config = ClusterConfig { conflict: Conflict::Dcc, ..config(3, 3) };
    check("shared-value-renamed", config, Level::Quorum, 5, |_| script.clone());
}

#[test]
fn a_join_that_skips_a_replaced_node_does_not_duplicate_its_values() {
    let reads = (0..12).map(|key| Read { node: N1, key });
    let join = vec![IDLE, Replace(N3), PAUSE, Cut { label: 0, sides: [NodeSet::of(N3), NodeSet::of(N5)] }];
    let deaf = Action::Hold { label: 1, hold: Hold::Node(N3) };
    let skip = vec![deaf, Join, IDLE, IDLE, Release { label: 1 }, PAUSE, PAUSE];
    let overwrites = (0..12).map(|key| Write { node: N1, key, replaces: true });
    let script = vec![writes(N3), vec![IDLE], reads.collect(), join, skip, overwrites.collect()];
    let config = ClusterConfig { conflict: Conflict::Dcc, ..config(3, 3) };
    check("shared-value-renamed", config, Level::Quorum, 10, |_| script.clone());
}

#[test]
fn a_backup_from_before_a_ring_change_brings_no_deleted_value_back() {
    let reads = (0..12).map(|key| Read { node: N1, key }).chain([IDLE, BackUp(N1)]);
    let deletes = (0..12).map(|key| Delete { node: N1, key });
    let restore = vec![PAUSE, PAUSE, Leave(N2), IDLE, Restore(N1), Start(N1)];
    let script = vec![vec![Leave(N4), PAUSE], writes(N1), vec![IDLE], reads.collect(), deletes.collect(), restore];
    let config = ClusterConfig { conflict: Conflict::Dcc, ..config(4, 2) };
    check("deletes-not-learned", config, Level::All, 10, |_| script.clone());
}

#[test]
fn a_restored_node_applies_no_quorum_write_in_its_outdated_ring() {
    let restore = vec![Join, PAUSE, PAUSE, Restore(N1), hold(ALL, NodeSet::of(N1), Lane::Data), Start(N1)];
    let overwrite = |key| [IDLE, Read { node: N1, key }, IDLE, Write { node: N2, key, replaces: true }, IDLE];
    let script = vec![restore, writes(N1), (0..12).flat_map(overwrite).collect()];
    let config = ClusterConfig { conflict: Conflict::Dcc, ..config(3, 3) };
    check_levels("writes-in-outdated-ring", config, [Level::One, Level::Quorum], 5, |_| script.clone());
}

#[test]
fn a_write_that_is_refused_after_its_wait_has_no_effect() {
    let restore = vec![Join, Join, PAUSE, PAUSE, Restore(N2), isolate(&[N2, N5]), Start(N2)];
    let script = vec![restore, writes(N2), vec![PAUSE]];
    let config = ClusterConfig { conflict: Conflict::Dcc, ..config(3, 2) };
    check("refused-write-stored", config, Level::Quorum, 20, |_| script.clone());
}

#[test]
fn a_departure_survives_the_loss_of_a_disk() {
    let script = |seed| vec![vec![Leave(N3), Steps(seed % 80), Crash { node: N2, kept: 0 }, IDLE, Wipe(N1)]];
    check("departure-on-one-disk", config(3, 2), Level::All, 160, script);
}

#[test]
fn the_repair_of_a_restored_node_includes_the_members_that_joined_after_its_backup() {
    let restore = vec![Restore(N1), hold(ALL, NodeSet::of(N1), Lane::Data), Start(N1), IDLE, IDLE];
    let script = vec![vec![Join, PAUSE], writes(N1), vec![IDLE], restore, vec![Release { label: 1 }, IDLE, PAUSE]];
    let config = ClusterConfig { merkle_interval_ms: 60_000, ..config(3, 2) };
    check("repair-keeps-old-ring", config, Level::All, 10, |_| script.clone());
}

#[test]
fn a_joining_node_does_not_confirm_an_outdated_ring() {
    let join = [Join, Wait { ms: 120, ticks: 12 }];
    let reads = join.into_iter().chain((0..12).map(|key| Read { node: N1, key }));
    let overwrites = [PAUSE].into_iter().chain((0..12).map(|key| Write { node: N1, key, replaces: true }));
    let script = vec![vec![Join, PAUSE, Wipe(N2), Start(N2)], writes(N2), reads.collect(), overwrites.collect()];
    let config = ClusterConfig { conflict: Conflict::Dcc, vnodes: 2, heartbeat_interval_ms: 4, ..config(3, 3) };
    check("epoch-from-newcomer", config, Level::Quorum, 200, |_| script.clone());
}

#[test]
fn an_emptied_node_refills_the_ranges_that_it_is_handing_over() {
    let no_transfer = hold(ALL, NodeSet::of(N1), Lane::Bulk);
    let leaves = |seed| vec![IDLE, Leave(N1), Leave(N3), Steps(seed), no_transfer, IDLE, Wipe(N3), Start(N3), PAUSE];
    let script = |seed| vec![vec![Join, PAUSE], writes(N2), leaves(seed)];
    let config = ClusterConfig { merkle_interval_ms: 60_000, ..config(2, 2) };
    check("former-ranges-not-refilled", config, Level::All, 100, script);
}

#[test]
fn a_restored_dot_log_repeats_no_mark_that_a_peer_remembers() {
    let adds = |keys: std::ops::Range<usize>| Vec::from_iter(keys.map(|key| Write { node: N2, key, replaces: false }));
    let apart = vec![isolate(&[N3]), IDLE];
    let heal = vec![IDLE, Release { label: 0 }, PAUSE, PAUSE];
    let restore = vec![Restore(N2), Start(N2), IDLE];
    let script = |seed: u64| {
        let backup = vec![PAUSE, BackUp(N2)];
        let overwrites = [Read { node: N2, key: 0 }, IDLE, Write { node: N2, key: 0, replaces: true }, IDLE].repeat(8);
        let later = adds(1..6 + seed as usize % 4);
        vec![backup, apart.clone(), overwrites, heal.clone(), apart.clone(), restore.clone(), later, heal.clone()]
    };
    let config = ClusterConfig { conflict: Conflict::Dcc, dot_log_max: 1, merkle_interval_ms: 0, ..config(3, 3) };
    check("restore-repeats-marks", config, Level::Quorum, 100, script);
}

/// Starts a cluster, and then cuts the links between two sets of nodes.
fn divided(config: ClusterConfig, planted: Planted, seed: u64, sides: [NodeSet; 2]) -> World {
    let mut world = World::new(Cluster::new(config.clone()).unwrap(), planted, seed, false);
    for _ in &config.members {
        world.add(None);
    }
    world.wait(2_000, 8);
    world.cut(0, sides);
    world.wait(2_000, 8);
    world
}

/// Sends each request to remove a node, heals the network, and returns the remaining members.
fn members_after(world: &mut World, removals: &[(NodeId, NodeId)]) -> Vec<NodeId> {
    for &(via, node) in removals {
        world.request(via, ClientRequest::Remove { node });
    }
    world.wait(6_000, 24);
    world.release(|_| true);
    world.wait(10_000, 40);
    world.members().map(|(node, _)| node).collect()
}

#[test]
fn only_one_side_of_a_partition_can_remove_members() {
    let mut world = divided(config(4, 2), Planted::NONE, 1, [NodeSet(0b00110), NodeSet(0b11000)]);
    assert_eq!(members_after(&mut world, &[(N1, N3), (N1, N4), (N3, N1), (N4, N2)]), [N1, N2]);
}

#[test]
fn two_nodes_cannot_remove_each_other() {
    let remaining = |planted, seed| {
        let mut world = divided(config(5, 3), planted, seed, [NodeSet::of(N1), NodeSet::of(N2)]);
        members_after(&mut world, &[(N1, N2), (N2, N1)]).len()
    };
    for seed in 0..50 {
        assert_eq!(remaining(Planted::NONE, seed), 4, "seed {seed}");
    }
    assert_eq!(remaining(Planted::named("removals-not-ordered").unwrap(), 0), 3);
}

#[test]
fn a_refused_removal_does_not_block_the_next() {
    let mut world = divided(config(4, 3), Planted::NONE, 1, [NodeSet::of(N1), NodeSet::of(N2)]);
    // The consent of n3 is not enough, and n4 never hears the request.
    let request = world.request(N1, ClientRequest::Remove { node: N2 }).unwrap();
    world.cut(1, [NodeSet::of(N1), NodeSet::of(N4)]);
    world.wait(6_000, 24);
    assert!(matches!(world.response(request), Some((_, ClientResponse::Failed(_)))));
    assert_eq!(members_after(&mut world, &[(N2, N1)]), [N2, N3, N4]);
}
