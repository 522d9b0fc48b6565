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

/// A limit on the CPU time of a control group.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Quota {
    pub(crate) cores: f64,
    /// The CPU time of the group so far.
    pub(crate) used: Duration,
}

/// The counters from which the unused CPU time of a period follows.
#[derive(Clone, Debug, Default)]
pub(crate) struct CpuTimes {
    /// The time for which the cores that this process may use have been idle, summed over them.
    pub(crate) idle: Duration,
    pub(crate) quotas: Vec<Quota>,
}

impl CpuTimes {
    /// Returns the further seconds of CPU time that this process could have got in the `seconds` since `before`.
    pub(crate) fn unused_since(&self, before: &CpuTimes, seconds: f64) -> f64 {
        let left =
            |(now, before): (&Quota, &Quota)| now.cores * seconds - now.used.saturating_sub(before.used).as_secs_f64();
        let idle = self.idle.saturating_sub(before.idle).as_secs_f64();
        self.quotas.iter().zip(&before.quotas).map(left).fold(idle, f64::min).max(0.0)
    }
}

/// The source of the measurements. A measurement that fails returns `None`.
pub(crate) trait Machine {
    fn cpu_times(&self) -> Option<CpuTimes>;

    /// Returns the usage. This reads a file for every process of the machine.
    fn usage(&self) -> Option<Usage>;
}

/// The machine on which this process runs.
pub(crate) struct Host;

#[cfg(not(target_os = "linux"))]
impl Machine for Host {
    fn cpu_times(&self) -> Option<CpuTimes> {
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

    use nix::sched::{CpuSet, sched_getaffinity};
    use nix::unistd::Pid;
    use procfs::process::{Process, Stat, all_processes};
    use procfs::{Current, Meminfo};

    use super::{CpuTimes, Host, Machine, Usage};

    /// Returns the idle ticks of the `allowed` cores in the text of `/proc/stat`.
    fn idle_ticks(stat: &str, allowed: &[usize]) -> u64 {
        let parse = |line: &str| {
            let mut numbers = line.strip_prefix("cpu")?.split(' ').map(|word| word.parse::<u64>().ok());
            // The line of the total has no number of a core. The fifth value is the time spent waiting for I/O.
            Some((numbers.next()?? as usize, numbers.nth(3)?? + numbers.next()??))
        };
        let cores = Vec::from_iter(stat.lines().filter_map(parse));
        // LXCFS lists only the allowed cores, and numbers them from 0.
        let counts = |core: &usize| cores.len() <= allowed.len() || allowed.contains(core);
        cores.iter().filter(|(core, _)| counts(core)).map(|(_, ticks)| ticks).sum()
    }

    impl Machine for Host {
        fn cpu_times(&self) -> Option<CpuTimes> {
            let affinity = sched_getaffinity(Pid::from_raw(0)).ok()?;
            let allowed = Vec::from_iter((0..CpuSet::count()).filter(|core| affinity.is_set(*core) == Ok(true)));
            let ticks = idle_ticks(&std::fs::read_to_string("/proc/stat").ok()?, &allowed);
            let idle = Duration::from_millis(ticks * 1_000 / procfs::ticks_per_second());
            Some(CpuTimes { idle, quotas: crate::cgroups::cpu_quotas() })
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
            assert!(Host.cpu_times().is_some());
        }

        #[test]
        fn only_the_allowed_cores_can_be_idle() {
            let stat = "cpu  9 9 9 700 70 9\ncpu0 9 9 9 100 10 9\ncpu2 9 9 9 200 20 9\ncpu3 9 9 9 400 40 9\nintr 5\n";
            assert_eq!(idle_ticks(stat, &[2]), 220);
            assert_eq!(idle_ticks(stat, &[0, 3]), 550);
            assert_eq!(idle_ticks(stat, &[8, 9, 10]), 770);
        }
    }
}
