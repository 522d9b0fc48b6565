//! Tests that the sample histories of other systems get the verdicts in their file names.

use std::path::PathBuf;

use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::{Case, CheckOptions, Judgement, applicable, judge};

/// Each file with the models that apply to it.
const FILES: &[(&str, &[&str])] = &[
    ("good-counter.edn", &["counter"]),
    ("good-set.edn", &["set", "set-full"]),
    ("bad-set-full.edn", &["set", "set-full"]),
    ("bad-long-fork.edn", &["long-fork"]),
    ("bad-cas-failure.edn", &["linearizable"]),
    ("bad-rethink-fail-minimal.edn", &["linearizable"]),
    ("good-memstress3-0.edn", &["linearizable"]),
    ("good-memstress3-12.edn", &["linearizable"]),
    ("bad-etcd_000.log", &["linearizable"]),
    ("bad-etcd_001.log", &["linearizable"]),
    ("good-etcd_002.log", &["linearizable"]),
    ("good-etcd_005.log", &["linearizable"]),
    ("bad-kv-c01.txt", &["linearizable"]),
    ("good-kv-c01.txt", &["linearizable"]),
];

#[test]
fn imported_histories_get_their_expected_verdicts() {
    let directory = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("foreign");
    for (name, models) in FILES {
        let bytes = std::fs::read(directory.join(name)).unwrap();
        let recording = read_recording(bytes.as_slice(), &ImportOptions::default()).unwrap();
        let selected = applicable(&recording);
        assert!(models.iter().all(|model| selected.contains(model)), "{name}: {selected:?}");
        let case = Case { recording: Some(recording), ..Case::default() };
        let verdicts = judge(&case, models, &CheckOptions::default()).unwrap();
        let expected = if name.starts_with("good") { Judgement::Holds } else { Judgement::Violated };
        for verdict in verdicts {
            assert_eq!(verdict.judgement, expected, "{name}: {verdict:?}");
        }
    }
}

/// This file's adds are pairs, but its read returns no pair. It is violated as written, and holds
/// only if the user declares it keyed.
#[test]
fn partly_keyed_history_depends_on_the_keyed_option() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("foreign/bad-set-full.edn");
    let bytes = std::fs::read(path).unwrap();
    for (keyed, expected) in [(None, Judgement::Violated), (Some(true), Judgement::Holds)] {
        let recording = read_recording(bytes.as_slice(), &ImportOptions { keyed, format: None }).unwrap();
        let has_note = recording.notes.iter().any(|note| note.starts_with("1 completion is not a pair"));
        assert_eq!(has_note, keyed.is_some(), "{:?}", recording.notes);
        let case = Case { recording: Some(recording), ..Case::default() };
        let verdicts = judge(&case, &["set", "set-full"], &CheckOptions::default()).unwrap();
        assert!(verdicts.iter().all(|verdict| verdict.judgement == expected), "{keyed:?}: {verdicts:?}");
    }
}
