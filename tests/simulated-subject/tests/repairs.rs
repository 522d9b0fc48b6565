//! A pass of a convergence model needs a repair that no restart and no read can explain.

use hearsay_engine::exit::Outcome;
use hearsay_plan::Plan;
use hearsay_simulated_subject::{Bug, Case, DataType, Design, Timing};

use crate::cases::{Expect, milliseconds, plan, run, seconds, storing, with_bug, with_timing};

const PARTITION: &str = "partition: {shapes: halves, for: 3s, weight: 0}";

fn campaign(workload: &str, keys: &str, converge_within: &str, kinds: &str) -> String {
    format!(
        "workload: {{{workload}: {{keys: 2, clients: 3, rate: 20, {keys}}}}}\n\
         phases: {{warmup: 1s, faults: 5s, healed: 1s, converge_within: {converge_within}}}\n\
         faults: {{between: 300ms, kinds: [{kinds}]}}"
    )
}

/// Returns a plan with a crash of all nodes and then a partition. The planner chooses that order.
pub(crate) fn restart_and_partition(case: &Case, workload: &str) -> Plan {
    plan(case, &campaign(workload, "", "5s", &format!("{PARTITION}, crash: {{nodes: all, for: 1s, weight: 0}}")))
}

#[test]
fn a_store_that_repairs_only_at_startup_fails_however_slowly_it_starts() {
    for (data_type, start_s) in [(DataType::Register, 0), (DataType::Register, 20), (DataType::Set, 20)] {
        let (case, workload) = storing(data_type, with_timing(Timing { start: seconds(start_s), ..Timing::default() }));
        let plan = restart_and_partition(&case, &workload);
        with_bug(Bug::RepairsOnlyAtStartup, case).run(&plan).unwrap().expect(Outcome::NotConverged);

        let correct = case.run(&plan).unwrap();
        let models = &correct.expect(Outcome::AsExpected).report.coverage.models;
        assert!(models[0].opportunities["repair"] > 0, "{models:?}");
    }
}

#[test]
fn a_repair_that_a_restart_can_explain_is_no_evidence() {
    for data_type in [DataType::Register, DataType::Set] {
        let (case, workload) = storing(data_type, with_bug(Bug::RepairsOnlyAtStartup, Case::default()));
        let mut plan = restart_and_partition(&case, &workload);
        plan.faults.swap(0, 1);
        plan.faults[0].at_ms = plan.faults[1].at_ms;
        plan.faults[1].at_ms = plan.faults[0].until_ms() + 300;
        // This model would compare the replicas before the restart.
        plan.expect.remove("recovery");
        case.run(&plan).unwrap().expect(Outcome::Unknown).expect_text("did not test anti-entropy");
    }
}

#[test]
fn read_repair_is_no_evidence_of_anti_entropy_in_a_set_or_a_counter() {
    for data_type in [DataType::Set, DataType::Counter] {
        let (case, workload) = storing(data_type, with_bug(Bug::ReadRepairOnly, Case::default()));
        run(&case, &campaign(&workload, "", "5s", PARTITION)).expect(Outcome::NotConverged);
        run(&case, &campaign(&workload, "cold_keys: 0", "5s", PARTITION))
            .expect(Outcome::AsExpected)
            .expect_text("Not tested: repair");
    }
}

#[test]
fn a_read_that_may_merge_replicas_is_no_evidence_of_a_repair() {
    let (case, workload) = storing(DataType::Set, Case { design: Design::with_leader(), ..Case::default() });
    let campaign = campaign(&workload, "", "5s", PARTITION) + "\nexpect: {eventual: holds, set-full: holds}";
    run(&case, &campaign)
        .expect(Outcome::AsExpected)
        .expect_text("Not tested: repair (eventual). The reads may have merged");
}

#[test]
fn a_set_or_a_counter_may_repair_long_after_the_workload() {
    for data_type in [DataType::Set, DataType::Counter] {
        let (case, workload) =
            storing(data_type, with_timing(Timing { repair_interval: seconds(15), ..Timing::default() }));
        run(&case, &campaign(&workload, "", "20s", PARTITION)).expect(Outcome::AsExpected);
    }
}

#[test]
fn slow_polls_do_not_give_a_store_more_time_than_the_deadline() {
    // The first repair comes well after the deadline, but before a poll of all keys has ended.
    let case = with_timing(Timing { latency: milliseconds(400), repair_interval: seconds(30), ..Timing::default() });
    let campaign = "workload: {register: {keys: 5, clients: 6, rate: 8, cold_keys: 60}}\n\
                    phases: {warmup: 2s, faults: 12s, converge_within: 3s}\nexpect: {convergence: holds}\n\
                    faults: {between: 1s, kinds: [partition: {shapes: isolate-one, for: 10s}]}";
    run(&case, campaign).expect(Outcome::NotConverged);
}

#[test]
fn replicas_may_relapse_only_before_the_deadline() {
    let campaign = "workload: {register: {keys: 2, clients: 3, rate: 20, mix: {write: 1}}}\n\
                    phases: {warmup: 1s, faults: 5s, healed: 1s, converge_within: 10s}\nexpect: {convergence: holds}\n\
                    faults: {between: 300ms, kinds: [partition: {shapes: halves, for: 3s, weight: 0}]}";
    for (hint_life_s, outcome) in [(11, Outcome::AsExpected), (1_000, Outcome::NotConverged)] {
        let timing = Timing { hint_life: Some(seconds(hint_life_s)), ..Timing::default() };
        let run = run(&with_bug(Bug::HintFlaps, with_timing(timing)), campaign);
        assert!(run.expect(outcome).effect.is_some());
    }
}
