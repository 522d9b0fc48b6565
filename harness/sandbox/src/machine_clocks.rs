//! Skews and restores the wall clocks of nodes whose processes are unmodified third-party programs.

use std::io;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_faults::{ClockSkew, Evidence, HarnessError, HarnessResult};

use super::machine::MachineTools;
use super::process::ProcessError;
use super::{process_clock, process_state};

/// The maximum time to wait for each additional process of a node to stop.
const STOP_WITHIN: Duration = Duration::from_millis(500);

impl MachineTools<'_> {
    /// Skews the clocks of the running nodes by patching their vDSO.
    pub(super) fn skew_process_clocks(&mut self, evidence: &mut Evidence, clocks: &[ClockSkew]) -> HarnessResult<()> {
        for &ClockSkew { node, offset_ns, .. } in clocks {
            self.while_stopped(node, |pid| process_clock::skew(pid, offset_ns))?;
            evidence.say(format!("The wall clock of {node} was skewed by {offset_ns} ns by patching its vDSO."));
        }
        Ok(())
    }

    /// Restores the clocks of `nodes`. Returns false if one was already correct, because its node
    /// was restarted during the fault.
    pub(super) fn set_clocks_right(&mut self, evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<bool> {
        let mut held = true;
        for &node in nodes {
            if !self.while_stopped(node, process_clock::restore)?.unwrap_or(false) {
                held = false;
                evidence.say(format!("The wall clock of {node} was already correct."));
            }
        }
        Ok(held)
    }

    /// Stops all processes of a node and calls `act` for each. Returns the result for the main
    /// process, or `None` if the node is not running.
    fn while_stopped<T>(&self, node: NodeId, act: impl Fn(u32) -> io::Result<T>) -> HarnessResult<Option<T>> {
        if !self.nodes.is_up(node) {
            return Ok(None);
        }
        let stopped = self.nodes.thread_stats(node).map_or(0, |(stopped, ..)| stopped);
        let pid = self.nodes.pause(node).map_err(failed)?.pid;
        // The server may be the child of a script, or have a process for each client.
        let mut others = self.nodes.processes(node).into_iter().filter(|other| *other != pid);
        let result = others.try_for_each(|other| match wait_until_stopped(other) {
            true => act(other).map(drop),
            false => Ok(()),
        });
        let result =
            result.and_then(|()| act(pid)).map_err(|error| HarnessError(format!("the wall clock of {node}: {error}")));
        if stopped == 0 {
            self.nodes.proceed(node).map_err(failed)?;
        }
        result.map(Some)
    }
}

/// Waits for a signaled process to stop. Returns false if it exits instead, or if it started too
/// late to get the signal.
fn wait_until_stopped(pid: u32) -> bool {
    let began = Instant::now();
    while let Ok(threads) = process_state::threads(pid)
        && began.elapsed() < STOP_WITHIN
    {
        if threads.count > 0 && threads.stopped == threads.count {
            return true;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    false
}

fn failed(error: ProcessError) -> HarnessError {
    HarnessError(error.to_string())
}
