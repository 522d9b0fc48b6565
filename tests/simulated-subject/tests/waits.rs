//! The schedule waits for stores that are slow to start, to accept writes or to repair.

use hearsay_engine::exit::Outcome;
use hearsay_engine::report::ProblemKind;
use hearsay_plan::Plan;
use hearsay_simulated_subject::{Bug, Case, DataType, Run, Timing};

use crate::cases::{Expect, milliseconds, period_ms, plan, run, run_standard, seconds, storing, with_bug, with_timing};
use crate::nemesis::{CRASH, faults};
use crate::repairs::restart_and_partition;

fn run_with_start(plan: &Plan, start_ms: u64) -> Run {
    with_timing(Timing { start: milliseconds(start_ms), ..Timing::default() }).run(plan).unwrap()
}

/// Returns the milliseconds between the heal of each fault and the next injection.
fn gaps_ms(run: &Run) -> Vec<u64> {
    run.report.faults.windows(2).map(|pair| period_ms(&pair[1]).start - period_ms(&pair[0]).end).collect()
}

#[test]
fn each_gap_and_the_healed_phase_begin_when_the_nodes_serve() {
    let run = run_with_start(&faults(CRASH, 3), 20_000);
    run.expect(Outcome::AsExpected).expect_text("extended the run by");
    // A slow start is polled about once a second, and then each kind of operation must succeed at the node.
    assert!(matches!(gaps_ms(&run)[..], [21_000..24_000, 21_000..24_000]), "{:?}", gaps_ms(&run));

    let healed = run.report.operations.iter().find(|operations| operations.phase == "healed").unwrap();
    assert!(healed.ok >= 10, "{healed:?}");
}

#[test]
fn a_quick_start_and_a_fault_during_the_recovery_keep_their_times() {
    let mut plan = faults(CRASH, 2);
    assert!(matches!(gaps_ms(&run_with_start(&plan, 300))[..], [1_000..=1_001]));

    plan.faults[1].at_ms = plan.faults[0].until_ms() + 50;
    assert!(matches!(gaps_ms(&run_with_start(&plan, 20_000))[..], [50..=51]));
}

#[test]
fn a_wait_has_a_limit_that_the_campaign_can_raise() {
    let case = with_bug(Bug::HangsAtRestart, Case::default());
    for (limit_s, shown_s) in [(1, 30), (50, 50)] {
        let mut plan = faults(CRASH, 3);
        plan.phases.converge_within_ms = 1_000 * limit_s;
        let run = case.run(&plan).unwrap();
        run.expect(Outcome::Unknown).expect_text("raise `phases.converge_within`");

        // Only the first wait runs out.
        assert_eq!(Vec::from_iter(gaps_ms(&run).iter().map(|gap_ms| gap_ms / 1_000)), [shown_s + 1, 1]);
        assert!(run.report.problems.iter().any(|problem| problem.kind == ProblemKind::HealNotProven));
    }
}

#[test]
fn a_wait_lasts_three_times_as_long_as_the_first_start() {
    run_with_start(&faults(CRASH, 1), 40_000).expect(Outcome::AsExpected);
}

#[test]
fn the_warm_up_lasts_until_a_write_succeeds() {
    let run = with_timing(Timing { read_only: seconds(8), ..Timing::default() }).run(&faults(CRASH, 1)).unwrap();
    assert!(run.expect(Outcome::AsExpected).report.operations[0].ok > 0);
    assert!(run.report.phases[0].to > seconds(7).as_nanos() as u64, "{:?}", run.report.phases);
}

#[test]
fn a_partition_waits_until_the_restarted_nodes_accept_writes() {
    let case = with_timing(Timing { read_only: seconds(6), ..Timing::default() });
    let plan = restart_and_partition(&case, "register");
    case.run(&plan).unwrap().expect(Outcome::AsExpected);
    with_bug(Bug::RepairsOnlyAtStartup, case).run(&plan).unwrap().expect(Outcome::NotConverged);
}

#[test]
fn the_healed_phase_waits_until_the_restarted_nodes_accept_writes() {
    let case = with_timing(Timing { read_only: seconds(6), ..Timing::default() });
    let run = case.run(&faults("crash: {nodes: all, for: 2s}", 1)).unwrap();
    let healed = run.expect(Outcome::AsExpected).report.operations.iter().find(|it| it.phase == "healed").unwrap();
    assert!(healed.ok >= 10 && healed.fail <= 1, "{}", run.text());
}

#[test]
fn the_probe_of_deletes_waits_until_the_cluster_accepts_writes() {
    let mut case = with_timing(Timing { read_only: seconds(9), ..Timing::default() });
    case.design.declares_deletes = false;
    let run = run_standard(&case, &["faults=null", "phases={warmup: 2s}"]);
    assert!(!run.expect(Outcome::AsExpected).text().contains("replaced the planned deletes"), "{}", run.text());
}

#[test]
fn a_wipe_waits_while_a_late_repair_leaves_a_write_on_one_replica() {
    for data_type in [DataType::Register, DataType::Set] {
        // The repairs take much longer than declared, so n1 still has the only copies when its wipe is due.
        let (declared, workload) =
            storing(data_type, with_timing(Timing { repair_interval: seconds(1), ..Timing::default() }));
        let actual = Case { timing: Timing { repair_interval: seconds(25), ..declared.timing }, ..declared };
        let campaign = format!(
            "workload: {{{workload}: {{keys: 4, key_life: 1s, clients: 3, rate: 20, cold_keys: 20}}}}\n\
             phases: {{warmup: 2s, faults: 12s, healed: 1s}}\n\
             faults: {{between: 300ms, kinds: [partition: {{target: n1, for: 2500ms, at_least: 3}}, \
             wipe: {{target: n1, for: 100ms, quiet: 1s, weight: 0}}]}}"
        );
        let run = actual.run(&plan(&declared, &campaign)).unwrap();
        run.expect(Outcome::AsExpected).expect_text("waited for the cluster");
    }
}

#[test]
fn a_wipe_waits_until_the_previous_one_is_repaired() {
    let mut case = Case::default();
    case.design.write_copies = 2;
    // The refill takes more than a second, and the next wipe is planned 100 ms later.
    let campaign = "preload: {keys: 4000, changes: 0, sample: 100}\nworkload: {register: {keys: 2, rate: 20}}\n\
                    phases: {warmup: 1s, faults: 1s, healed: 1s}\nexpect: {preload: holds}\n\
                    faults: {between: 100ms, kinds: [wipe: {target: n1, for: 100ms, quiet: 0s, weight: 0}, \
                    wipe: {target: n2, for: 100ms, quiet: 0s, weight: 0}]}";
    let run = run(&case, campaign);
    assert!(gaps_ms(run.expect(Outcome::AsExpected))[0] > 1_000, "{}", run.text());
}

#[test]
fn the_checks_of_the_replicas_and_of_the_preload_share_one_deadline() {
    let campaign = "preload: {keys: 200, changes: 100}\nworkload: {register: {keys: 20, rate: 50}}\n\
                    phases: {warmup: 1s, faults: 8s, converge_within: 100s}\n\
                    faults: {between: 500ms, kinds: [partition: {shapes: isolate-one, for: 6s}]}\n\
                    expect: {convergence: holds, preload: holds}";
    let run = run(&with_bug(Bug::NoAntiEntropy, Case::default()), campaign);
    run.expect_text("convergence: violated").expect_text("preload: violated");
    // The limit passes once during the workload, and once for both final checks.
    assert!((200..250).contains(&run.duration.as_secs()), "{:?}", run.duration);
}
