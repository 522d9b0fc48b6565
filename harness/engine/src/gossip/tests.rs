//! Tests of the gossip checkers on scripted observations of three nodes.

use hearsay_checkers::Judgement::{Holds, Unknown, Violated};
use hearsay_checkers::{Judgement, OpIndex, Outcome};
use hearsay_plan::{campaign, make_plan};

use super::changes::Change;
use super::*;

/// Builds observations and a history. Times are in milliseconds.
struct Script {
    plan: Plan,
    state: State,
    observations: Vec<Observation>,
    changes: Changes,
}

fn nodes(numbers: &[u16]) -> BTreeSet<NodeId> {
    numbers.iter().copied().map(NodeId).collect()
}

impl Script {
    fn new(topic: Topic, membership_keys: &str) -> Script {
        let rest = format!("workload: {{membership: {{{membership_keys}}}}}\nphases: {{warmup: 1s}}");
        let campaign = campaign::parse("c.yaml", &format!("campaign: c\ncluster: {{nodes: 3}}\n{rest}")).unwrap();
        let plan = make_plan(&campaign, 1);
        Script { state: State::new(&plan, topic), plan, observations: Vec::new(), changes: Changes::default() }
    }

    fn push(&mut self, observation: Observation) -> &mut Script {
        let stored = serde_json::to_string(&observation).unwrap();
        assert_eq!(serde_json::from_str::<Observation>(&stored).unwrap(), observation);
        self.state.apply(&observation);
        self.observations.push(observation);
        self
    }

    fn items(&mut self, ms: u64, node: u16, items: Vec<Item>) -> &mut Script {
        let (time, node) = (ms * NS_PER_MS, NodeId(node));
        let (added, removed) = self.state.polled[&node].difference(items);
        self.push(Observation::Answer { time, asked: time, node, added, removed })
    }

    /// Records an answer of each node.
    fn round(&mut self, ms: u64, answers: [&[u64]; 3]) -> &mut Script {
        let is_register = self.state.topic == Topic::Replicas;
        let item = |number: &u64| if is_register { Item::Value("k".into(), *number) } else { Item::Number(*number) };
        for (node, numbers) in (1..).zip(answers) {
            if self.state.faults.is_up(NodeId(node)) {
                self.items(ms, node, numbers.iter().map(item).collect());
            }
        }
        self
    }

    fn faults(&mut self, ms: u64, faults: Faults) -> &mut Script {
        self.push(Observation::Faults { time: ms * NS_PER_MS, faults })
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
        let time = self.observations.last().map_or(0, Observation::time);
        self.push(Observation::End { time, waited: 0 })
    }

    fn verdict(&self) -> Verdict {
        match self.state.topic {
            Topic::Views => membership::check(&self.plan, &self.observations, &self.state.delays),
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

fn views(keys: &str) -> Script {
    let mut script = Script::new(Topic::Views, keys);
    script.round(0, [ALL; 3]);
    script
}

/// Returns a script in which n1 has acknowledged the value 7.
fn acknowledged(topic: Topic) -> Script {
    let mut script = Script::new(topic, "");
    script.change(100, 1, Some(7), Outcome::Ok);
    script
}

#[test]
fn detection_and_recovery_last_until_the_slowest_node() {
    let mut script = views("");
    script.down(1_000, &[3]).round(1_400, [&[2], ALL, &[]]).round(1_900, [&[2], &[1], &[]]);
    script.down(3_000, &[]).round(3_100, [ALL, &[1], &[]]).round(3_600, [ALL; 3]);
    // No node notices this short failure before it ends, and a late suspicion is not false.
    script.down(4_000, &[2]).round(4_100, [ALL; 3]).down(4_200, &[]).round(4_400, [&[3], ALL, ALL]);
    script.round(4_500, [ALL; 3]).round(20_000, [ALL; 3]).round(20_200, [ALL, ALL, &[1]]).round(20_400, [ALL; 3]);
    let evidence = script.end().expect(Holds, &[]).evidence;
    let names = ["failures", "failures_detected", "detect_max_ms", "recoveries", "recover_max_ms", "false_suspicions"];
    assert_eq!(names.map(|name| evidence[name]), [2.0, 1.0, 900.0, 2.0, 600.0, 1.0]);
    let peaks = curves(&script.plan, &script.observations);
    let peaks: Vec<_> = peaks.iter().map(|curve| curve.points.iter().map(|(_, count)| *count).max()).collect();
    assert_eq!(peaks, [Some(2), Some(3)]);
}

#[test]
fn only_a_peer_without_any_path_must_be_detected_in_time() {
    let blocked = |pairs: &[(u16, u16)]| {
        let blocked = pairs.iter().map(|&(from, to)| (NodeId(from), NodeId(to))).collect();
        Faults { blocked, ..Faults::default() }
    };
    let run = |pairs: &[(u16, u16)], polled_ms| {
        let mut script = views("detect_within: 1s");
        script.faults(1_000, blocked(pairs)).round(polled_ms, [ALL; 3]).down(3_000, &[]).round(3_100, [ALL; 3]).end();
        script
    };
    run(&[(1, 3), (3, 1)], 2_500).expect(Unknown, &[]);
    run(&[(3, 1), (3, 2)], 1_900).expect(Unknown, &[]);
    assert_eq!(run(&[(3, 1), (3, 2)], 2_500).expect(Violated, &["undetected"]).violations, 2);
}

#[test]
fn a_verdict_needs_a_valid_answer_of_every_node_in_the_last_round() {
    let (time, node, reason) = (9, NodeId(2), || "no".to_owned());
    assert!(views("").round(1, [ALL, ALL, &[1]]).end().expect(Violated, &["missing-member"]).liveness);
    views("").round(1, [ALL, ALL, &[1]]).expect(Unknown, &[]);
    views("").expect(Unknown, &[]);
    views("").push(Observation::Silent { time, node, reason: reason() }).end().expect(Unknown, &[]);
    views("").push(Observation::Silent { time, node, reason: reason() }).round(1, [ALL; 3]).end().expect(Holds, &[]);
    views("").push(Observation::Invalid { time, node, reason: reason() }).round(1, [ALL; 3]).end().expect(Unknown, &[]);
    Script::new(Topic::Views, "").end().expect(Unknown, &[]);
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
    Script::new(Topic::Deliveries, "").round(200, [&[]; 3]).end().expect(Unknown, &[]);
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
    let run = |limit: &str, stall_ms: u64, view: &[u64]| {
        let mut script = views(&format!("detect_within: {limit}"));
        script.state.delays.add(1_000 * NS_PER_MS..(1_000 + stall_ms) * NS_PER_MS, stall_ms * NS_PER_MS);
        script.down(1_000, &[3]).round(2_500, [ALL; 3]).round(2_900, [view; 3]);
        script.down(4_000, &[]).round(4_100, [ALL; 3]).end().verdict().judgement
    };
    assert_eq!([run("2s", 0, &[1, 2]), run("4s", 0, ALL)], [Holds, Unknown]);
    assert_eq!([run("1s", 200, &[1, 2]), run("1s", 1_000, &[1, 2]), run("1s", 1_000, ALL)], [Violated, Holds, Unknown]);
}

#[test]
fn a_restarted_node_must_rejoin() {
    let run = |published_ms: u64, delivered: &[u64]| {
        let mut script = acknowledged(Topic::Deliveries);
        script.state.converge_within = 1_000 * NS_PER_MS;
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
        script.state.has_faults = has_faults;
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
