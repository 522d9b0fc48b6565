//! Reads the kernel's version and the state of processes from `/proc`. Thread states and CPU time
//! are the evidence for pauses.

use std::fs;
use std::io;

use nix::sys::signal::Signal;

/// A snapshot of all threads of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Threads {
    /// The number of threads.
    pub(crate) count: u64,
    /// The number of stopped threads (state T).
    pub(crate) stopped: u64,
    /// Their total CPU time in nanoseconds. Without `schedstat`, the resolution is one clock tick.
    pub(crate) cpu_ns: u64,
}

/// Takes a snapshot of a process's threads. Returns an error if the process no longer exists.
pub(crate) fn threads(pid: u32) -> io::Result<Threads> {
    let mut snapshot = Threads { count: 0, stopped: 0, cpu_ns: 0 };
    for entry in fs::read_dir(format!("/proc/{pid}/task"))? {
        let directory = entry?.path();
        // A thread that exits during the scan is not counted.
        let Ok(stat) = fs::read_to_string(directory.join("stat")) else { continue };
        let Some((state, ticks)) = parse_stat(&stat) else {
            return Err(io::Error::other(format!("{}/stat has an unrecognized format", directory.display())));
        };
        let precise_ns = fs::read_to_string(directory.join("schedstat")).ok();
        let precise_ns = precise_ns.and_then(|text| text.split(' ').next()?.parse::<u64>().ok());
        snapshot.count += 1;
        snapshot.stopped += u64::from(state == 'T');
        snapshot.cpu_ns += precise_ns.unwrap_or(ticks * 10_000_000);
    }
    match snapshot.count {
        0 => Err(io::Error::new(io::ErrorKind::NotFound, format!("process {pid} has no threads left"))),
        _ => Ok(snapshot),
    }
}

/// Returns the parent of a process or thread.
pub(crate) fn parent(pid: u32) -> Option<u32> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("PPid:")?.trim().parse().ok())
}

/// Returns whether a process ignores a signal.
pub(crate) fn ignores(pid: u32, signal: Signal) -> bool {
    is_in_mask(pid, "SigIgn:", signal)
}

/// Returns whether a process waits for a child and has the default reaction to a signal.
pub(crate) fn is_wrapper_killed_by(pid: u32, signal: Signal) -> bool {
    fs::read_to_string(format!("/proc/{pid}/wchan")).is_ok_and(|function| function == "do_wait")
        && !["SigIgn:", "SigCgt:", "SigBlk:"].iter().any(|field| is_in_mask(pid, field, signal))
}

fn is_in_mask(pid: u32, field: &str, signal: Signal) -> bool {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let mask = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix(field)?.trim(), 16).ok());
    mask.is_some_and(|mask| mask & (1 << (signal as u32 - 1)) != 0)
}

/// Returns the kernel's release string, and its major and minor version.
pub(crate) fn kernel_version() -> (String, (u32, u32)) {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default().trim().to_string();
    let mut numbers = release.split(['.', '-']).map_while(|part| part.parse::<u32>().ok());
    let version = (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
    (release, version)
}

/// Returns the type of the file system that contains a thread's open file, without accessing it.
pub(crate) fn file_system_type(thread: u32, descriptor: i32) -> Option<String> {
    let info = fs::read_to_string(format!("/proc/{thread}/fdinfo/{descriptor}")).ok()?;
    let mount_id = info.lines().find_map(|line| line.strip_prefix("mnt_id:"))?.trim();
    let mounts = fs::read_to_string(format!("/proc/{thread}/mountinfo")).ok()?;
    let mount = mounts.lines().find(|line| line.split(' ').next() == Some(mount_id))?;
    Some(mount.split_once(" - ")?.1.split(' ').next()?.to_owned())
}

/// Returns the state letter and the CPU ticks of a `stat` line. The process name, which is in
/// parentheses, may itself contain parentheses.
fn parse_stat(line: &str) -> Option<(char, u64)> {
    let (_, rest) = line.rsplit_once(')')?;
    let fields: Vec<&str> = rest.split_whitespace().collect();
    let state = fields.first()?.chars().next()?;
    let user: u64 = fields.get(11)?.parse().ok()?;
    let system: u64 = fields.get(12)?.parse().ok()?;
    Some((state, user + system))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_names_may_contain_parentheses() {
        let line = "7 (a) R (b) T 1 7 7 0 -1 4 0 0 0 0 5 6 0 0 20 0 1 0 1 1 1";
        assert_eq!(parse_stat(line), Some(('T', 11)));
        assert_eq!(parse_stat("7 (a"), None);
        assert_eq!(parse_stat("7 (a) T 1"), None);
    }

    #[test]
    fn this_process_runs() {
        let own = threads(std::process::id()).expect("this process's threads are readable");
        assert!(own.count >= 1 && own.stopped == 0, "{own:?}");
    }
}
