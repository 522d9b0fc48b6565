//! Tests which `history.jsonl` files are accepted, and how errors are reported.

use std::fs;
use std::path::Path;

use hearsay_checkers::transactions::Level;
use hearsay_checkers::{
    Event, EventType, Function, OpIndex, Outcome, ProcessId, RunHistory, checkers, dsl, find, judge, read_jsonl,
};

const GOOD: &str = r#"{"index":0,"time":1000,"type":"invoke","process":3,"f":"write","key":"k1","value":7,"node":"n2"}
{"index":1,"time":1500,"type":"invoke","process":4,"f":"read","key":"k1","value":null}
{"index":2,"time":2000,"type":"ok","process":3,"f":"write","key":"k1","value":7,"node":"n2"}
{"index":3,"time":2500,"type":"ok","process":4,"f":"read","key":"k1","value":7}
{"index":4,"time":2600,"type":"invoke","process":4,"f":"delete","key":"k1","value":null}
{"index":5,"time":9000,"type":"info","process":4,"f":"delete","key":"k1","value":null,"error":"timeout"}
"#;

#[test]
fn an_import_does_not_take_reported_versions_for_revisions() {
    let lines = r#"{"index":0,"time":1,"type":"invoke","process":0,"f":"write","key":"k","value":7}
{"index":1,"time":2,"type":"ok","process":0,"f":"write","key":"k","value":7,"reported_version":9}
"#;
    let versions = hearsay_checkers::ReportedVersions::read(&mut lines.as_bytes()).unwrap();
    assert_eq!(versions.get(hearsay_checkers::OpIndex(0)), Some(9));
    let recording = hearsay_checkers::import::read_recording(lines.as_bytes(), &Default::default()).unwrap();
    assert_eq!((recording.records[1].version, recording.notes.len()), (None, 0));
}

#[test]
fn reads_events_into_operations() {
    let history = read_jsonl(GOOD.as_bytes()).unwrap();
    let [write, read, delete] = history.operations.as_slice() else { panic!("{history:?}") };
    assert_eq!((write.index, write.value, write.node.as_deref()), (OpIndex(0), Some(7), Some("n2")));
    assert_eq!((write.invoked, write.completed, write.outcome), (1000, Some(2000), Outcome::Ok));
    assert_eq!((read.index, read.f, read.value), (OpIndex(1), Function::Read, Some(7)));
    assert_eq!((delete.outcome, delete.completed, delete.error.as_deref()), (Outcome::Info, None, Some("timeout")));
    assert!(history.notes.is_empty());
}

#[test]
fn keys_in_any_order_and_empty_lines_are_fine() {
    let text = "\n{\"process\": 3, \"index\": 0, \"f\": \"read\", \"time\": 5, \"type\": \"invoke\", \"key\": \"k\\u0031\", \
                \"value\": null}\r\n\n";
    assert_eq!(read_jsonl(text.as_bytes()).unwrap().operations[0].key, "k1");
}

/// A file that is truncated at any point still gives a correct history.
#[test]
fn a_file_truncated_anywhere_is_readable() {
    let complete = read_jsonl(GOOD.as_bytes()).unwrap();
    for end in 0..GOOD.len() {
        let text = &GOOD[..end];
        let history = read_jsonl(text.as_bytes()).unwrap_or_else(|error| panic!("cut at {end}: {error}"));
        let cut = history.notes.iter().any(|note| note.contains("cut off"));
        let last_line = text.rsplit('\n').next().unwrap();
        assert_eq!(cut, !last_line.is_empty() && !last_line.ends_with('}'), "cut at {end}: {:?}", history.notes);
        for (operation, original) in history.operations.iter().zip(&complete.operations) {
            assert_eq!((operation.index, operation.f), (original.index, original.f));
            assert!(operation == original || operation.outcome == Outcome::Info);
        }
    }
    let half = read_jsonl(GOOD.split_inclusive('\n').take(2).collect::<String>().as_bytes()).unwrap();
    assert_eq!(half.notes, ["2 operations were still in flight at the end of the history, so they are indeterminate."]);
}

#[track_caller]
fn assert_refused(text: &str, problem: &str) {
    let error = read_jsonl(text.as_bytes()).expect_err("the input is invalid").to_string();
    assert_eq!(error, problem);
}

#[test]
fn malformed_lines_have_line_and_column() {
    let expected = "; expected an event such as {\"index\":0,\"time\":12,\"type\":\"invoke\",\"process\":3,\
                    \"f\":\"write\",\"key\":\"k1\",\"value\":7}";
    assert_refused(
        &GOOD.replace("\"time\":1500", "\"time\":-5"),
        &format!("line 2, column 20: invalid value: integer `-5`, expected u64{expected}"),
    );
    assert_refused(
        &GOOD.replace(
            "\"type\":\"invoke\",\"process\":4,\"f\":\"delete\"",
            "\"type\":\"begin\",\"process\":4,\"f\":\"delete\"",
        ),
        &format!(
            "line 5, column 37: unknown variant `begin`, expected one of `invoke`, `ok`, `fail`, `info`{expected}"
        ),
    );
    assert_refused("not json\n", &format!("line 1, column 2: expected ident{expected}"));
    assert_refused("{\"index\":0}\n", &format!("line 1, column 11: missing field `time`{expected}"));
    let endless = "x".repeat(3 << 20);
    assert_refused(&endless, "line 1, column 1048576: the line is longer than 1048576 bytes");
    let mut bytes = GOOD.as_bytes().to_vec();
    bytes[70] = 0xff;
    assert!(read_jsonl(bytes.as_slice()).unwrap_err().to_string().starts_with("line 1, column "));
}

#[test]
fn impossible_sequences_name_the_event() {
    let cases = [
        (
            "\"index\":3",
            "\"index\":9",
            "line 4: event 9: its index should be 3: an event is missing, duplicated or out of order",
        ),
        (
            "\"type\":\"invoke\",\"process\":4,\"f\":\"read\"",
            "\"type\":\"invoke\",\"process\":3,\"f\":\"read\"",
            "line 2: event 1: process 3 starts a read while its write (op 0) is still in flight",
        ),
        (
            "\"type\":\"invoke\",\"process\":4,\"f\":\"read\"",
            "\"type\":\"ok\",\"process\":4,\"f\":\"read\"",
            "line 2: event 1: process 4 completes (ok) a read that it never invoked",
        ),
        (
            "\"type\":\"ok\",\"process\":4,\"f\":\"read\"",
            "\"type\":\"info\",\"process\":4,\"f\":\"read\"",
            "line 5: event 4: process 4 is used again after its indeterminate op 1: expected a new process number, \
             since that operation may still take effect",
        ),
        (
            "\"process\":4,\"f\":\"read\",\"key\":\"k1\",\"value\":7",
            "\"process\":4,\"f\":\"read\",\"key\":\"k2\",\"value\":7",
            "line 4: event 3: process 4 completes (ok) a read of k2, but its operation in flight is the read of k1 (op 1)",
        ),
        (
            "\"time\":2000,\"type\":\"ok\",\"process\":3,\"f\":\"write\",\"key\":\"k1\",\"value\":7",
            "\"time\":2000,\"type\":\"ok\",\"process\":3,\"f\":\"write\",\"key\":\"k1\",\"value\":8",
            "line 3: event 2: process 3 completes a write of 8, but was invoked to write 7 (op 0)",
        ),
        (
            "\"time\":2500",
            "\"time\":1400",
            "line 4: event 3: process 4 completes op 1 at 1400 ns, before it started at 1500 ns",
        ),
        (
            "\"time\":2600",
            "\"time\":2400",
            "line 5: event 4: process 4 starts at 2400 ns, before its previous operation ended at 2500 ns",
        ),
        (
            "\"f\":\"write\",\"key\":\"k1\",\"value\":7,\"node\":\"n2\"}\n{\"index\":1",
            "\"f\":\"write\",\"key\":\"k1\",\"value\":null}\n{\"index\":1",
            "line 1: event 0: a write is invoked without a value: expected a number",
        ),
    ];

    for (good, bad, problem) in cases {
        assert!(GOOD.contains(good), "{good}");
        assert_refused(&GOOD.replacen(good, bad, 1), problem);
    }
}

#[test]
fn events_alone_are_checked_too() {
    let event = Event {
        index: 0,
        time: 5,
        kind: EventType::Ok,
        process: ProcessId(1),
        f: Function::Read,
        key: "k".to_owned(),
        value: None,
        items: None,
        node: None,
        error: None,
    };
    let error = RunHistory::from_events(vec![event]).unwrap_err();
    assert_eq!(error.to_string(), "event 0: process 1 completes (ok) a read that it never invoked");
}

#[test]
fn reads_that_are_not_ok_read_nothing() {
    let history = dsl::history("p1 r x=7 [0..5] fail\np1 r x=8 [6..9] info").unwrap();
    assert!(history.operations.iter().all(|operation| operation.value.is_none()));
}

#[test]
fn the_text_format_reports_errors() {
    for (text, problem) in [
        ("p1 w x=5 [0..10]\nq1 w x=5 [0..10]", "line 2: expected a process such as p0 at the start of the line"),
        ("p1 x x=5 [0..10]", "line 1: unknown function `x`: expected r, w or d"),
        ("p1 w x=5 0..10", "line 1: expected times such as [0..10] or [5..]"),
        ("p1 w x=5 [0..]", "line 1: an operation without an end time must have the outcome info"),
        ("p1 w x=5 [0..1] maybe", "line 1: unknown outcome `maybe`: expected ok, fail, info or a node such as @n1"),
        ("\nfinal n1 x", "line 2: expected key=value, such as x=7 or x=null"),
    ] {
        assert_eq!(dsl::case(text).unwrap_err().to_string(), problem);
    }
}

#[test]
fn every_model_file_is_registered_once() {
    let mut directories = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("../models/src")];
    let mut files: Vec<String> = Vec::new();
    while let Some(directory) = directories.pop() {
        for path in fs::read_dir(&directory).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                directories.push(path);
            } else if fs::read_to_string(&path).unwrap().contains("const CHECKER: Checker") {
                // Only files that declare a checker count. The others hold shared code.
                let module = if path.ends_with("mod.rs") { &directory } else { &path };
                files.push(module.file_stem().unwrap().to_str().unwrap().replace('_', "-"));
            }
        }
    }
    // The isolation levels are declared in a table instead of one file each.
    files.extend(Level::ALL.map(|level| level.name().to_owned()));
    let mut names: Vec<&str> = checkers().iter().map(|checker| checker.name).collect();
    files.sort();
    names.sort_unstable();
    assert_eq!(files, names);
    for checker in checkers() {
        assert!(checker.meaning.ends_with('.') && !checker.source.is_empty(), "{}", checker.name);
        assert_eq!(find(checker.name).unwrap().name, checker.name);
    }
}

#[test]
fn an_unknown_model_error_suggests_known_models() {
    let case = dsl::case("p1 w x=5 [0..10]").unwrap();
    let error_for = |name| judge(&case, &["monotonic-reads", name], &Default::default()).unwrap_err().to_string();
    assert_eq!(error_for("monotone-reads"), "unknown model `monotone-reads`\nhelp: did you mean `monotonic-reads`?");
    assert!(error_for("atomic").starts_with("unknown model `atomic`\nhelp: the models are read-your-writes, "));
}
