//! Tests that the names of violation kinds and unknown reasons stay stable, because programs use
//! them.

use hearsay_checkers::{Budget, CheckOptions, Reason, Verdict, dsl, has_nothing_to_judge, judge};

/// Returns `kind count` for each kind that a checker finds, starting with the explained one.
fn kinds(model: &str, text: &str) -> Vec<String> {
    let verdict = judge(&dsl::case(text).unwrap(), &[model], &CheckOptions::default()).unwrap().remove(0);
    verdict.kinds.iter().map(|found| format!("{} {}", found.kind, found.count)).collect()
}

#[test]
fn read_violations_have_stable_kinds() {
    let written = "p1 w x=5 [0..10]\np1 w x=7 [20..30]\n";
    for (reads, expected) in [
        ("p3 r x=7 [40..50]\np3 r x=5 [60..70]", &["stale-read 1"][..]),
        ("p3 r x=7 [40..50]\np3 r x=5 [60..70]\np3 r x=5 [80..90]", &["stale-read 2"]),
        ("p3 r x=9 [40..50]", &["thin-air 1"]),
        ("p3 r x=7 [40..50]\np3 r x=5 [60..70]\np3 r x=9 [80..90]", &["thin-air 1", "stale-read 1"]),
        ("p3 r x=7 [11..12]", &["read-before-write 1"]),
        ("p4 w x=8 [40..50] fail\np3 r x=8 [60..70]", &["failed-write-read 1"]),
        ("p4 d x [12..15]\np3 r x=7 [40..50]\np3 r x=null [60..70]", &["vanished 1"]),
        ("p3 r x=7 [40..50]", &[]),
    ] {
        assert_eq!(kinds("monotonic-reads", &format!("{written}{reads}")), expected, "{reads}");
    }
}

#[test]
fn final_state_violations_have_stable_kinds() {
    let end = |held: [&str; 2], converged: &str| {
        format!("final replication=2{converged} deadline=1000\nfinal n1 x={}\nfinal n2 x={}", held[0], held[1])
    };
    let in_time = " converged=100";
    let written = "p1 w x=5 [0..10]\np2 w x=7 [20..30]\n";
    let lost = format!("{written}{}", end(["5", "5"], in_time));
    assert_eq!(kinds("acknowledged-writes", &lost), ["lost-write 1"]);
    assert_eq!(kinds("convergence", &lost), ["lost-write 1"]);
    let back = format!("p1 w x=5 [0..10]\np2 d x [20..30]\n{}", end(["5", "5"], in_time));
    assert_eq!(kinds("acknowledged-writes", &back), ["resurrection 1"]);
    let unwritten = format!("{written}{}", end(["9", "9"], in_time));
    assert_eq!(kinds("convergence", &unwritten), ["unwritten-value 1"]);
    let unequal = format!("{written}{}", end(["5", "7"], ""));
    assert_eq!(kinds("convergence", &unequal), ["not-equal 1"]);
    let no_longer = format!("{written}{}", end(["5", "7"], in_time));
    assert_eq!(kinds("convergence", &no_longer), ["equal-no-longer 1"]);
}

fn reason(model: &str, text: &str, options: &CheckOptions) -> Option<Reason> {
    judge(&dsl::case(text).unwrap(), &[model], options).unwrap().remove(0).reason()
}

#[test]
fn unknown_verdicts_have_stable_reasons() {
    let written = "p1 w x=5 [0..10]\np2 r x=5 [20..30]";
    let by_name = "0 :invoke :enqueue 1\n0 :ok :enqueue 1";
    for (model, text, expected) in [
        ("monotonic-reads", written, Some(Reason::NothingToJudge)),
        ("regular", written, None),
        ("queue", by_name, Some(Reason::NothingToJudge)),
        ("linearizable", by_name, Some(Reason::NotApplicable)),
        ("serializable", written, Some(Reason::NotApplicable)),
        ("convergence", written, Some(Reason::NotObserved)),
        ("availability", written, Some(Reason::TooLittle)),
        ("causal", "p1 w x=5 [0..10]\np1 w x=5 [20..30]\np2 r x=5 [40..50]", Some(Reason::Ambiguous)),
    ] {
        assert_eq!(reason(model, text, &CheckOptions::default()), expected, "{model}: {text}");
    }
    // Repeated values require the search.
    let equal = "p1 w x=5 [0..100]\np2 w x=5 [0..100]\np3 w x=6 [0..100]\np4 r x=5 [10..11]\np4 r x=6 [20..21]\n\
                 p4 r x=5 [30..31]";
    let few = CheckOptions { budget: Budget { steps_max: 1, ..Budget::default() }, ..CheckOptions::default() };
    assert_eq!(reason("linearizable", equal, &few), Some(Reason::Steps));
    // The last read is stale if the clocks agree, but may not be if they differ.
    let stale = "p1 w x=5 [0..10]\np1 w x=7 [22..30]\np1 r x=7 [31..34]\np2 r x=5 [35..40]";
    let with_clock_error = CheckOptions { clock_error: 10_000_000, ..CheckOptions::default() };
    assert_eq!(reason("regular", stale, &with_clock_error), Some(Reason::Order));
}

#[test]
fn the_reason_does_not_depend_on_the_explanation() {
    let case = dsl::case("p1 w x=5 [0..10]\np2 r x=5 [20..30]").unwrap();
    let models = ["monotonic-reads", "convergence"];
    let verdicts = judge(&case, &models, &CheckOptions::default()).unwrap();
    let with_explanation =
        |verdict: &Verdict, lines: &[String]| Verdict { explanation: lines.to_vec(), ..verdict.clone() };
    let [nothing, not_observed] = &verdicts[..] else { unreachable!("two models were requested") };
    assert!(has_nothing_to_judge(&with_explanation(nothing, &not_observed.explanation)));
    assert!(!has_nothing_to_judge(&with_explanation(not_observed, &nothing.explanation)));
    let stored = serde_json::to_string(nothing).unwrap();
    assert_eq!(serde_json::from_str::<Verdict>(&stored).unwrap().reason(), Some(Reason::NothingToJudge));
}
