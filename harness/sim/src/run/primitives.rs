//! The fault primitives of the simulator. They act on processes, links, disks and clocks, and
//! record evidence that they took effect.
//!
//! | primitive | evidence |
//! |---|---|
//! | kill, cut power | the process existed and is gone; the number of unsynced batches |
//! | terminate | the process shut down gracefully and answered all requests |
//! | pause | the process was running and handled no input until it was resumed |
//! | block | the number of dropped packets for each pair |
//! | impair | the numbers of delayed, lost and duplicated packets, and their delays |
//!
//! Each primitive adds numbers (`Evidence::number`) and sentences (`Evidence::say`) to the evidence
//! of its fault. `Evidence::bit` records whether the fault took effect. A *batch* is a group of
//! disk writes, and a *pair* is a sender and a recipient, which is one direction of a link.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use async_trait::async_trait;
use futures::future::select;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use hearsay_faults::ActionError;

use crate::run::environment::{Condition, Simulation, Sleep};
use crate::settings::{ClockSettings, MILLISECOND};
use crate::world::node::Process;
use crate::world::{World, node_index};
use hearsay_faults::link::LinkConditions;
use hearsay_faults::{
    ClockSkew, DiskMode, Evidence, HarnessResult, KillTime, LookupFailure, PacketFilter, Pair, PausedProcess,
    Primitives, Reading, Syncs,
};

/// The longest time that a kill waits for the write acknowledgment that it should follow.
const ACKNOWLEDGMENT_TIMEOUT: Duration = Duration::from_millis(100);
/// The interval between two checks of whether a stopping process has exited.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// The timeout of a full repair, in nanoseconds.
const REPAIR_TIMEOUT: u64 = 20_000 * MILLISECOND;
/// The timeout of a read or a write of a preloaded key.
const DATA_TIMEOUT: u64 = 5_000 * MILLISECOND;
/// The interval between two checks of whether such a request has finished.
const RESPONSE_POLL_INTERVAL: Duration = Duration::from_millis(10);

impl Simulation<'_> {
    /// Calls `act` with the simulated world, which is borrowed only for that call.
    fn world<T>(&self, act: impl FnOnce(&mut World) -> T) -> T {
        act(&mut self.state.borrow_mut().world)
    }

    /// Sends a request that involves other nodes, and waits for at most `timeout` nanoseconds.
    async fn ask_and_wait(
        &self,
        node: NodeId,
        request: ClientRequest,
        timeout: u64,
    ) -> Result<ClientResponse, ActionError> {
        let request_id =
            self.world(|world| world.begin_direct_request(node, request)).ok_or("its process is not running")?;
        let until = self.now() + timeout;
        loop {
            if let Some(answer) = self.world(|world| world.take_direct_response(node, request_id)) {
                return Ok(answer);
            }
            if self.now() >= until || self.world(|world| world.died().is_some()) {
                return Err("it did not answer in time".into());
            }
            self.sleep(RESPONSE_POLL_INTERVAL).await;
        }
    }
}

#[async_trait(?Send)]
impl Primitives for Simulation<'_> {
    fn acknowledged_writes(&self) -> u64 {
        self.state.borrow().recording.acknowledged_writes()
    }

    fn now(&self) -> u64 {
        let state = self.state.borrow();
        state.recording.time(state.world.now())
    }

    async fn sleep_until(&self, time: u64) {
        Sleep::until(self, time).await;
    }

    /// Sends a request to `node`, bypassing the network and its faults.
    async fn ask(&self, node: NodeId, request: ClientRequest) -> Result<ClientResponse, ActionError> {
        match request {
            ClientRequest::Repair => self.ask_and_wait(node, request, REPAIR_TIMEOUT).await,
            _ if request.is_coordinated() => self.ask_and_wait(node, request, DATA_TIMEOUT).await,
            request => self.world(|world| world.ask(node, request)),
        }
    }

    async fn brief_status(&self, node: NodeId) -> Result<ClientResponse, ActionError> {
        self.world(|world| Ok(ClientResponse::Status(world.running(node)?.brief_status())))
    }

    async fn sampled_status(&self, node: NodeId) -> Result<ClientResponse, ActionError> {
        self.world(|world| world.sample(node))
    }

    /// Checks that `node` responds over the network that clients use.
    async fn reach(&self, node: NodeId) -> Result<(), ActionError> {
        self.reach_node(node).await
    }

    /// Compares the wall clock of `node` with the true time.
    async fn read_clock(&self, node: NodeId) -> Result<Reading, ActionError> {
        let ClientResponse::Status(status) = self.ask(node, ClientRequest::Status).await? else {
            return Err("it sent a response of the wrong type".into());
        };
        let true_time = self.world(|world| ClockSettings::default().now(world.now()).wall.0);
        Ok(Reading::between(true_time, status.wall.0, true_time))
    }

    /// Returns whether `node` has a process, which may be starting or paused.
    fn runs(&self, node: NodeId) -> bool {
        self.world(|world| world.nodes[node_index(node)].process != Process::Down)
    }

    async fn start(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        let started = self.world(|world| world.start(node).then(|| world.nodes[node_index(node)].starts));
        if let Some(starts) = started {
            evidence.number(format!("{node}_starts"), starts);
            evidence.say(format!("{node} started; start number {starts}."));
        }
        Ok(started.is_some())
    }

    /// Kills `nodes`, and returns whether all of them had a process. With `KillTime::Acknowledged`,
    /// it first waits briefly for the next write to be acknowledged.
    async fn kill(&self, evidence: &mut Evidence, nodes: &[NodeId], moment: KillTime) -> HarnessResult<bool> {
        if moment == KillTime::Acknowledged {
            let before = self.state.borrow().recording.acknowledged_writes();
            let end = self.now() + ACKNOWLEDGMENT_TIMEOUT.as_nanos() as u64;
            select(self.until(Condition::Acknowledged(before)), Sleep::until(self, end)).await;
        }
        let mut took_effect = !nodes.is_empty();
        for &node in nodes {
            match self.world(|world| world.kill(node)) {
                Some(loss) => {
                    evidence.number(format!("{node}_batches_kept"), loss.kept);
                    evidence.number(format!("{node}_batches_lost"), loss.lost);
                    evidence.say(format!(
                        "{node} was killed; {} unsynced batches were lost and {} reached the disk.",
                        loss.lost, loss.kept
                    ));
                }
                None => {
                    took_effect = false;
                    evidence.say(format!("{node} was not running, so there was nothing to kill."));
                }
            }
        }
        Ok(took_effect)
    }

    /// Shuts `nodes` down gracefully. Returns whether all of them were running and answered every
    /// request that they had accepted.
    async fn terminate(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<bool> {
        let mut took_effect = !nodes.is_empty();
        for &node in nodes {
            if !self.world(|world| world.leave(node)) {
                took_effect = false;
                evidence.say(format!("{node} was not running, so it could not leave."));
            }
        }
        while self.world(|world| nodes.iter().any(|&node| world.nodes[node_index(node)].leaving.is_some())) {
            self.sleep(EXIT_POLL_INTERVAL).await;
        }
        for &node in nodes {
            let Some(left) = self.world(|world| world.nodes[node_index(node)].last_shutdown.take()) else { continue };
            let took_us = left.took / 1_000;
            evidence.number(format!("{node}_ended_us"), took_us);
            evidence.number(format!("{node}_unanswered"), left.unanswered);
            evidence.say(format!(
                "{node} shut down gracefully {took_us} us after the request, with {} requests unanswered.",
                left.unanswered
            ));
            evidence.took_us = evidence.took_us.max(took_us);
            took_effect &= left.unanswered == 0;
        }
        Ok(took_effect)
    }

    /// Does nothing, because the simulator reports only a panic as an unexpected exit.
    fn may_end(&self, _node: NodeId, _may: bool) -> HarnessResult<()> {
        Ok(())
    }

    /// Pauses `node`. The result holds its start count (`process`) and the number of inputs that it
    /// has handled (`used`), which `stood_still` compares later.
    async fn pause(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<Option<PausedProcess>> {
        // A fault that ran late may have just restarted the node, which boots within twice `start_ns`.
        if self.world(|world| world.nodes[node_index(node)].process == Process::Starting) {
            Sleep::until(self, self.now() + self.world(|world| 2 * world.settings.start_ns)).await;
        }

        let paused = self.world(|world| {
            let already_paused = world.nodes[node_index(node)].process == Process::Paused;
            let is_paused = already_paused || world.pause(node);
            is_paused
                .then(|| (already_paused, world.nodes[node_index(node)].starts, world.nodes[node_index(node)].handled))
        });
        Ok(paused.map(|(already_paused, process, used)| {
            evidence.say(if already_paused {
                format!("{node} was already paused.")
            } else {
                format!("{node} has been paused.")
            });
            PausedProcess { process, used }
        }))
    }

    /// Returns whether `node` has handled no input since it was paused, or `None` if the paused
    /// process no longer exists.
    async fn stood_still(
        &self,
        evidence: &mut Evidence,
        node: NodeId,
        since: PausedProcess,
    ) -> HarnessResult<Option<bool>> {
        Ok(self.world(|world| {
            let target = &world.nodes[node_index(node)];
            if target.starts != since.process || !target.exists() {
                return None;
            }
            let handled = target.handled - since.used;
            let waiting = target.waiting.len();
            evidence.number(format!("{node}_handled_while_paused"), handled);
            evidence.number(format!("{node}_waiting"), waiting as u64);
            evidence.say(format!("{node} handled {handled} inputs while it was paused; {waiting} events are queued."));
            Some(handled == 0)
        }))
    }

    async fn resume(&self, _evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        Ok(self.world(|world| world.resume(node)))
    }

    /// Replaces the set of pairs whose packets are dropped.
    async fn block(&self, _evidence: &mut Evidence, pairs: &BTreeSet<Pair>) -> HarnessResult<bool> {
        self.world(|world| world.wire.block(pairs.clone()));
        Ok(true)
    }

    /// Returns the number of packets that partitions have dropped for each pair.
    async fn dropped(&self) -> HarnessResult<BTreeMap<Pair, u64>> {
        Ok(self.world(|world| world.wire.dropped().clone()))
    }

    async fn send_probes(&self, pairs: &[Pair]) -> HarnessResult<()> {
        self.world(|world| {
            for pair in pairs {
                world.wire.probe(*pair);
            }
        });
        Ok(())
    }

    /// The filter of a valid plan blocks all packets of the nodes, and QUIC ignores a rejection.
    async fn set_filter(&self, evidence: &mut Evidence, pairs: &[Pair], _filter: &PacketFilter) -> HarnessResult<()> {
        self.world(|world| world.wire.set_partition(Some(evidence.fault.clone()), pairs.iter().copied().collect()));
        Ok(())
    }

    async fn change_addresses(&self, evidence: &mut Evidence, nodes: &[NodeId], swap: bool) -> HarnessResult<bool> {
        self.world(|world| world.change_addresses(nodes, swap));
        evidence.say(format!("{} addresses changed.", nodes.len()));
        Ok(true)
    }

    fn update_names(&self, nodes: &[NodeId]) {
        self.world(|world| {
            for &node in nodes {
                world.addresses().publish(node);
            }
        });
    }

    async fn set_lookups(
        &self,
        evidence: &mut Evidence,
        nodes: &[NodeId],
        failure: Option<LookupFailure>,
    ) -> HarnessResult<bool> {
        let count =
            self.world(|world| nodes.iter().map(|&node| world.addresses().set_failing(node, failure.is_some())).sum());
        if failure.is_none() {
            evidence.number("lookups_failed", count);
        }
        Ok(true)
    }

    /// Degrades the links of `pairs` with the delay, loss and duplication in `conditions`.
    async fn impair(
        &self,
        evidence: &mut Evidence,
        pairs: &[Pair],
        conditions: LinkConditions,
        _blocked: &BTreeSet<Pair>,
    ) -> HarnessResult<Result<(), ActionError>> {
        let all = self.world(|world| {
            world.wire.degraded.impair(world.seed, &evidence.fault, pairs, conditions);
            world.wire.degraded.len()
        });
        evidence.number("impaired_pairs", pairs.len() as u64);
        evidence.number("impaired_pairs_all", all as u64);
        evidence.say(format!("{} of {all} degraded directed pairs belong to this fault.", pairs.len()));
        Ok(Ok(()))
    }

    /// Restores the links that this fault degraded. The fault took effect if the packet statistics
    /// (`tally`) show the planned conditions.
    async fn restore_links(&self, evidence: &mut Evidence, _blocked: &BTreeSet<Pair>) -> HarnessResult<()> {
        let (tally, conditions, remaining) = self.world(|world| {
            let (tally, conditions) = world.wire.degraded.restore(&evidence.fault);
            (tally, conditions, world.wire.degraded.len())
        });
        tally.tell(evidence);
        evidence.say(match remaining {
            0 => "No degraded link remains.".to_owned(),
            remaining => format!("Only the {remaining} pairs of other faults remain degraded."),
        });
        evidence.bit = Some(tally.shows(&conditions));
        evidence.healed = Some(true);
        Ok(())
    }

    /// Erases the disk of `node`, and returns whether it held any entry.
    async fn empty_disk(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        let (entries, bytes) = self.world(|world| world.nodes[node_index(node)].disk.wipe());
        evidence.number("entries_removed", entries);
        evidence.number("bytes_removed", bytes);
        evidence.say(format!("{entries} entries with {bytes} bytes removed from the disk of {node}."));
        Ok(entries > 0)
    }

    async fn back_up_disk(&self, fault: &str, node: NodeId) -> HarnessResult<()> {
        let backup = self.world(|world| world.nodes[node_index(node)].disk.back_up());
        self.backups.borrow_mut().add(fault, node, self.now(), backup);
        Ok(())
    }

    fn backup_time(&self, fault: &str, node: NodeId) -> Option<u64> {
        self.backups.borrow().time(fault, node)
    }

    async fn restore_disk(&self, evidence: &mut Evidence, fault: &str, node: NodeId) -> HarnessResult<u64> {
        let backup = self.backups.borrow_mut().take(fault, node)?;
        let entries = self.world(|world| world.nodes[node_index(node)].disk.restore(backup));
        evidence.number("entries_reverted", entries);
        evidence.say(format!("Restored the disk of {node}; {entries} entries differed from the backup."));
        Ok(entries)
    }

    async fn is_empty(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        let found = self.world(|world| world.nodes[node_index(node)].disk.entries());
        evidence.number("entries_before_start", found);
        evidence.say(format!("The disk of {node} held {found} entries before its start."));
        Ok(found == 0)
    }

    /// Sets the fault mode of the disks of `nodes`. Returns their combined sync statistics since
    /// the previous change of mode.
    async fn set_disks(&self, nodes: &[NodeId], mode: DiskMode) -> HarnessResult<Option<Syncs>> {
        Ok(Some(self.world(|world| {
            nodes.iter().fold(Syncs::default(), |total, &node| {
                let now = world.now();
                let target = &mut world.nodes[node_index(node)];
                target.disk_mode = mode;
                target.disk_mode_since = now;
                let syncs = std::mem::take(&mut target.syncs);
                world.end_stalled_sync(node);
                total.and(syncs)
            })
        })))
    }

    fn transfer_timeout(&self) -> Duration {
        Duration::from_millis(self.plan.phases.converge_within_ms)
    }

    fn has_waiting_syncs(&self, nodes: &[NodeId]) -> bool {
        self.world(|world| {
            let mut targets = nodes.iter().map(|&node| &world.nodes[node_index(node)]);
            targets.any(|target| target.disk.has_unsynced() && target.sync_began >= target.disk_mode_since)
        })
    }

    fn has_unsynced(&self, nodes: &[NodeId]) -> bool {
        self.world(|world| nodes.iter().any(|&node| world.nodes[node_index(node)].disk.has_unsynced()))
    }

    /// Cuts the power of `nodes`. With `torn`, that seed decides how many batches in flight
    /// survive.
    /// Returns whether all nodes had a process and at least one batch was unsynced.
    async fn cut_power(&self, evidence: &mut Evidence, nodes: &[NodeId], torn: Option<u64>) -> HarnessResult<bool> {
        let mut killed = !nodes.is_empty();
        let mut kept = 0;
        let mut lost = 0;
        for &node in nodes {
            match self.world(|world| world.cut_power(node, torn)) {
                Some(loss) => {
                    kept += loss.kept;
                    lost += loss.lost;
                    evidence.number(format!("{node}_batches_kept"), loss.kept);
                    evidence.number(format!("{node}_batches_lost"), loss.lost);
                    evidence.say(format!(
                        "{node} lost power; {} unsynced batches were lost and {} reached the disk.",
                        loss.lost, loss.kept
                    ));
                }
                None => {
                    killed = false;
                    evidence.say(format!("{node} was not running, so its power could not be cut."));
                }
            }
            self.world(|world| world.nodes[node_index(node)].disk_mode = DiskMode::Well);
        }
        if kept + lost == 0 {
            evidence.say("Nothing was unsynced.");
        }
        evidence.number("batches_kept", kept);
        evidence.number("batches_lost", lost);
        Ok(killed)
    }

    /// Corrupts the disk of `node`, and returns the number of corrupted entries.
    async fn damage_disk(&self, evidence: &mut Evidence, node: NodeId, _seed: u64) -> HarnessResult<u64> {
        let damaged = self.world(|world| world.nodes[node_index(node)].disk.damage());
        evidence.say(format!("{damaged} entries on the disk of {node} were corrupted by the fault."));
        Ok(damaged)
    }

    async fn skew_clocks(&self, evidence: &mut Evidence, clocks: &[ClockSkew]) -> HarnessResult<()> {
        for &ClockSkew { node, offset_ns, drift_ppb } in clocks {
            self.world(|world| {
                let since_ns = world.now();
                world.nodes[node_index(node)].clock = ClockSettings { offset_ns, drift_ns_per_s: drift_ppb, since_ns };
            });
            evidence.say(format!("The wall clock of {node} is off by {offset_ns} ns and drifts by {drift_ppb} ppb."));
        }
        Ok(())
    }

    /// Removes the skew from the wall clocks of `nodes`.
    async fn set_clocks_right(&self, _evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<bool> {
        self.world(|world| {
            for &node in nodes {
                world.nodes[node_index(node)].clock = world.settings.clock;
            }
        });
        Ok(true)
    }
}
