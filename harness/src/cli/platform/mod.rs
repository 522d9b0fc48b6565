//! The parts of the command line that depend on Linux and the sandbox. `portable.rs` replaces this
//! file in builds without them, and must offer the same items.

use std::convert::Infallible;
use std::process::Command;

pub(crate) use hearsay_lab::overlay::live::watch as watch_overlay;
pub(crate) use hearsay_sandbox::disk::DiskKind;
pub(crate) use hearsay_sandbox::doctor::disk_problem;
pub(crate) use hearsay_sandbox::links::link_problem;
pub(crate) use hearsay_sandbox::{FirewallKind, Sandbox, resume};

/// Checks that this build can do `_task`, which needs the sandbox.
pub(crate) fn require_sandbox(_task: &'static str) -> Result<(), Infallible> {
    Ok(())
}

/// The names and descriptions of the built-in clients.
pub(crate) fn built_in_clients() -> impl Iterator<Item = (&'static str, &'static str)> {
    hearsay_subjects::CLIENTS.iter().map(|&(name, about, _)| (name, about))
}

/// A command that starts this same executable, even if its file has since been replaced.
pub(crate) fn own_command() -> Command {
    Command::new("/proc/self/exe")
}

/// Disables transparent huge pages. The allocator requests them for the simulator, but in a node
/// they only use memory. A failure is harmless.
pub(crate) fn disable_huge_pages() {
    let _ = nix::sys::prctl::set_thp_disable(true);
}

/// Asks the kernel to kill this process when its parent exits. A sandbox then ends with its
/// supervisor.
pub(crate) fn exit_with_parent(parent: i32) -> Result<(), String> {
    nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGKILL)
        .map_err(|error| format!("cannot arrange to exit with the parent process: {error}"))?;
    // The parent may have exited before the request took effect.
    let now = nix::unistd::getppid().as_raw();
    if now == parent { Ok(()) } else { Err(format!("the parent process {parent} has exited")) }
}
