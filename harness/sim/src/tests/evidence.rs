//! Runs that would pass without having tested their guarantee.

use hearsay_checkers::Judgement;
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_plan::{Plan, Speed, campaign, make_plan};

use crate::{Settings, simulate};

pub(super) fn plan(text: &str, seed: u64) -> Plan {
    let campaign = campaign::parse("test.yaml", &format!("campaign: test\n{text}"));
    make_plan(&campaign.unwrap_or_else(|error| panic!("{error}")), seed)
}

pub(super) fn report(plan: &Plan) -> RunReport {
    simulate(plan, Settings::default()).build_report(plan, String::new(), String::new())
}

#[test]
fn a_cluster_without_anti_entropy_fails_or_names_the_gap() {
    let run = |merkle_interval: &str, workload: &str| {
        let text = format!(
            "cluster: {{nodes: 3, merkle_interval: {merkle_interval}}}\nworkload: {{{workload}}}\n\
             phases: {{warmup: 1s, faults: 4s, healed: 2s, converge_within: 5s}}\n\
             faults: {{between: 500ms, kinds: [partition: {{shapes: isolate-one, for: 2s}}]}}\n\
             expect: {{convergence: holds}}"
        );
        report(&plan(&text, 1))
    };
    for workload in ["register: {keys: 2, rate: 100}", "set: {keys: 2, rate: 50}"] {
        assert_eq!(run("0s", workload).outcome, Outcome::NotConverged, "{workload}");
        let repaired = run("1s", workload);
        assert_eq!((repaired.outcome, repaired.coverage.gaps().count()), (Outcome::AsExpected, 0), "{repaired:?}");
    }

    let hot = run("0s", "register: {keys: 2, rate: 100, cold_keys: 0}");
    assert_eq!(Vec::from_iter(hot.coverage.gaps().map(|(title, _)| title)), ["repair (convergence)"]);
}

#[test]
fn availability_counts_the_operations_that_an_outage_prevented_but_not_those_of_an_overload() {
    let run = |workload: &str, fault: &str| {
        let text = format!(
            "cluster: {{nodes: 3}}\nzones: {{names: [a, b, c], latency: 40ms}}\n\
             workload: {{register: {{clients: 3, success_in_faults: 90%, {workload}}}}}\n\
             phases: {{warmup: 1s, faults: 12s, healed: 1s}}\n\
             faults: {{between: 500ms, kinds: [{fault}]}}"
        );
        report(&plan(&text, 1))
    };

    let outage = run("rate: 15", "pause: {target: a, nodes: all, for: 10s, weight: 0}");
    let share = outage.verdicts.iter().find_map(|judged| judged.verdict.evidence.get("phase.faults.success_share"));
    assert_eq!(outage.outcome, Outcome::Violation);
    assert!((0.68..0.78).contains(share.unwrap()), "a third of the load fails for 10 of 12 s: {share:?}");
    assert!(10 * outage.operations_prevented.total >= 9 * outage.operations_skipped, "{outage:?}");

    let overload = run("rate: 150", "slow-disk: {nodes: one, sync: 5ms, for: 10s, weight: 0}");
    assert!(overload.operations_skipped > 500, "{overload:?}");
    assert_eq!((overload.outcome, overload.operations_prevented.total), (Outcome::AsExpected, 0));
}

#[test]
fn every_model_that_must_hold_counts_its_own_opportunities() {
    for workload in ["register: {}", "set: {}", "set: {mix: {read: 2, add: 2, remove: 1}}", "counter: {}"] {
        let text = format!("cluster: {{nodes: 3, conflict: dcc}}\nworkload: {{{workload}}}\nphases: {{warmup: 2s}}");
        let models = report(&plan(&text, 1)).coverage.models;
        assert!(models.len() > 1, "{workload}: {models:?}");
        for covered in models {
            assert!(covered.opportunities.values().any(|count| *count > 0), "{workload}: {covered:?}");
        }
    }
}

#[test]
fn a_fitted_plan_lengthens_its_partitions_and_keeps_its_other_faults() {
    let text = "cluster: {nodes: 3}\nworkload: {register: {rate: 20}}\nphases: {warmup: 1s, faults: 5s, healed: 1s}\n\
                faults: {between: 500ms, kinds: [partition: {shapes: halves, for: 1s}, pause: {nodes: one, for: 1s}]}";
    let mut plan = plan(text, 1);
    plan.speed = Some(Speed { partition_min_ms: Some(4_000), ..Speed::default() });
    let report = report(&plan);

    assert_eq!(report.outcome, Outcome::AsExpected);
    for fault in report.faults {
        let length_ms = (fault.to.unwrap() - fault.from.unwrap()) / 1_000_000;
        assert!(length_ms.abs_diff(if fault.name == "pause" { 1_000 } else { 4_000 }) < 50, "{fault:?}");
    }
}

#[test]
fn final_reads_are_no_evidence_for_a_bound_on_staleness() {
    for (key_life, expected) in [("key_life: 500ms,", Judgement::Unknown), ("", Judgement::Violated)] {
        let text = format!(
            "cluster: {{nodes: 5}}\nphases: {{warmup: 1s, faults: 6s, healed: 1s}}\n\
             workload: {{register: {{{key_life} keys: 20, rate: 200, mix: {{read: 95, write: 5}}, read_level: one, \
             write_level: one, max_staleness: 2s}}}}\n\
             faults: {{between: 200ms, kinds: [partition: {{shapes: halves, for: 5s}}]}}"
        );
        let verdicts = report(&plan(&text, 1)).verdicts;
        let staleness = verdicts.iter().find(|judged| judged.verdict.checker == "staleness").unwrap();
        assert_eq!(staleness.verdict.judgement, expected, "{staleness:?}");
    }
}
