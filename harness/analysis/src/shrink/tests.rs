//! Tests that shrunk plans are small, reproduce the anomaly, and do not depend on parallelism.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hearsay_engine::exit::Outcome;
use hearsay_engine::facts::Facts;
use hearsay_engine::report::RunReport;
use hearsay_plan::{Plan, SwarmMode, campaign, make_plan, plan_run};
use hearsay_sim::simulate;
use hearsay_workloads::Expectation;

use super::*;

const NO_LIMIT: Budget = Budget { until: None, processor: None, trials_max: u64::MAX };

fn stale_reads(seed: u64) -> Plan {
    make_plan(&campaign::load("stale-reads").unwrap(), seed)
}

fn stale_read() -> Anomaly {
    Anomaly::Violation { checker: "monotonic-reads".to_owned(), kind: "stale-read".to_owned() }
}

fn report(plan: &Plan) -> RunReport {
    simulate(plan, Simulator::default().settings).build_report(plan, String::new(), String::new())
}

/// The smaller plan, how the search ended, and how many plans were tried.
fn shrunk(plan: &Plan, jobs: usize, budget: Budget) -> (Plan, Ended, u64) {
    let simulator = Simulator::default();
    let anomaly = stale_read();
    let mut search = Search::begin(&simulator, &anomaly, plan, jobs, 1, budget, &|_, _| {}).unwrap();
    search.run();
    let tried = search.tried();
    let (plan, ended) = search.into_plan(&anomaly);
    (plan, ended, tried)
}

#[test]
fn a_stale_read_needs_one_fault_and_three_operations() {
    for seed in [4, 5] {
        let original = stale_reads(seed);
        let (small, ended, _) = shrunk(&original, 2, NO_LIMIT);
        let size = PlanSize::from_plan(&small);
        // A write that one replica misses, a read that sees it, and one that does not.
        assert_eq!((ended, size.faults, size.operations), (Ended::Minimal, 1, 3), "{}", small.to_yaml());
        assert!(size.seconds < 1.0 && size.keys == 1, "{}", small.to_yaml());
        assert_eq!(small.validate(), [""; 0]);
        assert!(Simulator::default().shows(&small, &stale_read()).is_some());
        // Settings that could cause the violation on their own are unchanged.
        assert_eq!(small.cluster.replication, original.cluster.replication);
        assert_eq!(small.phases.converge_within_ms, original.phases.converge_within_ms);
        assert_eq!(small.workload.read_level(), original.workload.read_level());
        // Only the expectation of the targeted checker is kept.
        assert_eq!(small.expect["monotonic-reads"], Expectation::Violated);
        assert_eq!(small.expect["convergence"], Expectation::Any);
        assert_eq!(report(&small).outcome, Outcome::AsExpected);
    }
}

#[test]
fn replicas_that_stay_unequal_need_one_write_that_one_of_them_missed() {
    let mut original = stale_reads(4);
    original.cluster.merkle_interval_ms = 0;
    // Later writes would hide what one node missed.
    let healed_ms = original.faults[0].until_ms();
    original.operations.retain(|operation| operation.at_ms < healed_ms);
    let anomaly = Anomaly::Violation { checker: "convergence".to_owned(), kind: "not-equal".to_owned() };
    let simulator = Simulator::default();
    let mut search = Search::begin(&simulator, &anomaly, &original, 2, 1, NO_LIMIT, &|_, _| {}).unwrap();
    search.run();
    let (small, ended) = search.into_plan(&anomaly);
    let size = PlanSize::from_plan(&small);
    assert_eq!((ended, size.faults, size.operations), (Ended::Minimal, 1, 1), "{}", small.to_yaml());
    assert_eq!(small.phases.converge_within_ms, original.phases.converge_within_ms);
    assert_eq!(report(&small).outcome, Outcome::NotConverged);
}

#[test]
fn the_result_does_not_depend_on_parallelism() {
    let original = stale_reads(6);
    let (alone, ..) = shrunk(&original, 1, NO_LIMIT);
    let (together, ..) = shrunk(&original, 3, NO_LIMIT);
    assert_eq!(alone, together);
}

#[test]
fn an_expired_budget_returns_the_best_plan_so_far() {
    let original = stale_reads(4);
    let (small, ended, tried) = shrunk(&original, 1, Budget { until: None, processor: None, trials_max: 4 });
    assert_eq!((ended, tried), (Ended::Budget, 4));
    assert!(Simulator::default().shows(&small, &stale_read()).is_some());
    assert!(small.operations.len() < original.operations.len(), "the first steps take away most");
    // With no budget, the result is the original plan.
    let (same, ended, tried) = shrunk(&original, 1, Budget { until: None, processor: None, trials_max: 0 });
    assert_eq!((ended, tried), (Ended::Budget, 1));
    assert_eq!(same.operations, original.operations);
    // A CPU time budget is enforced, and the CPU clock advances.
    let nothing = Budget { until: None, processor: Some(Duration::ZERO), trials_max: u64::MAX };
    assert_eq!(shrunk(&original, 1, nothing), (same, Ended::Budget, 1));
    let before = processor_time();
    let (.., tried) =
        shrunk(&original, 1, Budget { until: None, processor: Some(Duration::from_secs(3_600)), trials_max: 9 });
    assert_eq!(tried, 9);
    assert!(processor_time() > before);
}

#[test]
fn an_interrupted_search_returns_the_best_plan_so_far() {
    let original = stale_reads(4);
    let simulator = Simulator::default();
    let anomaly = stale_read();
    let stop = Arc::new(AtomicBool::new(false));
    let on_kept = |plan: &Plan, _| stop.store(plan.operations.len() < original.operations.len(), Ordering::Relaxed);
    let mut search = Search::begin(&simulator, &anomaly, &original, 1, 1, NO_LIMIT, &on_kept).unwrap();
    search.end_on(Arc::clone(&stop));
    search.run();
    assert_eq!(search.kept(), 1, "nothing is tried after the first smaller plan");
    let (small, ended) = search.into_plan(&anomaly);
    assert_eq!(ended, Ended::Interrupted);
    assert!(small.operations.len() < original.operations.len());
    assert!(simulator.shows(&small, &anomaly).is_some());
}

#[test]
fn a_different_anomaly_does_not_count() {
    let original = stale_reads(4);
    let other = Anomaly::Violation { checker: "monotonic-reads".to_owned(), kind: "thin-air".to_owned() };
    let simulator = Simulator::default();
    assert!(Search::begin(&simulator, &other, &original, 1, 2, NO_LIMIT, &|_, _| {}).is_none());
    let gone = Anomaly::NodeDied { words: String::new() };
    assert!(Search::begin(&simulator, &gone, &original, 1, 1, NO_LIMIT, &|_, _| {}).is_none());
}

#[test]
fn the_unexpected_or_requested_anomaly_is_chosen() {
    let mut report = report(&stale_reads(4));
    let choice = |checker: Option<&str>, kind: Option<&str>| Choice {
        checker: checker.map(str::to_owned),
        kind: kind.map(str::to_owned),
    };
    let error = choose("a run", &report, &Facts::default(), &Choice::default()).unwrap_err().to_string();
    assert!(error.contains("nothing to shrink") && error.contains("monotonic-reads: stale-read"), "{error}");
    assert_eq!(choose("a run", &report, &Facts::default(), &choice(Some("monotonic-reads"), None)), Ok(stale_read()));
    let error =
        choose("a run", &report, &Facts::default(), &choice(Some("convergence"), None)).unwrap_err().to_string();
    assert!(error.contains("no violation `convergence`") && error.contains("help: the run found "), "{error}");
    let error = choose("a run", &report, &Facts::default(), &choice(None, Some("lost-write"))).unwrap_err().to_string();
    assert!(error.contains("lost-write"), "{error}");
    for judged in &mut report.verdicts {
        judged.outcome = Outcome::Violation;
    }
    let first = choose("a run", &report, &Facts::default(), &Choice::default()).unwrap();
    assert!(matches!(first, Anomaly::Violation { .. }), "{first}");
    // A node crash takes priority.
    let message = "n2 ended by itself: row 7 is missing".to_owned();
    report.problems.push(hearsay_engine::report::Problem::new(hearsay_engine::report::ProblemKind::NodeDied, message));
    let first = choose("a run", &report, &Facts::for_report(&report).unwrap(), &Choice::default()).unwrap();
    assert_eq!(first.to_string(), "a node died: row # is missing");
}

#[test]
fn only_the_varied_settings_that_a_failure_needs_remain() {
    /// A system that fails if it has small buffers.
    struct SmallBuffers;

    impl Trial for SmallBuffers {
        fn shows(&self, plan: &Plan, _: &Anomaly) -> Option<Witness> {
            (plan.subject.as_ref()?.parameters["shared_buffers"] == "1MB").then(Witness::default)
        }
    }

    let overrides = ["rate=1".parse().unwrap()];
    let mut plans = (2..100).map(|seed| plan_run("postgres", &overrides, SwarmMode::Shapes, seed).unwrap().1);
    let is_changed = |plan: &Plan, name| plan.varied.iter().any(|it| it.name == name && !it.is_default());
    let names = ["shared_buffers", "max_wal_size", "value_bytes"];
    let plan = plans.find(|plan| names.iter().all(|name| is_changed(plan, *name))).unwrap();

    let anomaly = stale_read();
    let mut search = Search::begin(&SmallBuffers, &anomaly, &plan, 1, 1, NO_LIMIT, &|_, _| {}).unwrap();
    search.restore_defaults();
    let best = search.best();
    let parameters = &best.subject.as_ref().unwrap().parameters;
    assert_eq!([&parameters["shared_buffers"], &parameters["max_wal_size"]], ["1MB", "1GB"]);
    assert_eq!(best.workload.load().value_bytes, 0);
}
