//! Generates campaigns that test the guarantees of a configuration. The items of this module hold a
//! frozen [`Campaign`], and [`v2`] has their successors.

use crate::campaign::Campaign;
use crate::promises::{Configuration, Scenario};

/// The frozen form of [`v2::PromiseTrial`].
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the successor documents the fields")]
pub struct PromiseTrial {
    pub campaign: Campaign,
    pub clocks_off: bool,
}

/// Returns the campaigns of [`scenario_trials`] for a scenario without further faults.
///
/// # Panics
/// Panics if the configuration is invalid ([`Configuration::problem`]).
#[inline]
pub fn trials(configuration: &Configuration) -> Vec<PromiseTrial> {
    scenario_trials(&configuration.clone().into())
}

/// The released form of [`v2::scenario_trials`].
///
/// # Panics
/// Panics if the configuration is invalid, or if the scenario has a fault that [`Campaign`] cannot hold.
#[inline]
pub fn scenario_trials(scenario: &Scenario) -> Vec<PromiseTrial> {
    let freeze = |v2::PromiseTrial { campaign, clocks_off }| PromiseTrial {
        campaign: campaign.try_into().expect("the scenario needs `v2::scenario_trials`"),
        clocks_off,
    };
    v2::scenario_trials(scenario).into_iter().map(freeze).collect()
}

/// The items of the parent module, for every kind of fault.
pub mod v2 {
    use crate::campaign::v2::Campaign;
    use crate::promises::Scenario;

    /// A campaign that tests some of a configuration's guarantees.
    #[derive(Clone, Debug)]
    #[non_exhaustive]
    pub struct PromiseTrial {
        /// The campaign. It expects the guaranteed models to hold, and checks the other models without
        /// an expectation.
        pub campaign: Campaign,
        /// Whether the campaign skews wall clocks.
        pub clocks_off: bool,
    }

    /// Returns campaigns that together check every model under the faults of a scenario. With
    /// last-write-wins, an additional campaign skews the wall clocks.
    ///
    /// # Panics
    /// Panics if the configuration is invalid (`Scenario::problem`).
    #[inline]
    pub fn scenario_trials(scenario: &Scenario) -> Vec<PromiseTrial> {
        let freeze = |crate::internal::PromiseTrial { campaign, clocks_off }| PromiseTrial {
            campaign: campaign.try_into().expect("a scenario has no new setting"),
            clocks_off,
        };
        crate::internal::scenario_trials(&scenario.into()).into_iter().map(freeze).collect()
    }
}
