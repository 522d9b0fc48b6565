//! Runs a hunt (a search over seeds) for each planted bug. As a control, it also runs the same
//! campaigns and seeds without any bug.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use comfy_table::{Table, presets};
use hearsay_plan::campaign::CampaignError;
use hearsay_support::parallel;
use serde::Serialize;

use super::{FIRST_SEED, Found, is_as_expected};
use crate::planted::{CASES, Case, hunt, seeds};

/// The table, as `--json` prints it.
#[derive(Debug, Serialize)]
pub struct Summary {
    /// 0 if every bug was found and every control run was as expected, and 1 otherwise.
    pub exit_code: u8,
    bugs: Vec<BugResult>,
    without: Vec<Control>,
    seconds: f64,
}

/// One bug.
#[derive(Debug, Serialize)]
struct BugResult {
    bug: &'static str,
    meaning: &'static str,
    seen_in: &'static str,
    source: Option<&'static str>,
    campaign: &'static str,
    checker: &'static str,
    /// Seeds within which it has to be found.
    within: u64,
    /// The number of seeds needed to find the bug, if it was found.
    seeds: Option<u64>,
    /// Every checker that found it.
    checkers: Vec<String>,
    /// The last sentence of the checker's explanation.
    said: String,
    seconds: f64,
}

/// A campaign's runs without any bug.
#[derive(Debug, Serialize)]
struct Control {
    campaign: &'static str,
    runs: u64,
    /// Seeds that were not as expected.
    not_as_expected: Vec<u64>,
}

/// A hunt for one bug, or a control run of a campaign with one seed.
enum Task {
    Hunt(Case),
    Control(&'static str, u64),
}

/// The result of a hunt, with its seconds, or of a control run, with whether it was as expected.
enum TaskResult {
    Hunted(Case, Option<Found>, f64),
    Control(&'static str, u64, bool),
}

/// Runs the hunts and the control runs on `jobs` threads.
pub fn run_cases(cases: &[Case], jobs: usize) -> Result<Summary, CampaignError> {
    let began = Instant::now();
    let done = run_tasks(&tasks(cases), jobs)?;
    Ok(summary(done, began.elapsed().as_secs_f64()))
}

/// Returns the hunts, and a control run for every campaign and seed that a hunt may use.
fn tasks(cases: &[Case]) -> Vec<Task> {
    let mut campaigns: BTreeMap<&str, u64> = BTreeMap::new();
    for case in cases {
        let until = campaigns.entry(case.campaign).or_default();
        *until = (*until).max(*seeds(case).end());
    }
    let hunts = cases.iter().map(|case| Task::Hunt(*case));
    let without = campaigns
        .into_iter()
        .flat_map(|(campaign, until)| (FIRST_SEED..=until).map(move |seed| Task::Control(campaign, seed)));
    hunts.chain(without).collect()
}

fn run_tasks(tasks: &[Task], jobs: usize) -> Result<Vec<TaskResult>, CampaignError> {
    let failed = AtomicBool::new(false);
    let unless_failed = |task: &Task| {
        let done = (!failed.load(Ordering::Relaxed)).then(|| run_task(task))?;
        failed.fetch_or(done.is_err(), Ordering::Relaxed);
        Some(done)
    };
    parallel::map(tasks, jobs as u64, unless_failed).into_iter().flatten().collect()
}

fn run_task(task: &Task) -> Result<TaskResult, CampaignError> {
    match task {
        Task::Hunt(case) => {
            let began = Instant::now();
            let found = hunt(case)?;
            Ok(TaskResult::Hunted(*case, found, began.elapsed().as_secs_f64()))
        }
        Task::Control(campaign, seed) => {
            let good = is_as_expected(campaign, *seed)?;
            Ok(TaskResult::Control(campaign, *seed, good))
        }
    }
}

/// Combines the results of all tasks, in the order of the catalog.
fn summary(done: Vec<TaskResult>, seconds: f64) -> Summary {
    let mut bugs = Vec::new();
    let mut without: BTreeMap<&str, Control> = BTreeMap::new();
    for one in done {
        match one {
            TaskResult::Hunted(case, found, seconds) => bugs.push(line(&case, found, seconds)),
            TaskResult::Control(campaign, seed, good) => {
                let runs = Control { campaign, runs: 0, not_as_expected: Vec::new() };
                let runs = without.entry(campaign).or_insert(runs);
                runs.runs += 1;
                if !good {
                    runs.not_as_expected.push(seed);
                }
            }
        }
    }
    let position = |line: &BugResult| CASES.iter().position(|case| case.bug.name() == line.bug);
    bugs.sort_by_key(position);
    let mut without: Vec<Control> = without.into_values().collect();
    for runs in &mut without {
        runs.not_as_expected.sort_unstable();
    }
    let all_found = bugs.iter().all(|line| line.seeds.is_some());
    let good = all_found && without.iter().all(|runs| runs.not_as_expected.is_empty());
    Summary { exit_code: u8::from(!good), bugs, without, seconds }
}

fn line(case: &Case, found: Option<Found>, seconds: f64) -> BugResult {
    let until = found.as_ref().map(|found| found.seed - FIRST_SEED + 1);
    let (checkers, said) = found.map_or_else(Default::default, |found| (found.checkers, found.said));
    BugResult {
        bug: case.bug.name(),
        meaning: case.bug.meaning(),
        seen_in: case.seen_in,
        source: case.source,
        campaign: case.campaign,
        checker: case.checker,
        within: case.within,
        seeds: until,
        checkers,
        said,
        seconds,
    }
}

/// Renders the summary as a table.
pub fn text(summary: &Summary) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(["bug", "seen in", "campaign", "model", "seeds", "seed limit", "seconds"]);
    for line in &summary.bugs {
        table.add_row([
            line.bug.to_owned(),
            line.seen_in.to_owned(),
            line.campaign.to_owned(),
            line.checker.to_owned(),
            line.seeds.map_or_else(|| "NOT FOUND".to_owned(), |seeds| seeds.to_string()),
            line.within.to_string(),
            format!("{:.1}", line.seconds),
        ]);
    }
    let mut text: String = table.lines().map(|line| format!("{}\n", line.trim())).collect();
    text.push('\n');
    for runs in &summary.without {
        let Control { campaign, runs, not_as_expected } = runs;
        text += &match not_as_expected.as_slice() {
            [] => format!("{campaign} without a bug: {runs} seeds, all as expected\n"),
            seeds => format!("{campaign} without a bug: {runs} seeds, NOT AS EXPECTED with {seeds:?}\n"),
        };
    }
    let found = summary.bugs.iter().filter(|line| line.seeds.is_some()).count();
    let all = summary.bugs.len();
    let seconds = summary.seconds;
    let exit_code = summary.exit_code;
    text + &format!("\n{found} of {all} planted bugs found in {seconds:.1} s (exit code {exit_code})\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bug_that_is_not_found_and_a_finding_without_a_bug_are_failures() {
        let found = Found { seed: 2, checkers: vec!["linearizable".to_owned()], said: "So it is.".to_owned() };
        let hunted = |found: &Option<Found>| TaskResult::Hunted(CASES[0], found.clone(), 0.5);
        let found = Some(found);
        for (done, exit_code, said) in [
            (vec![hunted(&found), TaskResult::Control("quickstart", 1, true)], 0, "1 of 1 planted bugs found"),
            (vec![hunted(&None), TaskResult::Control("quickstart", 1, true)], 1, "NOT FOUND"),
            (vec![hunted(&found), TaskResult::Control("quickstart", 1, false)], 1, "NOT AS EXPECTED with [1]"),
        ] {
            let summary = summary(done, 1.0);
            assert_eq!(summary.exit_code, exit_code, "{said}");
            assert!(text(&summary).contains(said), "{}", text(&summary));
        }
    }
}
