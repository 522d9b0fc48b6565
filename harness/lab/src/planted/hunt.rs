//! Searches for a planted bug (one that was added to the node on purpose). A hunt runs the bug's
//! campaign with successive seeds until the expected checker reports a violation.

use std::ops::RangeInclusive;

use hearsay_core::Bug;
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_plan::campaign::{self, CampaignError};
use hearsay_plan::make_plan;
use hearsay_sim::{Settings, simulate};

use crate::planted::Case;

/// The seed that hunts begin with.
pub const FIRST_SEED: u64 = 1;

/// A bug that was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The seed that found it.
    pub seed: u64,
    /// Every checker whose verdict was not as expected.
    pub checkers: Vec<String>,
    /// The last sentence of the required checker's explanation.
    pub said: String,
}

/// The seeds within which a bug has to be found.
pub fn seeds(case: &Case) -> RangeInclusive<u64> {
    FIRST_SEED..=FIRST_SEED + case.within - 1
}

/// Runs the bug's campaign with successive seeds until the required checker finds it. Returns
/// `None` if no allowed seed does.
///
/// # Errors
/// Returns an error if the campaign cannot be loaded.
pub fn hunt(case: &Case) -> Result<Option<Found>, CampaignError> {
    for seed in seeds(case) {
        let report = run(case.campaign, Some(case.bug), seed)?;
        let broken = |outcome| matches!(outcome, Outcome::Violation | Outcome::NotConverged);
        let broken: Vec<_> = report.verdicts.iter().filter(|judged| broken(judged.outcome)).collect();
        if let Some(judged) = broken.iter().find(|judged| judged.verdict.checker == case.checker) {
            let said = judged.verdict.explanation.last().cloned().unwrap_or_default();
            let checkers = broken.iter().map(|judged| judged.verdict.checker.clone()).collect();
            return Ok(Some(Found { seed, checkers, said }));
        }
    }
    Ok(None)
}

/// Whether a run without a planted bug has the expected outcome.
///
/// # Errors
/// Returns an error if the campaign cannot be loaded.
pub fn is_as_expected(campaign: &str, seed: u64) -> Result<bool, CampaignError> {
    Ok(run(campaign, None, seed)?.outcome == Outcome::AsExpected)
}

fn run(campaign: &str, bug: Option<Bug>, seed: u64) -> Result<RunReport, CampaignError> {
    let planted = bug.map(|bug| bug.name().to_owned());
    let mut plan = make_plan(&campaign::load(campaign)?, seed);
    plan.planted = planted;
    Ok(simulate(&plan, Settings::default()).build_report(&plan, String::new(), String::new()))
}
