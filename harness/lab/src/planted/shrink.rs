//! Shrinks the plan with which a hunt (a search over seeds) found a planted bug, and verifies that
//! the result still fails only with the bug.

use hearsay_analysis::shrink::{
    Anomaly, Budget, Choice, Ended, NothingToShrink, PlanSize, Search, Simulator, Trial, Witness, choose,
};
use hearsay_core::Bug;
use hearsay_engine::facts::Facts;
use hearsay_plan::campaign::{self, CampaignError};
use hearsay_plan::{Plan, make_plan};
use hearsay_sim::simulate;
use thiserror::Error;

use crate::planted::Case;

/// A bug's failing plan, shrunk.
#[derive(Clone, Debug, PartialEq)]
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

/// Why there is nothing to shrink.
#[derive(Debug, Error)]
pub enum ShrinkBugError {
    /// There is no such campaign.
    #[error(transparent)]
    Campaign(#[from] CampaignError),
    /// The checker does not find the bug with that seed.
    #[error(transparent)]
    Nothing(#[from] NothingToShrink),
    /// The plan has the same anomaly without the bug.
    #[error(
        "{0} fails in the same way without the planted bug\nhelp: fix that failure first, or choose another campaign"
    )]
    AlsoWithout(String),
}

/// Returns the plan that a hunt runs for this seed.
///
/// # Errors
/// Returns an error if the campaign cannot be loaded.
pub fn planted_plan(case: &Case, seed: u64) -> Result<Plan, CampaignError> {
    let mut plan = make_plan(&campaign::load(case.campaign)?, seed);
    plan.planted = Some(case.bug.name().to_owned());
    Ok(plan)
}

/// A trial that accepts a plan only if it fails with the bug and not without it. Otherwise the
/// search could drift to an unrelated failure, usually one caused by shrinking itself, such as a
/// rare value that can no longer be read.
#[derive(Debug, Default)]
struct OnlyWithBug(Simulator);

impl Trial for OnlyWithBug {
    fn shows(&self, plan: &Plan, anomaly: &Anomaly) -> Option<Witness> {
        let witness = self.0.shows(plan, anomaly)?;
        let without = plan.changed(|plan| plan.planted = None);
        self.0.shows(&without, anomaly).is_none().then_some(witness)
    }
}

/// Shrinks the plan of a seed that finds the bug, trying `jobs` plans in parallel.
///
/// # Errors
/// Returns an error if the checker does not find the bug with this seed, or if the plan also fails
/// without the bug.
pub fn shrink_planted(case: &Case, seed: u64, jobs: usize, budget: Budget) -> Result<ShrunkBug, ShrinkBugError> {
    let plan = planted_plan(case, seed)?;
    let trial = OnlyWithBug::default();
    let report = simulate(&plan, trial.0.settings).build_report(&plan, String::new(), String::new());
    let choice = Choice { checker: Some(case.checker.to_owned()), kind: None };
    let name = format!("{} with seed {seed}", case.campaign);
    let anomaly = choose(&name, &report, &Facts::for_report(&report).unwrap_or_default(), &choice)?;
    let mut search =
        Search::begin(&trial, &anomaly, &plan, jobs, 1, budget, &|_, _| {}).ok_or(ShrinkBugError::AlsoWithout(name))?;
    search.run();
    let tried = search.tried();
    let (small, ended) = search.into_plan(&anomaly);
    Ok(ShrunkBug {
        before: PlanSize::from_plan(&plan),
        after: PlanSize::from_plan(&small),
        ended,
        tried,
        replays: replays(&small, case.bug, &anomaly),
        needs_bug: trial.shows(&small, &anomaly).is_some(),
        anomaly,
        plan: small,
    })
}

/// Whether the plan survives saving and loading, runs deterministically and has the anomaly.
fn replays(plan: &Plan, bug: Bug, anomaly: &Anomaly) -> bool {
    let simulator = Simulator::default();
    let Ok(read) = Plan::from_yaml("plan.yaml".as_ref(), &plan.to_yaml()) else { return false };
    let [first, second] = [0, 1].map(|_| simulate(&read, simulator.settings).run_hash().to_owned());
    read == *plan
        && read.planted.as_deref() == Some(bug.name())
        && first == second
        && simulator.shows(&read, anomaly).is_some()
}
