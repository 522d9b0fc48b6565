//! Records the circumstances of a node's exit that its exit status does not show.

use std::collections::BTreeMap;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_engine::facts::Exit;
use nix::sys::prctl::set_child_subreaper;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid, waitpid};
use nix::unistd::{Pid, getpgid};

use super::{NodeDied, Nodes, POLL, SIGNAL_TIMEOUT, Shared};
use crate::process_state;

const GROUP_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The signals with which no program exits on purpose.
const CRASH_SIGNALS: [Signal; 4] = [Signal::SIGSEGV, Signal::SIGBUS, Signal::SIGILL, Signal::SIGFPE];

/// The circumstances of the exits of one node.
#[derive(Clone, Debug, Default)]
pub(super) struct Circumstances {
    /// The unexpected exits that came before the main program ran, each with its reason.
    pub(super) failed_launches: Vec<(NodeDied, String)>,
    /// The most recent exit, if it was a crash.
    pub(super) crash: Option<(NodeDied, Exit)>,
    /// The time of the most recent exit, or of the first exit of a crash loop that has been reported.
    pub(super) exited_at: Option<Instant>,
    /// The unexpected exits, by process ID.
    pub(super) unexpected: BTreeMap<u32, Exit>,
    /// The timeout after which a fault killed the node during a graceful shutdown, and the time of the first kill.
    pub(super) killed_after: Option<(Duration, Instant)>,
    /// Whether the node may exit only because it is being removed from its cluster.
    pub(super) is_being_removed: bool,
}

impl Circumstances {
    /// Returns whether a status is unexpected even though the node may exit.
    pub(super) fn forbid(&self, status: ExitStatus) -> bool {
        self.is_being_removed && CRASH_SIGNALS.iter().any(|&signal| status.signal() == Some(signal as i32))
    }
}

impl Nodes {
    /// Returns a message for the user if an exit came before the node's main program ran.
    pub fn launch_failure(&self, died: &NodeDied) -> Option<String> {
        let (_, reason) = self.circumstances(died.node).failed_launches.into_iter().find(|(exit, _)| exit == died)?;
        Some(format!("on {}, {reason}; check that command in the subject file", died.node))
    }

    /// Returns the exit of a node that is down because it crashed, even if that exit was allowed.
    pub(super) fn last_crash(&self, node: NodeId) -> Option<(NodeDied, Exit)> {
        self.last_end(node).and(self.circumstances(node).crash)
    }

    /// Records that a fault killed a node because its shutdown took longer than `timeout`.
    pub(crate) fn record_kill_at_stop(&self, node: NodeId, timeout: Duration) {
        self.shared
            .lock()
            .entry(node)
            .and_modify(|slot| _ = slot.circumstances.killed_after.get_or_insert((timeout, Instant::now())));
    }

    /// Records that a node is being removed from its cluster, until [`Nodes::may_end`] forbids its exit.
    pub(crate) fn record_removal(&self, node: NodeId) {
        self.shared.lock().entry(node).and_modify(|slot| slot.circumstances.is_being_removed = true);
    }

    /// Runs `stop` while this process inherits the orphans of a subject's nodes, so that it sees their exits.
    pub(super) fn adopting_orphans<T>(&self, stop: impl FnOnce() -> T) -> T {
        let is_subject = self.shared.lock().values().any(|slot| slot.host.is_some());
        // If the call fails, only the status of the main process is known.
        let _ = set_child_subreaper(is_subject);
        let stopped = stop();
        let _ = set_child_subreaper(false);
        stopped
    }

    pub(super) fn circumstances(&self, node: NodeId) -> Circumstances {
        self.shared.lock().get(&node).map(|slot| slot.circumstances.clone()).unwrap_or_default()
    }
}

/// Ends a wrapper script that `signal` kills, before its server gets the signal. The dying script could
/// otherwise still reap the server and discard its status.
pub(super) fn stop_wrapper(pid: u32, signal: Signal) {
    let leader = Pid::from_raw(pid as i32);
    let began = Instant::now();
    if !process_state::is_wrapper_killed_by(pid, signal) || kill(leader, signal).is_err() {
        return;
    }

    let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT | WaitPidFlag::WNOHANG;
    while waitid(Id::Pid(leader), flags) == Ok(WaitStatus::StillAlive) && began.elapsed() < SIGNAL_TIMEOUT {
        std::thread::sleep(POLL);
    }
}

/// Reaps the inherited members of a killed process group, and returns their statuses.
pub(super) fn reap_orphans(group: u32) -> Vec<ExitStatus> {
    let began = Instant::now();
    let mut statuses = Vec::new();
    while began.elapsed() < SIGNAL_TIMEOUT {
        match waitpid(Pid::from_raw(-(group as i32)), Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::Exited(_, code)) => statuses.push(ExitStatus::from_raw(code << 8)),
            Ok(WaitStatus::Signaled(_, signal, _)) => statuses.push(ExitStatus::from_raw(signal as i32)),
            Ok(_) => std::thread::sleep(POLL),
            Err(_) => break,
        }
    }
    statuses
}

impl Shared {
    /// Reports an unexpected exit. `launch_failure` is the reason why the main program never ran, if that is so.
    pub(super) fn report_exit(&self, classified: (NodeDied, Exit), launch_failure: Option<String>) {
        let (died, exit) = classified;
        self.lock().entry(died.node).and_modify(|slot| {
            slot.circumstances.failed_launches.extend(launch_failure.map(|reason| (died.clone(), reason)));
            slot.circumstances.unexpected.insert(died.pid, exit);
        });
        if self.deaths.try_send(died).is_err() {
            self.deaths_dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Lets the rest of a process group finish its shutdown after the stop signal has killed the leader.
    ///
    /// The leader may be a wrapper script whose server is still saving its data. The caller that asked
    /// for the shutdown kills the group after its timeout, which ends the wait.
    pub(super) fn await_group_shutdown(&self, node: NodeId, leader: Pid) {
        let was_asked = self.lock()[&node].running.as_ref().is_some_and(|running| running.shutdown_start.is_some());
        let is_stopping = |pid: u32| {
            getpgid(Some(Pid::from_raw(pid as i32))) == Ok(leader)
                && !process_state::ignores(pid, self.place.stop_signal_of(node))
        };

        while was_asked && self.place.processes(node).into_iter().any(is_stopping) {
            std::thread::sleep(GROUP_POLL_INTERVAL);
        }
    }
}
