//! The conventions of application logs, read as `hearsay check` reads them. Each table is checked as
//! CSV, as JSON lines and as logfmt.

use hearsay_checkers::export::{ExportFormat, write_recording};
use hearsay_checkers::import::Settings;
use hearsay_checkers::record::Recording;
use hearsay_checkers::{Case, CheckOptions, Judgement, judge};

use Judgement::{Holds, Unknown, Violated};

pub(super) const REGISTER: &str = "linearizable";

fn import(log: &str, map: &str) -> Result<Recording, String> {
    let mut settings = Settings::default();
    settings.interpret_for_built_in_models(&[]);
    if !map.is_empty() {
        settings.map = map.parse().unwrap();
    }
    settings.read(&mut [("", &mut log.as_bytes())]).recording.map_err(|error| error.to_string())
}

#[track_caller]
fn assert_log(log: &str, map: &str, model: &str, expected: Judgement) {
    let case = Case { recording: Some(import(log, map).expect(log)), ..Case::default() };
    let verdict = judge(&case, &[model], &CheckOptions::default()).unwrap().remove(0);
    assert_eq!(verdict.judgement, expected, "{log}{:?}", verdict.explanation);
}

/// Writes a table in each format. Semicolons separate its rows, which are one second apart and
/// alternate between two clients unless the table names them.
pub(super) fn forms(table: &str) -> [String; 3] {
    let (header, rows) = table.split_once("; ").unwrap();
    let client = if header.contains("thread") { "" } else { ",client" };
    let header = format!("{header},start_ms,end_ms{client}");
    let mut logs = [format!("{header}\n"), String::new(), String::new()];

    for (second, row) in (1..).zip(rows.split("; ")) {
        let client = if client.is_empty() { String::new() } else { format!(",{}", second % 2) };
        let row = format!("{row},{second}000,{second}040{client}");
        let cells = || header.split(',').zip(row.split(',')).filter(|(_, cell)| !cell.is_empty());
        let entry = |(name, cell): (&str, &str)| match serde_json::from_str::<serde_json::Value>(cell) {
            Err(_) if cell != "NaN" => format!("{name:?}:{cell:?}"),
            _ => format!("{name:?}:{cell}"),
        };
        logs[0] += &format!("{row}\n");
        logs[1] += &format!("{{{}}}\n", cells().map(entry).collect::<Vec<_>>().join(","));
        logs[2] += &(cells().map(|(name, cell)| format!("{name}={cell:?} ")).collect::<String>() + "\n");
    }
    logs
}

/// Checks a table before and after a conversion, which must preserve the verdict.
#[track_caller]
pub(super) fn assert_table(table: &str, model: &str, expected: Judgement) {
    for log in forms(table).iter() {
        assert_with_conversion(log, model, expected);
    }
}

#[track_caller]
fn assert_with_conversion(log: &str, model: &str, expected: Judgement) {
    assert_log(log, "", model, expected);
    let mut converted = Vec::new();
    write_recording(&import(log, "").unwrap(), ExportFormat::Edn, &mut converted).unwrap();
    assert_log(&String::from_utf8(converted).unwrap(), "", model, expected);
}

/// Checks that the table holds with `?` replaced by `correct`, and is violated with `broken`.
#[track_caller]
pub(super) fn assert_both(table: &str, model: &str, correct: &str, broken: &str) {
    assert_table(&table.replace('?', correct), model, Holds);
    assert_table(&table.replace('?', broken), model, Violated);
}

#[test]
fn logfmt_may_have_a_prefix_quotes_and_lists() {
    let log = "starting\n2024/05/06 07:08:09 INFO done client=1 op=put key=a value=\"x \\\" y\" start=1 end=2\r\n\
               [WARN] client=1, op=put, key=a, value=z, start=3, end=4, err=deadline exceeded\n\
               client=2 op=get key=a value=? start=5 end=6 tags=[n1 n2]\n";
    assert_log(&log.replace('?', r#""x \" y""#), "", REGISTER, Holds);
    assert_log(&log.replace('?', ""), "", REGISTER, Violated);
    for (value, problem) in [("x y", "put quotes"), ("z op=put", "twice"), ("\"z", "never closed")] {
        assert!(import(&log.replace('?', value), "").unwrap_err().contains(problem), "{value}");
    }
}

#[test]
fn other_lines_are_skipped_unless_they_may_be_operations() {
    for (value, expected) in [(2, Holds), (1, Violated)] {
        let [_, json, logfmt] = forms(&format!("op,key,value; put,k1,1; put,k1,2; get,k1,{value}"));
        for (log, message, hidden) in [
            (json, r#"{"msg":"failed to read config","status":"up","client":1}"#, r#"{"data":{"op":"put"}}"#),
            (logfmt, "level=error msg=reconnecting version=3 duration=5", "client=1 action=put object=k1"),
        ] {
            for line in
                [message, "=== RUN   TestLoad", "Load test 7", "[main] starting 4 clients", "ok  \texample/kv\t0.1s"]
            {
                assert_log(&format!("{line}\n{}", log.replace('\n', &format!("\n{line}\n"))), "", REGISTER, expected);
            }
            for line in [hidden, "client 1: put k1 timed out", "1,put,k2,3,5,6", r#"ue":3,"start":5}"#, "op=put k=1"] {
                assert!(import(&format!("{log}{line}\n"), "").is_err(), "{line}");
            }
        }
    }
}

#[test]
fn a_logfmt_line_that_is_cut_off_is_not_an_unrelated_message() {
    let log = "msg=done client=1 op=put value=1 start=1 end=2\nmsg=done client=2 op=get value=2 start=5 end=6\n";
    for rest in ["ms", "msg=do", "msg=done client=1 o", "msg=done client=1 op=put val"] {
        let imported = Settings::default().read(&mut [("", &mut format!("{log}{rest}").as_bytes())]);
        assert!(imported.description.doubt.is_some(), "{rest}");
    }
    assert!(import(&format!("msg=done client=1\n{log}"), "").is_err());
}

#[test]
fn only_a_log_level_that_reports_an_error_is_an_outcome() {
    let table = "level,msg,op,value; INFO,done,put,1; ?,put,2; INFO,done,get,1";
    assert_both(table, REGISTER, "ERROR,gave up", "INFO,value of the store set");
    assert_both(table, REGISTER, "warn,timed out", "warn,slow");
    assert_both("level,op,value; info,put,1; info,put,2; error,get,?", REGISTER, "2", "1");
}

#[test]
fn grpc_status_numbers_are_outcomes() {
    for field in ["grpc_status", "grpc.code", "code", "status"] {
        assert_both(&format!("op,value,{field}; put,1,0; get,1,0; get,,?"), REGISTER, "14", "5");
    }
    assert_both("op,value,grpc_code; put,1,0; put,2,?; get,2,0", REGISTER, "4", "9");
}

#[test]
fn times_of_day_may_pass_midnight() {
    let rows = ["1,put,1,23:59:58,23:59:59", "1,put,2,11:59:59.5 PM,0:00:00.1", "2,get,?,00:00:01,00:00:02"];
    for order in [[0, 1, 2], [2, 1, 0]] {
        let log = format!("client,op,value,start,end\n{}\n", order.map(|row| rows[row]).join("\n"));
        assert_log(&log.replace('?', "2"), "", REGISTER, Holds);
        assert_log(&log.replace('?', "1"), "", REGISTER, Violated);
    }
}

#[test]
fn a_namespace_is_part_of_the_key() {
    assert_both("op,bucket,key,value; put,a,k,1; put,b,k,2; get,a,k,?", REGISTER, "1", "2");
    assert_both("op,db,key,value; put,a,k,1; put,a,k,2; get,b,k,?", REGISTER, "2", "1");
    assert_both("op,key,field,value; hset,k,a,1; hset,k,b,2; hget,k,a,?", REGISTER, "1", "2");
    assert_both("op,key,value; put,k,1; get,k,1; get,b'k',?", REGISTER, "1", "");
}

#[test]
fn a_suggested_map_gives_the_right_verdict() {
    for table in [
        "op,bucket,name,value; put,a,k,1; put,a,k,2; put,b,k,3; put,a,j,4; get,a,k,?",
        "op,db,key,value; put,a,k,1; put,a,k,2; put,b,k,3; get,a,k,?",
        "op,db,key,value; put,0,k,2; put,1,k,1; get,0,k,?",
        "op,column,key,value; put,a,k,2; put,b,k,1; get,a,k,?",
        "op,user,key,value; put,a,k,2; get,a,k,2; put,b,k,3; get,b,k,3; put,b,k,4; get,b,k,4; put,b,k,1; get,b,k,1; get,a,k,?",
        "op,value,rc; put,1,0; put,2,0; put,3,1; get,?,0",
        "op,value,priority; put,1,INFO; put,2,INFO; put,3,ERROR; get,?,INFO",
        "op,value,has_error; put,1,false; put,2,false; put,3,true; get,?,false",
        "op,value,lost; put,1,false; put,2,false; put,3,true; get,?,false",
        "op,value,msg; put,1,wrote it; put,2,done; put,3,request timed out; get,?,got it",
    ] {
        // A constant key keeps the other fields from being candidates for that role.
        let keyed = table.replace("op,value", "op,key,value").replace("put,", "put,k,").replace("get,", "get,k,");
        let table = if table.starts_with("op,value") { &keyed } else { table };
        for (value, expected) in [("2", Holds), ("1", Violated)] {
            for log in forms(&table.replace('?', value)) {
                let error = import(&log, "").expect_err(&log);
                let map = error.split('`').find_map(|code| code.strip_prefix("--map ")).expect(&error);
                assert_log(&log, map, REGISTER, expected);
            }
        }
    }
}

#[test]
fn all_models_share_the_function_names() {
    for [put, delete, get] in [["put", "remove", "get"], ["INSERT", "DELETE", "SELECT"], ["PutItem", "erase", "fetch"]]
    {
        assert_both(&format!("op,key,value; {put},k,x; {get},k,x; {delete},k,; {get},k,?"), REGISTER, "", "x");
    }
    assert_both("op,value; read-init,0; write,1; read-init,?", REGISTER, "1", "0");
    assert_both("op,value; publish,a; publish,b; receive,a; receive,?; receive,", "total-queue", "b", "");
    assert_both("op,value; SADD,1; SMEMBERS,?", "set", "[1]", "[]");
    assert_both("op,member,result; SADD,7,1; SADD,7,0; SMEMBERS,,?", "set", "[7]", "[]");
    assert_both("op,value; INCRBY,5; INCRBY,2; GET,?", "counter", "7", "5");
}

#[test]
fn other_models_and_ignored_functions_get_the_names_of_the_file() {
    let [log, ..] = forms("op,key,value; put,k,x; remove,k,; SELECT,k,");
    let mut ignoring = Settings::default();
    ignoring.interpret_for_built_in_models(&["remove".to_owned(), "SELECT".to_owned()]);
    for settings in [Settings::default(), ignoring] {
        let records = settings.read(&mut [("", &mut log.as_bytes())]).recording.unwrap().records;
        assert_eq!([&*records[2].f, &*records[4].f], ["remove", "SELECT"]);
    }
}

#[test]
fn an_update_needs_a_row() {
    assert_both("op,key,value; INSERT,k,x; SELECT,k,x; DELETE,?,; UPDATE,k,y; SELECT,k,", REGISTER, "k", "j");
    assert_both("op,key,value; INSERT,k,x; UPDATE,k,y; SELECT,k,?", REGISTER, "y", "x");
    assert_both("op,key,value,rows; INSERT,k,x,1; UPDATE,?; SELECT,k,x,1", REGISTER, "j,y,0", "k,y,1");
}

#[test]
fn a_delete_that_found_nothing_is_an_observation() {
    for (field, other, missing) in [
        ("status", "200", "404"),
        ("error", "", "no such key"),
        ("result", "", "0"),
        ("result", "", "(integer) 0"),
        ("result", "", "false"),
        ("found", "", "false"),
        ("rows_affected", "1", "0"),
    ] {
        let table = format!("op,key,value,{field}; put,k,x,{other}; get,k,x,{other}; remove,?,,{missing}");
        assert_both(&table, REGISTER, "j", "k");
    }
    assert_both(
        "op,key,value,found; put,k,x,false; get,k,x,true; delete,k,,false; get,k,?",
        REGISTER,
        ",false",
        "x,true",
    );
    assert_both("op,value,status,attempt; put,x,200,1; get,x,200,1; delete,,404,?", REGISTER, "2", "1");
}

#[test]
fn a_deleted_key_cannot_be_deleted_again() {
    for field in ["deleted", "rows_affected", "result"] {
        let start = format!("op,value,{field},status; put,x,,ok; get,x,,ok; delete,,1,ok");
        assert_both(&format!("{start}; delete,,?,ok"), REGISTER, "0", "1");
        assert_both(&format!("{start}; put,y,,?; delete,,1,ok"), REGISTER, "timeout", "fail");
    }
    assert_table("op,value,applied; put,x,true; get,x,true; delete,,true; delete,,true", REGISTER, Holds);
}

#[test]
fn a_completion_without_a_function_may_report_a_missing_key() {
    let log = "client,event,op,key,value,status\n1,start,put,k,x,\n1,end,,,,200\n1,start,get,k,,\n1,end,,,x,200\n\
               1,start,?,,\n1,end,,,,404\n";
    for f in ["get", "delete"] {
        assert_log(&log.replace('?', &format!("{f},j")), "", REGISTER, Holds);
        assert_log(&log.replace('?', &format!("{f},k")), "", REGISTER, Violated);
    }
}

#[test]
fn a_compare_and_set_that_was_not_applied_has_no_effect() {
    let table = "op,key,expected,value,applied; write,k,,1,true; cas,k,3,2,false; read,k,,?,true";
    assert_both(table, REGISTER, "1", "2");
    for log in forms(&table.replace('?', "2").replace('3', "1")) {
        assert_log(&log, "outcome=applied", REGISTER, Violated);
        assert_log(&log.replace("applied", "good"), "outcome=good", REGISTER, Unknown);
    }
    assert_both(
        "op,expected,value,applied,err; write,,1,false,; cas,1,2,false,?; read,,2,false,",
        REGISTER,
        "timeout",
        "",
    );
}

#[test]
fn an_increment_may_log_the_new_total() {
    assert_both("op,value; incr,1; incr,2; incr,?; get,?", "counter", "3", "2");
    assert_both("op,value; incr,1; incr,1; incr,1; get,?", "counter", "3", "1");
    assert_both("op,value; increment,1; increment,2; get,?", "counter", "3", "2");
    assert_both("op,amount,value; incr,5,5; incr,2,7; get,,?", "counter", "7", "5");
    assert_table("op,value; incr,101; incr,102; get,102", "counter", Unknown);
}

#[test]
fn a_word_for_a_missing_value_is_nil_unless_it_was_written() {
    for word in ["NaN", "nan", "<NA>", "(empty)", "-1"] {
        assert_both(&format!("op,value; get,{word}; put,1; get,?"), REGISTER, "1", word);
    }
    assert_both("op,value; get,?; put,none; get,none", REGISTER, "", "none");
}

#[test]
fn reads_in_another_notation_are_reported() {
    for value in ["b'v1'", "Some(v1)", "djE=", "0x7631", "V1", "p; get,q; get,r"] {
        for log in forms(&format!("op,value; put,v1; get,{value}")) {
            assert!(import(&log, "").expect_err(&log).contains("no read matches any write"));
        }
    }
    assert_table("op,value; put,v1; get,v12", REGISTER, Violated);
    assert_table("op,value; put,v1; get,v1; get,b'v1'", REGISTER, Violated);
}

#[test]
fn a_scan_ends_at_the_limit_in_its_own_field() {
    for (limit, expected) in [("1", Holds), ("\"1\"", Holds), ("2", Violated), ("0", Violated)] {
        let log = format!(
            r#"{{"client":1,"op":"write","key":"r1","value":1,"start":1,"end":2}}
{{"client":1,"op":"write","key":"r2","value":2,"start":3,"end":4}}
{{"client":1,"op":"scan","key":"r","limit":{limit},"value":[["r1",1]],"start":5,"end":6}}"#
        );
        assert_log(&log, "", "scans", expected);
    }
}

#[test]
fn a_key_may_vanish_only_after_its_time_to_live() {
    for (field, short, long) in [("ttl_ms", "1500", "2500"), ("ttl", "1.5s", "1m"), ("expires_at", "2500", "3500")] {
        assert_both(&format!("op,value,{field}; put,x,?; get,x,; get,,"), REGISTER, short, long);
    }
    assert_both("op,value,ttl_s; put,x,1; put,y,?; get,y,; get,,", REGISTER, "1", "0");
    assert_both("op,value,ttl_s; put,x,1; get,x,; get,,; get,?,", REGISTER, "", "x");
    assert_both("op,expected,value,ttl_s; put,,x,?; cas,null,y,; get,,y,", REGISTER, "1", "9");
    let late = "op,value,ttl_ms; put,x,?; get,x,; get,x,; get,x,; get,x,";
    assert_table(&late.replace('?', "2500"), REGISTER, Holds);
    assert_table(&late.replace('?', "500"), REGISTER, Unknown);
    super::readings::assert_options(&late.replace('?', "500"), REGISTER, [Holds, Violated]);
    assert_table("op,value,ttl; put,x,60; get,x,; get,,", REGISTER, Unknown);
    assert_table("op,value,ttl_s; add,5,1; get,5,; get,0,", "counter", Unknown);
}

#[test]
fn a_lock_is_free_only_after_its_lease() {
    assert_both("thread,op,lease_ms; a,lock,?; b,lock,5000; a,unlock,; b,unlock,", "mutex", "300", "1500");
    assert_both("thread,op,lease_ms; a,lock,1500; a,renew,?; b,lock,5000", "mutex", "500", "");
    assert_both("thread,op,lease_ms; a,lock,300; a,lock,?; b,lock,5000", "mutex", "10", "1500");
    assert_both("thread,op,ttl_s,status; a,lock,9,ok; a,renew,1,?; b,lock,9,ok", "mutex", "timeout", "fail");
    assert_both(
        "thread,op,ttl_s,status; a,lock,1,ok; b,lock,1,ok; a,lock,9,?; a,renew,9,ok",
        "mutex",
        "timeout",
        "fail",
    );
    assert_table("thread,op,lease_id; a,lock,7001; b,lock,7002", "mutex", Unknown);
}

#[test]
fn offsets_and_revisions_may_have_their_own_fields() {
    for [send, poll] in [["send", "poll"], ["publish", "consume"], ["append", "read"]] {
        let table = format!("thread,op,value,offset; a,{send},x,0; a,{send},y,?; b,{poll},x,0; b,{poll},y,?");
        assert_both(&table, "log", "1", "0");
    }
    let partitions =
        "op,topic,partition,key,value,offset; send,t,0,p,x,0; send,t,?,q,y,0; poll,t,0,p,x,0; poll,t,?,q,y,0";
    assert_both(partitions, "log", "1", "0");

    let revisions = "op,key,value,revision; put,k,x,40; put,j,y,41; get,k,x,40; put,m,z,?";
    assert_both(revisions, "monotonic-revisions", "42", "3");
    let versions = "op,key,value,version; put,k,x,1; put,k,y,2; put,j,x,1; get,k,y,?";
    assert_both(versions, "monotonic-revisions", "2", "1");
}

#[test]
fn only_a_missing_key_is_a_read_of_nil() {
    for (other, key) in [
        ("dial tcp: lookup n1: no such host", "KeeperErrorCode = NoNode for /k"),
        ("connection refused", "key session-1 does not exist"),
        ("leader not found", "etcdserver: key not found"),
    ] {
        assert_both("op,value,error; put,1,; get,1,; get,,?", REGISTER, other, key);
    }
    assert_both("op,value,grpc_code,error; put,1,0,; get,1,0,; get,,?,not found", REGISTER, "14", "5");
}

#[test]
fn the_timeout_of_a_lock_may_be_its_lease() {
    let table = "thread,op,timeout_ms; a,lock,?; b,lock,5000; a,unlock,; b,unlock,";
    assert_table(&table.replace('?', "5000"), "mutex", Violated);

    for log in forms(&table.replace('?', "300")) {
        for (map, expected) in [("", Unknown), ("ttl=timeout_ms", Holds), ("ttl=", Violated)] {
            assert_log(&log, map, "mutex", expected);
        }
    }
}

#[test]
fn each_consumer_group_may_receive_a_message() {
    let table = "op,topic,group,value; publish,t,,a; consume,t,g1,a; consume,t,?,a";
    assert_table(&table.replace('?', "g1"), "queue", Violated);
    assert_table(&table.replace('?', "g2"), "queue", Unknown);
}

#[test]
fn the_time_of_a_logger_is_suggested_as_the_end() {
    let log = "ts=2024-05-06T10:00:00.010Z level=info client=1 op=put value=a duration=1ms\n";
    for (log, expected) in [(log.to_owned(), "end=ts"), (log.replace("level=info ", ""), "start=ts")] {
        let error = import(&log, "").unwrap_err();
        assert_eq!(error.split('`').find_map(|code| code.strip_prefix("--map ")), Some(expected), "{error}");
    }
}

#[test]
fn a_time_that_follows_from_a_duration_is_only_as_precise_as_its_parts() {
    for (fields, write, read, expected) in [
        // The read could have begun at 7.9 ms, and then overlaps the write.
        ("start_ms,latency_ms", "8,0.4", "7,0.6", Unknown),
        ("start_ms,latency_ms", "9,0.4", "7,0.6", Violated),
        ("start_ms,latency_ms", "8.01,0.41", "7.01,0.61", Violated),
        ("start_ms,latency_ms", "7.81,1", "7.01,0", Unknown),
        ("end_ms,latency_ms", "8,0.4", "7,0.6", Unknown),
        ("start_ms,latency_ms", "7,0.4", "8,0.6", Holds),
    ] {
        let log = format!("client,op,key,value,{fields}\na,put,x,v1,1,0\na,put,x,v2,{write}\nb,get,x,v2,{read}\n");
        assert_with_conversion(&log, REGISTER, expected);
    }
}

#[test]
fn decimal_times_next_to_a_duration_are_seconds_unless_they_suit_milliseconds() {
    let log = |field: &str, rows: &str| format!("client,op,key,value,start,{field}\n{rows}");
    let rows = "a,put,x,v1,0.105,12.5U\na,put,x,v2,0.405,14.25U\nb,get,x,v1,TIME,8.75U\n";
    for (field, unit) in [("latency_ms", ""), ("latency", "ms")] {
        let rows = rows.replace('U', unit);
        assert_with_conversion(&log(field, &rows.replace("TIME", "0.410")), REGISTER, Holds);
        assert_with_conversion(&log(field, &rows.replace("TIME", "0.605")), REGISTER, Violated);
    }

    let rows = "a,put,x,v1,105.5,12.5\na,put,x,v2,120.5,14.25\nb,get,x,v1,125.5,8.75\n";
    let error = import(&log("latency_ms", rows), "").unwrap_err();
    assert!(error.contains("--time-unit"), "{error}");
}

#[test]
fn rounded_times_do_not_make_a_client_overlap_itself() {
    for time in ["start_ms", "end_ms"] {
        let rows = "a,put,x,v1,5,0.1\na,put,x,v2,5,0.4\na,get,x,v2,5,0.2\na,put,x,v3,8,0.2\na,get,x,?,11,0.2\n";
        let log = format!("client,op,key,value,{time},latency_ms\n{rows}");
        assert_with_conversion(&log.replace('?', "v3"), REGISTER, Holds);
        assert_with_conversion(&log.replace('?', "v1"), REGISTER, Violated);
    }
}
