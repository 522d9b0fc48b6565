//! What can be done to the simulated nodes, their network, disks and clocks, with the evidence that it was.
//!
//! | primitive | evidence |
//! |---|---|
//! | kill, cut power | a process was there and is gone; batches that were not synced |
//! | terminate | it ended in order, with all answered |
//! | pause | a process ran, and handled nothing until the end |
//! | block | packets dropped, by pair |
//! | bad links | packets held, lost and doubled, with the delays that they got |

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use async_trait::async_trait;
use futures::future::select;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};

use super::environment::{Condition, Simulation, Sleep};
use super::node::Process;
use super::settings::{ClockSettings, MILLISECOND};
use super::world::{World, place};
use hearsay_faults::link::LinkConditions;
use hearsay_faults::{ClockSkew, DiskMode, Done, Evidence, KillTime, Pair, PausedProcess, Primitives, Reading, Syncs};

/// Longest wait, before a kill, for the acknowledgement that it strikes after.
const STRIKE_WITHIN: Duration = Duration::from_millis(100);
/// Between two looks whether a process has ended that was asked to.
const END_LOOK: Duration = Duration::from_millis(1);
/// Longest wait for a repair that compares everything, and between two looks at it.
const REPAIR_WITHIN: u64 = 20_000 * MILLISECOND;
const REPAIR_LOOK: Duration = Duration::from_millis(10);

impl Simulation<'_> {
    fn world<T>(&self, act: impl FnOnce(&mut World) -> T) -> T {
        act(&mut self.state.borrow_mut().world)
    }

    /// Has a node compare everything with its neighbours, and repair.
    async fn repair(&self, node: NodeId) -> Result<ClientResponse, String> {
        let asked =
            self.world(|world| world.examine(node, ClientRequest::Repair)).ok_or("its process is not running")?;
        let until = self.now() + REPAIR_WITHIN;
        loop {
            if let Some(answer) = self.world(|world| world.take_examined(node, asked)) {
                return Ok(answer);
            }
            if self.now() >= until || self.world(|world| world.died().is_some()) {
                return Err("it did not answer in time".to_owned());
            }
            self.sleep(REPAIR_LOOK).await;
        }
    }
}

#[async_trait(?Send)]
impl Primitives for Simulation<'_> {
    fn now(&self) -> u64 {
        let state = self.state.borrow();
        state.recording.time(state.world.now())
    }

    async fn sleep_until(&self, time: u64) {
        Sleep::until(self, time).await;
    }

    async fn ask(&self, node: NodeId, request: ClientRequest) -> Result<ClientResponse, String> {
        match request {
            ClientRequest::Repair => self.repair(node).await,
            request => self.world(|world| world.ask(node, request)),
        }
    }

    async fn brief_status(&self, node: NodeId) -> Result<ClientResponse, String> {
        self.world(|world| Ok(ClientResponse::Status(world.running(node)?.brief_status())))
    }

    async fn sampled_status(&self, node: NodeId) -> Result<ClientResponse, String> {
        self.world(|world| world.sample(node))
    }

    async fn reach(&self, node: NodeId) -> Result<(), String> {
        self.reach_node(node).await
    }

    async fn read_clock(&self, node: NodeId) -> Result<Reading, String> {
        let ClientResponse::Status(status) = self.ask(node, ClientRequest::Status).await? else {
            return Err("it sent a response of the wrong type".to_owned());
        };
        let truth = self.world(|world| ClockSettings::default().now(world.now()).wall.0);
        Ok(Reading::between(truth, status.wall.0, truth))
    }

    fn runs(&self, node: NodeId) -> bool {
        self.world(|world| world.nodes[place(node)].process != Process::Down)
    }

    async fn start(&self, evidence: &mut Evidence, node: NodeId) -> Done<bool> {
        let started = self.world(|world| world.start(node).then(|| world.nodes[place(node)].starts));
        if let Some(starts) = started {
            evidence.number(format!("{node}_starts"), starts);
            evidence.say(format!("{node} started; start number {starts}."));
        }
        Ok(started.is_some())
    }

    async fn kill(&self, evidence: &mut Evidence, nodes: &[NodeId], moment: KillTime) -> Done<bool> {
        if moment == KillTime::Acknowledged {
            let before = self.state.borrow().recording.acknowledged_writes();
            let end = self.now() + STRIKE_WITHIN.as_nanos() as u64;
            select(self.until(Condition::Acknowledged(before)), Sleep::until(self, end)).await;
        }
        let mut bit = !nodes.is_empty();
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
                    bit = false;
                    evidence.say(format!("{node} was not running, so there was nothing to kill."));
                }
            }
        }
        Ok(bit)
    }

    async fn terminate(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> Done<bool> {
        let mut bit = !nodes.is_empty();
        for &node in nodes {
            if !self.world(|world| world.leave(node)) {
                bit = false;
                evidence.say(format!("{node} was not running, so it could not leave."));
            }
        }
        while self.world(|world| nodes.iter().any(|&node| world.nodes[place(node)].leaving.is_some())) {
            self.sleep(END_LOOK).await;
        }
        for &node in nodes {
            let Some(left) = self.world(|world| world.nodes[place(node)].left.take()) else { continue };
            let took_us = left.took / 1_000;
            evidence.number(format!("{node}_ended_us"), took_us);
            evidence.number(format!("{node}_unanswered"), left.unanswered);
            evidence.say(format!(
                "{node} shut down gracefully {took_us} us after the request, with {} requests unanswered.",
                left.unanswered
            ));
            evidence.took_us = evidence.took_us.max(took_us);
            bit &= left.unanswered == 0;
        }
        Ok(bit)
    }

    fn may_end(&self, _node: NodeId, _may: bool) -> Done<()> {
        Ok(())
    }

    async fn pause(&self, evidence: &mut Evidence, node: NodeId) -> Done<Option<PausedProcess>> {
        let standstill = self.world(|world| {
            let again = world.nodes[place(node)].process == Process::Paused;
            let stands = again || world.pause(node);
            stands.then(|| (again, world.nodes[place(node)].starts, world.nodes[place(node)].handled))
        });
        Ok(standstill.map(|(again, process, used)| {
            evidence.say(if again {
                format!("{node} was already paused.")
            } else {
                format!("{node} has been paused.")
            });
            PausedProcess { process, used }
        }))
    }

    async fn stood_still(&self, evidence: &mut Evidence, node: NodeId, since: PausedProcess) -> Done<Option<bool>> {
        Ok(self.world(|world| {
            let known = &world.nodes[place(node)];
            if known.starts != since.process || !known.exists() {
                return None;
            }
            let (handled, waiting) = (known.handled - since.used, known.waiting.len());
            evidence.number(format!("{node}_handled_while_paused"), handled);
            evidence.number(format!("{node}_waiting"), waiting as u64);
            evidence.say(format!("{node} handled {handled} inputs while it was paused; {waiting} events are queued."));
            Some(handled == 0)
        }))
    }

    async fn resume(&self, _evidence: &mut Evidence, node: NodeId) -> Done<bool> {
        Ok(self.world(|world| world.proceed(node)))
    }

    async fn block(&self, _evidence: &mut Evidence, pairs: &BTreeSet<Pair>) -> Done<bool> {
        self.world(|world| world.wire.block(pairs.clone()));
        Ok(true)
    }

    async fn dropped(&self) -> Done<BTreeMap<Pair, u64>> {
        Ok(self.world(|world| world.wire.dropped().clone()))
    }

    async fn impair(
        &self,
        evidence: &mut Evidence,
        pairs: &[Pair],
        conditions: LinkConditions,
        _blocked: &BTreeSet<Pair>,
    ) -> Done<Result<(), String>> {
        let all = self.world(|world| {
            world.wire.bad.impair(world.seed, &evidence.fault, pairs, conditions);
            world.wire.bad.len()
        });
        evidence.number("impaired_pairs", pairs.len() as u64);
        evidence.number("impaired_pairs_all", all as u64);
        evidence.say(format!("{} of {all} degraded directed pairs belong to this fault.", pairs.len()));
        Ok(Ok(()))
    }

    async fn restore_links(&self, evidence: &mut Evidence, _blocked: &BTreeSet<Pair>) -> Done<()> {
        let (tally, conditions, left) = self.world(|world| {
            let (tally, conditions) = world.wire.bad.restore(&evidence.fault);
            (tally, conditions, world.wire.bad.len())
        });
        tally.tell(evidence);
        evidence.say(match left {
            0 => "No degraded link remains.".to_owned(),
            left => format!("Only the {left} pairs of other faults remain degraded."),
        });
        evidence.bit = Some(tally.shows(&conditions));
        evidence.healed = Some(true);
        Ok(())
    }

    async fn empty_disk(&self, evidence: &mut Evidence, node: NodeId) -> Done<bool> {
        let (entries, bytes) = self.world(|world| world.nodes[place(node)].disk.wipe());
        evidence.number("entries_removed", entries);
        evidence.number("bytes_removed", bytes);
        evidence.say(format!("{entries} entries with {bytes} bytes removed from the disk of {node}."));
        Ok(entries > 0)
    }

    async fn is_empty(&self, evidence: &mut Evidence, node: NodeId) -> Done<bool> {
        let found = self.world(|world| world.nodes[place(node)].disk.entries());
        evidence.number("entries_before_start", found);
        evidence.say(format!("The disk of {node} held {found} entries before its start."));
        Ok(found == 0)
    }

    async fn set_disks(&self, nodes: &[NodeId], mode: DiskMode) -> Done<Option<Syncs>> {
        Ok(Some(self.world(|world| {
            nodes.iter().fold(Syncs::default(), |met, &node| {
                let now = world.now();
                let known = &mut world.nodes[place(node)];
                (known.disk_mode, known.disk_mode_since) = (mode, now);
                met.and(std::mem::take(&mut known.syncs))
            })
        })))
    }

    fn has_unsynced(&self, nodes: &[NodeId]) -> bool {
        self.world(|world| nodes.iter().any(|&node| world.nodes[place(node)].disk.has_unsynced()))
    }

    async fn cut_power(&self, evidence: &mut Evidence, nodes: &[NodeId], torn: Option<u64>) -> Done<bool> {
        let (mut killed, mut kept, mut lost) = (!nodes.is_empty(), 0, 0);
        for &node in nodes {
            match self.world(|world| world.cut_power(node, torn)) {
                Some(loss) => {
                    (kept, lost) = (kept + loss.kept, lost + loss.lost);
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
            self.world(|world| world.nodes[place(node)].disk_mode = DiskMode::Well);
        }
        if kept + lost == 0 {
            evidence.say("Nothing was unsynced.");
        }
        evidence.number("batches_kept", kept);
        evidence.number("batches_lost", lost);
        Ok(killed && kept + lost > 0)
    }

    async fn damage_disk(&self, evidence: &mut Evidence, node: NodeId, _seed: u64) -> Done<u64> {
        let damaged = self.world(|world| world.nodes[place(node)].disk.damage());
        evidence.say(format!("{damaged} entries on the disk of {node} were corrupted by the fault."));
        Ok(damaged)
    }

    async fn skew_clocks(&self, evidence: &mut Evidence, clocks: &[ClockSkew]) -> Done<()> {
        for &ClockSkew { node, offset_ns, drift_ppb } in clocks {
            self.world(|world| {
                let since_ns = world.now();
                world.nodes[place(node)].clock = ClockSettings { offset_ns, drift_ns_per_s: drift_ppb, since_ns };
            });
            evidence.say(format!("The wall clock of {node} is off by {offset_ns} ns and drifts by {drift_ppb} ppb."));
        }
        Ok(())
    }

    async fn set_clocks_right(&self, _evidence: &mut Evidence, nodes: &[NodeId]) -> Done<bool> {
        self.world(|world| nodes.iter().for_each(|&node| world.nodes[place(node)].clock = world.settings.clock));
        Ok(true)
    }
}
