//! Resolves command-line arguments to campaigns: shipped names, files and directories.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use hearsay_engine::non_members::all_nodes;
use hearsay_plan::Plan;
use hearsay_plan::campaign::{self, Campaign, PROCESSES_MAX};

use crate::BatchError;

/// The maximum number of campaigns in one command.
const CAMPAIGNS_MAX: usize = 1_000;

/// A campaign that can be run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Chosen {
    /// The argument or file path that named the campaign. Empty if a plan file is run.
    pub typed: String,
    /// The value of the campaign's `campaign` key.
    pub name: String,
}

/// Returns the campaign that a plan file belongs to.
pub fn of_plan(path: &Path) -> Result<Chosen, BatchError> {
    Ok(Chosen { typed: String::new(), name: Plan::load(path)?.campaign })
}

/// Expands directories, loads every campaign and passes it to `check`. This happens before the
/// first run, so that an error in the last campaign does not appear hours later.
pub fn choose<'a>(
    arguments: impl IntoIterator<Item = &'a String>,
    check: impl Fn(&Campaign) -> Result<(), BatchError>,
) -> Result<Vec<Chosen>, BatchError> {
    let mut typed = Vec::new();
    for given in arguments {
        if is_directory(given) { typed.extend(files_in(given)?) } else { typed.push(given.clone()) }
    }
    if typed.len() > CAMPAIGNS_MAX {
        return Err(BatchError::TooManyCampaigns(typed.len(), CAMPAIGNS_MAX));
    }
    let mut sources_by_name: BTreeMap<String, String> = BTreeMap::new();
    let mut chosen = Vec::new();
    for typed in typed {
        let campaign = campaign::load(&typed)?;
        check(&campaign)?;
        if let Some(other) = sources_by_name.insert(campaign.name.clone(), typed.clone()) {
            return Err(BatchError::DuplicateName(other, typed, campaign.name));
        }
        chosen.push(Chosen { typed, name: campaign.name });
    }
    Ok(chosen)
}

/// Whether the argument names a directory. A shipped campaign takes precedence over a directory of
/// the same name.
pub fn is_directory(given: &str) -> bool {
    hearsay_workloads::campaign(given).is_none() && Path::new(given).is_dir()
}

/// Returns the campaign files directly in a directory, sorted by name.
fn files_in(directory: &str) -> Result<Vec<String>, BatchError> {
    let unreadable = |error| BatchError::ReadDirectory(directory.to_owned(), error);
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).map_err(unreadable)? {
        let path = entry.map_err(unreadable)?.path();
        let is_campaign = path.extension().is_some_and(|ending| ending == "yaml" || ending == "yml") && path.is_file();
        if is_campaign {
            let name = path.to_str().ok_or_else(|| BatchError::FileName(path.clone()))?;
            files.push(name.to_owned());
        }
    }
    files.sort();
    if files.is_empty() {
        return Err(BatchError::EmptyDirectory(directory.to_owned()));
    }
    Ok(files)
}

/// Checks that the plan has few enough nodes to run each as a process.
pub fn fits_processes(plan: &Plan) -> Result<(), BatchError> {
    let nodes = all_nodes(plan).len();
    if nodes > usize::from(PROCESSES_MAX) {
        return Err(BatchError::TooManyNodes(plan.campaign.clone(), nodes));
    }
    Ok(())
}
