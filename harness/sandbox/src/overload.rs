//! Detects whether the machine was too busy to give a run the CPU time that it needed.
//!
//! Two measurements complement each other:
//!
//! - The kernel records how long each thread waited for a CPU (`/proc/PID/task/TID/schedstat`).
//!   Inside the sandbox, `/proc` lists only the run's own processes, so other load counts only if
//!   it delays them. A paused node does not wait for a CPU.
//! - A thread wakes up at short intervals. A late wake-up shows a stall that the kernel does not
//!   count as waiting, such as a suspended virtual machine.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use hearsay_engine::overload::Overload;

/// The interval between wake-ups.
const WAKE_UP_INTERVAL: Duration = Duration::from_millis(50);
/// A stall of this length is an overload by itself, because request timeouts can be as short.
const STALL_MIN: Duration = Duration::from_millis(500);
/// The interval between readings of the threads' waiting times.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// An interval is starved if some thread waited for a CPU during this share of it. Such a thread
/// runs at a quarter of its normal speed or less.
const STARVED_SHARE: f64 = 0.75;
/// Less starvation than this is normal while processes start.
const STARVED_MIN: Duration = Duration::from_secs(2);
/// Starvation is an overload if it lasts for this share of the run.
const OVERLOADED_SHARE: f64 = 0.2;
/// Nodes that had this much usable time after the workload are assumed to have caught up.
const CATCH_UP_TIME: Duration = Duration::from_secs(5);

/// One interval of a run.
#[derive(Clone, Copy, Debug)]
struct Sample {
    length: Duration,
    /// The longest time that one thread could not run.
    waited: Duration,
}

/// Measures the delays of the processes in the current sandbox.
#[derive(Debug)]
pub struct Monitor {
    /// Dropping the senders stops the threads.
    running: [Sender<()>; 2],
    longest_stall: JoinHandle<Duration>,
    samples: JoinHandle<Vec<Sample>>,
}

impl Monitor {
    /// Starts the measurements.
    pub fn start() -> Monitor {
        let [(first, stop_stalls), (second, stop_samples)] = [mpsc::channel(), mpsc::channel()];
        Monitor {
            running: [first, second],
            longest_stall: thread::spawn(move || measure_stalls(&stop_stalls)),
            samples: thread::spawn(move || sample_waiting_times(&stop_samples)),
        }
    }

    /// Stops the measurements, and returns the evidence if the machine was overloaded.
    /// `final_wait` is the time that the nodes get to catch up at the end of the run.
    pub fn finish(self, final_wait: Duration) -> Option<Overload> {
        drop(self.running);
        let longest_stall = self.longest_stall.join().expect("measuring stalls does not panic");
        assess(longest_stall, &self.samples.join().expect("sampling does not panic"), final_wait)
    }
}

fn measure_stalls(stop: &Receiver<()>) -> Duration {
    let (mut longest, mut previous, mut is_running) = (Duration::ZERO, Instant::now(), true);
    while is_running {
        is_running = stop.recv_timeout(WAKE_UP_INTERVAL) == Err(RecvTimeoutError::Timeout);
        let now = Instant::now();
        longest = longest.max((now - previous).saturating_sub(WAKE_UP_INTERVAL));
        previous = now;
    }
    longest
}

fn sample_waiting_times(stop: &Receiver<()>) -> Vec<Sample> {
    let (mut samples, mut before, mut began, mut is_running) = (Vec::new(), waiting_times(), Instant::now(), true);
    while is_running {
        is_running = stop.recv_timeout(SAMPLE_INTERVAL) == Err(RecvTimeoutError::Timeout);
        let (after, now) = (waiting_times(), Instant::now());
        let increase = |(thread, total): (_, &u64)| total.saturating_sub(before.get(thread).copied().unwrap_or(0));
        let waited = Duration::from_nanos(after.iter().map(increase).max().unwrap_or(0));
        let length = now - began;
        // The time by which this sample is late was lost as well.
        samples.push(Sample { length, waited: waited.max(length.saturating_sub(SAMPLE_INTERVAL)).min(length) });
        (before, began) = (after, now);
    }
    samples
}

/// Returns the total time that each thread has waited for a CPU, in nanoseconds. The result is
/// empty if the kernel does not record it.
fn waiting_times() -> BTreeMap<OsString, u64> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let processes = processes.filter(|entry| entry.file_name().as_encoded_bytes().iter().all(u8::is_ascii_digit));
    let threads =
        processes.flat_map(|process| fs::read_dir(process.path().join("task")).into_iter().flatten().flatten());
    let waiting_time = |thread: fs::DirEntry| {
        let statistics = fs::read_to_string(thread.path().join("schedstat")).ok()?;
        Some((thread.file_name(), statistics.split(' ').nth(1)?.parse().ok()?))
    };
    threads.filter_map(waiting_time).collect()
}

/// Decides whether the measurements show an overload.
fn assess(longest_stall: Duration, samples: &[Sample], final_wait: Duration) -> Option<Overload> {
    let length = |samples: &[Sample]| samples.iter().map(|sample| sample.length).sum::<Duration>();
    let starved = |samples: &[Sample]| {
        let starved = samples.iter().filter(|sample| sample.waited >= sample.length.mul_f64(STARVED_SHARE));
        starved.map(|sample| sample.length).sum::<Duration>()
    };
    let mut covered = Duration::ZERO;
    let before_final_wait = samples.iter().rposition(|sample| {
        covered += sample.length;
        covered >= final_wait
    });
    let last = &samples[before_final_wait.unwrap_or(0)..];
    let is_end_starved = starved(last) * 2 >= length(last);
    let is_starved = starved(samples) >= STARVED_MIN
        && (is_end_starved || starved(samples) >= length(samples).mul_f64(OVERLOADED_SHARE));
    if !is_starved && longest_stall < STALL_MIN {
        return None;
    }
    let lost: Duration = last.iter().map(|sample| sample.waited).sum();
    let milliseconds = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let mut overload = Overload::default();
    overload.duration_ms = milliseconds(length(samples));
    overload.starved_ms = milliseconds(starved(samples));
    overload.longest_stall_ms = milliseconds(longest_stall);
    overload.final_wait_starved = lost * 2 >= length(last) && length(last) - lost < CATCH_UP_TIME;
    Some(overload)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Assesses a run that consists of periods, each with its seconds and its percentage of waiting.
    /// Returns whether the final wait was starved, or `None` if there was no overload.
    fn assessed(stall_ms: u64, periods: &[(usize, u64)], final_wait_s: u64) -> Option<bool> {
        let second = |percent: u64| Sample { length: SAMPLE_INTERVAL, waited: Duration::from_millis(10 * percent) };
        let samples: Vec<Sample> = periods.iter().flat_map(|&(count, percent)| vec![second(percent); count]).collect();
        let overload = assess(Duration::from_millis(stall_ms), &samples, Duration::from_secs(final_wait_s));
        overload.map(|overload| overload.final_wait_starved)
    }

    #[test]
    fn a_busy_machine_is_overloaded_only_if_the_run_stalls_or_starves() {
        assert_eq!(assessed(100, &[(60, 60)], 30), None, "a steady slowdown by half");
        assert_eq!(assessed(100, &[(5, 95), (55, 5)], 30), None, "a slow start");
        assert_eq!(assessed(800, &[(60, 5)], 30), Some(false), "a stall");
        assert_eq!(assessed(100, &[(20, 95), (40, 5)], 30), Some(false), "starvation that ends early");
        assert_eq!(assessed(100, &[(57, 5), (3, 95)], 3), Some(true), "starvation just before a short deadline");
        assert_eq!(assessed(100, &[(60, 80)], 30), Some(false), "enough usable time at the end");
        assert_eq!(assessed(100, &[(60, 95)], 30), Some(true), "too little usable time at the end");
    }
}
