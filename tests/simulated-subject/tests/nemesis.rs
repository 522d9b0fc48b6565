//! The phases of a run, on machines and stores that misreport, hang or never recover.

use hearsay_engine::exit::Outcome;
use hearsay_engine::report::ProblemKind;
use hearsay_plan::Plan;
use hearsay_simulated_subject::{Bug, Case, MachineBehavior, Timing};

use crate::cases::{Expect, LIGHT_LOAD, milliseconds, on_machine, period_ms, plan, seconds, with_bug, with_timing};

pub(crate) const CRASH: &str = "crash: {nodes: one, for: 2s}";

/// Returns a plan with the first `count` faults of a kind, which are planned 1 s apart.
pub(crate) fn faults(kind: &str, count: usize) -> Plan {
    let phases = format!("phases: {{warmup: 1s, faults: {}s, healed: 1s}}", 3 * count + 1);
    let mut plan = plan(&Case::default(), &format!("{LIGHT_LOAD}\n{phases}\nfaults: {{between: 1s, kinds: [{kind}]}}"));
    assert!(plan.faults.len() >= count, "{:?}", plan.faults);
    plan.faults.truncate(count);
    plan.expect.retain(|model, _| model == "regular");
    plan
}

#[test]
fn a_correct_cluster_goes_through_all_phases_and_is_healed_on_time() {
    for kind in [CRASH, "pause: {nodes: one, for: 2s}", "clock: {nodes: one, offset: 1s, for: 2s}"] {
        let plan = faults(kind, 1);
        let run = Case::default().run(&plan).unwrap();
        let phases = Vec::from_iter(run.expect(Outcome::AsExpected).report.phases.iter().map(|it| it.name.as_str()));
        assert_eq!(phases, ["warmup", "faults", "healed", "final-reads"]);
        assert_eq!(period_ms(&run.report.faults[0]).end, plan.faults[0].until_ms());
    }
}

#[test]
fn a_partition_that_drops_nothing_did_not_take_effect() {
    let plan = faults("partition: {shapes: [isolate-one], for: 2s}", 1);
    Case::default().run(&plan).unwrap().expect_problems(&[]);

    let leaky = on_machine(MachineBehavior { has_leaky_firewall: true, ..Default::default() });
    leaky.run(&plan).unwrap().expect_problems(&[ProblemKind::FaultDidNotBite]);
}

#[test]
fn a_node_that_runs_again_and_never_serves_is_not_healed() {
    // The times of the answers during a slow start lie in the future once the workload has restarted the clock.
    for start in [seconds(0), seconds(100)] {
        let case = with_bug(Bug::HangsAtRestart, with_timing(Timing { start, ..Timing::default() }));
        let run = case.run(&faults(CRASH, 1)).unwrap();

        // Both the fault and the cluster are reported.
        run.expect_problems(&[ProblemKind::HealNotProven; 2]).expect_text("connection refused");
        assert!(run.report.faults[0].bit && !run.report.faults[0].healed);
    }
}

#[test]
fn nothing_is_done_to_a_cluster_that_never_was_ready() {
    let run = with_timing(Timing { start: seconds(1_000), ..Timing::default() }).run(&faults(CRASH, 1)).unwrap();
    run.expect(Outcome::HarnessFailed).expect_problems(&[ProblemKind::Cluster]);
    assert_eq!(run.report.faults, []);
}

#[test]
fn an_interrupted_run_heals_its_faults_without_waiting() {
    let plan = faults(CRASH, 1);
    let end_ms = plan.faults[0].until_ms() - 500;
    let case = on_machine(MachineBehavior { interrupted_at: Some(milliseconds(end_ms)), ..Default::default() });
    let run = with_bug(Bug::HangsAtRestart, case).run(&plan).unwrap();

    assert_eq!(period_ms(&run.expect(Outcome::Unknown).report.faults[0]).end, end_ms);
    assert!(run.duration < milliseconds(end_ms + 10), "{:?}", run.duration);
    assert_eq!(run.down_at_end, []);
}

#[test]
fn an_unsupported_fault_is_a_harness_problem() {
    let run = Case::default().run(&faults("bit-rot: {for: 2s, quiet: 0s}", 1)).unwrap();
    run.expect(Outcome::HarnessFailed).expect_text("no files to damage");
}

#[test]
fn faults_after_a_slow_step_keep_their_duration() {
    let case = on_machine(MachineBehavior { kill_time: seconds(5), ..Default::default() });
    let run = case.run(&faults(CRASH, 3)).unwrap();
    let lengths_ms = run.expect_problems(&[]).report.faults.iter().map(|fault| period_ms(fault).count());
    assert_eq!(lengths_ms.filter(|length_ms| (1_990..2_010).contains(length_ms)).count(), 3, "{}", run.text());
}

#[test]
fn a_fault_does_not_deadlock_with_a_verification() {
    let mut plan = faults(CRASH, 2);
    // The second fault begins while the verification of the first one is connecting.
    plan.faults[1].at_ms = plan.faults[0].until_ms() + 50;
    let case = on_machine(MachineBehavior { connect_time: milliseconds(200), ..Default::default() });
    let run = case.run(&plan).unwrap();
    assert!(run.expect_problems(&[]).report.faults.iter().all(|fault| fault.bit && fault.healed));
}
