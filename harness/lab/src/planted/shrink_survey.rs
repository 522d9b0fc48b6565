//! Shrinks the failing plan of every planted bug, and compares the sizes with their goals.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use comfy_table::{Table, presets};
use hearsay_analysis::shrink::{Anomaly, Budget, PlanSize, processor_time};
use hearsay_engine::exit::Outcome;
use hearsay_plan::PlanError;
use hearsay_plan::campaign::CampaignError;
use serde::Serialize;

use super::ShrinkBugError;
use crate::planted::{Case, ShrunkBug, hunt, shrink_planted};

/// The target maximum number of faults in a shrunk plan.
const FAULTS_GOAL: usize = 5;
/// The target maximum number of operations in a shrunk plan.
const OPERATIONS_GOAL: usize = 20;

/// The table, as `--json` prints it.
#[derive(Debug, Serialize)]
pub struct Summary {
    /// 0 if every plan met the goals, 1 if any did not, and 2 if the survey was interrupted.
    pub exit_code: u8,
    bugs: Vec<BugResult>,
    /// The number of requested bugs. `bugs` has fewer entries after an interruption.
    asked: usize,
    seconds: f64,
}

/// One bug.
#[derive(Debug, Serialize)]
struct BugResult {
    bug: &'static str,
    campaign: &'static str,
    /// The seed that found the bug, if any did.
    seed: Option<u64>,
    anomaly: Option<Anomaly>,
    before: Option<PlanSize>,
    after: Option<PlanSize>,
    tried: u64,
    /// The CPU time of shrinking, excluding the hunt.
    seconds: f64,
    /// Whether the saved plan reproduces the anomaly and gives the same run hash twice.
    replays: bool,
    /// Whether the anomaly disappears without the bug.
    needs_bug: bool,
    /// Whether the plan replays, needs the bug and meets the size targets.
    good: bool,
}

/// The survey could not be completed.
#[derive(Debug, thiserror::Error)]
pub enum SurveyError {
    /// The output directory cannot be created.
    #[error("cannot create {0}: {1}\nhelp: choose a writable directory with --out")]
    CreateDirectory(PathBuf, std::io::Error),
    /// The campaign of a bug is invalid.
    #[error(transparent)]
    Campaign(#[from] CampaignError),
    /// A plan cannot be shrunk.
    #[error(transparent)]
    Shrink(#[from] ShrinkBugError),
    /// A shrunk plan cannot be saved.
    #[error(transparent)]
    Plan(#[from] PlanError),
}

/// Hunts and shrinks `jobs` bugs at a time, each on one core for at most `budget`, and saves the
/// plans in `out`. No further bug starts once `interrupted` is set. `on_start` receives the name of
/// each bug.
pub fn run_cases(
    cases: &[Case],
    jobs: usize,
    budget: Duration,
    out: Option<&Path>,
    interrupted: &AtomicBool,
    on_start: impl Fn(&'static str) + Sync,
    on_end: impl Fn() + Sync,
) -> Result<Summary, SurveyError> {
    let began = Instant::now();
    if let Some(out) = out {
        std::fs::create_dir_all(out).map_err(|error| SurveyError::CreateDirectory(out.to_owned(), error))?;
    }

    let done = hearsay_support::parallel::map(cases, jobs as u64, |case| {
        (!interrupted.load(Ordering::Relaxed)).then(|| {
            on_start(case.bug.name());
            let line = shrink_one(case, budget, out);
            on_end();
            line
        })
    });
    let bugs: Vec<BugResult> = done.into_iter().flatten().collect::<Result<_, _>>()?;

    // After an interruption, the remaining bugs are unknown.
    let outcome = match interrupted.load(Ordering::Relaxed) {
        _ if !bugs.iter().all(|line| line.good) => Outcome::Violation,
        true => Outcome::Unknown,
        false => Outcome::AsExpected,
    };
    let exit_code = outcome.exit_code();
    Ok(Summary { exit_code, bugs, asked: cases.len(), seconds: began.elapsed().as_secs_f64() })
}

/// Finds a seed that exposes the bug, shrinks its plan, and saves the plan in `out`.
fn shrink_one(case: &Case, budget: Duration, out: Option<&Path>) -> Result<BugResult, SurveyError> {
    let found = hunt(case)?;
    let mut line = BugResult {
        bug: case.bug.name(),
        campaign: case.campaign,
        seed: found.map(|found| found.seed),
        anomaly: None,
        before: None,
        after: None,
        tried: 0,
        seconds: 0.0,
        replays: false,
        needs_bug: false,
        good: false,
    };

    let Some(seed) = line.seed else { return Ok(line) };
    let began = processor_time();
    let budget = Budget { until: None, processor: Some(budget), trials_max: u64::MAX };
    let shrunk = shrink_planted(case, seed, 1, budget)?;
    line.seconds = processor_time().saturating_sub(began).as_secs_f64();

    let ShrunkBug { anomaly, before, after, tried, plan, replays, needs_bug, ended: _ } = shrunk;
    line.good = replays && needs_bug && after.faults <= FAULTS_GOAL && after.operations <= OPERATIONS_GOAL;
    line.anomaly = Some(anomaly);
    line.before = Some(before);
    line.after = Some(after);
    line.tried = tried;
    line.replays = replays;
    line.needs_bug = needs_bug;

    if let Some(out) = out {
        let file = out.join(format!("{}.yaml", case.bug.name()));
        plan.save(&file)?;
    }
    Ok(line)
}

/// Renders the summary as a table.
pub fn text(summary: &Summary) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header([
        "bug",
        "campaign",
        "seed",
        "faults",
        "operations",
        "nodes",
        "virtual s",
        "tried",
        "CPU s",
        "replays",
    ]);

    let replay_label = |line: &BugResult| match (line.replays, line.needs_bug) {
        (true, true) => "yes",
        (true, false) => "FAILS WITHOUT THE BUG",
        (false, _) => "NO",
    };
    for line in &summary.bugs {
        let bug = line.bug.to_owned();
        let campaign = line.campaign.to_owned();
        let (Some(seed), Some(before), Some(after)) = (line.seed, &line.before, &line.after) else {
            table.add_row([bug, campaign, "NOT FOUND".to_owned()]);
            continue;
        };
        table.add_row([
            bug,
            campaign,
            seed.to_string(),
            format!("{} > {}", before.faults, after.faults),
            format!("{} > {}", before.operations, after.operations),
            format!("{} > {}", before.nodes, after.nodes),
            format!("{:.0} > {:.2}", before.seconds, after.seconds),
            line.tried.to_string(),
            format!("{:.1}", line.seconds),
            replay_label(line).to_owned(),
        ]);
    }

    let text: String = table.lines().map(|line| format!("{}\n", line.trim())).collect();
    let good = summary.bugs.iter().filter(|line| line.good).count();
    let all = summary.bugs.len();
    let asked = summary.asked;
    let seconds = summary.seconds;
    let exit_code = summary.exit_code;
    let interruption_note =
        if all < asked { format!("interrupted after {all} of {asked} bugs\n") } else { String::new() };
    text + &format!(
        "\n{interruption_note}{good} of {all} shrunk to at most {FAULTS_GOAL} faults and {OPERATIONS_GOAL} \
         operations, and fail only with the bug; {seconds:.1} s (exit code {exit_code})\n"
    )
}
