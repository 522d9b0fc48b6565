//! The model `recovery`, and the waits that collect its evidence.

use hearsay_engine::exit::Outcome::{AsExpected, NotConverged};
use hearsay_simulated_subject::{Bug, Case, Design, Run, Timing};

use crate::cases::{Expect, milliseconds, run, seconds, with_bug, with_timing};

const LOAD: &str = "workload: {register: {keys: 9, clients: 3, rate: 60, mix: {read: 45, write: 45, delete: 10}}}";
const ONE_CRASH: &str =
    "phases: {warmup: 2s, faults: 3s, healed: 1s}\nfaults: {between: 500ms, kinds: [crash: {nodes: one, for: 2s}]}";

fn broken(bug: Bug) -> Case {
    with_bug(bug, Case::default())
}

#[track_caller]
fn expect_violation(run: &Run, kind: &str) {
    run.expect(NotConverged);
    let recovery = run.report.verdicts.iter().find(|judged| judged.verdict.checker == "recovery").unwrap();
    assert_eq!(recovery.verdict.kinds.first().map(|found| found.kind.as_str()), Some(kind), "{}", run.text());
}

#[test]
fn a_violation_names_the_fault_the_damage_and_the_error() {
    for (bug, kind, damage) in [
        (Bug::StaysReadOnly, "no-service", "operations had failed"),
        (Bug::ShardStaysUnreadable, "unavailable-key", "every `read` of k"),
        (Bug::ShedsWrites, "low-success", "operations had failed"),
    ] {
        let run = run(&broken(bug), &format!("{LOAD}\n{ONE_CRASH}"));
        expect_violation(&run, kind);
        run.expect_text("f1 (crash) was healed at").expect_text(damage).expect_text("error was: an internal error");
    }
}

#[test]
fn the_expectation_decides_the_outcome_of_a_lasting_outage() {
    for (expect, outcome) in [
        ("read-your-writes: holds", NotConverged),
        ("read-your-writes: holds, recovery: any", AsExpected),
        ("recovery: violated", AsExpected),
    ] {
        run(&broken(Bug::ShedsWrites), &format!("{LOAD}\n{ONE_CRASH}\nexpect: {{{expect}}}")).expect(outcome);
    }
}

#[test]
fn a_slow_recovery_holds_only_within_its_limit() {
    let slow = with_timing(Timing { read_only: seconds(40), ..Timing::default() });
    let phases = |limit| format!("phases: {{warmup: 45s, faults: 3s, healed: 1s, converge_within: {limit}}}");
    let faults = "faults: {between: 500ms, kinds: [crash: {nodes: one, for: 2s}]}\nexpect: {recovery: holds}";
    run(&slow, &format!("{LOAD}\n{}\n{faults}", phases("41s"))).expect(AsExpected).expect_text("outage lasted 39.9");
    expect_violation(&run(&slow, &format!("{LOAD}\n{}\n{faults}", phases("33s"))), "unavailable-node");
}

#[test]
fn a_scenario_that_ends_with_its_heal_is_checked() {
    let steps = format!("{LOAD}\nsteps: [workload: start, wait: 2s, crash: {{target: n2, for: 1s}}]");
    expect_violation(&run(&broken(Bug::StaysReadOnly), &steps), "no-service");
    run(&Case::default(), &steps).expect(AsExpected);
}

#[test]
fn a_campaign_without_a_healed_phase_is_checked() {
    let campaign = format!("{LOAD}\n{}", ONE_CRASH.replace("faults: 3s, healed: 1s", "faults: 3s"));
    let run = run(&Case::default(), &campaign);
    let healed = run.expect(AsExpected).report.operations.iter().find(|it| it.phase == "healed");
    assert!(healed.is_some_and(|operations| operations.ok > 100), "{}", run.text());
}

#[test]
fn a_restart_of_all_nodes_hides_no_divergence() {
    let campaign = "workload: {register: {keys: 9, clients: 3, rate: 60, key_life: 1s}}\n\
        phases: {warmup: 2s, faults: 9s, healed: 2s}\n\
        faults: {between: 2s, kinds: [crash: {nodes: one, for: 1s}, crash: {nodes: all, for: 1s}]}";
    let mut plan = Case::default().plan(campaign).unwrap();
    plan.faults.truncate(2);
    let [first, last] = &mut plan.faults[..] else { panic!("the plan has too few faults") };
    assert_eq!([&first.fault, &last.fault].map(|fault| fault.processes().len()), [3, 1], "the planned order");

    std::mem::swap(&mut first.fault, &mut last.fault);
    expect_violation(&broken(Bug::IgnoresRestarted).run(&plan).unwrap(), "replicas-differ");
    Case::default().run(&plan).unwrap().expect(AsExpected);
}

#[test]
fn a_replica_that_nobody_replaces_is_a_violation() {
    expect_violation(&run(&broken(Bug::LeavesRing), &format!("{LOAD}\n{ONE_CRASH}")), "lost-replica");
}

#[test]
fn slow_polls_hide_no_lost_replica() {
    let slow = with_bug(Bug::LeavesRing, with_timing(Timing { latency: milliseconds(400), ..Timing::default() }));
    expect_violation(&run(&slow, &format!("{LOAD}\n{ONE_CRASH}")), "lost-replica");
}

#[test]
fn a_restart_of_all_nodes_hides_no_split_view() {
    let campaign = "workload: {membership: {}}\nphases: {warmup: 2s, faults: 14s, healed: 2s}\n\
        faults: {between: 2s, kinds: [partition: {shapes: halves, for: 4s}, crash: {nodes: all, for: 4s}]}";
    let correct = Case { design: Design::with_views(5), ..Case::default() };
    let mut plan = correct.plan(campaign).unwrap();
    plan.faults.truncate(2);
    let [first, last] = &mut plan.faults[..] else { panic!("the plan has too few faults") };
    if last.fault.processes().is_empty() {
        std::mem::swap(&mut first.fault, &mut last.fault);
    }

    expect_violation(&with_bug(Bug::StaysSplit, correct).run(&plan).unwrap(), "missing-member");
    correct.run(&plan).unwrap().expect(AsExpected).expect_text("equal views after");
}

#[test]
fn a_view_that_keeps_becoming_wrong_has_not_recovered() {
    let campaign = "workload: {membership: {}}\nphases: {warmup: 2s, faults: 5s, healed: 6s}\n\
        faults: {between: 500ms, kinds: [partition: {target: n3, for: 4s}]}";
    let correct = Case { design: Design::with_views(3), ..Case::default() };
    run(&correct, campaign).expect(AsExpected);
    expect_violation(&run(&with_bug(Bug::ViewFlaps, correct), campaign), "missing-member");
}

#[test]
fn the_loss_of_a_node_does_not_hide_its_flapping_view() {
    let case = Case::generate(50, hearsay_simulated_subject::BugChoice::Only(Bug::ViewFlaps));
    expect_violation(&case.run(&case.standard_plan(&[]).unwrap()).unwrap(), "missing-member");
}

#[test]
fn stalls_of_the_machine_hide_no_flapping_view() {
    let case = Case::generate(4, hearsay_simulated_subject::BugChoice::Only(Bug::ViewFlaps));
    assert!(case.machine.stalls.is_some());
    let run = case.run(&case.standard_plan(&[]).unwrap()).unwrap();
    assert_ne!(run.report.outcome, AsExpected, "{}", run.text());
}

/// Returns a run in which a restarted node is missing from all views for `missing_ms`, a second after they had it again.
fn run_with_stale_suspicion(seed: u64, missing_ms: u64) -> Run {
    let campaign = "workload: {membership: {}}\nphases: {warmup: 2s, faults: 3s, healed: 20s}\n\
        faults: {between: 1s, kinds: [crash: {nodes: one, for: 1s, weight: 0}]}";
    let stale_suspicion = Some((milliseconds(2_000), milliseconds(2_000 + missing_ms)));
    let timing = Timing { stale_suspicion, ..Timing::default() };
    run(&Case { seed, design: Design::with_views(3), timing, ..Case::default() }, campaign)
}

#[test]
fn a_recovery_ends_only_when_the_views_stay_correct() {
    let relapsed = run_with_stale_suspicion(1, 12_000);
    relapsed.expect(AsExpected).expect_text("while some views were wrong");
    let views = relapsed.report.recoveries[0].views.unwrap();
    assert!(views.reached && (13_000..15_500).contains(&views.ms), "{}", relapsed.text());

    let brief = run_with_stale_suspicion(1, 500);
    assert!(brief.expect(AsExpected).report.recoveries[0].views.unwrap().ms < 1_500, "{}", brief.text());
}

#[test]
fn a_batch_points_out_a_slow_recovery() {
    let mut tally = hearsay_report::CoverageTally::default();
    for seed in 1..=5 {
        tally.record(&run_with_stale_suspicion(seed, 0).report);
    }
    assert!(!tally.text("views", 5, false).contains("slow recoveries"));

    tally.record(&run_with_stale_suspicion(6, 12_000).report);
    let text = tally.text("views", 6, false);
    assert!(text.contains("Unusually slow recoveries of views\n  equal views after crash: 14"), "{text}");
    assert!(text.contains("for f1 of seed 6, usually"), "{text}");
}
