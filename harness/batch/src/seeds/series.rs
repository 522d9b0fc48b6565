//! Collects the results of one campaign's seeds, which the [`pool`](super::pool) runs.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::store::{RunDirectory, StoreError};
use hearsay_plan::Plan;
use hearsay_report::batch::Retries;
use hearsay_report::batch::matrix::Configuration;
use hearsay_report::{CampaignTally, CoverageTally, counted, unavailable_clause};
use serde::Serialize;

use super::findings::{Findings, Shortest, names};
use super::jobs::JobResult;
use super::{SeedLoop, failure_reason};
use crate::Recorder;
use crate::pace::Changes;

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
    /// The account of what the runs tested.
    #[serde(skip_serializing_if = "CoverageTally::is_empty")]
    coverage: CoverageTally,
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
    /// Whether the machine was overloaded during the run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    overloaded: bool,
}

impl Summary {
    fn new(campaign: &str) -> Summary {
        Summary {
            campaign: campaign.to_owned(),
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
            coverage: CoverageTally::default(),
        }
    }

    /// Adds a run. The lists stay sorted by seed, in whatever order the runs finish.
    fn add(&mut self, run: RunSummary) {
        let insert = |runs: &mut Vec<RunSummary>| {
            runs.insert(runs.partition_point(|other| other.seed < run.seed), run.clone());
        };
        insert(&mut self.runs);
        if run.outcome != Outcome::AsExpected {
            insert(&mut self.failing);
        }
        self.finished += 1;
        *self.by_outcome.entry(run.outcome).or_default() += 1;
        self.worsen(run.outcome);
    }

    fn worsen(&mut self, outcome: Outcome) {
        self.outcome = self.outcome.max(outcome);
        self.exit_code = self.outcome.exit_code();
    }

    /// Returns the number of runs.
    pub fn runs(&self) -> u64 {
        self.finished
    }

    /// Returns the number of runs that were not as expected.
    pub fn unexpected(&self) -> usize {
        self.failing.len()
    }

    /// Returns the number of runs during which the machine was overloaded.
    pub(crate) fn overloaded(&self) -> usize {
        self.runs.iter().filter(|run| run.overloaded).count()
    }
}

/// The runs of one campaign, or of one configuration of a matrix.
pub struct Series {
    seed_loop: SeedLoop,
    recorder: Recorder,
    summary: Summary,
    /// The row of the matrix, if there is one.
    pub(crate) configuration: Option<Configuration>,
    /// The report of the run that finished last.
    pub(crate) last_report: Option<Box<RunReport>>,
    /// The total duration of the runs.
    elapsed: Duration,
}

impl Series {
    /// Creates a series without results.
    pub fn new(seed_loop: SeedLoop, recorder: Recorder) -> Series {
        let summary = Summary::new(&seed_loop.campaign);
        Series { seed_loop, recorder, summary, configuration: None, last_report: None, elapsed: Duration::ZERO }
    }

    /// Returns the summary of the runs so far.
    pub fn summary(&self) -> &Summary {
        &self.summary
    }

    /// Renders the summary as text.
    pub fn text(&self) -> String {
        self.text_with(true)
    }

    /// Renders the summary as text. Without `verbose`, it only names the parts that were not tested.
    pub fn text_with(&self, verbose: bool) -> String {
        let Series { summary, seed_loop, .. } = self;
        let coverage = summary.coverage.text(&summary.campaign, summary.finished, verbose);
        coverage + &text(summary, seed_loop.seeds.count(), &seed_loop.replay, &unavailable_clause(&[self.tally()]))
    }

    /// Sends the tally, if a parent process expects one.
    pub fn end(self) -> Result<(), StoreError> {
        self.recorder.end(self.summary.outcome, self.summary.interrupted)
    }

    /// Returns the tally of the runs so far.
    pub(crate) fn tally(&self) -> CampaignTally {
        let tally = self.recorder.tally(self.summary.outcome, self.summary.interrupted);
        CampaignTally { real_s: self.elapsed.as_secs_f64(), ..tally }
    }

    /// Returns the tally to report if this process is killed before the series ends.
    pub(crate) fn unfinished_tally(&self) -> CampaignTally {
        CampaignTally { real_s: self.elapsed.as_secs_f64(), ..self.recorder.unfinished_tally() }
    }

    pub(crate) fn changes(&self) -> Changes {
        self.recorder.changes
    }

    /// Adds a run to the tally. This does not wait for the replays of its plan.
    pub(super) fn count(&mut self, seed: u64, result: &JobResult) {
        match result {
            JobResult::Cancelled => {}
            JobResult::Crashed(reason) => self.recorder.add_crash(seed, reason),
            JobResult::Reported(report, operations) => {
                self.recorder.record(report);
                if let Some(row) = &mut self.configuration {
                    row.record_run(report, operations);
                }
            }
        }
    }

    /// Returns the seed with this index, unless the series has stopped.
    pub(super) fn seed_of_round(&self, round: u64) -> Option<u64> {
        if self.summary.stopped.is_none() { self.seed_loop.seeds.get(round) } else { None }
    }

    /// Stops the series if it has a seed for this round but its time limit has expired.
    pub(super) fn stop_if_expired(&mut self, began: Instant, round: u64) {
        if self.seed_of_round(round).is_some() {
            self.summary.stopped = self.seed_loop.expired(began);
        }
    }

    /// Adds a counted run and the replays of its plan to the summary. Returns its outcome and a
    /// description, unless the run was cancelled.
    pub(super) fn record(
        &mut self,
        seed: u64,
        elapsed: Duration,
        result: JobResult,
        replays: &[JobResult],
    ) -> Option<(Outcome, String)> {
        self.elapsed += elapsed;
        let outcome = Outcome::HarnessFailed;
        let directory = String::new();
        let why = String::new();
        let mut run = RunSummary { seed, outcome, directory, why, again: None, overloaded: false };
        let mut matches_stop_on = false;
        match result {
            JobResult::Cancelled => {
                self.summary.interrupted = true;
                return None;
            }
            JobResult::Crashed(reason) => run.why = format!("\n    {reason}"),
            JobResult::Reported(report, _) => {
                self.summary.interrupted |= report.interrupted;
                self.summary.coverage.record(&report);
                matches_stop_on =
                    record_findings(&mut self.summary.findings, &report, self.seed_loop.stop_on.as_deref());
                run.outcome = report.outcome;
                run.overloaded = report.overloaded;
                run.directory = report.directory.clone();
                run.why = failure_reason(&report);
                run.again = self.record_replays(&report, replays);
                self.last_report = Some(report);
            }
        }

        if let Some(Retries { times, found }) = run.again {
            run.why.push_str(&format!("\n    reproduced in {found} of {times} replays"));
        }
        let outcome = run.outcome;
        let overloaded = if run.overloaded { " (overloaded)" } else { "" };
        let description = format!("seed {seed}: {}{overloaded}  {}{}\n", outcome.words(), run.directory, run.why);

        self.summary.add(run);
        let reason = self.seed_loop.reason_to_stop(seed, matches_stop_on, self.summary.unexpected());
        self.summary.stopped = self.summary.stopped.take().or(reason);
        Some((outcome, description))
    }

    /// Counts how many replays of a failed run had one of its findings.
    fn record_replays(&mut self, first: &RunReport, replays: &[JobResult]) -> Option<Retries> {
        let findings = names(first);
        let mut found = 0;
        for replay in replays {
            if let JobResult::Reported(replay, _) = replay {
                self.recorder.record_retry(first, replay);
                found += u64::from(names(replay).iter().any(|name| findings.contains(name)));
            }
        }
        (!replays.is_empty()).then_some(Retries { times: replays.len() as u64, found })
    }

    /// Determines the outcome after the last run. `has_signal` states whether a signal arrived.
    pub(super) fn finish(&mut self, has_signal: bool) {
        let has_remaining_seed = self.seed_of_round(self.summary.finished).is_some();
        let summary = &mut self.summary;
        summary.interrupted |= has_signal && has_remaining_seed;
        if summary.interrupted {
            summary.worsen(Outcome::Unknown);
        }
        summary.too_few = self.recorder.too_few_runs_reason(summary.interrupted);
        if summary.too_few.is_some() {
            summary.worsen(Outcome::NothingRan);
        }
    }
}

/// Describes the overloaded runs, if there are any.
pub(crate) fn describe_overload(overloaded: usize, runs: u64) -> Option<String> {
    (overloaded > 0).then(|| {
        format!(
            "The machine was overloaded in {overloaded} of {}, so their deadlines were extended and their \
             latencies are inflated. Lower --jobs, or use a less busy machine.",
            counted(runs, "run")
        )
    })
}

/// Records a run's findings and returns whether one matches `stop_on`.
fn record_findings(findings: &mut Findings, report: &RunReport, stop_on: Option<&str>) -> bool {
    if stop_on.is_none() && names(report).is_empty() {
        return false;
    }
    // The report does not contain the size of the plan.
    let plan = Plan::load(&RunDirectory::open(Path::new(&report.directory)).plan());
    let (faults, operations) = plan.map_or((0, 0), |plan| (plan.faults.len(), plan.actions().count()));
    let shortest = Shortest { faults, operations, seed: report.seed, directory: report.directory.clone() };
    findings.add(report, &shortest, stop_on)
}

/// Renders the summary. `command` replays a run when a seed is appended to it. `unavailable` ends
/// the verdict line.
fn text(summary: &Summary, requested_runs: u64, command: &str, unavailable: &str) -> String {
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
    if let Some(note) = describe_overload(summary.overloaded(), summary.finished) {
        writeln!(text, "\n{note}").expect("writing to a String cannot fail");
    }
    let replay_hint =
        summary.runs.iter().find(|run| run.outcome == summary.outcome && run.outcome != Outcome::AsExpected);
    let replay_hint = replay_hint
        .map_or(String::new(), |run| format!("evidence: {}\nreplay: {command} {}\n", run.directory, run.seed));
    let words = summary.outcome.words();
    let code = summary.exit_code;
    let separator = if counts.is_empty() { "" } else { ": " };
    writeln!(text, "\n{}{separator}{}", counted(summary.finished, "run"), counts.join(", "))
        .expect("writing to a String cannot fail");
    writeln!(text, "{replay_hint}verdict: {words} (exit code {code}){unavailable}")
        .expect("writing to a String cannot fail");
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use hearsay_plan::{campaign, make_plan};
    use hearsay_sim::{Settings, simulate};

    #[test]
    fn stop_on_matches_expected_violations() {
        let plan = make_plan(&campaign::load("stale-reads").unwrap(), 4);
        let report = simulate(&plan, Settings::default()).build_report(&plan, String::new(), String::new());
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
            overloaded: false,
        };
        let mut summary = Summary { interrupted: true, ..Summary::new("q") };
        for (seed, outcome) in [(3, Outcome::Unknown), (1, Outcome::AsExpected), (2, Outcome::Violation)] {
            summary.add(line(seed, outcome));
        }
        assert!(summary.runs.is_sorted_by_key(|run| run.seed));
        assert_eq!((summary.finished, summary.failing.len()), (3, 2));
        let expected = "interrupted after 3 of 5 runs\n\n3 runs: 1 as expected, 1 unknown, 1 VIOLATION\n\
                        evidence: store/q/2\nreplay: hearsay run q --seed 2\nverdict: VIOLATION (exit code 1)\n";
        assert_eq!(text(&summary, 5, "hearsay run q --seed", ""), expected);
    }
}
