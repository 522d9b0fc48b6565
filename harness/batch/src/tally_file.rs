//! The file in which a campaign's process passes its tally (the counts of its runs' outcomes) to
//! the parent that writes the reports. The file is absent if the process was killed, and contains
//! an error if the process failed.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use hearsay_engine::exit::Outcome;
use hearsay_engine::store::{StoreError, load_json, write_json};
use hearsay_report::batch::CampaignTally;
use serde::{Deserialize, Serialize};

/// The content of the file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum TallyFile {
    /// The tally of the finished runs.
    Tally(CampaignTally),
    /// The error that prevented the runs.
    Failed(String),
}

/// The path to which this process writes its tally.
static TALLY_PATH: OnceLock<PathBuf> = OnceLock::new();

/// Sets the file to which this process writes its tally or its failure.
pub fn set_tally_file(path: &Path) {
    TALLY_PATH.get_or_init(|| path.to_owned());
}

/// Writes the tally, if a parent process expects one.
pub(crate) fn write_tally(tally: &CampaignTally) -> Result<(), StoreError> {
    TALLY_PATH.get().map_or(Ok(()), |path| write_json(path, &TallyFile::Tally(tally.clone())))
}

/// Writes the error, if a parent process expects a tally and none has been written.
pub fn record_failure(error: &dyn std::fmt::Display) {
    if let Some(path) = TALLY_PATH.get().filter(|path| !path.exists()) {
        // If this fails, the exit code still reports the failure.
        let _ = write_json(path, &TallyFile::Failed(error.to_string()));
    }
}

/// Replaces a recorded failure with the partial tally, which then includes the failure.
pub(crate) fn write_partial_tally(tally: &mut CampaignTally) {
    let failure = TALLY_PATH.get().and_then(|path| load_json(path).ok().flatten());
    if let Some(TallyFile::Failed(error)) = failure {
        tally.record_missing_runs("the harness failed", Outcome::HarnessFailed, &error);
        let _ = write_tally(tally);
    }
}

/// Reads and deletes the file.
pub(crate) fn take(path: &Path) -> Option<TallyFile> {
    let content = load_json(path).ok().flatten();
    let _ = fs::remove_file(path);
    content
}
