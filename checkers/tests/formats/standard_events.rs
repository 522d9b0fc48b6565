//! Tests that the fast reader of standard events returns the records and the errors of the general reader.

use hearsay_checkers::import::{ImportError, ImportOptions, read_recording};
use hearsay_checkers::record::Recording;

/// The fast reader starts after the sample of the first 10,000 rows.
const SAMPLED_OPERATIONS: usize = 5_010;

const EDN: &str = "{:index #, :time #0, :type :TYPE, :process 1, :f :write, :value [3 @]}";
const JSON: &str = r#"{"index":#,"time":#0,"type":"TYPE","process":1,"f":"write","key":"k","value":@,"node":"n1"}"#;

/// Pairs of a usual part of an event and an unusual replacement.
const EDN_EDITS: &[(&str, &str)] = &[
    (", ", " "),
    (":process 1", ":process :nemesis"),
    (":process 1", ":process 01"),
    (":process 1", ":process -1"),
    (":process 1", ":process 1, :process 2"),
    (":process 1, ", ""),
    (":write", ":writes"),
    (":write", ":write-all"),
    (":ok", ":okay"),
    (":ok", ":info"),
    (":ok", ":fail, :error :timeout"),
    ("0, :type", "0.5, :type"),
    ("0, :type", "0000000000000000, :type"),
    ("[3 ", "[:k #{1} "),
    (":value [3 ", ":value [[:w 1 2] "),
    (", :value", ", :node \"n1\", :value"),
    ("]}", "}"),
];
const JSON_EDITS: &[(&str, &str)] = &[
    ("\":", "\": "),
    (",\"f\"", " \"f\""),
    ("\"process\":1", "\"process\":\"1\""),
    ("\"process\":1", "\"process\":01"),
    ("\"write\"", "\"WRITE\""),
    ("\"k\"", "\"\\u006b\""),
    ("\"k\"", "null"),
    ("\"k\"", "7"),
    ("\"key\":\"k\",", ""),
    ("\"n1\"", "null"),
    ("\"n1\"", "2"),
    ("\"value\":", "\"value\":-"),
    (",\"node\"", "e2,\"node\""),
    (",\"node\"", "N,\"node\""),
    ("\"ok\"", "\"info\",\"error\":\"timeout\""),
];

/// Reads a history in which one operation after the sample is edited.
fn read(event: &str, (usual, unusual): (&str, &str), line_end: &str) -> Result<Recording, ImportError> {
    let mut text = String::new();
    for index in 0..2 * (SAMPLED_OPERATIONS + 10) {
        let operation = index / 2;
        let line = event.replace('#', &(index + 1).to_string()).replace('@', &operation.to_string());
        let line = line.replace("TYPE", ["invoke", "ok"][index % 2]);
        text += &if operation == SAMPLED_OPERATIONS { line.replace(usual, unusual) } else { line };
        text += line_end;
    }
    read_recording(text.as_bytes(), &ImportOptions::default())
}

#[test]
fn unusual_events_are_read_as_the_general_reader_reads_them() {
    for (event, edits) in [(EDN, EDN_EDITS), (JSON, JSON_EDITS)] {
        let mut errors = 0;
        for &edit in edits {
            let fast = read(event, edit, "\n");
            // The fast reader declines an event if a space follows the previous one.
            let general = read(event, edit, " \n");
            assert_eq!(
                fast.as_ref().map_err(ToString::to_string).err(),
                general.as_ref().map_err(ToString::to_string).err(),
                "{edit:?}"
            );
            assert!(fast.as_ref().ok() == general.as_ref().ok(), "{edit:?}");
            errors += usize::from(fast.is_err());
        }
        assert!(errors > 0 && errors < edits.len() - 3, "{errors} edits of {event} are invalid");
    }
}
