//! Combines the user's overrides with the shape that a seed chooses for a standard campaign.
//!
//! The plain campaign is loaded first. It shows which keys the overrides set, and the shape leaves those alone. An
//! invalid override is therefore an error with every seed.

use hearsay_workloads::HINTS_DRAINED;

use super::editor::{Edited, edit};
use super::{Override, OverrideError};
use crate::campaign::Campaign;
use crate::campaign::load::{find, is_standard};
use crate::shapes::{EXTRA_FAULTS, FAULT_PATTERN, ShapeSampler, VariedSetting};
use crate::subject::standard::{BARE_QUORUMS, CampaignShape, ExtraFaults, FaultPattern};

/// Loads a campaign like [`load`](crate::campaign::load()), and applies the overrides. `is_swarm` states
/// whether plans will be generated with [`make_swarm_plan`](crate::make_swarm_plan).
///
/// # Errors
/// Returns an error if a key is unknown, ambiguous, given twice or without effect, or if the
/// resulting campaign is invalid.
pub fn load_with(name_or_path: &str, overrides: &[Override], is_swarm: bool) -> Result<Campaign, OverrideError> {
    load_shaped(name_or_path, overrides, is_swarm, None)
}

/// Works like [`load_with`], and gives a standard campaign the shape of a seed.
pub(crate) fn load_shaped(
    name_or_path: &str,
    overrides: &[Override],
    is_swarm: bool,
    seed: Option<u64>,
) -> Result<Campaign, OverrideError> {
    if is_standard(name_or_path) {
        return load_standard(name_or_path, overrides, is_swarm, seed);
    }
    let campaign = edit(find(name_or_path, &CampaignShape::default())?, overrides, is_swarm)?.campaign;
    if is_swarm && campaign.script.is_some() {
        return Err(OverrideError::Invalid(format!(
            "--swarm does not apply to {name_or_path}, because its steps are written for one configuration\n\
             help: vary the settings with --matrix"
        )));
    }
    Ok(campaign)
}

fn load_standard(
    name_or_path: &str,
    overrides: &[Override],
    is_swarm: bool,
    seed: Option<u64>,
) -> Result<Campaign, OverrideError> {
    let (choices, others): (Vec<Override>, Vec<Override>) =
        overrides.iter().cloned().partition(|setting| [FAULT_PATTERN, EXTRA_FAULTS].contains(&setting.key()));
    let mut shape = CampaignShape {
        nodes: others.iter().find_map(node_count),
        bare_quorums: others.iter().find_map(bare_quorums).unwrap_or(0),
        ..CampaignShape::default()
    };
    let load = |shape: &CampaignShape| edit(find(name_or_path, shape)?, &others, is_swarm);
    if !choices.is_empty() {
        let plain = edit(find(name_or_path, &shape)?, &[], is_swarm)?.campaign;
        let workload = plain.workload.name();
        let mut subject = plain.subject.clone().expect("a standard campaign has a subject");
        subject.nodes = plain.nodes();
        shape.pattern = read_choice(&choices, FAULT_PATTERN, &FaultPattern::suitable(&subject, workload))?;
        shape.extra_faults = read_choice(&choices, EXTRA_FAULTS, &ExtraFaults::suitable(&subject, workload))?;
    }

    let Edited { campaign: plain, paths } = load(&shape)?;
    let Some(mut subject) = plain.subject.clone() else { return Ok(plain) };
    subject.nodes = plain.nodes();
    let sample = |seed| ShapeSampler::new(&subject, plain.workload.name(), &paths, seed).sample(shape.clone());
    let (sampled, varied) = sample(seed);
    match load(&sampled) {
        Ok(Edited { mut campaign, .. }) => {
            // A parameter may turn the hints off, and the faults may be too brief to cause any.
            let is_plain = varied.iter().all(VariedSetting::is_default);
            if !is_plain && campaign.expect.contains_key(HINTS_DRAINED) {
                campaign.secondary_models.insert(HINTS_DRAINED.to_owned());
            }
            Ok(Campaign { varied, ..campaign })
        }
        Err(error) if overrides.is_empty() => Err(error),
        Err(error) => {
            let reason = error.to_string();
            let reason = reason.lines().next().unwrap_or_default();
            // Unlike the first load, this one omits what the user's parameters rule out.
            let (unvaried, _) = sample(None);
            let mut campaign = load(&unvaried)?.campaign;
            let warning = format!("this seed has the plain shape, because its own does not suit --set: {reason}");
            campaign.warnings.push(warning);
            Ok(campaign)
        }
    }
}

/// Returns the number of nodes, if the override sets it. The faults of a standard campaign depend on it.
fn node_count(setting: &Override) -> Option<u16> {
    if matches!(setting.key(), "nodes" | "cluster.nodes") { setting.value().parse().ok() } else { None }
}

/// Returns the number of rounds of bare quorums, if the override sets it. The fault phase needs the time for them.
fn bare_quorums(setting: &Override) -> Option<u16> {
    let is_set = setting.key().trim_start_matches("faults.") == BARE_QUORUMS;
    if is_set { setting.value().parse().ok() } else { None }
}

/// Returns the choice that the user has set for `key`, if there is one.
fn read_choice<T: Copy + ToString>(
    settings: &[Override],
    key: &str,
    choices: &[T],
) -> Result<Option<T>, OverrideError> {
    let mut given = settings.iter().filter(|setting| setting.key() == key);
    let Some(setting) = given.next() else { return Ok(None) };
    let invalid = |message: String| OverrideError::Invalid(format!("{}: {message}", setting.option()));
    if let Some(again) = given.next() {
        return Err(invalid(format!("`{key}` is also set by {}\nhelp: set each key once", again.option())));
    }
    let names = Vec::from_iter(choices.iter().map(ToString::to_string));
    let position = names.iter().position(|name| name == setting.value());
    let unknown = || format!("this subject and workload have no such choice\nallowed: {}", names.join(", "));
    position.map(|position| Some(choices[position])).ok_or_else(|| invalid(unknown()))
}
