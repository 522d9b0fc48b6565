//! The parts of `check`, `inspect` and `convert` that only the command line has: paths, flags,
//! limits and exit codes.

use std::io::Write;
use std::path::Path;
use std::process::Command;

use hearsay_tests::{ProcessOutput, TestDirectory, program};
use serde_json::Value;

const STALE: &str = "client,op,key,value,start,end\n0,write,x,1,10,20\n0,write,x,2,30,40\n1,read,x,1,500,600\n";

#[test]
fn the_example_of_the_guide_prints_what_the_guide_shows() {
    let guide = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/guides/check-a-history.md");
    let guide = std::fs::read_to_string(guide).expect("the guide exists");
    let block = |start: &str| {
        let text = &guide[guide.find(start).expect("the guide has the block")..];
        &text[..text.find("```").expect("the block ends")]
    };
    let workdir = TestDirectory::new();
    workdir.file("log.csv", block("client,op,key"));
    workdir
        .run(&["check", "log.csv"])
        .expect_code(1)
        .expect_output("process 0 wrote 2, acknowledged at 0.500 s (op 2)");
    let inspected = workdir.run(&["inspect", "log.csv"]);
    assert!(inspected.expect_code(0).stdout.starts_with(block("format:  csv")), "{}", inspected.stdout);

    workdir.file("log.csv", &block("client,op,key").replace("key", "object").replace("1,get,x", "1,get,y"));
    let refused = workdir.run(&["check", "log.csv"]);
    assert_eq!(refused.expect_code(64).stderr, block("error: log.csv"));
    workdir.run(&["inspect", "log.csv"]).expect_code(64).expect_output("ignored: object");
    workdir.run(&["check", "log.csv", "--map", "key=object"]).expect_code(1);
}

#[test]
fn inspect_prints_json() {
    let workdir = TestDirectory::new();
    workdir.file("log.csv", STALE);
    let output = workdir.run(&["inspect", "log.csv", "--json", "--time-unit", "ms", "--first", "1"]);
    let found: Value = serde_json::from_str(&output.expect_code(0).stdout).expect("the output is one JSON object");
    assert_eq!(found["counts"]["write"]["ok"], 2);
    assert_eq!(found["operations"].as_array().map(Vec::len), Some(1));
    assert_eq!(found["operations"][0]["end"], 10_000_000);
    assert!(found["models"].as_array().expect("the value is an array").contains(&"linearizable".into()));
}

#[test]
fn a_clock_error_needs_a_time_unit_only_if_the_unit_decides() {
    let workdir = TestDirectory::new();
    workdir.file("stale.csv", STALE);
    workdir.file("fresh.csv", &STALE.replace("read,x,1", "read,x,2"));
    let check = |file: &str, more: &[&str]| {
        workdir.run(&[&["check", file, "--model", "linearizable", "--clock-error", "5ms"], more].concat())
    };
    check("stale.csv", &[]).expect_code(64).expect_output("--time-unit");
    check("stale.csv", &["--time-unit", "ms"]).expect_code(1);
    check("stale.csv", &["--time-unit", "us"]).expect_code(0);
    check("fresh.csv", &[]).expect_code(0);
}

#[test]
fn a_violation_that_rests_on_a_doubtful_last_line_is_unknown() {
    let workdir = TestDirectory::new();
    let log = "client,op,start,end,value\n0,write,1,2,1\n0,write,3,4,12\n1,read,5,6,12\n1,read,7,8,1";
    workdir.file("log.csv", log);
    workdir.run(&["check", "log.csv"]).expect_code(2).expect_output("may be cut off");
    workdir.run(&["convert", "log.csv", "--to", "edn"]).expect_code(64).expect_output("add a line end");
    workdir.file("log.csv", &format!("{log}\n"));
    workdir.run(&["check", "log.csv"]).expect_code(1);
}

#[test]
fn several_files_form_one_history_and_errors_name_their_file() {
    let workdir = TestDirectory::new();
    workdir.file("a.csv", "op,value,start,end\nwrite,1,10,20\nwrite,2,30,40\n");
    workdir.file("b.csv", "op,value,start,end\nread,1,50,60\n");
    workdir.file("c.csv", "op,value,start,end\nread,1,70,soon\n");
    workdir.run(&["check", "a.csv", "b.csv"]).expect_code(1).expect_output("client b.csv");
    workdir.run(&["check", "a.csv", "c.csv"]).expect_code(64).expect_output("error: c.csv: line 2");
    workdir.run(&["check", "a.csv", "./a.csv"]).expect_code(64).expect_output("given twice");
}

#[test]
fn a_jepsen_store_directory_stands_for_its_history() {
    let workdir = TestDirectory::new();
    workdir.file("log.csv", STALE);
    std::fs::create_dir(workdir.path().join("test")).expect("the directory is created");
    workdir.file("test/test.jepsen", "JEPSEN\0\0");
    workdir.run(&["check", "test"]).expect_code(64).expect_output("history.edn that Jepsen writes");
    workdir.file("test/history.edn", &workdir.run(&["convert", "log.csv", "--to", "edn"]).expect_code(0).stdout);
    workdir.run(&["check", "test"]).expect_code(1);
    workdir.run(&["check", "test/test.jepsen"]).expect_code(64).expect_output("check test/history.edn instead");
}

#[test]
fn a_store_has_one_row_per_test_and_its_results_never_decide() {
    let workdir = TestDirectory::new();
    for (test, reply, valid) in [("1", "a", false), ("2", "b", true)] {
        let history = format!(
            "{{:type :invoke, :process 0, :f :echo, :value \"a\"}}\n\
             {{:type :ok, :process 0, :f :echo, :value {{:type \"echo_ok\", :echo \"{reply}\"}}}}\n"
        );
        std::fs::create_dir_all(workdir.path().join("store/echo").join(test)).expect("the directory is created");
        workdir.file(&format!("store/echo/{test}/history.edn"), &history);
        workdir.file(&format!("store/echo/{test}/results.edn"), &format!("{{:valid? {valid}}}"));
    }
    workdir.run(&["check", "store/echo/1"]).expect_code(0).expect_output("invalid (results.edn), which differs");
    workdir.run(&["check", "store", "--strongest"]).expect_code(64).expect_output("name one test");

    let table: Value = serde_json::from_str(&workdir.run(&["check", "store", "--json"]).expect_code(1).stdout).unwrap();
    assert_eq!(table["stores"][1]["found"], "violated");
    assert_eq!(table["stores"][1]["stored"]["verdict"], "holds");

    workdir.file("store/echo/2/history.edn", "");
    workdir.run(&["check", "store"]).expect_code(2).expect_output("missing or empty");
}

#[test]
fn without_a_fitting_model_the_error_names_the_closest_model_and_the_line() {
    let workdir = TestDirectory::new();
    workdir.file("log.csv", &format!("{STALE}1,frobnicate,x,7,700,800\n").replace("read,x,1", "read,x,2"));
    workdir.run(&["check", "log.csv"]).expect_code(64).expect_output("closest model").expect_output("line 5");
    workdir.run(&["check", "log.csv", "--ignore", "frobnicate"]).expect_code(0);
}

#[test]
fn input_beyond_the_address_space_limit_is_refused() {
    hearsay_tests::run_as_computation();
    let workdir = TestDirectory::new();
    let mut member = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    member.write_all("1 ".repeat(1 << 19).as_bytes()).expect("the text is compressed");
    let member = member.finish().expect("the text is compressed");
    std::fs::write(workdir.path().join("bomb.edn.gz"), member.repeat(2_000)).expect("the file is written");
    workdir.file("list.edn", &format!("{{:type :ok :process 0 :f :read :value [{}]}}\n", "1 ".repeat(30_000_000)));
    for (file, expected) in [("bomb.edn.gz", "300 times its size"), ("list.edn", "raise --memory")] {
        let output = Command::new("bash")
            .args(["-c", "ulimit -v 2000000 && exec \"$0\" check \"$1\""])
            .arg(program())
            .arg(workdir.path().join(file))
            .output();
        ProcessOutput::from(output.expect("bash runs")).expect_code(64).expect_output(expected);
    }
}

#[test]
fn a_suspected_field_stays_open_in_a_saved_reading_until_the_user_settles_it() {
    let workdir = TestDirectory::new();
    let log = "client,op,key,value,seen,start,end\n0,put,x,a,,1,2\n0,put,x,b,,3,4\n1,get,x,b,a,5,6\n";
    workdir.file("log.csv", log);
    workdir.run(&["inspect", "log.csv", "--save-reading", "reading.yaml"]).expect_code(0);
    let check = |more: &[&str]| workdir.run(&[&["check", "log.csv", "--reading", "reading.yaml"], more].concat());
    check(&[]).expect_code(2).expect_output("contents.seen=results");
    check(&["--assume", "contents.seen=results"]).expect_code(1);
    check(&["--assume", "contents.seen=ignored"]).expect_code(0);
}
