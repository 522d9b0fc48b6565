//! Runs Hearsay's own nodes in the background, so that a test can disturb them.

use std::fs;
use std::process::{Child, Stdio};

use crate::{ProcessOutput, TestDirectory, processes_using_path, wait_for};

/// Starts `hearsay`, and captures its output.
pub fn start(workdir: &TestDirectory, arguments: &[&str]) -> Child {
    workdir.hearsay(arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the program starts")
}

/// Waits for a process, and returns its output.
pub fn wait_for_exit(child: Child) -> ProcessOutput {
    ProcessOutput::from(child.wait_with_output().expect("the program ends"))
}

/// Waits until the run in this directory has completed some client operations.
pub fn wait_for_load(workdir: &TestDirectory) {
    wait_for("a history with completed operations", || {
        let history = fs::read_to_string(workdir.path().join("store/latest/history.jsonl")).ok()?;
        (history.matches("\"type\":\"ok\"").count() > 50).then_some(())
    });
}

/// Returns the host PIDs of the nodes of the run in this directory.
pub fn node_pids(workdir: &TestDirectory) -> Vec<i32> {
    let nodes = |line: &str| line.contains(" node --config ");
    processes_using_path(workdir.path()).into_iter().filter(|(_, line)| nodes(line)).map(|(pid, _)| pid).collect()
}

/// Asserts that the run in this directory leaves no process and no mount.
pub fn expect_nothing_left(workdir: &TestDirectory) {
    wait_for("the end of every process of the run", || processes_using_path(workdir.path()).is_empty().then_some(()));
    let mounts = fs::read_to_string("/proc/self/mountinfo").expect("mounts can be read");
    assert!(!mounts.contains(&workdir.path().display().to_string()), "a mount is left:\n{mounts}");
}
