//! The ways to stop a node, with their evidence: a pause, a kill, a graceful shutdown and a power cut.

use std::os::unix::process::ExitStatusExt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearsay_core::NodeId;
use hearsay_faults::{Evidence, HarnessResult, micros};

use super::{MachineTools, harness_error, served};
use crate::disk::{Disk, Loss};
use crate::event_watch::KILLED;
use crate::process::{DiskPlace, Ended, ProcessError, Standing};

/// Records the nodes that were `up` but had no process to end.
fn note_canceled_restarts(evidence: &mut Evidence, up: &[NodeId], ended: &[(NodeId, Ended)]) {
    for node in up.iter().filter(|node| ended.iter().all(|(other, _)| other != *node)) {
        evidence.say(format!("{node} was waiting to be restarted, and now stays down until the fault is healed."));
    }
}

impl MachineTools<'_> {
    pub(super) fn disk(&self, node: NodeId) -> HarnessResult<DiskPlace> {
        self.nodes.places(node).map(|places| places.disk).ok_or_else(|| harness_error(ProcessError::Unknown(node)))
    }

    pub(super) fn pause(&self, node: NodeId) -> Result<Standing, ProcessError> {
        self.nodes.pause_and(node, || self.events.release(&[node], None))
    }

    /// Kills the running nodes, and returns true if all nodes were running and died of the signal.
    /// `signalled` runs after the signals are sent and before the wait for the processes.
    pub(super) fn kill(
        &mut self,
        evidence: &mut Evidence,
        nodes: &[NodeId],
        signalled: impl FnOnce(),
    ) -> HarnessResult<bool> {
        let (up, down): (Vec<NodeId>, Vec<NodeId>) = nodes.iter().copied().partition(|&node| self.nodes.is_up(node));
        for node in &down {
            evidence.say(format!("{node} was not running, so there was nothing to kill."));
        }

        let after_signals = || {
            signalled();
            self.events.release(nodes, Some(KILLED));
        };
        let began = Instant::now();
        let ended = match self.nodes.kill_and(&up, after_signals) {
            Ok(ended) => ended,
            // The node exited in the meantime, which is reported as an unexpected exit.
            Err(ProcessError::NotRunning(node)) => {
                evidence.say(format!("{node} exited unexpectedly before it could be killed."));
                return Ok(false);
            }
            Err(error) => return Err(harness_error(error)),
        };
        evidence.took(began.elapsed());
        note_canceled_restarts(evidence, &up, &ended);
        let mut took_effect = down.is_empty() && !nodes.is_empty();
        for (node, Ended { pid, status, took }) in ended {
            if let Ok(links) = &self.tools.links {
                links.on_resume(node);
            }
            evidence.number(format!("{node}_reaped_us"), micros(took));
            evidence
                .say(format!("{node} (process {pid}) exited with {status} and was reaped after {} us.", micros(took)));
            // If the process exited just before the signal, the fault still prevents its restart.
            took_effect &= status.signal() == Some(9) || self.nodes.is_supervised(node);
        }
        Ok(took_effect)
    }

    /// Shuts nodes down gracefully, and returns true if all were running and exited in time. Only
    /// Hearsay's own nodes must exit with code 0, because other programs may report the signal in
    /// their exit code.
    pub(super) fn terminate(
        &mut self,
        evidence: &mut Evidence,
        nodes: &[NodeId],
        within: Duration,
        is_own_node: bool,
    ) -> HarnessResult<bool> {
        let (up, down): (Vec<NodeId>, Vec<NodeId>) = nodes.iter().copied().partition(|&node| self.nodes.is_up(node));
        let mut is_graceful = down.is_empty() && !nodes.is_empty();

        let began = Instant::now();
        let stopped = self.nodes.stop(&up, within);
        evidence.took(began.elapsed());
        let ended = match stopped {
            Ok(ended) => ended,
            // The node exited in the meantime, which is reported as an unexpected exit.
            Err(ProcessError::NotRunning(node)) => {
                evidence.say(format!("{node} exited unexpectedly before it could be asked to shut down."));
                return Ok(false);
            }
            Err(ProcessError::Unmoved { node, .. }) => {
                let left: Vec<NodeId> = up.iter().copied().filter(|&node| self.nodes.pid(node).is_some()).collect();
                self.nodes.kill(&left).map_err(harness_error)?;
                if !is_own_node {
                    for &node in &left {
                        self.nodes.record_kill_at_stop(node, within);
                    }
                }
                let within = within.as_secs_f64();
                evidence.say(format!("{node} had not exited {within:.0} s after the shutdown request and was killed."));
                return Ok(false);
            }
            Err(error) => return Err(harness_error(error)),
        };

        note_canceled_restarts(evidence, &up, &ended);
        for node in down {
            evidence.say(format!("{node} was not running, so it could not shut down."));
        }
        for (node, Ended { pid, status, took }) in ended {
            evidence.number(format!("{node}_ended_us"), micros(took));
            evidence.say(format!(
                "{node} (process {pid}) exited with {status} {} us after the shutdown request.",
                micros(took)
            ));
            is_graceful &= status.success() || !is_own_node;
        }
        Ok(is_graceful)
    }

    pub(super) fn cut_power(
        &mut self,
        evidence: &mut Evidence,
        nodes: &[NodeId],
        torn: Option<u64>,
        needs_files: bool,
    ) -> HarnessResult<bool> {
        let disks: Vec<(NodeId, Arc<Disk>)> =
            nodes.iter().filter_map(|&node| Some((node, served(self.nodes, node)?))).collect();
        let mut cuts = Vec::new();
        let killed = self.kill(evidence, nodes, || cuts.extend(disks.iter().map(|(_, disk)| disk.cut())));

        // Restore the power even if the kill failed.
        cuts.resize_with(disks.len(), Default::default);
        let mut all = Loss::default();
        let mut syncs_held = 0;
        let mut held_for = Duration::ZERO;
        for ((node, disk), cut) in disks.iter().zip(cuts) {
            self.nodes.record_power_cut(*node);
            let loss = disk.restore(torn.map(|seed| seed ^ u64::from(node.0) << 32));
            let Loss { files, bytes_lost, bytes_kept, changes_lost, changes_kept } = loss;
            syncs_held += cut.syncs_held;
            held_for = held_for.max(cut.held_for);
            all = all.and(loss);

            evidence.number(format!("{node}_bytes_lost"), bytes_lost);
            evidence.number(format!("{node}_syncs_held"), cut.syncs_held);
            evidence.say(format!(
                "Disk of {node}: {} syncs were blocked. Unsynced data lost: {bytes_lost} bytes in {files} files and \
                 {changes_lost} changes to file names or lengths. Unsynced data that survived: {bytes_kept} bytes \
                 and {changes_kept} changes.",
                cut.syncs_held
            ));
        }

        let killed = killed?;
        disks.iter().try_for_each(|(_, disk)| disk.check_mounted()).map_err(harness_error)?;
        evidence.number("syncs_held", syncs_held);
        evidence.number("held_us", micros(held_for));
        evidence.number("bytes_lost", all.bytes_lost);
        evidence.number("bytes_kept", all.bytes_kept);
        evidence.number("changes_lost", all.changes_lost);
        evidence.number("changes_kept", all.changes_kept);

        let had_unsynced = all.is_anything() || syncs_held > 0;
        if !had_unsynced {
            evidence.say("There was no unsynced data.");
        }
        // A node without any file may keep its data where no power cut reaches it.
        let has_files = had_unsynced || disks.iter().any(|(_, disk)| disk.contents().0 > 0);
        if needs_files && !has_files {
            evidence.say(
                "The power cut does not count, because the nodes keep no files in `{data}`. If the system keeps its \
                 data in memory, set `storage: memory` in the subject file, or remove `power-cut` from the campaign.",
            );
        }
        Ok(killed && (has_files || !needs_files))
    }
}
