//! Reads the CPU time and the peak memory of this process from Linux's /proc.

use std::fs;

/// The unit of the times in /proc.
const TICKS_PER_SECOND: f64 = 100.0;

/// Returns the CPU seconds of this process, including the threads that have exited.
pub(crate) fn cpu_seconds() -> f64 {
    let stat = fs::read_to_string("/proc/self/stat").expect("this is Linux");
    let (_, fields) = stat.rsplit_once(')').expect("the program's name is in parentheses");
    let user_and_system = fields.split_whitespace().skip(11).take(2);
    let ticks: f64 = user_and_system.map(|ticks| ticks.parse::<f64>().expect("a number")).sum();

    // The scheduler's figure is more precise, but it covers only the main thread.
    let schedule = fs::read_to_string("/proc/self/schedstat").unwrap_or_default();
    let nanoseconds = schedule.split(' ').next().and_then(|part| part.parse::<f64>().ok()).unwrap_or_default();
    (ticks / TICKS_PER_SECOND).max(nanoseconds / 1e9)
}

/// Returns the peak memory of this process in megabytes.
pub(crate) fn peak_mb() -> f64 {
    let status = fs::read_to_string("/proc/self/status").expect("this is Linux");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("the kernel reports peak memory");
    let kb: f64 = line.trim().trim_end_matches("kB").trim().parse().expect("a number");
    kb / 1e3
}
