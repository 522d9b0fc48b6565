//! Tests that crash each node after each of its outputs during a join, leave or replacement. The
//! node restarts from its disk. The change must complete without losing an acknowledged write.

use super::*;
use crate::replica::tests::soak;

/// The number of steps per request. A light load limits each node to a few dozen outputs per
/// change.
const QUIET_STEPS: usize = 2;

fn small_ring_config() -> ClusterConfig {
    ClusterConfig { vnodes: 2, ..settings(4) }
}

fn quiet_step(run: &mut Run, number: usize) {
    if number.is_multiple_of(QUIET_STEPS) {
        run.step();
    } else {
        run.cluster.run_ms(5);
        run.stop_departed_nodes();
    }
}

/// Starts a change without waiting for the response, because the node may crash first.
fn begin(run: &mut Run, change: Change) {
    match change {
        Leave(node) => drop(run.cluster.request(NodeId(node), ClientRequest::Leave)),
        other => run.begin(other),
    }
}

/// Runs concurrent changes and crashes `victim` after the given number of outputs. Also returns the
/// number of outputs that it produced.
fn crash_after(changes: &[Change], victim: NodeId, output: u64, seed: u64) -> (Run, u64) {
    let mut run = Run::new(small_ring_config(), seed, Planted::NONE);
    for number in 0..40 {
        quiet_step(&mut run, number);
    }
    let before = if run.cluster.all().contains(&victim) { run.cluster.outputs(victim) } else { 0 };
    run.cluster.crash_after = Some((victim, before.saturating_add(output)));
    for change in changes {
        begin(&mut run, *change);
    }
    let mut away_since = None;
    for number in 0..3_000 {
        let is_away = !run.cluster.is_up(victim) && !run.gone.contains(&victim);
        match away_since {
            None if is_away => away_since = Some(number),
            Some(since) if is_away && number >= since + 30 => {
                run.cluster.start(victim);
                away_since = None;
            }
            _ => {}
        }
        if !is_away && run.is_over() {
            break;
        }
        quiet_step(&mut run, number);
    }
    let made = run.cluster.outputs(victim) - before;
    run.cluster.crash_after = None;
    run.finish();
    (run, made)
}

/// Crashes each victim after each of its outputs during the changes, one crash per run.
fn enumerate(changes: &[Change], victims: &[u16]) {
    let victims = victims.iter().copied().map(NodeId);
    for (victim, seed) in victims.flat_map(|victim| (1..=soak::seeds(2)).map(move |seed| (victim, seed))) {
        let (uninterrupted, made) = crash_after(changes, victim, u64::MAX, seed);
        assert!(uninterrupted.violations.is_empty(), "{changes:?}: {:#?}", uninterrupted.violations);
        assert!(made > 10, "{changes:?}: only {made} outputs of {victim} to crash after");
        let mut crashed = 0;
        for output in 1..=made {
            let (run, _) = crash_after(changes, victim, output, seed);
            let violations = &run.violations;
            assert!(violations.is_empty(), "{changes:?}, {victim} after output {output}: {violations:#?}");
            crashed += run.cluster.triggered_crashes;
        }
        assert_eq!(crashed, made, "{changes:?}: not every crash of {victim} was triggered");
    }
}

#[test]
fn a_crash_after_any_output_of_a_join_loses_nothing() {
    enumerate(&[Join(5)], &[5, 1, 2, 3, 4]);
}

#[test]
fn a_crash_after_any_output_of_a_leave_loses_nothing() {
    enumerate(&[Leave(2)], &[2, 1, 3, 4]);
}

#[test]
fn a_crash_after_any_output_of_a_replacement_loses_nothing() {
    enumerate(&[Replace(3, 6)], &[6, 1, 2, 4]);
}

#[test]
fn a_crash_after_any_output_of_two_changes_at_once_loses_nothing() {
    enumerate(&[Join(5), Leave(2)], &[5, 2, 1]);
    enumerate(&[Join(5), Replace(3, 6)], &[5, 6, 1]);
}

#[test]
fn a_replacement_waits_for_the_old_node_to_crash_and_then_removes_it() {
    let old = NodeId(4);
    let new = NodeId(5);
    let mut cluster = TestCluster::ready(config(4, 3), 1);
    cluster.add(new, Some(old));
    cluster.start(new);
    cluster.run_ms(10_000);
    assert_eq!(cluster.topology(new).phase(new), Some(Phase::Joining));
    cluster.crash(old);
    cluster.run_until("it enters", 30_000, |cluster| cluster.topology(new).phase(new) > Some(Phase::Joining));
    assert_eq!(cluster.topology(new).phase(old), Some(Phase::Left));
}
