//! Tests that a plan, its stored observations and its delays reach the gossip checkers.

use hearsay_checkers::Judgement;
use hearsay_plan::campaign;
use hearsay_plan::internal::make_plan;

use super::*;
use crate::reply_error::ReplyError;

fn plan() -> Plan {
    let text = "campaign: c\ncluster: {nodes: 2}\nworkload: {membership: {detect_within: 2s}}\nphases: {warmup: 1s}";
    make_plan(&campaign::internal::parse("c.yaml", text).unwrap(), 1)
}

fn judgement(observations: &[Observation], delays: &Delays) -> Judgement {
    run_verdicts(&plan(), &Case::default(), observations, delays, &Default::default())[0].judgement
}

/// Returns observations in which n1 still lists n2 after three seconds of a fault.
fn unnoticed(faults: &str) -> Vec<Observation> {
    let lines = [
        r#"{"event":"answer","time":0,"asked":0,"node":1,"added":[1,2]}"#,
        r#"{"event":"answer","time":0,"asked":0,"node":2,"added":[1,2]}"#,
        &format!(r#"{{"event":"faults","time":1000000000,"faults":{faults}}}"#),
        r#"{"event":"answer","time":4000000000,"asked":4000000000,"node":1}"#,
        r#"{"event":"faults","time":5000000000,"faults":{}}"#,
        r#"{"event":"end","time":6000000000,"waited":0}"#,
    ];
    let observations: Vec<Observation> = lines.iter().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(Vec::from_iter(observations.iter().map(|line| serde_json::to_string(line).unwrap())), lines);
    observations
}

#[test]
fn an_unnoticed_failure_is_a_violation_unless_the_machine_stalled() {
    let mut stall = Delays::default();
    stall.add(1_000 * NS_PER_MS..3_000 * NS_PER_MS, 2_000 * NS_PER_MS);

    for faults in [r#"{"down":[2]}"#, r#"{"paused":[2]}"#, r#"{"blocked":[[2,1]]}"#] {
        let observations = unnoticed(faults);
        let judge = |delays: &Delays| judgement(&observations, delays);
        assert_eq!((judge(&Delays::default()), judge(&stall)), (Judgement::Violated, Judgement::Unknown), "{faults}");

        let peak = |curve: &Curve| curve.points.iter().map(|(_, count)| *count).max().unwrap();
        assert_eq!(Vec::from_iter(curves::curves(&plan(), &observations).iter().map(peak)), [1, 0], "{faults}");
    }
}

#[test]
fn only_a_corrupt_answer_is_the_fault_of_the_node() {
    for (mark, expected) in [(ReplyError::CorruptReply.prefix(), Judgement::Violated), ("", Judgement::Unknown)] {
        let answer = Observation::Invalid { time: 0, node: NodeId(1), reason: format!("{mark}garbage") };
        assert_eq!(judgement(&[answer], &Delays::default()), expected);
    }
}

#[test]
fn a_poll_of_many_replicas_reads_the_keys_in_use_and_the_others_in_turn() {
    let text = "campaign: c\ncluster: {nodes: 3}\nworkload: {register: {keys: 10, key_life: 1s, rate: 200}}\nphases: {warmup: 60s}";
    let plan = make_plan(&campaign::internal::parse("c.yaml", text).unwrap(), 1);
    let mut keys = PolledKeys::default();
    keys.add(&plan.operations);
    let (now, mut cursor) = (60_000 * NS_PER_MS, 0);
    assert_eq!(keys.some(0, 0, &mut cursor), None);

    let polls: Vec<_> = (0..20).map(|_| keys.some(now, now, &mut cursor).unwrap()).collect();
    assert!(polls.iter().all(|poll| poll.len() < 50 && poll.contains(&"k599".into())), "{polls:?}");
    assert_eq!(BTreeSet::from_iter(polls.concat()), BTreeSet::from_iter(keys.all(now)));
}

#[test]
fn replicas_may_collect_tombstones_early_if_a_clock_is_wrong() {
    let collected = |offset: &str| {
        let text = format!(
            "campaign: c\ncluster: {{nodes: 3, tombstone_grace: 20s}}\nworkload: {{register: {{}}}}\nphases: {{faults: 3s}}\n\
             faults: {{between: 100ms, kinds: [clock: {{nodes: one, offset: {offset}, for: 2s}}]}}\nexpect: {{convergence: any}}"
        );
        crate::outcome::tombstones_collected(
            &make_plan(&campaign::internal::parse("c.yaml", &text).unwrap(), 1),
            5_000 * NS_PER_MS,
        )
    };
    assert_eq!(["1s", "18s", "-18s"].map(collected), [false, true, true]);
}
