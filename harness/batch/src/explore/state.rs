//! The file from which the next search continues.

use std::path::Path;

use hearsay_engine::store::write_json;
use serde::{Deserialize, Serialize};

use super::diagnosis::Diagnosis;
use super::episode::Episode;
use super::failure::{Failure, Symptom};
use super::sites::Sites;
use crate::BatchError;
use crate::reports::read_versioned;

/// The value of the file's `format` field.
const FORMAT: &str = "hearsay-exploration";
/// The format version. It increases whenever the layout or the meaning of the file changes.
const VERSION: u32 = 1;
/// A site is forgotten if this many searches have not seen it, because the system has changed.
const SEARCHES_UNSEEN_MAX: u32 = 5;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct State {
    format: String,
    version: u32,
    campaign: String,
    /// The number of plans that all searches have made.
    pub(super) plans: u64,
    pub(super) sites: Sites,
    /// The findings. The next search runs them first, so that it cannot pass merely
    /// because it tries other sites.
    pub(super) failures: Vec<SavedFinding>,
}

/// The parts of a [`Diagnosis`] that do not depend on a stored run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SavedFinding {
    pub(super) symptom: Symptom,
    pub(super) episodes: Vec<Episode>,
    pub(super) culprit: Option<Episode>,
    pub(super) cause: Option<Episode>,
    pub(super) warmup_ms: u64,
    pub(super) seed: u64,
    /// The number of runs of these episodes that have passed since the last failure.
    #[serde(default)]
    pub(super) passes: u32,
    /// The number of runs of these episodes in the current search.
    #[serde(skip)]
    pub(super) rechecks: u32,
    /// Whether any of the runs in the current search has passed.
    #[serde(skip)]
    pub(super) has_passed: bool,
}

impl From<Diagnosis> for SavedFinding {
    fn from(Diagnosis { failure, episodes, culprit, cause, .. }: Diagnosis) -> SavedFinding {
        let Failure { symptom, run, .. } = failure;
        SavedFinding {
            symptom,
            episodes,
            culprit,
            cause,
            warmup_ms: run.warmup_ms,
            seed: run.seed,
            passes: 0,
            rechecks: 0,
            has_passed: false,
        }
    }
}

impl State {
    /// Reads the state of earlier searches, if there is any, and prepares it for a new search.
    pub(super) fn open(path: &Path, campaign: &str) -> Result<State, BatchError> {
        if !path.exists() {
            let format = FORMAT.to_owned();
            let campaign = campaign.to_owned();
            return Ok(State {
                format,
                version: VERSION,
                campaign,
                plans: 0,
                sites: Sites::default(),
                failures: Vec::new(),
            });
        }

        let mut state: State = read_versioned(path, FORMAT, VERSION, "the state of an exploration")
            .map_err(|error| BatchError::ReadState(path.to_owned(), error))?;
        if state.campaign != campaign {
            return Err(BatchError::OtherState(path.to_owned(), state.campaign));
        }

        state.sites.all.retain(|site| site.searches_unseen < SEARCHES_UNSEEN_MAX && site.event.matcher().is_ok());
        for site in &mut state.sites.all {
            site.searches_unseen += 1;
            let failed = std::mem::take(&mut site.failed);
            site.tries.retain(|action, _| !failed.contains(action));
        }
        Ok(state)
    }

    pub(super) fn save(&self, path: &Path) -> Result<(), BatchError> {
        // If the directory cannot be created, the write reports that.
        let _ = path.parent().map(std::fs::create_dir_all);
        write_json(path, self).map_err(BatchError::WriteState)
    }
}
