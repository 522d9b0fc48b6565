//! Runs the seeds of a campaign in the simulator, on several threads.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::marks::{marks_count, marks_line, never_hit};
use hearsay_machine::Coordinator;
use hearsay_plan::Plan;
use hearsay_report::{CoverageTally, counted};
use hearsay_sim::{Settings, Simulated, simulate};
use serde::Serialize;

use super::findings::{Findings, Shortest};
use super::{SeedLoop, failure_reason};
use crate::{BatchError, Recorder, watch_signals};

/// The summary of all runs, as `--json` prints it.
#[derive(Debug, Serialize)]
pub struct Summary {
    campaign: String,
    /// The bug that was planted in every node.
    #[serde(skip_serializing_if = "Option::is_none")]
    planted: Option<String>,
    /// The worst outcome of all runs.
    pub outcome: Outcome,
    exit_code: u8,
    /// Whether a signal interrupted the loop.
    pub interrupted: bool,
    /// The number of runs. `finished` has the same value.
    runs: u64,
    finished: u64,
    by_outcome: BTreeMap<Outcome, u64>,
    /// The findings, by name.
    findings: Findings,
    /// The reason for stopping before the last seed.
    stopped: Option<String>,
    /// An explanation, if too few runs finished for the campaign to count.
    #[serde(skip_serializing_if = "Option::is_none")]
    too_few: Option<String>,
    /// Runs that were not as expected, by seed.
    failing: Vec<FailedRun>,
    /// The account of what the runs tested.
    #[serde(skip_serializing_if = "CoverageTally::is_empty")]
    coverage: CoverageTally,
    /// The total hits of each coverage probe, by name.
    marks: BTreeMap<String, u64>,
    /// Hash over the hashes of all runs, in the order of their seeds.
    hash_of_all: String,
    events: u64,
    virtual_s: f64,
    real_s: f64,
}

/// A run that was not as expected.
#[derive(Debug, Serialize)]
struct FailedRun {
    seed: u64,
    outcome: Outcome,
    directory: String,
    why: String,
}

/// The result that a worker sends for one seed.
struct SeedResult {
    report: RunReport,
    shortest: Shortest,
    /// The plan and the simulation, if the run must be stored.
    to_store: Option<Box<(Plan, Simulated)>>,
}

/// The state of the loop after a run.
#[derive(Debug)]
pub struct Progress {
    /// The number of finished runs.
    pub runs: usize,
    /// The number of runs with an unexpected result.
    pub unexpected: usize,
    /// The time since the loop started.
    pub elapsed: Duration,
    /// A line that describes the latest run, if its result was unexpected.
    pub failure: Option<String>,
}

/// The threads that simulate seeds, and their options.
#[derive(Debug)]
pub struct Workers {
    /// Whether runs with the expected result are stored too.
    pub store_all: bool,
    /// Whether the outcome is `unknown` unless the runs hit every coverage probe.
    pub require_coverage: bool,
    /// The name of the planted bug, for the summary.
    pub planted: Option<String>,
    jobs: usize,
    stop: Arc<AtomicBool>,
    interrupted: Arc<AtomicBool>,
}

impl Workers {
    /// Prepares `jobs` workers. This blocks signals, so it must be called before any thread starts.
    pub fn new(jobs: usize) -> Result<Workers, BatchError> {
        let stop = Arc::new(AtomicBool::new(false));
        let interrupted = watch_signals(Arc::clone(&stop))?;
        Ok(Workers { store_all: false, require_coverage: false, planted: None, jobs, stop, interrupted })
    }

    /// Simulates the plan of every seed. `store` writes a run to the store and records its
    /// directory in the report; an error from it ends the loop.
    pub fn simulate<E>(
        self,
        seed_loop: &SeedLoop,
        recorder: &mut Recorder,
        plan_of: impl Fn(u64) -> Plan + Sync,
        store: impl Fn(&Plan, &Simulated, &mut RunReport) -> Result<(), E>,
        on_run: impl Fn(&Progress),
    ) -> Result<Summary, E> {
        let began = Instant::now();
        let mut batch = Batch {
            workers: &self,
            seed_loop,
            recorder,
            store: &store,
            on_run: &on_run,
            began,
            chosen_seeds: 0,
            totals: Totals::default(),
            error: None,
        };
        // The queued seeds keep the threads busy while a run is stored.
        hearsay_machine::Workers::new(self.jobs).with_queue(2 * self.jobs).run(&mut batch, |seed, _| {
            let run = || self.run_seed(plan_of(seed), format!("{} {seed}", seed_loop.replay));
            self.may_start_run(seed_loop, began).then(run)
        });
        let Batch { mut totals, error, .. } = batch;
        error.map_or(Ok(()), Err)?;

        let interrupted = self.interrupted.load(Ordering::Relaxed);
        totals.too_few = recorder.too_few_runs_reason(interrupted);
        if (totals.hashes.len() as u64) < seed_loop.seeds.count() {
            totals.stopped = totals.stopped.or_else(|| seed_loop.expired(began));
        }
        Ok(totals.summary(&seed_loop.campaign, &self, interrupted, began.elapsed()))
    }

    fn may_start_run(&self, seed_loop: &SeedLoop, began: Instant) -> bool {
        !self.stop.load(Ordering::Relaxed) && seed_loop.expired(began).is_none()
    }

    fn run_seed(&self, plan: Plan, replay: String) -> SeedResult {
        let simulated = simulate(&plan, Settings::default());
        let report = simulated.build_report(&plan, String::new(), replay);
        let shortest = Shortest::of(&plan, &report);
        let must_store = self.store_all || report.outcome != Outcome::AsExpected;
        SeedResult { report, shortest, to_store: must_store.then(|| Box::new((plan, simulated))) }
    }
}

/// Writes a run to the store, and records its directory in the report.
type Store<'a, E> = &'a dyn Fn(&Plan, &Simulated, &mut RunReport) -> Result<(), E>;

/// The state of the loop.
struct Batch<'a, E> {
    workers: &'a Workers,
    seed_loop: &'a SeedLoop,
    recorder: &'a mut Recorder,
    store: Store<'a, E>,
    on_run: &'a dyn Fn(&Progress),
    began: Instant,
    chosen_seeds: u64,
    totals: Totals,
    error: Option<E>,
}

impl<E> Coordinator for Batch<'_, E> {
    type Job = u64;
    /// `None` if the loop stopped while the seed was queued.
    type Message = Option<SeedResult>;

    fn next_job(&mut self) -> Option<u64> {
        let may_start = self.workers.may_start_run(self.seed_loop, self.began);
        let seed = self.seed_loop.seeds.get(self.chosen_seeds)?;
        if !may_start {
            return None;
        }
        self.chosen_seeds += 1;
        Some(seed)
    }

    fn receive(&mut self, message: Option<Option<SeedResult>>, _: usize) {
        match message.flatten() {
            Some(result) if self.error.is_none() => self.error = self.record(result).err(),
            _ => self.recorder.save_if_due(),
        }
        if self.error.is_some() || self.totals.stopped.is_some() {
            self.workers.stop.store(true, Ordering::Relaxed);
        }
    }
}

impl<E> Batch<'_, E> {
    /// Stores a run if necessary, counts it, and reports the progress.
    fn record(&mut self, result: SeedResult) -> Result<(), E> {
        let SeedResult { mut report, mut shortest, to_store } = result;
        let stored = to_store.map_or(Ok(()), |to_store| (self.store)(&to_store.0, &to_store.1, &mut report));
        self.recorder.record(&report);
        stored?;

        shortest.directory.clone_from(&report.directory);
        let matches_stop_on = self.totals.add(&report, &shortest, self.seed_loop.stop_on.as_deref());
        let unexpected = self.totals.failing.len();
        let reason = self.seed_loop.reason_to_stop(report.seed, matches_stop_on, unexpected);
        self.totals.stopped = self.totals.stopped.take().or(reason);

        let RunReport { seed, outcome, directory, .. } = &report;
        let failure = (*outcome != Outcome::AsExpected)
            .then(|| format!("seed {seed}: {}  {directory}{}\n", outcome.words(), failure_reason(&report)));
        (self.on_run)(&Progress { runs: self.totals.hashes.len(), unexpected, elapsed: self.began.elapsed(), failure });
        Ok(())
    }
}

/// The totals of the runs so far.
#[derive(Default)]
struct Totals {
    /// The run hash of each finished seed.
    hashes: BTreeMap<u64, String>,
    by_outcome: BTreeMap<Outcome, u64>,
    findings: Findings,
    failing: BTreeMap<u64, FailedRun>,
    coverage: CoverageTally,
    marks: BTreeMap<String, u64>,
    stopped: Option<String>,
    too_few: Option<String>,
    events: u64,
    virtual_ns: u128,
}

impl Totals {
    /// Adds a run and returns whether one of its findings matches `stop_on`.
    fn add(&mut self, report: &RunReport, shortest: &Shortest, stop_on: Option<&str>) -> bool {
        let seed = report.seed;
        *self.by_outcome.entry(report.outcome).or_default() += 1;
        if let Some(simulation) = &report.simulation {
            self.hashes.insert(seed, simulation.run_hash.clone());
            self.events += simulation.events;
            self.virtual_ns += u128::from(simulation.virtual_ns);
        }
        self.coverage.record(report);
        for (name, count) in &report.marks {
            *self.marks.entry(name.clone()).or_default() += count;
        }
        let matches_stop_on = self.findings.add(report, shortest, stop_on);
        if report.outcome != Outcome::AsExpected {
            let why = failure_reason(report).trim().to_owned();
            let failed = FailedRun { seed, outcome: report.outcome, directory: report.directory.clone(), why };
            self.failing.insert(seed, failed);
        }
        matches_stop_on
    }

    /// Builds the final summary.
    fn summary(self, campaign: &str, workers: &Workers, interrupted: bool, elapsed: Duration) -> Summary {
        // Without any run, `too_few` or `interrupted` determines the outcome.
        let worst = self.by_outcome.keys().max().copied().unwrap_or(Outcome::Unknown);
        // After an interruption, not all requested runs finished.
        let is_incomplete = interrupted || (workers.require_coverage && !never_hit(&self.marks).is_empty());
        let outcome = if is_incomplete { worst.max(Outcome::Unknown) } else { worst };
        let outcome = if self.too_few.is_some() { outcome.max(Outcome::NothingRan) } else { outcome };

        let mut hasher = blake3::Hasher::new();
        for (seed, hash) in &self.hashes {
            hasher.update(&seed.to_le_bytes());
            hasher.update(hash.as_bytes());
        }

        Summary {
            campaign: campaign.to_owned(),
            planted: workers.planted.clone(),
            outcome,
            exit_code: outcome.exit_code(),
            interrupted,
            runs: self.by_outcome.values().sum(),
            finished: self.by_outcome.values().sum(),
            by_outcome: self.by_outcome,
            findings: self.findings,
            stopped: self.stopped,
            too_few: self.too_few,
            failing: self.failing.into_values().collect(),
            coverage: self.coverage,
            marks: self.marks,
            hash_of_all: hasher.finalize().to_hex().to_string(),
            events: self.events,
            virtual_s: self.virtual_ns as f64 / 1e9,
            real_s: elapsed.as_secs_f64(),
        }
    }
}

impl Summary {
    /// Renders the summary as text. `verbose` also lists the coverage probes that were not hit.
    pub fn text(&self, seed_loop: &SeedLoop, verbose: bool) -> String {
        let mut text = String::new();
        let written = write_text(&mut text, self, seed_loop.seeds.count(), &seed_loop.replay, verbose);
        written.expect("writing to a String cannot fail");
        text
    }
}

/// Writes the summary. `replay_prefix` replays a run when a seed is appended to it.
fn write_text(
    out: &mut String,
    summary: &Summary,
    requested_runs: u64,
    replay_prefix: &str,
    verbose: bool,
) -> std::fmt::Result {
    if summary.interrupted {
        writeln!(out, "interrupted after {} of {requested_runs} runs", summary.runs)?;
    }
    out.push_str(&summary.coverage.text(&summary.campaign, summary.runs, verbose));
    summary.findings.write(out, replay_prefix)?;
    if let Some(reason) = &summary.stopped {
        writeln!(out, "\nstopped early: {reason}")?;
    }

    let counts: Vec<String> =
        summary.by_outcome.iter().map(|(outcome, count)| format!("{count} {}", outcome.words())).collect();
    let Summary { runs, events, virtual_s, real_s, hash_of_all, outcome, exit_code, .. } = summary;
    let speedup = virtual_s / real_s.max(1e-3);
    writeln!(out, "\n{}: {}", counted(*runs, "run"), counts.join(", "))?;
    writeln!(out, "{events} events, {virtual_s:.0} s of virtual time in {real_s:.1} s, {speedup:.0} times real time")?;
    let marks = if verbose { marks_line } else { marks_count };
    if let Some(line) = marks(&summary.marks) {
        writeln!(out, "{line}")?;
    }
    writeln!(out, "hash of all runs: {hash_of_all}")?;

    if let Some(reason) = &summary.too_few {
        writeln!(out, "{reason}")?;
    }
    if let Some(worst) = summary.failing.iter().find(|failing| failing.outcome == *outcome) {
        writeln!(out, "evidence: {}\nreplay: {replay_prefix} {}", worst.directory, worst.seed)?;
    }
    writeln!(out, "verdict: {} (exit code {exit_code})", outcome.words())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_counts_and_says_why_it_stopped() {
        let summary = Summary {
            coverage: CoverageTally::default(),
            campaign: "q".to_owned(),
            planted: None,
            outcome: Outcome::Violation,
            exit_code: 1,
            interrupted: false,
            runs: 5,
            finished: 5,
            by_outcome: [(Outcome::AsExpected, 3), (Outcome::Violation, 2)].into(),
            findings: Findings::default(),
            stopped: Some("seed 3 found stale-read".to_owned()),
            too_few: None,
            failing: vec![FailedRun {
                seed: 3,
                outcome: Outcome::Violation,
                directory: "store/q/3".to_owned(),
                why: String::new(),
            }],
            marks: BTreeMap::new(),
            hash_of_all: "ab".to_owned(),
            events: 1_000,
            virtual_s: 300.0,
            real_s: 2.0,
        };

        let expected = "\nstopped early: seed 3 found stale-read\n\n\
                        5 runs: 3 as expected, 2 VIOLATION\n1000 events, 300 s of virtual time in 2.0 s, 150 times real time\n\
                        hash of all runs: ab\n\
                        evidence: store/q/3\nreplay: hearsay run q --sim --seed 3\nverdict: VIOLATION (exit code 1)\n";
        let seed_loop = SeedLoop::new("q", crate::Seeds::new(1, 5, None), "hearsay run q --sim --seed".to_owned());
        assert_eq!(summary.text(&seed_loop, false), expected);
    }
}
