//! Tests the explanations of isolation violations: minimal cycles, anomaly names, allowed
//! anomalies, commit numbers and timeouts.

use std::fmt::Write as _;

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::transactions::Allowed;
use hearsay_checkers::{Case, CheckOptions, Judgement, StopFn, Verdict, dsl, judge};

fn check_case(case: &Case, level: &str, options: &CheckOptions) -> Verdict {
    judge(case, &[level], options).unwrap().remove(0)
}

fn check_text(text: &str, level: &str) -> Verdict {
    check_case(&dsl::case(text).unwrap(), level, &CheckOptions::default())
}

fn allowing(names: &[&str]) -> CheckOptions {
    let mut options = CheckOptions::default();
    options.transactions.allow = Allowed::parse(names).unwrap();
    options
}

/// Builds sequential appends or writes of 1 to `count` by five processes. A read follows every
/// seventh write.
fn writers(count: usize, lists: bool) -> String {
    let mut text = String::new();
    for at in 1..=count {
        let write = if lists { "append" } else { "w" };
        writeln!(text, "p{} txn {write}(7,{at}) [{}..{}]", at % 5, at * 10, at * 10 + 2).unwrap();
        if at % 7 == 0 {
            writeln!(text, "p{} txn r(7)={} [{}..{}]", at % 5, state(at, lists), at * 10 + 4, at * 10 + 6).unwrap();
        }
    }
    text
}

fn state(at: usize, lists: bool) -> String {
    let elements: Vec<String> = (1..=at).map(|element| element.to_string()).collect();
    if lists { format!("[{}]", elements.join(",")) } else { at.to_string() }
}

#[test]
fn stale_read_is_explained_by_two_transactions() {
    for (count, seen) in [(2, 1), (40, 0), (40, 39), (400, 3)] {
        for lists in [true, false] {
            let read = if seen == 0 && !lists { "null".to_owned() } else { state(seen, lists) };
            let text = format!("{}p9 txn r(7)={read} [9000..9001]\n", writers(count, lists));
            for level in ["strict-serializable", "strong-snapshot-isolation"] {
                let verdict = check_text(&text, level);
                let context = format!("{level}, lists {lists}, {seen} of {count}: {verdict:?}");
                assert_eq!(verdict.judgement, Judgement::Violated, "{context}");
                assert!(
                    verdict.explanation[0].starts_with("G-single-realtime (a stale read), in 2 trans"),
                    "{context}"
                );
                let missed =
                    if lists { format!("lacks the element {} that", seen + 1) } else { "overwrote it".to_owned() };
                assert!(verdict.explanation.last().unwrap().contains(&missed), "{context}");
            }
            assert_eq!(check_text(&text, "serializable").judgement, Judgement::Holds, "{count}, {seen}, {lists}");
        }
    }
}

#[test]
fn stale_read_explanation_cites_the_acknowledged_append() {
    // The first nineteen appends are still in flight when the read starts.
    let mut text: String = (1..20).map(|at| format!("p{at} txn append(7,{at}) [0..900]\n")).collect();
    text += "p20 txn append(7,20) [10..20]\np21 txn r(7)=[] [30..40]\n";
    writeln!(text, "p22 txn r(7)={} [950..960]", state(20, true)).unwrap();
    let verdict = check_text(&text, "strict-serializable");
    assert!(verdict.explanation[0].starts_with("G-single-realtime (a stale read), in 2 transactions"), "{verdict:?}");
    assert!(verdict.explanation.last().unwrap().contains("lacks the element 20 that"), "{verdict:?}");
}

#[test]
fn missed_session_append_is_explained_by_two_transactions() {
    let text = format!("p9 txn append(7,1000) [0..1]\n{}", writers(60, true).replace('[', "[1000,"));
    let text = text.replace("[1000,", "[").replace("=[", "=[1000,") + "p9 txn r(7)=[] [9000..9001]\n";
    let verdict = check_text(&text, "strong-session-serializable");
    assert!(verdict.explanation[0].starts_with("G-single-process (a stale read), in 2 transactions"), "{verdict:?}");
}

#[test]
fn a_read_is_intermediate_only_between_two_appends_of_one_transaction() {
    let check = |read: &str| {
        let text = format!(
            "p0 txn append(7,1) append(7,2) [0..1]\np0 txn append(7,3) [2..3]\np1 txn r(7)={read} [4..5]\np2 txn r(7)=[1,2,3] [4..5]"
        );
        check_text(&text, "read-committed")
    };
    for fine in ["[]", "[1,2]", "[1,2,3]"] {
        assert_eq!(check(fine).judgement, Judgement::Holds, "{fine}");
    }
    let verdict = check("[1]");
    let expected = "Op 4 read key 7 = [1], but op 0 appended 2 to key 7 after 1 in the same transaction, so that state was never committed.";
    assert_eq!((verdict.judgement, verdict.explanation.last().unwrap().as_str()), (Judgement::Violated, expected));
}

#[test]
fn allowed_anomalies_are_ignored_and_counted() {
    // The read in the second transaction sees only data that was committed before that transaction.
    let text = "p0 txn append(x,1) [0..10]\np1 txn append(x,2) r(x)=[1] [20..30]\np2 txn r(x)=[1,2] [40..50]";
    let case = dsl::case(text).unwrap();
    assert_eq!(check_case(&case, "serializable", &CheckOptions::default()).judgement, Judgement::Violated);
    let verdict = check_case(&case, "strict-serializable", &allowing(&["internal"]));
    assert_eq!(verdict.judgement, Judgement::Holds, "{verdict:?}");
    let note = "Allowed: internal (a transaction that does not see its own writes), found 1 time.";
    assert!(verdict.assumptions.iter().any(|assumption| assumption == note), "{verdict:?}");
    // Such a read can still prove that an acknowledged append is missing.
    let text = text.replace("r(x)=[1] ", "r(x)=[] ");
    let verdict = check_case(&dsl::case(&text).unwrap(), "strict-serializable", &allowing(&["internal"]));
    assert!(verdict.explanation[0].starts_with("G-single"), "{verdict:?}");
}

#[test]
fn allowing_stale_reads_does_not_hide_other_anomalies() {
    for lists in [true, false] {
        let stale: String = (0..40)
            .map(|at| format!("p9 txn r(7)={} [{}..{}]\n", state(at % 9 + 1, lists), 9_000 + 2 * at, 9_001 + 2 * at))
            .collect();
        let text = writers(40, lists) + &stale;
        let options = allowing(&["g-single-realtime"]);
        let verdict = check_case(&dsl::case(&text).unwrap(), "strict-serializable", &options);
        // The stale reads of this process also go backward in its session.
        assert!(verdict.explanation[0].starts_with("G-single-process"), "{verdict:?}");
        let options = allowing(&["G-single"]);
        let verdict = check_case(&dsl::case(&text).unwrap(), "strict-serializable", &options);
        assert_eq!(verdict.judgement, Judgement::Holds, "{verdict:?}");
        assert!(verdict.assumptions.iter().any(|assumption| assumption.ends_with("found 40 times.")), "{verdict:?}");
        let skew = "p1 txn r(a)=null w(b,1) [0..1]\np2 txn r(b)=null w(a,1) [0..1]\n";
        let verdict = check_case(&dsl::case(&(text + skew)).unwrap(), "strict-serializable", &options);
        assert!(verdict.explanation[0].starts_with("G2-item (write skew), in 2"), "{verdict:?}");
    }
}

fn recorded(text: &str) -> Case {
    let recording = read_recording(text.as_bytes(), &ImportOptions::default()).unwrap();
    Case { recording: Some(recording), ..Case::default() }
}

/// Formats sequential transactions as EDN, from their argument, their result and extra completion
/// fields.
fn edn(transactions: &[(&str, &str, &str)]) -> String {
    let mut text = String::new();
    for (at, (value, result, more)) in transactions.iter().enumerate() {
        writeln!(text, "{{:process {at}, :type :invoke, :f :txn, :value {value}}}").unwrap();
        writeln!(text, "{{:process {at}, :type :ok, :f :txn, :value {result}{more}}}").unwrap();
    }
    text
}

#[test]
fn commit_numbers_order_registers_without_a_search() {
    let mut all = vec![("[[:w 1 5] [:w 2 5]]", "[[:w 1 5] [:w 2 5]]", ", :version 10")];
    all.push(("[[:w 1 6]]", "[[:w 1 6]]", ", :version 12"));
    all.push(("[[:r 1 nil]]", "[[:r 1 6]]", ", :version 12"));
    let mut options = CheckOptions::default();
    options.transactions.search_steps_max = 0;
    let unordered = edn(&all).replace(":version", ":other");
    assert_eq!(check_case(&recorded(&unordered), "serializable", &options).judgement, Judgement::Unknown);
    assert_eq!(check_case(&recorded(&edn(&all)), "serializable", &options).judgement, Judgement::Holds);
    // Add a reader whose snapshot contradicts the commit order of two writers.
    all[2] = ("[[:r 1 nil] [:r 2 nil]]", "[[:r 1 5] [:r 2 7]]", "");
    all.push(("[[:w 2 7] [:w 1 7]]", "[[:w 2 7] [:w 1 7]]", ", :version 14"));
    let verdict = check_case(&recorded(&edn(&all)), "serializable", &options);
    assert!(verdict.explanation[0].starts_with("G-single (read skew), in 2"), "{verdict:?}");
}

#[test]
fn contradictory_commit_numbers_are_reported() {
    let check = |second: &str, read: &str, level: &str| {
        let second = format!(", :mod_revision {second}");
        let read = format!(", :revision {read}");
        let all = [
            ("[[:w 1 5]]", "[[:w 1 5]]", ", :version 10"),
            ("[[:w 1 6]]", "[[:w 1 6]]", second.as_str()),
            ("[[:r 1 nil]]", "[[:r 1 6]]", read.as_str()),
        ];
        check_case(&recorded(&edn(&all)), level, &CheckOptions::default())
    };
    assert_eq!(check("11", "11", "strict-serializable").judgement, Judgement::Holds);
    assert_eq!(check("11", "99", "strict-serializable").judgement, Judgement::Holds);
    let late = check("11", "10", "read-committed");
    assert!(late.explanation[0].starts_with("version-order (commit numbers"), "{late:?}");
    // A commit order that contradicts real time violates only the real-time levels.
    let verdict = check("9", "9", "strict-serializable");
    assert!(verdict.explanation[0].starts_with("version-order-realtime"), "{verdict:?}");
    assert_eq!(check("9", "9", "serializable").judgement, Judgement::Holds);
}

#[test]
fn operations_without_a_process_form_no_session() {
    let text = "{:type :invoke, :f :txn, :value [[:APPEND :x 1]]}\n{:type :ok, :f :txn, :value [[:APPEND :x 1]]}\n\
                {:type :invoke, :f :txn, :value [{:f :R, :key :x, :value nil}]}\n\
                {:type :ok, :f :txn, :value [{:f \"Read\", :key :x, :value []}]}\n";
    let verdict = check_case(&recorded(text), "strong-session-serializable", &CheckOptions::default());
    assert_eq!(verdict.judgement, Judgement::Unknown, "{verdict:?}");
    assert!(verdict.explanation[0].contains("no operation has a `process`"), "{verdict:?}");
    let verdict = check_case(&recorded(text), "strict-serializable", &CheckOptions::default());
    assert_eq!(verdict.explanation[1], "Op 0: append(x, 1).", "{verdict:?}");
}

#[test]
fn proven_violation_stands_after_timeout() {
    // Each transaction reads the write of the next one, which forms a cycle of all transactions.
    let count = 300;
    let text: String =
        (0..count).map(|at| format!("p{at} txn w(k{at},1) r(k{})=1 [0..10]\n", (at + 1) % count)).collect();
    let mut options = CheckOptions::default();
    options.budget.stop = Some(StopFn::new(|| true));
    let verdict = check_case(&dsl::case(&text).unwrap(), "serializable", &options);
    assert_eq!(verdict.judgement, Judgement::Violated);
    assert!(verdict.explanation[0].starts_with("G1c (circular information flow), in 300"), "{verdict:?}");
    assert!(verdict.explanation.iter().any(|sentence| sentence.starts_with("The violation is certain")), "{verdict:?}");
    assert!(verdict.explanation.len() < 40, "{} sentences", verdict.explanation.len());
}
