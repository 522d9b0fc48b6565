//! Operating system queries on Unix systems other than Linux.

use std::process::Command;

use nix::unistd::Pid;

/// Returns the physical memory in bytes, if `sysctl` reports it as it does on macOS.
pub(crate) fn memory_limits() -> impl Iterator<Item = u64> {
    let output = Command::new("/usr/sbin/sysctl").args(["-n", "hw.memsize"]).output().ok();
    output.and_then(|output| String::from_utf8_lossy(&output.stdout).trim().parse().ok()).into_iter()
}

/// Always returns `None`. `nix` offers no `waitid` here, and reaping the child would free its ID
/// before its process group is killed. The caller reports that the program closed its output
/// instead.
pub(crate) fn peek_exit_status(_child: Pid) -> Option<String> {
    None
}
