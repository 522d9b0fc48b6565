//! Runs the seeds of a campaign on real processes, one after another. Each run has its own child
//! process and sandbox.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use hearsay_engine::exit::Outcome;
use hearsay_engine::report::RunReport;
use hearsay_engine::store::RunDirectory;
use hearsay_plan::Plan;
use hearsay_report::batch::Retries;
use hearsay_report::counted;
use serde::Serialize;

use super::findings::{Findings, Shortest, names};
use super::{SeedLoop, failure_reason};
use crate::{BatchError, Children, Recorder};

/// The summary of all runs, as `--json` prints it.
#[derive(Debug, Serialize)]
pub struct Summary {
    campaign: String,
    /// The worst outcome of all runs.
    pub outcome: Outcome,
    exit_code: u8,
    /// Whether a signal interrupted the loop.
    pub interrupted: bool,
    /// The findings, by name.
    findings: Findings,
    /// The reason for stopping before the last seed.
    stopped: Option<String>,
    /// An explanation, if too few runs finished for the campaign to count.
    #[serde(skip_serializing_if = "Option::is_none")]
    too_few: Option<String>,
    runs: Vec<RunSummary>,
    /// The number of runs. This field and the next two match the summary of simulated runs.
    finished: u64,
    by_outcome: BTreeMap<Outcome, u64>,
    /// Runs that were not as expected, by seed.
    failing: Vec<RunSummary>,
}

impl Summary {
    /// Renders the summary as text.
    pub fn text(&self, seed_loop: &SeedLoop) -> String {
        text(self, seed_loop.seeds.count(), &seed_loop.replay)
    }

    /// Derives the totals from `runs`.
    fn count(&mut self) {
        self.finished = self.runs.len() as u64;
        for run in &self.runs {
            *self.by_outcome.entry(run.outcome).or_default() += 1;
        }
        self.failing = self.runs.iter().filter(|run| run.outcome != Outcome::AsExpected).cloned().collect();
    }
}

/// One run in the summary.
#[derive(Clone, Debug, Serialize)]
struct RunSummary {
    seed: u64,
    outcome: Outcome,
    directory: String,
    /// The reason for an unexpected outcome, or an empty string.
    why: String,
    /// The result of retries, if the run failed and was retried.
    #[serde(skip_serializing_if = "Option::is_none")]
    again: Option<Retries>,
}

/// The run that a child process executes.
#[derive(Debug)]
#[non_exhaustive]
pub struct Job {
    /// The seed of the run.
    pub seed: u64,
    /// The stored plan, if this job replays a failed run.
    pub plan: Option<PathBuf>,
}

/// Runs every seed, and replays each failed run `retry` times.
///
/// `command` builds the child process of a job, which must print its report as JSON. `on_run`
/// receives the number of finished runs and a line that describes the latest.
pub fn run(
    seed_loop: &SeedLoop,
    retry: Option<u64>,
    children: &mut Children,
    recorder: &mut Recorder,
    command: impl Fn(&Job) -> Command,
    on_run: impl Fn(usize, &str),
) -> Result<Summary, BatchError> {
    let began = Instant::now();
    let mut summary = Summary {
        campaign: seed_loop.campaign.clone(),
        outcome: Outcome::AsExpected,
        exit_code: 0,
        interrupted: false,
        findings: Findings::default(),
        stopped: None,
        too_few: None,
        runs: Vec::new(),
        finished: 0,
        by_outcome: BTreeMap::new(),
        failing: Vec::new(),
    };
    for seed in (0..).map_while(|index| seed_loop.seeds.get(index)) {
        summary.stopped = seed_loop.expired(began);
        if summary.stopped.is_some() {
            break;
        }
        let mut run = |job: &Job| run_one(children, command(job), job.seed);
        let (mut line, report) = run(&Job { seed, plan: None })?;
        match &report {
            Some(report) => recorder.add(report),
            None => recorder.add_crash(seed, line.why.trim()),
        }
        if let (Some(times), Some(report)) = (retry, &report) {
            line.record_retries(retry_failed_run(report, times, recorder, |job| Ok(run(job)?.1))?);
        }
        summary.interrupted = children.interrupted;
        let matches_stop_on =
            report.is_some_and(|report| record_findings(&mut summary.findings, &report, seed_loop.stop_on.as_deref()));
        let text = format!("seed {}: {}  {}{}\n", line.seed, line.outcome.words(), line.directory, line.why);
        summary.outcome = summary.outcome.max(line.outcome);
        summary.runs.push(line);
        on_run(summary.runs.len(), &text);
        let unexpected = summary.runs.iter().filter(|run| run.outcome != Outcome::AsExpected).count();
        summary.stopped = seed_loop.reason_to_stop(seed, matches_stop_on, unexpected);
        if summary.interrupted || summary.stopped.is_some() {
            break;
        }
    }
    if summary.interrupted {
        // Not all requested runs finished.
        summary.outcome = summary.outcome.max(Outcome::Unknown);
    }
    summary.too_few = recorder.too_few_runs_reason();
    if summary.too_few.is_some() {
        summary.outcome = summary.outcome.max(Outcome::NothingRan);
    }
    summary.exit_code = summary.outcome.exit_code();
    summary.count();
    Ok(summary)
}

impl RunSummary {
    fn record_retries(&mut self, again: Option<Retries>) {
        self.again = again;
        if let Some(Retries { times, found }) = again {
            self.why.push_str(&format!("\n    reproduced in {found} of {times} replays"));
        }
    }
}

/// Replays a failed run's plan and counts how often a finding recurs. Returns `None` if the run
/// passed or was interrupted before a retry finished.
fn retry_failed_run(
    report: &RunReport,
    times: u64,
    recorder: &mut Recorder,
    mut run: impl FnMut(&Job) -> Result<Option<RunReport>, BatchError>,
) -> Result<Option<Retries>, BatchError> {
    let first = names(report);
    if report.outcome == Outcome::AsExpected || report.interrupted {
        return Ok(None);
    }
    let path = RunDirectory::open(Path::new(&report.directory)).plan();
    let mut retries = Retries { times: 0, found: 0 };
    while retries.times < times {
        let retried = run(&Job { seed: report.seed, plan: Some(path.clone()) })?;
        if retried.as_ref().is_some_and(|report| report.interrupted) {
            break;
        }
        retries.times += 1;
        retried.iter().for_each(|retried| recorder.add_retry(report, retried));
        retries.found +=
            u64::from(retried.is_some_and(|report| names(&report).iter().any(|name| first.contains(name))));
    }
    Ok((retries.times > 0).then_some(retries))
}

/// Runs one child process. Returns its summary, and its report if it printed one.
fn run_one(
    children: &mut Children,
    mut command: Command,
    seed: u64,
) -> Result<(RunSummary, Option<RunReport>), BatchError> {
    command.stdout(Stdio::piped());
    let ended = children.run(command)?;
    let report: Option<RunReport> = serde_json::from_slice(&ended.printed).ok();
    let (outcome, directory, why) = match &report {
        Some(report) => (report.outcome, report.directory.clone(), failure_reason(report)),
        None => {
            let code = ended.code.unwrap_or(Outcome::HarnessFailed.exit_code());
            (
                Outcome::HarnessFailed,
                String::new(),
                format!("\n    the process exited with code {code} without a verdict"),
            )
        }
    };
    Ok((RunSummary { seed, outcome, directory, why, again: None }, report))
}

/// Records a run's findings and returns whether one matches `stop_on`.
fn record_findings(findings: &mut Findings, report: &RunReport, stop_on: Option<&str>) -> bool {
    if stop_on.is_none() && names(report).is_empty() {
        return false;
    }
    // The report does not contain the size of the plan.
    let plan = Plan::load(&RunDirectory::open(Path::new(&report.directory)).plan());
    let (faults, operations) = plan.map_or((0, 0), |plan| (plan.faults.len(), plan.operations.len()));
    let shortest = Shortest { faults, operations, seed: report.seed, directory: report.directory.clone() };
    findings.add(report, &shortest, stop_on)
}

/// Renders the summary. `command` replays a run when a seed is appended to it.
fn text(summary: &Summary, requested_runs: u64, command: &str) -> String {
    let counts: Vec<String> =
        summary.by_outcome.iter().map(|(outcome, count)| format!("{count} {}", outcome.words())).collect();
    let mut text = String::new();
    if summary.interrupted {
        writeln!(text, "interrupted after {} of {requested_runs} runs", summary.runs.len())
            .expect("writing to a String cannot fail");
    }
    summary.findings.write(&mut text, command).expect("writing to a String cannot fail");
    if let Some(reason) = &summary.stopped {
        writeln!(text, "\nstopped early: {reason}").expect("writing to a String cannot fail");
    }
    if let Some(reason) = &summary.too_few {
        writeln!(text, "\n{reason}").expect("writing to a String cannot fail");
    }
    let replay_hint =
        summary.runs.iter().find(|run| run.outcome == summary.outcome && run.outcome != Outcome::AsExpected);
    let replay_hint = replay_hint
        .map_or(String::new(), |run| format!("evidence: {}\nreplay: {command} {}\n", run.directory, run.seed));
    let (words, code) = (summary.outcome.words(), summary.exit_code);
    writeln!(text, "\n{}: {}", counted(summary.runs.len() as u64, "run"), counts.join(", "))
        .expect("writing to a String cannot fail");
    writeln!(text, "{replay_hint}verdict: {words} (exit code {code})").expect("writing to a String cannot fail");
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use hearsay_plan::campaign;
    use hearsay_plan::make_plan;
    use hearsay_sim::{Settings, simulate};

    #[test]
    fn stop_on_matches_expected_violations() {
        let plan = make_plan(&campaign::load("stale-reads").unwrap(), 4);
        let report = simulate(&plan, Settings::default()).report(&plan, String::new(), String::new());
        for (stop_on, found) in [(Some("stale-read"), true), (Some("lost-write"), false), (None, false)] {
            assert_eq!(record_findings(&mut Findings::default(), &report, stop_on), found, "{stop_on:?}");
        }
    }

    #[test]
    fn the_summary_counts_and_names_the_worst() {
        let line = |seed, outcome| RunSummary {
            seed,
            outcome,
            directory: format!("store/q/{seed}"),
            why: String::new(),
            again: None,
        };
        let mut summary = Summary {
            campaign: "q".to_owned(),
            outcome: Outcome::Violation,
            exit_code: 1,
            interrupted: true,
            findings: Findings::default(),
            stopped: None,
            too_few: None,
            runs: vec![line(1, Outcome::AsExpected), line(2, Outcome::Violation), line(3, Outcome::Unknown)],
            finished: 0,
            by_outcome: BTreeMap::new(),
            failing: Vec::new(),
        };
        summary.count();
        assert_eq!((summary.finished, summary.failing.len()), (3, 2));
        let expected = "interrupted after 3 of 5 runs\n\n3 runs: 1 as expected, 1 unknown, 1 VIOLATION\n\
                        evidence: store/q/2\nreplay: hearsay run q --seed 2\nverdict: VIOLATION (exit code 1)\n";
        assert_eq!(text(&summary, 5, "hearsay run q --seed"), expected);
    }
}
