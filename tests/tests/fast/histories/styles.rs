//! Runs `hearsay check` on histories in the styles that users' own tools write.
//!
//! Each file in `histories` represents one style. `expected.tsv` lists its arguments, its exit code
//! and a text that the output must contain (`-` for none).

use std::path::Path;
use std::process::Stdio;

use hearsay_tests::{ProcessOutput, TestDirectory};
use serde_json::Value;

fn histories_directory() -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("histories")
}

fn read(name: &str) -> String {
    std::fs::read_to_string(histories_directory().join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Returns the rows of `expected.tsv`: file, arguments, exit code and text.
fn expected() -> Vec<(String, Vec<String>, i32, String)> {
    let table = read("expected.tsv");
    let row = |line: &str| {
        let mut cells = line.split('\t');
        let mut next = || cells.next().unwrap_or_else(|| panic!("a cell is missing in `{line}`")).to_owned();
        let file = next();
        let arguments = next();
        let code = next();
        let text = next();
        let arguments = arguments.split_whitespace().map(str::to_owned).collect();
        (file, arguments, code.parse().expect("the exit code is a number"), text)
    };
    table.lines().map(row).collect()
}

#[test]
fn each_history_gets_its_verdict() {
    hearsay_tests::run_as_computation();
    let workdir = TestDirectory::new();
    let mut mismatches = Vec::new();
    for (file, arguments, code, text) in expected() {
        let path = histories_directory().join(&file).display().to_string();
        let mut all = vec!["check", &path];
        all.extend(arguments.iter().map(String::as_str));
        let output = workdir.run(&all);
        let printed = format!("{}{}", output.stdout, output.stderr);
        if output.code != Some(code) || (text != "-" && !printed.contains(&text)) {
            mismatches.push(format!("{file}: expected {code} and `{text}`, not {:?}:\n{printed}", output.code));
        }
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[test]
fn a_reading_can_be_saved_edited_and_passed_back() {
    let workdir = TestDirectory::new();
    workdir.file(
        "log.csv",
        "client,op,key,value,error,start,end\n0,put,k,1,,1,2\n1,get,k,1,,3,4\n1,get,k,,it's gone,5,6\n",
    );
    workdir.run(&["check", "log.csv"]).expect_code(2).expect_output("--assume");
    workdir.run(&["check", "log.csv", "--assume", "errors.get: it's gone=absent"]).expect_code(1);

    let save = ["inspect", "log.csv", "--save-reading", "reading.yaml"];
    workdir.run(&save).expect_code(0).expect_output("[indeterminate, absent]");
    workdir.run(&save).expect_code(64);
    let saved = std::fs::read_to_string(workdir.path().join("reading.yaml")).unwrap();
    for (meaning, code) in [("[indeterminate, absent]", 2), ("failed", 0), ("absent", 1), ("absnet", 64)] {
        workdir.file("edited.yaml", &saved.replace("[indeterminate, absent]", meaning));
        workdir.run(&["check", "log.csv", "--reading", "edited.yaml"]).expect_code(code);
    }
}

/// Runs `hearsay` with `input` on its standard input.
fn piped(workdir: &TestDirectory, arguments: &[&str], input: &[u8]) -> ProcessOutput {
    let mut child = workdir
        .hearsay(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the program starts");
    std::io::Write::write_all(&mut child.stdin.take().expect("the stream is piped"), input)
        .expect("the process reads its input");
    ProcessOutput::from(child.wait_with_output().expect("the process exits"))
}

#[test]
fn encoding_and_line_endings_do_not_change_the_verdict() {
    let workdir = TestDirectory::new();
    let text = read("by-client-stale.edn");
    let utf16: Vec<u8> = [0xff, 0xfe].into_iter().chain(text.encode_utf16().flat_map(u16::to_le_bytes)).collect();
    let files: [(&str, Vec<u8>); 5] = [
        ("returns.edn", text.replace('\n', "\r").into_bytes()),
        ("windows.edn", text.replace('\n', "\r\n").into_bytes()),
        ("marked.edn", format!("\u{feff}{text}").into_bytes()),
        ("utf16.edn", utf16),
        ("vector.edn", format!("[{text}]").into_bytes()),
    ];
    let model = ["--model", "linearizable"];
    for (name, bytes) in files {
        std::fs::write(workdir.path().join(name), &bytes).expect("the file can be written");
        workdir.run(&["check", name, model[0], model[1]]).expect_code(1).expect_output("violated");
        piped(&workdir, &["check", "-", model[0], model[1]], &bytes).expect_code(1).expect_output("violated");
    }
}

#[test]
fn a_violation_is_reported_once_by_default_and_per_model_when_verbose() {
    let workdir = TestDirectory::new();
    let path = histories_directory().join("by-client-stale.edn").display().to_string();
    let short = workdir.run(&["check", &path]);
    short
        .expect_code(1)
        .expect_output("`safe` is violated, and so are 2 stronger models")
        .expect_output("use -v to see every model");
    assert!(short.stdout.lines().count() < 20, "{}", short.stdout);
    let long = workdir.run(&["check", &path, "-v"]);
    long.expect_code(1).expect_output("linearizable");
    assert!(long.stdout.len() > 2 * short.stdout.len(), "{}", long.stdout);
}

#[test]
fn a_valid_history_is_checked_and_rendered() {
    let workdir = TestDirectory::new();
    let path = histories_directory().join("by-client-good.edn").display().to_string();
    let output = workdir.run(&["check", &path, "--model", "linearizable", "--svg", "good.svg"]);
    output.expect_code(0).expect_output("verdict: holds");
    let svg = std::fs::read_to_string(workdir.path().join("good.svg")).expect("the diagram exists");
    assert!(svg.starts_with("<svg") && svg.contains("linearizable: holds"), "{svg}");
    assert_eq!(svg.matches("rx=\"3\"").count(), 4, "expected four operations: {svg}");
}

#[test]
fn misspelled_names_get_a_suggestion() {
    let workdir = TestDirectory::new();
    let path = histories_directory().join("by-client-good.edn").display().to_string();
    for (arguments, suggestion) in [
        (&["check", &path, "--model", "linearisable"][..], "did you mean `linearizable`?"),
        (&["check", &path, "--format", "ednn"], "did you mean `edn`?"),
        (&["run", "quickstrat"], "did you mean `quickstart`?"),
        (&["chekc", &path], "check"),
    ] {
        workdir.run(arguments).expect_code(64).expect_output(suggestion);
    }
}

#[test]
fn the_keyed_flag_takes_an_optional_value() {
    let workdir = TestDirectory::new();
    let path = histories_directory().join("keyed-without-a-read.edn").display().to_string();
    for (arguments, code) in [
        (&["check", "--keyed", &path][..], 0),
        (&["check", &path, "--keyed"], 0),
        (&["check", &path, "--keyed", "yes"], 0),
        (&["check", &path, "--keyed=yes"], 0),
        // Read as one register, the history writes [0 1] and [1 5], and then replaces 0, which the
        // register does not hold.
        (&["check", &path, "--keyed", "no"], 1),
        (&["check", &path, "--keyed=perhaps"], 64),
    ] {
        workdir.run(arguments).expect_code(code);
    }
}

#[test]
fn json_verdicts_keep_their_fields() {
    let workdir = TestDirectory::new();
    let native = histories_directory().join("own-lines-good.jsonl").display().to_string();
    let imported = histories_directory().join("by-client-good.edn").display().to_string();
    let check_as_json = |path: &str| -> Value {
        let output = workdir.run(&["check", path, "--json", "--model", "linearizable"]);
        serde_json::from_str(&output.expect_code(0).stdout).expect("the output is one JSON object")
    };
    let native = check_as_json(&native);
    let imported = check_as_json(&imported);
    assert_eq!(native["verdicts"][0]["verdict"]["checker"], "linearizable");
    assert_eq!(
        (&native["verdicts"][0]["expectation"], &native["problems"]),
        (&"holds".into(), &Value::Array(Vec::new()))
    );
    assert_eq!((&imported["verdicts"][0]["checker"], &imported["format"]), (&"linearizable".into(), &"edn".into()));
}

#[test]
fn a_large_history_gets_the_same_result_in_less_memory() {
    hearsay_tests::run_as_computation();
    let workdir = TestDirectory::new();
    let record = |kind: &str, f: &str, value: &str| format!("{{:type :{kind}, :process 0, :f :{f}, :value {value}}}\n");
    let elements: Vec<String> = (0..50_000).map(|element| element.to_string()).collect();
    let mut history: String =
        elements.iter().map(|it| record("invoke", "add", it) + &record("ok", "add", it)).collect();
    history += &record("invoke", "read", "nil");
    history += &record("ok", "read", &format!("[{}]", elements[1..].join(" ")));
    assert!(history.len() > 4 << 20, "smaller files have no compact form");
    workdir.file("set.edn", &history);
    // A diagram needs all records in memory, and they do not fit into the limit.
    let of_records = workdir.run(&["check", "set.edn", "--json", "--svg", "set.svg"]);
    workdir.run(&["check", "set.edn", "--svg", "set.svg", "--memory", "36MB"]).expect_code(64);
    let compact = workdir.run(&["check", "set.edn", "--json", "--memory", "36MB"]);
    assert_eq!((compact.code, &compact.stdout), (Some(1), &of_records.stdout), "{compact:?}");
    assert!(compact.stdout.contains("Permanently lost: 0."), "{compact:?}");
    workdir.run(&["check", "set.edn", "--memory", "10MB"]).expect_code(2).expect_output("Raise --memory");
}
