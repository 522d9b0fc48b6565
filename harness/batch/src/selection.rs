//! Resolves command-line arguments to campaigns: shipped names, files and directories. With
//! `--matrix`, each campaign becomes one configuration per combination of settings.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use hearsay_engine::non_members::all_nodes;
use hearsay_plan::Plan;
use hearsay_plan::campaign::overrides::{Axis, Override, OverrideError, combinations};
use hearsay_plan::campaign::{Campaign, PROCESSES_MAX, each_promised_workload, load_with};
use hearsay_workloads::{Expectation, RECOVERY, RESTARTS};

use crate::BatchError;

/// The maximum number of campaigns, or of configurations, in one command.
const CAMPAIGNS_MAX: usize = 1_000;

/// A campaign that can be run, or one configuration of a matrix.
#[derive(Clone, Debug)]
pub struct Chosen {
    /// The argument or file path that named the campaign. Empty if a plan file is run.
    pub typed: String,
    /// The value of the campaign's `campaign` key, followed by the values of the axes.
    pub name: String,
    /// The campaign with its overrides applied, or `None` if a plan file is run.
    pub campaign: Option<Campaign>,
    /// All overrides, including the values of the axes.
    pub overrides: Vec<Override>,
    /// The value of each axis, without secrets.
    pub combination: Vec<Override>,
}

/// The options that change the campaigns of a command.
#[derive(Clone, Copy, Debug)]
pub struct Variation<'a> {
    overrides: &'a [Override],
    axes: &'a [Axis],
    is_swarm: bool,
}

impl<'a> Variation<'a> {
    /// Combines the values of `--set`, `--matrix` and `--swarm`.
    pub fn new(overrides: &'a [Override], axes: &'a [Axis], is_swarm: bool) -> Variation<'a> {
        Variation { overrides, axes, is_swarm }
    }
}

/// Returns the campaign that a plan file belongs to.
pub fn of_plan(path: &Path) -> Result<Chosen, BatchError> {
    let name = Plan::load(path)?.campaign;
    Ok(Chosen { typed: String::new(), name, campaign: None, overrides: Vec::new(), combination: Vec::new() })
}

/// Expands directories, `SUBJECT:all` and axes, and loads every configuration of every campaign. This happens
/// before the first run, so that an error in the last one does not appear hours later.
pub fn choose_all<'a>(
    arguments: impl IntoIterator<Item = &'a String>,
    variation: Variation<'_>,
) -> Result<Vec<Chosen>, BatchError> {
    let combinations = combinations(variation.axes)?;
    let mut typed = Vec::new();
    for given in arguments {
        match each_promised_workload(given) {
            Some(each) => typed.extend(each),
            None if is_directory(given) => typed.extend(files_in(given)?),
            None => typed.push(given.clone()),
        }
    }
    if typed.len() * combinations.len() > CAMPAIGNS_MAX {
        return Err(BatchError::TooManyCampaigns(typed.len() * combinations.len(), CAMPAIGNS_MAX));
    }

    let mut sources_by_name: BTreeMap<String, &String> = BTreeMap::new();
    let mut all = Vec::new();
    for source in &typed {
        let configurations = configure(source, &combinations, variation).map_err(|error| match error {
            BatchError::Override(error @ OverrideError::Invalid(_)) if typed.len() > 1 => {
                OverrideError::Invalid(format!("in {source}: {error}")).into()
            }
            error => error,
        })?;
        for chosen in configurations {
            if let Some(other) = sources_by_name.insert(chosen.name.clone(), source) {
                return Err(BatchError::DuplicateName(other.clone(), source.clone(), chosen.name));
            }
            all.push(chosen);
        }
    }

    if !variation.axes.is_empty() {
        align_checked_models(&mut all, variation.is_swarm);
    }
    Ok(all)
}

/// Loads one campaign with each combination.
fn configure(typed: &str, combinations: &[Vec<Override>], variation: Variation<'_>) -> Result<Vec<Chosen>, BatchError> {
    let options = |combination: &[Override]| combination.iter().map(Override::option).collect::<Vec<_>>().join(" ");
    let mut all: Vec<Chosen> = Vec::new();
    for combination in combinations {
        let overrides = [variation.overrides, combination].concat();
        let campaign = load_with(typed, &overrides, variation.is_swarm)?;
        if let Some(other) = all.iter().find(|other| other.campaign.as_ref() == Some(&campaign)) {
            return Err(BatchError::SameConfiguration(options(combination), options(&other.combination)));
        }

        let combination: Vec<Override> = combination.iter().map(Override::concealed).collect();
        let values: Vec<String> = combination.iter().map(Override::to_string).collect();
        let name = if values.is_empty() {
            campaign.name.clone()
        } else {
            format!("{} [{}]", campaign.name, values.join(", "))
        };
        all.push(Chosen { typed: typed.to_owned(), name, campaign: Some(campaign), overrides, combination });
    }
    Ok(all)
}

/// Makes every configuration check the models that the others check, without requiring more.
/// The additions are overrides, so that they are part of the replay commands.
fn align_checked_models(all: &mut [Chosen], is_swarm: bool) {
    let campaigns = all.iter().filter_map(|chosen| chosen.campaign.as_ref());
    let mut models: BTreeSet<String> = campaigns.flat_map(|campaign| campaign.expect.keys().cloned()).collect();
    // Without this checker, an unexpected exit fails the run. The expectation `any` would allow it.
    models.remove(RESTARTS);
    // For this model, that expectation would allow a lasting outage.
    models.remove(RECOVERY);
    for chosen in all {
        for model in &models {
            let expect = chosen.campaign.as_ref().map(|campaign| &campaign.expect);
            let Some(expect) = expect.filter(|expect| !expect.contains_key(model)) else { continue };
            // The derived expectations of Hearsay's own node omit `regular` if it is implied.
            let is_implied = model == "regular" && expect.get("linearizable") == Some(&Expectation::Holds);
            let expectation = if is_implied { Expectation::Holds } else { Expectation::Any };
            let Ok(addition) = format!("expect.{model}={expectation}").parse() else { continue };
            let overrides = [chosen.overrides.clone(), vec![addition]].concat();
            // Loading fails if the model does not apply to this configuration.
            if let Ok(campaign) = load_with(&chosen.typed, &overrides, is_swarm) {
                chosen.campaign = Some(campaign);
                chosen.overrides = overrides;
            }
        }
    }
}

/// Whether the argument can stand for several campaigns.
pub fn is_collection(given: &str) -> bool {
    is_directory(given) || each_promised_workload(given).is_some()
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
pub fn check_process_count(plan: &Plan) -> Result<(), BatchError> {
    let nodes = all_nodes(plan).len();
    if nodes > usize::from(PROCESSES_MAX) {
        return Err(BatchError::TooManyNodes(plan.campaign.clone(), nodes));
    }
    Ok(())
}
