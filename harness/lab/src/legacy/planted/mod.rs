//! The released items that hold a frozen bug or plan. They convert it and call their successors in
//! [`v2`].

pub mod v2;

use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use hearsay_analysis::shrink::{Anomaly, Budget, Ended, PlanSize};
use hearsay_core::Bug;
use hearsay_plan::Plan;
use hearsay_plan::campaign::{self, CampaignError};

use crate::planted::shrink_survey::{self, Summary, SurveyError};
use crate::planted::{Found, ShrinkBugError, survey};

/// The frozen form of [`v2::Case`].
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "the successor documents the fields")]
pub struct Case {
    pub bug: Bug,
    pub seen_in: &'static str,
    pub source: Option<&'static str>,
    pub campaign: &'static str,
    pub checker: &'static str,
    pub within: u64,
}

impl From<&Case> for v2::Case {
    #[inline]
    fn from(&Case { bug, seen_in, source, campaign, checker, within }: &Case) -> v2::Case {
        v2::Case { bug: bug.into(), seen_in, source, campaign, checker, within }
    }
}

/// The cases of the frozen bugs. They are the first entries of [`v2::CASES`].
pub const CASES: [Case; Bug::ALL.len()] = {
    let unset = Case { bug: Bug::ALL[0], seen_in: "", source: None, campaign: "", checker: "", within: 0 };
    let (mut cases, mut index) = ([unset; Bug::ALL.len()], 0);
    while index < cases.len() {
        let v2::Case { bug, seen_in, source, campaign, checker, within } = v2::CASES[index];
        let bug = bug.frozen().expect("the later bugs are listed last");
        cases[index] = Case { bug, seen_in, source, campaign, checker, within };
        index += 1;
    }
    cases
};

/// The released form of [`v2::case`].
#[inline]
pub fn case(bug: Bug) -> Option<&'static Case> {
    CASES.iter().find(|case| case.bug == bug)
}

/// The released form of [`v2::seeds`].
#[inline]
pub fn seeds(case: &Case) -> RangeInclusive<u64> {
    v2::seeds(&case.into())
}

/// The released form of [`v2::hunt`].
///
/// # Errors
/// Returns the error of that function.
#[inline]
pub fn hunt(case: &Case) -> Result<Option<Found>, CampaignError> {
    v2::hunt(&case.into())
}

/// The released form of [`v2::planted_plan`].
///
/// # Errors
/// Returns an error if [`campaign::load`] cannot load the campaign.
#[inline]
pub fn planted_plan(case: &Case, seed: u64) -> Result<Plan, CampaignError> {
    campaign::load(case.campaign)?;
    Ok(v2::planted_plan(&case.into(), seed)?.try_into().expect("the campaign is frozen"))
}

/// The frozen form of [`v2::ShrunkBug`].
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the successor documents the fields")]
pub struct ShrunkBug {
    pub anomaly: Anomaly,
    pub before: PlanSize,
    pub after: PlanSize,
    pub ended: Ended,
    pub tried: u64,
    pub plan: Plan,
    pub replays: bool,
    pub needs_bug: bool,
}

/// The released form of [`v2::shrink_planted`].
///
/// # Errors
/// Returns the error of that function, or an error if [`campaign::load`] cannot load the campaign.
#[inline]
pub fn shrink_planted(case: &Case, seed: u64, jobs: usize, budget: Budget) -> Result<ShrunkBug, ShrinkBugError> {
    campaign::load(case.campaign)?;
    let v2::ShrunkBug { anomaly, before, after, ended, tried, plan, replays, needs_bug } =
        v2::shrink_planted(&case.into(), seed, jobs, budget)?;
    let plan = plan.try_into().expect("the campaign is frozen");
    Ok(ShrunkBug { anomaly, before, after, ended, tried, plan, replays, needs_bug })
}

/// The released functions of [`survey`] and [`shrink_survey`].
pub(crate) mod surveys {
    use super::*;

    #[inline]
    fn successors(cases: &[&Case]) -> Vec<v2::Case> {
        cases.iter().map(|&case| case.into()).collect()
    }

    /// The released form of [`survey::run_cases`].
    ///
    /// # Errors
    /// Returns the error of that function.
    #[inline]
    pub fn run_survey(cases: &[&'static Case], jobs: usize) -> Result<survey::Summary, CampaignError> {
        survey::run_cases(&successors(cases), jobs)
    }

    /// The released form of [`shrink_survey::run_cases`].
    ///
    /// # Errors
    /// Returns the error of that function.
    pub fn run_shrink_survey(
        cases: &[&'static Case],
        jobs: usize,
        budget: Duration,
        out: Option<&Path>,
        interrupted: &AtomicBool,
        on_start: impl Fn(&'static str) + Sync,
        on_end: impl Fn() + Sync,
    ) -> Result<Summary, SurveyError> {
        shrink_survey::run_cases(&successors(cases), jobs, budget, out, interrupted, on_start, on_end)
    }
}
