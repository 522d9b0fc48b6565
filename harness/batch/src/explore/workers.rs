//! Executes the runs of a search in parallel, and keeps its files up to date.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::facts::Facts;
use hearsay_engine::sightings::Sightings;
use hearsay_engine::store::RunDirectory;
use hearsay_machine::Workers;
use hearsay_plan::Plan;
use hearsay_report::batch::matrix::Matrix;

use super::diagnosis::{Diagnosis, Replay};
use super::episode::Episode;
use super::failure::{Failure, Symptom, failures, played};
use super::search::{Options, Ran, Search, Trial};
use super::summary::Summary;
use crate::reports::Outputs;
use crate::seeds::jobs::{Executor, Job, JobResult};

/// The time after the time limit during which replays may still start.
const OVERTIME: Duration = Duration::from_secs(90);
/// The length of a replay that has no faults.
const FAULTLESS_MS: u64 = 5_000;

/// The state of a search after one of its runs.
#[derive(Debug)]
pub struct Progress<'a> {
    /// The result so far.
    pub summary: &'a Summary,
    /// The time since the search began.
    pub elapsed: Duration,
    /// A line about each new failure or diagnosis.
    pub announcements: &'a [String],
}

/// Runs a search.
pub struct Explorer<'a> {
    shared: Mutex<(Search, &'a mut Outputs)>,
    options: Options,
    executor: &'a dyn Executor,
    show: &'a (dyn Fn(Progress<'_>) + Sync),
    began: Instant,
    workers: Workers,
    /// The number of tasks in progress.
    running: AtomicUsize,
}

enum Task {
    Try(Trial),
    Diagnose(Box<Failure>),
}

impl<'a> Explorer<'a> {
    /// Searches until the time limit or a signal. `executor` must run the plan file of each job. The
    /// caller completes the reports with [`Outputs::complete`].
    pub fn explore(
        search: Search,
        executor: &'a dyn Executor,
        outputs: &'a mut Outputs,
        show: &'a (dyn Fn(Progress<'_>) + Sync),
    ) -> Summary {
        let options = search.options.clone();
        let began = Instant::now();
        let workers = Workers::new(options.jobs).throttled(options.is_throttled);
        let shared = Mutex::new((search, outputs));
        let explorer = Explorer { shared, options, executor, show, began, workers, running: AtomicUsize::new(0) };
        explorer.update(|_| Vec::new());
        explorer.workers.collect(|| explorer.next_task(), |task| explorer.work(task));

        let (search, outputs) = &mut *explorer.lock();
        let mut summary = search.final_summary(began.elapsed(), executor.is_interrupted());
        if let Err(error) = search.save() {
            summary.add_problem("the state was not saved", Outcome::HarnessFailed, &error.to_string());
        }

        outputs.sites = Some(summary.table.clone());
        outputs.mark_known_findings(&mut summary.batch);
        summary.adopt_known_dates();
        summary
    }

    fn lock(&self) -> MutexGuard<'_, (Search, &'a mut Outputs)> {
        self.shared.lock().expect("the lock is not poisoned")
    }

    fn work(&self, task: Task) {
        self.running.fetch_add(1, Ordering::Relaxed);
        match task {
            Task::Try(trial) => self.try_sites(&trial),
            Task::Diagnose(failure) => self.diagnose(*failure),
        }
        self.running.fetch_sub(1, Ordering::Relaxed);
    }

    fn next_task(&self) -> Option<Task> {
        if self.must_stop() {
            return None;
        }

        let search = &mut self.lock().0;
        let remaining = if search.is_over() { None } else { self.options.time.checked_sub(self.began.elapsed()) };
        // Most jobs keep searching while the others diagnose.
        let jobs = self.running.load(Ordering::Relaxed) + 1;
        let has_capacity = remaining.is_none() || search.findings.diagnoses_in_progress() < jobs.div_ceil(3);
        if has_capacity && let Some(failure) = search.findings.begin_diagnosis(remaining.is_none()) {
            return Some(Task::Diagnose(Box::new(failure)));
        }
        Some(Task::Try(search.next_trial(u64::try_from(remaining?.as_millis()).unwrap_or(u64::MAX))))
    }

    fn must_stop(&self) -> bool {
        self.executor.is_interrupted() || self.began.elapsed() >= self.options.time.saturating_add(OVERTIME)
    }

    fn try_sites(&self, trial: &Trial) {
        let ran = self.execute(trial);
        self.update(|search| {
            search.release(trial);
            let Some(mut ran) = ran else { return Vec::new() };
            search.learn(&ran);
            search.settle_recheck(trial, &mut ran);
            add_failures(search, ran.failures)
        });
    }

    fn diagnose(&self, failure: Failure) {
        let original = failure.clone();
        let steady = self.lock().0.state.sites.steady_events();
        let diagnosis = Diagnosis::of(failure, &steady, &mut |episodes| self.replay(&original, episodes));

        self.update(|search| {
            let announcement = (diagnosis.replays.found > 0).then(|| format!("confirmed: {}", diagnosis.sentence()));
            search.findings.end_diagnosis(diagnosis, &mut search.state.sites);
            Vec::from_iter(announcement)
        });
    }

    fn replay(&self, original: &Failure, episodes: &[Episode]) -> Replay {
        let warmup_ms = original.run.warmup_ms.max(if episodes.is_empty() { FAULTLESS_MS } else { 0 });
        let trial = Trial { episodes: episodes.to_vec(), warmup_ms, seed: original.run.seed };
        let Some(ran) = (!self.must_stop()).then(|| self.execute(&trial)).flatten() else { return Replay::Cancelled };

        let (mut same, mut others): (Vec<_>, Vec<_>) =
            ran.failures.into_iter().partition(|it| it.symptom.resembles(&original.symptom));
        // A shrunk plan may be too short for a verdict.
        others.retain(|failure| failure.symptom != Symptom::Undecided);
        self.update(|search| add_failures(search, others));

        match same.pop() {
            Some(failure) => Replay::Reproduced(Box::new(failure)),
            None if ran.report.interrupted => Replay::Cancelled,
            None => Replay::NotReproduced,
        }
    }

    /// Executes and counts a run. Returns `None` if it could not be executed.
    fn execute(&self, trial: &Trial) -> Option<Ran> {
        let script = self.lock().0.script(trial);
        let executed = self.run_plan(&script.plan);
        let (report, sightings) =
            executed.map_err(|reason| self.lock().0.record_error(Outcome::HarnessFailed, reason)).ok()??;

        let facts = Facts::for_report(&report);
        let facts =
            facts.map_err(|error| self.lock().0.record_error(Outcome::HarnessFailed, error.to_string())).ok()?;

        let played = played(&script, &report, &facts);
        let failures = failures(&script, &report, &facts, &played);
        if failures.is_empty() {
            let mut problems = report.problems.iter().filter(|problem| problem.kind.outcome() > Outcome::Unknown);
            if let Some(problem) = problems.next() {
                self.lock().0.record_error(report.outcome, format!("{}; see {}", problem.message, report.directory));
                return None;
            }
            // A run keeps its data if a trigger did not fire. If the removal fails, it only costs space.
            let _ = RunDirectory::open(Path::new(&report.directory)).remove_data();
        }

        let ran = Ran { report, sightings, played, failures };
        self.lock().0.count(&ran);
        Some(ran)
    }

    /// Runs a plan in a child process. Returns `None` if a signal prevented its report.
    fn run_plan(&self, plan: &Plan) -> Result<Option<(RunReport, Sightings)>, String> {
        let file = tempfile::Builder::new().prefix(".plan-").tempfile_in(&self.options.store);
        let file =
            file.map_err(|error| format!("cannot write to the store {}: {error}", self.options.store.display()))?;
        plan.save(file.path()).map_err(|error| error.to_string())?;

        let job = Job { series: 0, seed: plan.seed, plan: Some(file.path().to_owned()) };
        match self.executor.execute(&job).map_err(|error| error.to_string())? {
            JobResult::Reported(report, _) => {
                self.workers.note_run(report.overloaded);
                // The run itself reports an error in writing this file.
                let sightings = Sightings::load(&RunDirectory::open(Path::new(&report.directory))).unwrap_or_default();
                Ok(Some((*report, sightings)))
            }
            JobResult::Crashed(reason) => Err(reason),
            JobResult::Cancelled => Ok(None),
        }
    }

    /// Changes the search, saves it, and shows the lines that `change` returns.
    fn update(&self, change: impl FnOnce(&mut Search) -> Vec<String>) {
        let (search, outputs) = &mut *self.lock();
        let announcements = change(search);
        let elapsed = self.began.elapsed();

        // The files stay behind if this process is killed, so they must not show a pass.
        let mut summary = search.summary(elapsed);
        summary.add_problem("did not end", Outcome::Unknown, "the search is still running, or its process was killed");
        outputs.sites = Some(summary.table.clone());
        // The final writes report an error that persists.
        let _ = search.save().and(outputs.update_files(&summary.batch, &Matrix::default()));

        (self.show)(Progress { summary: &summary, elapsed, announcements: &announcements });
    }
}

/// Adds failures to the findings, and returns a line for each new symptom.
fn add_failures(search: &mut Search, failures: Vec<Failure>) -> Vec<String> {
    let add = |failure: Failure| {
        let line = format!("found: {}; see {}", failure.effect, failure.run.directory);
        search.findings.add(failure, &mut search.state.sites).then_some(line)
    };
    failures.into_iter().filter_map(add).collect()
}
