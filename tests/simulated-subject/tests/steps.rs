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
fn a_promise_stays_unless_expect_waives_it() {
    let steps = "steps: [write: x, wait: converged, partition: n1, delete: {key: x, via: n2}, \
                 read: {key: x, via: n2, returns: null}, wait: 1s, heal]";
    let broken = with_bug(Bug::SyncSkipsTombstones, Case::default());
    let with = |expect: &str| format!("{steps}\nphases: {{converge_within: 3s}}\nexpect: {{{expect}}}");
    run(&Case::default(), &with("recovery: any")).expect(Outcome::AsExpected);
    run(&broken, &with("recovery: any")).expect(Outcome::NotConverged);
    run(&broken, &with("recovery: any, convergence: any")).expect(Outcome::AsExpected);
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

#[test]
fn a_restore_excuses_no_loss_from_before_its_backup() {
    let scenario = |steps: &str| {
        let steps =
            scenario(&format!("workload: start ; {steps} ; restore: {{target: n1, for: 300ms}}"), "convergence");
        format!("preload: {{keys: 100, changes: 40}}\nworkload: {{register: {{rate: 30, clients: 3}}}}\n{steps}")
    };
    let broken = with_bug(Bug::DropsOldUpdates, Case::default());
    let late_backup = scenario("wait: 2s ; backup: n1 ; wait: 500ms");
    run(&Case::default(), &late_backup).expect(Outcome::AsExpected);
    run(&broken, &late_backup).expect(Outcome::Violation).expect_text("Stale keys");

    let early_backup =
        scenario("backup: n1 ; partition: n1 ; wait: 2s").replace("convergence: holds", "convergence: any");
    run(&Case::default(), &early_backup)
        .expect(Outcome::AsExpected)
        .expect_text("`unsettled-change` grants an exemption");
}

#[test]
fn the_success_rate_of_a_scenario_counts_from_its_first_fault() {
    let scenario = |fault: &str| {
        let steps = scenario(&format!("workload: start ; wait: 60s ; {fault} ; wait: 60s"), "availability");
        format!("workload: {{register: {{rate: 30, clients: 3, mix: {{write: 1}}, success_in_faults: 90%}}}}\n{steps}")
    };
    run(&Case::default(), &scenario("partition: {target: n1, for: 4s}")).expect(Outcome::AsExpected);
    run(&Case::default(), &scenario("crash: {target: [n1, n2, n3], for: 4s}")).expect(Outcome::Violation);
}

#[test]
fn a_preloaded_key_that_a_step_only_reads_is_polled() {
    let steps = "write: x ; wipe: {target: n2, for: 1s} ; read: {key: hearsay-0000003, via: n1, returns: preloaded}";
    let scenario = format!("preload: {{keys: 10}}\n{}", scenario(steps, "convergence"));
    run(&Case::default(), &scenario).expect(Outcome::AsExpected);
    run(&with_bug(Bug::CursorSurvivesWipe, Case::default()), &scenario).expect_text("hearsay-0000003");
}
