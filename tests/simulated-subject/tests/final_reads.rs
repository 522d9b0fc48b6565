//! Verdicts on a subject are neither early nor empty.

use hearsay_engine::exit::Outcome;
use hearsay_simulated_subject::{Bug, Case, DataType, Stalls, Timing};

use crate::cases::{Expect, run, seconds, storing, with_bug, with_timing};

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
