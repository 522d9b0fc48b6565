//! The explanation of a violation names the responsible fault.

use hearsay_engine::exit::Outcome::{NotConverged, Violation};
use hearsay_report::batch::KnownFindings;
use hearsay_report::{BatchTally, CampaignTally, Layout};
use hearsay_simulated_subject::{Bug, Case, DataLoss, DataType, Design, Run};

use crate::cases::{Expect, run, run_standard, storing, with_bug};

const CONVERGES: &str = "phases: {converge_within: 5s}\nexpect: {convergence: holds}";
const MISSED_WRITE: &str = "pause: {target: n1, for: 1s}, write: {key: x, via: n1}, wait: 1s, partition: n3, \
    write: {key: x, via: n1}, wait: 1s, heal, wait: 2s, pause: {target: n2, for: 1s}";
const IGNORED_WRITE: &str = "crash: {target: n1, for: 1s}, wait: 3s, write: {key: x, via: n1}";

fn broken(bug: Bug, steps: &str) -> Run {
    run(&with_bug(bug, Case::default()), &format!("steps: [{steps}]\n{CONVERGES}"))
}

#[track_caller]
fn expect_faults<'a>(run: &'a Run, model: &str, kinds: &[&str]) -> &'a Run {
    let onset = run.report.onset_of(model).unwrap_or_else(|| panic!("{}", run.text()));
    assert_eq!(onset.fault_kinds, kinds, "{}", run.text());
    run
}

#[test]
fn a_missed_write_names_the_partition_and_may_need_more_time() {
    let run = broken(Bug::NoAntiEntropy, MISSED_WRITE);
    expect_faults(&run, "convergence", &["partition"]).expect(NotConverged);
    run.expect_text("before the write via n1").expect_text("when n3 still had 1").expect_text("needs more time");
}

#[test]
fn a_write_that_a_stopped_node_missed_does_not_name_the_faults_of_other_nodes() {
    let others = "wait: 2s, pause: {target: n2, for: 500ms}, ".repeat(3);
    let steps = format!("write: {{key: x, via: n1}}, wait: 1s, crash: n3, write: {{key: x, via: n1}}, {others}heal");
    expect_faults(&broken(Bug::NoAntiEntropy, &steps), "convergence", &["crash"]);
}

#[test]
fn a_lost_write_names_the_power_cut_and_gets_no_advice() {
    let steps = "write: x, wait: 6s, partition: {target: n3, for: 500ms}, write: x, wait: converged, \
        power-cut: {target: [n1, n2, n3], for: 500ms}, wait: 2s, pause: {target: n2, for: 1s}";
    let run = broken(Bug::NoFsync, steps);
    expect_faults(&run, "convergence", &["power-cut"]).expect(Violation).expect_text("x was last right");
    assert!(!run.text().contains("needs more time"), "{}", run.text());
}

#[test]
fn damage_that_shows_later_names_the_previous_fault() {
    let run = broken(Bug::IgnoresRestarted, IGNORED_WRITE);
    expect_faults(&run, "convergence", &["crash"]).expect_text("No fault was active then. Previous fault: f1 crash");
}

#[test]
fn a_fault_that_is_harmful_only_after_a_wipe_names_that_wipe() {
    let missed_write = "partition: n3, write: {key: x, via: n1}, wait: 1s, heal, wait: 3s";
    let wipe = "wipe: {target: n1, for: 1s}, wait: 3s";
    let run = broken(Bug::IgnoresRestarted, &format!("{missed_write}, {wipe}, {missed_write}"));
    expect_faults(&run, "convergence", &["partition"]).expect_text("erased a disk: f2 wipe");

    let run = broken(Bug::IgnoresRestarted, &format!("{wipe}, {missed_write}"));
    assert!(!run.expect(NotConverged).text().contains("erased a disk"), "{}", run.text());
}

#[test]
fn a_wrong_view_names_the_fault_in_which_it_became_wrong() {
    let (case, _) = storing(DataType::Membership, with_bug(Bug::StaysSplit, Case::default()));
    let steps = "steps: [pause: {target: n2, for: 100ms}, wait: 2s, partition: {target: n1, for: 12s}, wait: 2s]";
    let run = run(&case, &format!("workload: {{membership: {{}}}}\n{steps}\nexpect: {{membership: holds}}"));
    expect_faults(&run, "membership", &["partition"]).expect_text("was last right about");
}

#[test]
fn a_stale_read_names_the_partition() {
    let case = with_bug(Bug::TokenPerNode, Case::default());
    let steps = "steps: [pause: {target: n2, for: 1s}, write: x, wait: 1s, partition: n3, write: {key: x, via: n1}, \
        read: {key: x, via: n3}, heal]\nexpect: {read-your-writes: holds}";
    expect_faults(&run(&case, steps), "read-your-writes", &["partition"]).expect_text("in the read via n3");
}

#[test]
fn a_fault_is_no_suspect_if_a_right_read_followed_it_or_if_it_followed_the_wrong_read() {
    let case = with_bug(Bug::NoFsync, Case::default());
    let steps = "steps: [write: x, wait: 6s, power-cut: {target: [n1, n2, n3], for: 500ms}, wait: 2s, write: x, \
        wait: 100ms, read: {key: x, via: n1}, pause: {target: n2, for: 100ms}, write: x, wait: 100ms, \
        read: {key: x, via: n1}, power-cut: {target: [n1, n2, n3], for: 500ms}, \
        read: {key: x, via: n1, client: other}, partition: {target: n3, for: 1s}]\nexpect: {linearizable: holds}";
    expect_faults(&run(&case, steps), "linearizable", &["power-cut"]);
}

#[test]
fn a_failed_recovery_names_the_fault_before_an_older_difference() {
    let steps = "steps: [partition: n3, write: {key: x, via: n1}, wait: 1s, heal, wait: 1s, \
        pause: {target: n2, for: 1s}, wait: 40s]\nphases: {converge_within: 5s}\n\
        expect: {convergence: holds, recovery: holds}";
    let run = run(&with_bug(Bug::NoAntiEntropy, Case::default()), steps);
    expect_faults(&run, "recovery", &["partition"]).expect_text("The difference is older than f2");
}

#[test]
fn a_failed_standard_campaign_fits_on_one_screen() {
    let run = run_standard(&with_bug(Bug::NoAntiEntropy, Case { keys: 300, ..Case::default() }), &[]);
    let overview = Layout::default().overview(&run.report);
    assert!(overview.lines().count() <= 36, "{overview}");
    for part in ["VIOLATED: ", "was last right", "\nshrink: hearsay shrink", "/report.html\n"] {
        assert!(overview.contains(part), "{part}:\n{overview}");
    }
}

#[test]
fn a_known_kind_after_a_new_kind_of_fault_is_new_once() {
    let mut known = KnownFindings::default();
    let mut night = |run: &Run| {
        let mut tally = CampaignTally::new("c", "");
        tally.record_run(&run.report, "");
        // A shard stores its tally before the merge.
        let campaigns = vec![serde_json::from_value(serde_json::to_value(tally).unwrap()).unwrap()];
        let mut batch = BatchTally { campaigns, ..BatchTally::default() };
        known.mark_findings(&mut batch);
        known.record(&batch, "2027-01-01");
        assert!(batch.rows()[0].gist().starts_with("The replicas of x did not converge"));
        (batch.rows()[0].known_since().is_some(), batch.notes.concat())
    };
    let after_partition = broken(Bug::NoAntiEntropy, MISSED_WRITE);
    let after_crash = broken(Bug::IgnoresRestarted, IGNORED_WRITE);

    assert!(!night(&after_partition).0);
    assert!(night(&after_partition).0);
    let (is_known, notes) = night(&after_crash);
    assert!(!is_known && notes.contains("after `partition`. With seed 1 it followed `crash`"), "{notes}");
    assert!(night(&after_crash).0);
}

#[test]
fn an_outage_that_later_faults_interrupt_names_its_first_fault() {
    let campaign = "workload: {register: {keys: 12}}\nphases: {warmup: 2s, faults: 6s, healed: 12s, converge_within: 5s}\n\
        faults: {between: 500ms, kinds: [partition: {shapes: isolate-one, for: 1s, at_least: 3}]}";
    let run = run(&with_bug(Bug::ShardStaysUnreadable, Case::default()), campaign);
    run.expect_text("The failures are older than f");
    assert_eq!(run.report.onset_of("recovery").unwrap().faults, ["f1"], "{}", run.text());
}

#[test]
fn a_lasting_damage_names_its_first_fault_although_later_faults_did_not_wait() {
    let faults = "phases: {warmup: 2s, faults: 14s, healed: 1s, converge_within: 5s}\n\
        faults: {between: 300ms, bare_quorums: 4, kinds: [crash: {nodes: one, for: 300ms, weight: 0}]}";
    let campaign = format!("workload: {{register: {{keys: 4, clients: 4, rate: 60}}}}\n{faults}");
    let run = run(&with_bug(Bug::ShedsWrites, Case::default()), &campaign);
    let onset = run.expect_text("The failures are older than").report.onset_of("recovery").unwrap();
    assert!(onset.faults.iter().all(|id| id.starts_with("q0") || id.starts_with("q1")), "{}", run.text());
}

#[test]
fn a_key_that_only_a_wiped_node_lacks_names_the_wipe() {
    let campaign = "workload: {register: {keys: 4, clients: 4, rate: 20}}\npreload: {keys: 30}\n\
        phases: {warmup: 1s, faults: 30s, healed: 1s, converge_within: 5s}\n\
        faults: {between: 1s, kinds: [crash: {nodes: one, for: 500ms, at_least: 4}, wipe: {for: 300ms, weight: 0}]}";
    let design = Design { survives: Some(DataLoss::Wipe), write_copies: 2, ..Design::default() };
    let run = run(&with_bug(Bug::RefillSkipsOneKey, Case { design, ..Case::default() }), campaign);
    expect_faults(&run, "preload", &["wipe"]);
}

#[test]
fn a_flapping_view_names_the_fault_of_its_first_false_suspicion() {
    let (case, _) = storing(DataType::Membership, with_bug(Bug::ViewFlaps, Case::default()));
    let steps =
        "steps: [wait: 2s, partition: {target: n3, for: 10s}, wait: 1s, crash: {target: n1, for: 1s}, wait: 40s]";
    let expect = "phases: {converge_within: 10s}\nexpect: {membership: holds, recovery: holds}";
    let run = run(&case, &format!("workload: {{membership: {{}}}}\n{steps}\n{expect}"));
    expect_faults(&run, "recovery", &["partition"]).expect_text("n1 had already dropped a healthy peer before f2");
}

#[test]
fn stale_preloaded_keys_name_only_the_faults_at_their_changes() {
    let campaign = "workload: {register: {keys: 4, clients: 4, rate: 20}}\npreload: {keys: 200, changes: 100}\n\
        phases: {warmup: 1s, faults: 30s, healed: 1s, converge_within: 5s}\nexpect: {recovery: any}\n\
        faults: {between: 1s, kinds: [partition: {shapes: isolate-one, for: 3s}]}";
    let run = run(&with_bug(Bug::NoAntiEntropy, Case::default()), campaign);
    let onset = run.expect_text("The missing changes were made from").report.onset_of("preload").unwrap();
    assert!(run.report.faults.len() > 3 && (1..=2).contains(&onset.faults.len()), "{}", run.text());
}
