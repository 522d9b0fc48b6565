//! Runs the seeds of one or more campaigns, with a limit on the number of parallel runs.
//!
//! The runs start in rounds: every campaign gets its first seed, then every campaign gets its
//! second, and so on. A batch that ends early has therefore treated all campaigns alike.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::{Duration, Instant};

use hearsay_engine::RunReport;
use hearsay_engine::exit::Outcome;
use hearsay_engine::store::RunDirectory;
use hearsay_machine::{Coordinator, Workers};

use super::jobs::{Executor, Job, JobResult};
use super::series::Series;
use crate::BatchError;

/// The options of the loop.
#[derive(Clone, Copy, Debug)]
pub struct Pool {
    /// The maximum number of parallel runs.
    pub jobs: usize,
    /// How often the plan of a failed run is replayed.
    pub retries: u64,
    /// Whether a round that has begun is completed after the time limit, so that all series get the
    /// same seeds.
    pub completes_rounds: bool,
    /// Whether fewer than `jobs` runs execute while the machine has no resources for more.
    pub is_throttled: bool,
}

/// The state of the loop. The observer receives it after each run, and periodically.
pub struct Progress<'a> {
    /// The results so far.
    pub series: &'a [Series],
    /// The number of runs in progress.
    pub running: usize,
    /// Whether a signal asked the loop to stop.
    pub interrupted: bool,
    /// The run that has just finished, if any.
    pub finished: Option<FinishedRun>,
}

/// A run that has just finished.
#[derive(Debug)]
pub struct FinishedRun {
    /// The index of its series.
    pub series: usize,
    /// Its outcome.
    pub outcome: Outcome,
    /// Its seed, outcome and directory, and the reason for a failure.
    pub description: String,
}

/// The result of a job, followed by the results of its replays.
type Attempts = (JobResult, Vec<JobResult>);

/// A message from the thread of a job.
enum Event {
    /// The run has ended. Replays of its plan may follow.
    Ran(JobResult),
    /// The run and its replays have ended after this time.
    Done(Duration, Result<Attempts, BatchError>),
}

impl Pool {
    /// Returns the options for `jobs` parallel runs without retries.
    pub fn new(jobs: usize) -> Pool {
        Pool { jobs, retries: 0, completes_rounds: false, is_throttled: false }
    }

    /// Runs the seeds of every series. After a signal or an error, no run starts, and the runs in
    /// progress are still recorded.
    pub fn run_series(
        &self,
        series: &mut [Series],
        executor: &dyn Executor,
        observe: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), BatchError> {
        let schedule = Schedule { began: Instant::now(), round: 0, next: 0, completes_rounds: self.completes_rounds };
        let mut batch = Batch { series, schedule, executor, observe, first_error: None };
        let workers = Workers::new(self.jobs).throttled(self.is_throttled);
        workers.run(&mut batch, |job, send| {
            let began = Instant::now();
            let attempts = self.attempt(executor, &job, |result| {
                if let JobResult::Reported(report, _) = result {
                    workers.note_run(report.overloaded);
                }
                send((job.clone(), Event::Ran(result.clone())));
            });
            (job, Event::Done(began.elapsed(), attempts))
        });

        for series in batch.series.iter_mut() {
            series.finish(executor.is_interrupted());
        }
        batch.first_error.map_or(Ok(()), Err)
    }

    /// Executes a job, passes its result to `on_result`, and replays its plan if it fails. A signal
    /// ends the replays.
    fn attempt(
        &self,
        executor: &dyn Executor,
        job: &Job,
        on_result: impl FnOnce(&JobResult),
    ) -> Result<Attempts, BatchError> {
        let execute = |job: &Job| {
            let panicked = || JobResult::Crashed("Hearsay panicked; see standard error".to_owned());
            catch_unwind(AssertUnwindSafe(|| executor.execute(job))).unwrap_or_else(|_| Ok(panicked()))
        };
        let is_failure = |report: &RunReport| report.outcome != Outcome::AsExpected && !report.interrupted;
        let result = execute(job)?;
        on_result(&result);

        let mut replays = Vec::new();
        if let JobResult::Reported(report, _) = &result
            && is_failure(report)
        {
            let replay = Job { plan: Some(RunDirectory::open(Path::new(&report.directory)).plan()), ..job.clone() };
            for _ in 0..self.retries {
                match execute(&replay)? {
                    JobResult::Cancelled => break,
                    JobResult::Reported(report, _) if report.interrupted => break,
                    result => replays.push(result),
                }
            }
        }
        Ok((result, replays))
    }
}

/// The state of a running pool.
struct Batch<'a> {
    series: &'a mut [Series],
    schedule: Schedule,
    executor: &'a dyn Executor,
    observe: &'a mut dyn FnMut(Progress<'_>),
    first_error: Option<BatchError>,
}

impl Coordinator for Batch<'_> {
    type Job = Job;
    type Message = (Job, Event);

    fn next_job(&mut self) -> Option<Job> {
        if self.first_error.is_some() || self.executor.is_interrupted() {
            return None;
        }
        self.schedule.next_job(self.series)
    }

    fn receive(&mut self, message: Option<(Job, Event)>, running: usize) {
        let mut finished = None;
        match message {
            Some((job, Event::Ran(result))) => self.series[job.series].count(job.seed, &result),
            Some((job, Event::Done(elapsed, Ok((result, replays))))) => {
                let recorded = self.series[job.series].record(job.seed, elapsed, result, &replays);
                finished =
                    recorded.map(|(outcome, description)| FinishedRun { series: job.series, outcome, description });
            }
            Some((_, Event::Done(_, Err(error)))) => _ = self.first_error.get_or_insert(error),
            None => {}
        }

        let interrupted = self.executor.is_interrupted();
        (self.observe)(Progress { series: self.series, running, interrupted, finished });
    }
}

/// The position in the rounds.
struct Schedule {
    began: Instant,
    /// The index of the current seed.
    round: u64,
    /// The index of the series whose turn it is.
    next: usize,
    completes_rounds: bool,
}

impl Schedule {
    /// Returns the next job, or `None` if no series has one.
    fn next_job(&mut self, all: &mut [Series]) -> Option<Job> {
        // The rest of this round and all of the next give every series a turn.
        for _ in 0..2 * all.len() {
            if self.next == all.len() {
                self.round += 1;
                self.next = 0;
            }
            let index = self.next;
            self.next += 1;
            let checked_series = match (self.completes_rounds, index) {
                (true, 0) => &mut *all,
                (true, _) => &mut [],
                (false, _) => &mut all[index..=index],
            };
            for series in checked_series.iter_mut() {
                series.stop_if_expired(self.began, self.round);
            }
            if let Some(seed) = all[index].seed_of_round(self.round) {
                return Some(Job { series: index, seed, plan: None });
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Barrier, Mutex};

    use super::*;
    use crate::seeds::SeedLoop;
    use crate::{Recorder, Seeds};

    /// Records its jobs, which finish only in groups of the barrier's size.
    struct Groups {
        barrier: Barrier,
        jobs: Mutex<Vec<(u64, usize)>>,
        interrupted_after: usize,
    }

    impl Executor for Groups {
        fn execute(&self, job: &Job) -> Result<JobResult, BatchError> {
            self.jobs.lock().unwrap().push((job.seed, job.series));
            self.barrier.wait();
            Ok(if self.is_interrupted() { JobResult::Cancelled } else { JobResult::Crashed("test".to_owned()) })
        }

        fn is_interrupted(&self) -> bool {
            self.jobs.lock().unwrap().len() >= self.interrupted_after
        }
    }

    /// Runs two series of three seeds. Returns the jobs, and the outcome of each series.
    fn run(jobs: usize, interrupted_after: usize, stop_after: Option<u64>) -> (Vec<(u64, usize)>, Vec<Outcome>) {
        let seed_loop = SeedLoop { stop_after, ..SeedLoop::new("c", Seeds::new(7, 3, None), String::new()) };
        let mut series = [(); 2].map(|()| Series::new(seed_loop.clone(), Recorder::new("c", "", None, None)));
        let executor = Groups { barrier: Barrier::new(jobs), jobs: Mutex::default(), interrupted_after };
        Pool::new(jobs).run_series(&mut series, &executor, &mut |progress| assert!(progress.running <= jobs)).unwrap();
        (executor.jobs.into_inner().unwrap(), series.iter().map(|series| series.summary().outcome).collect())
    }

    #[test]
    fn every_series_gets_a_seed_before_any_gets_the_next() {
        let all = [(7, 0), (7, 1), (8, 0), (8, 1), (9, 0), (9, 1)];
        assert_eq!(run(1, usize::MAX, None).0, all);
        assert_eq!(run(1, usize::MAX, Some(2)).0, all[..4]);
        let (mut parallel, _) = run(3, usize::MAX, None);
        parallel.sort_unstable();
        assert_eq!(parallel, all);
    }

    #[test]
    fn a_signal_starts_no_further_run_and_makes_the_outcome_unknown() {
        assert_eq!(run(1, 1, None), (vec![(7, 0)], vec![Outcome::Unknown; 2]));
    }
}
