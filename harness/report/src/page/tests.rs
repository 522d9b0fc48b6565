//! Tests of the HTML page, including empty runs, hostile text and long histories.

use std::collections::BTreeMap;

use hearsay_checkers::{Case, CheckOptions, Judgement, OpIndex, Outcome as OperationOutcome, Verdict, judge};
use hearsay_workloads::Expectation;
use serde_json::Value;

use super::states::PolledStates;
use super::types::Page;
use super::{OPERATIONS_MAX, PageOperation, Sample, SmallerPlan};
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::{FaultReport, JudgedVerdict, Problem, ProblemKind};
use hearsay_engine::{Onset, Period, RunReport};

/// Text that would end a script, a comment or an attribute if it were not escaped.
const HOSTILE: &str = "</script><script>alert(1)</script><!-- ]]> \" ' & \u{2028} 🦀 \\u003c";

fn render_page(page: &Page<'_>) -> String {
    super::html::render_page(page, &[], &[])
}

fn report() -> RunReport {
    RunReport {
        outcome: Outcome::AsExpected,
        exit_code: 0,
        campaign: "small".to_owned(),
        seed: 7,
        commit: "abc".to_owned(),
        planted: None,
        about: "3 nodes".to_owned(),
        directory: "store/small/1-7".to_owned(),
        replay: "hearsay run --plan store/small/1-7/plan.yaml".to_owned(),
        interrupted: false,
        notes: Vec::new(),
        simulation: None,
        phases: Vec::new(),
        faults: Vec::new(),
        operations: Vec::new(),
        versions: Vec::new(),
        operations_skipped: 0,
        operations_remaining: 0,
        operations_prevented: Default::default(),
        roles: Default::default(),
        steps: Vec::new(),
        recoveries: Vec::new(),
        onsets: Vec::new(),
        coverage: Default::default(),
        verdicts: Vec::new(),
        unavailable: Default::default(),
        staleness: None,
        pending: Vec::new(),
        marks: BTreeMap::new(),
        problems: Vec::new(),
        rules: Vec::new(),
        overloaded: false,
    }
}

fn operation(index: u64, process: u64, f: &str, value: Option<&str>, times: (u64, u64)) -> PageOperation {
    PageOperation {
        index,
        process,
        f: f.to_owned(),
        key: "k0".to_owned(),
        value: value.map(str::to_owned),
        invoked: times.0,
        ended: Some(times.1),
        outcome: OperationOutcome::Ok,
        node: Some("n1".to_owned()),
        error: None,
    }
}

fn violated(operations: &[u64]) -> JudgedVerdict {
    let verdict = Verdict {
        checker: "monotonic-reads".to_owned(),
        judgement: Judgement::Violated,
        liveness: false,
        explanation: vec!["It went backward.".to_owned()],
        operations: operations.iter().copied().map(OpIndex).collect(),
        violations: 1,
        evidence: BTreeMap::new(),
        kinds: Vec::new(),
        assumptions: Vec::new(),
    };
    JudgedVerdict { expectation: Expectation::Holds, outcome: Outcome::Violation, verdict }
}

fn page<'a>(report: &'a RunReport, operations: &'a [PageOperation]) -> Page<'a> {
    Page {
        report,
        operations,
        slots: Some(10),
        samples: &[],
        resources: &[],
        states: &[],
        smaller: None,
        drawing: None,
    }
}

/// Extracts the page's JSON as a browser would, up to the first closing script tag.
fn data_of(html: &str) -> Value {
    let begin = html.split_once("type=\"application/json\">").expect("a page has data").1;
    serde_json::from_str(begin.split("</script").next().expect("the script element has content")).expect("it is JSON")
}

/// Returns the visible text of the page.
fn text_of(html: &str) -> String {
    let body =
        html.split_once("<body>").expect("a page has a body").1.split("<script").next().expect("text comes first");
    let texts = body.split('<').map(|part| part.split_once('>').map_or(part, |(_, text)| text));
    let text: String = texts.collect();
    text.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"").replace("&amp;", "&")
}

#[test]
fn the_diagram_of_a_violation_marks_the_first_wrong_state() {
    const SECOND: u64 = 1_000_000_000;
    let mut report = report();
    report.verdicts = vec![violated(&[0])];
    let model = "monotonic-reads";
    let key = Some("k0".to_owned());
    let node = Some("n1".to_owned());
    report.onsets =
        vec![Onset { model: model.to_owned(), key, node, from: SECOND, to: 3 * SECOND, ..Onset::default() }];
    let operations = [
        operation(0, 0, "write", Some("22"), (1, 2)),
        operation(2, 0, "read", Some("22"), (3, SECOND)),
        operation(4, 0, "read", Some("11"), (2 * SECOND, 3 * SECOND)),
    ];
    let wrong_state = |html: &str| {
        let bar = html.split_once("class=\"state wrong\"").expect("one state is marked").1;
        bar.split(['<', '>']).skip_while(|part| *part != "title").nth(1).map(str::to_owned)
    };

    let html = render_page(&page(&report, &operations));
    assert!(text_of(&html).contains("The value of k0 in the reads through each node"));
    assert_eq!(wrong_state(&html).as_deref(), Some("11"));

    let mut periods = Vec::new();
    Period::add(&mut periods, SECOND, Some(&[22]));
    Period::add(&mut periods, 3 * SECOND, Some(&[]));
    let states = [PolledStates { model, timeline: [(serde_json::from_value(1.into()).unwrap(), periods)].into() }];
    let html = render_page(&Page { states: &states, ..page(&report, &operations) });
    assert!(text_of(&html).contains("The value of k0 on each replica") && html.contains("write 22 via n1"));
    assert_eq!(wrong_state(&html).as_deref(), Some("no value"));
}

#[test]
fn hostile_text_stays_text() {
    let mut report = report();
    let mut broken = violated(&[0]);
    broken.verdict.explanation = vec![HOSTILE.to_owned()];
    report.verdicts = vec![broken];
    report.campaign = HOSTILE.to_owned();
    report.replay = HOSTILE.to_owned();
    report.problems = vec![Problem::new(ProblemKind::NodeDied, HOSTILE.to_owned())];
    report.faults = vec![FaultReport {
        id: "f1".to_owned(),
        name: HOSTILE.to_owned(),
        nodes: HOSTILE.to_owned(),
        from: Some(1),
        to: None,
        left_out: false,
        bit: true,
        bit_evidence: HOSTILE.to_owned(),
        healed: false,
        heal_evidence: HOSTILE.to_owned(),
    }];
    let long = "é".repeat(10_000);
    let mut operations =
        [operation(0, 0, "write", Some(HOSTILE), (1, 2)), operation(2, 0, "read", Some(&long), (3, 4))];
    operations[0].key = HOSTILE.to_owned();
    operations[0].error = Some(HOSTILE.to_owned());
    let smaller = SmallerPlan { text: HOSTILE.to_owned(), replay: HOSTILE.to_owned() };
    let drawing = Some(super::Drawing { svg: HOSTILE.into(), is_of_smaller: true });
    let html = render_page(&Page { smaller: Some(smaller), drawing, ..page(&report, &operations) });

    assert_eq!(html.matches("<script").count(), 2, "the data and the page's own");
    assert_eq!(html.matches("</script").count(), 2);
    assert!(!html.contains("<!--"));
    let data = data_of(&html);
    assert_eq!((&data["keys"][0], &data["errors"][0]), (&HOSTILE.into(), &HOSTILE.into()));
    assert_eq!((&data["operations"]["value"][0], &data["faults"][0]["name"]), (&HOSTILE.into(), &HOSTILE.into()));
    let value = data["operations"]["value"][1].as_str().expect("it is text");
    assert!(value.ends_with("… (10000 characters)"), "{value}");
    // Campaign, sentence, command, explanation, problem, fault (name, nodes, two proofs), smaller
    // plan (command, text).
    assert!(text_of(&html).matches(HOSTILE).count() >= 10, "{}", text_of(&html));
}

#[test]
fn a_run_without_operations_or_verdicts_has_a_page() {
    let mut report = report();
    report.outcome = Outcome::Unknown;
    let message = "the run did not come to its end".to_owned();
    report.problems = vec![Problem::new(ProblemKind::DidNotEnd, message)];
    let html = render_page(&Page { slots: None, ..page(&report, &[]) });
    let text = text_of(&html);
    assert!(text.contains("the run did not come to its end") && text.contains("No operation was recorded."), "{text}");
    assert_eq!(data_of(&html)["end"], 0);
}

#[test]
fn a_crashed_run_shows_what_never_ended() {
    let report = report();
    let mut open = operation(1, 11, "write", Some("5"), (10, 0));
    open.ended = None;
    open.outcome = OperationOutcome::Info;
    let html = render_page(&page(&report, &[operation(0, 1, "read", None, (5, 8)), open]));
    let data = data_of(&html);
    // Process 11 is client 1 after an indeterminate operation.
    assert_eq!(data["lanes"], serde_json::json!(["c1"]));
    assert_eq!(data["operations"]["took"], serde_json::json!([3, null]));
    assert_eq!(data["operations"]["outcome"], "oi");
}

#[test]
fn arrows_form_the_cycle_of_a_stale_read() {
    let mut report = report();
    report.outcome = Outcome::Violation;
    report.verdicts = vec![violated(&[2, 4])];
    let operations = [
        operation(0, 1, "write", Some("475"), (10, 30)),
        operation(2, 0, "read", Some("475"), (20, 40)),
        operation(4, 0, "read", None, (50, 60)),
    ];
    let html = render_page(&page(&report, &operations));
    let text = text_of(&html);
    for why in [
        "op 2 before op 4: process 0 ran them in this order.",
        "op 0 before op 2: the read returned the written value 475.",
        "op 4 before op 0: the read returned null, which is older than 475.",
    ] {
        assert!(text.contains(why), "`{why}` is missing:\n{text}");
    }
    assert!(text.contains("monotonic-reads was expected to hold, but is violated."), "{text}");
    let finding = &data_of(&html)["findings"][0];
    assert_eq!((&finding["named"], &finding["added"]), (&serde_json::json!([1, 2]), &serde_json::json!([0])));
}

fn of_key(index: u64, f: &str, value: &str, times: (u64, u64)) -> PageOperation {
    operation(index, index, f, Some(value), times)
}

#[track_caller]
fn explains(operations: &[PageOperation], explanation: &[String], sentences: &[&str]) {
    let mut report = report();
    let mut verdict = violated(&operations.iter().map(|operation| operation.index).collect::<Vec<_>>());
    verdict.verdict.explanation = explanation.to_vec();
    report.outcome = Outcome::Violation;
    report.verdicts = vec![verdict];
    let text = text_of(&render_page(&page(&report, operations)));
    for why in sentences {
        assert!(text.contains(why), "`{why}` is missing:\n{text}");
    }
}

#[test]
fn arrows_explain_lost_and_duplicate_elements() {
    let lost = [of_key(0, "add", "12", (10, 20)), of_key(2, "read", "[1, 112]", (30, 40))];
    explains(
        &lost,
        &[],
        &[
            "op 0 before op 2: the first completed before the second was invoked.",
            "op 2 before op 0: the read does not contain 12, so it must precede the insertion.",
        ],
    );
    let twice =
        [of_key(0, "enqueue", "7", (10, 20)), of_key(2, "dequeue", "7", (15, 30)), of_key(4, "dequeue", "7", (40, 50))];
    explains(
        &twice,
        &[],
        &[
            "op 0 before op 2: the dequeue returned the inserted element 7.",
            "op 2 before op 4: both removed 7, which was inserted only once.",
        ],
    );
}

#[test]
fn arrows_of_transactions_are_those_of_their_cycle() {
    let skew =
        "p0 txn r(x)=[] append(y,1) [0..10]\np1 txn r(y)=[] append(x,1) [0..10]\np2 txn r(x)=[1] r(y)=[1] [20..30]";
    let transactions = Some(hearsay_checkers::transactions::notation::transactions(skew).expect("transactions"));
    let case = Case { transactions, ..Case::default() };
    let verdict = judge(&case, &["serializable"], &CheckOptions::default()).expect("a level").remove(0);
    let operations: Vec<PageOperation> =
        verdict.operations.iter().map(|index| of_key(index.0, "txn", "[]", (index.0, 10))).collect();
    let explanation = verdict.explanation.iter().map(|sentence| sentence.replace("must come before", "precedes"));
    let reworded = Verdict { explanation: explanation.collect(), ..verdict };
    let arrows = super::reasons::cycle_arrows(&operations, &[0, 1], &reworded);
    assert_eq!(Vec::from_iter(arrows.iter().map(|arrow| (arrow.from, arrow.to))), [(0, 1), (1, 0)]);
    assert!(arrows[1].why.contains("op 1 precedes op 0, because op 1 read y"), "{}", arrows[1].why);
}

#[test]
fn only_nonzero_metrics_get_a_chart() {
    let report = report();
    let sample = |time, differing, bytes| Sample {
        time,
        differing: Some(differing),
        sent: BTreeMap::from([("n1".to_owned(), bytes), ("n2".to_owned(), 5)]),
        ..Sample::default()
    };
    let samples = [sample(1, 0, 10), sample(2, 3, 20)];
    let operations = [operation(0, 0, "read", None, (1, 2))];
    let html = render_page(&Page { samples: &samples, ..page(&report, &operations) });
    let charts = data_of(&html)["samples"]["charts"].clone();
    let names: Vec<&str> =
        charts.as_array().expect("charts").iter().filter_map(|chart| chart["name"].as_str()).collect();
    assert_eq!(names, ["Keys whose replicas differ (estimate)", "Traffic between nodes"]);
    assert_eq!(charts[1]["lines"], serde_json::json!([["n1", [10, 20]], ["n2", [5, 5]]]));
    assert_eq!(html.matches("<svg").count(), 4, "with rates and latency, and all of them without a script");
}

#[test]
fn plots_of_thousands_of_nodes_or_of_hours_stay_small() {
    let report = report();
    let operations = [operation(0, 0, "read", None, (1, 2))];
    let html_of = |nodes: u64, seconds: u64| {
        let sample = |second: u64| Sample {
            time: second * 1_000_000_000,
            hints: Some(second % 7),
            sent: (1..=nodes).map(|node| (format!("n{node}"), node * (second % 3))).collect(),
            ..Sample::default()
        };
        let samples: Vec<Sample> = (1..=seconds).map(sample).collect();
        render_page(&Page { samples: &samples, ..page(&report, &operations) })
    };
    let wide = html_of(3_000, 5);
    let long = html_of(5, 20_000);
    assert!(wide.len() < 200_000 && long.len() < 1_000_000, "{} and {} bytes", wide.len(), long.len());
    assert!(wide.contains("sent by the busiest nodes") && wide.contains("n3000") && !wide.contains("n2000"));
}

#[test]
fn a_green_page_does_not_open_with_a_violation_that_is_allowed() {
    let operations = [operation(0, 0, "read", None, (1, 2))];
    let html_of = |outcome| {
        let allowed = JudgedVerdict { expectation: Expectation::Any, outcome: Outcome::AsExpected, ..violated(&[0]) };
        render_page(&page(&RunReport { outcome, verdicts: vec![allowed], ..report() }, &operations))
    };
    let green = html_of(Outcome::AsExpected);
    let imported = html_of(Outcome::Violation);
    assert!(
        green.contains("<details class=\"violation allowed\">") && data_of(&green)["findings"][0]["allowed"] == true
    );
    assert!(
        imported.contains("<details class=\"violation\" open>")
            && data_of(&imported)["findings"][0]["allowed"] == false
    );
}

#[test]
fn names_in_plots_stay_text() {
    let sent = BTreeMap::from([("<script>alert(1)".to_owned(), 1), ("n2".to_owned(), 5)]);
    let samples = [Sample { time: 1, sent, ..Sample::default() }];
    let html = render_page(&Page { samples: &samples, ..page(&report(), &[operation(0, 0, "read", None, (1, 2))]) });
    assert!(html.contains("&lt;script&gt;alert(1)") && !html.contains("<script>alert"));
}

#[test]
fn the_plots_of_resources_have_a_bounded_size() {
    let sample = |number: u64| hearsay_engine::ResourceSample {
        time: number / 100,
        node: format!("n{}", number % 100),
        memory_bytes: Some((number % 100) << 20),
        ..Default::default()
    };
    let resources = Vec::from_iter((0..200_000).map(sample));
    let operations = [operation(0, 0, "read", None, (1, 2_000))];
    let html = render_page(&Page { resources: &resources, ..page(&report(), &operations) });
    assert!(html.len() < 300_000, "{} bytes", html.len());
    assert!(
        html.contains("Memory (MiB)") && html.contains("n92") && !html.contains("n91") && !html.contains("Open files")
    );
}

/// Returns operations of 50 clients, some of which fail.
fn many(count: u64) -> Vec<PageOperation> {
    let one = |at: u64| {
        let began = at * 1_234_567;
        let value = (at * 7).to_string();
        let f = if at.is_multiple_of(2) { "read" } else { "write" };
        let mut operation = operation(2 * at, at % 50, f, Some(&value), (began, began + 3_456_789));
        operation.key = format!("k{}", at % 15);
        if at.is_multiple_of(20) {
            operation.outcome = OperationOutcome::Fail;
            operation.error = Some("unavailable: 1 of 2".to_owned());
        }
        operation
    };
    (0..count).map(one).collect()
}

#[test]
fn a_page_of_50000_operations_is_small() {
    let html = render_page(&page(&report(), &many(50_000)));
    assert!(html.len() < 5_000_000, "{} bytes", html.len());
    assert_eq!(data_of(&html)["operations"]["index"].as_array().map(Vec::len), Some(50_000));
}

#[test]
fn a_longer_history_keeps_what_is_around_the_violation_and_says_what_is_missing() {
    let mut report = report();
    let operations = many(OPERATIONS_MAX as u64 + 30_000);
    report.verdicts = vec![violated(&[100_000])];
    let html = render_page(&page(&report, &operations));
    let data = data_of(&html);

    let steps: Vec<i64> = serde_json::from_value(data["operations"]["index"].clone()).expect("numbers");
    assert_eq!(steps.len(), OPERATIONS_MAX);
    let mut index = 0;
    let kept: Vec<i64> = steps
        .iter()
        .map(|step| {
            index += step;
            index
        })
        .collect();
    let around = kept.iter().filter(|index| (98_000..102_000).contains(*index)).count();
    assert_eq!(around, 2_000, "all around the violation");
    assert_eq!(kept[data["findings"][0]["named"][0].as_u64().expect("a place") as usize], 100_000);

    let counted: u64 = ["ok", "fail", "info"]
        .iter()
        .map(|kind| {
            data["series"][kind]
                .as_array()
                .expect("counts")
                .iter()
                .map(|count| count.as_u64().expect("a count"))
                .sum::<u64>()
        })
        .sum();
    assert_eq!(counted, operations.len() as u64, "charts count all");
    assert!(text_of(&html).contains("The timeline shows 100000 of 130000 operations"));
}
