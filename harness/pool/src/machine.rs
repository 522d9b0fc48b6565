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
    use std::fs;
    use std::path::Path;
    use std::time::Duration;

    use procfs::process::{Process, Stat, all_processes};
    use procfs::{Current, CurrentSI, KernelStats, Meminfo};

    use super::{Host, Machine, Usage};

    const CGROUPS: &str = "/sys/fs/cgroup";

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
                free_bytes: Meminfo::current().ok()?.mem_available?.min(free_in_cgroups().unwrap_or(u64::MAX)),
            })
        }
    }

    /// Returns the memory that is left below the tightest limit of this process's cgroups, as in a container.
    fn free_in_cgroups() -> Option<u64> {
        let groups = Process::myself().ok()?.cgroups().ok()?;
        let own = groups.0.iter().find(|group| group.hierarchy == 0)?;
        let own = Path::new(CGROUPS).join(own.pathname.trim_start_matches('/'));
        own.ancestors().take_while(|group| group.starts_with(CGROUPS)).filter_map(free_in_cgroup).min()
    }

    fn free_in_cgroup(group: &Path) -> Option<u64> {
        let read = |file: &str| fs::read_to_string(group.join(file)).ok();
        let number = |text: &str| text.trim().parse::<u64>().ok();
        let limit = number(&read("memory.max")?)?;
        let used = number(&read("memory.current")?)?;
        // The kernel drops this part of the page cache before it kills a process.
        let cached = read("memory.stat")?.lines().find_map(|line| number(line.strip_prefix("inactive_file ")?));
        Some(limit.saturating_sub(used.saturating_sub(cached.unwrap_or(0))))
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
