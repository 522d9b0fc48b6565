//! The state of a search for a smaller failing plan. Candidate plans run in parallel, and the
//! search accepts the first in order that reproduces the anomaly (the failure being investigated).
//! A witness records where in a run the anomaly occurred.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use hearsay_machine::Workers;
use hearsay_plan::Plan;
use nix::time::{ClockId, clock_gettime};

use super::race::RaceResult;
use super::vary::varied;
use super::{Anomaly, RealProcesses, Witness};
use crate::shrink::Trial;

/// The number of candidates in one race on real processes.
const RACERS_MAX: usize = 32;

/// The index of a candidate that has reproduced the anomaly, its plan, and the place of the anomaly.
type Accepted = (usize, Plan, Witness);

/// The limits at which a search stops, even if the plan could shrink further.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    /// The wall-clock deadline.
    pub until: Option<Instant>,
    /// The CPU time that the searching thread may use. Unlike the deadline, this does not depend on
    /// machine load. It requires a search with a single job.
    pub processor: Option<Duration>,
    /// The maximum number of plans to try.
    pub trials_max: u64,
}

/// Returns the CPU time that this thread has used, or zero if the system does not report it.
pub fn processor_time() -> Duration {
    clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).map_or(Duration::ZERO, Duration::from)
}

/// A search for a smaller plan.
pub struct Search<'a> {
    trial: &'a dyn Trial,
    on_kept: &'a (dyn Fn(&Plan, u64) + Sync),
    pub(super) anomaly: &'a Anomaly,
    jobs: usize,
    budget: Budget,
    /// The CPU time of the searching thread when the search began.
    cpu_time_at_start: Duration,
    best: Plan,
    witness: Witness,
    /// Hashes of plans that do not show the anomaly.
    rejected_hashes: Mutex<BTreeSet<[u8; 32]>>,
    tried: AtomicU64,
    /// The number of plans accepted.
    kept: u64,
    /// The number of variations of each candidate, starting with the candidate itself.
    pub(super) variations: u64,
    cut_off: AtomicBool,
    stop: Option<Arc<AtomicBool>>,
}

impl<'a> Search<'a> {
    /// Starts a search from `plan`. If the plan's own seed does not reproduce the anomaly, up to
    /// `seeds` seeds are tried in total. `on_kept` receives each accepted plan and the number of
    /// plans tried so far.
    ///
    /// Returns `None` if the plan does not reproduce the anomaly.
    pub fn begin(
        trial: &'a dyn Trial,
        anomaly: &'a Anomaly,
        plan: &Plan,
        jobs: usize,
        seeds: u64,
        budget: Budget,
        on_kept: &'a (dyn Fn(&Plan, u64) + Sync),
    ) -> Option<Search<'a>> {
        assert!(jobs > 0 && seeds > 0, "`jobs` and `seeds` must be positive");
        assert!(jobs == 1 || budget.processor.is_none(), "a CPU time budget requires a single job");

        let mut search = Search { jobs, ..Search::resume(trial, anomaly, plan, budget, on_kept) };

        // Try the original plan even without budget. Otherwise it would appear not to fail.
        match search.try_plan(plan) {
            Some(witness) => {
                search.witness = witness;
                on_kept(&search.best, search.tried());
            }
            None => {
                let others = usize::try_from(seeds - 1).expect("the number of seeds fits in a usize");
                search.accept_first_plan(others, &|number| {
                    let seed = plan.seed.wrapping_add(number as u64 + 1);
                    Some(plan.changed(|plan| plan.seed = seed))
                })?;
            }
        }

        // Changing the seed does not count as progress.
        search.kept = 0;
        Some(search)
    }

    /// Starts a search with one job from a plan that is known to reproduce the anomaly. The search has no witness.
    pub fn resume(
        trial: &'a dyn Trial,
        anomaly: &'a Anomaly,
        plan: &Plan,
        budget: Budget,
        on_kept: &'a (dyn Fn(&Plan, u64) + Sync),
    ) -> Search<'a> {
        Search {
            trial,
            on_kept,
            anomaly,
            jobs: 1,
            budget,
            cpu_time_at_start: processor_time(),
            best: plan.clone(),
            witness: Witness::default(),
            rejected_hashes: Mutex::default(),
            tried: AtomicU64::new(0),
            kept: 0,
            variations: 1,
            cut_off: AtomicBool::new(false),
            stop: None,
        }
    }

    /// Makes the search stop once `stop` is set.
    pub fn end_on(&mut self, stop: Arc<AtomicBool>) {
        self.stop = Some(stop);
    }

    /// Whether the search was interrupted.
    pub fn is_interrupted(&self) -> bool {
        self.stop.as_ref().is_some_and(|stop| stop.load(Ordering::Relaxed))
    }

    /// The smallest plan so far.
    pub fn best(&self) -> &Plan {
        &self.best
    }

    /// Where the smallest plan showed the anomaly.
    pub(super) fn witness(&self) -> &Witness {
        &self.witness
    }

    /// The maximum useful number of variations of a candidate.
    pub(super) fn variations_max(&self) -> u64 {
        self.trial.variations_max()
    }

    /// Plans tried so far.
    pub fn tried(&self) -> u64 {
        self.tried.load(Ordering::Relaxed)
    }

    /// Plans kept so far.
    pub fn kept(&self) -> u64 {
        self.kept
    }

    /// Whether the search stopped early, because of its budget or an interruption.
    pub fn is_cut_off(&self) -> bool {
        self.cut_off.load(Ordering::Relaxed)
    }

    /// Whether the budget has expired or the user has interrupted the search.
    fn should_stop(&self) -> bool {
        let Budget { until, processor, trials_max } = self.budget;
        let over = self.is_interrupted()
            || self.tried() >= trials_max
            || until.is_some_and(|until| Instant::now() >= until)
            || processor.is_some_and(|limit| processor_time().saturating_sub(self.cpu_time_at_start) >= limit);
        if over {
            self.cut_off.store(true, Ordering::Relaxed);
        }
        over
    }

    /// Tries `count` candidates that `make` derives from the best plan, skipping those for which it
    /// returns `None`. Accepts the first that reproduces the anomaly and returns its index.
    pub(super) fn accept_first(
        &mut self,
        count: usize,
        make: &(dyn Fn(&Plan, usize) -> Option<Plan> + Sync),
    ) -> Option<usize> {
        let best = self.best.clone();
        let variations = self.variations.min(self.variations_max());
        let attempts =
            count.saturating_mul(usize::try_from(variations).expect("the number of variations fits in a usize"));
        // Try all candidates unchanged, then all in their next variation, so that easy reductions
        // come first.
        let attempt = self.accept_first_plan(attempts, &|attempt| {
            let candidate = make(&best, attempt % count).filter(|candidate| *candidate != best)?;
            Some(varied(&candidate, (attempt / count) as u64))
        })?;
        Some(attempt % count)
    }

    /// Tries `count` plans, accepts the first that reproduces the anomaly, and returns its index.
    fn accept_first_plan(&mut self, count: usize, make: &(dyn Fn(usize) -> Option<Plan> + Sync)) -> Option<usize> {
        let make = |number| {
            let mut plan = make(number)?;
            plan.remove_unused_triggers();
            plan.remove_unused_lasting_fault();
            Some(plan)
        };
        let (number, plan, witness) = match self.trial.on_real_processes() {
            Some(real) => self.race(real, count, &make),
            None => self.try_in_order(count, &make),
        }?;
        self.best = plan;
        self.witness = witness;
        self.kept += 1;
        (self.on_kept)(&self.best, self.tried());
        Some(number)
    }

    /// Runs the candidates on real processes, some at a time.
    fn race(&self, real: &RealProcesses, count: usize, make: &dyn Fn(usize) -> Option<Plan>) -> Option<Accepted> {
        let mut open = (0..count).filter_map(|number| Some((number, make(number)?))).filter(|(_, it)| self.is_open(it));
        while !self.should_stop() {
            let (numbers, mut plans): (Vec<_>, Vec<_>) = open.by_ref().take(RACERS_MAX).unzip();
            if plans.is_empty() {
                break;
            }
            let RaceResult { winner, rejected, tried } = real.race(&plans, self.anomaly);
            self.tried.fetch_add(tried, Ordering::Relaxed);
            for index in rejected {
                self.reject(&plans[index]);
            }
            if let Some((index, witness)) = winner {
                return Some((numbers[index], plans.swap_remove(index), witness));
            }
        }
        None
    }

    /// Tries the candidates on `jobs` threads. A single job stays on this thread, whose CPU time may be limited.
    fn try_in_order(&self, count: usize, make: &(dyn Fn(usize) -> Option<Plan> + Sync)) -> Option<Accepted> {
        let winner = AtomicUsize::new(usize::MAX);
        let mut numbers =
            (0..count).take_while(|number| *number < winner.load(Ordering::Relaxed) && !self.should_stop());
        let attempt = |number| {
            let candidate = make(number)?;
            let witness = self.try_plan(&candidate)?;
            winner.fetch_min(number, Ordering::Relaxed);
            Some((number, candidate, witness))
        };
        if self.jobs == 1 || count == 1 {
            return numbers.find_map(attempt);
        }
        let accepted = Workers::new(self.jobs).collect(|| numbers.next(), attempt);
        accepted.into_iter().flatten().min_by_key(|(number, ..)| *number)
    }

    /// Runs a candidate, unless it is invalid or was already rejected.
    fn try_plan(&self, candidate: &Plan) -> Option<Witness> {
        let hash = hash_of(candidate);
        if self.rejected().contains(&hash) || !candidate.validate().is_empty() {
            return None;
        }
        self.tried.fetch_add(1, Ordering::Relaxed);
        let witness = self.trial.shows(candidate, self.anomaly);
        if witness.is_none() {
            self.rejected().insert(hash);
        }
        witness
    }

    /// Returns whether a candidate is valid and has not been rejected.
    fn is_open(&self, candidate: &Plan) -> bool {
        !self.rejected().contains(&hash_of(candidate)) && candidate.validate().is_empty()
    }

    fn reject(&self, candidate: &Plan) {
        self.rejected().insert(hash_of(candidate));
    }

    fn rejected(&self) -> MutexGuard<'_, BTreeSet<[u8; 32]>> {
        self.rejected_hashes.lock().expect("the lock is not poisoned")
    }
}

fn hash_of(plan: &Plan) -> [u8; 32] {
    *blake3::hash(&serde_json::to_vec(plan).expect("a plan always serializes")).as_bytes()
}
