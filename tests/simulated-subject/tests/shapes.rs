//! The shapes of the standard campaign, and the faults and operations that only they have.

use hearsay_engine::exit::Outcome::AsExpected;
use hearsay_report::CoverageTally;
use hearsay_simulated_subject::{Bug, BugChoice, Case, DataLoss, Design, MachineBehavior, Run, Score, Timing};

use crate::cases::{Expect, milliseconds, period_ms, run, run_standard, with_bug};

fn brief(design: Design) -> Case {
    Case { design, timing: Timing { latency: milliseconds(20), ..Timing::default() }, ..Case::default() }
}

fn is_violation(run: &Run) -> bool {
    Score { case: Case::default(), outcome: run.report.outcome, had_effect: true, named_fault: false }.is_violation()
}

#[test]
fn ten_seeds_catch_the_bugs_that_the_plain_shape_cannot_provoke() {
    let operated = Design { needs_operator: true, ..Design::default() };
    let with_leader = Design { has_local_reads: false, ..Design::with_leader() };
    for (bug, design) in [
        (Bug::SnapshotIsPartial, with_leader),
        (Bug::OnlyHintsCarryDeletes, Design::default()),
        (Bug::LargeValuesNotSynced, with_leader),
        (Bug::FlushIsNotAtomic, operated),
    ] {
        let run = |seed| run_standard(&Case { seed, ..with_bug(bug, brief(design)) }, &[]);
        assert_eq!(run(1).expect(AsExpected).expect_text("shape: plain").effect, None, "{bug}");
        assert!((2..=10).map(run).any(|run| is_violation(&run) && run.effect.is_some()), "{bug}");
    }
}

#[test]
fn a_standard_campaign_skips_writes_before_the_disks_are_full() {
    let on_disks = |disk_writes| {
        let machine = MachineBehavior { disk_writes: Some(disk_writes), ..MachineBehavior::default() };
        run_standard(&Case { machine, ..brief(Design::default()) }, &[])
    };
    assert!(!on_disks(100_000).expect(AsExpected).text().contains("filling up"));

    let run = on_disks(800);
    run.expect(AsExpected).expect_text("because the disks were filling up");
    let note = run.report.notes.iter().find(|note| note.contains("filling up")).unwrap();
    let [skipped, due] = Vec::<u64>::from_iter(note.split(' ').flat_map(str::parse))[..] else { panic!("{note}") };
    assert!(due > 1_000 && (400..800).contains(&(due - skipped)), "{note}");
}

#[test]
fn a_crash_interrupts_a_maintenance_command() {
    let campaign = "workload: {register: {keys: 4, clients: 4, rate: 40, writes_per_key: 4}}\n\
        phases: {warmup: 1s, faults: 20s, healed: 1s}\n\
        faults: {between: 300ms, interruptions: true, kinds: [partition: {shapes: isolate-one, for: 3s},\n  \
          crash: {nodes: one, for: 1s, at_least: 0, weight: 0}, custom: {name: flush, for: 1s, at_least: 3, weight: 0}]}";
    let case = brief(Design { needs_operator: true, ..Design::default() });
    let correct = run(&case, campaign);
    correct.expect(AsExpected);
    let faults = &correct.report.faults;
    let crashes = Vec::from_iter(faults.iter().filter(|fault| fault.name == "crash"));
    assert_eq!(crashes.len(), 2, "{}", correct.text());
    for crash in crashes {
        let command = faults.iter().find(|fault| crash.id == format!("{}-during", fault.id)).unwrap();
        let delay_ms = period_ms(crash).start - period_ms(command).start;
        assert!((70..=630).contains(&delay_ms) && crash.nodes == command.nodes, "{}", correct.text());
    }

    let broken = with_bug(Bug::FlushIsNotAtomic, case);
    assert!(is_violation(&run(&broken, campaign)));
    run(&broken, &campaign.replace("interruptions: true, ", "")).expect(AsExpected);
}

#[test]
fn revisits_read_old_keys_through_a_node_that_has_just_returned() {
    let design = Design { survives: Some(DataLoss::Wipe), write_copies: 2, ..Design::default() };
    let timing = Timing { repair_interval: milliseconds(100), ..Timing::default() };
    let caught = |percent: u32| {
        let campaign = format!(
            "workload: {{register: {{keys: 2, writes_per_key: 3, clients: 6, rate: 60, revisits: {percent}}}}}\n\
             phases: {{warmup: 3s, faults: 8s, healed: 1s}}\nexpect: {{convergence: any}}\n\
             faults: {{between: 300ms, kinds: [wipe: {{for: 300ms, weight: 0}}]}}"
        );
        run(&Case { design, timing, ..Case::default() }, &campaign).expect(AsExpected);
        let broken = |seed| Case { seed, design, timing, bug: Some(Bug::ServesWhileJoining), ..Case::default() };
        (1..=8).filter(|seed| is_violation(&run(&broken(*seed), &campaign))).count()
    };
    let with = caught(100);
    let without = caught(0);
    assert!(with >= 6 && without <= 2, "{with} with revisits, {without} without");
}

#[test]
fn a_batch_lists_the_shapes_that_it_has_tried() {
    let mut tally = CoverageTally::default();
    for seed in [1, 2] {
        let run = run_standard(&Case { seed, ..brief(Design::with_leader()) }, &["fault_pattern=staggered-crashes"]);
        tally.record(&run.expect(AsExpected).report);
    }
    let text = tally.text("simulated", 2, false);
    for part in ["Shapes of simulated", "clients: 6 (", "crash+partition (2)", "not tried: ", "value_bytes="] {
        assert!(text.contains(part), "{text}");
    }
}

#[test]
fn a_report_says_that_hints_can_explain_the_repairs() {
    let campaign = "workload: {register: {keys: 4, clients: 4, rate: 40, writes_per_key: 4}}\n\
        phases: {warmup: 1s, faults: 8s, healed: 1s}\n\
        faults: {between: 300ms, kinds: [partition: {shapes: isolate-one, for: 3s}]}";
    let reports_hints = Design { needs_operator: true, ..Design::default() };
    let timing = Timing { latency: milliseconds(100), ..Timing::default() };
    let text = |design| run(&Case { design, timing, ..Case::default() }, campaign).expect(AsExpected).text();
    assert!(text(reports_hints).contains("The nodes held hints"));
    assert!(!text(Design::default()).contains("The nodes held hints"));
}

#[test]
fn a_fault_does_not_move_to_a_leader_that_the_next_fault_will_stop() {
    let campaign = "workload: {register: {keys: 2, clients: 3, rate: 20}}\nphases: {warmup: 1s, faults: 30s, healed: 1s}\n\
        faults: {between: 500ms, max_concurrent: 2, kinds: [crash: {nodes: one, target: leader, for: [2s, 4s]},\n  \
          power-cut: {nodes: one, for: [200ms, 1s]}]}";
    for seed in 1..=6 {
        run(&Case { seed, ..brief(Design { has_local_reads: false, ..Design::with_leader() }) }, campaign)
            .expect(AsExpected);
    }
}

#[test]
fn a_bare_quorum_shows_the_loss_of_one_node_that_its_peers_would_hide() {
    let campaign = "workload: {register: {keys: 4, clients: 4, rate: 60, writes_per_key: 4, revisits: 50}}\n\
        phases: {warmup: 1s, faults: 30s, healed: 1s}\n\
        faults: {between: 300ms, bare_quorums: 6, kinds: [power-cut: {nodes: one, for: 300ms, quiet: 3s, at_least: 2}]}";
    let caught = |campaign: &str| {
        let correct = |seed| Case { seed, ..brief(Design { has_local_reads: false, ..Design::with_leader() }) };
        run(&correct(1), campaign).expect(AsExpected);
        (1..=4).filter(|seed| is_violation(&run(&with_bug(Bug::NoFsync, correct(*seed)), campaign))).count()
    };
    assert_eq!([caught(campaign), caught(&campaign.replace("bare_quorums: 6, ", ""))], [4, 0]);
}

#[test]
fn bare_quorums_wait_for_a_slow_start_and_end_early() {
    let campaign = "workload: {register: {keys: 4, clients: 4, rate: 40}}\nphases: {warmup: 1s, faults: 26s, healed: 1s}\n\
        faults: {between: 300ms, bare_quorums: 10, kinds: [crash: {nodes: one, for: 300ms, weight: 0}]}";
    for (start_ms, expected) in [(50, 10..=10), (6_000, 2..=5)] {
        let timing = Timing { start: milliseconds(start_ms), ..Timing::default() };
        let design = Design { has_local_reads: false, ..Design::with_leader() };
        let run = run(&Case { design, timing, ..Case::default() }, campaign);
        let outages = Vec::from_iter(run.expect(AsExpected).report.faults.iter().filter(|it| it.id.ends_with("-away")));
        let rounds = outages.len() - 1;
        assert!(expected.contains(&rounds), "{}", run.text());
        assert_eq!(run.text().contains(&format!("the bare quorums ended after round {rounds},")), rounds < 10);
        assert!(period_ms(outages[1]).count() as u64 >= start_ms + 1_000, "{}", run.text());
    }
}

#[test]
fn a_command_that_fails_in_a_round_is_reported_with_its_error() {
    let campaign = "workload: {register: {keys: 4, clients: 4, rate: 40}}\nphases: {warmup: 1s, faults: 28s, healed: 1s}\n\
        faults: {between: 300ms, bare_quorums: 10, kinds: [crash: {nodes: one, for: 300ms, weight: 0},\n  \
          custom: {name: flush, for: 1s, weight: 0}]}";
    let run = run(&brief(Design { needs_operator: true, ..Design::default() }), campaign);
    run.expect(AsExpected).expect_text("failed, which maintenance may do");
    assert!(run.report.faults.iter().all(|fault| !fault.bit_evidence.contains("idle")), "{}", run.text());
}

#[test]
fn omitted_bare_quorums_take_no_time_and_leave_no_trigger_armed() {
    let campaign = "workload: {register: {keys: 4, clients: 4, rate: 40}}\nphases: {warmup: 1s, faults: 55s, healed: 1s}\n\
        faults: {between: 300ms, bare_quorums: 20, kinds: [crash: {nodes: one, for: 300ms}]}";
    let timing = Timing { start: milliseconds(6_000), ..Timing::default() };
    let design = Design { has_local_reads: false, ..Design::with_leader() };
    let run = run(&Case { design, timing, ..Case::default() }, campaign);

    let faults = &run.expect(AsExpected).expect_text("the bare quorums ended after round").report.faults;
    let rounds_end = faults.iter().filter(|it| it.id.starts_with('q')).filter_map(|it| it.to).max().unwrap();
    let next_fault = faults.iter().filter(|it| it.id.starts_with('f')).filter_map(|it| it.from).min().unwrap();
    // The last node needs 6 s to start, and the omitted rounds would take more than 20 s.
    assert!((6_000..15_000).contains(&((next_fault - rounds_end) / 1_000_000)), "{}", run.text());
    assert_eq!(run.abandoned_time, milliseconds(0));
}

#[test]
fn no_further_round_restarts_a_node_that_hangs() {
    let campaign = "workload: {register: {keys: 4, clients: 4, rate: 40}}\n\
        phases: {warmup: 1s, faults: 26s, healed: 1s, converge_within: 10s}\n\
        faults: {between: 300ms, bare_quorums: 10, kinds: [crash: {nodes: one, for: 300ms, at_least: 0, weight: 0}]}";
    let run = run(&with_bug(Bug::HangsAtRestart, Case::default()), campaign);
    assert!(is_violation(run.expect_text("the bare quorums ended after round 1,")), "{}", run.text());
}

#[test]
fn the_differences_within_bare_quorums_leave_recovery_known() {
    for seed in [25, 54] {
        run_standard(&Case::generate(seed, BugChoice::None), &[]).expect(AsExpected).expect_text("bare_quorums=22");
    }
}

#[test]
fn the_last_round_wipes_a_node_while_another_replica_is_stale() {
    let campaign = "workload: {register: {keys: 4, clients: 6, rate: 100, writes_per_key: 4, revisits: 100}}\n\
        phases: {warmup: 1s, faults: 14s, healed: 1s}\nfaults: {between: 300ms, bare_quorums: 2, kinds: [\n  \
          partition: {shapes: isolate-one, for: 3s, weight: 0}, crash: {nodes: one, for: 300ms, at_least: 0, weight: 0},\n  \
          wipe: {for: 300ms, at_least: 0, weight: 0}]}";
    // With a longer interval, the broken store would always fail at its first start.
    let timing = Timing { repair_interval: milliseconds(100), ..Timing::default() };
    let caught = |loss| {
        let design = Design { survives: Some(loss), write_copies: 2, ..Design::default() };
        let correct = |seed| Case { seed, design, timing, ..Case::default() };
        run(&correct(1), campaign).expect(AsExpected);
        (1..=4).filter(|seed| is_violation(&run(&with_bug(Bug::ServesWhileJoining, correct(*seed)), campaign))).count()
    };
    let counts = [DataLoss::WipeBeforeRepair, DataLoss::Wipe].map(caught);
    assert!(counts[0] == 4 && counts[1] <= 1, "{counts:?}");
}
