//! Logs as applications write them: each test has a valid and a broken history of one kind, or a
//! log that must be refused.

use std::io::Read;

use hearsay_checkers::import::{Imported, Settings, TimeUnit};
use hearsay_checkers::record::Recording;
use hearsay_checkers::{Case, CheckOptions, Judgement, Verdict, judge};

use Judgement::{Holds, Violated};

fn import(files: &[&str], settings: &Settings) -> Imported {
    let mut readers: Vec<&[u8]> = files.iter().map(|file| file.as_bytes()).collect();
    let mut named: Vec<(&str, &mut dyn Read)> =
        ["a", "b", "c"].into_iter().zip(&mut readers).map(|(name, reader)| (name, reader as _)).collect();
    settings.read(&mut named)
}

fn mapped(map: &str) -> Settings {
    let mut settings = Settings::default();
    settings.map = map.parse().unwrap();
    settings
}

fn read_with(text: &str, settings: &Settings) -> Recording {
    import(&[text], settings).recording.unwrap_or_else(|error| panic!("{error}\n{text}"))
}

fn read(text: &str) -> Recording {
    read_with(text, &Settings::default())
}

fn refusal(text: &str) -> String {
    import(&[text], &Settings::default()).recording.expect_err(text).to_string()
}

fn verdict(recording: Recording, model: &str) -> Verdict {
    let case = Case { recording: Some(recording), ..Case::default() };
    judge(&case, &[model], &CheckOptions::default()).unwrap().remove(0)
}

fn linearizable(recording: Recording) -> Judgement {
    verdict(recording, "linearizable").judgement
}

/// Checks that the log holds with `?` replaced by `fresh`, and is violated with `stale`.
#[track_caller]
fn assert_both(log: &str, fresh: &str, stale: &str) {
    assert_eq!(linearizable(read(&log.replace('?', fresh))), Holds, "{log}");
    assert_eq!(linearizable(read(&log.replace('?', stale))), Violated, "{log}");
}

/// Two writes and a later read, whose value is `?`. The columns are client, op, key, value, start
/// and end.
const ROWS: &str = "0,write,x,1,10,20\n0,write,x,2,30,40\n1,read,x,?,50,60\n";
const HEADER: &str = "client,op,key,value,start,end\n";

/// Converts a table to JSON lines. An empty cell is an absent field.
fn json(table: &str) -> String {
    let mut lines = table.lines();
    let names: Vec<&str> = lines.next().unwrap().split(',').collect();
    let object = |line: &str| {
        let entry = |(name, cell): (&&str, &str)| match cell {
            "" => None,
            "true" | "false" | "?" => Some(format!("\"{name}\":{cell}")),
            _ if cell.parse::<u64>().is_ok() => Some(format!("\"{name}\":{cell}")),
            _ => Some(format!("\"{name}\":\"{cell}\"")),
        };
        format!("{{{}}}\n", names.iter().zip(line.split(',')).filter_map(entry).collect::<Vec<_>>().join(","))
    };
    lines.map(object).collect()
}

/// The table as CSV, as JSON lines and as a JSON array.
fn forms(table: &str) -> [String; 3] {
    [table.to_owned(), json(table), format!("[{}]", json(table).trim_end().replace('\n', ",\n"))]
}

#[test]
fn the_usual_names_of_start_and_end_work_in_every_format() {
    for times in ["start,end", "call,return", "startTime,endTime", "started_at,finished_at", "Start (ms),End (ms)"] {
        for log in forms(&format!("client,op,key,value,{times}\n{ROWS}")) {
            assert_both(&log, "2", "1");
        }
    }
}

#[test]
fn an_operation_may_have_a_duration_instead_of_an_end() {
    let log = "client,op,key,value,start_ms,latency_us\n0,write,x,1,10,900\n0,write,x,2,30,?\n1,read,x,1,50,900\n";
    assert_both(log, "25000", "900");
    assert_both("client,op,value,end_ms,took_ms\n0,write,1,10,1\n0,write,2,30,1\n1,read,1,50,?\n", "25", "1");
    assert!(refusal(&log.replace("latency_us", "latency").replace('?', "9")).contains("this duration has no unit"));
}

#[test]
fn results_may_have_a_field_of_their_own() {
    for name in ["result", "output", "response"] {
        let operations = "0,set,x,1,OK,10,20\n0,SET,x,2,OK,30,40\n1,get,x,,?,50,60\n";
        let events = "0,put,invoke,1,\n0,put,ok,,\n0,put,invoke,2,\n0,put,ok,,\n1,get,invoke,,\n1,get,ok,,?\n";
        for table in [
            format!("client,op,key,value,{name},start,end\n{operations}"),
            format!("client,op,status,value,{name}\n{events}"),
        ] {
            for log in forms(&table).iter() {
                assert_both(log, "2", "1");
            }
        }
    }
}

#[test]
fn a_result_field_may_hold_the_outcome() {
    let log = "client,op,key,value,result,start,end\n0,write,x,1,ok,10,20\n0,write,x,2,?,30,40\n1,read,x,1,ok,50,60\n";
    assert_both(log, "timeout", "ok");
}

#[test]
fn porcupine_operations_are_read_with_names_and_with_codes() {
    let log = r#"[{"ClientId":0,"Input":{"Op":GET,"Key":"x","Value":""},"Call":1,"Output":{"Value":""},"Return":2},
        {"ClientId":0,"Input":{"Op":PUT,"Key":"x","Value":"a"},"Call":10,"Output":{},"Return":20},
        {"ClientId":0,"Input":{"Op":PUT,"Key":"x","Value":"b"},"Call":30,"Output":{"Value":""},"Return":40},
        {"ClientId":1,"Input":{"Op":GET,"Key":"x","Value":""},"Call":50,"Output":{"Value":"?"},"Return":60}]"#;
    assert_both(&log.replace("GET", "\"get\"").replace("PUT", "\"put\""), "b", "a");
    assert_both(&log.replace("GET", "0").replace("PUT", "1"), "b", "a");
    assert_both(&log.replace("GET", "0").replace("PUT", "2"), "ab", "a");
    assert!(refusal(&log.replace("GET", "1").replace("PUT", "0")).contains("1 is not a function"));
}

#[test]
fn a_write_that_ended_in_an_error_may_or_may_not_have_taken_effect() {
    for (field, success, error) in [
        ("error", "", "timeout"),
        ("error", "<nil>", "connection refused"),
        ("success", "true", "false"),
        ("ok", "1", "0"),
        ("status", "ok", "error"),
        ("status", "200", "503"),
    ] {
        for read_value in ["1", "2"] {
            let rows =
                format!("0,write,x,1,10,20,{success}\n0,write,x,2,30,40,?\n1,read,x,{read_value},50,60,{success}\n");
            for log in forms(&format!("client,op,key,value,start,end,{field}\n{}", rows.replace('?', error))) {
                assert_eq!(linearizable(read(&log)), Holds, "{log}");
            }
        }
    }
}

#[test]
fn a_write_that_certainly_failed_must_not_be_read() {
    let log =
        "client,op,value,start,end,status,error\n0,write,1,10,20,ok,\n0,write,2,30,40,failed,?\n1,read,2,50,60,ok,\n";
    assert_both(log, "i/o timeout", "invalid request");
    assert_both(log, "leader changed", "");
    assert!(refusal(&log.replace("error", "reason").replace('?', "timeout")).contains("`--map error=reason`"));
}

#[test]
fn a_read_with_an_error_has_no_result_unless_the_key_was_not_found() {
    let log = "client,op,value,start,end,error\n0,write,1,10,20,\n1,read,1,30,40,\n1,read,,50,60,?\n";
    for not_found in ["key not found", "sql: no rows in result set", "NoNodeException", "404 Not Found"] {
        assert_both(log, "timeout", not_found);
    }
    assert_both(log, "host not found", "NotFound");
    assert_both("client,op,value,found,start,end\n0,put,1,false,1,2\n1,get,1,?,3,4\n", "true", "false");
}

#[test]
fn an_acknowledged_write_does_not_become_indeterminate() {
    for (fields, write, read) in
        [("ok", "", "true"), ("success,error", "true,retried once", "true,"), ("err", "ErrNone", "ErrNone")]
    {
        let rows = format!("0,put,1,1,2,{write}\n0,put,2,3,4,{write}\n1,get,?,5,6,{read}\n");
        assert_both(&format!("client,op,value,start,end,{fields}\n{rows}"), "2", "1");
    }
}

#[test]
fn return_codes_and_error_output_are_not_values() {
    assert_both("client,op,value,result,start,end\n0,put,1,0,1,2\n0,put,2,0,3,4\n1,get,?,0,5,6\n", "2", "1");
    let output = "client,op,value,output,start,end\n0,put,1,,1,2\n1,get,,1,3,4\n1,get,,?,5,6\n";
    assert_both(output, "curl: (28) Operation timed out", "(nil)");
    let codes = "client,op,value,start,end,rc\n0,put,1,1,2,0\n1,get,,3,4,124\n1,get,1,5,6,0\n";
    assert!(refusal(codes).contains("`--map error=rc`"));
    assert_eq!(linearizable(read_with(codes, &mapped("error=rc"))), Holds);
}

#[test]
fn a_field_that_first_appears_after_the_sample_still_counts() {
    let writes: String = (1..=12_000)
        .map(|n| format!("{{\"client\":0,\"op\":\"write\",\"value\":{n},\"start\":{n}0,\"end\":{n}5}}\n"))
        .collect();
    let read = r#"{"client":1,"op":"read","result":12000,"start":200000,"end":200001}"#;
    let timeout = r#"{"client":1,"op":"read","start":200002,"end":200003,"error":"timeout"}"#;
    let recording = self::read(&format!("{writes}{read}\n{timeout}\n"));
    let operations = recording.operations().unwrap().all;
    let [.., read, timeout] = operations.as_slice() else { panic!("too few operations") };
    assert_eq!((read.value().as_int(), timeout.is_ok()), (Some(12_000), false));
}

#[test]
fn missing_values_have_many_spellings() {
    for nil in ["(nil)", "<nil>", "None", "NULL"] {
        for log in forms(&format!("{HEADER}2,read,x,{nil},1,2\n{ROWS}")) {
            assert_both(&log, "2", "1");
        }
    }
}

#[test]
fn keys_and_values_are_compared_as_text() {
    for (old, new) in [("7", "007"), ("1.1", "1.10"), ("12345e678", "12345e679"), ("red", "green")] {
        let log = format!("{HEADER}0,write,x,{old},10,20\n0,write,x,{new},30,40\n1,read,x,?,50,60\n");
        assert_both(&log, new, old);
    }
    let keys = read(&format!("{HEADER}0,write,7,1,10,20\n0,write,007,2,30,40\n1,read,7,1,50,60\n"));
    assert!(keys.notes.iter().any(|note| note.contains("the keys 7 (line 2) and 007 (line 3)")), "{:?}", keys.notes);
    assert_eq!(linearizable(keys), Holds);
    assert_both(&json(&format!("{HEADER}{ROWS}")), "\"2\"", "\"02\"");
}

#[test]
fn a_counter_reads_its_numbers_in_any_spelling() {
    let log = "client,op,value,start,end\n0,add,05,10,20\n0,add,2.0,30,40\n1,read,?,50,60\n";
    let counter = |total: &str| verdict(read(&log.replace('?', total)), "counter").judgement;
    assert_eq!([counter("007"), counter("5")], [Holds, Violated]);
}

#[test]
fn text_values_get_the_same_verdicts_and_explanations_as_numbers() {
    let log = format!(
        "{HEADER}0,write,x,A,1,2\n1,read,x,A,3,4\n0,write,x,B,5,6\n0,read,x,B,7,8\n1,read,x,B,9,10\n1,read,x,?,11,12\n"
    );
    for model in hearsay_checkers::REGISTER_MODELS.iter().map(|model| model.name) {
        for last in ["A", "B"] {
            let with = |a: &str, b: &str| verdict(read(&log.replace('?', last).replace('A', a).replace('B', b)), model);
            let numbers = with("777", "888");
            let texts = with("red", "green");
            assert_eq!(texts.judgement, numbers.judgement, "{model}");
            let expected = numbers.explanation.join(" ").replace("777", "\"red\"").replace("888", "\"green\"");
            assert_eq!(texts.explanation.join(" "), expected, "{model}");
        }
    }
}

#[test]
fn the_unit_of_unix_times_is_detected_and_reported() {
    for (zeros, unit) in [("", "seconds"), ("000", "milliseconds"), ("000000", "microseconds")] {
        let recording = read(&format!("{HEADER}0,write,x,1,1715000000{zeros},1715000002{zeros}\n"));
        assert_eq!(recording.records[1].time, Some(1_715_000_002_000_000_000));
        assert!(recording.notes.iter().any(|note| note.contains(&format!("Unix {unit}"))), "{:?}", recording.notes);
    }
    let mut settings = Settings::default();
    settings.time_unit = Some(TimeUnit::Milliseconds);
    assert_eq!(read_with(&format!("{HEADER}0,write,x,1,10,20\n"), &settings).records[1].time, Some(20_000_000));
    let untimed = import(&["process,type,f,value\n0,ok,read,1\n"], &settings).recording;
    assert!(untimed.unwrap_err().to_string().contains("--time-unit has no effect"));
}

#[test]
fn operations_with_equal_times_overlap_whatever_the_order_of_the_rows() {
    assert_both(&format!("{HEADER}0,write,x,1,10,20\n0,write,x,2,30,40\n1,read,x,1,?,60\n"), "40", "41");
}

#[test]
fn operations_without_a_client_keep_their_own_start_and_end() {
    // If the two reads swapped their starts, the history would be linearizable.
    let log = "op,value,start,end\nwrite,1,10,20\nread,2,21,70\nwrite,2,30,40\nread,?,50,60\n";
    assert_both(log, "2", "1");
}

#[test]
fn times_outrank_an_index_that_only_counts_rows() {
    let rows = "0,1,invoke,read,,50\n1,1,ok,read,?,60\n2,0,invoke,write,1,10\n3,0,ok,write,1,20\n";
    assert_both(&format!("index,client,type,op,value,time\n{rows}"), "1", "");
}

#[test]
fn titles_and_repeated_headers_are_skipped() {
    let second = "--- client 1 ---\nend,start,value,key,op,client\n60,50,?,x,read,1\n";
    for title in ["=== load test ===", "[run 7]", "# exported", "Run of May, all clients"] {
        assert_both(&format!("{title}\n{HEADER}0,write,x,1,10,20\n{HEADER}0,write,x,2,30,40\n{second}"), "2", "1");
    }
}

#[test]
fn a_last_line_that_is_cut_off_anywhere_never_causes_a_certain_violation() {
    for (header, rows) in [
        (
            "client,op,key,start,end,value",
            "0,write,x,1,2,3\n0,write,x,10,20,333\n1,read,x,30,40,333\n1,read,x,50,60,333",
        ),
        (
            "client,op,key,value,start,end",
            "0,write,x,1,1,2\n1,read,x,2,3,5000\n1,read,x,2,6000,7000\n0,write,x,2,4,4000",
        ),
        ("client,op,value,start,end,error", "0,write,1,10,20,\n1,read,1,30,40,\n1,read,,50,60,timeout"),
    ] {
        let log = format!("{header}\n{rows}");
        for end in log.rfind('\n').unwrap() + 2..=log.len() {
            let mut settings = Settings::default();
            let Imported { description, recording, .. } = import(&[&log[..end]], &settings);
            if linearizable(recording.unwrap()) == Violated {
                assert!(description.doubt.is_some(), "{}", &log[..end]);
                settings.drops_doubtful = true;
                assert_ne!(linearizable(read_with(&log[..end], &settings)), Violated, "{}", &log[..end]);
            }
        }
    }
}

#[test]
fn a_complete_last_line_without_a_line_end_counts() {
    for log in [
        format!("{HEADER}{}", ROWS.trim_end()),
        "client,op,start,end,value\n0,write,10,20,1\n0,write,30,40,2\n1,read,50,60,?".to_owned(),
    ] {
        assert_both(&log, "2", "1");
        assert_eq!(import(&[&log.replace('?', "1")], &Settings::default()).description.doubt, None);
    }
}

#[test]
fn nul_bytes_are_skipped_only_at_the_end() {
    for log in forms(&format!("{HEADER}{ROWS}")) {
        let padded = format!("{log}{}", "\0".repeat(300_000));
        assert_both(&padded, "2", "1");
        assert!(read(&padded.replace('?', "2")).notes[0].contains("300000 NUL bytes"));
        assert!(refusal(&format!("{padded}{log}").replace('?', "2")).contains("NUL bytes in the middle"));
    }
}

#[test]
fn each_client_may_have_a_file_of_its_own() {
    for (client, id) in [("", ""), ("client,", "0,")] {
        let header = format!("{client}op,value,start,end\n");
        let writer = format!("{header}{id}write,1,10,20\n{id}write,2,30,40\n");
        for (value, expected) in [(2, Holds), (1, Violated)] {
            let reader = json(&format!("{header}{id}read,1,15,35\n{id}read,{value},50,60\n"));
            assert_eq!(linearizable(import(&[&reader, &writer], &Settings::default()).recording.unwrap()), expected);
        }
    }
    // Without times, the order of the arguments must not become the order of the operations.
    let files = ["type,f,value\ninvoke,read,\nok,read,1\n", "type,f,value\ninvoke,write,1\nok,write,1\n"];
    assert_ne!(linearizable(import(&files, &Settings::default()).recording.unwrap()), Violated);
}

#[test]
fn an_empty_role_with_a_candidate_is_refused_and_the_suggested_map_works() {
    let events =
        "0,invoke,write,1,1\n0,ok,write,1,2\n0,invoke,write,2,5\n0,ok,write,2,6\n1,invoke,read,,3\n1,ok,read,1,4\n";
    for (table, map) in [
        ("client,op,object,value,start,end\n0,write,x,1,1,2\n0,write,y,2,3,4\n1,read,x,1,5,6\n", "key=object"),
        ("client,op,key,data,start,end\n0,write,x,1,1,2\n1,read,x,1,5,6\n", "value=data"),
        ("client,op,key,value,body,start,end\n0,write,x,1,,1,2\n1,read,x,,1,5,6\n", "result=body"),
        ("client,op,key,value,t0,t1\n0,write,x,1,1,2\n1,read,x,1,5,6\n", "start=t0,end=t1"),
        ("client,verb,key,value,start,end\n0,write,x,1,1,2\n1,read,x,1,5,6\n", "function=verb"),
        ("who,op,key,value,start,end\na,write,x,1,1,2\nb,read,x,1,5,6\n", "process=who"),
        (
            "client,op,key,value,start,end,good\n0,write,x,1,1,2,true\n0,write,x,2,3,4,false\n1,read,x,1,5,6,true\n",
            "outcome=good",
        ),
        (
            "client,op,key,value,start,end,why\n0,write,x,1,1,2,\n0,write,x,2,3,4,timed out\n1,read,x,1,5,6,\n",
            "outcome=why",
        ),
        (
            "client,event,op,value,how\n0,call,write,1,\n0,return,write,1,ok\n1,call,read,,\n1,return,read,1,ok\n\
             1,call,read,,\n1,return,read,,timeout\n",
            "outcome=how",
        ),
        (&format!("client,type,op,value,clock\n{events}"), "time=clock"),
    ] {
        for log in forms(table) {
            let error = refusal(&log);
            assert!(error.contains(&format!("`--map {map}")), "{error}\n{log}");
            assert_eq!(linearizable(read_with(&log, &mapped(map))), Holds, "{log}");
        }
    }
}

#[test]
fn leftover_fields_are_harmless_when_no_role_needs_them() {
    let rows = "0,write,x,1,10,20,eu,7,r1\n0,write,x,2,30,40,us,9,r2\n1,read,x,?,50,60,eu,7,r3\n";
    for log in forms(&format!("client,op,key,value,start,end,site,cost,ref\n{rows}")) {
        assert_both(&log, "2", "1");
        assert!(read(&log.replace('?', "2")).notes.contains(&"Ignored fields: site, cost, ref.".to_owned()));
    }
    let unkeyed = format!("client,op,site,value,start,end\n{}", ROWS.replacen('x', "y", 1).replace('?', "1"));
    assert!(refusal(&unkeyed).contains("`--map key=`"));
    assert_eq!(linearizable(read_with(&unkeyed, &mapped("key="))), Violated);
}

#[test]
fn a_map_that_cannot_apply_is_refused() {
    let log = format!("{HEADER}{}", ROWS.replace('?', "2"));
    for (map, expected) in [("key=kee", "did you mean `key`?"), ("time=key", "has no effect")] {
        let error = import(&[&log], &mapped(map)).recording.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_history_beyond_the_memory_limit_is_refused() {
    let mut settings = Settings::default();
    settings.memory_bytes_max = 1_000_000;
    let many = "{:type :ok :process 0 :f :read :value 1}\n".repeat(10_000);
    let long = format!("{{:type :ok :process 0 :f :read :value [{}]}}\n", "1 ".repeat(500_000));
    for (log, expected) in [(many, "reading stopped after"), (long, "this record needs more than")] {
        let error = import(&[&log], &settings).recording.unwrap_err().to_string();
        assert!(error.contains(expected) && error.contains("--memory"), "{error}");
    }
}
