//! Violations that only a field without a role reveals, and similar fields that reveal nothing.

use hearsay_checkers::Judgement::{self, Holds, Unknown, Violated};
use hearsay_checkers::import::Reading;
use hearsay_checkers::stream::Route;

use super::log_conventions::{REGISTER, assert_both, assert_table, forms};
use super::readings::{assert_assuming, assert_options, assuming, check};
use super::routes::assert_routes;

const OWN_WRITES: &str = "read-your-writes";

/// Gives every row a key and a status, unless the table has them. Other fields could otherwise fill these roles.
fn completed(table: &str) -> String {
    let mut rows: Vec<String> = table.split("; ").map(str::to_owned).collect();
    for (name, cell) in [(",key", ",k"), (",status", ",200")].into_iter().filter(|(name, _)| !table.contains(name)) {
        for (at, row) in rows.iter_mut().enumerate() {
            *row += if at == 0 { name } else { cell };
        }
    }
    rows.join("; ")
}

/// Checks that a table holds with `?` replaced by `correct`, and depends on its reading with `broken`.
#[track_caller]
fn assert_hidden(table: &str, model: &str, correct: &str, broken: &str) {
    let table = completed(table);
    assert_table(&table.replace('?', correct), model, Holds);
    assert_table(&table.replace('?', broken), model, Unknown);
    assert_options(&table.replace('?', broken), model, [Holds, Violated]);
}

#[test]
fn a_field_may_hold_the_results_of_reads() {
    for name in ["zq", "note", "result", "v"] {
        assert_hidden(&format!("op,value,{name}; put,a,; get,a,a; put,b,; get,b,?"), REGISTER, "b", "a");
    }
    for (rows, model, correct, broken) in [
        ("put,a,; get,a,a; put,b,; get,b,?", REGISTER, "b", ""),
        ("put,a,; get,a,a; put,b,; get,b,?", REGISTER, "b", "garbage"),
        ("put,v1,; get,v1,; put,v2,; get,v2,; get,v2,?", REGISTER, "", "v9"),
        ("put,a,OK; put,b,OK; get,b,?", REGISTER, "b", "a"),
        ("put,a,; get,a,a; delete,,; get,,?", REGISTER, "missing", "a"),
        ("put,1,; get,1,1; put,2,; get,2,?", REGISTER, "2.0", "1.0"),
        ("put,1,1; put,2,2; get,2,?", REGISTER, "2", "1"),
        ("increment,5,; increment,3,; get,8,?", "counter", "8", "5"),
        ("add,1,; get,[1],[1]; get,[1],?", "set-full", "[1]", "[]"),
        ("enqueue,a,; enqueue,b,; dequeue,a,a; dequeue,b,?", "queue", "b", "a"),
    ] {
        assert_hidden(&format!("op,value,zq; {rows}"), model, correct, broken);
    }
    assert_both("op,value,result; put,a,; get,a,a; put,b,; get,b,?", REGISTER, "b", "");
}

#[test]
fn a_suspected_field_does_not_excuse_a_violation() {
    assert_table(&completed("op,value,zq; put,a,; get,a,a; put,b,; get,a,b"), REGISTER, Violated);
}

#[test]
fn a_failed_read_may_have_a_result() {
    for status in ["FAIL", "error", "mismatch"] {
        assert_hidden(&format!("op,value,status; put,a,OK; get,a,OK; put,b,OK; get,?,{status}"), REGISTER, "", "a");
    }
    assert_hidden("op,value,expected,status; put,a,,OK; get,a,a,OK; get,,a,?", REGISTER, "timeout", "FAIL");
    assert_hidden("op,value,zq,status; put,a,,OK; get,a,a,OK; put,b,,OK; get,b,?,FAIL", REGISTER, "", "a");
    assert_table("op,value,status; put,a,200; get,a,200; get,oops,500; get,0,500", REGISTER, Holds);
}

#[test]
fn a_field_may_hold_conditions_without_any_refusal() {
    for (table, correct, broken) in [
        ("op,value,zq,gen; put,a,,0; put,b,0,1; put,c,?,2; get,c,,2", "1", "0"),
        ("op,value,zq,version; put,a,,0; put,b,0,1; put,c,?,2; get,c,,2", "1", "0"),
        ("op,value,if_tag,tag; put,a,,x; put,b,x,y; put,c,?,z; get,c,,z", "y", "x"),
        ("op,value,zq; put,a,true; put,b,false; put,c,false; put,d,false; put,e,?; get,e,", "false", "true"),
        ("op,value,note; put,a,; put,b,a; put,c,?; get,c,", "b", "a"),
        ("op,value,zq; put,a,; put,b,e1f; put,c,?; get,c,", "e2a", "e1f"),
        ("op,value,zq; put,a,; put,b,n = 1; put,c,n = ?; get,c,", "2", "1"),
        ("op,value,zq; put,a,; get,a,71; put,b,71; put,c,?; get,c,93", "82", "71"),
        ("op,key,value,zq; put,j,a,true; put,k,b,true; put,j,c,false; put,k,d,?; get,k,d,", "false", "true"),
    ] {
        let table = completed(table);
        assert_hidden(&table, REGISTER, correct, broken);
        assert_assuming(&table.replace('?', broken), REGISTER, &["conditions=ignored"], Holds);
    }
}

#[test]
fn a_placeholder_does_not_hide_a_field_of_conditions() {
    assert_hidden("op,value,zq; put,a,none; get,a,none; put,b,a; put,c,?; get,c,none", REGISTER, "b", "a");
    let blind_writes = "put,a,any; put,b,any; put,c,any; put,d,any; put,e,any; put,f,any";
    assert_hidden(&format!("op,value,zq; {blind_writes}; put,g,f; put,h,?; get,h,"), REGISTER, "g", "f");
}

#[test]
fn a_text_or_a_list_may_contain_conditions_and_results() {
    for table in [
        "op,value,zq; put,v1,/kv/k; put,v2,/kv/k/if=v1; put,v3,/kv/k/if=?; get,v3,/kv/k",
        "op,value,zq; put,v1,stored; get,v1,got v1; put,v2,stored; get,v2,got ?",
        r#"op,value,zq; put,v1,[]; put,v2,["v1"]; put,v3,["?"]; get,v3,[]"#,
    ] {
        let [_, json, _] = forms(&completed(table));
        for (cell, expected) in [("v2", Holds), ("v1", Unknown)] {
            assert_eq!(check(&json.replace('?', cell), REGISTER, Reading::default()).0.judgement, expected, "{json}");
        }
    }
    assert_hidden("op,value,zq; put,v1,stored; get,v1,got v1; put,v2,stored; get,v2,got ?", REGISTER, "v2", "v1");
}

#[test]
fn a_number_in_a_message_may_equal_a_value_by_chance() {
    let rows = "put,1200,took 1650 us; put,1300,took 1710 us; get,1300,took 1200 us; get,1300,took 1420 us";
    assert_table(&completed(&format!("op,value,zq; {rows}")), REGISTER, Holds);
}

#[test]
fn a_count_that_equals_request_numbers_is_no_condition() {
    assert_table(&completed("op,value,zq,n; put,a,2,1; get,a,,2; put,b,2,3; put,c,3,4; get,c,,5"), REGISTER, Holds);
}

#[test]
fn a_guessed_version_proves_no_violation() {
    let table = completed("op,value,zq,n; put,a,,7; put,b,7,?; put,c,?,9; get,c,,9");
    assert_table(&table.replace('?', "8"), REGISTER, Holds);
    assert_table(&table.replace('?', "3"), REGISTER, Unknown);
}

#[test]
fn a_tag_admits_one_write_unless_its_value_returns() {
    assert_both("op,value,if_match; put,a,; put,b,e1; put,c,?; get,c,", REGISTER, "e2", "e1");
    assert_table("op,value,if_match; put,a,; put,b,e1; put,a,e2; put,c,e1; get,c,", REGISTER, Holds);
    assert_table("op,value,if_match; put,a,; put,b,*; put,c,*; get,c,", REGISTER, Holds);
}

#[test]
fn a_field_may_hold_sessions() {
    for name in ["session_id", "zq"] {
        let table = format!("thread,{name},op,value; t1,s1,put,a; t1,s1,put,b; t1,s1,get,b; t2,s1,get,?");
        assert_hidden(&table, OWN_WRITES, "b", "a");
    }
    let table = "zq,op,value; ann,put,a; bob,get,a; ann,put,b; bob,get,a; ann,get,b; ann,get,?";
    assert_hidden(table, OWN_WRITES, "b", "a");

    let log = "client,zq,op,key,value,start,end\na,s1,put,k,a,1,2\na,s1,get,k,a,3,4\na,s1,put,k,b,5,6\n\
        c,s2,get,k,a,7,8\nb,s1,get,k,a,9,10\n";
    assert_eq!(check(log, OWN_WRITES, Reading::default()).0.judgement, Unknown);

    let pooled = &completed("thread,session,op,value; t1,s1,put,a; t1,s1,put,b; t1,s1,get,b; t1,s2,get,a");
    assert_options(pooled, OWN_WRITES, [Violated, Holds]);
    assert_table(pooled, REGISTER, Violated);
}

/// Returns the judgement on operations that follow each other. A row is `client,FIELD,op,value`.
fn judge_sequence(field: &str, rows: &str) -> Judgement {
    let rows = (1..).zip(rows.split_terminator("; ")).map(|(at, row)| format!("{row},k,200,{at}00,{at}40\n"));
    let log = format!("client,{field},op,value,key,status,start_ms,end_ms\n{}", rows.collect::<String>());
    check(&log, OWN_WRITES, Reading::default()).0.judgement
}

#[test]
fn a_session_may_have_one_value_or_the_name_of_metadata() {
    let single = "a,@,put,x; a,@,put,y; a,@,get,y; b,@,get,?";
    let several = "a,@,put,x; a,@,put,y; c,bob,get,x; a,@,get,y; b,@,get,?";
    let pooled = "a,@,put,x; a,s2,get,x; a,@,put,y; b,s2,get,x; a,@,get,y; b,@,get,?";
    let turns = "a,@,put,x; a,@,put,y; b,@,get,?; a,@,get,y";
    for (field, value, rows, if_stale) in [
        ("zq", "ann", single, Unknown),
        ("zq", "7", single, Unknown),
        ("trace", "s1", single, Unknown),
        ("trace", "ann", several, Unknown),
        ("trace", "s1", pooled, Unknown),
        ("env", "prod", single, Holds),
        ("region", "eu-1", single, Holds),
        ("zq", "prod", turns, Holds),
    ] {
        let rows = rows.replace('@', value);
        assert_eq!(judge_sequence(field, &rows.replace('?', "y")), Holds, "{field}: {rows}");
        assert_eq!(judge_sequence(field, &rows.replace('?', "x")), if_stale, "{field}: {rows}");
    }
}

#[test]
fn a_field_of_mismatches_may_hold_a_number_that_nobody_wrote() {
    assert_hidden("op,value,zq; put,1,; get,1,; put,2,; get,2,?; put,3,; get,3,", REGISTER, "", "99999");
}

#[test]
fn one_message_names_every_field_that_changes_the_verdict() {
    let table = completed("op,value,za,zb,zc; put,a,,,; get,a,a,,a; put,b,,a,; get,b,a,,a");
    for log in forms(&table) {
        let text = check(&log, REGISTER, Reading::default()).0.explanation.concat();
        let options = ["contents.za=ignored", "contents.zc=ignored"];
        assert!(options.iter().all(|option| text.contains(option)) && !text.contains("zb"), "{text}");
        assert_eq!(check(&log, REGISTER, assuming(&options)).0.judgement, Holds);
    }
}

#[test]
fn a_nested_session_may_move_within_one_millisecond() {
    let log = r#"{"thread":1,"ctx":{"zq":"s1"},"op":"put","value":"a","start_ms":1,"end_ms":2}
        {"thread":1,"ctx":{"zq":"s1"},"op":"get","value":"a","start_ms":2,"end_ms":3}
        {"thread":1,"ctx":{"zq":"s1"},"op":"put","value":"b","start_ms":3,"end_ms":4}
        {"thread":2,"ctx":{"zq":"s1"},"op":"get","value":"a","start_ms":4,"end_ms":5}"#;
    let (verdict, _) = check(log, OWN_WRITES, Reading::default());
    assert!(verdict.explanation.concat().contains("contents.ctx.zq=sessions`, the model is violated"), "{verdict:?}");
}

#[test]
fn a_field_may_tell_replicas_apart() {
    for [first, second] in [["7001", "7002"], ["east", "west"], ["1", "2"]] {
        let rows = format!("h,{first},increment,5; h,{second},increment,3; h,{second},get,?; h,{first},get,8");
        assert_hidden(&format!("host,zone,op,value; {rows}"), "eventual", "8", "3");
        assert_hidden(&format!("host,zq,op,value; {rows}"), "eventual", "8", "3");
    }
    let table = "thread,dc,op,value,final; 1,eu,put,a,; 1,eu,put,b,; 1,us,get,?,true; 1,eu,get,b,true";
    assert_hidden(table, "acknowledged-writes", "b", "a");
    assert_hidden(&table.replace("us", "eu"), "acknowledged-writes", "b", "a");
}

#[test]
fn a_client_may_poll_until_its_replica_converges() {
    for [a, b, c, d] in [
        ["c4ca4238", "c4ca4238", "c81e728d", "eccbc87e"],
        ["r1", "r2", "r3", "r4"],
        ["1", "1", "1", "2"],
        ["INFO", "INFO", "WARN", "INFO"],
        ["1.5", "1.5", "2.5", "1.5"],
    ] {
        let rows = format!("1,c,{a},increment,5; 1,c,{b},increment,3; 1,c,{c},get,3; 1,c,{d},get,8");
        assert_table(&completed(&format!("thread,key,zq,op,value; {rows}")), "eventual", Holds);
    }
}

#[test]
fn a_field_that_first_appears_late_is_examined_by_every_route() {
    let operation = |f: &str, value: u64, more: &str| {
        let argument = if f == "put" { format!("v{value}") } else { String::new() };
        let start = format!(r#"{{"client":1,"op":"{f}","key":"k","id":"{f}{value}","event""#);
        format!("{start}:\"invoke\",\"value\":\"{argument}\"}}\n{start}:\"ok\",\"value\":\"v{value}\"{more}}}\n")
    };
    let log: String = (0..2_600).map(|value| operation("put", value, "") + &operation("get", value, "")).collect();
    let short: String = log.split_inclusive('\n').take(1_000).collect();
    assert_routes(&short, REGISTER, Holds, Some(Route::Streamed));
    assert_routes(&(short + &operation("get", 249, r#","zq":"v7""#)), REGISTER, Unknown, None);
    assert_routes(&(log + &operation("get", 2_599, r#","zq":"v7""#)), REGISTER, Unknown, None);
}
