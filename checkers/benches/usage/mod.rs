//! Reads the CPU time and the peak memory of this process from Linux's /proc.

use std::fs;

/// Returns the CPU seconds of this process's live threads. Threads that have exited are not
/// counted.
pub(crate) fn cpu_seconds() -> f64 {
    let mut sum = 0;
    for task in fs::read_dir("/proc/self/task").expect("this is Linux").flatten() {
        let text = fs::read_to_string(task.path().join("schedstat")).unwrap_or_default();
        sum += text.split(' ').next().and_then(|part| part.parse::<u64>().ok()).unwrap_or_default();
    }
    sum as f64 / 1e9
}

/// Returns the peak memory of this process in megabytes.
pub(crate) fn peak_mb() -> f64 {
    let status = fs::read_to_string("/proc/self/status").expect("this is Linux");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("the kernel says");
    let kb: f64 = line.trim().trim_end_matches("kB").trim().parse().expect("a number");
    kb / 1e3
}
