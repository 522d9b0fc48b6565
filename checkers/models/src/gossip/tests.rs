//! Tests of the gossip checkers on scripted updates of three nodes.

use std::collections::BTreeSet;
use std::ops::Range;

use super::*;
use crate::checker::case::Case;
use crate::checker::semantics::{ClockFault, Semantics};
use crate::verdict::Judgement::{Holds, Unknown, Violated};
use crate::verdict::{Judgement, Verdict};
use hearsay_history::event::{Function, OpIndex, Operation, Outcome, ProcessId};

#[derive(Clone, Copy, PartialEq)]
enum Topic {
    Views,
    Deliveries,
    Replicas,
}

/// A stall of the machine.
impl LostTime for Range<u64> {
    fn lost_in(&self, period: Range<u64>) -> u64 {
        self.end.min(period.end).saturating_sub(self.start.max(period.start))
    }
}

fn setup() -> Setup {
    Setup { all: nodes(&[1, 2, 3]), polled: nodes(&[1, 2, 3]), converge_within: 30_000 * NS_PER_MS, ..Setup::default() }
}

/// Builds updates and a history. Times are in milliseconds.
struct Script {
    topic: Topic,
    detect_within: Option<u64>,
    stall: Range<u64>,
    state: State,
    updates: Vec<Update>,
    changes: Changes,
    semantics: Semantics,
    outages: Vec<Outage>,
    deletes_reveal_conflicts: bool,
}

fn nodes(numbers: &[u16]) -> BTreeSet<Node> {
    numbers.iter().copied().map(Node).collect()
}

impl Script {
    fn new(topic: Topic) -> Script {
        Script {
            topic,
            detect_within: None,
            stall: 0..0,
            state: State::new(setup()),
            updates: Vec::new(),
            changes: Changes::default(),
            semantics: Semantics::default(),
            outages: Vec::new(),
            deletes_reveal_conflicts: false,
        }
    }

    fn push(&mut self, update: Update) -> &mut Script {
        self.state.apply(&update);
        self.updates.push(update);
        self
    }

    fn items(&mut self, ms: u64, node: u16, items: Vec<Item>) -> &mut Script {
        let time = ms * NS_PER_MS;
        let node = Node(node);
        let (added, removed) = self.state.difference(node, items);
        self.push(Update::Answer { time, asked: time, node, added, removed })
    }

    /// Records an answer of each node.
    fn round(&mut self, ms: u64, answers: [&[u64]; 3]) -> &mut Script {
        let is_register = self.topic == Topic::Replicas;
        let item = |number: &u64| if is_register { Item::Value("k".into(), *number) } else { Item::Number(*number) };
        for (node, numbers) in (1..).zip(answers) {
            if self.state.faults.is_up(Node(node)) {
                self.items(ms, node, numbers.iter().map(item).collect());
            }
        }
        self
    }

    fn faults(&mut self, ms: u64, faults: Faults) -> &mut Script {
        self.push(Update::Faults { time: ms * NS_PER_MS, faults })
    }

    fn down(&mut self, ms: u64, down: &[u16]) -> &mut Script {
        self.faults(ms, Faults { down: nodes(down), ..Faults::default() })
    }

    fn change(&mut self, ms: u64, node: u16, value: Option<u64>, outcome: Outcome) -> &mut Script {
        self.operation(ms, node, if value.is_some() { Function::Write } else { Function::Delete }, value, outcome)
    }

    fn operation(&mut self, ms: u64, node: u16, f: Function, value: Option<u64>, outcome: Outcome) -> &mut Script {
        let index = OpIndex(ms);
        let process = ProcessId(ms);
        let invoked = ms * NS_PER_MS;
        let key = "k".to_owned();
        let node = Some(format!("n{node}"));
        let completed = Some(invoked);
        let mut history = self.changes.history.clone();
        history.operations.push(Operation {
            index,
            process,
            f,
            key,
            value,
            invoked,
            completed,
            outcome,
            node,
            siblings: Box::default(),
            error: None,
        });
        self.changes = Changes::of(&Case { history, ..Case::default() });
        self
    }

    fn end(&mut self) -> &mut Script {
        self.push(Update::End { waited: 0 })
    }

    fn verdict(&self) -> Verdict {
        match self.topic {
            Topic::Views => {
                let setup =
                    Setup { detect_within: self.detect_within, delays: Some(Box::new(self.stall.clone())), ..setup() };
                membership::check(setup, self.updates.iter().cloned())
            }
            Topic::Deliveries => broadcast::check_delivery(&self.state, &self.changes),
            Topic::Replicas => {
                let outages = self.outages.clone();
                let deletes_reveal_conflicts = self.deletes_reveal_conflicts;
                let facts = Facts { outages, deletes_reveal_conflicts, ..Facts::new(&self.semantics) };
                replicas::check_with(&self.state, &self.changes, &facts)
            }
        }
    }

    #[track_caller]
    fn expect(&self, judgement: Judgement, kinds: &[&str]) -> Verdict {
        let verdict = self.verdict();
        let found: Vec<&str> = verdict.kinds.iter().map(|found| found.kind.as_str()).collect();
        assert_eq!((verdict.judgement, found.as_slice()), (judgement, kinds), "{verdict:#?}");
        verdict
    }
}

const ALL: &[u64] = &[1, 2, 3];

fn views(detect_within_ms: Option<u64>) -> Script {
    let mut script = Script::new(Topic::Views);
    script.detect_within = detect_within_ms.map(|ms| ms * NS_PER_MS);
    script.round(0, [ALL; 3]);
    script
}

/// Returns a script in which n1 has acknowledged the value 7.
fn acknowledged(topic: Topic) -> Script {
    let mut script = Script::new(topic);
    script.change(100, 1, Some(7), Outcome::Ok);
    script
}

#[test]
fn detection_and_recovery_last_until_the_slowest_node() {
    let mut script = views(None);
    script.down(1_000, &[3]).round(1_400, [&[2], ALL, &[]]).round(1_900, [&[2], &[1], &[]]);
    script.down(3_000, &[]).round(3_100, [ALL, &[1], &[]]).round(3_600, [ALL; 3]);
    // No node notices this short failure before it ends, and a late suspicion is not false.
    script.down(4_000, &[2]).round(4_100, [ALL; 3]).down(4_200, &[]).round(4_400, [&[3], ALL, ALL]);
    script.round(4_500, [ALL; 3]).round(20_000, [ALL; 3]).round(20_200, [ALL, ALL, &[1]]).round(20_400, [ALL; 3]);
    let evidence = script.end().expect(Holds, &[]).evidence;
    let names = ["failures", "failures_detected", "detect_max_ms", "recoveries", "recover_max_ms", "false_suspicions"];
    assert_eq!(names.map(|name| evidence[name]), [2.0, 1.0, 900.0, 2.0, 600.0, 1.0]);
}

#[test]
fn only_a_peer_without_any_path_must_be_detected_in_time() {
    let blocked = |pairs: &[(u16, u16)]| {
        let blocked = pairs.iter().map(|&(from, to)| (Node(from), Node(to))).collect();
        Faults { blocked, ..Faults::default() }
    };
    let run = |pairs: &[(u16, u16)], polled_ms| {
        let mut script = views(Some(1_000));
        script.faults(1_000, blocked(pairs)).round(polled_ms, [ALL; 3]).down(3_000, &[]).round(3_100, [ALL; 3]).end();
        script
    };
    run(&[(1, 3), (3, 1)], 2_500).expect(Unknown, &[]);
    run(&[(3, 1), (3, 2)], 1_900).expect(Unknown, &[]);
    assert_eq!(run(&[(3, 1), (3, 2)], 2_500).expect(Violated, &["undetected"]).violations, 2);
}

#[test]
fn a_verdict_needs_a_valid_answer_of_every_node_in_the_last_round() {
    let node = Node(2);
    let reason = || "no".to_owned();
    assert!(views(None).round(1, [ALL, ALL, &[1]]).end().expect(Violated, &["missing-member"]).liveness);
    views(None).round(1, [ALL, ALL, &[1]]).expect(Unknown, &[]);
    views(None).expect(Unknown, &[]);
    views(None).push(Update::Silent { node, reason: reason() }).end().expect(Unknown, &[]);
    views(None).push(Update::Silent { node, reason: reason() }).round(1, [ALL; 3]).end().expect(Holds, &[]);
    views(None)
        .push(Update::Invalid { corrupt: None, node, reason: reason() })
        .round(1, [ALL; 3])
        .end()
        .expect(Unknown, &[]);
    Script::new(Topic::Views).end().expect(Unknown, &[]);
}

#[test]
fn a_broadcast_is_delivered_once_by_every_node() {
    let script = || acknowledged(Topic::Deliveries);
    let late = script().round(200, [&[7], &[], &[7]]).round(900, [&[7]; 3]).end().expect(Holds, &[]);
    assert_eq!(late.evidence["latency_max_ms"], 800.0);
    assert!(script().round(200, [&[7], &[], &[7]]).end().expect(Violated, &["missing"]).liveness);
    script().round(200, [&[]; 3]).end().expect(Violated, &["missing"]);
    assert!(!script().round(200, [&[7], &[7, 7], &[7]]).expect(Violated, &["duplicate"]).liveness);
    script().round(200, [&[7, 8]; 3]).end().expect(Violated, &["created"]);
    script().change(150, 1, Some(8), Outcome::Fail).round(200, [&[7, 8]; 3]).end().expect(Violated, &["created"]);
    script().change(150, 1, Some(8), Outcome::Info).round(200, [&[7]; 3]).end().expect(Holds, &[]);
    script()
        .change(150, 1, Some(8), Outcome::Info)
        .round(200, [&[7, 8], &[7], &[7]])
        .end()
        .expect(Violated, &["missing"]);
    Script::new(Topic::Deliveries).round(200, [&[]; 3]).end().expect(Unknown, &[]);
}

#[test]
fn a_restarted_node_owes_only_the_messages_after_it_has_rejoined() {
    let mut script = acknowledged(Topic::Deliveries);
    script.down(200, &[3]).down(300, &[]).change(400, 1, Some(8), Outcome::Ok).change(500, 1, Some(9), Outcome::Ok);
    script.round(600, [&[7, 8, 9], &[7, 8, 9], &[9]]).end().expect(Holds, &[]);
    assert_eq!(broadcast::check_convergence(&script.state, &script.changes).judgement, Violated);
    script.change(700, 2, Some(10), Outcome::Ok).round(800, [&[7, 8, 9, 10], &[7, 8, 9, 10], &[9]]);
    assert_eq!(script.expect(Violated, &["missing"]).violations, 1);
    script.round(900, [&[7, 8, 9, 10]; 3]);
    assert_eq!(broadcast::check_convergence(&script.state, &script.changes).judgement, Holds);
}

#[test]
fn replicas_agree_on_a_value_that_was_written() {
    let script = || acknowledged(Topic::Replicas);
    let late =
        script().round(200, [&[7], &[], &[7]]).round(900, [&[7]; 3]).round(999, [&[7]; 3]).end().expect(Holds, &[]);
    assert_eq!(late.evidence["converged_after_ms"], 800.0);
    script().round(200, [&[7], &[], &[7]]).end().expect(Violated, &["replicas-differ"]);
    script().round(200, [&[8]; 3]).end().expect(Violated, &["unwritten-value"]);
    script().round(200, [&[]; 3]).end().expect(Violated, &["lost-write"]);
    script().change(150, 2, None, Outcome::Info).round(200, [&[]; 3]).end().expect(Holds, &[]);
    let elsewhere = || vec![Item::NotStored("k".to_owned())];
    let mut partial = script();
    partial.round(200, [&[7]; 3]).items(300, 3, elsewhere()).end().expect(Holds, &[]);
    partial.items(400, 2, elsewhere()).expect(Unknown, &[]);
}

#[test]
fn the_detection_limit_needs_a_long_failure_and_is_extended_by_a_stall() {
    let run = |limit_ms: u64, stall_ms: u64, view: &[u64]| {
        let mut script = views(Some(limit_ms));
        script.stall = 1_000 * NS_PER_MS..(1_000 + stall_ms) * NS_PER_MS;
        script.down(1_000, &[3]).round(2_500, [ALL; 3]).round(2_900, [view; 3]);
        script.down(4_000, &[]).round(4_100, [ALL; 3]).end().verdict().judgement
    };
    assert_eq!([run(2_000, 0, &[1, 2]), run(4_000, 0, ALL)], [Holds, Unknown]);
    assert_eq!(
        [run(1_000, 200, &[1, 2]), run(1_000, 1_000, &[1, 2]), run(1_000, 1_000, ALL)],
        [Violated, Holds, Unknown]
    );
}

#[test]
fn a_restarted_node_must_rejoin() {
    let run = |published_ms: u64, delivered: &[u64]| {
        let mut script = acknowledged(Topic::Deliveries);
        script.state.setup.converge_within = 1_000 * NS_PER_MS;
        script.down(200, &[3]).down(300, &[]).round(400, [&[7], &[7], &[]]).change(
            published_ms,
            1,
            Some(8),
            Outcome::Ok,
        );
        script.round(3_000, [&[7, 8], &[7, 8], delivered]).end().verdict().judgement
    };
    assert_eq!([run(2_000, &[8]), run(2_000, &[])], [Holds, Violated]);
    assert_eq!([run(500, &[8]), run(500, &[]), run(150, &[])], [Holds, Unknown, Unknown]);
}

#[test]
fn replicas_must_not_agree_on_a_replaced_value() {
    let run = |has_faults, before: [&[u64]; 3], (node, value, outcome), after: &[u64]| {
        let mut script = acknowledged(Topic::Replicas);
        script.state.setup.has_faults = has_faults;
        script.round(200, before).change(300, node, value, outcome).round(900, [after; 3]).end().verdict().judgement
    };
    let write = (2, Some(8), Outcome::Ok);
    let everywhere = [&[7_u64][..]; 3];
    assert_eq!(run(true, everywhere, write, &[7]), Violated);
    assert_eq!(run(true, everywhere, (2, None, Outcome::Ok), &[7]), Violated, "a lost delete");
    assert_eq!(run(false, [&[]; 3], (1, Some(8), Outcome::Ok), &[7]), Violated, "two writes through one node");

    assert_eq!(run(true, everywhere, write, &[8]), Holds);
    assert_eq!(run(true, everywhere, write, &[7, 8]), Holds, "siblings");
    assert_eq!(run(true, everywhere, (2, Some(8), Outcome::Info), &[7]), Holds);
    assert_eq!(run(false, [&[7], &[], &[7]], write, &[7]), Holds, "concurrent writes");
}

#[test]
fn stale_and_missing_peers_are_counted_separately() {
    let mut script = views(None);
    script.down(1_000, &[3]).round(1_400, [&[3], ALL, &[]]);
    assert_eq!(membership::view_errors(&script.state, &membership::failed_pairs(&script.state)), [2, 1]);
}

/// Returns a script in which all replicas have 7 before a fault that lasts from 1 s to 2 s.
fn before_outage(outage: Outage) -> Script {
    let mut script = acknowledged(Topic::Replicas);
    script.state.setup.has_faults = true;
    script.outages.push(Outage { period: 1_000 * NS_PER_MS..2_000 * NS_PER_MS, ..outage });
    script.round(200, [&[7]; 3]);
    script
}

#[test]
fn a_repair_that_a_restart_can_explain_does_not_test_a_partition() {
    for (separates, restarted_ms, expected) in [(true, 2_500, Unknown), (true, 500, Holds), (false, 2_500, Holds)] {
        let mut script = before_outage(Outage { separates, ..Outage::default() });
        let period = restarted_ms * NS_PER_MS..(restarted_ms + 100) * NS_PER_MS;
        script.outages.push(Outage { period, catching_up: [1, 2, 3].into(), ..Outage::default() });
        script.change(1_100, 1, Some(8), Outcome::Ok).round(1_900, [&[8], &[8], &[7]]).round(3_000, [&[8]; 3]);
        let verdict = script.end().expect(expected, &[]);
        assert_eq!(verdict.evidence["keys_caught_up"], f64::from(restarted_ms > 1_000));
    }
}

#[test]
fn replicas_pass_after_a_fault_only_if_they_were_repaired_without_a_client() {
    let diverged = |changed_ms, value: Option<u64>, polled_ms| {
        let mut script = before_outage(Outage::default());
        let new = value.as_slice();
        script.change(changed_ms, 1, value, Outcome::Ok).round(polled_ms, [new, new, &[7]]);
        script
    };
    for (value, deletes) in [(Some(8), 0.0), (None, 1.0)] {
        let verdict = diverged(1_100, value, 1_900).round(3_000, [value.as_slice(); 3]).end().expect(Holds, &[]);
        assert_eq!((verdict.evidence["keys_repaired"], verdict.evidence["deletes_repaired"]), (1.0, deletes));
    }

    let untested = |script: &mut Script, value| {
        assert!(script.round(3_000, [&[value]; 3]).end().expect(Unknown, &[]).explanation[0].contains("key_life"));
    };
    untested(diverged(1_100, Some(8), 1_900).change(2_100, 1, Some(9), Outcome::Ok), 9);
    untested(diverged(1_100, Some(8), 1_900).operation(2_100, 1, Function::Read, None, Outcome::Fail), 8);
    // An indeterminate write makes replicas diverge only once one of them has it.
    for (first, expected) in [(8, Holds), (7, Unknown)] {
        let mut script = before_outage(Outage::default());
        let answers = [&[first][..], &[7], &[7]];
        script.change(1_100, 1, Some(8), Outcome::Info).round(1_200, answers).round(1_900, answers);
        script.round(3_000, [&[8]; 3]).end().expect(expected, &[]);
    }
    // Replication lag is no divergence, during a fault or after it.
    untested(&mut diverged(1_100, Some(8), 1_110), 8);
    untested(&mut diverged(2_100, Some(8), 2_900), 8);
    // A poll of other keys does not show that the replica still lags.
    let scope = Update::Scope { node: Node(3), keys: Vec::new() };
    untested(diverged(1_100, Some(8), 1_110).push(scope).round(1_900, [&[8], &[8], &[7]]), 8);
}

#[test]
fn replicas_that_catch_up_before_their_first_poll_were_repaired() {
    let crash = || Outage { down: [3].into(), ..Outage::default() };
    let restart = |script: &mut Script, value| {
        script.down(1_000, &[3]).down(2_000, &[]).round(2_500, [&[value]; 3]).end().verdict().judgement
    };
    assert_eq!(restart(before_outage(crash()).change(1_100, 1, Some(8), Outcome::Ok), 8), Holds);
    assert_eq!(restart(before_outage(crash()).change(900, 1, Some(8), Outcome::Ok), 8), Unknown);
    assert_eq!(restart(&mut before_outage(Outage { emptied: [3].into(), ..crash() }), 7), Holds);
    assert_eq!(restart(&mut before_outage(crash()), 7), Unknown);
    for down in [vec![3], Vec::new()] {
        let restore =
            || Outage { down: down.iter().copied().collect(), rolled_back_to: Some(500 * NS_PER_MS), ..crash() };
        assert_eq!(restart(before_outage(restore()).change(900, 1, Some(8), Outcome::Ok), 8), Holds);
        assert_eq!(restart(before_outage(restore()).change(400, 1, Some(8), Outcome::Ok), 8), Unknown);
    }
}

#[test]
fn the_old_value_of_a_restored_replica_is_no_repair() {
    let mut script =
        before_outage(Outage { down: [3].into(), rolled_back_to: Some(250 * NS_PER_MS), ..Outage::default() });
    script.change(300, 1, Some(8), Outcome::Ok).round(400, [&[8]; 3]).round(900, [&[8]; 3]);
    script.down(1_000, &[3]).round(1_500, [&[8]; 3]).down(2_000, &[]).round(2_100, [&[8], &[8], &[7]]);
    script.change(2_200, 1, Some(9), Outcome::Ok).round(2_300, [&[9]; 3]).end().expect(Unknown, &[]);
}

#[test]
fn replicas_keep_their_values_after_the_deadline_and_serve_them() {
    let agreed = || {
        let mut script = acknowledged(Topic::Replicas);
        script.change(101, 2, Some(8), Outcome::Ok).change(102, 2, Some(9), Outcome::Info).round(200, [&[8]; 3]);
        script.push(Update::Deadline { time: 200 * NS_PER_MS });
        script
    };
    let mut flapping = agreed();
    assert!(!flapping.round(300, [&[8], &[8], &[7]]).state.has_relapsed());
    assert!(flapping.round(400, [&[8]; 3]).end().expect(Violated, &["replicas-change"]).liveness);
    assert!(flapping.state.has_relapsed());

    let read = |value, outcome| {
        let mut script = agreed();
        script.end().operation(500, 3, Function::Read, value, outcome).changes.final_reads = Some(400 * NS_PER_MS);
        script.verdict().judgement
    };
    assert_eq!(
        [Some(8), Some(9), Some(7), None].map(|value| read(value, Outcome::Ok)),
        [Holds, Holds, Violated, Violated]
    );
    assert_eq!(read(None, Outcome::Fail), Unknown);
}

#[test]
fn replicas_may_bring_back_only_the_declared_loser_of_a_conflict() {
    let run = |deletes_reveal_conflicts, has_rival: bool| {
        let mut script = Script { deletes_reveal_conflicts, ..acknowledged(Topic::Replicas) };
        script.state.setup.has_faults = true;
        script.change(110, 3, Some(8), if has_rival { Outcome::Info } else { Outcome::Fail });
        script.round(200, [&[7], &[7], &[]]).change(300, 1, None, Outcome::Ok).round(400, [&[], &[7], &[]]);
        script.round(900, [&[7]; 3]).end().verdict().judgement
    };
    assert_eq!([run(false, true), run(true, false), run(true, true)], [Violated, Violated, Holds]);

    let mut sibling = acknowledged(Topic::Replicas);
    sibling.round(200, [&[7]; 3]).change(300, 1, Some(8), Outcome::Ok).round(400, [&[8]; 3]);
    sibling.round(900, [&[7, 8]; 3]).end().expect(Violated, &["lost-write"]);
}

/// Returns a script for a store whose deletes reveal conflicts, in which all replicas have the value 7.
fn with_conflicts() -> Script {
    let mut script = Script { deletes_reveal_conflicts: true, ..acknowledged(Topic::Replicas) };
    script.state.setup.has_faults = true;
    script.round(200, [&[7]; 3]);
    script
}

#[test]
fn a_value_that_created_a_key_again_on_differing_replicas_may_survive_a_delete() {
    let run = |prepare: fn(&mut Script) -> &mut Script| {
        let mut script = with_conflicts();
        prepare(&mut script).round(600, [&[]; 3]).change(700, 3, Some(9), Outcome::Ok).round(800, [&[9]; 3]);
        script.change(900, 3, None, Outcome::Ok).round(1000, [&[9]; 3]).end().verdict().judgement
    };
    assert_eq!(run(|script| script.change(300, 1, None, Outcome::Ok)), Violated);
    assert_eq!(
        run(|script| {
            script.change(300, 1, Some(8), Outcome::Ok).change(310, 1, None, Outcome::Ok);
            script.change(320, 2, None, Outcome::Ok).round(500, [&[]; 3])
        }),
        Holds
    );
}

#[test]
fn a_value_that_replaced_a_shared_value_has_only_one_version() {
    let mut script = with_conflicts();
    script.change(300, 1, None, Outcome::Ok).change(310, 2, None, Outcome::Ok).round(400, [&[]; 3]);
    script.change(500, 1, Some(8), Outcome::Ok).round(600, [&[8]; 3]);
    script.change(700, 3, Some(9), Outcome::Ok).round(800, [&[9]; 3]);
    script.change(900, 3, None, Outcome::Ok).round(1000, [&[9]; 3]).end().expect(Violated, &["lost-write"]);
}

#[test]
fn polls_can_miss_the_deleted_winner_of_a_conflict() {
    let run = |rival_outcome, polled_before_delete: [&[u64]; 3], last_change| {
        let mut script = with_conflicts();
        script.change(300, 2, Some(8), rival_outcome).round(350, [&[7]; 3]);
        script.change(400, 1, Some(9), Outcome::Ok).round(500, polled_before_delete);
        script.change(600, 1, last_change, Outcome::Ok).round(700, [&[9]; 3]).end();
        script.state.setup.has_faults = false;
        script.verdict().judgement
    };
    assert_eq!(run(Outcome::Ok, [&[9]; 3], None), Violated);
    assert_eq!(run(Outcome::Ok, [&[9], &[8], &[9]], None), Holds);
    assert_eq!(run(Outcome::Info, [&[9]; 3], None), Holds);
    assert_eq!(run(Outcome::Info, [&[9]; 3], Some(10)), Violated);
}

#[test]
fn replicas_follow_the_declared_order_of_writes() {
    let run = |second_replica: &[u64], semantics| {
        let mut script = Script { semantics, ..acknowledged(Topic::Replicas) };
        script.round(200, [&[7], second_replica, &[7]]).change(300, 2, Some(8), Outcome::Ok);
        script.round(900, [&[7]; 3]).end().verdict().judgement
    };
    assert_eq!([false, true].map(|real_time| run(&[], Semantics::of_history(real_time))), [Holds, Violated]);

    let versions = |new| Semantics {
        versions: [(OpIndex(100), 5), (OpIndex(300), new)].into_iter().collect(),
        ..Semantics::default()
    };
    assert_eq!([run(&[], versions(6)), run(&[7], versions(4))], [Violated, Holds]);

    let skew = |to_ms: u64, behind_ms: u64| {
        let fault = ClockFault { from: 0, to: to_ms * NS_PER_MS, ahead: 0, behind: behind_ms * NS_PER_MS };
        run(&[7], Semantics { clock_faults: vec![fault], ..Semantics::default() })
    };
    assert_eq!([skew(500, 250), skew(500, 10), skew(250, 250)], [Holds, Violated, Violated]);
}

#[test]
fn views_that_ignore_a_long_failure_do_not_pass() {
    for (length_ms, last_view, expected) in [(29_000, ALL, Holds), (31_000, ALL, Unknown), (31_000, &[1, 2], Holds)] {
        let mut script = views(None);
        script.down(1_000, &[3]).items(1_000 + length_ms, 1, last_view.iter().copied().map(Item::Number).collect());
        assert_eq!(membership::has_noticed_failure(&script.state), Some(last_view != ALL));
        script.down(40_000, &[]).round(41_000, [ALL; 3]).end();

        let setup = Setup { notice_within: Some(30_000 * NS_PER_MS), ..setup() };
        assert_eq!(membership::check(setup, script.updates.into_iter()).judgement, expected, "{length_ms}");
    }
}

/// Returns the differences at the end of a script, each with the millisecond since which it has not changed.
fn ages(script: &Script) -> Vec<(Difference, u64)> {
    ages_of(script, if script.topic == Topic::Views { Contents::Views } else { Contents::Registers })
}

/// Works like [`ages`] for any contents. Each message is published through n1, in the millisecond of its number.
fn ages_of(script: &Script, contents: Contents) -> Vec<(Difference, u64)> {
    let mut state = State::new(Setup { contents, ..setup() });
    let mut differences = Differences::default();
    for message in 0..1_000 {
        differences.note_publish(message, Node(1), message * NS_PER_MS);
    }
    for update in &script.updates {
        state.apply(update);
        differences.follow(&state, update);
    }
    differences.ages(&state).map(|(difference, since)| (difference.clone(), since / NS_PER_MS)).collect()
}

#[test]
fn a_difference_has_an_age_only_while_a_replica_keeps_its_value() {
    let mut script = Script::new(Topic::Replicas);
    let key = Difference::Values("k".to_owned());
    script.round(100, [&[1], &[2], &[2]]).round(200, [&[1], &[3], &[3]]);
    assert_eq!(ages(&script), [(key.clone(), 100)]);
    assert_eq!(ages(script.round(300, [&[3], &[4], &[4]])), [(key.clone(), 300)]);
    assert_eq!(ages(script.round(400, [&[], &[5], &[5]]).round(500, [&[], &[6], &[6]])), [(key, 500)]);
    assert_eq!(ages(script.round(600, [&[6], &[6], &[6]])), []);
}

#[test]
fn an_element_of_a_busy_set_keeps_its_age_until_a_node_removes_it() {
    let mut script = Script::new(Topic::Replicas);
    let element = |number| Difference::Element("k".to_owned(), number);
    script.round(100, [&[1], &[], &[]]).round(200, [&[1, 2], &[2], &[1, 2]]);
    assert_eq!(ages_of(&script, Contents::Sets), [(element(1), 100)]);
    assert_eq!(ages_of(script.round(300, [&[2], &[2], &[1, 2]]), Contents::Sets), [(element(1), 300)]);
    assert_eq!(ages_of(script.round(400, [&[2], &[2], &[2]]), Contents::Sets), []);
}

#[test]
fn a_restarted_node_differs_only_in_the_messages_after_it_has_rejoined() {
    let mut script = Script::new(Topic::Deliveries);
    script.round(100, [&[90], &[], &[90]]);
    assert_eq!(ages_of(&script, Contents::Messages), [(Difference::Message(90), 100)]);

    script.down(200, &[2]).down(300, &[]).round(400, [&[90, 310, 390], &[390], &[90, 310, 390]]);
    assert_eq!(ages_of(&script, Contents::Messages), []);
    assert_eq!(ages_of(&script, Contents::AllMessages).len(), 2);

    script.round(500, [&[90, 310, 390, 490], &[390], &[90, 310, 390, 490]]);
    assert_eq!(ages_of(&script, Contents::Messages), [(Difference::Message(490), 500)]);
}

#[test]
fn a_wrong_view_keeps_its_age_until_it_is_right_about_that_peer() {
    let mut script = views(None);
    script.round(100, [&[1], ALL, ALL]).round(200, [&[1, 2], ALL, ALL]);
    assert_eq!(ages(&script), [(Difference::View(Node(1), Node(3)), 100)]);
}

#[test]
fn the_old_value_of_a_stopped_node_does_not_age_a_difference_between_the_others() {
    let mut script = Script::new(Topic::Replicas);
    script.round(100, [&[1], &[2], &[2]]).down(150, &[1]).round(5_000, [&[], &[3], &[4]]);
    script.round(5_200, [&[], &[3], &[5]]);

    let mut state = State::new(Setup { contents: Contents::Registers, ..setup() });
    let mut differences = Differences::default();
    for update in &script.updates {
        state.apply(update);
        differences.follow(&state, update);
    }
    let periods = differences.unexplained_periods(&state, &Difference::Values("k".to_owned()));
    assert_eq!(Vec::from_iter(periods.iter().map(|it| (it.start / NS_PER_MS, it.end / NS_PER_MS))), [(5_000, 5_200)]);
}
