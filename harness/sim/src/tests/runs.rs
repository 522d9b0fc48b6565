//! Tests of complete runs: they are reproducible, meet their expectations and detect deliberate
//! bugs.

use super::*;
use crate::settings::MILLISECOND;
use crate::{MessageRef, Simulated, Trace, What, simulate, simulate_with};
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::FaultReport;
use hearsay_plan::{Fault, Plan, campaign, make_plan};
use hearsay_report::render;

fn plan(campaign: &str, seed: u64) -> Plan {
    make_plan(&campaign::load(campaign).unwrap(), seed)
}

fn report(plan: &Plan, settings: Settings) -> RunReport {
    let replay = format!("hearsay run {} --sim --seed {}", plan.campaign, plan.seed);
    simulate(plan, settings).build_report(plan, String::new(), replay)
}

fn as_expected(campaign: &str, seeds: impl IntoIterator<Item = u64>) {
    for seed in seeds {
        let report = report(&plan(campaign, seed), Settings::default());
        assert_eq!(report.outcome, Outcome::AsExpected, "{}", render(&report));
        assert!(report.faults.iter().all(|fault| fault.bit && fault.healed), "{}", render(&report));
    }
}

/// `.ci/run` also runs 100 seeds of this campaign.
#[test]
fn quickstart_is_as_expected() {
    as_expected("quickstart", 1..=soak::seeds(5));
}

/// Because of clock skew, the timestamp order in these runs lacks a delete for some read of `null`.
#[test]
fn reads_of_null_are_explained_under_clock_skew() {
    as_expected("small-shapes", [82, 287, 444, 586, 1283]);
}

/// In this run, a coordinator still suspects the only replica of a key when the final reads begin.
#[test]
fn a_key_missing_from_a_fallback_replica_is_not_reported_as_lost() {
    let plan = hearsay_plan::make_swarm_plan(&campaign::load("sibling-shapes").unwrap(), 291);
    assert!(plan.cluster.sloppy && plan.cluster.replication == 1);
    let report = report(&plan, Settings::default());
    assert_eq!(report.outcome, Outcome::AsExpected, "{}", render(&report));
}

#[test]
fn stale_reads_are_found() {
    as_expected("stale-reads", 1..=10);
}

#[test]
fn the_seed_determines_the_run_hash() {
    let hash = |seed| simulate(&plan("stale-reads", seed), Settings::default()).run_hash().to_owned();
    assert_eq!(hash(5), hash(5));
    assert_ne!(hash(5), hash(6));
}

#[test]
fn removing_the_last_fault_leaves_earlier_faults_unchanged() {
    let original = plan("stale-reads", 4);
    let mut without = original.clone();
    let removed = without.faults.pop().unwrap();
    let runs = [original, without].map(|plan| report(&plan, Settings::default()));
    let until = removed.at_ms * MILLISECOND;
    let faults = runs.each_ref().map(|run| {
        let before = run.faults.iter().filter(|fault| fault.to.is_some_and(|to| to + 2 * SECOND < until));
        before.map(|fault| format!("{fault:?}")).collect::<Vec<_>>()
    });
    assert!(!faults[0].is_empty());
    assert_eq!(faults[0], faults[1]);
    assert_ne!(runs[0].simulation, runs[1].simulation);
}

/// Returns the operations as clients had observed them by `until_ms`, with exact times.
fn seen_before(run: &Simulated, until_ms: u64) -> Vec<String> {
    let case = run.case.as_ref().unwrap().as_ref().unwrap();
    let begun = case.history.operations.iter().filter(|operation| operation.invoked < until_ms * MILLISECOND);
    let seen = begun.cloned().map(|mut operation| {
        operation.completed = operation.completed.filter(|completed| *completed < until_ms * MILLISECOND);
        if operation.completed.is_none() {
            operation.value = None;
            operation.error = None;
            operation.siblings = Box::default();
            operation.outcome = hearsay_checkers::Outcome::Info;
        }
        format!("{operation:?}")
    });
    seen.collect()
}

#[test]
fn removing_a_fault_preserves_earlier_operations_and_the_times_of_other_faults() {
    let plan = plan("quickstart", 3);
    let original = simulate(&plan, Settings::default());
    for index in [1, plan.faults.len() / 2] {
        let mut without = plan.clone();
        let removed = without.faults.remove(index);
        let run = simulate(&without, Settings::default());
        let before = seen_before(&original, removed.at_ms);
        assert!(before.len() > 1_000, "{} begins too early to tell", removed.id);
        assert!(before == seen_before(&run, removed.at_ms), "{} was felt before it began", removed.id);
        // Crashes wait for an acknowledgment and wipes wait for other nodes, so their times may
        // differ.
        let timed = |fault: &&FaultReport| ["partition", "pause"].iter().any(|kind| fault.name.starts_with(kind));
        for fault in run.ran.faults.iter().filter(timed) {
            let original_fault =
                original.ran.faults.iter().find(|original_fault| original_fault.id == fault.id).unwrap();
            assert_eq!(fault.from, original_fault.from, "{} began at another time without {}", fault.id, removed.id);
        }
    }
}

#[test]
fn a_node_that_answers_before_it_is_durable_is_caught() {
    let broken = Settings { releases_early: true, ..Settings::default() };
    // All nodes lose power at once and nothing is written afterward, so lost writes stay lost.
    let mut plan = plan("quickstart", 1);
    let crash_all = Fault::Crash { nodes: plan.cluster.members.clone() };
    plan.faults.retain(|planned| planned.fault == crash_all);
    plan.faults.truncate(1);
    let crash_ms = plan.faults[0].at_ms;
    plan.faults[0].fault = Fault::PowerCut { nodes: plan.cluster.members.clone(), hold_ms: 40, torn: false, seed: 0 };
    plan.operations.retain(|operation| operation.at_ms <= crash_ms + 30);
    let lost = |settings: Settings| {
        let report = report(&plan, settings);
        let checked = report.verdicts.iter().find(|checked| checked.verdict.checker == "acknowledged-writes").unwrap();
        (checked.verdict.violations, render(&report))
    };
    let (violations, text) = lost(broken);
    assert!(violations > 0, "every node lost power at once, and no acknowledged write was lost:\n{text}");
    let (violations, text) = lost(Settings::default());
    assert_eq!(violations, 0, "the power was cut, too, but nobody had answered early:\n{text}");
}

#[test]
fn pending_repairs_are_reported_when_replicas_do_not_converge() {
    let mut plan = plan("stale-reads", 4);
    plan.cluster.merkle_interval_ms = 0;
    // Later writes would overwrite the keys that one node missed.
    let healed_ms = plan.faults[0].until_ms();
    plan.operations.retain(|operation| operation.at_ms < healed_ms);
    plan.phases.converge_within_ms = 3_000;
    let report = report(&plan, Settings::default());
    assert_eq!(report.outcome, Outcome::NotConverged, "{}", render(&report));
    let pending = &report.pending;
    assert!(pending[0].contains(" behind ") && pending[0].contains("newest: "), "{pending:#?}");
    assert!(pending.iter().any(|line| line.contains("merkle_interval is 0")), "{pending:#?}");
    assert!(pending.iter().any(|line| line.contains(" s: 0 exchanges started")), "{pending:#?}");
    assert!(render(&report).contains("Still pending at the convergence deadline\n  n"), "{}", render(&report));
}

#[test]
fn an_invalid_cluster_is_reported() {
    let mut plan = plan("stale-reads", 1);
    plan.cluster.members[0] = NodeId(9);
    let report = report(&plan, Settings::default());
    assert_eq!(report.outcome, Outcome::HarnessFailed);
    assert!(report.problems[0].message.contains("without gaps"), "{:?}", report.problems);
}

/// Returns a plan that repeatedly cuts off clients behind slow links, so that the reachability
/// probes of consecutive faults overlap.
fn overlapping_probes(seed: u64) -> Plan {
    let text = "campaign: overlapping\ncluster: {nodes: 3}\nphases: {warmup: 1s, faults: 10s, healed: 2s}\n\
        workload: {register: {keys: 1, clients: 2, rate: 20, mix: {read: 1, write: 1}, read_level: one, write_level: one}}\n\
        faults: {between: 100ms, at_once: 3, kinds: [partition: {shapes: [clients], for: [100ms, 300ms]}, \
        links: {between: clients, latency: 150ms, for: 4s}]}\n";
    make_plan(&campaign::parse("overlapping", text).unwrap_or_else(|errors| panic!("{errors}")), seed)
}

#[test]
fn several_probes_can_reach_one_node_concurrently() {
    for seed in 1..=3 {
        let report = report(&overlapping_probes(seed), Settings::default());
        assert!(report.faults.len() > 5 && report.faults.iter().all(|fault| fault.healed), "{}", render(&report));
    }
}

#[test]
fn a_trace_does_not_confuse_probes_with_client_requests() {
    let watch = Watch { tape: Some(Trace::of(["k0".to_owned()])), ..Watch::default() };
    let trace = simulate_with(&overlapping_probes(1), Settings::default(), watch).tape.unwrap();
    assert_eq!(trace.notes().iter().filter(|note| note.what == What::Leaves(MessageRef::Request(1))).count(), 1);
}
