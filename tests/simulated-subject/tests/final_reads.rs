//! Verdicts on a subject are neither early nor empty.

use hearsay_engine::exit::Outcome;
use hearsay_simulated_subject::{Bug, BugChoice, Case, Coordination, DataType, Stalls, Timing};

use crate::cases::{Expect, run, run_standard, seconds, storing, with_bug, with_timing};

/// Returns a campaign that ends right after a partition, so that only anti-entropy can complete the sets.
fn sets(converge_within: &str) -> String {
    format!(
        "workload: {{set: {{keys: 1, clients: 3, rate: 30, cold_keys: 0}}}}\nexpect: {{eventual: holds}}\n\
         phases: {{warmup: 1s, faults: 3s, healed: 500ms, converge_within: {converge_within}}}\n\
         faults: {{between: 300ms, kinds: [partition: {{shapes: halves, for: 2s}}]}}"
    )
}

fn repairing_every(interval_s: u64) -> Case {
    storing(DataType::Set, with_timing(Timing { repair_interval: seconds(interval_s), ..Timing::default() })).0
}

#[test]
fn final_reads_wait_for_late_writes_only_until_the_deadline() {
    run(&repairing_every(20), &sets("30s")).expect(Outcome::AsExpected);
    run(&repairing_every(20), &sets("5s")).expect(Outcome::NotConverged);
}

#[test]
fn a_stall_extends_the_deadline_and_excuses_no_missing_repair() {
    let mut case = repairing_every(20);
    // One stall begins after the workload, and covers the deadline and the time of the repair.
    case.machine.stalls = Some(Stalls { interval: seconds(12), length: seconds(15) });
    run(&case, &sets("15s")).expect(Outcome::AsExpected).expect_text("the machine was overloaded");

    case.machine.stalls = Some(Stalls { interval: seconds(12), length: seconds(2) });
    run(&with_bug(Bug::NoAntiEntropy, case), &sets("15s")).expect(Outcome::NotConverged);
}

#[test]
fn an_operation_that_never_succeeds_is_reported() {
    let (case, _) = storing(DataType::Set, with_timing(Timing { read_only: seconds(1_000), ..Timing::default() }));
    run(&case, "workload: {set: {keys: 1, clients: 2, rate: 30}}\nphases: {warmup: 2s}")
        .expect(Outcome::Unknown)
        .expect_text("no `add` operation succeeded")
        .expect_text("read-only");
}

#[test]
fn a_late_write_is_not_lost_but_one_that_no_node_returns_is() {
    let campaign = |fault: &str| {
        format!(
            "steps: [write: x, wait: 6s, partition: n3, write: {{key: x, via: n1}}, {fault}]\n\
             phases: {{converge_within: 3s}}\nexpect: {{acknowledged-writes: holds, monotonic-reads: any, \
             read-your-writes: any, convergence: any}}"
        )
    };
    run(&with_bug(Bug::NoAntiEntropy, Case::default()), &campaign("heal")).expect(Outcome::AsExpected);
    let cut = campaign("heal, power-cut: {target: [n1, n2, n3], for: 500ms}");
    run(&Case::default(), &cut).expect(Outcome::AsExpected);
    run(&with_bug(Bug::NoFsync, Case::default()), &cut).expect(Outcome::Violation).expect_text("the write was lost");
}

#[test]
fn generated_stores_with_a_leader_lose_no_acknowledged_write() {
    let has_leader =
        |case: &Case| (case.design.data_type, case.design.coordination) == (DataType::Register, Coordination::Leader);
    for case in (1..200).map(|seed| Case::generate(seed, BugChoice::None)).filter(has_leader).take(3) {
        run_standard(&case, &["expect.acknowledged-writes=holds"]).expect(Outcome::AsExpected);
    }
}
