//! Generates the plan of one run from the arguments of `hearsay run`.

use crate::campaign::Campaign;
use crate::campaign::overrides::{Override, OverrideError, load_shaped};
use crate::make::add_standard_preload;
use crate::{Calibration, Plan, make_plan, make_swarm_plan};

/// The extent to which a campaign varies with the seed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SwarmMode {
    /// Every seed has the campaign as it is written, or the plain shape of a standard campaign.
    Off,
    /// A standard campaign has a shape for each seed.
    #[default]
    Shapes,
    /// In addition, each seed has a random subset of any campaign ([`make_swarm_plan`]).
    Subsets,
}

/// Loads a campaign with its overrides, and returns it with the plan of a seed. Equal inputs give equal plans.
///
/// # Errors
/// Returns an error if the campaign or an override is invalid.
pub fn plan_run(
    name_or_path: &str,
    overrides: &[Override],
    mode: SwarmMode,
    seed: u64,
) -> Result<(Campaign, Plan), OverrideError> {
    let has_subsets = mode == SwarmMode::Subsets;
    let campaign = load_shaped(name_or_path, overrides, has_subsets, (mode != SwarmMode::Off).then_some(seed))?;
    let mut plan = if has_subsets { make_swarm_plan(&campaign, seed) } else { make_plan(&campaign, seed) };
    add_standard_preload(&mut plan, &campaign, name_or_path);
    plan.calibration = Calibration::of(name_or_path, overrides);
    Ok((campaign, plan))
}
