//! The inputs of the checkers that a [`Case`](hearsay_checkers::Case) does not hold.

use std::path::PathBuf;

use hearsay_checkers::ReportedVersions;

use crate::blame::Delays;
use crate::facts::Facts;
use crate::observation::{Observation, load_observations};
use crate::store::{RunDirectory, StoreError, open_lines, plain_or_compressed};

/// The polls, delays, versions and facts that a run recorded.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Records {
    /// The answers of the nodes to polls.
    pub observations: Vec<Observation>,
    /// The periods in which the machine delayed the run.
    pub delays: Delays,
    /// The versions in the history.
    pub versions: ReportedVersions,
    /// The facts, unless the run is from an earlier release or has not finished.
    pub facts: Option<Facts>,
    /// The history files of the programs of the `command` workload.
    pub(crate) histories: Vec<PathBuf>,
    /// Whether the records were loaded from a run. Runs of earlier releases may have none.
    #[cfg_attr(without_legacy, allow(dead_code, reason = "only released functions read it"))]
    pub(crate) is_loaded: bool,
}

impl Records {
    /// Loads the records of a stored run. A missing file counts as empty.
    ///
    /// # Errors
    /// Returns an error if a file is unreadable or malformed.
    pub fn load(directory: &RunDirectory) -> Result<Records, StoreError> {
        let path = directory.history();
        let versions = match plain_or_compressed(&path).exists() {
            true => open_lines(&path).and_then(|mut lines| ReportedVersions::read(&mut lines)),
            false => Ok(ReportedVersions::default()),
        };
        let versions = versions.map_err(|source| StoreError::Io { action: "cannot read", path, source })?;
        let (facts, histories) = (Facts::recorded(directory)?, directory.list_program_histories());
        Ok(Records {
            observations: load_observations(directory)?,
            delays: Delays::load(directory)?,
            versions,
            facts,
            histories,
            is_loaded: true,
        })
    }
}
