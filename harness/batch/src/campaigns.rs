//! Which campaigns a command names: those that ship, files, and folders of files.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use crate::campaign;
use crate::plan::Plan;

use super::super::run_args::{RunArgs, fits_processes};

/// Campaigns of one command.
const CAMPAIGNS_MAX: usize = 1_000;

/// A campaign that can be run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Chosen {
    /// As it was typed or found in a folder; empty: it is that of the plan.
    pub(super) typed: String,
    /// As it calls itself.
    pub(super) name: String,
}

/// Every campaign that is meant, in order, folders taken apart; or that of the plan. All of them are read now, so that a mistake in the last one does not
/// show after hours.
pub(super) fn choose(args: &RunArgs) -> Result<Vec<Chosen>, String> {
    if let Some(path) = &args.plan {
        let plan = Plan::load(path).map_err(|error| error.to_string())?;
        return Ok(vec![Chosen { typed: String::new(), name: plan.campaign }]);
    }
    let mut typed = Vec::new();
    for given in args.campaign.iter().chain(&args.more) {
        if is_folder(given) { typed.extend(files_in(given)?) } else { typed.push(given.clone()) }
    }
    if typed.len() > CAMPAIGNS_MAX {
        let count = typed.len();
        return Err(format!(
            "{count} campaigns are too many for one command\nhelp: run at most {CAMPAIGNS_MAX} at a time"
        ));
    }
    let mut known: BTreeMap<String, String> = BTreeMap::new();
    let mut chosen = Vec::new();
    for typed in typed {
        let campaign = campaign::load(&typed).map_err(|error| error.to_string())?;
        if !args.sim {
            fits_processes(&args.plan_of(&campaign, args.seed.unwrap_or_default()))?;
        }
        if let Some(other) = known.insert(campaign.name.clone(), typed.clone()) {
            return Err(format!(
                "{other} and {typed} are both named `{}`, so their results could not be distinguished\n\
                 help: list each campaign once, and give each a unique name in its `campaign` key",
                campaign.name
            ));
        }
        chosen.push(Chosen { typed, name: campaign.name });
    }
    Ok(chosen)
}

/// Whether a folder is meant. A campaign that ships is meant by its name whatever lies around.
pub(super) fn is_folder(given: &str) -> bool {
    hearsay_workloads::campaign(given).is_none() && Path::new(given).is_dir()
}

/// Campaign files that stand in a folder itself, by name.
fn files_in(folder: &str) -> Result<Vec<String>, String> {
    let unreadable = |error| format!("cannot read the directory {folder}: {error}");
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(unreadable)? {
        let path = entry.map_err(unreadable)?.path();
        let is_campaign = path.extension().is_some_and(|ending| ending == "yaml" || ending == "yml") && path.is_file();
        if is_campaign {
            let name = path.to_str().ok_or_else(|| format!("the file name {} is not valid UTF-8", path.display()))?;
            files.push(name.to_owned());
        }
    }
    files.sort();
    if files.is_empty() {
        return Err(format!(
            "the directory {folder} contains no campaign\n\
             help: name a directory that contains .yaml or .yml files"
        ));
    }
    Ok(files)
}
