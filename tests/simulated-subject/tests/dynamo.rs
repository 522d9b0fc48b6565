//! Siblings, scans, an operator's repairs and pending work.

use hearsay_engine::exit::Outcome::{AsExpected, NotConverged, Unknown, Violation};
use hearsay_engine::report::ProblemKind;
use hearsay_simulated_subject::{Bug, Case, DataLoss, DataType, Design, Timing};

use crate::cases::{Expect, milliseconds, run, with_bug};

const PARTITIONS: &str = "phases: {warmup: 1s, faults: 8s, healed: 1s, converge_within: 5s}\n\
    faults: {between: 300ms, kinds: [partition: {shapes: isolate-one, for: 3s}]}";
const DELETES: &str =
    "workload: {register: {keys: 4, clients: 4, rate: 40, writes_per_key: 4, mix: {read: 2, write: 2, delete: 1}}}";

fn of(design: Design) -> Case {
    Case { design, ..Case::default() }
}

fn siblings() -> Case {
    of(Design { data_type: DataType::Siblings, ..Design::default() })
}

fn rows() -> Case {
    of(Design { data_type: DataType::Rows, has_local_reads: false, ..Design::with_leader() })
}

fn operated() -> Case {
    of(Design { needs_operator: true, ..Design::default() })
}

#[test]
fn concurrent_writes_must_both_survive() {
    let steps = "steps: [write: {key: x, value: 1, client: a}, wait: converged, write: {key: x, value: 2, client: b}, \
        wait: converged]\nexpect: {convergence: holds}";
    run(&siblings(), steps).expect(AsExpected);
    run(&with_bug(Bug::DropsSiblings, siblings()), steps).expect(Violation).expect_text("no replica holds it");
}

#[test]
fn a_write_must_replace_the_siblings_that_its_client_has_read() {
    let steps = "steps: [write: {key: x, value: 1, client: a}, write: {key: x, value: 2, client: b}, wait: converged, \
        read: {key: x, returns: [2, 1]}, write: {key: x, value: 3}]\nexpect: {convergence: holds}";
    run(&siblings(), steps).expect(AsExpected);
    run(&with_bug(Bug::KeepsSiblings, siblings()), steps).expect(Violation).expect_text("replaced it with 3");
}

#[test]
fn a_delete_leaves_a_sibling_that_its_client_has_not_read() {
    let steps = "steps: [write: {key: x, value: 1, client: a}, read: {key: x, client: a}, write: {key: x, value: 2, client: b}, \
        wait: converged, wait: 1s, delete: {key: x, client: a}]\nexpect: {convergence: holds}";
    run(&siblings(), steps).expect(AsExpected);
    run(&with_bug(Bug::DropsSiblings, siblings()), steps).expect(Violation);
}

#[test]
fn each_session_model_understands_the_contexts_of_a_client() {
    let models = "monotonic-reads: holds, read-your-writes: holds";
    let campaign = format!("{DELETES}\n{PARTITIONS}\nexpect: {{{models}}}");
    run(&siblings(), &campaign).expect(AsExpected);
    let broken = run(&with_bug(Bug::DropsSiblings, siblings()), &campaign);
    broken.expect(Violation).expect_text("nothing can have replaced it");
}

#[test]
fn a_scan_must_not_end_at_the_tombstones_of_a_range() {
    let steps = "steps: [write: g/a, write: g/b, write: g/c, write: g/d, delete-range: {key: g/a, to: g/b}, \
        scan: {key: g/, limit: 2}]";
    run(&rows(), steps).expect(AsExpected).expect_text(r#"returned {"g/c":3,"g/d":4}"#);
    run(&with_bug(Bug::ShortScans, rows()), steps).expect(Violation).expect_text("did not return g/c");
}

#[test]
fn random_range_deletes_explain_the_missing_rows() {
    let campaign = format!("workload: {{scan: {{keys: 30, clients: 4, rate: 60, range_deletes: 50}}}}\n{PARTITIONS}");
    run(&rows(), &campaign).expect(AsExpected);
    run(&with_bug(Bug::ShortScans, rows()), &campaign).expect(Violation);
}

#[test]
fn the_operator_repairs_the_replicas_before_they_must_agree() {
    let campaign = format!("{DELETES}\n{PARTITIONS}");
    run(&operated(), &campaign).expect(AsExpected).expect_text("the repair command ran on n1 n2 n3");
    run(&with_bug(Bug::RepairSkipsTombstones, operated()), &campaign).expect(NotConverged);
}

#[test]
fn a_repair_may_fail_during_a_partition() {
    let steps = "steps: [partition: n3, write: x, repair: n1, read-local: {key: x, via: n3, returns: null}, heal, repair: n1, \
        read-local: {key: x, via: n3, returns: 1}]";
    run(&operated(), steps).expect(AsExpected).expect_text("during a fault, the repair of n1 did not succeed");

    let campaign = format!(
        "{DELETES}\nphases: {{warmup: 1s, faults: 12s, healed: 1s}}\nfaults: {{between: 300ms, max_concurrent: 2, \
         kinds: [partition: {{shapes: isolate-one, for: 4s}}, custom: {{name: repair, for: 500ms, at_least: 3}}]}}"
    );
    run(&operated(), &campaign).expect(AsExpected).expect_text("failed, which maintenance may do");
}

#[test]
fn maintenance_that_failed_during_a_fault_is_repeated() {
    let campaign = format!(
        "{DELETES}\nphases: {{warmup: 1s, faults: 6s, healed: 1s}}\nfaults: {{between: 300ms, max_concurrent: 2, \
         kinds: [partition: {{shapes: isolate-one, for: 4s, weight: 0}}, custom: {{name: flush, for: 500ms, weight: 0}}]}}"
    );
    let mut repetitions = 0;
    for seed in 1..=6 {
        let run = run(&Case { seed, ..operated() }, &campaign);
        run.expect(AsExpected);
        assert!(run.report.faults.iter().all(|fault| fault.bit), "{}", run.text());
        repetitions += usize::from(run.text().contains("repeated, because it failed"));
    }
    assert!(repetitions > 0);
}

#[test]
fn a_wait_for_convergence_runs_the_repair() {
    let steps = "steps: [partition: n3, write: x, heal, wait: converged, read-local: {key: x, via: n3, returns: 1}]";
    run(&operated(), steps).expect(AsExpected);
}

#[test]
fn the_operator_repairs_a_restored_node_before_the_next_loss() {
    let case = of(Design { write_copies: 2, survives: Some(DataLoss::Restore), ..operated().design });
    let campaign = format!(
        "{DELETES}\nphases: {{warmup: 2s, faults: 20s, healed: 1s}}\n\
         faults: {{between: 300ms, kinds: [restore: {{age: 60s, for: 100ms, quiet: 200ms, at_least: 8}}]}}"
    );
    assert_eq!(run(&case, &campaign).expect(AsExpected).effect, None);
}

#[test]
fn hints_must_have_existed_and_must_be_gone() {
    let case = Case { timing: Timing { latency: milliseconds(100), ..Timing::default() }, ..operated() };
    let campaign = format!("{DELETES}\n{PARTITIONS}\nexpect: {{hints-drained: holds}}");
    // A poll of all keys takes longer than 5 s at this latency.
    let campaign = campaign.replace("converge_within: 5s", "converge_within: 20s");
    run(&case, &campaign).expect(AsExpected).expect_text("none is still pending");
    let idle = run(&case, "steps: [read: x]\nexpect: {hints-drained: holds}");
    idle.expect(Unknown).expect_text("hinted handoff was not tested");
}

#[test]
fn hints_that_are_gone_do_not_count_as_delivered_while_the_replicas_differ() {
    let case = Case { timing: Timing { latency: milliseconds(100), ..Timing::default() }, ..operated() };
    let campaign = format!("{DELETES}\n{PARTITIONS}\nexpect: {{hints-drained: holds, convergence: any}}");
    let campaign = campaign.replace("converge_within: 5s", "converge_within: 20s");
    run(&case, &campaign).expect(AsExpected);
    run(&with_bug(Bug::RepairSkipsTombstones, case), &campaign).expect(Unknown).expect_text("discarded their hints");
}

#[test]
fn a_repair_that_never_succeeds_is_no_violation_of_convergence() {
    let campaign = format!(
        "{DELETES}\nphases: {{warmup: 1s, faults: 8s, healed: 1s, converge_within: 5s}}\nexpect: {{convergence: holds}}\n\
         faults: {{between: 300ms, kinds: [partition: {{shapes: isolate-one, for: 3s}}], lasting: [crash: {{nodes: one}}]}}"
    );
    let run = run(&of(Design { write_copies: 2, ..operated().design }), &campaign);
    run.expect(Unknown).expect_problems(&[ProblemKind::HealNotProven]).expect_text("did not succeed");
}

#[test]
fn a_scan_returns_exactly_the_siblings_that_no_client_has_replaced() {
    let steps = "steps: [write: {key: g/a, client: a}, write: {key: g/a, client: b}, write: g/b, read: g/b, write: g/b, \
        write: g/c, read: g/c, delete: g/c, wait: 1s, scan: {key: g/, limit: 9}]\nexpect: {scans: holds}";
    run(&siblings(), steps).expect(AsExpected);
    run(&with_bug(Bug::DropsSiblings, siblings()), steps).expect(Violation).expect_text("that sibling of g/a");
    let kept = run(&with_bug(Bug::KeepsSiblings, siblings()), steps);
    kept.expect(Violation).expect_text("had read and replaced").expect_text("had read and deleted");

    let ranges =
        "steps: [write: g/a, delete-range: {key: g/a, to: g/b}, scan: {key: g/, limit: 9}]\nexpect: {scans: holds}";
    assert!(siblings().plan(ranges).unwrap_err().to_string().contains("a range delete has no causal context"));
}

#[test]
fn a_late_reply_to_a_read_may_set_the_context() {
    let steps = "workload: {register: {client_timeout: 1s}}\n\
        steps: [write: {key: x, client: a}, wait: converged, pause: n2, read: {key: x, via: n2, client: b, outcome: any}, \
        heal, write: {key: x, client: b}]\nexpect: {convergence: holds}";
    // The history cannot tell this bug from a client that has received the late reply.
    run(&with_bug(Bug::DropsSiblings, siblings()), steps).expect(AsExpected);
}

#[test]
fn cold_keys_show_a_delete_that_removes_an_unseen_sibling() {
    let campaign = |cold_keys: u32| {
        format!(
            "workload: {{register: {{keys: 1, clients: 4, rate: 40, cold_keys: {cold_keys}, mix: {{read: 2, write: 1, delete: 4}}}}}}\n\
             {PARTITIONS}\nexpect: {{convergence: holds}}"
        )
    };
    run(&siblings(), &campaign(50)).expect(AsExpected);
    run(&with_bug(Bug::DeletesSiblings, siblings()), &campaign(50))
        .expect(Violation)
        .expect_text("no replica holds it");
    run(&with_bug(Bug::KeepsSiblings, siblings()), &campaign(50)).expect(Violation).expect_text("deleted it");
    run(&siblings(), &campaign(3)).expect_text("deleted-sibling (convergence)");
}

#[test]
fn a_hint_that_a_heal_delivers_at_once_is_seen() {
    let steps = "steps: [wait: 100ms, pause: n3, write: {key: x, via: n1}, heal]\nexpect: {hints-drained: holds}";
    run(&operated(), steps).expect(AsExpected);
}

#[test]
fn replicas_may_differ_while_a_transfer_runs() {
    let campaign =
        "phases: {converge_within: 5s}\nsteps: [partition: n3, write: x, heal]\nexpect: {convergence: holds}";
    let with_transfer =
        |time| Case { timing: Timing { transfer: milliseconds(time), ..Timing::default() }, ..operated() };
    run(&with_transfer(3_000), campaign).expect(AsExpected);
    run(&with_transfer(60_000), campaign).expect(Unknown).expect_text("still reported pending work");
}
