//! Resolves command-line arguments to campaigns: shipped names, files and directories. With
//! `--matrix`, each campaign becomes one configuration per combination of settings.

use std::path::Path;

use hearsay_plan::Plan;
use hearsay_plan::campaign::overrides::{Override, OverrideError};
use hearsay_plan::campaign::{Campaign, v2};

use crate::{BatchError, selection as current};

pub use crate::selection::{Variation, is_directory};

/// A campaign that can be run, or one configuration of a matrix.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Chosen {
    /// The argument or file path that named the campaign. Empty if a plan file is run.
    pub typed: String,
    /// The value of the campaign's `campaign` key, followed by the values of the axes.
    pub name: String,
    /// The campaign of [`Chosen::loaded`], if the frozen type can hold it.
    pub campaign: Option<Campaign>,
    /// Any other campaign.
    successor: Option<v2::Campaign>,
    /// All overrides, including the values of the axes.
    pub overrides: Vec<Override>,
    /// The value of each axis, without passwords.
    pub combination: Vec<Override>,
}

impl From<&Chosen> for current::Chosen {
    #[inline]
    fn from(released: &Chosen) -> Self {
        let Chosen { typed, name, overrides, combination, .. } = released.clone();
        current::Chosen { typed, name, campaign: released.loaded().map(Into::into), overrides, combination }
    }
}

impl TryFrom<current::Chosen> for Chosen {
    type Error = BatchError;

    #[inline]
    fn try_from(value: current::Chosen) -> Result<Self, BatchError> {
        let current::Chosen { typed, name, campaign, overrides, combination } = value;
        let loaded = campaign.map(v2::Campaign::try_from).transpose().map_err(OverrideError::Invalid)?;
        let campaign = loaded.clone().and_then(|loaded| Campaign::try_from(loaded).ok());
        let successor = loaded.filter(|_| campaign.is_none());
        Ok(Chosen { typed, name, campaign, overrides, combination, successor })
    }
}

impl Chosen {
    /// Returns the campaign with its overrides applied, or `None` if a plan file is run.
    #[inline]
    pub fn loaded(&self) -> Option<v2::Campaign> {
        self.campaign.as_ref().map(Into::into).or_else(|| self.successor.clone())
    }
}

/// Returns the campaign that a plan file belongs to.
#[inline]
pub fn of_plan(path: &Path) -> Result<Chosen, BatchError> {
    current::of_plan(path)?.try_into()
}

/// Expands directories and axes, and loads every configuration of every campaign. This happens
/// before the first run, so that an error in the last one does not appear hours later.
#[inline]
pub fn choose_all<'a>(
    arguments: impl IntoIterator<Item = &'a String>,
    variation: Variation<'_>,
) -> Result<Vec<Chosen>, BatchError> {
    current::choose_all(arguments, variation)?.into_iter().map(TryInto::try_into).collect()
}

/// Checks that the plan has few enough nodes to run each as a process.
#[inline]
pub fn check_process_count(plan: &hearsay_plan::v2::Plan) -> Result<(), BatchError> {
    current::check_process_count(&plan.into())
}

/// The released form of [`check_process_count`].
#[inline]
pub fn fits_processes(plan: &Plan) -> Result<(), BatchError> {
    check_process_count(&plan.into())
}

/// The released form of [`choose_all`]. It refuses a campaign that [`Chosen::campaign`] cannot hold.
pub fn choose<'a>(
    arguments: impl IntoIterator<Item = &'a String>,
    variation: Variation<'_>,
) -> Result<Vec<Chosen>, BatchError> {
    let all = choose_all(arguments, variation)?;
    for campaign in all.iter().filter_map(Chosen::loaded) {
        Campaign::try_from(campaign).map_err(OverrideError::Invalid)?;
    }
    Ok(all)
}
