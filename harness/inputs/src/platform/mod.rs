//! Operating system queries on Linux. `portable.rs` replaces this file on other systems.

use std::fs;
use std::path::Path;

use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;

/// Returns the physical memory and the cgroup's memory limit, in bytes, as far as they are known.
pub(crate) fn memory_limits() -> impl Iterator<Item = u64> {
    let membership = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    physical_bytes().into_iter().chain(cgroup_bytes(&membership, Path::new("/sys/fs/cgroup")))
}

/// Describes how a child process exited, if it has. The child is not reaped, so its ID stays
/// reserved.
pub(crate) fn peek_exit_status(child: Pid) -> Option<String> {
    match waitid(Id::Pid(child), WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT | WaitPidFlag::WNOHANG) {
        Ok(WaitStatus::Exited(_, code)) => Some(format!("exit code {code}")),
        Ok(WaitStatus::Signaled(_, signal, _)) => Some(format!("killed by {signal}")),
        _ => None,
    }
}

fn physical_bytes() -> Option<u64> {
    nix::sys::sysinfo::sysinfo().ok().map(|system| system.ram_total())
}

/// The smallest memory limit of the process's cgroup and its ancestors. `membership` is the text of
/// `/proc/self/cgroup`.
fn cgroup_bytes(membership: &str, root: &Path) -> Option<u64> {
    let limits = membership.lines().filter_map(|line| {
        let mut parts = line.splitn(3, ':').skip(1);
        let (directory, file) = match parts.next()? {
            "" => (root.to_owned(), "memory.max"),
            "memory" => (root.join("memory"), "memory.limit_in_bytes"),
            _ => return None,
        };
        let group = Path::new(parts.next()?.trim_start_matches('/'));
        let read = |group: &Path| fs::read_to_string(directory.join(group).join(file)).ok()?.trim().parse::<u64>().ok();
        group.ancestors().filter_map(read).min()
    });
    limits.min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_smallest_limit_among_a_cgroup_and_its_ancestors_counts() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir_all(root.path().join("ci/job")).unwrap();
        fs::write(root.path().join("ci/job/memory.max"), "max\n").unwrap();
        assert_eq!(cgroup_bytes("0::/ci/job\n", root.path()), None);
        fs::write(root.path().join("ci/memory.max"), "5000\n").unwrap();
        assert_eq!(cgroup_bytes("0::/ci/job\n", root.path()), Some(5000));
    }
}
