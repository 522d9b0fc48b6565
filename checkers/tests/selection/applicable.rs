//! Tests which models are selected from the shapes of a file's values. Each case is a list of
//! sequential operations `f argument -> result`. An empty result leaves the operation in flight,
//! and `fail` or `info` sets its outcome.

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::record::Recording;
use hearsay_checkers::{
    Case, CheckOptions, Judgement, NilReads, Verdict, applicable, has_nothing_to_judge, judge, linearizations,
};

/// Formats the operations as EDN: in Jepsen's style if `timed`, and otherwise in Knossos'.
fn file(operations: &str, timed: bool) -> String {
    let mut lines = Vec::new();
    let record = |process: usize, kind: &str, f: &str, value: &str, lines: &mut Vec<String>| {
        let at = lines.len();
        let stamps = if timed { format!(", :index {at}, :time {}", at * 1_000) } else { String::new() };
        lines.push(format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}{stamps}}}"));
    };
    for (process, operation) in operations.split(';').map(str::trim).enumerate() {
        let (begun, ended) = operation.split_once("->").unwrap_or((operation, "same"));
        let (f, argument) = begun.trim().split_once(' ').unwrap_or((begun.trim(), "nil"));
        record(process, "invoke", f, argument, &mut lines);
        match ended.trim() {
            "" => {}
            "same" => record(process, "ok", f, argument, &mut lines),
            "fail" => record(process, "fail", f, argument, &mut lines),
            "info" => record(process, "info", f, ":timeout", &mut lines),
            result => record(process, "ok", f, result, &mut lines),
        }
    }
    lines.join("\n")
}

fn read(operations: &str, timed: bool, keyed: Option<bool>) -> Recording {
    let options = ImportOptions { keyed, ..ImportOptions::default() };
    read_recording(file(operations, timed).as_bytes(), &options).unwrap()
}

fn verdicts(recording: &Recording, models: &[&str], options: &CheckOptions) -> Vec<Verdict> {
    let case = Case { recording: Some(recording.clone()), ..Case::default() };
    judge(&case, models, options).unwrap()
}

/// Checks the file while streaming it.
fn streamed(operations: &str, timed: bool, models: &[&str], options: &CheckOptions) -> Vec<Verdict> {
    let text = file(operations, timed);
    crate::support::files::stream(text.as_bytes(), ImportOptions::default(), models, options).unwrap().judged.verdicts
}

/// Returns the overall result. Vacuous verdicts do not weaken the others.
fn all(verdicts: &[Verdict]) -> Judgement {
    let any =
        |judgement| verdicts.iter().any(|verdict| verdict.judgement == judgement && !has_nothing_to_judge(verdict));
    match (any(Judgement::Violated), any(Judgement::Unknown), any(Judgement::Holds)) {
        (true, ..) => Judgement::Violated,
        (_, true, _) | (_, _, false) => Judgement::Unknown,
        _ => Judgement::Holds,
    }
}

const HOLDS: Judgement = Judgement::Holds;
const VIOLATED: Judgement = Judgement::Violated;
const UNKNOWN: Judgement = Judgement::Unknown;

#[test]
fn models_are_selected_by_workload() {
    for (operations, models, expected) in [
        // Reads return every written value, so this is not a register.
        ("write 425; write 430; read -> #{425 430}", "set set-full", HOLDS),
        ("write 425; write 430; read -> [430 425]", "set set-full", HOLDS),
        ("write 425; read -> []; read -> nil; write 430; read -> [425 430]", "set set-full", HOLDS),
        ("write 425; write 430; read -> #{430}", "set set-full", VIOLATED),
        ("read -> #{}; write 1; read -> #{1}; read -> #{}", "set set-full", VIOLATED),
        ("write 1; write 1; read -> [1 1]", "set set-full", HOLDS),
        ("write 1; read -> [1 1]", "set set-full", VIOLATED),
        ("add 1; add 1; read -> [1 1]", "set set-full", VIOLATED),
        ("put \"a\"; put \"b\"; get -> [\"a\" \"b\"]", "set set-full", HOLDS),
        ("write [0 1]; write [0 2]; read -> [[0 1] [0 2]]", "set set-full", HOLDS),
        // Registers whose values are lists.
        ("write [1 2]; read -> [1 2]", "linearizable", HOLDS),
        ("write [1 2 3]; write []; read -> []; write [1]; read -> [1]", "linearizable", HOLDS),
        ("write [1 2]; write [3 4]; read -> [1 2]", "linearizable", VIOLATED),
        ("write {:a 1, :b 2}; read -> {:a 1, :b 2}", "linearizable", HOLDS),
        ("write 1; read -> 1; write 2; read -> 2", "linearizable", HOLDS),
        ("write 1; cas [1 2]; read -> 2", "linearizable", HOLDS),
        ("write 1; read -> 1", "linearizable", HOLDS),
        ("write 1 -> info; read -> 1", "linearizable", HOLDS),
        ("write 1; read -> 2", "linearizable", VIOLATED),
        ("write \"a\"; write \"b\"; read -> \"b\"", "linearizable", HOLDS),
        ("read -> nil", "linearizable", UNKNOWN),
        ("write 1", "linearizable", UNKNOWN),
        // Minimal examples of other data types.
        ("add 1; read -> [1]", "set set-full", HOLDS),
        ("add 1; read -> []; read -> [1]", "set set-full", HOLDS),
        ("read -> nil; add 1; read -> 1", "counter", HOLDS),
        ("increment; increment; decrement; read -> 1", "counter", HOLDS),
        ("increment; increment; decrement; read -> 2", "counter", VIOLATED),
        ("add 1; remove [1]; read -> []", "removals", HOLDS),
        ("enqueue 1; enqueue 2; dequeue -> 1", "queue", HOLDS),
        ("enqueue 1; dequeue -> 1; dequeue -> nil", "queue total-queue", HOLDS),
        ("enqueue 1; enqueue 2; dequeue -> 1; dequeue -> nil", "queue total-queue", VIOLATED),
        ("enqueue 1; enqueue 2; dequeue -> 1; drain -> [2]", "queue total-queue", HOLDS),
        ("enqueue [1 :a]; dequeue -> [1 :a]", "queue", HOLDS),
        ("generate -> 1; generate -> 2", "unique-ids", HOLDS),
        ("generate -> 1; generate -> 1", "unique-ids", VIOLATED),
        // Common ways to print balances.
        ("read -> [10 10]; transfer [0 1 5]; read -> [5 15]", "bank", HOLDS),
        ("read -> [10 10]; transfer {:from 0, :to 1, :amount 5}; read -> [5 10]", "bank", VIOLATED),
        ("read -> nil; read -> (10 10); transfer [0 1 5]; read -> (5 15)", "bank", HOLDS),
        ("read -> [[0 10] [1 10]]; transfer [0 1 5]; read -> [[1 15] [0 5]]", "bank", HOLDS),
        ("read -> [[0 10] [1 10]]; transfer [0 1 5]; read -> [[0 5] [1 10]]", "bank", VIOLATED),
        ("read -> {\"ann\" 10, \"bob\" 10}; transfer; read -> {\"ann\" 5, \"bob\" 15}", "bank", HOLDS),
        ("read -> {\"ann\" 10, \"bob\" 10}; read -> {\"ann\" 5, \"bob\" 10}", "bank", VIOLATED),
        (
            "read -> [{:id 1, :balance 10N} {:id 2, :balance 5}]; transfer; read -> [{:id 2, :balance 15} {:id 1, :balance 0}]",
            "bank",
            HOLDS,
        ),
        ("read -> [1.5 2]; transfer; read -> [2 1.5]", "bank", UNKNOWN),
    ] {
        for timed in [false, true] {
            let recording = read(operations, timed, None);
            let selected = applicable(&recording);
            let named: Vec<&str> = models.split(' ').collect();
            let fits = if named == ["linearizable"] {
                selected.contains(&"linearizable")
            } else {
                selected.starts_with(&named)
            };
            assert!(fits, "{operations}: {selected:?}, not {models}");

            let verdicts = verdicts(&recording, &selected, &CheckOptions::default());
            assert_eq!(all(&verdicts), expected, "{operations}: {verdicts:#?}");
        }
    }
}

#[test]
fn register_models_give_no_verdict_on_a_set() {
    let recording = read("write 425; write 430; read -> #{425 430}", true, None);
    let [verdict] = &verdicts(&recording, &["linearizable"], &CheckOptions::default())[..] else { panic!() };
    assert_eq!(verdict.judgement, UNKNOWN);
    assert!(verdict.explanation[0].starts_with("Line 6 does not fit: `read` has the value #{425 430}"));
}

#[test]
fn key_value_pairs_are_detected() {
    for (operations, keyed) in [
        ("write [0 1]; write [1 5]; cas [0 [1 2]]", true),
        ("write [0 1]; read [0 nil] -> [0 1]", true),
        ("write [0 1]; read [0 nil] -> 1", true),
        ("write [0 1]; read -> fail; write [1 2]", true),
        ("write [0 1]; read [0 nil] -> info; write [1 2]", true),
        ("write [0 1]; write [1 2] -> info; read ->", true),
        (
            "write #jepsen.independent.Tuple[0 1]; read #jepsen.independent.Tuple[0 nil] -> #jepsen.independent.Tuple[0 1]",
            true,
        ),
        (
            "write #clojure.lang.MapEntry [0 1]; read #clojure.lang.MapEntry [0 nil] -> #clojure.lang.MapEntry [0 1]",
            true,
        ),
        ("write {:key 0, :value 1}; read {:key 0, :value nil} -> {:key 0, :value 1}", true),
        ("write {:x 1}; read {:x nil} -> {:x 1}", true),
        ("txn [0 [[:w :x 1]]]; txn [0 [[:r :x nil]]] -> [0 [[:r :x 1]]]", true),
        // These histories are not keyed.
        ("cas [1 2]; cas [2 3]", false),
        ("cas [1 2]; write 3; read -> 3", false),
        ("cas [1 2] -> fail; cas [0 nil]", false),
        ("write 3; read -> nil", false),
        ("write [1 2]; read -> [1 2]", false),
        ("write [1 2]; read -> nil", false),
        ("write [1 2]; cas [[1 2] [3 4]]", false),
        ("enqueue [1 :a]; dequeue -> [1 :a]", false),
        ("txn [[:r 1 nil] [:w 2 3]]", false),
        ("add [0 1]; add [0 2]; read [0 nil] -> [0 1 2]", false),
    ] {
        let recording = read(operations, true, None);
        assert_eq!(recording.client_records().any(|record| record.key.is_some()), keyed, "{operations}");
        let note = recording.notes.iter().any(|note| note.contains("`--keyed no`"));
        assert_eq!(note, keyed, "{operations}: {:?}", recording.notes);
    }

    let doubtful = read("write [1 2]; read -> [1 2]", true, None);
    assert!(doubtful.notes.iter().any(|note| note.contains("`--keyed yes`")), "{:?}", doubtful.notes);
    assert!(read("write [1 2]; read -> [1 2]", true, Some(false)).notes.is_empty());
}

#[test]
fn the_format_determines_the_meaning_of_nil_reads() {
    let stale = "write 1; write 2; read -> nil; read -> 2";
    for (operations, timed, nil_reads, expected, expects_assumption) in [
        (stale, false, None, HOLDS, true),
        (stale, true, None, VIOLATED, true),
        (stale, false, Some(NilReads::Absent), VIOLATED, true),
        (stale, true, Some(NilReads::Unknown), HOLDS, true),
        // The assumption is listed only if it decides the verdict.
        ("read -> nil; write 1; write 2; read -> 2", false, None, HOLDS, false),
        ("read -> nil; write 1; write 2; read -> 2", true, None, HOLDS, false),
        ("write 1; write 2; read -> 1; read -> nil", false, None, VIOLATED, false),
        ("write 1; write 2; read -> 1; read -> nil", true, None, VIOLATED, false),
        ("write 1; read -> 0; read -> nil", true, None, VIOLATED, false),
        // Registers that start at 0.
        ("read -> 0; write 1; write 2; read -> 2", true, None, HOLDS, false),
        ("read -> 0; write 1; write 2; read -> 2", false, None, HOLDS, false),
        ("cas [0 1]; read -> 1", false, None, HOLDS, false),
        ("write [0 1]; write [1 5]; cas [0 [1 2]]", false, None, HOLDS, false),
    ] {
        let options = CheckOptions { nil_reads, ..CheckOptions::default() };
        let verdict = verdicts(&read(operations, timed, None), &["linearizable"], &options).remove(0);
        assert_eq!(verdict.judgement, expected, "{operations}, {timed}, {nil_reads:?}: {verdict:#?}");
        let has_assumption = verdict.assumptions.iter().any(|assumption| assumption.contains("--nil-reads"));
        assert_eq!(has_assumption, expects_assumption, "{operations}, {timed}, {nil_reads:?}: {verdict:#?}");

        if !operations.contains("cas") {
            let stream = streamed(operations, timed, &["linearizable"], &options).remove(0);
            let has_assumption = stream.assumptions.iter().any(|assumption| assumption.contains("--nil-reads"));
            assert_eq!(
                (stream.judgement, has_assumption),
                (expected, expects_assumption),
                "{operations}, {timed}, {nil_reads:?}: {stream:#?}"
            );
        }
    }
}

#[test]
fn the_format_determines_whether_unexpected_elements_are_allowed() {
    let recording = read("add 1; read -> [1 9]; read -> [1]", true, None);
    let check = |set_full_unexpected| {
        let mut options = CheckOptions::default();
        options.data.set_full_unexpected = set_full_unexpected;
        let verdict = verdicts(&recording, &["set-full"], &options).remove(0);
        (verdict.judgement, verdict.assumptions.iter().any(|assumption| assumption.contains("set_full_unexpected")))
    };
    assert_eq!(check(None), (HOLDS, true));
    assert_eq!(check(Some(false)), (HOLDS, true));
    assert_eq!(check(Some(true)), (VIOLATED, false));
}

#[test]
fn witness_orders_use_the_prepared_history() {
    // Neither a Knossos nil read nor a `debug` operation constrains the order.
    for operations in ["write 1; read -> nil; read -> 1", "write 1; debug; write 2; read -> 2"] {
        let recording = read(operations, false, None);
        let [verdict] = &verdicts(&recording, &["linearizable"], &CheckOptions::default())[..] else { panic!() };
        assert_eq!(verdict.judgement, HOLDS, "{operations}: {verdict:?}");
        let case = Case { recording: Some(recording), ..Case::default() };
        let found = linearizations(&case, "linearizable", &CheckOptions::default());
        assert!(found.len() == 1 && found[0].left_out.is_empty(), "{operations}: {found:?}");
    }
}
