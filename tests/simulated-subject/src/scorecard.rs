//! Compares Hearsay's verdicts with the store's own record of its bugs.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use comfy_table::{CellAlignment, Table, presets};
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::FaultReport;
use hearsay_plan::Plan;

use crate::bug::Bug;
use crate::case::Case;
use crate::run::{Run, RunError};

/// The highest percentage of `unknown` among the runs of the correct store without stalls.
const UNKNOWN_PERCENT_MAX: usize = 1;
/// The number of seeds that one line lists.
const SEEDS_SHOWN_MAX: usize = 10;

/// The number of suspects that the text of a report lists.
const SUSPECTS_MAX: usize = 3;

/// The result of one standard campaign or scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Score {
    /// The store and its machine.
    pub case: Case,
    /// Hearsay's verdict.
    pub outcome: Outcome,
    /// Whether the store did something that a correct store never does.
    pub had_effect: bool,
    /// Whether the report named the fault that triggered the bug.
    pub named_fault: bool,
}

impl Score {
    /// Runs the standard campaign on a case.
    ///
    /// # Errors
    /// Returns an error if the run has no report.
    pub fn of(case: Case) -> Result<Score, RunError> {
        Score::of_plan(case, &case.standard_plan(&[])?)
    }

    /// Runs a plan on a case.
    ///
    /// # Errors
    /// Returns an error if the run has no report.
    pub fn of_plan(case: Case, plan: &Plan) -> Result<Score, RunError> {
        let run = case.run(plan)?;
        Ok(Score {
            case,
            outcome: run.report.outcome,
            had_effect: run.effect.is_some(),
            named_fault: names_trigger(&run),
        })
    }

    /// Returns whether Hearsay blamed the store.
    pub fn is_violation(&self) -> bool {
        matches!(self.outcome, Outcome::Violation | Outcome::NotConverged)
    }

    fn is_pass(&self) -> bool {
        self.outcome == Outcome::AsExpected
    }

    fn is_unknown(&self) -> bool {
        matches!(self.outcome, Outcome::Unknown | Outcome::NothingRan)
    }

    fn has_stalls(&self) -> bool {
        self.case.machine.stalls.is_some()
    }
}

/// Returns the faults that were active at a time, or else the last one before it.
fn faults_at(run: &Run, time: Duration) -> Vec<&FaultReport> {
    let time = time.as_nanos() as u64;
    let begun =
        || run.report.faults.iter().filter(|fault| !fault.left_out && fault.from.is_some_and(|from| from <= time));
    let mut faults = Vec::from_iter(begun().filter(|fault| fault.to.is_none_or(|to| time <= to)));
    if faults.is_empty() {
        faults.extend(begun().max_by_key(|fault| fault.to));
    }
    faults
}

/// Returns whether the first violation of the report lists a fault that has triggered the bug.
fn names_trigger(run: &Run) -> bool {
    let mut triggers = run.trigger_times.iter().flat_map(|time| faults_at(run, *time));
    let suspects = match run.report.onsets.first() {
        Some(onset) => onset.faults.clone(),
        None => Vec::from_iter(run.report.problems.iter().find_map(|problem| problem.fault.clone())),
    };
    triggers.any(|fault| suspects.iter().take(SUSPECTS_MAX).any(|id| *id == fault.id))
}

/// The results of many standard campaigns.
#[derive(Debug, Default)]
pub struct Scorecard {
    /// The result of each run.
    pub scores: Vec<Score>,
}

impl Scorecard {
    /// Returns a sentence for each requirement that the runs do not meet. A bug that passes is not among them,
    /// because later operations can remove its effect before anything could observe it.
    pub fn failures(&self) -> Vec<String> {
        let mut failures = Vec::new();
        failures.extend(self.seeds("false violations", |it| it.is_violation() && !it.had_effect));
        failures.extend(self.seeds("the harness failed", |it| it.outcome == Outcome::HarnessFailed));
        failures.extend(self.seeds("the correct store misbehaved", |it| it.case.bug.is_none() && it.had_effect));

        let calm = Vec::from_iter(self.scores.iter().filter(|it| it.case.bug.is_none() && !it.has_stalls()));
        let unknown = count(&calm, Score::is_unknown);
        if 100 * unknown > UNKNOWN_PERCENT_MAX * calm.len() {
            failures.push(format!(
                "{unknown} of {} runs of the correct store without stalls were unknown, but the limit is \
                 {UNKNOWN_PERCENT_MAX}%",
                calm.len()
            ));
        }
        failures
    }

    /// Returns a line with the seeds of the selected runs, if there are any.
    fn seeds(&self, title: &str, is_selected: impl Fn(&Score) -> bool) -> Option<String> {
        let seeds = Vec::from_iter(self.scores.iter().filter(|it| is_selected(it)).map(|it| it.case.seed.to_string()));
        let shown = seeds[..seeds.len().min(SEEDS_SHOWN_MAX)].join(", ");
        match seeds.len() {
            0 => None,
            1 => Some(format!("{title}: seed {shown}")),
            2..=SEEDS_SHOWN_MAX => Some(format!("{title}: seeds {shown}")),
            all => Some(format!("{title}: seeds {shown} and {} more", all - SEEDS_SHOWN_MAX)),
        }
    }
}

fn count(scores: &[&Score], is_counted: impl Fn(&Score) -> bool) -> usize {
    scores.iter().filter(|score| is_counted(score)).count()
}

/// Writes a table whose rows have a name and some counts, unless it has no rows.
fn write_table(f: &mut fmt::Formatter<'_>, header: &[&str], rows: Vec<(String, Vec<usize>)>) -> fmt::Result {
    if rows.is_empty() {
        return Ok(());
    }
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(header);
    for (name, counts) in rows {
        table.add_row([name].into_iter().chain(counts.iter().map(ToString::to_string)));
    }
    for column in table.column_iter_mut().skip(1) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    writeln!(f, "{}\n", table.trim_fmt())
}

impl fmt::Display for Scorecard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut correct: BTreeMap<bool, Vec<&Score>> = BTreeMap::new();
        let mut broken: BTreeMap<Bug, Vec<&Score>> = BTreeMap::new();
        for score in &self.scores {
            match score.case.bug {
                None => correct.entry(score.has_stalls()).or_default().push(score),
                Some(bug) => broken.entry(bug).or_default().push(score),
            }
        }

        let results = |scores: &[&Score]| {
            [Score::is_violation, Score::is_unknown, Score::is_pass].map(|result| count(scores, result))
        };
        let rows = correct.iter().map(|(has_stalls, scores)| {
            let name = if *has_stalls { "with stalls" } else { "without stalls" };
            (name.to_owned(), [&[scores.len()], &results(scores)[..]].concat())
        });
        write_table(f, &["correct store", "runs", "false violations", "unknown", "passed"], rows.collect())?;
        let rows = broken.iter().map(|(bug, scores)| {
            let affected = Vec::from_iter(scores.iter().copied().filter(|score| score.had_effect));
            let named = bug.onset().map(|_| count(&affected, |score| score.is_violation() && score.named_fault));
            (bug.to_string(), [&[scores.len(), affected.len()], &results(&affected)[..], named.as_slice()].concat())
        });
        write_table(
            f,
            &["bug", "runs", "had an effect", "caught", "unknown", "passed", "named the fault"],
            rows.collect(),
        )?;

        let unknown = self.seeds("the correct store was unknown", |it| it.case.bug.is_none() && it.is_unknown());
        let missed = broken.keys().flat_map(|bug| {
            let is_affected = |score: &Score| score.case.bug == Some(*bug) && score.had_effect;
            let unknown = self.seeds(&format!("{bug} was unknown"), |it| is_affected(it) && it.is_unknown());
            let passed = self.seeds(&format!("{bug} had an effect and passed"), |it| is_affected(it) && it.is_pass());
            let is_unnamed =
                |it: &Score| is_affected(it) && it.is_violation() && !it.named_fault && bug.onset().is_some();
            let unnamed = self.seeds(&format!("{bug} was caught without its fault"), is_unnamed);
            unknown.into_iter().chain(passed).chain(unnamed)
        });
        unknown.into_iter().chain(missed).try_for_each(|line| writeln!(f, "{line}"))
    }
}
