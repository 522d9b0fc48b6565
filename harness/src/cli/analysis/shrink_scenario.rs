//! The part of `hearsay shrink` that writes `scenario.yaml`. The runs that measure the scenario use the plan that
//! the written file generates.

use std::time::{Duration, Instant};

use hearsay_analysis::shrink::{Anomaly, Budget, FailedRun, ScenarioResult, Search, Seeds, Simulator};
use hearsay_engine::shell_word;
use hearsay_engine::store::write_atomically;
use hearsay_plan::steps::{SUBJECT_FILE, ScenarioFiles};
use hearsay_plan::{Plan, make_plan};

use super::shrink_output::Output;

pub(super) const SCENARIO_FILE: &str = "scenario.yaml";
/// The number of seeds with which a simulated candidate runs.
const TRIAL_SEEDS: u32 = 6;
/// The number of seeds with which the result runs.
const FINAL_SEEDS: u32 = 20;
/// The time that the search for a scenario and its final runs each get, even if the plan has used up the budget.
const TIME_MIN: Duration = Duration::from_secs(2);

/// A scenario that has been saved.
pub(super) struct Written {
    /// The plan that the file generates.
    pub(super) plan: Plan,
    pub(super) result: ScenarioResult,
}

/// Returns the note for a shrink that has no scenario.
pub(super) fn missing(reason: &str) -> String {
    format!("No scenario was written, because {reason}.")
}

/// The reason for [`missing`] if no candidate exists.
pub(super) const NOT_EXPRESSIBLE: &str = "steps cannot describe this run";

/// Saves a scenario. `options` are those that `hearsay run` needs, each preceded by a space.
pub(super) fn write(output: &Output, plan: &Plan, anomaly: &Anomaly, options: &str) -> Result<Written, String> {
    let about = format!("Reproduces `{anomaly}`");
    let files = ScenarioFiles::of(plan, &about, output.path()).map_err(|error| error.to_string())?;
    let path = output.path().join(SCENARIO_FILE);
    let campaign = output.write(|directory| {
        let save = |name: &str, text: &str| {
            write_atomically(&directory.path().join(name), text.as_bytes()).map_err(|error| error.to_string())
        };
        files.subject.iter().try_for_each(|text| save(SUBJECT_FILE, text))?;
        save(SCENARIO_FILE, &files.scenario)?;
        files.parse(&path).map_err(|mistakes| {
            let _ = std::fs::remove_file(&path);
            format!("its text was invalid: {}", mistakes.to_string().lines().next().unwrap_or_default())
        })
    })?;

    let mut generated = make_plan(&campaign, plan.seed);
    generated.planted.clone_from(&plan.planted);
    let planted = plan.planted.as_ref().map(|bug| format!(" --plant {bug}")).unwrap_or_default();
    let result = ScenarioResult {
        file: path.display().to_string(),
        steps: files.steps,
        reproduced: 0,
        runs: 0,
        command: format!("hearsay run {}{options}{planted}", shell_word(&path)),
        text: files.scenario,
    };
    Ok(Written { plan: generated, result })
}

/// Writes the scenario that reproduces the anomaly with the most seeds. `plans` are the shrunk plan and the original.
pub(super) fn write_simulated(
    output: &Output,
    plans: [&Plan; 2],
    anomaly: &Anomaly,
    simulator: &Simulator,
    until: Option<Instant>,
) -> Result<ScenarioResult, String> {
    let seeds = |count, needed| Seeds { simulator, count, needed };
    let until = until.map(|until| until.max(Instant::now() + TIME_MIN));
    let has_time = || until.is_none_or(|until| Instant::now() < until);
    let runs = plans.into_iter().filter_map(|plan| FailedRun::simulate(plan, simulator));
    let mut best: Option<(u32, Plan)> = None;
    for candidate in runs.flat_map(|run| [run.scenarios(anomaly), run.key_scenarios(anomaly)].concat()) {
        let (count, _) = seeds(TRIAL_SEEDS, 1).count_failures(&candidate, anomaly, until);
        best = best.filter(|(most, _)| *most >= count).or(Some((count, candidate)));
        if 2 * count >= TRIAL_SEEDS || !has_time() {
            break;
        }
    }

    let (count, mut plan) = best.ok_or(NOT_EXPRESSIBLE)?;
    if count > 0 {
        let trial = seeds(TRIAL_SEEDS, count);
        let budget = Budget { until, processor: None, trials_max: u64::MAX };
        let mut search = Search::resume(&trial, anomaly, &plan, budget, &|_, _| ());
        search.run();
        plan = search.best().clone();
    }

    let Written { plan, result } = write(output, &plan, anomaly, " --sim")?;
    let until = until.map(|until| until.max(Instant::now() + TIME_MIN));
    let (reproduced, runs) = seeds(FINAL_SEEDS, 1).count_failures(&plan, anomaly, until);
    Ok(ScenarioResult { reproduced, runs, ..result })
}
