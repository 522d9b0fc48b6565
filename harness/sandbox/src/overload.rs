//! Measures when the machine was too busy to give a run the CPU time that it needed, and extends
//! deadlines by the lost time.
//!
//! Two measurements complement each other:
//!
//! - The kernel records how long each thread waited for a CPU, which shows starvation.
//! - A thread wakes up at short intervals. A late wake-up shows a stall that the kernel does not
//!   count as waiting, such as a suspended virtual machine.

mod threads;

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use hearsay_engine::Delays;
use hearsay_engine::overload::Overload;

use self::threads::Snapshot;

/// The interval between wake-ups.
const WAKE_UP_INTERVAL: Duration = Duration::from_millis(50);
/// A wake-up that is this late is a stall.
const STALL_MIN: Duration = Duration::from_millis(100);
/// A stall of this length is an overload by itself, because request timeouts can be as short.
const OVERLOADED_STALL: Duration = Duration::from_millis(500);
/// The interval between readings of the threads' waiting times.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// Less starvation than this is normal while processes start.
const STARVED_MIN: Duration = Duration::from_secs(2);
/// Starvation is an overload if it lasts for this share of the run.
const OVERLOADED_SHARE: f64 = 0.2;
/// A deadline is extended by at most this time or its own length, whichever is longer.
const EXTENSION_MAX: Duration = Duration::from_secs(30);

/// Measures the delays of the processes in the current sandbox.
#[derive(Debug)]
pub struct Monitor {
    began: tokio::time::Instant,
    measurements: Arc<Mutex<Measurements>>,
    /// Dropping a sender stops its thread.
    threads: Vec<(Sender<()>, JoinHandle<()>)>,
}

impl Monitor {
    /// Starts the measurements.
    pub fn start() -> Monitor {
        let began = Instant::now();
        let measurements = Arc::<Mutex<Measurements>>::default();
        let threads = [measure_stalls, measure_starvation].map(|measure| {
            let (running, stop) = mpsc::channel();
            let measurements = Arc::clone(&measurements);
            (running, thread::spawn(move || measure(began, &measurements, &stop)))
        });
        Monitor { began: began.into(), measurements, threads: threads.into() }
    }

    /// Starts to measure only the stalls, in a task that ends with the current runtime. Unlike a thread, the
    /// task follows a paused clock.
    pub fn start_in_task() -> Monitor {
        let began = tokio::time::Instant::now();
        let measurements = Arc::<Mutex<Measurements>>::default();
        let shared = Arc::clone(&measurements);
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(WAKE_UP_INTERVAL).await;
                lock(&shared).note_awake(began.elapsed());
            }
        });
        Monitor { began, measurements, threads: Vec::new() }
    }

    /// Stops the measurements, and returns the evidence if the machine was overloaded.
    /// `final_wait` is the time that the nodes get to catch up at the end of the run.
    pub fn finish(self, final_wait: Duration) -> Option<Overload> {
        let delays = self.delays(None, Instant::now());
        for (running, thread) in self.threads {
            drop(running);
            thread.join().expect("measuring does not panic");
        }

        let mut overload = delays.overload?;
        let final_wait = nanoseconds(final_wait).min(delays.ended);
        overload.final_wait_starved = delays.lost(delays.ended - final_wait..delays.ended) >= final_wait / 2;
        Some(overload)
    }

    /// Returns the extension of a deadline of length `limit` that began `elapsed` ago.
    pub(crate) fn extension(&self, elapsed: Duration, limit: Duration) -> Duration {
        lock(&self.measurements).extension(self.began.elapsed(), elapsed, limit)
    }

    /// Excludes the time so far from the summary of an overload.
    pub(crate) fn restart_summary(&self) {
        let mut measurements = lock(&self.measurements);
        measurements.summarized_from = self.began.elapsed();
        measurements.starved = Duration::ZERO;
        measurements.longest_stall = Duration::ZERO;
        measurements.delays.extension_exhausted = false;
    }

    /// Returns the delays so far, for a run that ended at `ended`.
    pub(crate) fn delays(&self, load_began: Option<Instant>, ended: Instant) -> Delays {
        let mut measurements = lock(&self.measurements);
        let now = self.began.elapsed();
        let mut delays = measurements.delays_until(now);
        delays.overload = measurements.overload(now);
        delays.ended = nanoseconds(ended - self.began.into_std());
        delays.restart_at(load_began.map_or(0, |began| nanoseconds(began - self.began.into_std())));
        delays
    }
}

/// The measurements so far. Times count from the start of the monitor.
#[derive(Debug, Default)]
struct Measurements {
    delays: Delays,
    /// The latest time at which the harness is known to have run.
    awake_at: Duration,
    longest_stall: Duration,
    /// The end of the latest sample.
    sampled_at: Duration,
    /// The share of the latest sample that was lost to starvation.
    lost_share: f64,
    /// The total length of the starved samples.
    starved: Duration,
    /// The start of the period that the summary covers.
    summarized_from: Duration,
}

impl Measurements {
    fn note_awake(&mut self, now: Duration) {
        let stall = now.saturating_sub(self.awake_at + WAKE_UP_INTERVAL);
        if stall >= STALL_MIN {
            self.delays.add(nanoseconds(now - stall)..nanoseconds(now), nanoseconds(stall));
        }
        self.awake_at = self.awake_at.max(now);
        self.longest_stall = self.longest_stall.max(stall);
    }

    /// Records that a thread lost `lost` nanoseconds since the previous sample.
    fn note_sample(&mut self, now: Duration, lost: u64) {
        self.note_awake(now);
        let window = nanoseconds(self.sampled_at)..nanoseconds(now);
        let length = now - self.sampled_at;
        if lost > 0 {
            self.starved += length;
        }

        // A stall can also appear as waiting, and must not count twice.
        let lost = lost.saturating_sub(self.delays.lost(window.clone()));
        self.delays.add(window, lost);
        self.sampled_at = now;
        self.lost_share = lost as f64 / nanoseconds(length).max(1) as f64;
    }

    /// Returns the delays. The caller may be the first thread to run after a stall, and starvation
    /// is assumed to have continued since the latest sample.
    fn delays_until(&mut self, now: Duration) -> Delays {
        self.note_awake(now);
        let mut delays = self.delays.clone();
        let assumed = now.saturating_sub(self.sampled_at).mul_f64(self.lost_share);
        delays.add(nanoseconds(self.sampled_at)..nanoseconds(now), nanoseconds(assumed));
        delays
    }

    fn extension(&mut self, now: Duration, elapsed: Duration, limit: Duration) -> Duration {
        let window = nanoseconds(now.saturating_sub(elapsed))..nanoseconds(now);
        let lost = Duration::from_nanos(self.delays_until(now).lost(window));
        let most = EXTENSION_MAX.max(limit);
        self.delays.extension_exhausted |= (limit + most..limit + lost).contains(&elapsed);
        lost.min(most)
    }

    /// Returns a summary if the delays are large enough to distort the figures of the run.
    fn overload(&self, now: Duration) -> Option<Overload> {
        let length = now.saturating_sub(self.summarized_from);
        let is_starved = self.starved >= STARVED_MIN.max(length.mul_f64(OVERLOADED_SHARE));
        if !is_starved && !self.delays.extension_exhausted && self.longest_stall < OVERLOADED_STALL {
            return None;
        }

        let milliseconds = |duration: Duration| nanoseconds(duration) / 1_000_000;
        let overload = Overload {
            duration_ms: milliseconds(length),
            starved_ms: milliseconds(self.starved),
            longest_stall_ms: milliseconds(self.longest_stall),
            final_wait_starved: self.delays.extension_exhausted,
        };
        Some(overload)
    }
}

fn measure_stalls(began: Instant, measurements: &Mutex<Measurements>, stop: &Receiver<()>) {
    while stop.recv_timeout(WAKE_UP_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        lock(measurements).note_awake(began.elapsed());
    }
}

fn measure_starvation(began: Instant, measurements: &Mutex<Measurements>, stop: &Receiver<()>) {
    let mut before = Snapshot::take();
    let mut sampled_at = Duration::ZERO;
    while stop.recv_timeout(SAMPLE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let after = Snapshot::take();
        let now = began.elapsed();
        let lost = after.lost_since(&before, nanoseconds(now - sampled_at));
        lock(measurements).note_sample(now, lost);
        before = after;
        sampled_at = now;
    }
}

fn lock(measurements: &Mutex<Measurements>) -> MutexGuard<'_, Measurements> {
    measurements.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(crate) fn nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    /// Waits for a deadline of 4 s that begins after 10 s. Returns the seconds that this took, and
    /// whether the extension was exhausted.
    fn wait(stall_ms: Range<u64>, lost_percent: u64) -> (u64, bool) {
        let mut measurements = Measurements::default();
        let limit = Duration::from_secs(4);
        let end = (50..100_000).step_by(50).filter(|ms| !stall_ms.contains(ms)).find_map(|ms| {
            let now = Duration::from_millis(ms);
            measurements.note_awake(now);
            if now.subsec_nanos() == 0 {
                measurements.note_sample(now, lost_percent * 10_000_000);
            }
            let elapsed = now.checked_sub(Duration::from_secs(10))?;
            (elapsed >= limit + measurements.extension(now, elapsed, limit)).then_some(elapsed)
        });
        (end.unwrap().as_secs(), measurements.delays.extension_exhausted)
    }

    #[test]
    fn a_deadline_is_extended_by_the_delays_that_overlap_it() {
        assert_eq!(wait(2_000..8_000, 0), (4, false), "an earlier stall");
        assert_eq!(wait(11_000..17_000, 0), (10, false), "a stall across the deadline");
        assert_eq!(wait(0..0, 80), (20, false), "starvation");
        assert_eq!(wait(0..0, 95), (34, true), "starvation that leaves too little time");
    }
}
