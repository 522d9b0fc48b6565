//! The wall clocks of processes that know nothing of us, as a fault has them in hand.

use std::io;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_faults::{ClockSkew, Done, Evidence, HarnessError};

use super::machine::MachineTools;
use super::process::ProcessError;
use super::{process_clock, procfs};

/// Longest wait for a further process of a node to stop.
const STOP_WITHIN: Duration = Duration::from_millis(500);

impl MachineTools<'_> {
    /// Changes the clocks of running processes that know nothing of it.
    pub(super) fn put_clocks_off(&mut self, evidence: &mut Evidence, clocks: &[ClockSkew]) -> Done<()> {
        for &ClockSkew { node, offset_ns, .. } in clocks {
            self.standing_still(node, |pid| process_clock::put_off(pid, offset_ns))?;
            evidence.say(format!("The wall clock of {node} was skewed by {offset_ns} ns by patching its vDSO."));
        }
        Ok(())
    }

    /// False when one of them was right already: it was started meanwhile.
    pub(super) fn set_clocks_right(&mut self, evidence: &mut Evidence, nodes: &[NodeId]) -> Done<bool> {
        let mut held = true;
        for &node in nodes {
            if !self.standing_still(node, process_clock::set_right)?.unwrap_or(false) {
                held = false;
                evidence.say(format!("The wall clock of {node} was already correct."));
            }
        }
        Ok(held)
    }

    /// Does something with each process of a node while they stand still; what the first one gave. `None`: there is none.
    fn standing_still<T>(&self, node: NodeId, act: impl Fn(u32) -> io::Result<T>) -> Done<Option<T>> {
        let Some(pid) = self.nodes.pid(node) else { return Ok(None) };
        let (stopped, ..) = self.nodes.look(node).map_err(failed)?;
        self.nodes.pause(node).map_err(failed)?;
        // The server may be the child of a script, or have a process for each client.
        let mut others = self.nodes.processes(node).into_iter().filter(|other| *other != pid);
        let acted = others.try_for_each(|other| match stands_still(other) {
            true => act(other).map(drop),
            false => Ok(()),
        });
        let acted =
            acted.and_then(|()| act(pid)).map_err(|error| HarnessError(format!("the wall clock of {node}: {error}")));
        if stopped == 0 {
            self.nodes.proceed(node).map_err(failed)?;
        }
        acted.map(Some)
    }
}

/// Waits for a process that was told to stop; false when it has ended instead, or was started too late to be told.
fn stands_still(pid: u32) -> bool {
    let began = Instant::now();
    while let (Ok(seen), true) = (procfs::threads(pid), began.elapsed() < STOP_WITHIN) {
        if seen.count > 0 && seen.stopped == seen.count {
            return true;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    false
}

fn failed(error: ProcessError) -> HarnessError {
    HarnessError(error.to_string())
}
