//! The forms in which applications log statuses, times, documents and member lists.

use hearsay_checkers::Judgement::{self, Holds, Unknown, Violated};
use hearsay_checkers::import::{Imported, Reading, Settings};

use super::log_conventions::{REGISTER, assert_both, assert_table};
use super::readings::{assert_assuming, check};

fn import(log: &str) -> Imported {
    let mut settings = Settings::default();
    settings.interpret_for_built_in_models(&["verify".to_owned()]);
    settings.read(&mut [("", &mut log.as_bytes())])
}

/// Checks a log, in which `'` stands for `"`, with its inferred reading and with the saved form of that.
#[track_caller]
fn assert_log(log: &str, model: &str, expected: Judgement) {
    let log = log.replace('\'', "\"");
    let (verdict, saved) = check(&log, model, Reading::default());
    assert_eq!(verdict.judgement, expected, "{log}{:?}", verdict.explanation);
    assert_eq!(check(&log, model, saved).0.judgement, expected, "{log}");
}

fn lines(rows: &[(&str, String)]) -> String {
    let line = |(at, (f, more)): (usize, &(&str, String))| {
        format!("{{'client':1,'key':'k','op':'{f}',{more},'start':1{at}0,'end':1{at}5}}\n")
    };
    rows.iter().enumerate().map(line).collect()
}

#[test]
fn a_status_may_be_quoted_or_a_decimal() {
    assert_both("op,value,status; put,a,204.0; get,a,200.0; get,,?", REGISTER, "503.0", "404.0");
    for (last, expected) in [("503", Holds), ("404", Violated)] {
        let rows = [("put", "a", "204"), ("get", "a", "200"), ("get", "", last)];
        assert_log(
            &lines(&rows.map(|(f, value, status)| (f, format!("'value':'{value}','status':'{status}'")))),
            REGISTER,
            expected,
        );
    }
}

#[test]
fn a_time_may_have_an_exponent_unless_it_was_rounded() {
    let log =
        "client,op,value,start,end\n1,put,a,1.76E+12,1.76000000002E+12\n2,get,,1.7600000001E+12,1.7600000002e12\n";
    assert_log(log, REGISTER, Violated);
    let rounded = import("client,op,value,start,end\n1,put,a,1.760000e+12,1.760000e+12\n");
    assert!(rounded.recording.unwrap_err().to_string().contains("too few digits"));
}

#[test]
fn durations_reveal_the_unit_of_the_times() {
    for (duration, unit) in [("10.0", "milliseconds"), ("10000", "seconds")] {
        let imported = import(&format!("client,op,value,start,end,zq_ms\n1,put,a,0.5,10.5,{duration}\n"));
        assert_eq!(imported.description.times, Some(format!("{unit} (from the durations)")));
    }
}

#[test]
fn only_an_ignored_function_needs_no_times() {
    let log = "client,op,value,start,end\n1,put,a,1,2\n1,verify,a,,\n";
    assert!(import(log).recording.is_ok());
    assert!(import(&log.replace("verify", "get")).recording.is_err());
}

#[test]
fn separate_fields_for_writes_and_reads_are_proposed_together() {
    let log = "client,op,key,x,y,start,end\n1,put,k,a,,1,2\n1,put,k,b,,3,4\n1,get,k,,a,5,6\n";
    assert!(import(log).recording.unwrap_err().to_string().contains("`--map value=x,result=y`"));
}

#[test]
fn a_replica_may_show_a_preloaded_value_late() {
    let table = "thread,op,value; 1,put,a; 2,get,seed; 2,get,a";
    assert_assuming(table, "monotonic-reads", &["initial=preloaded"], Holds);
    assert_assuming(table, REGISTER, &["initial=preloaded"], Violated);
    assert_assuming(&format!("{table}; 2,get,seed"), "monotonic-reads", &["initial=preloaded"], Violated);
}

#[test]
fn a_list_of_siblings_is_not_a_set() {
    let table = "op,key,value; put,k,1; get,k,[1]; put,k,2; get,k,[2]";
    assert_table(table, "set", Unknown);
    assert_assuming(table, "set", &["functions.put=add"], Violated);
}

#[test]
fn a_read_may_return_more_of_a_document_than_a_write_stored() {
    for (written, read, expected) in [
        ("'a':2,'b':2", "'a':2,'b':2,'id':7", Holds),
        ("'a':2,'b':2", "'a':1,'b':1,'id':7", Violated),
        ("'a':2,'b':2", "'a':2,'b':1", Violated),
        ("'a':2", "'a':2,'b':1", Unknown),
        ("'a':2", "'a':1,'b':1", Violated),
    ] {
        let rows = [("put", "'a':1,'b':1"), ("put", written), ("get", read)];
        assert_log(&lines(&rows.map(|(f, fields)| (f, format!("'value':{{{fields}}}")))), REGISTER, expected);
    }
}

#[test]
fn full_member_lists_must_agree() {
    let all = "['a','b','c']";
    for (lists, expected) in [
        ([all, all, all], Holds),
        (["['b']", "['a','c']", "['b']"], Holds),
        (["['a']", "['b']", "['c']"], Violated),
        (["['a','b']", all, "['b','c']"], Violated),
        (["{'b':'alive','c':'failed'}", all, "{'a':'failed','b':'alive'}"], Violated),
        (["['a','b','c','d']", all, all], Violated),
        (["{'b':'alive','c':'alive','d':'left'}", all, all], Holds),
        (["{'b':'alive','c':'suspect'}", all, all], Unknown),
    ] {
        for start in ["'op':'roster','node'", "'op':'view','node'", "'zr'"] {
            let line = |(node, list)| format!("{{'time':1760000000100,{start}:'{node}','zq':{list}}}\n");
            assert_log(&["a", "b", "c"].into_iter().zip(lists).map(line).collect::<String>(), "views", expected);
        }
    }
}

#[test]
fn an_old_list_of_a_node_that_left_proves_nothing() {
    let line =
        |(time, node, c)| format!("{{'time':{time},'node':'{node}','zq':{{'a':'alive','b':'alive','c':'{c}'}}}}\n");
    assert_log(&[(1, "c", "alive"), (90, "a", "left"), (91, "b", "left")].map(line).concat(), "views", Unknown);
}
