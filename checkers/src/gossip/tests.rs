//! Tests of the gossip checkers on scripted updates of three nodes.

use std::collections::BTreeSet;
use std::ops::Range;

use super::changes::Change;
use super::*;
use crate::history::event::{OpIndex, Outcome};
use crate::verdict::Judgement::{Holds, Unknown, Violated};
use crate::verdict::{Judgement, Verdict};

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
        }
    }

    fn push(&mut self, update: Update) -> &mut Script {
        self.state.apply(&update);
        self.updates.push(update);
        self
    }

    fn items(&mut self, ms: u64, node: u16, items: Vec<Item>) -> &mut Script {
        let (time, node) = (ms * NS_PER_MS, Node(node));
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
        let (index, time) = (OpIndex(ms), ms * NS_PER_MS);
        let (key, node) = ("k".to_owned(), format!("n{node}"));
        self.changes.0.push(Change { index, key, value, node, invoked: time, ended: time, outcome });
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
            Topic::Replicas => replicas::check(&self.state, &self.changes),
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
    let (node, reason) = (Node(2), || "no".to_owned());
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
    let (write, everywhere) = ((2, Some(8), Outcome::Ok), [&[7_u64][..]; 3]);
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
