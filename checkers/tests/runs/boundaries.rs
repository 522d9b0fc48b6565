//! Pairs of histories that differ in one detail on which a verdict depends.

use hearsay_checkers::import::Settings;
use hearsay_checkers::search::{Called, CasRegister, Ended, Limits, RegisterCall, linearize};
use hearsay_checkers::transactions::{Allowed, Level, Scope};
use hearsay_checkers::{Budget, Case, CheckOptions, Judgement, dsl, judge, models_of};

use super::script::{expect, imported, summary, verdict};

#[test]
fn the_first_acknowledgment_of_a_repeated_comment_makes_it_required() {
    let writes = "write 1 1..50; write 1 2..3; write 2 4..5";
    expect("comments", &format!("{writes}; read =[1,2]"), "holds");
    assert_eq!(verdict("comments", &imported(&format!("{writes}; read =[2]"))).judgement, Judgement::Violated);
}

#[test]
fn a_delete_event_needs_a_delete_even_if_watches_saw_separate_parts() {
    expect("watch", "write 1; delete; watch =[1,null]; write 2; write 3; watch =[2,3]", "holds");
    expect("watch", "write 1; watch =[1,null]; write 2; write 3; watch =[2,3]; delete", "unexpected-delete");
}

#[test]
fn a_log_needs_a_message_in_two_operations() {
    let poll = "poll [['poll']] =[['poll',{'a':[[0,7]]}]]";
    expect("log", poll, "unknown");
    expect("log", &format!("send [['send','a',7]] =[['send','a',[0,7]]]; {poll}"), "holds");
}

#[test]
fn a_delete_of_an_appended_value_is_not_ignored() {
    expect("linearizable", "append 'a'; get ='a'", "holds");
    expect("linearizable", "append 'a'; delete; get ='a'", "unknown");
}

#[test]
fn permits_in_a_function_or_in_a_value_select_the_semaphore() {
    for (script, model) in [
        ("acquire p1; release p1", "mutex"),
        ("acquire-permit p1; release-permit p1", "semaphore"),
        ("acquire {'permits':1} p1; release {'permits':1} p1", "semaphore"),
        ("init 2; acquire p1; release p1", "semaphore"),
    ] {
        assert_eq!(models_of(&imported(script)), [model], "{script}");
    }
}

#[test]
fn each_lock_of_a_process_has_its_own_lease() {
    let acquire =
        |process: u64, lock: &str, second: u64| format!("{process},lock,{lock},{second}000,{second}100,5000,ok\n");

    for (second, expected) in [(3, "two-holders"), (30, "holds")] {
        let text = [acquire(0, "a", 1), acquire(0, "b", 2), acquire(1, "a", second), acquire(1, "b", 40)].concat();
        let text = format!("client,op,value,start_ms,end_ms,ttl_ms,status\n{text}");

        let mut settings = Settings::default();
        settings.interpret_for_built_in_models(&[]);
        let recording = Some(settings.read(&mut [("", &mut text.as_bytes())]).recording.unwrap());

        assert_eq!(summary(&verdict("mutex", &Case { recording, ..Case::default() })), expected, "{text}");
    }
}

#[test]
fn a_transaction_may_read_its_overwritten_write_if_internal_anomalies_are_allowed() {
    for (value, expected) in [(1, Judgement::Holds), (3, Judgement::Violated), (9, Judgement::Violated)] {
        let text = format!("p0 txn w(x,1) w(x,2) r(x)={value} w(x,3) [0..10]\np1 txn r(x)=3 [20..30]");
        assert_eq!(judgement("serializable", &text, &["internal"]), expected, "{text}");
    }
}

#[test]
fn causal_order_finds_the_last_visible_write_among_unevenly_spread_writes() {
    // The session writes `x` 30 times, before or after 60 writes of another key.
    for (before, visible) in [0, 60].into_iter().flat_map(|before| [2, 7, 13, 22, 29].map(|visible| (before, visible)))
    {
        let mut writes: Vec<String> = (1..=60).map(|value| format!("z={value}")).collect();
        writes.splice(before..before, (1..=30).map(|value| format!("x={value}")));
        writes.insert(before + visible, "y=1".to_owned());
        writes.push("x=31".to_owned());
        let session: String =
            writes.iter().zip(0..).map(|(write, at)| format!("p0 w {write} [{at}0..{at}5]\n")).collect();

        for (read, expected) in [(visible, Judgement::Holds), (visible - 1, Judgement::Violated)] {
            let case = dsl::case(&format!(
                "{session}p1 r y=1 [2000..2001]\np1 r x={read} [2002..2003]\np1 r x=31 [2004..2005]"
            ))
            .unwrap();
            assert_eq!(verdict("causal", &case).judgement, expected, "{before}, {visible}, {read}");
        }
    }
}

/// Checks a case in the text format of the golden tests, with the given anomalies allowed.
fn judgement(model: &str, text: &str, allowed: &[&str]) -> Judgement {
    let mut options = CheckOptions::default();
    options.transactions.allow = Allowed::parse(allowed).unwrap();
    judge(&dsl::case(text).unwrap(), &[model], &options).unwrap()[0].judgement
}

#[test]
fn read_uncommitted_holds_if_its_only_cycle_is_allowed() {
    let text = "p0 txn append(x,1) append(y,2) [0..10]\np1 txn append(x,2) append(y,1) [0..10]\n\
                p2 txn r(x)=[1,2] r(y)=[1,2] [20..30]";
    assert_eq!(judgement("read-uncommitted", text, &[]), Judgement::Violated);
    assert_eq!(judgement("read-uncommitted", text, &["G0"]), Judgement::Holds);
    assert_eq!(judgement("serializable", text, &["G0"]), Judgement::Unknown);
}

#[test]
fn reads_in_an_allowed_incompatible_order_cause_no_other_anomaly() {
    let text = "p0 txn append(x,1) [0..10]\np0 txn append(x,2) [20..30]\np0 txn append(x,3) [40..50]\n\
                p1 txn r(x)=[1] [12..15]\np1 txn r(x)=[1,3,2] [60..70]\np1 txn r(x)=[1,2] [80..90]";
    assert_eq!(judgement("strict-serializable", text, &[]), Judgement::Violated);
    assert_eq!(judgement("strict-serializable", text, &["incompatible-order"]), Judgement::Holds);
}

#[test]
fn a_list_with_32_unread_appends_is_still_decided() {
    let appends: String = (1..=33).map(|value| format!("p0 txn append(x,{value}) [{value}0..{value}5]\n")).collect();
    let text = appends + "p1 txn r(x)=[1] [900..910]";
    for level in Level::ALL.into_iter().filter(|level| level.scope() != Scope::RealTime) {
        assert_eq!(judgement(level.name(), &text, &[]), Judgement::Holds, "{level:?}");
    }
    assert_eq!(judgement("strict-serializable", &text, &[]), Judgement::Violated);
}

#[test]
fn a_counter_total_is_a_subset_sum_in_any_unit() {
    for (unit, total) in [1, 3, 10].into_iter().flat_map(|unit| (0..=8).map(move |total| (unit, total))) {
        let case = imported(&format!("add 0; add {} info; add {} info; read ={}", 2 * unit, 5 * unit, total * unit));
        let expected = if [0, 2, 5, 7].contains(&total) { Judgement::Holds } else { Judgement::Violated };
        assert_eq!(verdict("counter", &case).judgement, expected, "{total} times {unit}");
    }
}

#[test]
fn only_an_unnamed_owner_may_continue_an_indeterminate_acquire() {
    let check = |script| verdict("mutex", &imported(script)).judgement;
    assert_eq!(check("acquire info; release"), Judgement::Unknown);
    assert_eq!(check("acquire {'owner':'a'} info; release {'owner':'b'}"), Judgement::Violated);
}

#[test]
fn a_read_reports_the_revision_of_the_store_if_another_key_was_written_at_it() {
    for (revision, expected) in [(7, Judgement::Holds), (6, Judgement::Violated)] {
        let mut text = String::new();
        for (f, key, revision) in [("write", "a", 5), ("write", "b", 6), ("write", "b", 7), ("read", "a", revision)] {
            let fields = format!(":process 0 :f :{f} :key \"{key}\" :value 1");
            text += &format!("{{:type :invoke {fields}}}\n{{:type :ok {fields} :version {revision}}}\n");
        }
        assert_eq!(judgement("monotonic-revisions", &text, &[]), expected, "{text}");
    }
}

#[test]
fn a_long_search_frees_its_old_states() {
    let budget = Budget { memory_bytes_max: 100_000, ..Budget::default() };
    for (read, expected) in [(8_000, Ended::Linearizable), (7_999, Ended::Impossible(8_000))] {
        let calls = (1..=8_000).map(RegisterCall::Write).chain([RegisterCall::Read(read)]);
        let timed = |(call, at): (_, u64)| Called { call, began: 2 * at, ended: Some(2 * at + 1), optional: false };
        let calls: Vec<_> = calls.zip(0..).map(timed).collect();

        assert_eq!(linearize(&CasRegister, &[0], &calls, Limits { budget: &budget }), expected);
    }
}

#[test]
fn each_lost_message_excuses_one_stalled_watch_up_to_a_limit() {
    // With about 70 watches, the limit is two.
    let healthy = format!("write 1; write 2; watch =[1,2]; {}", "watch =[];".repeat(70));
    for (lost, stalls, expected) in [(1, 3, "holds"), (1, 4, "unknown"), (5, 4, "holds"), (5, 5, "unknown")] {
        let lost: String = (0..lost).map(|at| format!("write 1{at} info;")).collect();
        let stalls = "final-watch info 9000..10000;".repeat(stalls);
        expect("watch", &format!("{healthy} {lost} {stalls} write 3 9500..9501"), expected);
    }
}

#[test]
fn a_sent_pair_is_one_message_unless_polls_have_keys() {
    let sends = "send ['a',7] =0; send ['b',8] =1";
    expect("log", &format!("{sends}; poll =[[0,['a',7]],[1,['b',8]]]"), "holds");
    expect("log", &format!("{sends}; poll ={{'a':[[0,7]],'b':[[1,8]]}}"), "holds");
    expect("log", &format!("{sends}; poll =[[1,['b',8]]]"), "lost-write");
}

#[test]
fn a_sibling_may_vanish_only_after_a_delete_or_a_write_that_follows_its_read() {
    for (operations, siblings, expected) in [
        ("", "2 siblings: [1, 2]", "holds"),
        ("", "1 siblings: [2]", "lost-sibling"),
        ("p2 r x=1 [25..40]", "1 siblings: [2]", "holds"),
        ("p2 r x=1 [25..41]", "1 siblings: [2]", "lost-sibling"),
        ("p2 r x=1 [60..61]\np2 w x=3 [62..] info", "1 siblings: [2]", "lost-sibling"),
        ("p2 r x=1 [60..61]\np2 w x=3 [62..] info", "2 siblings: [2, 3]", "holds"),
        ("p2 d x [0..10]", "1 siblings: [2]", "holds"),
        ("p2 d x [0..9]", "1 siblings: [2]", "lost-sibling"),
        ("p2 d x [0..9] info", "1 siblings: [2]", "holds"),
        ("p2 d x [25..30] fail", "1 siblings: [2]", "lost-sibling"),
    ] {
        let state = "final replication=1 converged=1 deadline=9\nfinal n1 x=2";
        let mut case = dsl::case(&format!("p0 w x=1 [10..20]\np1 w x=2 [40..50]\n{operations}\n{state}")).unwrap();
        case.final_state.as_mut().unwrap().entries[0].content = Some(siblings.to_owned());

        assert_eq!(summary(&verdict("acknowledged-writes", &case)), expected, "{operations}, {siblings}");
    }
}

#[test]
fn a_read_of_another_kind_of_value_than_every_write_is_not_a_violation() {
    for (written, read, expected) in [
        ("[1,2,3]", "[1,2,3]", Judgement::Holds),
        ("[1,2,3]", "[4,5,6]", Judgement::Violated),
        ("[1,2,3]", "7", Judgement::Unknown),
        ("7", "[1,2,3]", Judgement::Unknown),
    ] {
        let case = imported(&format!("write {written}; read ={read}"));
        assert_eq!(verdict("linearizable", &case).judgement, expected, "{written}, {read}");
    }
}

#[test]
fn each_read_of_an_absent_key_needs_its_own_indeterminate_delete() {
    for (rounds, deletes) in [(2, 2), (3, 3), (5, 5), (2, 1), (5, 4)] {
        let mut text: String = (1..=deletes).map(|at| format!("p{at} d x [{at}..] info\n")).collect();
        for at in 1..=rounds {
            text += &format!("p0 w x={at} [{at}0..{at}1]\np0 r x={at} [{at}2..{at}3]\np0 r x=null [{at}4..{at}5]\n");
        }

        let holds = judgement("monotonic-reads", &text, &[]) == Judgement::Holds;
        assert_eq!(holds, deletes == rounds, "{text}");
    }
}

#[test]
fn a_send_that_returns_its_argument_reports_no_offset() {
    expect("log", "send 7; poll =[[0,7]]", "holds");
    assert_eq!(verdict("log", &imported("send 7 =5; poll =[[0,7]]")).judgement, Judgement::Violated);
}

#[test]
fn polls_without_a_process_are_not_one_session() {
    for (process, expected) in [("", Judgement::Holds), (":process 1", Judgement::Violated)] {
        let poll = ("poll", "[[:poll]]", "[[:poll {:x [[0 7]]}]]");
        let operations = [("send", "[[:send :x 7]]", "[[:send :x [0 7]]]"), poll, poll].map(|(f, argument, result)| {
            format!("{{:type :invoke {process} :f :{f} :value {argument}}}\n{{:type :ok {process} :f :{f} :value {result}}}\n")
        });
        assert_eq!(judgement("log", &operations.concat(), &[]), expected, "{process}");
    }
}

#[test]
fn prefix_consistency_allows_a_lost_update_that_commit_numbers_reveal() {
    let mut text = String::new();
    for (version, steps) in (1..).zip(["[:w 0 1]", "[:w 0 2]", "[:r 0 1] [:w 0 3]", "[:r 0 3]"]) {
        let fields = format!(":process {version} :f :txn :value [{steps}]");
        text += &format!("{{:type :invoke {fields}}}\n{{:type :ok {fields} :version {version}}}\n");
    }

    // This write has no commit number, so the check must search for an order.
    text += "{:type :invoke :process 8 :f :txn :value [[:w 1 1]]}\n{:type :ok :process 8 :f :txn :value [[:w 1 1]]}\n";

    assert_eq!(judgement("prefix-consistency", &text, &[]), Judgement::Holds);
    assert_eq!(judgement("snapshot-isolation", &text, &[]), Judgement::Violated);
}
