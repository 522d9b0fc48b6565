//! Tests that a plan and its subject's declarations reach the session checkers.

use hearsay_checkers::{Case, Judgement, ReportedVersions, dsl};
use hearsay_plan::{campaign, make_plan};
use hearsay_workloads::Expectation;

use super::*;
use crate::judgment::{Request, judge};

/// Returns a plan with 7 clients and 3 final readers, so that process 11 continues process 1.
fn plan(faults: &str) -> Plan {
    let start = "campaign: c\ncluster: {nodes: 3}\nworkload: {register: {clients: 7, rate: 1}}\n";
    make_plan(&campaign::parse("c.yaml", &format!("{start}{faults}")).unwrap(), 1)
}

fn subject_plan(client: &str, keys: &str) -> Plan {
    let text = format!(r#"{{"subject": "s", "start": ["s"], "client": {client}{keys}}}"#);
    plan("phases: {warmup: 1s}").changed(|plan| plan.subject = Some(serde_json::from_str(&text).unwrap()))
}

fn monotonic_reads(plan: &Plan, case: &Case, records: &Records) -> Verdict {
    let expect = [("monotonic-reads".to_owned(), Expectation::Holds)].into();
    let record = RunRecord::new(Some(Ok(case)), records, Default::default());
    judge(Some(plan), record, Request { models: Some(&expect), ..Request::default() }).verdicts.remove(0).verdict
}

const PROGRAM: &str = r#"{"program": ["c"]}"#;
const WRITES: &str = "p0 w x=1 [7000..7010]\np2 w x=2 [7100..7110]\np3 r x=2 [7120..7130]\np3 r x=2 [7140..7150]\n";

#[test]
fn only_a_mark_ends_a_session_in_a_new_run() {
    let reads = "p4 r x=1 [7160..7170]\np4 r x=2 [7180..7190]\np1 r x=2 [7200..7210]\np1 r y [7300..] info\np11 r x=1 [7400..7410]";
    let records = Records { facts: Some(Default::default()), ..Records::default() };
    for (error, expected) in [
        ("[no-response] any text", Judgement::Holds),
        ("[client-ended] any text", Judgement::Holds),
        ("no response within 5 ms", Judgement::Violated),
    ] {
        let mut case = dsl::case(&format!("{WRITES}{reads}")).unwrap();
        case.history.operations.iter_mut().find(|operation| operation.key == "y").unwrap().error = Some(error.into());
        assert_eq!(monotonic_reads(&subject_plan(PROGRAM, ""), &case, &records).judgement, expected, "{error}");
    }
}

#[test]
fn a_session_ends_only_with_the_state_of_its_client() {
    let shared = r#"{"program": ["c"], "shared": true}"#;
    let killed = "no response within 5 ms";
    let exited = "the client program exited";
    let reads = "p4 r x=1 [7160..7170]\np4 r x=2 [7180..7190]\np1 r x=2 [7200..7210]\np1 r y [7300..] info\np11 r x=1 [7400..7410]";
    for (client, keys, error, expected) in [
        (PROGRAM, "", "timed out", Judgement::Violated),
        (PROGRAM, "", killed, Judgement::Holds),
        (PROGRAM, "", exited, Judgement::Holds),
        (shared, "", killed, Judgement::Violated),
        (shared, "", exited, Judgement::Holds),
        (r#""redis""#, "", killed, Judgement::Violated),
        (r#""zookeeper""#, "", killed, Judgement::Holds),
        (PROGRAM, r#", "session": "client""#, killed, Judgement::Violated),
        (PROGRAM, r#", "session": "connection""#, "timed out", Judgement::Holds),
    ] {
        let mut case = dsl::case(&format!("{WRITES}{reads}")).unwrap();
        case.history.operations.iter_mut().find(|operation| operation.key == "y").unwrap().error = Some(error.into());
        let verdict = monotonic_reads(&subject_plan(client, keys), &case, &Records::default());
        assert_eq!(verdict.judgement, expected, "{client}{keys}: {error}");
        assert_eq!(
            verdict.explanation[0].contains("`session: client`"),
            expected == Judgement::Holds && keys.is_empty()
        );
    }
}

#[test]
fn a_connection_leads_to_one_node() {
    let plan = subject_plan(PROGRAM, r#", "session": "connection", "write_order": "real-time""#);
    for (node, expected) in [("n1", Judgement::Violated), ("n2", Judgement::Holds)] {
        let case = dsl::case(&format!("{WRITES}p1 r x=2 [7200..7210] ok @n1\np1 r x=1 [7400..7410] ok @{node}"));
        assert_eq!(monotonic_reads(&plan, &case.unwrap(), &Records::default()).judgement, expected);
    }
}

#[test]
fn the_order_of_writes_comes_from_declarations_and_records() {
    let case = dsl::case(&format!("{WRITES}p1 r x=2 [7200..7210]\np1 r x=1 [7400..7410]")).unwrap();
    let versions = |first: u64| {
        let lines = [(0, "invoke", 0), (1, "ok", first), (2, "invoke", 0), (3, "ok", 5)].map(|(index, kind, version)| {
            format!(r#"{{"index":{index},"time":0,"type":"{kind}","process":0,"f":"write","key":"x","value":1,"reported_version":{version}}}"#)
        });
        Records { versions: ReportedVersions::read(&mut lines.join("\n").as_bytes()).unwrap(), ..Records::default() }
    };
    let polls = |faults: &str| {
        let lines = [
            r#"{"event":"answer","time":0,"asked":0,"node":1,"added":[["x",1]]}"#,
            &format!(r#"{{"event":"faults","time":1,"faults":{{"{faults}":[1]}}}}"#),
            r#"{"event":"answer","time":2,"asked":2,"node":1,"added":[["x",2]],"removed":[["x",1]]}"#,
        ];
        Records { observations: lines.map(|line| serde_json::from_str(line).unwrap()).into(), ..Records::default() }
    };
    let by_version = r#", "write_order": "version""#;
    for (keys, records, expected, text) in [
        ("", Records::default(), Judgement::Holds, "`write_order: real-time`"),
        ("", polls("paused"), Judgement::Violated, "a replica replaced 1 with 2"),
        ("", polls("down"), Judgement::Holds, "`write_order: real-time`"),
        ("", versions(3), Judgement::Holds, "`write_order: version`"),
        (r#", "promises": {"register": "linearizable"}"#, Records::default(), Judgement::Violated, "1 is older than 2"),
        (by_version, versions(3), Judgement::Violated, "reported version 5"),
        (by_version, versions(7), Judgement::Holds, "none was"),
        (by_version, Records::default(), Judgement::Unknown, "reported no version"),
    ] {
        let verdict = monotonic_reads(&subject_plan(PROGRAM, keys), &case, &records);
        assert!(verdict.judgement == expected && verdict.explanation.concat().contains(text), "{keys}: {verdict:?}");
    }
}

#[test]
fn an_earlier_clock_fault_excuses_only_the_writes_that_it_can_reach() {
    let run = "p1 r x=2 [7200..7210]\np1 r x=1 [7400..7410]\nphase faults [1000..9000]\nfault f1 [2000..2100]";
    let case = dsl::case(&format!("{WRITES}{run}")).unwrap();
    for (offset, expected) in [("10ms", Judgement::Violated), ("-1m", Judgement::Violated), ("1m", Judgement::Holds)] {
        let clock = format!("{{clock: {{nodes: one, offset: {offset}, for: 100ms}}}}");
        let plan = plan(&format!("phases: {{warmup: 1s, faults: 8s}}\nfaults: {{between: 1s, kinds: [{clock}]}}"));
        assert_eq!(monotonic_reads(&plan, &case, &Records::default()).judgement, expected, "{offset}");
    }
}

#[test]
fn only_a_promise_that_the_run_keeps_orders_its_writes() {
    let plan = subject_plan(PROGRAM, r#", "promises": {"register": ["monotonic-reads", "read-your-writes"]}"#);
    let backward = "p0 w x=1 [0..10]\np0 w x=2 [20..30]\np1 r x=2 [40..50]\np1 r x=1 [60..70]\n";
    for (own_read, expected) in [("", Judgement::Violated), ("p0 r x=1 [80..90]", Judgement::Holds)] {
        let case = dsl::case(&format!("{backward}{own_read}")).unwrap();
        assert_eq!(monotonic_reads(&plan, &case, &Records::default()).judgement, expected);
    }
}
