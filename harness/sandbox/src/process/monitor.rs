//! Waits for the main process of a node to exit, and decides whether the exit was expected.

use std::cell::LazyCell;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, ExitStatus};
use std::time::Instant;

use hearsay_core::NodeId;
use hearsay_engine::facts::{CrashLog, Exit};
use hearsay_engine::store::log_times::ProcessEvent;
use hearsay_engine::{is_bug, is_crash, is_fatal_signal, is_panic};
use nix::sys::signal::{Signal, killpg};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;

use super::pid_namespace::PidNamespace;
use super::restarts::Failure;
use super::{NodeDied, POLL, SIGNAL_TIMEOUT, Shared, exits, log, restarts, sidecars};
use crate::logs;

/// The exit code of a Rust program that panicked.
const PANICKED: i32 = 101;
/// The exit code of programs that handle SIGTERM and then report it, as Java does.
const TERMINATED: i32 = 143;

impl Shared {
    /// Waits for a node's main process, kills its other processes, and reports an unexpected exit.
    pub(super) fn watch(&self, node: NodeId, start: u64, mut child: Child) {
        let pid = child.id();
        let seen = WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT;
        while let Err(nix::errno::Errno::EINTR) = waitid(Id::Pid(Pid::from_raw(pid as i32)), seen) {}
        if let Ok(WaitStatus::Signaled(leader, signal, _)) = waitid(Id::Pid(Pid::from_raw(pid as i32)), seen)
            && signal == self.place.stop_signal_of(node)
        {
            self.await_group_shutdown(node, leader);
        }

        // The group's ID cannot be reused until the main process is reaped.
        let _ = killpg(Pid::from_raw(pid as i32), Signal::SIGKILL);
        let ended = Instant::now();
        while self.signal_all(node, Signal::SIGKILL) > 0 && ended.elapsed() < SIGNAL_TIMEOUT {
            std::thread::sleep(POLL);
        }
        let mut slots = self.lock();
        let follows_other_role = restarts::follows_other_role(&slots, node);
        let slot = slots.get_mut(&node).expect("slots are never removed");
        let status = match child.wait() {
            Ok(status) => status,
            // Another thread reaped the child, which is a bug in the harness. The status is unknown.
            Err(_) => ExitStatus::from_raw(0xff00),
        };

        // The range is fixed under the lock, before the next start can append to the log.
        let log = slot.places.log.clone();
        let log_range = slot.running.as_ref().map_or(0, |running| running.log_start)..logs::position(&log);

        // A stack trace from before the request to stop does not explain the exit.
        let shutdown_start = slot.running.as_ref().and_then(|running| running.shutdown_start);
        let last_range = shutdown_start.unwrap_or(log_range.start)..log_range.end;
        let last_output = LazyCell::new(|| log::read_range(&log, last_range));
        let has_crashed = |status: &ExitStatus| is_crash(&status.to_string(), || &last_output);

        // The stop signal may have killed a wrapper script, whose server then crashed.
        let was_stopped = shutdown_start.is_some() && status.signal() == Some(self.place.stop_signal_of(node) as i32);
        let namespace = slot.running.as_mut().and_then(|running| running.namespace.take());
        let orphans = namespace.map_or_else(|| exits::reap_orphans(pid), PidNamespace::finish);
        let status = if was_stopped { orphans.into_iter().find(has_crashed).unwrap_or(status) } else { status };
        let classified = LazyCell::new(|| {
            let output = log::read_range(&log, log_range.clone());
            let output = CrashLog::new(&output);
            let died = NodeDied { node, pid, status: status.to_string(), log_tail: output.excerpt() };
            let exit = Exit::of_process(node, &died.status, &output, &last_output, died.to_string());
            (died, exit)
        });
        slot.circumstances.exited_at = Some(ended);
        slot.circumstances.crash = has_crashed(&status).then(|| (*classified).clone());

        slot.collect_sidecar_failures(node);
        let running = slot.running.take();
        let asked = shutdown_start.is_some();
        let launch_failure = running.as_ref().and_then(|running| running.sidecar_status.as_ref()?.launch_failure());
        let launch_failure = launch_failure.or_else(|| slot.host.as_ref()?.launch_failure());
        slot.last = Some((start, pid, status));
        let may_end = slot.may_end || (!status.success() && running.is_some_and(|running| running.may_fail));
        // The final shutdown reports its crashes itself.
        let may_end =
            may_end && (asked || !is_bug(&status.to_string(), || &last_output)) && !slot.circumstances.forbid(status);

        let reports_signal = |code| code == sidecars::SIGNAL_BASE + self.place.stop_signal_of(node) as i32;
        let is_orderly = |code| matches!(code, 0 | TERMINATED) || reports_signal(code) || self.place.is_orderly(code);
        let was_sent = |signal| [Signal::SIGKILL as i32, self.place.stop_signal_of(node) as i32].contains(&signal);
        let is_as_requested = asked && (status.signal().is_some_and(was_sent) || status.code().is_some_and(is_orderly));
        // An allowed exit may have an error code, for example if requests timed out in a partition.
        let is_allowed = may_end && (self.place.may_abort() || status.code().is_some_and(|code| code != PANICKED));
        let mut is_expected = is_as_requested || is_allowed;

        if let Some(supervisor) = slot.supervisor.as_mut()
            && !is_expected
            && launch_failure.is_none()
        {
            let failure = if is_fatal_signal(&status.to_string(), || &last_output) {
                Failure::FatalSignal
            } else if is_panic(&status.to_string(), || &last_output) {
                Failure::Panic
            } else {
                Failure::Exit
            };
            is_expected = supervisor.covers(status, &classified, failure, follows_other_role);
            slot.circumstances.crash.take_if(|_| is_expected);
        }

        let exit = if is_expected { ProcessEvent::Exited } else { ProcessEvent::ExitedUnexpectedly };
        logs::record_event(&log, ended, exit(status.to_string()));
        drop(slots);
        self.ended.notify_all();

        if !is_expected {
            self.report_exit((*classified).clone(), launch_failure);
        }
    }
}
