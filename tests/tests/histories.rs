//! Histories as people's own tools write them, given to `hearsay check` as they would do it. Each file of `histories` stands for a
//! kind; `expected.tsv` has its arguments, exit code, and a text that has to be said (`-`: none).

use std::path::Path;
use std::process::Stdio;

use hearsay_tests::{Ended, Workplace};
use serde_json::Value;

fn folder() -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("histories")
}

fn read(name: &str) -> String {
    std::fs::read_to_string(folder().join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// A line of the table: file, arguments, exit code, text.
fn expected() -> Vec<(String, Vec<String>, i32, String)> {
    let table = read("expected.tsv");
    let row = |line: &str| {
        let mut cells = line.split('\t');
        let mut next = || cells.next().unwrap_or_else(|| panic!("a cell is missing in `{line}`")).to_owned();
        let (file, arguments, code, text) = (next(), next(), next(), next());
        let arguments = arguments.split_whitespace().map(str::to_owned).collect();
        (file, arguments, code.parse().expect("an exit code"), text)
    };
    table.lines().map(row).collect()
}

#[test]
fn each_history_gets_its_verdict() {
    let place = Workplace::new();
    let mut wrong = Vec::new();
    for (file, arguments, code, text) in expected() {
        let path = folder().join(&file).display().to_string();
        let mut all = vec!["check", &path];
        all.extend(arguments.iter().map(String::as_str));
        let ended = place.run(&all);
        let said = format!("{}{}", ended.stdout, ended.stderr);
        if ended.code != Some(code) || (text != "-" && !said.contains(&text)) {
            wrong.push(format!("{file}: expected {code} and `{text}`, not {:?}:\n{said}", ended.code));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Judges what is written to the program's standard input.
fn piped(place: &Workplace, arguments: &[&str], input: &[u8]) -> Ended {
    let mut child = place
        .hearsay(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the program starts");
    std::io::Write::write_all(&mut child.stdin.take().expect("it is piped"), input).expect("it reads");
    Ended::from(child.wait_with_output().expect("it ends"))
}

#[test]
fn the_same_history_is_judged_the_same_however_it_was_saved() {
    let place = Workplace::new();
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
        std::fs::write(place.path().join(name), &bytes).expect("it is written");
        place.run(&["check", name, model[0], model[1]]).expect_code(1).expect_words("violated");
        piped(&place, &["check", "-", model[0], model[1]], &bytes).expect_code(1).expect_words("violated");
    }
}

#[test]
fn a_bad_read_is_told_once_and_of_each_model_with_v() {
    let place = Workplace::new();
    let path = folder().join("by-client-stale.edn").display().to_string();
    let short = place.run(&["check", &path]);
    short
        .expect_code(1)
        .expect_words("`safe` is violated, and so are 2 stronger models")
        .expect_words("use -v to see every model");
    assert!(short.stdout.lines().count() < 20, "{}", short.stdout);
    let long = place.run(&["check", &path, "-v"]);
    long.expect_code(1).expect_words("linearizable");
    assert!(long.stdout.len() > 2 * short.stdout.len(), "{}", long.stdout);
}

#[test]
fn a_good_history_is_drawn_and_judged() {
    let place = Workplace::new();
    let path = folder().join("by-client-good.edn").display().to_string();
    let ended = place.run(&["check", &path, "--model", "linearizable", "--svg", "good.svg"]);
    ended.expect_code(0).expect_words("verdict: holds");
    let svg = std::fs::read_to_string(place.path().join("good.svg")).expect("the picture is there");
    assert!(svg.starts_with("<svg") && svg.contains("linearizable: holds"), "{svg}");
    assert_eq!(svg.matches("rx=\"3\"").count(), 4, "four operations: {svg}");
}

#[test]
fn names_that_are_nearly_right_are_answered_with_the_right_one() {
    let place = Workplace::new();
    let path = folder().join("by-client-good.edn").display().to_string();
    for (arguments, meant) in [
        (&["check", &path, "--model", "linearisable"][..], "did you mean `linearizable`?"),
        (&["check", &path, "--format", "ednn"], "did you mean `edn`?"),
        (&["run", "quickstrat"], "did you mean `quickstart`?"),
        (&["chekc", &path], "check"),
    ] {
        place.run(arguments).expect_code(64).expect_words(meant);
    }
}

#[test]
fn the_flag_for_keys_takes_a_word_or_none() {
    let place = Workplace::new();
    let path = folder().join("keyed-without-a-read.edn").display().to_string();
    for (arguments, code) in [
        (&["check", "--keyed", &path][..], 0),
        (&["check", &path, "--keyed"], 0),
        (&["check", &path, "--keyed", "yes"], 0),
        (&["check", &path, "--keyed=yes"], 0),
        // As one register: [0 1], then [1 5], and then 0 is replaced, which it does not hold.
        (&["check", &path, "--keyed", "no"], 1),
        (&["check", &path, "--keyed=perhaps"], 64),
    ] {
        place.run(arguments).expect_code(code);
    }
}

#[test]
fn judgements_for_programs_keep_their_fields() {
    let place = Workplace::new();
    let own = folder().join("own-lines-good.jsonl").display().to_string();
    let foreign = folder().join("by-client-good.edn").display().to_string();
    let told = |path: &str| -> Value {
        let ended = place.run(&["check", path, "--json", "--model", "linearizable"]);
        serde_json::from_str(&ended.expect_code(0).stdout).expect("one JSON object")
    };
    let (own, foreign) = (told(&own), told(&foreign));
    assert_eq!(own["verdicts"][0]["verdict"]["checker"], "linearizable");
    assert_eq!((&own["verdicts"][0]["expectation"], &own["problems"]), (&"holds".into(), &Value::Array(Vec::new())));
    assert_eq!((&foreign["verdicts"][0]["checker"], &foreign["format"]), (&"linearizable".into(), &"edn".into()));
}
