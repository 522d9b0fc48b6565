//! Measures the machine, and the processes that this process has started.

use std::time::Duration;

/// The use of resources by this process and its descendants.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Usage {
    /// The CPU time so far. It falls when a sandbox ends, because nothing inherits the times of its processes.
    pub(crate) cpu_time: Duration,
    pub(crate) memory_bytes: u64,
    /// The memory that further processes could get.
    pub(crate) free_bytes: u64,
}

/// The source of the measurements. A measurement that fails returns `None`.
pub(crate) trait Machine {
    /// Returns the time for which the cores have been idle, summed over all cores.
    fn idle_time(&self) -> Option<Duration>;

    /// Returns the usage. This reads a file for every process of the machine.
    fn usage(&self) -> Option<Usage>;
}

/// The machine on which this process runs.
pub(crate) struct Host;

#[cfg(not(target_os = "linux"))]
impl Machine for Host {
    fn idle_time(&self) -> Option<Duration> {
        None
    }

    fn usage(&self) -> Option<Usage> {
        None
    }
}

#[cfg(target_os = "linux")]
mod linux {
    use std::collections::BTreeMap;
    use std::time::Duration;

    use procfs::process::{Process, Stat, all_processes};
    use procfs::{Current, CurrentSI, KernelStats, Meminfo};

    use super::{Host, Machine, Usage};

    impl Machine for Host {
        fn idle_time(&self) -> Option<Duration> {
            let total = KernelStats::current().ok()?.total;
            Some(total.idle_duration() + total.iowait_duration().unwrap_or_default())
        }

        fn usage(&self) -> Option<Usage> {
            let mut children: BTreeMap<i32, Vec<Stat>> = BTreeMap::new();
            for stat in all_processes().ok()?.filter_map(|process| process.ok()?.stat().ok()) {
                children.entry(stat.ppid).or_default().push(stat);
            }

            let mut ticks = 0;
            let mut pages = 0;
            let mut family = vec![Process::myself().ok()?.stat().ok()?];
            while let Some(stat) = family.pop() {
                ticks += stat.utime + stat.stime + (stat.cutime + stat.cstime).unsigned_abs();
                pages += stat.rss;
                family.extend(children.remove(&stat.pid).unwrap_or_default());
            }
            Some(Usage {
                cpu_time: Duration::from_millis(ticks * 1_000 / procfs::ticks_per_second()),
                memory_bytes: pages * procfs::page_size(),
                free_bytes: Meminfo::current()
                    .ok()?
                    .mem_available?
                    .min(crate::cgroups::free_memory().unwrap_or(u64::MAX)),
            })
        }
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        #[test]
        fn the_usage_includes_this_process() {
            let usage = Host.usage().unwrap();
            assert!(usage.memory_bytes > 1 << 20 && usage.free_bytes > 0, "{usage:?}");
            assert!(Host.idle_time().is_some());
        }
    }
}
