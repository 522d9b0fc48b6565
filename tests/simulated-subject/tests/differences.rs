//! No fault erases a difference between the replicas that the run has not judged, and `converge_within` limits it.

use hearsay_core::NodeId;
use hearsay_engine::exit::Outcome::{AsExpected, NotConverged, Unknown};
use hearsay_plan::Plan;
use hearsay_simulated_subject::{Bug, Case, DataType, Design, MachineBehavior, Stalls, Timing};

use crate::cases::{Expect, milliseconds, period_ms, plan, run, seconds, storing, with_bug, with_timing};

const DATA_TYPES: [DataType; 3] = [DataType::Register, DataType::Set, DataType::Counter];
const PAUSE: &str = "pause: {target: n2, nodes: one, for: 1s, weight: 0}";
const CRASH: &str = "crash: {target: n2, nodes: one, for: 1s, weight: 0}";
const PARTITION: &str = "partition: {target: n3, for: 3s, weight: 0}";
const ONLY_CONVERGENCE: &str =
    "expect: {convergence: holds, recovery: holds, monotonic-reads: any, read-your-writes: any}";

/// Returns a plan with one fault of each entry, which lasts from the first to the second time in milliseconds.
fn timed(case: &Case, workload: &str, faults: &[(&str, u64, u64)]) -> Plan {
    let kinds = Vec::from_iter(faults.iter().map(|(entry, ..)| *entry)).join(", ");
    let campaign = format!(
        "workload: {{{workload}: {{keys: 2, clients: 3, rate: 20}}}}\n\
         phases: {{warmup: 2s, faults: 12s, healed: 1s, converge_within: 4s}}\n\
         faults: {{between: 200ms, kinds: [{kinds}]}}"
    );
    let mut plan = plan(case, &campaign);
    let planned = plan.faults.clone();
    plan.faults.truncate(faults.len());
    for (position, (entry, from_ms, until_ms)) in faults.iter().enumerate() {
        let chosen = planned.iter().find(|it| entry.starts_with(it.fault.kind())).unwrap();
        let timed = &mut plan.faults[position];
        timed.fault = chosen.fault.clone();
        timed.at_ms = *from_ms;
        timed.duration_ms = until_ms - from_ms;
        if let Some(trigger) = plan.triggers.remove(&chosen.id) {
            plan.triggers.insert(timed.id.clone(), trigger);
        }
    }
    plan
}

#[track_caller]
fn expect_caught(bug: Bug, faults: &[(&str, u64, u64)]) {
    for data_type in DATA_TYPES {
        let (correct, workload) = storing(data_type, Case::default());
        let plan = timed(&correct, &workload, faults);
        with_bug(bug, correct).run(&plan).unwrap().expect(NotConverged).expect_text("`replicas-differ`");
        correct.run(&plan).unwrap().expect(AsExpected);
    }
}

/// Returns a correct store that repairs less often than its subject file says.
fn repairing_every(interval_s: u64, case: Case) -> Case {
    Case { timing: Timing { repair_interval: seconds(interval_s), ..case.timing }, ..case }
}

#[test]
fn a_restart_soon_after_the_heal_erases_no_difference() {
    expect_caught(Bug::DeafAfterPause, &[(PAUSE, 2_000, 3_000), (CRASH, 3_300, 4_300)]);
}

#[test]
fn a_reconnection_erases_no_difference() {
    expect_caught(Bug::DeafUntilReconnect, &[(PAUSE, 2_000, 3_000), (PARTITION, 4_000, 7_000)]);
}

#[test]
fn a_restart_under_a_background_fault_erases_no_difference() {
    let links = "links: {latency: 5ms, for: 3s}";
    expect_caught(Bug::DeafAfterPause, &[(links, 2_000, 6_000), (PAUSE, 2_200, 3_200), (CRASH, 4_000, 5_000)]);
}

#[test]
fn a_restart_during_another_fault_erases_no_difference_between_connected_nodes() {
    let faults = [(PARTITION, 2_000, 9_000), (PAUSE, 2_200, 3_200), (CRASH, 4_000, 5_000)];
    let correct = Case::default();
    let plan = timed(&correct, "register", &faults);
    with_bug(Bug::DeafAfterPause, correct).run(&plan).unwrap().expect(NotConverged);

    // The differences that the partition explains do not end the overlap.
    let run = correct.run(&plan).unwrap();
    let [partition, _, crash] = &run.expect(AsExpected).report.faults[..] else { panic!("{}", run.text()) };
    assert!(period_ms(crash).end < period_ms(partition).end, "{}", run.text());
}

#[test]
fn long_waits_for_slow_repairs_do_not_end_the_waits() {
    let faults = [(PARTITION, 2_000, 5_000), (CRASH, 5_300, 6_300), (PAUSE, 7_000, 8_000), (CRASH, 9_000, 10_000)];
    let correct = with_timing(Timing { repair_interval: seconds(20), ..Timing::default() });
    let mut plan = timed(&correct, "register", &faults[..3]);
    plan.phases.converge_within_ms = 45_000;
    let mut last = plan.faults[1].clone();
    last.id = "f4".to_owned();
    last.at_ms = faults[3].1;
    plan.faults.push(last);
    with_bug(Bug::DeafAfterPause, correct)
        .run(&plan)
        .unwrap()
        .expect(NotConverged)
        .expect_text("f3 (pause) was healed");
}

#[test]
fn a_triggered_restart_that_may_have_erased_a_difference_is_no_pass() {
    let triggered = "crash: {target: n2, nodes: one, for: 1s, weight: 0, when: {log: ready}}";
    let machine = MachineBehavior { trigger: Some((NodeId(2), milliseconds(100))), ..Default::default() };
    for data_type in DATA_TYPES {
        let (correct, workload) = storing(data_type, Case { machine, ..Case::default() });
        let plan = timed(&correct, &workload, &[(PAUSE, 2_000, 3_000), (triggered, 5_000, 8_000)]);
        let broken = with_bug(Bug::DeafAfterPause, correct).run(&plan).unwrap();
        broken.expect(Unknown).expect_text("f2 (crash) may have erased a lasting difference");
        correct.run(&plan).unwrap().expect_text("The cluster recovered from 2 faults.");
    }
}

#[test]
fn a_restart_in_a_scenario_that_may_have_erased_a_difference_is_no_pass() {
    for data_type in DATA_TYPES {
        let (correct, workload) = storing(data_type, Case::default());
        let verb = if data_type == DataType::Register { "write" } else { "add" };
        let expect = if data_type == DataType::Register { ONLY_CONVERGENCE } else { "" };
        let scenario = |wait: &str| {
            format!(
                "{expect}\nworkload: {{{workload}: {{}}}}\nphases: {{converge_within: 4s}}\nsteps: [{verb}: x, \
                 pause: {{target: n2, for: 1s}}, {verb}: {{key: x, via: n1}}, wait: {wait}, crash: {{target: n2, for: 1s}}]"
            )
        };
        let broken = with_bug(Bug::DeafAfterPause, correct);
        run(&broken, &scenario("2s")).expect(Unknown).expect_text("Add the step `wait: converged`");
        run(&broken, &scenario("5s")).expect(NotConverged);
        run(&correct, &scenario("2s")).expect(AsExpected);
    }
}

#[test]
fn a_restart_may_interrupt_a_repair_that_is_known_to_be_slow() {
    let missed_write = "partition: n3, write: {key: x, via: n1}, heal";
    let restart = "wait: 2s, crash: {target: n3, for: 1s}";
    let slow = repairing_every(20, Case::default());
    let scenario = format!("{ONLY_CONVERGENCE}\nsteps: [{missed_write}, {restart}]");
    run(&slow, &scenario).expect(AsExpected);

    // These plans do not know the repair interval.
    slow.run(&plan(&Case::default(), &scenario)).unwrap().expect(Unknown).expect_text("`repair_interval`");
    let measured = format!("{ONLY_CONVERGENCE}\nsteps: [{missed_write}, wait: converged, {missed_write}, {restart}]");
    slow.run(&plan(&Case::default(), &measured)).unwrap().expect(AsExpected);
}

fn long_healed_phase(workload: &str, converge_within: &str) -> String {
    format!(
        "workload: {{{workload}: {{keys: 2, clients: 3, rate: 20}}}}\n\
         phases: {{warmup: 1s, faults: 4s, healed: 12s, converge_within: {converge_within}}}\n\
         faults: {{between: 300ms, kinds: [{PARTITION}]}}"
    )
}

#[test]
fn converge_within_applies_during_the_workload() {
    for data_type in DATA_TYPES {
        let (slow, workload) = storing(data_type, repairing_every(12, Case::default()));
        run(&slow, &long_healed_phase(&workload, "3s")).expect(NotConverged).expect_text("the limit of 3.0 s");
        run(&slow, &long_healed_phase(&workload, "13s")).expect(AsExpected);
    }
}

#[test]
fn a_short_limit_counts_neither_stalls_nor_the_start_of_a_node() {
    let stalls = Some(Stalls { interval: seconds(5), length: seconds(4) });
    for seed in 1..=4 {
        let stalled = Case { seed, machine: MachineBehavior { stalls, ..Default::default() }, ..Case::default() };
        let run = run(&stalled, &long_healed_phase("register", "2s"));
        assert!(!run.text().contains("replicas-differ"), "{}", run.text());
    }

    let slow = with_timing(Timing { start: seconds(8), ..Timing::default() });
    run(&slow, &long_healed_phase("register", "2s").replace(PARTITION, CRASH)).expect(AsExpected);
}

#[test]
fn forwarded_reads_do_not_end_a_wait_for_convergence() {
    let design = Design { forwards_reads: true, has_local_reads: false, ..Design::default() };
    let correct = repairing_every(20, Case { design, ..Case::default() });
    let scenario = "steps: [partition: n2, write: {key: x, value: 1, via: n1}, heal, wait: converged, partition: n2, \
                    read: {key: x, via: n2, returns: 1, client: other}]\n\
                    expect: {monotonic-reads: any, read-your-writes: any}";
    run(&correct, scenario).expect(AsExpected);
    run(&with_bug(Bug::NoAntiEntropy, correct), scenario).expect_text("found a wrong result");
}

#[test]
fn a_restart_erases_no_difference_between_sets_that_may_be_stale() {
    let (correct, workload) = storing(DataType::Set, Case::default());
    let mut plan = timed(&correct, &workload, &[(PAUSE, 2_000, 3_000), (CRASH, 3_300, 4_300)]);
    plan.expect.retain(|model, _| model == "recovery");
    plan.expect.insert("set".to_owned(), "holds".parse().unwrap());
    with_bug(Bug::DeafAfterPause, correct).run(&plan).unwrap().expect(NotConverged).expect_text("`replicas-differ`");
    correct.run(&plan).unwrap().expect(AsExpected);
}

#[test]
fn a_limit_that_equals_the_default_applies_if_the_campaign_states_it() {
    // The slow start raises the limit of a recovery to a minute.
    let slow = repairing_every(45, with_timing(Timing { start: seconds(20), ..Timing::default() }));
    let stated = long_healed_phase("register", "30s").replace("healed: 12s", "healed: 50s");
    run(&slow, &stated).expect(NotConverged).expect_text("the limit of 30.0 s");
    run(&slow, &stated.replace(", converge_within: 30s", "")).expect(AsExpected);
}

#[test]
fn polls_that_end_long_after_the_deadline_are_no_pass() {
    let slow = with_timing(Timing { latency: milliseconds(100), ..Timing::default() });
    let campaign = |limit: &str| {
        format!(
            "workload: {{register: {{keys: 200, clients: 20, rate: 60}}}}\nexpect: {{convergence: holds}}\n\
             phases: {{warmup: 10s, converge_within: {limit}}}"
        )
    };
    run(&slow, &campaign("2s")).expect(Unknown).expect_text("may have missed the limit of 2.0 s");
    run(&slow, &campaign("2m")).expect(AsExpected);
}
