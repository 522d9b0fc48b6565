//! Tests the engine against clusters that misreport, hang or never recover. Neither real nor
//! simulated nodes do so on demand.

mod flapping;
mod toy;
mod triggers;
mod waits;

use hearsay_core::NodeId;
use hearsay_plan::campaign;
use hearsay_plan::internal::{Plan, make_plan};

use self::toy::Toy;
use crate::RunOutcome;
use crate::report::ProblemKind;

const MILLISECOND: u64 = 1_000_000;
const CRASH: &str = "crash: {nodes: one, for: 2s}";

/// Returns a plan with a single fault of the given kind.
fn plan(kind: &str) -> Plan {
    let mut plan = full_plan(kind);
    plan.faults.truncate(1);
    plan
}

fn full_plan(kind: &str) -> Plan {
    let text = format!(
        "campaign: toy\ncluster: {{nodes: 3}}\nphases: {{warmup: 1s, faults: 20s, healed: 1s}}\n\
         workload: {{register: {{keys: 1, clients: 1, rate: 1, mix: {{read: 1}}, read_level: one, write_level: one}}}}\n\
         faults: {{between: 1s, kinds: [{kind}]}}\n"
    );
    make_plan(&campaign::internal::parse("toy", &text).unwrap_or_else(|errors| panic!("{errors}")), 1)
}

fn problems(outcome: &RunOutcome) -> Vec<ProblemKind> {
    outcome.problems.iter().map(|problem| problem.kind).collect()
}

#[test]
fn a_cluster_that_behaves_goes_through_all_phases_and_is_healed_on_time() {
    for plan in [CRASH, "bit-rot: {for: 2s}"].map(plan) {
        let outcome = Toy::default().run(&plan);
        assert_eq!(problems(&outcome), []);
        let phases: Vec<&str> = outcome.phases.iter().map(|phase| phase.name.as_str()).collect();
        assert_eq!(phases, ["warmup", "faults", "healed", "final-reads"]);
        assert_eq!(outcome.faults[0].to, Some(plan.faults[0].until_ms() * MILLISECOND));
    }
}

#[test]
fn a_partition_that_drops_nothing_did_not_take_effect() {
    let outcome = Toy::default().run(&plan("partition: {shapes: [isolate-one], for: 2s}"));
    assert_eq!(problems(&outcome), [ProblemKind::FaultDidNotBite]);
}

#[test]
fn a_node_that_runs_again_and_never_serves_is_not_healed() {
    let outcome = Toy { never_heals: true, ..Toy::default() }.run(&plan(CRASH));
    assert_eq!(problems(&outcome), [ProblemKind::HealNotProven; 2], "both the fault and the cluster are reported");
    assert!(outcome.problems.iter().all(|problem| problem.message.contains("it is away")), "{outcome:?}");
}

#[test]
fn nothing_is_done_to_a_cluster_that_never_was_ready() {
    let toy = Toy::default();
    toy.down.borrow_mut().insert(NodeId(2));
    assert_eq!(problems(&toy.run(&plan(CRASH))), [ProblemKind::Cluster]);
    assert!(toy.killed.borrow().is_empty());
}

#[test]
fn an_interrupted_run_heals_its_faults_without_waiting() {
    let plan = plan(CRASH);
    let end = (plan.faults[0].until_ms() - 500) * MILLISECOND;
    for (hangs, killed) in [(false, 1), (true, 0)] {
        let toy = Toy { hangs, ended_at: Some(end), ..Toy::default() };
        toy.run(&plan);
        assert_eq!((toy.now.get(), toy.killed.borrow().len(), toy.down.borrow().len()), (end, killed, 0));
    }
}

#[test]
fn an_unsupported_fault_is_a_harness_problem() {
    assert_eq!(problems(&Toy::default().run(&plan("pause: {nodes: one, for: 2s}"))), [ProblemKind::Harness]);
}

#[test]
fn faults_after_a_slow_step_keep_their_duration_or_are_skipped() {
    let outcome = Toy { kill_delay: 5_000 * MILLISECOND, ..Toy::default() }.run(&full_plan(CRASH));
    assert_eq!(problems(&outcome), []);
    let (left_out, injected): (Vec<_>, Vec<_>) = outcome.faults.iter().partition(|fault| fault.left_out);
    assert!(injected.len() > 1 && !left_out.is_empty(), "{outcome:?}");
    assert!(injected.iter().all(|fault| fault.to.unwrap() - fault.from.unwrap() > 1_990 * MILLISECOND), "{injected:?}");
}

#[test]
fn a_fault_does_not_deadlock_with_a_verification() {
    let mut plan = full_plan(CRASH);
    plan.faults.truncate(2);
    // The second fault begins while the verification of the first one is connecting.
    plan.faults[1].at_ms = plan.faults[0].until_ms() + 100;
    let outcome = Toy { connect_delay: 200 * MILLISECOND, ..Toy::default() }.run(&plan);
    assert_eq!(problems(&outcome), []);
    assert!(outcome.faults.iter().all(|fault| fault.bit && fault.healed), "{outcome:?}");
}

#[test]
fn a_kind_of_fault_that_was_always_skipped_is_not_tested() {
    let mut late = full_plan(CRASH);
    late.faults.last_mut().unwrap().fault = plan("bit-rot: {for: 2s}").faults.remove(0).fault;
    let outcome = Toy { kill_delay: 5_000 * MILLISECOND, ..Toy::default() }.run(&late);
    assert_eq!(problems(&outcome), [ProblemKind::FaultDidNotBite]);
}
