//! Loads a stored run as a [`Case`], so that `hearsay check` checks exactly the data that the run
//! checked.

use std::path::Path;
use std::{fs, io};

use hearsay_checkers::import::ImportError;
use hearsay_checkers::import::{Format, ImportOptions, read_recording};
use hearsay_checkers::record::Recording;
use hearsay_checkers::{Case, FaultWindow, FinalState, Phase, RunHistory, read_jsonl};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::compression::open_lines;
use super::{RunDirectory, StoreError, failed, unless_missing};

/// The timing of phases and faults, which is stored as `phases.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Observed {
    /// The phases, in order.
    pub phases: Vec<Phase>,
    /// The intervals in which faults were active.
    pub faults: Vec<FaultWindow>,
}

/// Loads a run directory or a single history file.
///
/// # Errors
/// Returns an error if the history is missing or a file is unreadable or malformed. Parse errors
/// include the line and column.
pub fn load_case(path: &Path) -> Result<Case, StoreError> {
    if !path.is_dir() {
        return Ok(Case { history: load_history(path)?, ..Case::default() });
    }
    let run = RunDirectory::open(path);
    let history = load_history(&run.history());
    // A run that crashed may have stored only its history.
    let observed: Observed = load_json(&run.phases())?.unwrap_or_default();
    let final_state: Option<FinalState> = load_json(&run.final_state())?;
    let recorded = || {
        let file = open_lines(&run.history()).map_err(failed("can't read", &run.history()))?;
        recording_of(file).map_err(|error| StoreError::History { path: run.history(), reason: error.to_string() })
    };
    let (history, recording) = match history {
        Ok(history) if needs_recording(&history) => (history, Some(recorded()?)),
        Ok(history) => (history, None),
        // The history may be of a data type that Hearsay's nodes lack. If it is not a history at
        // all, the first parser's error is more helpful.
        Err(error) => match recorded() {
            Ok(recording) if recording.client_records().next().is_some() => (RunHistory::default(), Some(recording)),
            _ => return Err(error),
        },
    };
    Ok(Case { history, recording, final_state, phases: observed.phases, faults: observed.faults, ..Case::default() })
}

/// Returns whether checking needs a [`Recording`], because the history has non-numeric values that
/// its operations do not store.
pub fn needs_recording(history: &RunHistory) -> bool {
    history.has_collections || history.operations.iter().any(|operation| !operation.f.is_of_register())
}

/// Parses a history file into a recording, which preserves arbitrary values.
///
/// # Errors
/// Returns a message with the line and column if the file is not a history.
pub fn recording_of(file: impl io::Read) -> Result<Recording, ImportError> {
    let options = ImportOptions { format: Some(Format::Json), keyed: Some(false) };
    read_recording(file, &options)
}

fn load_history(path: &Path) -> Result<RunHistory, StoreError> {
    let file = open_lines(path).map_err(failed("can't read", path))?;
    read_jsonl(file).map_err(|error| StoreError::History { path: path.to_owned(), reason: error.to_string() })
}

/// Loads a JSON file. Returns `None` if the file does not exist.
///
/// # Errors
/// Returns an error if the file is unreadable or does not contain a `T`.
pub fn load_json<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, StoreError> {
    let Some(text) = unless_missing(fs::read(path)).map_err(failed("can't read", path))? else { return Ok(None) };
    let damaged = |error: serde_json::Error| StoreError::Damaged { path: path.to_owned(), reason: error.to_string() };
    serde_json::from_slice(&text).map(Some).map_err(damaged)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::write_json;

    const HISTORY: &str = concat!(
        r#"{"index":0,"time":10,"type":"invoke","process":0,"f":"write","key":"k1","value":7,"node":"n1"}"#,
        "\n",
        r#"{"index":1,"time":20,"type":"ok","process":0,"f":"write","key":"k1","value":7,"node":"n1"}"#,
        "\n",
        r#"{"index":2,"time":30,"type":"inv"#,
    );

    #[test]
    fn a_crashed_run_is_a_case_without_final_state() {
        let store = tempfile::tempdir().unwrap();
        let run = RunDirectory::create(store.path(), "c", "t", 1).unwrap();
        fs::write(run.history(), HISTORY).unwrap();
        let case = load_case(run.path()).unwrap();
        assert_eq!(case.history.operations.len(), 1);
        assert!(case.final_state.is_none() && case.phases.is_empty());
        let alone = load_case(&run.history()).unwrap();
        assert_eq!(alone.history.operations, case.history.operations);
    }

    #[test]
    fn a_history_of_sets_comes_with_its_values() {
        let store = tempfile::tempdir().unwrap();
        let run = RunDirectory::create(store.path(), "c", "t", 1).unwrap();
        let line = |index: u64, kind, value| {
            format!(
                r#"{{"index":{index},"time":{index},"type":"{kind}","process":0,"f":"read","key":"k","value":{value}}}"#
            )
        };
        fs::write(run.history(), format!("{}\n{}\n", line(0, "invoke", "null"), line(1, "ok", "[3,5]"))).unwrap();
        let case = load_case(run.path()).unwrap();
        let recording = case.recording.expect("its values are not numbers");
        assert_eq!(recording.records[1].value.items().map(<[_]>::len), Some(2));
        fs::write(run.history(), format!("{}\n{}\n", line(0, "invoke", "null"), line(1, "ok", "3"))).unwrap();
        assert!(load_case(run.path()).unwrap().recording.is_none());
    }

    #[test]
    fn phases_and_final_state_round_trip() {
        let store = tempfile::tempdir().unwrap();
        let run = RunDirectory::create(store.path(), "c", "t", 1).unwrap();
        fs::write(run.history(), "").unwrap();
        let observed = Observed {
            phases: vec![Phase { name: "warmup".to_owned(), from: 0, to: 5 }],
            faults: vec![FaultWindow { id: "f1".to_owned(), name: "crash".to_owned(), from: 1, to: 2 }],
        };
        write_json(&run.phases(), &observed).unwrap();
        let state = FinalState { replication: 3, converged_after: Some(5), deadline: 9, ..FinalState::default() };
        write_json(&run.final_state(), &state).unwrap();
        let case = load_case(run.path()).unwrap();
        assert_eq!((case.phases, case.faults), (observed.phases, observed.faults));
        assert_eq!(case.final_state, Some(state));
    }

    #[test]
    fn errors_name_their_location() {
        let store = tempfile::tempdir().unwrap();
        let run = RunDirectory::create(store.path(), "c", "t", 1).unwrap();
        let missing = load_case(run.path()).unwrap_err().to_string();
        assert!(missing.contains("history.jsonl"), "{missing}");
        fs::write(run.history(), "nonsense\n").unwrap();
        let nonsense = load_case(run.path()).unwrap_err().to_string();
        assert!(nonsense.contains("line 1"), "{nonsense}");
        fs::write(run.history(), "").unwrap();
        fs::write(run.phases(), "{").unwrap();
        let damaged = load_case(run.path()).unwrap_err().to_string();
        assert!(damaged.contains("phases.json") && damaged.contains("line 1"), "{damaged}");
    }
}
