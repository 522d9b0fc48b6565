//! How the process that carries out a campaign's runs tells the one that writes the reports what they brought: a file in the store.
//! There is none when it was killed, and what it failed with when it could not do its work.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use hearsay_engine::exit::Outcome;
use hearsay_engine::store::{StoreError, load_json, write_json};
use hearsay_report::night::CampaignTally;
use serde::{Deserialize, Serialize};

/// What is in the file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum HandOver {
    /// The runs came to their end.
    Tally(CampaignTally),
    /// Why they did not.
    Failed(String),
}

/// Where this process is to leave its tally.
static EXPECTED: OnceLock<PathBuf> = OnceLock::new();

/// From now on a failure of this process is told there.
pub fn set_tally_file(path: &Path) {
    EXPECTED.get_or_init(|| path.to_owned());
}

/// Leaves the tally, if anybody waits for one.
pub(crate) fn leave(tally: &CampaignTally) -> Result<(), StoreError> {
    EXPECTED.get().map_or(Ok(()), |path| write_json(path, &HandOver::Tally(tally.clone())))
}

/// Leaves the reason why there is no tally, if anybody waits for one and there is none.
pub fn record_failure(error: &dyn std::fmt::Display) {
    if let Some(path) = EXPECTED.get().filter(|path| !path.exists()) {
        // The exit code tells the same in fewer words.
        let _ = write_json(path, &HandOver::Failed(error.to_string()));
    }
}

/// Leaves a tally that ends with the failure that was told.
pub(crate) fn leave_rest(tally: &mut CampaignTally) {
    let failure = EXPECTED.get().and_then(|path| load_json(path).ok().flatten());
    if let Some(HandOver::Failed(error)) = failure {
        tally.fall_short("the harness failed", Outcome::HarnessFailed, &error);
        let _ = leave(tally);
    }
}

/// What was left, and nothing is left of it.
pub(crate) fn take(path: &Path) -> Option<HandOver> {
    let left = load_json(path).ok().flatten();
    let _ = fs::remove_file(path);
    left
}
