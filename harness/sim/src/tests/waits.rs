//! Schedules that have to wait for the cluster.

use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;

use super::evidence::{plan, report};
use crate::settings::SECOND;

/// A replacement needs several seconds to copy its data, and the next one is planned a second later.
const SLOW_REPLACEMENTS: &str = "cluster: {nodes: 3, replication: 2, merkle_bytes_per_s: 20000}\n\
    workload: {register: {keys: 20, key_life: 1s, value_bytes: 3000, rate: 50}}\n\
    phases: {warmup: 8s, faults: 8s, healed: 3s, converge_within: 120s}\n\
    faults: {between: 1s, spares: 2, kinds: [replace: {for: 2s, at_least: 2}]}";

fn started(report: &RunReport, phase: &str) -> u64 {
    let operations = report.operations.iter().find(|operations| operations.phase == phase).unwrap();
    operations.ok + operations.fail + operations.info
}

#[test]
fn a_replacement_waits_for_the_previous_one_while_the_load_continues() {
    let plan = plan(SLOW_REPLACEMENTS, 1);
    let run = report(&plan);
    assert_eq!(run.outcome, Outcome::AsExpected, "{run:#?}");
    assert!(run.faults[1].from.unwrap() > plan.faults[1].at_ms * 1_000_000 + 2 * SECOND, "{:?}", run.faults);

    let faults = run.phases.iter().find(|phase| phase.name == "faults").unwrap();
    assert!(started(&run, "faults") > 25 * (faults.to - faults.from) / SECOND, "{:?}", run.operations);
    assert!(started(&run, "healed") > 120, "{:?}", run.operations);
    assert_eq!(report(&plan), run, "a run that waits is still deterministic");
}

#[test]
fn the_operations_of_an_edited_plan_wait_with_its_faults() {
    let plan = plan(SLOW_REPLACEMENTS, 1).changed(|plan| drop(plan.operations.pop()));
    let run = report(&plan);
    assert_eq!(run.outcome, Outcome::AsExpected, "{run:#?}");

    let load = run.operations.iter().filter(|operations| operations.phase != "final-reads");
    let all: u64 = load.map(|operations| operations.ok + operations.fail + operations.info).sum();
    assert_eq!(all + run.operations_skipped + run.operations_remaining, plan.operations.len() as u64);
    assert!(run.operations_remaining < 20, "{run:#?}");
}

#[test]
fn a_replacement_that_would_destroy_the_last_copy_ends_the_run() {
    let text = SLOW_REPLACEMENTS.replace("bytes_per_s: 20000", "bytes_per_s: 1100").replace("120s", "10s");
    let run = report(&plan(&text, 1));
    // Writes fail until the first replacement is complete.
    assert_eq!(run.outcome, Outcome::NotConverged, "{run:#?}");
    assert!(run.faults[1].left_out);
    assert!(run.problems.iter().any(|problem| problem.message.contains("`phases.converge_within`")));
}

#[test]
fn every_short_wipe_across_slow_links_takes_effect() {
    let text = "cluster: {nodes: 6, conflict: dcc}\nzones: {names: [east, west], replication: 3, latency: 100ms}\n\
        workload: {register: {rate: 30, key_life: 2s, read_level: local-quorum, write_level: local-quorum}}\n\
        phases: {warmup: 1s, faults: 10s, healed: 1s}\nfaults: {between: 200ms, kinds: [wipe: {for: 100ms}]}";
    for seed in 1..=3 {
        let run = report(&plan(text, seed));
        assert_eq!(run.outcome, Outcome::AsExpected, "{run:#?}");
        assert!(run.faults.iter().all(|fault| fault.bit && fault.healed), "{:#?}", run.faults);
    }
}

#[test]
fn the_time_to_recover_does_not_pass_during_another_fault() {
    let text = "cluster: {nodes: 6}\nzones: {names: [east, west], replication: 3}\n\
        workload: {register: {rate: 5, read_level: local-quorum, write_level: local-quorum}}\n\
        phases: {warmup: 1s, faults: 76s, healed: 5s}\n\
        faults: {between: 1s, max_concurrent: 2, spares: 1, kinds: [partition: {target: west, for: 70s}, join: {for: 1s}]}";
    let run = report(&plan(text, 1));
    assert_eq!(run.outcome, Outcome::AsExpected, "{run:#?}");
}

#[test]
fn links_that_prevent_a_repair_are_healed_before_the_next_wipe() {
    let text = "cluster: {nodes: 3}\nworkload: {register: {keys: 5, clients: 4, rate: 30}}\n\
        phases: {warmup: 1s, faults: 20s, healed: 3s}\n\
        faults: {between: 1s, kinds: [wipe: {for: 500ms, at_least: 2}, links: {latency: 1s, for: 18s}]}";
    let run = report(&plan(text, 1));
    assert_eq!(run.outcome, Outcome::AsExpected, "{run:#?}");
    assert!(run.faults.iter().all(|fault| fault.bit && fault.healed), "{:#?}", run.faults);
}

#[test]
fn faults_keep_their_length_after_a_slow_injection() {
    let text = "cluster: {nodes: 4}\nworkload: {register: {rate: 100}}\nphases: {warmup: 1s, faults: 8s, healed: 3s}\n\
        faults: {between: 200ms, spares: 1, kinds: [replace-and-return: {for: 100ms}, pause: {nodes: one, for: 100ms}]}";
    let run = report(&plan(text, 1));
    assert!(run.faults.iter().all(|fault| fault.to.unwrap() >= fault.from.unwrap() + SECOND / 20), "{:#?}", run.faults);
}

#[test]
fn a_slow_disk_takes_effect_although_no_sync_completes() {
    let text = "cluster: {nodes: 3}\nworkload: {register: {rate: 100}}\nphases: {warmup: 1s, faults: 5s, healed: 3s}\n\
        faults: {between: 1s, kinds: [slow-disk: {nodes: all, sync: 1s, for: 800ms}]}";
    let run = report(&plan(text, 1));
    assert_eq!(run.outcome, Outcome::AsExpected, "{run:#?}");
}
