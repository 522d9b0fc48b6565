//! Operating system queries on Linux. `portable.rs` replaces this file on other systems.

use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;

/// Returns the physical memory and the cgroup's memory limit, in bytes, as far as they are known.
pub(crate) fn memory_limits() -> impl Iterator<Item = u64> {
    physical_bytes().into_iter().chain(hearsay_machine::cgroups::memory_limit())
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
