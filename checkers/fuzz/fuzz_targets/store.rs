//! Fuzzes the readers for `results.edn` and for the settings in `jepsen.log`.

#![no_main]

use hearsay_checkers::Judgement;
use hearsay_checkers::jepsen_store::{StoredResult, read_settings};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Some(stored) = StoredResult::parse(bytes) {
        for found in [Judgement::Holds, Judgement::Violated, Judgement::Unknown] {
            assert!(stored.difference(found, &[]).is_some() || found == stored.verdict);
        }
    }

    let text = String::from_utf8_lossy(bytes);
    for start in ["", "Command line:\n", "Running test:\n{:consistency-models "] {
        let settings = read_settings(&[&text], &format!("{start}{text}"));
        let _ = settings.note(&settings.models_to_request());
    }
});
