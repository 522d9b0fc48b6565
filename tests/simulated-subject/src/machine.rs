//! Implements the fault primitives for the model store.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;

use async_trait::async_trait;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use hearsay_faults::ActionError;
use hearsay_faults::link::LinkConditions;
use hearsay_faults::{
    Backups, ClockSkew, DiskMode, Event, Evidence, HarnessError, HarnessResult, KillTime, Pair, PausedProcess,
    Primitives, Reading, Step, Syncs, Trigger,
};
use hearsay_sandbox::recorder::Recorder;
use hearsay_subjects::ClientSide;
use tokio::sync::Mutex;
use tokio::time::{Duration, Instant};

use crate::case::MachineBehavior;
use crate::store::{Disk, SharedStore, Write};

/// The time that a command of the subject takes.
const COMMAND_TIME: Duration = Duration::from_millis(700);

/// The machine of the nodes.
pub(crate) struct Machine {
    pub(crate) behavior: MachineBehavior,
    pub(crate) store: SharedStore,
    pub(crate) clients: ClientSide,
    began: Instant,
    /// The history, whose clock replaces that of the machine when the workload begins.
    pub(crate) recorder: OnceCell<Recorder>,
    /// The connection that health checks and kills share.
    connection: Mutex<()>,
    backups: RefCell<Backups<Disk>>,
    /// The offsets of the skewed clocks in nanoseconds. The store does not use the clocks.
    clock_offsets: RefCell<BTreeMap<NodeId, i64>>,
    /// The nodes that were down when each trigger was armed.
    pub(crate) down_when_armed: RefCell<Vec<Vec<NodeId>>>,
    /// The time at which the current trigger was armed, unless the run has begun to wait for it.
    unawaited_since: Cell<Option<u64>>,
    /// The total time of the triggers for which the run never waited.
    pub(crate) abandoned_time: Cell<Duration>,
}

impl Machine {
    pub(crate) fn new(behavior: MachineBehavior, store: SharedStore, clients: ClientSide) -> Machine {
        Machine {
            behavior,
            store,
            clients,
            began: Instant::now(),
            recorder: OnceCell::new(),
            connection: Mutex::new(()),
            backups: RefCell::default(),
            clock_offsets: RefCell::default(),
            down_when_armed: RefCell::default(),
            unawaited_since: Cell::default(),
            abandoned_time: Cell::default(),
        }
    }

    pub(crate) fn down_nodes(&self) -> Vec<NodeId> {
        let store = self.store.lock();
        store.ids().filter(|node| !store.runs(*node)).collect()
    }

    /// Ends the processes, and returns whether all were running.
    fn stop(&self, nodes: &[NodeId]) -> bool {
        let mut store = self.store.lock();
        nodes.iter().filter(|node| store.kill(**node)).count() == nodes.len()
    }

    /// Pauses or resumes a node, and returns the number of its process if it runs.
    fn set_paused(&self, node: NodeId, is_paused: bool) -> Option<u64> {
        let mut store = self.store.lock();
        store.node_mut(node).process.as_mut()?.is_paused = is_paused;
        Some(store.node(node).starts)
    }
}

fn unsupported<T>(what: &str) -> HarnessResult<T> {
    Err(HarnessError(format!("the simulated subject has no {what}")))
}

#[async_trait(?Send)]
impl Primitives for Machine {
    fn now(&self) -> u64 {
        self.recorder.get().map_or_else(|| self.began.elapsed().as_nanos() as u64, Recorder::now)
    }

    async fn sleep_until(&self, time: u64) {
        let origin = self.recorder.get().map_or(self.began, |recorder| recorder.start().into());
        tokio::time::sleep_until(origin + Duration::from_nanos(time)).await;
    }

    fn arm(&self, _trigger: &Trigger) -> HarnessResult<()> {
        self.down_when_armed.borrow_mut().push(self.down_nodes());
        self.unawaited_since.set(Some(self.now()));
        Ok(())
    }

    fn disarm(&self) {
        if let Some(since) = self.unawaited_since.take() {
            self.abandoned_time.update(|time| time + Duration::from_nanos(self.now() - since));
        }
    }

    async fn firing(&self) -> (NodeId, Event) {
        self.unawaited_since.take();
        let Some((node, delay)) = self.behavior.trigger else { return pending().await };
        tokio::time::sleep(delay).await;
        (node, Event::Log("ready".to_owned()))
    }

    fn acknowledged_writes(&self) -> u64 {
        self.recorder.get().map_or(0, Recorder::acknowledged_writes)
    }

    fn nodes_tell(&self) -> bool {
        false
    }

    async fn ask(&self, _node: NodeId, _request: ClientRequest) -> Result<ClientResponse, ActionError> {
        Err(ActionError("a subject reports no status".to_owned()))
    }

    async fn reach(&self, node: NodeId) -> Result<(), ActionError> {
        if !self.behavior.connect_time.is_zero() {
            let _connection = self.connection.lock().await;
            tokio::time::sleep(self.behavior.connect_time).await;
        }
        self.clients.reads(node).await
    }

    async fn leader(&self) -> Option<NodeId> {
        self.store.lock().leader()
    }

    async fn run_fault_command(&self, node: NodeId, name: &str, step: Step) -> Option<Result<String, ActionError>> {
        if step != Step::Inject {
            return None;
        }
        self.store.lock().node_mut(node).is_flushing = name == "flush";
        tokio::time::sleep(COMMAND_TIME).await;
        self.store.lock().node_mut(node).is_flushing = false;
        let result = self.store.lock().maintain(node, name);
        Some(
            result
                .map(|()| "`inject` succeeded.".to_owned())
                .map_err(|failure| ActionError(format!("`inject` failed: {failure}."))),
        )
    }

    async fn read_clock(&self, node: NodeId) -> Result<Reading, ActionError> {
        Ok(Reading { ahead_ns: self.clock_offsets.borrow().get(&node).copied().unwrap_or(0), uncertainty_ns: 0 })
    }

    fn runs(&self, node: NodeId) -> bool {
        self.store.lock().runs(node)
    }

    async fn start(&self, _evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        Ok(self.store.lock().start(node))
    }

    async fn kill(&self, _evidence: &mut Evidence, nodes: &[NodeId], _moment: KillTime) -> HarnessResult<bool> {
        drop(self.connection.lock().await);
        if !self.behavior.kill_time.is_zero() {
            tokio::time::sleep(self.behavior.kill_time).await;
        }
        Ok(self.stop(nodes))
    }

    async fn terminate(&self, _evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<bool> {
        Ok(self.stop(nodes))
    }

    fn may_end(&self, _node: NodeId, _may: bool) -> HarnessResult<()> {
        Ok(())
    }

    async fn pause(&self, _evidence: &mut Evidence, node: NodeId) -> HarnessResult<Option<PausedProcess>> {
        Ok(self.set_paused(node, true).map(|process| PausedProcess { process, used: 0 }))
    }

    async fn stood_still(&self, _: &mut Evidence, node: NodeId, since: PausedProcess) -> HarnessResult<Option<bool>> {
        let store = self.store.lock();
        let node = store.node(node);
        if node.starts != since.process {
            return Ok(None);
        }
        Ok(node.process.as_ref().map(|process| process.is_paused))
    }

    async fn resume(&self, _evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        Ok(self.set_paused(node, false).is_some())
    }

    async fn block(&self, _evidence: &mut Evidence, pairs: &BTreeSet<Pair>) -> HarnessResult<bool> {
        if !self.behavior.has_leaky_firewall {
            self.store.lock().network.blocked.clone_from(pairs);
        }
        Ok(true)
    }

    async fn dropped(&self) -> HarnessResult<BTreeMap<Pair, u64>> {
        Ok(self.store.lock().network.dropped.clone())
    }

    async fn send_probes(&self, pairs: &[Pair]) -> HarnessResult<()> {
        for pair in pairs {
            self.store.lock().network.transmit(*pair);
        }
        Ok(())
    }

    async fn impair(
        &self,
        evidence: &mut Evidence,
        pairs: &[Pair],
        conditions: LinkConditions,
        _blocked: &BTreeSet<Pair>,
    ) -> HarnessResult<Result<(), ActionError>> {
        if conditions.duplicate_per_million > 0 || conditions.bandwidth_bytes_per_s > 0 || conditions.stall_ms > 0 {
            return unsupported("links that duplicate packets, limit their rate or stall");
        }
        self.store.lock().network.degrade(&evidence.fault, pairs, conditions);
        Ok(Ok(()))
    }

    async fn restore_links(&self, evidence: &mut Evidence, _blocked: &BTreeSet<Pair>) -> HarnessResult<()> {
        let links = self.store.lock().network.degraded.remove(&evidence.fault).expect("the fault was injected");
        links.tally.tell(evidence);
        evidence.bit = Some(links.tally.shows(&links.conditions));
        evidence.healed = Some(true);
        Ok(())
    }

    async fn empty_disk(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        let mut store = self.store.lock();
        let had_files = store.has_files(node);
        evidence.number("bytes_removed", (store.node(node).disk.writes() * size_of::<Write>()) as u64);
        store.wipe(node);
        Ok(had_files)
    }

    async fn back_up_disk(&self, fault: &str, node: NodeId) -> HarnessResult<()> {
        let disk = self.store.lock().node(node).disk.clone();
        self.backups.borrow_mut().add(fault, node, self.now(), disk);
        Ok(())
    }

    fn backup_time(&self, fault: &str, node: NodeId) -> Option<u64> {
        self.backups.borrow().time(fault, node)
    }

    async fn restore_disk(&self, _evidence: &mut Evidence, fault: &str, node: NodeId) -> HarnessResult<u64> {
        let mut backup = self.backups.borrow_mut().take(fault, node)?;
        backup.sync();
        let kept = backup.writes();
        let replaced = self.store.lock().replace_disk(node, backup);
        Ok(replaced.writes().abs_diff(kept) as u64)
    }

    async fn is_empty(&self, _evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        Ok(!self.store.lock().has_files(node))
    }

    async fn set_disks(&self, nodes: &[NodeId], mode: DiskMode) -> HarnessResult<Option<Syncs>> {
        if matches!(mode, DiskMode::Full | DiskMode::Refusing) {
            return unsupported("full or failing disks");
        }
        let mut store = self.store.lock();
        let syncs = nodes.iter().map(|node| store.set_disk_mode(*node, mode));
        Ok(Some(syncs.fold(Syncs::default(), Syncs::and)))
    }

    fn has_waiting_syncs(&self, nodes: &[NodeId]) -> bool {
        self.has_unsynced(nodes)
    }

    fn has_unsynced(&self, nodes: &[NodeId]) -> bool {
        let store = self.store.lock();
        nodes.iter().any(|node| store.node(*node).disk.has_unsynced())
    }

    async fn cut_power(&self, evidence: &mut Evidence, nodes: &[NodeId], _torn: Option<u64>) -> HarnessResult<bool> {
        let were_running = self.stop(nodes);
        let mut store = self.store.lock();
        evidence.number("batches_lost", store.discard_unsynced(nodes) as u64);
        evidence.number("batches_kept", 0);
        Ok(were_running && nodes.iter().any(|node| store.has_files(*node)))
    }

    async fn damage_disk(&self, _evidence: &mut Evidence, _node: NodeId, _seed: u64) -> HarnessResult<u64> {
        unsupported("files to damage")
    }

    async fn skew_clocks(&self, _evidence: &mut Evidence, clocks: &[ClockSkew]) -> HarnessResult<()> {
        self.clock_offsets.borrow_mut().extend(clocks.iter().map(|clock| (clock.node, clock.offset_ns)));
        Ok(())
    }

    async fn set_clocks_right(&self, _evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<bool> {
        self.clock_offsets.borrow_mut().retain(|node, _| !nodes.contains(node));
        Ok(true)
    }
}
