//! The successors of the items of the same names in the parent module. They cover release 0.1.1.

use hearsay_analysis::shrink::{Anomaly, Budget, Ended, PlanSize};
use hearsay_core::v2::Bug;
use hearsay_plan::campaign;
use hearsay_plan::campaign::CampaignError;
use hearsay_plan::v2::Plan;

use crate::planted::{ShrinkBugError, internal as current};

pub use crate::planted::internal::{Case, case, hunt, seeds};

/// The cases of the bugs in [`Bug::ALL`]. Later bugs may need a campaign that [`campaign::v2::load`] refuses.
pub const CASES: &[Case] = current::CASES.split_at(Bug::ALL.len()).0;

/// A bug's failing plan, shrunk.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct ShrunkBug {
    /// The anomaly that every accepted plan reproduced.
    pub anomaly: Anomaly,
    /// The size of the original plan.
    pub before: PlanSize,
    /// The size of the shrunk plan.
    pub after: PlanSize,
    /// Why the search ended.
    pub ended: Ended,
    /// Plans that were tried.
    pub tried: u64,
    /// The smaller plan.
    pub plan: Plan,
    /// Whether the plan, after saving and loading, reproduces the anomaly and gives the same run
    /// hash twice.
    pub replays: bool,
    /// Whether the anomaly disappears without the bug.
    pub needs_bug: bool,
}

impl From<current::ShrunkBug> for ShrunkBug {
    #[inline]
    fn from(value: current::ShrunkBug) -> Self {
        let current::ShrunkBug { anomaly, before, after, ended, tried, plan, replays, needs_bug } = value;
        ShrunkBug { anomaly, before, after, ended, tried, plan: Plan::derived(plan), replays, needs_bug }
    }
}

/// Returns the plan that a hunt runs for this seed.
///
/// # Errors
/// Returns an error if the campaign cannot be loaded.
#[inline]
pub fn planted_plan(case: &Case, seed: u64) -> Result<Plan, CampaignError> {
    campaign::v2::load(case.campaign)?;
    current::planted_plan(case, seed).map(Plan::derived)
}

/// Shrinks the plan of a seed that finds the bug, trying `jobs` plans in parallel.
///
/// # Errors
/// Returns an error if the checker does not find the bug with this seed, or if the plan also fails
/// without the bug.
#[inline]
pub fn shrink_planted(case: &Case, seed: u64, jobs: usize, budget: Budget) -> Result<ShrunkBug, ShrinkBugError> {
    campaign::v2::load(case.campaign)?;
    current::shrink_planted(case, seed, jobs, budget).map(Into::into)
}
