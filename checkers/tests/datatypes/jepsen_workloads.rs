//! Workloads of Jepsen's database tests. A valid history is never violated, and a broken one never
//! holds.
//!
//! A history is a list of operations that run one after another: `f argument -> result`. Without
//! `->`, the operation succeeds and repeats its argument. The results `fail`, `fail VALUE` and
//! `info` set the outcome.

use hearsay_checkers::History;
use hearsay_checkers::Judgement::{self, Holds, Unknown, Violated};
use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::transactions::{Level, TransactionHistory, analyse};
use hearsay_checkers::{
    Budget, Case, CheckOptions, StopFn, Verdict, closest_model, dsl, find, has_nothing_to_judge, judge, linearizations,
    model_aliases, models_for, models_of, strongest,
};

fn case(operations: &str) -> Case {
    let mut lines: Vec<String> = Vec::new();
    for (process, operation) in operations.split(';').map(str::trim).enumerate() {
        let (call, end) = operation.split_once("->").unwrap_or((operation, ""));
        let (f, argument) = call.trim().split_once(' ').unwrap_or((call.trim(), "nil"));
        let completion = match end.trim() {
            "" => ("ok", argument),
            outcome @ ("fail" | "info") => (outcome, argument),
            result => result.strip_prefix("fail ").map_or(("ok", result), |value| ("fail", value)),
        };
        for (kind, value) in [("invoke", argument), completion] {
            let at = lines.len();
            lines.push(format!(
                "{{:index {at}, :time {at}, :process {process}, :type :{kind}, :f :{f}, :value {value}}}"
            ));
        }
    }
    let recording = read_recording(lines.join("\n").as_bytes(), &ImportOptions::default()).unwrap();
    Case { recording: Some(recording), ..Case::default() }
}

fn verdict(case: &Case, model: &str) -> Verdict {
    judge(case, &[model], &CheckOptions::default()).unwrap().remove(0)
}

/// The overall verdict of the selected models, or `None` if no model fits.
fn default_result(case: &Case) -> Option<Judgement> {
    let verdicts = judge(case, &models_of(case), &CheckOptions::default()).unwrap();
    let any =
        |judgement| verdicts.iter().any(|verdict| verdict.judgement == judgement && !has_nothing_to_judge(verdict));
    (!verdicts.is_empty())
        .then(|| [Violated, Unknown, Holds].into_iter().find(|result| any(*result)).unwrap_or(Unknown))
}

fn assert_verdicts(table: &[(&str, Judgement)]) {
    for (operations, expected) in table {
        let case = case(operations);
        let details = || judge(&case, &models_of(&case), &CheckOptions::default()).unwrap();
        assert_eq!(default_result(&case), Some(*expected), "{operations}: {:#?}", details());
        assert_eq!(closest_model(case.recording.as_ref().unwrap()), None, "{operations}");
    }
}

#[test]
fn other_workloads_are_refused_with_the_closest_model_and_the_line() {
    for (operations, model, line) in [
        // Jepsen's sequential workload.
        ("write 0; read 0 -> [0 (\"0_1\" \"0_0\")]", "set", 3),
        // CockroachDB's monotonic workload.
        ("add -> {:val 1, :sts 5}; add -> {:val 2, :sts 6}; read -> [{:val 1, :sts 5} {:val 2, :sts 6}]", "set", 1),
        // TiDB's monotonic workload.
        ("inc 0 -> {0 0}; inc 1 -> {1 0}; read {0 nil, 1 nil} -> {0 0, 1 0}", "counter", 2),
        // Galera's dirty reads.
        ("read -> (-1 -1 -1); write 0; read -> (0 0 0)", "set", 2),
        // Elasticsearch's dirty reads, with and without the final read.
        ("write 0; write 1; read 0; read 1; refresh; strong-read -> #{0 1}", "linearizable", 5),
        ("write 0; write 1; read 0", "linearizable", 5),
        // CrateDB's version divergence.
        ("write 1; read -> {:value 1, :_version 2}", "linearizable", 4),
        // FaunaDB's pages.
        ("add [0 [1 2 3]]; read [0 nil] -> [0 [1 2 3]]", "set", 4),
        // Dgraph's upsert.
        ("upsert [0 nil]; read [0 nil] -> [0 [\"0x1\"]]", "linearizable", 1),
        // MongoDB's transfers.
        ("read -> {0 5, 1 5}; transfer [0 1 1]; partial-read -> {0 4}; read -> {0 4, 1 6}", "bank", 5),
        ("read [0 1 2] -> [5 5 5]; transfer [0 1 1]; read [0 2] -> [4 5]", "bank", 6),
        // Results that the model would ignore.
        ("write 1 -> nil; write 2 -> 1; read -> 2", "linearizable", 4),
        ("write 1; cas [1 2] -> false; read -> 1", "linearizable", 4),
        ("add 1 -> true; add 1 -> false; read -> [1]", "set", 4),
        ("enqueue 1; peek -> 2; dequeue -> 1", "queue", 3),
        ("write 1; read -> 1; snapshot -> 7", "linearizable", 5),
        ("acquire; force-unlock; acquire", "mutex", 3),
        // Predicates and other micro-operations, in any position.
        ("txn [[:w 1 1]]; txn [[:rp [:= 1] nil] [:w 2 6]]", "strict-serializable", 4),
        ("txn [[:w 1 1]]; txn [[:r 1 nil] [:delete 1]] -> [[:r 1 1] [:delete 1]]", "strict-serializable", 4),
        ("txn [[:w 1 1]]; txn [[:r [:> 0] nil]] -> [[:r [:> 0] {1 1}]]", "strict-serializable", 4),
        ("txn [[:w 1 1]]; txn [[:w 1 nil]]; txn [[:r 1 nil]]", "strict-serializable", 4),
        ("txn [[:w 1 1]]; txn [[:r 1 nil]] -> nil", "strict-serializable", 4),
        ("txn [[:w 1 1]]; truncate; txn [[:r 1 nil]]", "strict-serializable", 3),
    ] {
        let case = case(operations);
        assert_eq!(default_result(&case), None, "{operations}: {:?}", models_of(&case));
        let misfit = closest_model(case.recording.as_ref().unwrap()).unwrap();
        assert_eq!((misfit.model, misfit.line), (model, line), "{operations}: {misfit}");

        let named = verdict(&case, model);
        assert_eq!(named.judgement, Unknown, "{operations}: {named:#?}");
        assert!(named.explanation[0].starts_with(&format!("Line {line} does not fit")), "{named:#?}");

        let lattice = strongest(&case, &CheckOptions::default());
        assert!(
            lattice.standings.iter().all(|standing| standing.judgement == Unknown),
            "{operations}: {}",
            lattice.to_text()
        );
    }
}

#[test]
fn acknowledgments_and_placeholders_are_accepted() {
    assert_verdicts(&[
        ("write 1 -> \"OK\"; write 2 -> true; write 3 -> nil; read -> 3", Holds),
        ("write 1 -> 200; write 2 -> 200; read -> 1", Violated),
        ("write 1; write 2; read 0 -> 2", Holds),
        ("write 1; write 2; read 0 -> 1", Violated),
        ("txn [[:w 1 1]] -> nil; txn [[:r 1 nil]] -> [[:r 1 1]]", Holds),
        ("txn [[:w 1 1]] -> nil; txn [[:r 1 nil]]", Violated),
    ]);
}

#[test]
fn an_unknown_function_prevents_every_verdict_that_it_could_change() {
    let ignoring = CheckOptions { ignored_functions: vec!["foo".to_owned()], ..CheckOptions::default() };
    for (operations, model, named, ignored) in [
        ("write 1; write 2; read -> 2; foo", "linearizable", Unknown, Holds),
        ("write 1; write 2; foo; read -> 1", "linearizable", Unknown, Violated),
        ("write 1; write 2; read -> 1; foo", "linearizable", Violated, Violated),
        ("foo; write 1; write 2; read -> 1", "linearizable", Violated, Violated),
        ("add 1; read -> []; foo -> [1]", "set", Unknown, Violated),
        ("enqueue 1; dequeue -> nil; foo -> 1", "total-queue", Unknown, Violated),
        ("txn [[:append 1 1]]; txn [[:r 1 nil]] -> [[:r 1 [1]]]; foo", "serializable", Unknown, Holds),
    ] {
        let case = case(operations);
        assert_eq!(default_result(&case), None, "{operations}");
        assert_eq!(verdict(&case, model).judgement, named, "{operations}");
        assert!(models_for(&case, &ignoring).contains(&model), "{operations}");
        assert_eq!(judge(&case, &[model], &ignoring).unwrap()[0].judgement, ignored, "{operations}");
    }
    assert_verdicts(&[
        ("write 1; write 2; debug; read -> 2", Holds),
        ("write 1; write 2; debug; read -> 1", Violated),
        ("write 1; write 2; foo -> fail; read -> 1", Violated),
        ("add 1; refresh; read -> [1]", Holds),
    ]);
    let notes = case("write 1; debug").recording.unwrap().notes;
    assert!(notes.iter().any(|note| note.starts_with("Line 3: `debug` (1 operation) is skipped")), "{notes:?}");
}

#[test]
fn converted_transactions_remember_a_skipped_operation() {
    let recording = case("txn [[:w 1 1]]; txn [[:r 1 nil]] -> [[:r 1 1]]; foo").recording.unwrap();
    let history = TransactionHistory::of(&History::of(&recording)).unwrap().unwrap();
    assert_eq!(analyse(&history, &CheckOptions::default()).level(Level::Serializable).judgement, Unknown);
    assert_eq!(verdict(&Case { transactions: Some(history), ..Case::default() }, "serializable").judgement, Unknown);
}

#[test]
fn bank_accounts_appear_and_disappear() {
    let opened = "read -> {0 10}; transfer {:from 0, :to 3, :amount 10}";
    assert_verdicts(&[
        (&format!("{opened}; read -> {{3 10}}; transfer [3 5 4] -> info; read -> {{3 6, 5 4}}"), Holds),
        (&format!("{opened}; read -> {{\"3\" 10}}"), Holds),
        (&format!("{opened}; read -> {{0 10, 3 10}}"), Violated),
        (&format!("{opened}; read -> {{4 10}}"), Violated),
        ("read [:a :b] -> [5 5]; transfer [:a :b 1]; read [:a :b] -> [4 6]", Holds),
        (&format!("{opened} -> fail; read -> {{3 10}}"), Violated),
    ]);
}

#[test]
fn final_reads_and_failed_adds_count() {
    assert_verdicts(&[
        ("add 1; read -> #{1}; add 2; final-read -> #{1 2}", Holds),
        ("add 1; read -> #{1}; add 2; final-read -> #{1}", Violated),
        ("add 1; add 2; final-read -> #{1}; final-read -> #{1 2}", Violated),
        ("write 1; write 2; final-read -> 2", Holds),
        ("write 1; write 2; final-read -> 1", Violated),
        ("add 1; add 1; final-read -> 1", Violated),
        ("add 1; add 2 -> fail; read -> #{1 2}", Violated),
        ("add 1; add 2 -> fail; read -> #{1 2}; read -> #{1}", Violated),
        ("add 1; add 2 -> fail; add 2 -> info; read -> #{1 2}", Holds),
    ]);
}

#[test]
fn a_queue_is_drained_when_a_dequeue_finds_it_exhausted() {
    assert_verdicts(&[
        ("enqueue 1; enqueue 2; dequeue -> 1; dequeue -> 2; dequeue -> fail :exhausted", Holds),
        ("enqueue 1; enqueue 2; dequeue -> 2; dequeue -> fail :exhausted", Violated),
        ("enqueue 1; enqueue 2; dequeue -> 2; drain -> :exhausted", Violated),
        ("enqueue 1; dequeue -> 1; dequeue -> :exhausted", Holds),
        ("enqueue 1; enqueue 2; dequeue -> 2; dequeue -> fail :timeout", Holds),
        ("enqueue 1; dequeue -> 1; dequeue -> fail :exhausted; enqueue 2", Holds),
        ("enqueue 1; enqueue 2; dequeue -> 2; dequeue -> info; dequeue -> fail :exhausted", Unknown),
        ("enqueue 1; drain -> [1]; enqueue 2", Unknown),
    ]);
}

#[test]
fn increments_may_return_the_value() {
    assert_verdicts(&[
        ("inc -> 1; inc -> 2; read -> 2", Holds),
        ("inc -> 1; inc -> info; inc -> 3; read -> 3", Holds),
        ("inc -> 0; inc -> 1; read -> 2", Holds),
        ("add 5 -> 5; add -2 -> 3; add 4 -> 7; read -> 7", Holds),
        ("inc -> 1; inc -> 2; inc -> 2", Violated),
        ("inc -> 1; inc -> 3", Violated),
        ("inc -> 2; inc -> 1", Violated),
        ("inc -> 1; inc -> fail; inc -> 3", Violated),
        ("inc -> 1; inc -> info; read -> 2; read -> 1", Violated),
        ("inc -> 0; inc -> 1; inc -> 1", Violated),
        ("add 5 -> 5; add 2 -> 7; add 4 -> 9; read -> 11", Violated),
        ("inc -> 1; inc -> 1; read -> 1", Violated),
        // A counter that is created as 0, and a result that may be a row count.
        ("inc -> 0; inc -> 1; read -> 1", Unknown),
        ("inc -> 1; inc -> 1; read -> 2", Unknown),
    ]);
}

#[test]
fn at_most_one_insert_of_a_key_commits() {
    assert_verdicts(&[
        ("insert [0 [nil 1]]; insert [0 [2 nil]] -> fail; insert [1 [3 nil]]", Holds),
        ("insert [0 [nil 1]]; insert [0 [2 nil]]", Violated),
    ]);
}

#[test]
fn register_transactions_are_not_mistaken_for_long_forks() {
    let read = "read [[:r 0 nil] [:r 1 nil]]";
    let long_fork = case(&format!("write [[:w 0 1]]; {read}; {read} -> [[:r 0 1] [:r 1 nil]]"));
    assert_eq!((models_of(&long_fork), default_result(&long_fork)), (vec!["long-fork"], Some(Holds)));
    assert_verdicts(&[
        (&format!("write [[:w 0 1]]; write [[:w 0 2]]; {read} -> [[:r 0 2] [:r 1 nil]]"), Holds),
        (&format!("write [[:w 0 1]]; write [[:w 0 2]]; {read} -> [[:r 0 1] [:r 1 nil]]"), Violated),
        (&format!("write [[:w 0 5]]; write [[:w 1 7]]; {read}; {read}"), Violated),
        (&format!("write [[:w 0 1]] -> fail; {read}; {read} -> [[:r 0 1] [:r 1 nil]]"), Violated),
    ]);
}

#[test]
fn transactions_may_repeat_values() {
    let writes = "txn [[:w 0 1] [:w 1 1]]; txn [[:w 0 2]]; txn [[:w 0 1] [:w 1 3]]; txn [[:r 0 nil] [:r 1 nil]] ->";
    assert_verdicts(&[
        (&format!("{writes} [[:r 0 1] [:r 1 3]]"), Holds),
        (&format!("{writes} [[:r 0 1] [:r 1 1]]"), Violated),
        ("txn [[:append 0 1]]; txn [[:append 0 1]] -> info; txn [[:r 0 nil]] -> [[:r 0 [1 1]]]", Holds),
        ("txn [[:append 0 1]]; txn [[:append 0 1]] -> fail; txn [[:r 0 nil]] -> [[:r 0 [1 1]]]", Violated),
        // Independent tests have separate key spaces.
        ("write [0 [[:w 0 1]]]; write [1 [[:w 0 2]]]; read [0 [[:r 0 nil]]] -> [0 [[:r 0 1]]]", Holds),
        ("write [0 [[:w 0 1]]]; write [1 [[:w 0 2]]]; read [0 [[:r 0 nil]]] -> [0 [[:r 0 2]]]", Violated),
    ]);
    let stale = case(&format!("{writes} [[:r 0 1] [:r 1 1]]"));
    assert_eq!(verdict(&stale, "serializable").judgement, Holds);
    assert_eq!(linearizations(&stale, "serializable", &CheckOptions::default()).len(), 1);
}

#[test]
fn an_unread_append_follows_the_prefix_that_another_appender_read() {
    let history = "p0 txn append(x,7) [0..10]\np1 txn append(y,2) r(x)=[7] r(y)=[2] [0..10]\n\
                   p2 txn r(x)=[] append(y,9) [0..10]";
    let found = verdict(&dsl::case(history).unwrap(), "consistent-view");
    assert_eq!((found.judgement, found.kinds[0].kind.as_str()), (Violated, "G-single"));
    let valid = dsl::case(&history.replace("r(x)=[] ", "r(x)=[7] ")).unwrap();
    assert_eq!(verdict(&valid, "consistent-view").judgement, Holds);
}

#[test]
fn the_names_of_elle_and_knossos_are_accepted() {
    assert!(model_aliases().iter().all(|(name, _)| find(name).is_some()));
    let serial = "p0 txn append(x,1) [0..1]\np1 txn r(x)=[1] [2..3]";
    let skew = "p0 txn r(x)=[] append(y,1) [0..9]\np1 txn r(y)=[] append(x,1) [0..9]";
    let lost = "p0 txn r(x)=null w(x,1) [0..9]\np1 txn r(x)=null w(x,2) [0..9]";
    let aborted = "p0 txn append(x,1) [0..1] fail\np1 txn r(x)=[1] [2..3]";
    for (history, name, expected) in [
        (serial, "list-append", Holds),
        (serial, ":PL-2.99", Holds),
        (skew, "repeatable-read", Violated),
        (skew, "cursor-stability", Holds),
        (lost, "cursor-stability", Violated),
        (skew, "update-serializable", Unknown),
        (aborted, "monotonic-atomic-view", Violated),
        ("p0 w x=1 [0..1]\np0 w x=2 [2..3]\np0 r x=1 [4..5]", "cas-register", Violated),
    ] {
        assert_eq!(verdict(&dsl::case(history).unwrap(), name).judgement, expected, "{name}: {history}");
    }
}

#[test]
fn a_search_that_exceeds_its_budget_suggests_a_fix() {
    let registers = "p1 w x=5 [0..100]\np2 w x=5 [0..100]\np3 w x=6 [0..100]\np4 r x=5 [10..11]\np4 r x=6 [20..21]\n\
                     p4 r x=5 [30..31]";
    let transactions = "p0 txn w(x,1) [0..9]\np1 txn w(x,1) [0..9]\np2 txn r(x)=1 [0..9]";
    let steps = Budget { steps_max: 1, ..Budget::default() };
    let time = Budget { stop: Some(StopFn::new(|| true)), ..Budget::default() };
    for (history, model, budget, help) in [
        (registers, "linearizable", &steps, "budget.steps_max"),
        (transactions, "serializable", &steps, "budget.steps_max"),
        (transactions, "serializable", &time, "more time with `--budget`"),
    ] {
        let options = CheckOptions { budget: budget.clone(), ..CheckOptions::default() };
        let text = judge(&dsl::case(history).unwrap(), &[model], &options).unwrap()[0].explanation.join(" ");
        assert!(text.contains(help) && text.contains("`key_life`"), "{text}");
    }
}
