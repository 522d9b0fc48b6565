//! Histories in the shapes that Maelstrom records, and the other files of a store.

use hearsay_checkers::Judgement::{self, Holds, Unknown, Violated};
use hearsay_checkers::import::{ImportOptions, Settings, read_recording};
use hearsay_checkers::jepsen_store::{DefaultModels, StoredResult, read_settings};
use hearsay_checkers::stream::{Reader, Request, Route};
use hearsay_checkers::{Case, CheckOptions, judge};

/// Writes sequential operations as EDN. Each is `PROCESS FUNCTION ARGUMENT => TYPE RESULT`, or
/// `pause`. The argument and the result may be followed by further fields.
fn edn(script: &str) -> String {
    let mut text = String::new();
    let mut time = 0_u64;
    for step in script.split("; ") {
        let Some((call, completion)) = step.split_once(" => ") else {
            time += 10_000_000_000;
            continue;
        };
        let [process, f, argument] = call.splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!("{step}") };
        for (kind, value) in [("invoke", argument), completion.split_once(' ').unwrap()] {
            time += 1_000_000;
            text += &format!("{{:time {time}, :type :{kind}, :process {process}, :f :{f}, :value {value}}}\n");
        }
    }
    text
}

/// Returns the worst verdict of the default models for a history in a directory with this name.
fn check(directory: &str, script: &str) -> Judgement {
    let settings = read_settings(&[directory], "");
    let options = CheckOptions::default();
    let mut recording = read_recording(edn(script).as_bytes(), &ImportOptions::default()).unwrap();
    settings.interpret(&mut recording);
    let case = Case { recording: Some(recording), ..Case::default() };

    let models = settings.default_models(&case, &options);
    assert!(!models.required.is_empty(), "no model fits {script}");
    let required = judge(&case, &models.required, &options).unwrap();
    let mut verdicts = judge(&case, &models.additional, &options).unwrap();
    verdicts.retain(|verdict| DefaultModels::decides(verdict, &required));
    verdicts.extend(required);

    let is_found = |judgement: &Judgement| verdicts.iter().any(|verdict| verdict.judgement == *judgement);
    [Violated, Unknown].into_iter().find(is_found).unwrap_or(Holds)
}

fn final_reads(first: &str, second: &str) -> String {
    format!("pause; 0 read nil :final? true => {first} :final? true; 1 read nil :final? true => {second} :final? true")
}

#[test]
fn an_echo_is_compared_with_the_payload_of_the_reply() {
    let reply = |body: &str| check("", &format!("0 echo \"a\" => ok {{{body} :in_reply_to 1}}"));
    assert_eq!(reply(r#":type "echo_ok" :echo "a""#), Holds);
    for wrong in [r#":type "echo_ok" :echo "b""#, r#":type "echo" :echo "a""#, r#":type "echo_ok""#] {
        assert_eq!(reply(wrong), Violated, "{wrong}");
    }
}

#[test]
fn only_the_final_reads_decide_an_eventually_consistent_workload() {
    for (workload, f, stale, complete) in [
        ("g-counter", "add 2 => ok 2", "ok 0", "ok 2"),
        ("pn-counter", "add -2 => ok -2", "ok 0", "ok -2"),
        ("broadcast", "broadcast 2 => ok 2", "ok nil", "ok [2]"),
    ] {
        for directory in [workload, ""] {
            let ending = |a, b| check(directory, &format!("0 {f}; 1 read nil => {stale}; {}", final_reads(a, b)));
            assert_eq!(ending(complete, complete), Holds, "{workload}");
            assert_eq!(ending(stale, complete), Violated, "{workload}");
            assert_eq!(ending("info nil", "info nil"), Unknown, "{workload}");
        }
    }
    assert_eq!(check("", "0 add 2 => ok 2; 1 read nil => ok 0; 1 read nil => ok 2"), Violated);
}

#[test]
fn an_indeterminate_broadcast_must_not_vanish_between_final_reads() {
    let start = "0 broadcast 1 => ok 1; 2 broadcast 2 => info 2";
    assert_eq!(check("", &format!("{start}; {}", final_reads("ok [1 2]", "ok [1]"))), Violated);
    assert_eq!(check("", &format!("{start}; {}", final_reads("ok [1]", "ok [1]"))), Holds);
}

#[test]
fn the_final_reads_of_a_g_set_follow_the_pause() {
    let start = "0 add 1 => ok 1; 1 read nil => ok []; 1 add 2 => info 2; pause";
    let ending = |read: &str| check("g-set", &format!("{start}; 3 read nil => {read}; 0 read nil => ok [1]"));
    assert_eq!([ending("ok [1]"), ending("ok []"), ending("info nil")], [Holds, Violated, Unknown]);
}

#[test]
fn the_keys_of_lin_kv_start_empty() {
    let write = "0 write [7 1] => ok [7 1]; 0 cas [7 [1 2]] => ok [7 [1 2]]; 1 read [7 nil] => ok [7 2]";
    let zero = format!("1 read [7 nil] => ok [7 0]; {write}");
    assert_eq!([check("lin-kv", &zero), check("zookeeper", &zero)], [Violated, Holds]);

    let absent = "1 read [7 nil] => fail [7 nil] :error [:key-does-not-exist nil]";
    assert_eq!(check("", &format!("{absent}; {write}")), Holds);
    assert_eq!(check("", &format!("{write}; {absent}")), Violated);
}

#[test]
fn the_keys_of_lin_kv_start_empty_in_a_streamed_history() {
    let pairs = (1..4_000).map(|value| format!("; 0 write {value} => ok {value}; 1 read nil => ok {value}"));
    let file = edn(&format!("1 read nil => ok 0{}", pairs.collect::<String>()));
    let models = ["linearizable".to_owned()];
    let request = Request { models: &models, ..Request::default() };

    for (directory, expected) in [("lin-kv", Violated), ("zookeeper", Holds)] {
        let mut settings = Settings::default();
        settings.memory_bytes_max = 4_000_000;
        settings.interpret_for_test(&read_settings(&[directory], ""));

        let reader = Reader::new(&settings).file("", file.len() as u64, || file.as_bytes());
        let routed = reader.check_or_load(&request, &CheckOptions::default).unwrap();
        let judge_case = || hearsay_checkers::judge(&routed.case, &models, &CheckOptions::default()).unwrap();
        let verdicts = routed.checked.map_or_else(judge_case, |checked| checked.verdicts);
        assert!(routed.route != Route::Records && verdicts[0].judgement == expected, "{:?} {verdicts:?}", routed.route);
    }
}

#[test]
fn no_read_may_return_an_element_that_no_add_can_explain() {
    let set = |outcome: &str, early: &str, last: &str| {
        let script = format!("0 add 1 => ok 1; 2 add 2 => {outcome} 2; 1 read nil => ok {early}");
        check("g-set", &format!("{script}; {}", final_reads(last, last)))
    };

    assert_eq!([set("info", "[]", "ok [1 2]"), set("fail", "[]", "ok [1 2]")], [Holds, Violated]);
    assert_eq!([set("fail", "[1]", "ok [1]"), set("fail", "[9]", "ok [1]")], [Holds, Violated]);
}

#[test]
fn a_name_counts_only_if_the_operations_agree() {
    let lost_update = "0 txn [[:r 1 nil] [:w 1 2]] => ok [[:r 1 nil] [:w 1 2]]; \
                       1 txn [[:r 1 nil] [:w 1 3]] => ok [[:r 1 nil] [:w 1 3]]; 0 txn [[:r 1 nil]] => ok [[:r 1 3]]";
    assert_eq!(check("wr read-committed", lost_update), Holds);
    for directory in ["txn-rw-register", "g-counter", "wr read-committed (serializable)"] {
        assert_eq!(check(directory, lost_update), Violated, "{directory}");
    }
}

#[test]
fn the_lock_workload_needs_exclusion_and_increasing_tokens() {
    let release = "0 release nil :key 1 => ok nil :key 1";
    let lock = |between: &str, token: u8| {
        let second = format!("1 acquire nil :key 1 => ok {token} :key 1; 2 read nil :key 1 => ok 9 :key 1");
        check("", &format!("0 acquire nil :key 1 => ok 0 :key 1; {release}; {between}; {second}"))
    };
    let acquire = "0 acquire nil :key 1 => ok 5 :key 1";
    assert_eq!([lock("pause", 1), lock("pause", 0), lock(acquire, 6)], [Holds, Violated, Violated]);
}

#[test]
fn a_set_with_removals_must_not_end_with_duplicates() {
    let start = "0 add 1 => ok 1; 0 add 2 => ok 2; 0 remove [1] => ok [1]; 1 read nil => ok";
    assert_eq!([check("", &format!("{start} [2]")), check("", &format!("{start} [2 2]"))], [Holds, Violated]);
}

#[test]
fn the_log_takes_precedence_over_the_directory() {
    let command = "INFO Command line:\nlein run test -w txn-rw-register --consistency-models=read-committed -- -w x\n";
    let map = "INFO Running test:\n{:db\n {:x 1\n  :workload :other}\n :consistency-models\n (:read-committed)\n \
               :workload :txn-rw-register}\n";
    for log in [command, map] {
        let settings = read_settings(&["echo"], log);
        assert_eq!(settings.workload.as_deref(), Some("txn-rw-register"));
        assert_eq!(settings.models_to_request(), ["read-committed"]);
        assert!(read_settings(&[], &log.replace("read-committed", "unheard-of")).models_to_request().is_empty());
    }
}

#[test]
fn a_stored_result_separates_consistency_from_statistics() {
    let text = "{:stats {:valid? false, :by-f {:cas {:valid? false}}}, :workload {:valid? true}, :valid? false}";
    let stored = StoredResult::parse(text.as_bytes()).unwrap();
    assert_eq!((stored.verdict, stored.consistency), (Violated, Holds));
    assert!(stored.difference(Holds, &[]).unwrap().contains("`cas` never succeeded"));
    assert!(stored.difference(Violated, &[]).is_some());
    assert_eq!(StoredResult::parse(b"{:valid? false}").unwrap().difference(Violated, &[]), None);

    assert!((0..text.len()).all(|end| StoredResult::parse(&text.as_bytes()[..end]).is_none()));
}
