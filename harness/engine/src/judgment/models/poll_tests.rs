//! Tests that a plan, its stored observations and its delays reach the gossip checkers.

use hearsay_checkers::Judgement;
use hearsay_plan::{campaign, make_plan};

use super::*;
use crate::record::delays::Delays;
use crate::record::observation::Observation;
use crate::record::reply_error::ReplyError;
use crate::report::curves::{self, Curve};
use hearsay_checkers::Case;
use hearsay_core::NodeId;
use hearsay_support::NS_PER_MS;

fn plan() -> Plan {
    let text = "campaign: c\ncluster: {nodes: 2}\nworkload: {membership: {detect_within: 2s}}\nphases: {warmup: 1s}";
    make_plan(&campaign::parse("c.yaml", text).unwrap(), 1)
}

fn judgement(observations: &[Observation], delays: &Delays) -> Judgement {
    let records = Records { observations: observations.to_vec(), delays: delays.clone(), ..Records::default() };
    let case = Case::default();
    let record = RunRecord::new(Some(Ok(&case)), &records, Default::default());
    check(&Run::new(Some(&plan()), &record), MEMBERSHIP, &Semantics::default()).judgement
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
