//! Tests the model on histories in which a function decides whether each write succeeds.

use std::ops::Range;

use hearsay_checkers::{Judgement, Verdict};
use serde_json::json;

use crate::judgment::rules::fixture::{Fixture, stall};
use crate::record::SECOND;

/// One write. The only fault lasts from 3 s to 4 s.
struct Write {
    time_ms: u64,
    node: u64,
    key: u64,
    /// A number below 100 that is independent of the node and the key.
    draw: u64,
}

/// Returns a run with 50 writes in each second, which ends at `end_s`.
fn fixture(end_s: u64, succeeds: impl Fn(&Write) -> bool) -> Fixture {
    let line = |number: u64| {
        let hash = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let write = Write { time_ms: number * 20, node: number % 3 + 1, key: number % 20, draw: hash % 100 };
        let Write { time_ms, node, key, .. } = write;
        let outcome = if succeeds(&write) { "ok" } else { "fail" };
        format!("p0 w k{key}={} [{time_ms}..{}] {outcome} @n{node}\n", number + 1, time_ms + 1)
    };
    let phases = format!("phase warmup [0..3000]\nphase faults [3000..4000]\nphase healed [4000..{end_s}000]\n");
    let phases = format!("{phases}phase final-reads [{end_s}000..{end_s}001]\n");
    let history = String::from_iter((0..end_s * 50).map(line)) + &phases + "fault f1 [3000..4000]";
    let campaign = "cluster: {nodes: 3}\nworkload: {register: {}}\nphases: {warmup: 1s}\nexpect: {recovery: holds}";
    Fixture::new(campaign, &history)
}

fn summary(verdict: &Verdict) -> &str {
    match verdict.judgement {
        Judgement::Holds => "holds",
        Judgement::Unknown => "unknown",
        Judgement::Violated => &verdict.kinds[0].kind,
    }
}

/// Returns the result for a cluster that works in one way in the warm-up, and in another way after it.
fn result(before: fn(&Write) -> bool, after: fn(&Write) -> bool) -> String {
    let fixture = fixture(45, |write| if write.time_ms < 3_000 { before(write) } else { after(write) });
    summary(&fixture.verdict("recovery")).to_owned()
}

#[test]
fn a_reliable_operation_must_succeed_on_every_node_and_key() {
    assert_eq!(result(|_| true, |_| true), "holds");
    assert_eq!(result(|_| true, |_| false), "no-service");
    assert_eq!(result(|_| true, |it| it.node != 2), "unavailable-node");
    assert_eq!(result(|_| true, |it| it.key != 7), "unavailable-key");
    assert_eq!(result(|_| true, |it| (it.node, it.key) != (2, 7)), "unavailable-key");
    assert_eq!(result(|_| true, |it| it.draw >= 30), "low-success");
    assert_eq!(result(|_| true, |it| it.draw >= 10), "holds");
}

#[test]
fn a_recovery_that_the_probes_did_not_verify_is_unknown() {
    let result = |succeeds: fn(&Write) -> bool| {
        let fixture = fixture(45, succeeds).with(|it| it.record.outcome.faults[0].healed = false);
        summary(&fixture.verdict("recovery")).to_owned()
    };
    assert_eq!(result(|_| true), "unknown");
    assert_eq!(result(|it| it.time_ms < 3_000), "no-service");
}

#[test]
fn an_outage_that_keeps_returning_has_not_ended() {
    assert_eq!(result(|_| true, |it| it.time_ms % 5_000 < 1_500), "low-success");
    assert_eq!(result(|_| true, |it| it.time_ms % 5_000 < 1_500 || it.time_ms > 20_000), "holds");
}

#[test]
fn a_key_that_no_final_read_can_read_is_unavailable() {
    let result = |failing_s: u64, end_s: u64| {
        let read = |key: u64, time_ms: u64, outcome: &str| {
            format!("p0 r k{key}=null [{time_ms}..{}] {outcome} @n{}\n", time_ms + 1, time_ms % 3 + 1)
        };
        let load = (0..400).map(|number| read(number % 5, number * 20, "ok"));
        let last =
            (16..end_s * 2).map(|half| read(9, half * 500 + 1, if half < failing_s * 2 { "fail" } else { "ok" }));
        let phases = "phase warmup [0..3000]\nphase faults [3000..4000]\nphase healed [4000..8000]\n";
        let rest = format!("{phases}phase final-reads [8000..{end_s}000]\nfault f1 [3000..4000]");
        let campaign = "subject: etcd\nworkload: {register: {}}\nphases: {warmup: 1s}\nexpect: {recovery: holds}";
        summary(&Fixture::new(campaign, &(String::from_iter(load.chain(last)) + &rest)).verdict("recovery")).to_owned()
    };
    assert_eq!([result(38, 38), result(30, 38), result(12, 12)], ["unavailable-key", "holds", "unknown"]);
}

#[test]
fn a_leader_may_move_but_not_vanish() {
    assert_eq!(result(|it| it.node == 1, |it| it.node == 3), "holds");
    assert_eq!(result(|it| it.node == 1, |_| false), "no-service");
    assert_eq!(result(|it| it.node == 1, |it| it.node == 3 && it.key != 7), "unavailable-key");
    assert_eq!(result(|it| it.node != 1, |it| it.node == 1), "unavailable-node");
    assert_eq!(result(|it| it.key % 3 + 1 == it.node, |it| it.key % 2 + 1 == it.node), "holds", "shards move");
    assert_eq!(result(|it| it.node == 1, |it| it.key % 3 + 1 == it.node), "holds", "shards spread");
    assert_eq!(
        result(|it| it.key % 3 + 1 == it.node, |it| it.key % 3 + 1 == it.node && it.key != 7),
        "unavailable-key"
    );
}

#[test]
fn rare_failures_in_the_warmup_hide_no_damage() {
    assert_eq!(result(|it| it.draw >= 8, |it| it.draw >= 20), "holds");
    assert_eq!(result(|it| it.draw >= 8, |it| it.draw >= 50), "low-success");
    assert_eq!(result(|it| it.draw >= 8, |it| it.draw >= 8 && it.key != 7), "unavailable-key");
}

#[test]
fn an_unreliable_operation_may_become_somewhat_worse() {
    assert_eq!(result(|it| it.draw >= 30, |it| it.draw >= 60), "holds");
    assert_eq!(result(|it| it.draw >= 30, |it| it.draw >= 95), "low-success");
    assert_eq!(result(|_| false, |_| false), "holds", "the warm-up promises nothing");
    assert_eq!(result(|_| false, |it| it.time_ms < 4_000), "no-service", "a later success does");
}

#[test]
fn an_outage_must_outlast_the_limit() {
    assert_eq!(result(|_| true, |it| it.time_ms > 33_500), "holds");
    assert_eq!(result(|_| true, |it| it.time_ms > 37_000), "low-success");
    assert_eq!(result(|_| true, |it| !(33_000..38_000).contains(&it.time_ms)), "holds", "a later, brief outage");
    assert_eq!(result(|_| true, |it| it.time_ms < 8_000), "no-service", "a later, lasting outage");
}

#[test]
fn a_run_that_ends_during_an_outage_is_unknown() {
    assert_eq!(summary(&fixture(20, |it| it.time_ms < 3_000).verdict("recovery")), "unknown");
}

#[test]
fn a_run_that_ends_early_is_unknown() {
    let fixture = fixture(20, |_| true).with(|it| it.record.case.as_mut().unwrap().to_mut().phases.truncate(3));
    assert_eq!(summary(&fixture.verdict("recovery")), "unknown");
}

/// Returns the result for 20 operations in each second. `end` returns the type and the error of each completion.
fn result_of(workload: &str, f: &str, end: fn(u64, bool) -> &'static str) -> String {
    let operation = |number: u64| {
        let fields = format!(":process 0, :f :{f}, :node \"n{}\"", number % 3 + 1);
        let line = |time: u64, kind| format!("{{{fields}, :time {time}000000, :type {kind}}}\n");
        line(number * 50 + 1, ":invoke") + &line(number * 50 + 2, end(number, number >= 60))
    };
    let phases =
        "phase warmup [0..3000]\nphase healed [4000..45000]\nphase final-reads [45000..45001]\nfault f1 [3000..4000]";
    let campaign =
        format!("subject: etcd\nworkload: {{{workload}}}\nphases: {{warmup: 1s}}\nexpect: {{recovery: holds}}");
    let history = String::from_iter((0..900).map(operation)) + phases;
    summary(&Fixture::new(&campaign, &history).verdict("recovery")).to_owned()
}

#[test]
fn a_refusal_is_a_failure_only_if_no_condition_can_explain_it() {
    const MISMATCH: &str = ":fail, :error \"precondition-failed: 3\"";
    const OTHER: &str = ":fail, :error \"no\"";
    assert_eq!(
        result_of("cas: {}", "cas", |at, is_late| if is_late || at % 2 == 0 { MISMATCH } else { ":ok" }),
        "unknown"
    );
    assert_eq!(
        result_of("cas: {}", "cas", |at, is_late| if is_late { OTHER } else { [MISMATCH, ":ok"][at as usize % 2] }),
        "no-service"
    );
    let stops = |at, is_late| if is_late || at % 2 == 0 { OTHER } else { ":ok" };
    assert_eq!(result_of("cas: {}", "cas", stops), "unknown");
    assert_eq!(result_of("lock: {}", "acquire", stops), "unknown");
    assert_eq!(result_of("lock: {lease: 2s}", "acquire", stops), "no-service");
}

#[test]
fn stated_conflicts_of_plain_writes_are_no_outage_unless_every_write_fails() {
    const CONFLICT: &str = ":info, :error \"precondition-failed: status 409\"";
    const OTHER: &str = ":info, :error \"status 500\"";
    let result = |end| result_of("register: {}", "delete", end);
    assert_eq!(result(|at, is_late| if is_late && at % 4 != 0 { CONFLICT } else { ":ok" }), "holds");
    assert_eq!(result(|at, is_late| if is_late && at % 4 != 0 { OTHER } else { ":ok" }), "low-success");
    assert_eq!(result(|_, is_late| if is_late { CONFLICT } else { ":ok" }), "no-service");
    assert_eq!(
        result(|at, is_late| if is_late { [CONFLICT, OTHER, OTHER, ":ok"][at as usize % 4] } else { ":ok" }),
        "low-success"
    );

    // These writes also fail in the warm-up.
    assert_eq!(result(|at, is_late| if at % if is_late { 13 } else { 2 } == 0 { ":ok" } else { CONFLICT }), "holds");
    assert_eq!(result(|at, is_late| if at % if is_late { 13 } else { 2 } == 0 { ":ok" } else { OTHER }), "low-success");
}

#[test]
fn transfers_may_fail_more_often_but_not_through_one_node() {
    assert_eq!(
        result_of("bank: {}", "transfer", |at, is_late| if is_late && at % 5 < 2 { ":fail" } else { ":ok" }),
        "holds"
    );
    assert_eq!(
        result_of("bank: {}", "transfer", |at, is_late| if is_late && at % 3 == 0 { ":fail" } else { ":ok" }),
        "unavailable-node"
    );
}

#[test]
fn the_delays_of_the_machine_do_not_count_toward_the_limit() {
    let result = |length_ms| {
        let fixture = fixture(50, |it| !(3_000..38_000).contains(&it.time_ms));
        let fixture = fixture.with(|it| it.record.records.to_mut().delays = stall(10_000, length_ms));
        summary(&fixture.verdict("recovery")).to_owned()
    };
    assert_eq!([result(600), result(6_000)], ["low-success", "holds"]);
}

#[test]
fn probes_that_fail_on_a_slow_machine_prove_no_violation() {
    // The machine loses 40% of the given period, which does not exhaust the extension of the limit.
    let result = |delayed_s: Range<u64>| {
        let lost = (delayed_s.end - delayed_s.start) * SECOND / 10 * 4;
        let fixture = fixture(55, |_| true)
            .with_facts(|facts| facts.recovery.get_or_insert_default().unmet = Some("after 30 s".to_owned()))
            .with(|it| it.record.records.to_mut().delays.add(delayed_s.start * SECOND..delayed_s.end * SECOND, lost));
        summary(&fixture.verdict("recovery")).to_owned()
    };
    assert_eq!([result(0..0), result(4..30), result(50..55)], ["not-ready"; 3]);
    assert_eq!([result(4..55), result(40..55)], ["unknown"; 2]);
}

#[test]
fn a_limit_bounds_the_time_to_service() {
    let limited = |limit_ms| {
        let fixture = fixture(10, |write| !(3_000..6_500).contains(&write.time_ms));
        fixture.with_plan(|plan| plan.limits = [("time_to_service".to_owned(), (0, limit_ms))].into())
    };
    assert_eq!(limited(2_600).report().recoveries[0].to_string(), "service after 2.5 s");
    assert_eq!(limited(2_600).verdict("limits").judgement, Judgement::Holds);
    assert_eq!(limited(2_400).verdict("limits").judgement, Judgement::Violated);

    let time_of = |succeeds: fn(&Write) -> bool| fixture(20, succeeds).report().recoveries[0].to_string();
    assert_eq!(time_of(|write| !(8_000..10_000).contains(&write.time_ms)), "service after 6.0 s", "a relapse");
    assert_eq!(time_of(|write| write.time_ms != 8_000), "service after 0.0 s", "a single failure");
}

#[test]
fn failures_that_the_machine_can_explain_show_no_recovery() {
    let stalled = |succeeds: fn(&Write) -> bool| {
        let stall_often = |it: &mut Fixture| {
            let delays = &mut it.record.records.to_mut().delays;
            for at in 2..22 {
                delays.add(at * 2 * SECOND..(at * 2 + 1) * SECOND, SECOND);
            }
        };
        fixture(44, succeeds).with(stall_often).verdict("recovery")
    };
    assert_eq!(summary(&stalled(|it| it.time_ms < 3_000 || it.draw >= 90)), "unknown");
    assert_eq!(summary(&stalled(|it| it.time_ms < 3_000 || it.time_ms > 20_000)), "holds");
}

#[test]
fn a_run_in_which_no_write_succeeds_again_does_not_pass() {
    assert_eq!(summary(&fixture(5, |it| it.time_ms < 3_000).verdict("recovery")), "unknown");
    assert_eq!(summary(&fixture(5, |it| it.time_ms < 3_000 || it.time_ms > 4_900).verdict("recovery")), "holds");
}

#[test]
fn the_first_fault_hides_no_difference_that_outlasted_the_limit() {
    // The replica on n2 lacks a value until the fault begins.
    let run = |fault_s: u64| {
        let campaign = "subject: couchdb\nworkload: {register: {}}\nphases: {warmup: 1s}\n\
            expect: {convergence: holds, recovery: holds}";
        let history = format!("fault f1 [{fault_s}000..{fault_s}500]\nphase final-reads [50000..50001]");
        let answer = |second: u64, node: u64| {
            let added = Vec::from_iter((second == if node == 2 { fault_s } else { 1 }).then_some(("k", 7)));
            let time = second * SECOND;
            let answer = json!({"event": "answer", "time": time, "asked": time, "node": node, "added": added});
            serde_json::from_value(answer).unwrap()
        };
        let answers = (1..50).flat_map(|second| [1, 2, 3].map(|node| answer(second, node))).collect();
        Fixture::new(campaign, &history).with(|it| it.record.records.to_mut().observations = answers)
    };
    assert_eq!(summary(&run(25).verdict("recovery")), "holds");

    let verdict = run(35).verdict("recovery");
    assert_eq!(summary(&verdict), "replicas-differ");
    assert!(verdict.explanation[0].starts_with("Before the first fault, the replicas of k still"), "{verdict:?}");

    let stalled = run(35).with(|it| it.record.records.to_mut().delays = stall(5_000, 10_000));
    assert_eq!(summary(&stalled.verdict("recovery")), "holds");
}
