//! Reads the state of processes from `/proc`. Thread states and CPU time are the evidence for pauses.

use std::{fs, io};

use nix::sys::signal::Signal;
use procfs::ProcResult;
use procfs::process::{Process, Stat};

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
    let gone = || io::Error::new(io::ErrorKind::NotFound, format!("process {pid} has no threads left"));
    let tasks = process(pid).and_then(|process| process.tasks()).map_err(|error| match error {
        procfs::ProcError::NotFound(_) => gone(),
        other => io::Error::other(other),
    })?;

    let mut snapshot = Threads::default();
    for task in tasks.flatten() {
        // A thread that exits during the scan is not counted.
        let Ok(stat) = task.stat() else { continue };
        let coarse_ns = (stat.utime + stat.stime) * (1_000_000_000 / procfs::ticks_per_second());
        snapshot.count += 1;
        snapshot.stopped += u64::from(stat.state == 'T');
        snapshot.cpu_ns += task.schedstat().map_or(coarse_ns, |times| times.sum_exec_runtime);
    }
    if snapshot.count == 0 { Err(gone()) } else { Ok(snapshot) }
}

/// Returns the parent of a process or thread.
pub(crate) fn parent(pid: u32) -> Option<u32> {
    Some(stat(pid)?.ppid.cast_unsigned())
}

/// Returns whether a process ignores a signal.
pub(crate) fn ignores(pid: u32, signal: Signal) -> bool {
    stat(pid).is_some_and(|stat| contains(stat.sigignore, signal))
}

/// Returns whether a process waits for a child and has the default reaction to a signal.
pub(crate) fn is_wrapper_killed_by(pid: u32, signal: Signal) -> bool {
    process(pid).and_then(|process| process.wchan()).is_ok_and(|function| function == "do_wait")
        && stat(pid).is_some_and(|stat| !contains(stat.sigignore | stat.sigcatch | stat.blocked, signal))
}

/// Returns the type of the file system that contains a thread's open file, without accessing it.
pub(crate) fn file_system_type(thread: u32, descriptor: i32) -> Option<String> {
    let info = fs::read_to_string(format!("/proc/{thread}/fdinfo/{descriptor}")).ok()?;
    let mount_id: i32 = info.lines().find_map(|line| line.strip_prefix("mnt_id:"))?.trim().parse().ok()?;
    let mounts = process(thread).ok()?.mountinfo().ok()?;
    mounts.into_iter().find(|mount| mount.mnt_id == mount_id).map(|mount| mount.fs_type)
}

pub(crate) fn process(pid: u32) -> ProcResult<Process> {
    Process::new(pid.cast_signed())
}

/// Unlike the parser of `status`, the parser of `stat` accepts a name that the kernel has cut inside a character.
fn stat(pid: u32) -> Option<Stat> {
    process(pid).ok()?.stat().ok()
}

fn contains(mask: u64, signal: Signal) -> bool {
    mask & (1 << (signal as u32 - 1)) != 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_runs() {
        let own = threads(std::process::id()).expect("this process's threads are readable");
        assert!(own.count >= 1 && own.stopped == 0, "{own:?}");
    }

    #[test]
    fn the_name_of_a_process_may_be_cut_inside_a_character() {
        std::thread::spawn(|| {
            fs::write("/proc/thread-self/comm", "хранилище").unwrap();
            let thread = nix::unistd::gettid().as_raw().cast_unsigned();
            assert_eq!(parent(thread), Some(std::os::unix::process::parent_id()));
            assert!(ignores(thread, Signal::SIGPIPE) && !ignores(thread, Signal::SIGKILL));
        })
        .join()
        .unwrap();
    }
}
