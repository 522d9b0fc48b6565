//! Scenarios.

use hearsay_engine::exit::Outcome;
use hearsay_simulated_subject::{Bug, Case, Design};

use crate::cases::{Expect, run, with_bug};

/// Returns a scenario whose steps are separated by semicolons.
fn scenario(steps: &str, model: &str) -> String {
    let steps: String = steps.split(" ; ").map(|step| format!("  - {step}\n")).collect();
    format!("steps:\n{steps}phases: {{converge_within: 3s}}\nexpect: {{{model}: holds}}")
}

#[test]
fn a_delete_during_a_partition_must_reach_every_replica() {
    let steps = "write: {key: x, via: n1} ; wait: converged ; partition: n1 ; delete: {key: x, via: n2} ; \
                 wait: 1s ; heal";
    let scenario = scenario(steps, "convergence");
    run(&Case::default(), &scenario).expect(Outcome::AsExpected);
    run(&with_bug(Bug::SyncSkipsTombstones, Case::default()), &scenario).expect(Outcome::NotConverged);
}

#[test]
fn a_former_leader_must_not_serve_a_stale_read() {
    let steps = "write: {key: x, value: 1, via: leader} ; partition: {target: leader, as: old} ; wait: 2s ; \
                 write: {key: x, value: 2, via: leader} ; read: {key: x, via: old, outcome: any}";
    let scenario = scenario(steps, "linearizable");
    let case = Case { design: Design { has_local_reads: false, ..Design::with_leader() }, ..Case::default() };
    run(&case, &scenario).expect(Outcome::AsExpected);
    run(&with_bug(Bug::ReadsWithoutLeader, case), &scenario).expect(Outcome::Violation).expect_text("returned 1");
}

#[test]
fn a_wait_for_convergence_that_runs_out_is_no_pass() {
    let steps = "partition: n1 ; write: {key: x, via: n2} ; wait: 1s ; heal ; wait: converged ; write: {key: x}";
    let scenario = scenario(steps, "convergence");
    run(&Case::default(), &scenario).expect(Outcome::AsExpected);
    let broken = run(&with_bug(Bug::NoAntiEntropy, Case::default()), &scenario);
    assert_ne!(broken.report.outcome, Outcome::AsExpected, "{}", broken.text());
}
