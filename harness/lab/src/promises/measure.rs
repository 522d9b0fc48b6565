//! Tests a configuration's guarantees in the simulator. Guaranteed models must hold for all seeds.
//! For the other models, the runs search for a counterexample.
//!
//! The campaigns are derived from the configuration ([`scenario_trials`]). One of them skews wall clocks,
//! for guarantees that need synchronized clocks.

use std::ops::Add;

use hearsay_analysis::shrink::{Anomaly, Budget, Search, Simulator};
use hearsay_checkers::Judgement;
use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::Problem;
use hearsay_plan::promises::{Promise, Scenario, Standing};
use hearsay_plan::{Plan, PromiseTrial, make_plan, scenario_trials};
use hearsay_sim::{Settings, simulate};
use hearsay_workloads::Expectation;
use serde::Serialize;

use crate::cores::on_all_cores;

/// The number of runs with each verdict for a model.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Tally {
    /// Runs in which the model held.
    pub held: u64,
    /// Runs in which the model was violated.
    pub violated: u64,
    /// Runs with too little evidence.
    pub unknown: u64,
}

/// The measurements of one model.
#[derive(Clone, Debug, Serialize)]
pub struct Measured {
    /// The model and its guarantee.
    #[serde(flatten)]
    pub promise: Promise,
    /// The verdicts of runs with synchronized clocks.
    pub clocks_agree: Tally,
    /// The verdicts of runs with skewed clocks.
    pub clocks_off: Tally,
    /// The violating run whose verdict names the fewest operations. A violated guarantee takes
    /// priority over an allowed violation.
    #[serde(skip)]
    pub example: Option<Example>,
}

/// A run that violates a model.
#[derive(Clone, Debug)]
pub struct Example {
    /// The violation.
    pub anomaly: Anomaly,
    /// The run's plan.
    pub plan: Plan,
    /// Whether the configuration allows it, and how many operations the verdict names.
    pub(crate) rank: (bool, usize),
}

/// The measurements of a configuration.
#[derive(Clone, Debug, Serialize)]
pub struct Measurement {
    /// The measurements of each model.
    pub models: Vec<Measured>,
    /// Problems that weaken the evidence, such as a crashed node or an ineffective fault.
    pub problems: Vec<Problem>,
}

impl Add for Tally {
    type Output = Tally;
    fn add(self, other: Tally) -> Tally {
        Tally {
            held: self.held + other.held,
            violated: self.violated + other.violated,
            unknown: self.unknown + other.unknown,
        }
    }
}

impl Measured {
    /// Whether any run checked this model.
    pub fn is_judged(&self) -> bool {
        self.clocks_agree + self.clocks_off != Tally::default()
    }

    /// Whether the model was violated although it is guaranteed.
    pub fn is_broken(&self) -> bool {
        match self.promise.standing {
            Standing::Promised => self.clocks_agree.violated + self.clocks_off.violated > 0,
            Standing::WhileClocksAgree => self.clocks_agree.violated > 0,
            Standing::NotPromised => false,
        }
    }

    /// Counts a run's verdict, and makes the run the example if it ranks before the current one.
    fn add(&mut self, trial: &PromiseTrial, plan: &Plan, report: &RunReport) {
        let judged = report.verdicts.iter().find(|judged| judged.verdict.checker == self.promise.model);
        let Some(verdict) = judged.map(|judged| &judged.verdict) else { return };
        let tally = if trial.clocks_off { &mut self.clocks_off } else { &mut self.clocks_agree };
        *match verdict.judgement {
            Judgement::Holds => &mut tally.held,
            Judgement::Violated => &mut tally.violated,
            Judgement::Unknown => &mut tally.unknown,
        } += 1;
        let Some(kind) = verdict.kinds.first() else { return };
        if verdict.judgement != Judgement::Violated {
            return;
        }
        let is_allowed = match self.promise.standing {
            Standing::Promised => false,
            Standing::WhileClocksAgree => trial.clocks_off,
            Standing::NotPromised => true,
        };
        let rank = (is_allowed, verdict.operations.len());
        if self.example.as_ref().is_none_or(|current| rank < current.rank) {
            let anomaly = Anomaly::Violation { checker: self.promise.model.to_owned(), kind: kind.kind.clone() };
            self.example = Some(Example { anomaly, plan: plan.clone(), rank });
        }
    }
}

impl Measurement {
    /// Returns a violation if a guarantee was violated or a node crashed, and `unknown` if a
    /// checked guarantee held in no run.
    pub fn outcome(&self) -> Outcome {
        let died = self.problems.iter().any(|problem| problem.kind.outcome() == Outcome::Violation);
        let is_unproven = |model: &Measured| {
            let held = model.clocks_agree.held + model.clocks_off.held;
            model.promise.standing != Standing::NotPromised && model.is_judged() && held == 0
        };
        if died || self.models.iter().any(Measured::is_broken) {
            Outcome::Violation
        } else if self.models.iter().any(is_unproven) {
            Outcome::Unknown
        } else {
            Outcome::AsExpected
        }
    }
}

/// The reason why no cluster can have the settings of a scenario.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidScenario(String);

/// Runs a scenario's campaigns, optionally for one workload only, with `count` seeds from `first`.
/// `on_run` is called after each run.
///
/// # Errors
/// Returns an error if the configuration is invalid.
pub fn measure_scenario(
    scenario: &Scenario,
    workload: Option<&str>,
    first: u64,
    count: u64,
    on_run: &(dyn Fn() + Sync),
) -> Result<Measurement, InvalidScenario> {
    if let Some(problem) = scenario.problem() {
        return Err(InvalidScenario(problem));
    }

    let mut trials = scenario_trials(scenario);
    trials.retain(|trial| workload.is_none_or(|name| trial.campaign.workload.name() == name));
    let seeds = first..first.saturating_add(count);
    let runs: Vec<(&PromiseTrial, u64)> =
        trials.iter().flat_map(|trial| seeds.clone().map(move |seed| (trial, seed))).collect();

    let reports = on_all_cores(&runs, |&(trial, seed)| {
        let plan = make_plan(&trial.campaign, seed);
        let report = simulate(&plan, Settings::default()).build_report(&plan, String::new(), String::new());
        on_run();
        (plan, report)
    });

    let measured =
        |promise| Measured { promise, clocks_agree: Tally::default(), clocks_off: Tally::default(), example: None };
    let mut models: Vec<Measured> = scenario.promises().into_iter().map(measured).collect();
    let mut problems = Vec::new();
    for ((trial, seed), (plan, report)) in runs.iter().zip(&reports) {
        let with_context = |message: &str| format!("{}, seed {seed}: {message}", plan.workload.name());
        problems.extend(
            report
                .problems
                .iter()
                .map(|problem| Problem { message: with_context(&problem.message), ..problem.clone() }),
        );
        for model in &mut models {
            model.add(trial, plan, report);
        }
    }
    Ok(Measurement { models, problems })
}

/// Shrinks the example's plan. The result expects the violation, so a run of it passes.
pub fn shrink(example: &Example, jobs: usize, budget: Budget) -> Plan {
    let Example { anomaly, plan, .. } = example;
    let simulator = Simulator::default();
    let mut small = match Search::begin(&simulator, anomaly, plan, jobs, 1, budget, &|_, _| {}) {
        Some(mut search) => {
            search.run();
            search.into_plan(anomaly).0
        }
        None => plan.clone(),
    };
    if let Anomaly::Violation { checker, .. } = anomaly {
        small.expect.insert(checker.clone(), Expectation::Violated);
    }
    small
}

#[cfg(test)]
mod tests {
    use hearsay_core::{ClusterConfig, NodeId};
    use hearsay_workloads::Level;

    use hearsay_plan::promises::Configuration;

    use super::*;

    #[test]
    fn only_violated_guarantees_fail_a_measurement() {
        let cluster = ClusterConfig { members: (1..=4).map(NodeId).collect(), ..ClusterConfig::default() };
        let configuration = Configuration::new(&cluster, Level::One, Level::One);
        let mut measured =
            measure_scenario(&configuration.into(), Some("register"), 1, 1, &|| {}).expect("the scenario runs");
        assert_eq!(measured.outcome(), Outcome::AsExpected, "{measured:?}");
        let stale = measured
            .models
            .iter_mut()
            .find(|model| model.promise.model == "linearizable")
            .expect("the model is listed");
        assert!(stale.example.is_some() && !stale.is_broken());
        stale.promise.standing = Standing::Promised;
        assert!(stale.is_broken());
        assert_eq!(measured.outcome(), Outcome::Violation);
    }
}
