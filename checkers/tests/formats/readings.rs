//! Logs with several plausible readings, and the readings that users state.

use hearsay_checkers::import::{Imported, Reading, Settings};
use hearsay_checkers::{Case, CheckOptions, Judgement, Verdict, judge};

use super::log_conventions::{REGISTER, assert_both, assert_table, forms};
use Judgement::{Holds, Unknown, Violated};

/// Returns the verdict on a log, and its resolved reading.
pub(super) fn check(log: &str, model: &str, reading: Reading) -> (Verdict, Reading) {
    let mut settings = Settings::default();
    settings.use_reading(reading);
    settings.interpret_for_built_in_models(&[]);
    let Imported { recording, description, .. } = settings.read(&mut [("", &mut log.as_bytes())]);
    let case = Case { recording: Some(recording.expect(log)), ..Case::default() };
    (judge(&case, &[model], &CheckOptions::default()).unwrap().remove(0), description.reading)
}

pub(super) fn assuming(assumptions: &[&str]) -> Reading {
    let mut reading = Reading::default();
    for (name, meaning) in assumptions.iter().map(|it| it.rsplit_once('=').unwrap()) {
        reading.assume(name, &[meaning]).unwrap();
    }
    reading
}

#[track_caller]
pub(super) fn assert_assuming(table: &str, model: &str, assumptions: &[&str], expected: Judgement) {
    for log in forms(table) {
        let (verdict, _) = check(&log, model, assuming(assumptions));
        assert_eq!(verdict.judgement, expected, "{log}{:?}", verdict.explanation);
    }
}

/// Checks that the verdict is unknown, also with the resolved reading, and that the two options in
/// its explanation give the `expected` verdicts.
#[track_caller]
fn assert_ambiguous(table: &str, model: &str, expected: [Judgement; 2]) {
    assert_table(table, model, Unknown);
    assert_options(table, model, expected);
}

/// Like [`assert_ambiguous`], but without a conversion.
#[track_caller]
pub(super) fn assert_options(table: &str, model: &str, expected: [Judgement; 2]) {
    for log in forms(table) {
        let (verdict, resolved) = check(&log, model, Reading::default());
        assert_eq!(check(&log, model, resolved).0.judgement, Unknown, "{log}");

        let text = verdict.explanation.concat();
        let options = text.split('`').filter_map(|code| code.strip_prefix("--assume "));
        let options = options.map(|all| all.split(" --assume ").map(|it| it.trim_matches('\'')).collect::<Vec<_>>());
        let found: Vec<_> = options.map(|option| check(&log, model, assuming(&option)).0.judgement).collect();
        assert_eq!(found, expected, "{log}{text}");
    }
}

#[test]
fn an_unrecognized_error_may_report_an_absent_key() {
    for error in ["peer not found", "open k: no such file or directory", "ENOENT", "unknown key"] {
        assert_ambiguous(
            &format!("op,key,value,error; put,k,1,; get,k,1,; get,k,,{error}"),
            REGISTER,
            [Holds, Violated],
        );
        assert_both(&format!("op,key,value,error; get,k,,{error}; put,k,1,; put,k,2,; get,k,?,"), REGISTER, "2", "1");
    }
}

#[test]
fn the_rest_of_the_log_can_show_that_an_error_is_not_about_the_key() {
    assert_table("op,value,error; put,1,; put,2,peer not found; get,1,; get,,peer not found", REGISTER, Holds);
    assert_table("op,value,error; get,,; put,1,; get,1,; get,,busy", REGISTER, Holds);
}

#[test]
fn a_status_for_a_missing_object_may_be_about_its_bucket() {
    let table = "op,key,value,status,error; put,k,a,200,; get,k,a,200,; get,k,,404,?";
    assert_ambiguous(&table.replace('?', "NoSuchBucket"), REGISTER, [Holds, Violated]);
    assert_table(&table.replace('?', "object not found"), REGISTER, Violated);
}

#[test]
fn a_list_of_keys_or_elements_is_not_taken_for_one() {
    assert_table("op,value; sadd,[1]; smembers,[1]", "set", Unknown);
    assert_table("op,key,value; put,[7],a; put,7,b; get,7,b; get,[7],a", REGISTER, Unknown);
}

#[test]
fn the_deciding_error_is_found_among_many() {
    let others: String = (0..200).map(|number| format!("; get,j,,entry e{number} not found")).collect();
    let table = format!("op,key,value,error; put,k,a,; get,k,a,{others}");
    assert_table(&table, REGISTER, Holds);
    assert_ambiguous(&format!("{table}; get,k,,entry e15x not found"), REGISTER, [Holds, Violated]);
}

#[test]
fn an_increment_may_log_an_amount_or_a_total() {
    let table = "op,value; incrby,1; incrby,2; incrby,3; get,?";
    assert_both(table, "counter", "6", "5");
    assert_ambiguous(&table.replace('?', "3"), "counter", [Violated, Holds]);
    assert_both("op,value; set,10; incr,11; incr,12; get,?", "counter", "12", "11");
    assert_ambiguous("op,amount,result; incrby,5,1; incrby,2,1; get,,7", "counter", [Holds, Violated]);

    assert_both("op,amount,result; add,5,5; add,3,8; get,,?", "counter", "8", "5");
    assert_ambiguous("op,amount,result; incrby,5,5; incrby,5,5; get,,10", "counter", [Holds, Violated]);

    let table = "op,amount,result; incrby,5,0; incrby,2,5; get,,7";
    assert_assuming(table, "counter", &["totals=previous"], Holds);
    assert_assuming(table, "counter", &["totals=new", "initial=empty"], Violated);
}

#[test]
fn keys_may_have_been_loaded_before_the_log_began() {
    let table = "op,key,value; get,k,seed; put,k,a; get,k,a";
    assert_ambiguous(table, REGISTER, [Violated, Holds]);
    assert_table(&format!("{table}; get,k,seed"), REGISTER, Violated);
    assert_ambiguous(&format!("{table}; put,k,seed; get,k,seed"), REGISTER, [Violated, Holds]);
    assert_assuming(table, REGISTER, &["initial=value:seed"], Holds);
    assert_assuming(&format!("{table}; get,j,"), REGISTER, &["initial=value:seed"], Violated);
    assert_assuming("op,value; get,0; put,1; get,1", REGISTER, &["initial=empty"], Violated);
    assert_ambiguous("op,value; get,40; add,2; get,42", "counter", [Violated, Holds]);
}

#[test]
fn a_preloaded_counter_may_be_changed_before_its_first_read() {
    assert_ambiguous("op,value; add,1; get,101; add,-3; get,98", "counter", [Violated, Holds]);
    assert_table("op,value; add,1; get,101; add,2; get,102", "counter", Violated);
    assert_table("op,value; add,1; get,2; add,1; get,3", "counter", Violated);
    assert_assuming("op,value; add,1; get,2; add,1; get,3", "counter", &["initial=preloaded"], Holds);
}

#[test]
fn totals_and_signed_amounts_are_recognized_by_their_form() {
    assert_both("op,delta,new_value,value; increment,5,5,; increment,3,?,; get,,,8", "counter", "8", "7");
    assert_table("op,value,after; incr,,1; incr,,2; incr,,3; get,3,", "counter", Holds);
    assert_ambiguous("op,value,after; incr,,1; incr,,2; incr,,2; get,3,", "counter", [Holds, Violated]);
    assert_ambiguous("op,delta,result; incr,5,5; decr,-2,3; get,,3", "counter", [Holds, Violated]);
}

#[test]
fn an_ignored_field_that_may_hold_amounts_or_refusals_needs_a_role() {
    for (table, option) in [
        ("op,by,value; incrby,5,; incrby,3,; get,,8", "--map input=by"),
        ("op,value,answer; set,a,OK; setnx,b,0; get,a,", "--map result=answer"),
    ] {
        for log in forms(table) {
            let mut settings = Settings::default();
            settings.interpret_for_built_in_models(&[]);
            let error = settings.read(&mut [("", &mut log.as_bytes())]).recording.expect_err(&log).to_string();
            assert!(error.contains(option), "{log}{error}");
        }
    }
}

#[test]
fn a_condition_that_cannot_be_read_prevents_only_a_pass() {
    let table = "op,value,where,status; put,a,,200; put,b,v is a,200; put,c,v is z,412; get,b,,200";
    assert_table(table, REGISTER, Unknown);
    assert_assuming(table, REGISTER, &["conditions=ignored"], Holds);
    assert_table(&format!("{table}; get,a,,200"), REGISTER, Violated);
}

#[test]
fn a_condition_may_be_an_option_of_the_request() {
    assert_ambiguous("op,value,flags; set,a,NX; set,b,NX; get,b,", REGISTER, [Holds, Violated]);
    let table = "op,value,overwrite,status; put,a,false,200; put,b,true,200; get,b,,200";
    assert_table(table, REGISTER, Holds);
    assert_ambiguous(&table.replace("true", "false"), REGISTER, [Holds, Violated]);

    let log = r#"{"client":1,"start":1,"end":2,"op":"put","value":"a","headers":{}}
        {"client":1,"start":3,"end":4,"op":"put","value":"b","headers":{"If-None-Match":"*"}}
        {"client":1,"start":5,"end":6,"op":"get","value":"b","headers":{}}"#;
    assert_eq!(check(log, REGISTER, Reading::default()).0.judgement, Violated);
    assert_eq!(check(&log.replace("If-None-Match", "Accept"), REGISTER, Reading::default()).0.judgement, Holds);
}

#[test]
fn an_update_may_log_the_version_of_its_where_clause() {
    let start = "op,key,value,version,rows; insert,k,a,1,1; select,k,a,1,; update,k,b,1,1; select,k,b,2,";
    assert_both(&format!("{start}; update,k,c,1,?"), REGISTER, "0", "1");
}

#[test]
fn conditions_and_refusals_are_checked() {
    for (table, correct, broken) in [
        ("op,value,result; setnx,a,1; get,,a; setnx,b,?", "0", "1"),
        ("op,value,result; setnx,a,1; get,,a; del,,1; setnx,b,?", "1", "0"),
        ("op,value,result,ttl_s; setnx,a,1,?; get,,a,; setnx,b,1,9", "1", "9"),
        ("op,expected,value,applied; put,,a,; cas,?,c,false; get,,a,", "b", "a"),
        ("op,key,expected,value,rows; insert,k,,a,1; update,k,a,b,1; update,k,?,c,1", "b", "a"),
        ("op,key,expected,value,rows; insert,k,,a,1; delete,k,?,,0; select,k,,a,", "b", "a"),
        ("op,value,expected_version,version; put,a,0,1; put,b,1,2; put,c,?,3", "2", "1"),
        ("op,value,expected_version,version,status; put,a,0,1,200; put,b,?,,412", "5", "1"),
        ("op,value,if_match,etag,status; put,a,,x,200; get,a,,x,200; put,b,x,y,200; put,c,?,,412", "x", "y"),
        ("op,value,nx,result; set,a,true,OK; get,,,a; set,b,?,OK", "false", "true"),
        ("op,value,result; putIfAbsent,a,; get,,a; putIfAbsent,b,?", "a", ""),
        ("op,value,version; put,a,0; get,a,1; put,b,1; get,b,2; put,c,?", "2", "1"),
        ("op,key,value,error; insert,k,a,; select,k,a,; update,?,b,no such key", "j", "k"),
    ] {
        assert_both(table, REGISTER, correct, broken);
    }
    assert_both("op,value,result; setnx,0,1; incrby,5,5; get,,5; setnx,0,?", "counter", "0", "1");
}

#[test]
fn sequential_consistency_allows_a_stale_refusal_only_in_another_session() {
    let table = "thread,op,expected,value,applied; a,put,,1,; a,put,,2,; a,get,,2,; ?,cas,2,3,false";
    assert_both(table, "sequential", "b", "a");
    assert_both("thread,op,value,result; a,setnx,x,1; a,get,,x; b,setnx,y,?", "sequential", "0", "1");
}

#[test]
fn a_write_may_have_a_condition_that_the_log_does_not_declare() {
    for table in [
        "op,key,value,error; insert,k,a,; insert,k,b,duplicate key; insert,k,c,; select,k,c,",
        "op,key,value,error; insert,k,a,; select,k,a,; delete,k,,; insert,k,b,duplicate key",
        "op,key,value,rows; insert,k,a,1; update,k,b,0; select,k,a,",
        "op,key,value,only_new,status; put,k,a,x,200; put,k,b,x,412; put,k,c,x,200; get,k,c,,200",
        "op,key,value,rows; insert,k,a,1; insert,k,b,1; select,k,b,",
        "op,key,value,rows; insert,k,a,1; delete,k,,1; update,k,b,1; select,k,b,",
        "op,key,value,guard; put,k,a,; put,k,b,a; put,k,c,a; get,k,c,",
        "op,expected,value,error; put,,a,; get,,a,; cas,a,b,E_STALE",
    ] {
        assert_ambiguous(table, REGISTER, [Holds, Violated]);
    }
    assert_table("op,key,value; insert,k,a; insert,k,b; select,k,b", REGISTER, Holds);
}

#[test]
fn only_a_change_creates_a_version() {
    assert_both("op,value,revision,error; put,a,2,; put,b,0,timeout; get,b,3,; put,c,?,", REGISTER, "4", "1");
    assert_both("op,value,revision; put,a,2; delete,,3; get,,0; put,b,?; get,b,?", REGISTER, "4", "2");
    assert_both("op,value,version; put,a,1; get,a,1; put,?,1; put,c,2", REGISTER, "a", "b");
    assert_table("op,value,version; put,a,1; delete,,2; put,b,1; get,b,1", REGISTER, Holds);
}

#[test]
fn a_reading_explains_an_unusual_log() {
    let table = "op,key,value,status; claim,k,a,YAY; 7,k,a,YAY; claim,k,b,?";
    let reading = ["functions.claim=put-if-absent", "functions.7=get", "errors.YAY=ok", "errors.TAKEN*=mismatch"];
    assert_assuming(&table.replace('?', "TAKEN by a"), REGISTER, &reading, Holds);
    assert_assuming(&table.replace('?', "YAY"), REGISTER, &reading, Violated);
    assert_assuming("op,value,status; put,1,200; get,1,200; get,,404", REGISTER, &["errors.404=failed"], Holds);
}

#[test]
fn invalid_entries_are_refused() {
    for (name, meanings, expected) in [
        ("inital", &["empty"][..], "no entry"),
        ("initial", &["seed"], "value:0"),
        ("errors.x", &[], "absent"),
        ("functions.x", &["get", "put"], "variants"),
        ("fields.who", &["client"], "not a role"),
    ] {
        let error = Reading::default().assume(name, meanings).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
