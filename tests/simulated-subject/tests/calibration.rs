//! The standard campaign fits its workload and its faults to the store.

use hearsay_engine::exit::Outcome;
use hearsay_simulated_subject::{Case, DataLoss, Design, Storage, Timing};

use crate::cases::{Expect, milliseconds, period_ms, run_standard, with_timing};

const BRIEF: [&str; 2] = ["faults=null", "phases={warmup: 3s}"];

#[test]
fn a_quick_store_keeps_the_planned_workload() {
    let run = run_standard(&Case::default(), &BRIEF);
    assert_eq!(run.expect(Outcome::AsExpected).plan.speed, None);
}

#[test]
fn a_slow_store_gets_more_clients_and_skips_no_operations() {
    let run = run_standard(&with_timing(Timing { latency: milliseconds(200), ..Timing::default() }), &BRIEF);
    run.expect(Outcome::AsExpected).expect_text("so the workload was fitted to `rate: 70`, with `clients: 24`");
    assert!(10 * run.report.operations_skipped < run.plan.operations.len() as u64, "{}", run.text());
}

#[test]
fn slow_writes_lower_the_rate_although_reads_are_quick() {
    let run = run_standard(&with_timing(Timing { commit: milliseconds(1_500), ..Timing::default() }), &BRIEF);
    run.expect_text("and a write 1500 ms").expect_text("`client_timeout: 8s`");
    assert!(run.plan.workload.rate_per_s() < 50);
}

#[test]
fn a_partition_outlasts_several_operations_of_a_slow_store() {
    let case = with_timing(Timing { latency: milliseconds(900), ..Timing::default() });
    let run = run_standard(&case, &[]);
    let faults = &run.expect_problems(&[]).report.faults;
    let shortest_ms = faults.iter().filter(|it| it.name.starts_with("partition")).map(|it| period_ms(it).count()).min();
    assert!(shortest_ms >= Some(8_990), "{}", run.text());
}

#[test]
fn a_store_without_files_restarts_one_node_at_a_time() {
    let case = Case { design: Design { storage: Storage::Memory, ..Design::default() }, ..Case::default() };
    let faults = case.standard_plan(&[]).unwrap().faults;
    assert!(faults.iter().any(|planned| planned.fault.kind() == "crash"));
    assert!(faults.iter().all(|it| it.fault.kind() != "power-cut" && it.fault.processes().len() <= 1), "{faults:?}");
}

#[test]
fn the_faults_leave_time_for_rare_repairs() {
    let mut case = with_timing(Timing { repair_interval: milliseconds(20_000), ..Timing::default() });
    case.design.survives = Some(DataLoss::Wipe);
    let plan = case.standard_plan(&[]).unwrap();
    assert_eq!(plan.phases.converge_within_ms, 60_000);

    let after_wipes = Vec::from_iter(plan.faults.windows(2).filter(|pair| pair[0].fault.kind() == "wipe"));
    assert!(!after_wipes.is_empty() && after_wipes.iter().all(|pair| pair[1].at_ms - pair[0].until_ms() >= 25_000));
}
