//! Decides whether the machine can take another real cluster.
//!
//! A cluster is busy while it starts and while its history is checked, and mostly waits in between. A job therefore
//! starts only at a moment at which the cores have time left, and only if they can bear the average cost of the jobs,
//! which includes such bursts. The throttle never stops a job.

use std::time::Duration;

use crate::usage::{CpuTimes, Machine, Usage};

/// The share of the available CPU time that the jobs may use on average. Only jobs with bursts come close to it, because
/// steady jobs leave no idle moment.
const BUSY_SHARE_MAX: f64 = 0.95;
/// The share of the cores that must have been idle just before a job starts.
const IDLE_SHARE_MIN: f64 = 0.25;
/// The shortest period for which the idle time is measured. At most one job starts in each period.
const MOMENT: Duration = Duration::from_millis(150);
/// The time between two measurements of the processes.
const SURVEY_INTERVAL: Duration = Duration::from_secs(1);
/// The age at which a measurement has half of its weight.
const HALF_LIFE: Duration = Duration::from_secs(30);
/// Until a job has ended, its busiest phase may be yet to come. The number of jobs then grows by one in this time.
const FIRST_GROWTH: Duration = Duration::from_secs(2);

/// The use of a period, in seconds.
#[derive(Debug, Default)]
struct Times {
    elapsed: f64,
    /// The time for which jobs ran, summed over the jobs.
    job_time: f64,
    cpu_time: f64,
    idle_time: f64,
}

impl Times {
    /// Adds the next period, and lowers the weight of the earlier ones.
    fn add(&mut self, next: Times) {
        let weight = 0.5_f64.powf(next.elapsed / HALF_LIFE.as_secs_f64());
        self.elapsed = weight * self.elapsed + next.elapsed;
        self.job_time = weight * self.job_time + next.job_time;
        self.cpu_time = weight * self.cpu_time + next.cpu_time;
        self.idle_time = weight * self.idle_time + next.idle_time;
    }
}

/// The measurements so far. Times count from the creation of the pool.
#[derive(Debug)]
pub(crate) struct Throttle {
    cores: f64,
    /// The end of the latest moment, and the machine's counters then.
    moment: Option<(Duration, CpuTimes)>,
    /// The end of the latest survey, and its result.
    survey: Option<(Duration, Usage)>,
    averages: Times,
    /// The moments since the latest survey.
    unsurveyed: Times,
    job_bytes_max: u64,
    /// Whether the latest moment was idle enough, and no job has started since.
    is_idle: bool,
    has_seen_end: bool,
    /// The number of jobs that an overload has left.
    ceiling: usize,
    running: usize,
}

impl Throttle {
    pub(crate) fn new(cores: usize) -> Throttle {
        Throttle {
            cores: cores as f64,
            moment: None,
            survey: None,
            averages: Times::default(),
            unsurveyed: Times::default(),
            job_bytes_max: 0,
            is_idle: false,
            has_seen_end: false,
            ceiling: usize::MAX,
            running: 0,
        }
    }

    /// Takes the measurements that are due.
    pub(crate) fn measure(&mut self, machine: &dyn Machine, now: Duration) {
        if self.moment.as_ref().is_some_and(|(latest, _)| now < *latest + MOMENT) {
            return;
        }
        let Some(times) = machine.cpu_times() else { return };
        if let Some((began, before)) = self.moment.replace((now, times.clone())) {
            let length = (now - began).as_secs_f64();
            let idle = times.unused_since(&before, length);
            self.is_idle = idle >= IDLE_SHARE_MIN * self.cores * length;
            self.unsurveyed.elapsed += length;
            self.unsurveyed.job_time += length * self.running as f64;
            self.unsurveyed.idle_time += idle;
        }

        if self.survey.is_none_or(|(latest, _)| now >= latest + SURVEY_INTERVAL)
            && let Some(usage) = machine.usage()
            && let Some((_, before)) = self.survey.replace((now, usage))
        {
            let cpu_time = usage.cpu_time.saturating_sub(before.cpu_time).as_secs_f64();
            self.averages.add(Times { cpu_time, ..std::mem::take(&mut self.unsurveyed) });
            self.job_bytes_max = self.job_bytes_max.max(usage.memory_bytes / self.running.max(1) as u64);
        }
    }

    /// Returns whether another job may start.
    pub(crate) fn admits(&self, now: Duration) -> bool {
        if self.running == 0 {
            return true;
        }
        let Some((_, usage)) = self.survey else { return false };
        let Times { elapsed, job_time, cpu_time, idle_time } = self.averages;
        let jobs = self.running + 1;
        // Other programs keep the time that they use.
        let available = self.cores.min((cpu_time + idle_time) / elapsed);
        let has_cpu = jobs as f64 * cpu_time / job_time <= BUSY_SHARE_MAX * available;
        // The running jobs may still grow, and the memory of one further job stays free.
        let has_memory = (jobs as u64 + 1) * self.job_bytes_max <= usage.memory_bytes + usage.free_bytes;
        let is_known = self.has_seen_end || now >= FIRST_GROWTH.mul_f64(self.running as f64);
        self.is_idle && has_cpu && has_memory && is_known && jobs <= self.ceiling
    }

    pub(crate) fn note_start(&mut self) {
        self.running += 1;
        self.is_idle = false;
    }

    pub(crate) fn note_end(&mut self) {
        self.running -= 1;
        self.has_seen_end = true;
    }

    /// Lowers the number of jobs after a run that was overloaded, and raises it by one after any other run.
    pub(crate) fn note_run(&mut self, was_overloaded: bool) {
        if self.running > self.ceiling {
            // This run began before the latest reduction.
            return;
        }
        self.ceiling = if was_overloaded { (self.running * 2 / 3).max(1) } else { self.ceiling.saturating_add(1) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::usage::Quota;

    const GIB: u64 = 1 << 30;
    const STEP: Duration = Duration::from_millis(200);

    /// A machine or a container with two cores, on which each job uses the same resources.
    struct Model {
        job_cores: f64,
        job_bytes: u64,
        other_cores: f64,
        /// The idle cores that a quota keeps from the container.
        withheld_cores: f64,
        throttle: Throttle,
        now: Duration,
        meters: Meters,
    }

    struct Meters(CpuTimes, Usage);

    impl Machine for Meters {
        fn cpu_times(&self) -> Option<CpuTimes> {
            Some(self.0.clone())
        }

        fn usage(&self) -> Option<Usage> {
            Some(self.1)
        }
    }

    impl Model {
        fn new(job_cores: f64) -> Model {
            let meters =
                Meters(CpuTimes::default(), Usage { cpu_time: Duration::ZERO, memory_bytes: 0, free_bytes: 0 });
            let throttle = Throttle::new(2);
            Model {
                job_cores,
                job_bytes: GIB / 10,
                other_cores: 0.0,
                withheld_cores: 0.0,
                throttle,
                now: Duration::ZERO,
                meters,
            }
        }

        /// Starts jobs for some seconds, and returns their number.
        fn fill(&mut self, seconds: u32) -> usize {
            for _ in 0..5 * seconds {
                self.throttle.measure(&self.meters, self.now);
                if self.throttle.admits(self.now) {
                    self.throttle.note_start();
                }
                let running = self.throttle.running;
                let busy = (running as f64 * self.job_cores).min(2.0 - self.other_cores);
                self.now += STEP;
                self.meters.0.idle += STEP.mul_f64(self.withheld_cores + 2.0 - self.other_cores - busy);
                for quota in &mut self.meters.0.quotas {
                    quota.used += STEP.mul_f64(self.other_cores + busy);
                }
                self.meters.1.cpu_time += STEP.mul_f64(busy);
                self.meters.1.memory_bytes = running as u64 * self.job_bytes;
                self.meters.1.free_bytes = (8 * GIB).saturating_sub(self.meters.1.memory_bytes);
            }
            self.throttle.running
        }
    }

    #[test]
    fn the_number_of_jobs_follows_their_cost() {
        assert_eq!(Model::new(0.12).fill(120), 13);
        assert_eq!(Model::new(0.5).fill(120), 3);
        assert_eq!(Model::new(3.0).fill(120), 1);
    }

    #[test]
    fn other_programs_and_the_memory_limit_the_jobs() {
        assert_eq!(Model { other_cores: 1.0, ..Model::new(0.12) }.fill(120), 5);
        assert_eq!(Model { other_cores: 2.0, ..Model::new(0.12) }.fill(120), 1);
        assert_eq!(Model { job_bytes: 2 * GIB, ..Model::new(0.12) }.fill(120), 3);
    }

    #[test]
    fn the_idle_cores_beyond_a_quota_do_not_count() {
        for (other_cores, jobs) in [(0.0, 13), (1.0, 5), (2.0, 1)] {
            let mut model = Model { other_cores, withheld_cores: 62.0, ..Model::new(0.12) };
            model.meters.0.quotas.push(Quota { cores: 2.0, used: Duration::ZERO });
            assert_eq!(model.fill(120), jobs);
        }
    }

    #[test]
    fn jobs_that_are_idle_at_first_start_slowly() {
        assert_eq!(Model::new(0.001).fill(9), 5);
    }

    #[test]
    fn an_overload_removes_a_third_of_the_jobs_until_runs_succeed() {
        let mut model = Model::new(0.12);
        assert_eq!(model.fill(120), 13);
        for _ in 0..5 {
            model.throttle.note_run(true);
            model.throttle.note_end();
        }
        assert_eq!(model.fill(30), 8);
        model.throttle.note_run(false);
        assert_eq!(model.fill(30), 9);
    }
}
