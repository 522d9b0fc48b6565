//! Measures how long the threads of a run waited for a CPU that they could expect to get.
//!
//! The kernel records how long each thread ran and waited (`/proc/PID/task/TID/schedstat`). Inside
//! the sandbox, `/proc` lists only the run's own processes, so other load counts only if it delays
//! them. A paused node does not wait for a CPU.
//!
//! A node would compete with its own threads on a machine of its own too, so that part of a wait
//! does not count. Competition between nodes counts.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use procfs::process::{Process, all_processes};

/// A thread is starved if it waited during this share of an interval.
const WAITED_PERCENT_MIN: u64 = 75;
/// The share of the interval that must remain after subtracting the work of the thread's own node.
const LOST_PERCENT_MIN: u64 = 50;
/// The scheduling policy `SCHED_IDLE`, which ranks below every nice value.
const IDLE_POLICY: u32 = 5;

/// The IDs of a process and of one of its threads.
type ThreadId = (i32, i32);

/// The times of one thread, in nanoseconds.
#[derive(Clone, Copy, Debug, Default)]
struct Times {
    ran: u64,
    waited: u64,
}

/// The totals of all threads. It is empty if the kernel does not record them.
pub(super) struct Snapshot(BTreeMap<ThreadId, Times>);

impl Snapshot {
    pub(super) fn take() -> Snapshot {
        let mut threads = BTreeMap::new();
        for process in all_processes().into_iter().flatten().flatten() {
            for task in process.tasks().into_iter().flatten().flatten() {
                if let Ok(times) = task.schedstat() {
                    threads
                        .insert((task.pid, task.tid), Times { ran: times.sum_exec_runtime, waited: times.run_delay });
                }
            }
        }
        Snapshot(threads)
    }

    /// Returns the time that the most starved thread lost in the `length` nanoseconds since `before`.
    pub(super) fn lost_since(&self, before: &Snapshot, length: u64) -> u64 {
        let increases = self.0.iter().map(|(id, now)| {
            let Times { ran, waited } = before.0.get(id).copied().unwrap_or_default();
            (*id, Times { ran: now.ran.saturating_sub(ran), waited: now.waited.saturating_sub(waited) })
        });
        if !increases.clone().any(|(_, times)| is_starved(times, length)) {
            return 0;
        }

        // Each node has its own network namespace.
        let mut namespaces = BTreeMap::new();
        let mut nodes: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (id, times) in increases {
            let namespace = namespaces.entry(id.0).or_insert_with(|| network_namespace(id.0));
            nodes.entry(namespace.clone()).or_default().push((id, times));
        }

        // Competition among the threads of the harness is not the subject's doing.
        let harness = nodes.remove(&network_namespace(std::process::id().cast_signed())).unwrap_or_default();
        let groups = nodes.values().map(Vec::as_slice).chain(harness.chunks(1));
        groups.map(|threads| lost_by_node(threads, length, niceness)).max().unwrap_or(0)
    }
}

fn is_starved(times: Times, length: u64) -> bool {
    times.waited >= length / 100 * WAITED_PERCENT_MIN
}

/// Returns the time that one node lost. Threads with a lower priority than its first thread are
/// background work, which is meant to wait.
fn lost_by_node(threads: &[(ThreadId, Times)], length: u64, niceness: impl Fn(ThreadId) -> Option<i32>) -> u64 {
    let node_ran: u64 = threads.iter().map(|(_, times)| times.ran).sum();
    let starved =
        threads.iter().filter(|(id, times)| is_starved(*times, length) && niceness(*id) <= niceness(threads[0].0));
    let lost = starved.map(|(_, times)| times.waited.min(length).saturating_sub(node_ran - times.ran));
    lost.filter(|lost| *lost >= length / 100 * LOST_PERCENT_MIN).max().unwrap_or(0)
}

fn network_namespace(process: i32) -> Option<PathBuf> {
    fs::read_link(format!("/proc/{process}/ns/net")).ok()
}

fn niceness(id: ThreadId) -> Option<i32> {
    let (process, thread) = id;
    let stat = Process::new(process).ok()?.task_from_tid(thread).ok()?.stat().ok()?;
    if stat.policy == Some(IDLE_POLICY) { Some(i32::MAX) } else { stat.nice.try_into().ok() }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each thread has its nice value, and the percentages of the time in which it ran and waited.
    fn lost(threads: &[(i32, u64, u64)]) -> u64 {
        let times: Vec<_> =
            (0..).zip(threads).map(|(id, &(_, ran, waited))| ((1, id), Times { ran, waited })).collect();
        lost_by_node(&times, 100, |(_, id)| Some(threads[id as usize].0))
    }

    #[test]
    fn the_work_of_a_node_does_not_starve_that_node() {
        assert_eq!(lost(&[(0, 1, 1), (19, 2, 98)]), 0, "a background job");
        assert_eq!(lost(&[(0, 12, 88); 8]), 0, "eight workers on one core");
        assert_eq!(lost(&[(0, 40, 60)]), 0, "a moderate slowdown");

        assert_eq!(lost(&[(0, 1, 90); 2]), 89, "one of many nodes");
        assert_eq!(lost(&[(10, 5, 95)]), 95, "an entire run with a low priority");
    }
}
