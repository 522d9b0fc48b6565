//! Generates closed-loop load with a fixed number of requests in flight, and records the results.

use std::future::Future;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use hdrhistogram::Histogram;
use procfs::process::Process;

/// The result of one load measurement.
pub(super) struct Load {
    /// Requests answered.
    pub(super) requests: u64,
    /// The duration of the measurement.
    pub(super) elapsed: Duration,
    /// Latencies, microseconds.
    pub(super) latency_us: Histogram<u64>,
    /// The CPU time of the server and of this process, which is the client.
    pub(super) cpu: [Duration; 2],
}

impl Load {
    /// Requests per second.
    pub(super) fn rate(&self) -> f64 {
        self.requests as f64 / self.elapsed.as_secs_f64()
    }

    /// `p50 / p99 / p99.9`, microseconds.
    pub(super) fn percentiles(&self) -> String {
        let at = |percent| self.latency_us.value_at_percentile(percent);
        format!("{} / {} / {} us", at(50.0), at(99.0), at(99.9))
    }

    /// Formats the server's and the client's CPU time per request. Unlike the rate, it barely
    /// depends on machine load.
    pub(super) fn cpu_per_request(&self) -> String {
        let [server, client] = self.cpu.map(|cpu| cpu.as_secs_f64() * 1e6 / self.requests as f64);
        format!("CPU {server:.1} + {client:.1} us")
    }
}

/// Returns the user and system CPU time of all threads of a process, with a resolution of 10 ms.
///
/// # Errors
/// Returns an error if the process does not exist.
pub(super) fn cpu_time(process: u32) -> Result<Duration> {
    let stat = Process::new(process.cast_signed())?.stat()?;
    Ok(Duration::from_millis((stat.utime + stat.stime) * 1_000 / procfs::ticks_per_second()))
}

/// Returns the resident memory of a process.
pub(super) fn resident_bytes(process: u32) -> Result<u64> {
    let kib = Process::new(process.cast_signed())?.status()?.vmrss;
    Ok(kib.context("the kernel does not report the memory of a process")? << 10)
}

/// Keeps `in_flight` requests to the process `server` running for `duration`. `request` receives a
/// number that is unique in this measurement.
///
/// # Errors
/// Returns an error if a request fails, which would invalidate the benchmark, or if the server has
/// exited.
pub(super) async fn load<F, R>(server: u32, in_flight: usize, duration: Duration, request: F) -> Result<Load>
where
    F: Fn(u64) -> R,
    R: Future<Output = Result<()>>,
{
    let cpu_time = || anyhow::Ok([cpu_time(server)?, cpu_time(std::process::id())?]);
    let cpu_before = cpu_time()?;
    let begin = Instant::now();

    let workers = (0..in_flight as u64).map(|worker| {
        let request = &request;
        async move {
            let mut latency_us = Histogram::<u64>::new(3)?;
            let mut number = worker;
            while begin.elapsed() < duration {
                let sent = Instant::now();
                request(number).await?;
                latency_us.record(sent.elapsed().as_micros() as u64)?;
                number += in_flight as u64;
            }
            anyhow::Ok(latency_us)
        }
    });

    let parts = try_join_all(workers).await?;
    let elapsed = begin.elapsed();
    let cpu_after = cpu_time()?;
    let cpu = [cpu_after[0] - cpu_before[0], cpu_after[1] - cpu_before[1]];

    let mut latency_us = Histogram::<u64>::new(3)?;
    for part in &parts {
        latency_us.add(part)?;
    }
    ensure!(!latency_us.is_empty(), "no request completed within {duration:?}");
    Ok(Load { requests: latency_us.len(), elapsed, latency_us, cpu })
}

/// Returns the median of the values.
pub(super) fn median(mut figures: Vec<f64>) -> f64 {
    assert!(!figures.is_empty(), "the median needs at least one value");
    figures.sort_by(f64::total_cmp);
    figures[figures.len() / 2]
}
