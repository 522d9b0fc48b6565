//! Measures the memory of a group of processes: their proportional set size (PSS), without the page cache.
//!
//! `status` counts every page of a process, even if other processes share it, and is free to read. `smaps_rollup`
//! divides each page among the processes that map it. Reading it walks the page tables and needs the right to trace the
//! process, so it is read only if sharing can matter.

use std::fs;
use std::path::Path;

/// A difference of at most one part in this many does not count.
const PRECISION: u64 = 100;

/// The text of a file with lines such as `RssAnon: 12 kB`.
struct Fields(String);

impl Fields {
    fn read(proc: &Path, pid: u32, file: &str) -> Option<Fields> {
        // The kernel can cut the name of a process in the middle of a character.
        let bytes = fs::read(proc.join(pid.to_string()).join(file)).ok()?;
        Some(Fields(String::from_utf8_lossy(&bytes).into_owned()))
    }

    fn get(&self, name: &str) -> Option<u64> {
        let value = self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
        value.split_whitespace().next()?.parse().ok()
    }

    fn sum(&self, names: &[&str]) -> u64 {
        names.iter().filter_map(|name| self.get(name)).sum()
    }
}

/// The `status` of a process that has not exited.
struct Process {
    pid: u32,
    parent: Option<u64>,
    /// All pages that the process maps, except those of files.
    mapped_kib: u64,
    swapped_kib: u64,
}

impl Process {
    fn read(proc: &Path, pid: u32) -> Option<Process> {
        let status = Fields::read(proc, pid, "status")?;
        // gVisor reports only the total.
        let resident = status.get("RssAnon").or(status.get("VmRSS"))?;
        let mapped_kib = resident + status.sum(&["RssShmem", "VmSwap", "HugetlbPages"]);
        Some(Process { pid, parent: status.get("PPid"), mapped_kib, swapped_kib: status.sum(&["VmSwap"]) })
    }

    /// Returns whether the process has as much memory as its parent.
    fn mirrors_parent(&self, all: &[Process]) -> bool {
        let parent = all.iter().find(|other| Some(u64::from(other.pid)) == self.parent);
        parent.is_some_and(|parent| parent.mapped_kib.abs_diff(self.mapped_kib) <= self.mapped_kib / PRECISION)
    }

    fn share(&self, proc: &Path) -> Option<Share> {
        let rollup = Fields::read(proc, self.pid, "smaps_rollup")?;
        // `Swap` includes shared memory, and `VmSwap` does not.
        let swapped_shared = rollup.sum(&["Swap"]).saturating_sub(self.swapped_kib);
        Some(Share {
            own_kib: rollup.get("Pss_Anon")? + rollup.sum(&["Pss_Shmem", "SwapPss", "Private_Hugetlb"]),
            undivided_kib: rollup.sum(&["Shared_Hugetlb"]) + swapped_shared,
        })
    }
}

/// The part of the memory that one process accounts for.
struct Share {
    own_kib: u64,
    /// The shared pages that the kernel does not divide. The largest value of a group stands for all of them.
    undivided_kib: u64,
}

/// Returns the memory of some processes in bytes, or `None` if it cannot be measured. `proc` is `/proc`. `is_new` tells
/// whether a process has only just been created.
pub(crate) fn memory_bytes(proc: &Path, pids: &[u32], is_new: impl Fn(u32) -> bool) -> Option<u64> {
    let processes = Vec::from_iter(pids.iter().filter_map(|pid| Process::read(proc, *pid)));
    let largest = processes.iter().map(|process| process.mapped_kib).max()?;
    let total: u64 = processes.iter().map(|process| process.mapped_kib).sum();
    if total - largest <= total / PRECISION {
        return Some(total * 1_024);
    }

    // Until it runs its program, a child of `vfork` reports the pages of its parent as its own, undivided.
    let distinct = processes.iter().filter(|process| !(process.mirrors_parent(&processes) && is_new(process.pid)));
    let mut shares = Vec::from_iter(distinct.map(|process| (process, process.share(proc))));
    // The pages of a process that has exited meanwhile may also have been counted for the processes after it.
    shares.retain(|(process, _)| Process::read(proc, process.pid).is_some());

    // A process that cannot be traced runs another program than the others, so all its pages are its own. Several such
    // processes may be forks of each other.
    if shares.iter().filter(|(_, share)| share.is_none()).count() > 1 {
        return None;
    }
    let own: u64 =
        shares.iter().map(|(process, share)| share.as_ref().map_or(process.mapped_kib, |it| it.own_kib)).sum();
    let undivided = shares.iter().filter_map(|(_, share)| Some(share.as_ref()?.undivided_kib)).max().unwrap_or(0);
    Some(largest.max(own + undivided) * 1_024)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the KiB of processes with these `status` and `smaps_rollup` files. Their IDs count from 1.
    fn measure(processes: &[(&str, &str)], is_new: bool) -> Option<u64> {
        let proc = tempfile::tempdir().unwrap();
        let lines = |text: &str| text.replace(", ", " kB\n").into_bytes();
        for (pid, (status, rollup)) in (1..).zip(processes) {
            let directory = proc.path().join(pid.to_string());
            fs::create_dir(&directory).unwrap();
            fs::write(directory.join("status"), [&b"Name:\t\xd1\n"[..], &lines(status)].concat()).unwrap();
            if !rollup.is_empty() {
                fs::write(directory.join("smaps_rollup"), lines(rollup)).unwrap();
            }
        }
        memory_bytes(proc.path(), &[1, 2, 3, 4], |_| is_new).map(|bytes| bytes / 1_024)
    }

    #[test]
    fn shared_memory_and_swap_count_and_files_do_not() {
        let status = "VmRSS: 9410, RssAnon: 10, RssFile: 9000, RssShmem: 400, VmSwap: 5";
        assert_eq!(measure(&[(status, "")], false), Some(415));
    }

    #[test]
    fn a_page_of_several_processes_counts_once() {
        let fork = ("PPid: 1, RssAnon: 60, RssShmem: 30", "Pss: 900, Pss_Anon: 40, Pss_Shmem: 10");
        assert_eq!(measure(&[fork; 3], false), Some(150));

        let swapped = ("RssAnon: 10, VmSwap: 8", "Pss_Anon: 10, Swap: 108, SwapPss: 4");
        assert_eq!(measure(&[swapped; 2], false), Some(128));
        let huge = ("RssAnon: 10, HugetlbPages: 102", "Pss_Anon: 10, Shared_Hugetlb: 100, Private_Hugetlb: 2");
        assert_eq!(measure(&[huge; 2], false), Some(124));
    }

    #[test]
    fn starting_a_program_does_not_change_the_memory() {
        let with_child = |share| [("PPid: 0, RssAnon: 500", share), ("PPid: 1, RssAnon: 500", share)];
        assert_eq!(measure(&with_child("Pss_Anon: 500"), true), Some(500), "vfork");
        assert_eq!(measure(&with_child("Pss_Anon: 250"), true), Some(500), "fork");
        assert_eq!(measure(&with_child("Pss_Anon: 500"), false), Some(1_000), "the child has changed every page");
    }

    #[test]
    fn an_unreadable_process_never_counts_as_empty() {
        let readable = ("RssAnon: 50", "Pss_Anon: 50");
        let unreadable = ("RssAnon: 70", "");
        let zombie = ("State: Z", "");
        assert_eq!(measure(&[readable, unreadable, zombie], false), Some(120));
        assert_eq!(measure(&[readable, unreadable, unreadable], false), None);
        assert_eq!(measure(&[zombie], false), None);
    }
}
