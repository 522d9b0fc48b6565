//! Tests the contents, size limits and escaping of timelines. The diagrams are saved in Cargo's
//! temporary test directory for inspection.

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::{Case, CheckOptions, FaultWindow, Judgement, Verdict, dsl, judge, verdicts_svg};

fn check_and_render(name: &str, case: &Case, models: &[&str]) -> (Verdict, String) {
    let verdicts = judge(case, models, &CheckOptions::default()).expect("the models are known");
    let svg = verdicts_svg(case, &verdicts, &CheckOptions::default()).expect("there are operations");
    std::fs::write(format!("{}/{name}.svg", env!("CARGO_TARGET_TMPDIR")), &svg).expect("the directory exists");
    for tag in ["svg", "g", "text", "rect", "path", "title"] {
        assert_eq!(svg.matches(&format!("<{tag}")).count(), svg.matches(&format!("</{tag}>")).count(), "{name}: {tag}");
    }
    (verdicts.into_iter().next().expect("a verdict for each model"), svg)
}

fn recorded(text: &str) -> Case {
    let recording = read_recording(text.as_bytes(), &ImportOptions::default()).expect("the history is valid");
    Case { recording: Some(recording), ..Case::default() }
}

fn fault(id: &str, name: &str, from_ms: u64, to_ms: u64) -> FaultWindow {
    FaultWindow { id: id.to_owned(), name: name.to_owned(), from: from_ms * 1_000_000, to: to_ms * 1_000_000 }
}

/// Generates a writer and a reader that alternate every 10 ms.
fn run(turns: u64) -> String {
    let turn = |at: u64| {
        let ms = |time: u64| at * 10 + time;
        format!("p1 w x={at} [{}..{}]\np2 r x={at} [{}..{}]\n", ms(0), ms(3), ms(2), ms(8))
    };
    (1..=turns).map(turn).collect()
}

#[test]
fn a_good_history_shows_an_order_of_its_operations() {
    // The read began before the write but saw its value, so it comes second.
    let text = "p1 r x=5 [1..9]\np2 w x=5 [2..4]\np3 w y=1 [3..5]\np2 w x=6 [10..12]\np3 r x=6 [13..15]";
    let case = dsl::case(text).unwrap();
    let (verdict, svg) = check_and_render("good", &case, &["linearizable"]);
    assert_eq!(verdict.judgement, Judgement::Holds);
    assert!(svg.contains("linearizable: holds") && svg.contains("as linearizable requires"), "{svg}");
    // The bars are in invocation order, and each shows its rank in the witness order.
    let numbers: Vec<&str> =
        svg.split("text-anchor=\"middle\" fill=\"white\">").skip(1).map(|rest| &rest[..1]).collect();
    assert_eq!(numbers, ["2", "1", "3", "4", "5"], "{svg}");
    assert!(svg.contains("0.001 s") && svg.contains("0.009 s"), "a time axis: {svg}");
}

#[test]
fn a_violation_shows_the_active_faults() {
    let stale = "p3 r x=150 [1600..1601]\np3 r x=140 [1602..1603]\n";
    let mut case = dsl::case(&(run(2_000) + stale)).unwrap();
    case.faults = vec![
        fault("f1", "partition halves", 1_000, 1_900),
        fault("f2", "crash", 1_601, 1_700),
        fault("f3", "pause", 5_000, 6_000),
    ];
    let (verdict, svg) = check_and_render("violation", &case, &["monotonic-reads"]);
    assert_eq!(verdict.judgement, Judgement::Violated);
    // The overview shows every fault, and the swimlanes show only the active ones.
    let counts = ["f1 partition halves", "f2 crash", "f3 pause"].map(|name| svg.matches(name).count());
    assert_eq!(counts, [2, 2, 1], "{svg}");
    assert!(verdict.explanation.iter().all(|sentence| svg.contains(sentence)), "{svg}");
    for operation in &verdict.operations {
        assert!(svg.contains(&format!(">{operation}<")), "{operation} is named: {svg}");
    }
    assert!(svg.contains("All 4002 operations") && svg.len() < 60_000, "{} bytes: {svg}", svg.len());
}

#[test]
fn a_long_history_reports_omitted_operations() {
    let mut case = dsl::case(&run(3_000)).unwrap();
    case.faults = (0..40).map(|at| fault(&format!("f{at}"), "pause", at * 500, at * 500 + 5_000)).collect();
    let (_, svg) = check_and_render("long", &case, &["linearizable"]);
    assert!(svg.contains("shows 40 of 6000 operations, starting with the first on key x."), "{svg}");
    assert!(svg.len() < 100_000, "{} bytes", svg.len());
}

#[test]
fn user_text_is_escaped() {
    let hostile = "</text><script>alert('1')</script>";
    let record = |process: u32, kind: &str, rest: &str| {
        format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"write\",\"key\":\"{hostile}\\\"\",{rest}}}\n")
    };
    let error = format!("\"value\":1,\"error\":\"<img src=x onerror=alert(1)> \\\"{hostile}\"");
    let text = record(0, "invoke", "\"value\":1")
        + &record(0, "fail", &error)
        + &record(1, "invoke", "\"value\":2")
        + &record(1, "ok", "\"value\":2");
    let (_, svg) = check_and_render("hostile", &recorded(&text), &["linearizable"]);
    assert!(!svg.contains("<script") && !svg.contains("<img"), "{svg}");
    assert!(svg.contains("&lt;script&gt;alert('1')") && svg.contains("&lt;img src=x"), "{svg}");
}

#[test]
fn a_history_without_times_has_an_order_and_no_axis() {
    let text = "0 :invoke :write 1\n0 :ok :write 1\n1 :invoke :read nil\n1 :ok :read 2\n";
    let (verdict, svg) = check_and_render("untimed", &recorded(text), &["linearizable"]);
    assert_eq!(verdict.judgement, Judgement::Violated);
    assert!(svg.contains("read = 2"), "{svg}");
    assert!(!svg.contains(" s</text>") && svg.contains("no timestamps"), "{svg}");
}

#[test]
fn transactions_have_their_cycle_above_their_timeline() {
    let record = |process: u32, kind: &str, time: u64, value: &str| {
        format!("{{:process {process}, :type :{kind}, :f :txn, :time {time}000000, :value {value}}}\n")
    };
    let skew = record(0, "invoke", 1, "[[:append x 1] [:r y nil]]")
        + &record(1, "invoke", 2, "[[:append y 1] [:r x nil]]")
        + &record(0, "ok", 3, "[[:append x 1] [:r y []]]")
        + &record(1, "ok", 4, "[[:append y 1] [:r x []]]")
        + &record(2, "invoke", 5, "[[:r x nil] [:r y nil]]")
        + &record(2, "ok", 6, "[[:r x [1]] [:r y [1]]]");
    let (_, svg) = check_and_render("cycle", &recorded(&skew), &["serializable"]);
    assert!(svg.contains("serializable: violated") && svg.contains("rw: ") && svg.contains("0.003 s"), "{svg}");
    assert_eq!(svg.matches("fill=\"#fde0dc\"").count(), 2, "both are marked on the timeline: {svg}");
    let (_, svg) =
        check_and_render("serial", &recorded(&skew.replacen("[:r x []]", "[:r x [1]]", 1)), &["strict-serializable"]);
    assert!(svg.contains("strict-serializable: holds") && svg.matches("<circle").count() == 3, "{svg}");
}

#[test]
fn imported_histories_are_rendered() {
    for name in ["good-etcd_002.log", "bad-etcd_000.log", "bad-set-full.edn", "good-counter.edn", "bad-kv-c01.txt"] {
        let file = format!("{}/foreign/{name}", env!("CARGO_MANIFEST_DIR"));
        let case = recorded(&std::fs::read_to_string(&file).expect("the file exists"));
        let models = hearsay_checkers::models_of(&case);
        let (_, svg) = check_and_render(name, &case, &models);
        assert!(svg.matches("rx=\"3\"").count() > 1 && svg.len() < 100_000, "{name}: {svg}");
    }
}
