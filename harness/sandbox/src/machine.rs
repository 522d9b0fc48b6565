//! Implements the fault primitives for real processes and their network, disks and clocks.
//!
//! The trait [`Primitives`] documents each operation. A change of the blocked pairs is one atomic
//! kernel transaction. The following primitives verify their effect:
//!
//! | Primitive | Evidence |
//! |---|---|
//! | Kill, cut power | The process exited with signal 9. The disk reports the unsynced data that it lost |
//! | Terminate | The process exited in time. Hearsay's own node must also exit with code 0 |
//! | Pause | All threads stopped, and the process used no CPU time until the end of the pause |
//! | Block | The kernel's rules match the request. The firewall counts the dropped packets of each pair |
//! | Impair links | [`super::links`] counts the delayed, lost and duplicated packets, and probes the restored links |
//!
//! Blocking operations run one at a time on a separate thread.

mod disks;
mod links;
mod network;
mod partitions;
mod stopping;
mod subject_faults;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use std::{fs, io};

use async_trait::async_trait;
use futures::future::LocalBoxFuture;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use hearsay_faults::ActionError;
use hearsay_node::clock_correction::Correction;
use nix::errno::Errno;
use tokio::sync::watch;

use self::partitions::Partitions;
use super::firewall::Firewall;
use super::links::BadLinks;
use super::node_disk::{contents, damage};
use super::observer::Observer;
use super::process::{DiskPlace, Nodes, ProcessError};
use super::process_clock;
use super::stop::Stop;
use crate::Operator;
use crate::backup::Backup;
use crate::disk::Disk;
use crate::event_watch::EventWatch;
use crate::recorder::Recorder;
use hearsay_faults::kinds::FailureMode;
use hearsay_faults::link::LinkConditions;
use hearsay_faults::{
    Backups, ClockSkew, DiskMode, Disruption, Event, Evidence, HarnessError, HarnessResult, KillTime, LookupFailure,
    PacketFilter, Pair, PausedProcess, Primitives, Reading, Step, Syncs, Trigger, micros,
};

/// The default timeout for a graceful shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum time that a kill waits for a write to be acknowledged.
const ACKNOWLEDGEMENT_TIMEOUT: Duration = Duration::from_millis(100);
/// The CPU time that the kernel may still account to a process after all its threads were seen
/// stopped.
const CPU_SLACK_NS: u64 = 1_000_000;

/// The real machine on which the nodes run.
pub struct Machine {
    began: Mutex<Instant>,
    nodes: Nodes,
    tools: Arc<Mutex<Tools>>,
    /// The connections to the nodes over the harness's path and over the clients' path.
    observers: Option<[Arc<Observer>; 2]>,
    /// The interface to a subject, whose nodes have no status API.
    operator: Option<Arc<dyn Operator>>,
    /// The file from which each node reads its clock skew.
    clock_files: BTreeMap<NodeId, PathBuf>,
    network: Option<Arc<crate::Network>>,
    has_silent_power_cuts: bool,
    /// Whether a power cut counts only if a disk has files.
    needs_files: bool,
    leave_within: Duration,
    pub(crate) transfer_timeout: Duration,
    recorder: Arc<OnceLock<Recorder>>,
    pub(crate) events: Arc<EventWatch>,
    /// Announces that the run ends early.
    stop: Option<watch::Receiver<Option<Stop>>>,
    /// The time at which each node first started with the subject's upgrade.
    upgraded_at: Mutex<BTreeMap<NodeId, u64>>,
    backups: Mutex<Backups<Backup>>,
}

struct Tools {
    partitions: Partitions,
    /// The link emulator, or the reason why it is unavailable.
    links: Result<BadLinks, ActionError>,
}

impl Machine {
    /// Creates a machine from its nodes and a firewall that blocks nothing yet.
    pub fn new(firewall: Box<dyn Firewall>, nodes: Nodes) -> Machine {
        let links = Err("link faults are not enabled for this run".into());
        Machine {
            began: Mutex::new(Instant::now()),
            nodes,
            tools: Arc::new(Mutex::new(Tools { partitions: Partitions::new(firewall), links })),
            observers: None,
            operator: None,
            clock_files: BTreeMap::new(),
            network: None,
            has_silent_power_cuts: false,
            needs_files: true,
            leave_within: SHUTDOWN_TIMEOUT,
            transfer_timeout: Duration::ZERO,
            recorder: Arc::default(),
            events: Arc::default(),
            stop: None,
            upgraded_at: Mutex::default(),
            backups: Mutex::default(),
        }
    }

    /// Enables link faults. If `links` is an error, link faults are skipped, and their evidence
    /// gives that reason.
    pub fn with_links(self, links: Result<BadLinks, ActionError>) -> Machine {
        lock(&self.tools).links = links;
        self
    }

    /// Sets the connections to the nodes over the harness's path and over the clients' path.
    pub fn with_observers(self, own: Arc<Observer>, clients: Arc<Observer>) -> Machine {
        Machine { observers: Some([own, clients]), ..self }
    }

    /// Sets the interface to a subject, whose nodes have no status API.
    pub fn with_operator(self, operator: Arc<dyn Operator>) -> Machine {
        Machine { operator: Some(operator), ..self }
    }

    /// Sets the files from which the nodes read their clock skew.
    pub fn with_clock_files(self, clock_files: BTreeMap<NodeId, PathBuf>) -> Machine {
        Machine { clock_files, ..self }
    }

    /// Sets the timeout for a graceful shutdown.
    pub fn with_leave_within(self, leave_within: Duration) -> Machine {
        Machine { leave_within, ..self }
    }

    /// Adopts the recorder's start time, and uses the recorder to observe acknowledgements.
    pub(super) fn follow(&self, recorder: &Recorder) {
        *lock(&self.began) = recorder.start();
        let first = self.recorder.set(recorder.clone());
        assert!(first.is_ok(), "a run has one history");
    }

    /// Runs a blocking operation on a separate thread.
    async fn run_blocking<T: Send + 'static>(
        &self,
        evidence: &mut Evidence,
        operation: impl FnOnce(&mut MachineTools<'_>, &mut Evidence) -> HarnessResult<T> + Send + 'static,
    ) -> HarnessResult<T> {
        let tools = Arc::clone(&self.tools);
        let nodes = self.nodes.clone();
        let events = Arc::clone(&self.events);
        let mut updated = evidence.clone();
        let acted = tokio::task::spawn_blocking(move || {
            let mut tools = lock(&tools);
            let result =
                operation(&mut MachineTools { tools: &mut tools, nodes: &nodes, events: &events }, &mut updated);
            (result, updated)
        });
        let (result, updated) = acted.await.map_err(|error| failed("a fault's thread stopped unexpectedly", error))?;
        *evidence = updated;
        result
    }

    fn clock_file(&self, node: NodeId) -> HarnessResult<&Path> {
        let missing = || HarnessError(format!("{node} was started without a clock correction file"));
        self.clock_files.get(&node).map(PathBuf::as_path).ok_or_else(missing)
    }

    /// Returns the emulated disks of the nodes, or `None` if a node uses a plain directory.
    fn emulated_disks(&self, nodes: &[NodeId]) -> Option<Vec<Arc<Disk>>> {
        nodes.iter().map(|&node| served(&self.nodes, node)).collect()
    }
}

/// Exclusive access to the firewall, the link emulator and the nodes.
pub(super) struct MachineTools<'a> {
    tools: &'a mut Tools,
    pub(super) nodes: &'a Nodes,
    events: &'a EventWatch,
}

#[async_trait(?Send)]
impl Primitives for Machine {
    fn now(&self) -> u64 {
        u64::try_from(lock(&self.began).elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    async fn sleep_until(&self, time: u64) {
        let due = *lock(&self.began) + Duration::from_nanos(time);
        tokio::time::sleep_until(due.into()).await;
    }

    fn is_ending(&self) -> bool {
        self.stop.as_ref().is_some_and(|stop| !matches!(*stop.borrow(), None | Some(Stop::LoadEnded)))
    }

    fn arm(&self, trigger: &Trigger) -> HarnessResult<()> {
        if trigger.event.file_operation().is_some() && self.nodes.has_plain_disks() {
            return Err(harness_error("a fault cannot wait for a disk operation in a plain directory"));
        }
        self.events.arm(trigger).map_err(HarnessError)
    }

    async fn firing(&self) -> (NodeId, Event) {
        self.events.firing().await
    }

    fn is_armed(&self) -> bool {
        self.events.is_armed()
    }

    fn fail_held_operation(&self, mode: DiskMode) -> bool {
        let Some(node) = self.events.node_held_before_operation() else { return false };
        let Some(disk) = served(&self.nodes, node).filter(|disk| !disk.holds_completed_write()) else { return false };
        disk.count_single_failure();
        self.events.release(&[node], Some(if mode == DiskMode::Full { Errno::ENOSPC } else { Errno::EIO }));
        true
    }

    fn holds_completed_write(&self) -> bool {
        let disk = self.events.node_held_before_operation().and_then(|node| served(&self.nodes, node));
        disk.is_some_and(|disk| disk.holds_completed_write())
    }

    fn disarm(&self) {
        self.events.disarm();
    }

    fn acknowledged_writes(&self) -> u64 {
        self.recorder.get().map_or(0, Recorder::acknowledged_writes)
    }

    fn transfer_timeout(&self) -> Duration {
        self.transfer_timeout
    }

    fn nodes_tell(&self) -> bool {
        self.operator.is_none()
    }

    async fn ask(&self, node: NodeId, request: ClientRequest) -> Result<ClientResponse, ActionError> {
        let [own, _] = self.observers.as_ref().ok_or("this environment cannot query nodes")?;
        own.ask(node, &request).await
    }

    async fn brief_status(&self, node: NodeId) -> Result<ClientResponse, ActionError> {
        self.sampled_status(node).await
    }

    async fn sampled_status(&self, node: NodeId) -> Result<ClientResponse, ActionError> {
        let [own, _] = self.observers.as_ref().ok_or("this environment cannot query nodes")?;
        own.ask(node, &ClientRequest::QuickStatus).await
    }

    async fn reach(&self, node: NodeId) -> Result<(), ActionError> {
        if let Some(operator) = &self.operator {
            return operator.serves(node).await;
        }
        let [_, clients] = self.observers.as_ref().ok_or("this environment cannot query nodes")?;
        clients.ask(node, &ClientRequest::QuickStatus).await.map(drop)
    }

    async fn leader(&self) -> Option<NodeId> {
        self.operator.as_ref()?.leader().await
    }

    fn decommission(&self, node: NodeId) -> Option<LocalBoxFuture<'_, Result<(), ActionError>>> {
        let removal = self.operator.as_ref()?.decommission(node)?;
        self.nodes.record_removal(node);
        Some(removal)
    }

    async fn read_clock(&self, node: NodeId) -> Result<Reading, ActionError> {
        if self.operator.is_some() {
            let pid = self.nodes.pid(node).ok_or_else(|| ActionError(format!("{node} is not running")))?;
            let offset_ns = process_clock::offset_ns(pid).map_err(|error| ActionError(error.to_string()))?;
            let now_ns = nanoseconds_now();
            return Ok(Reading::between(now_ns, now_ns.saturating_add_signed(offset_ns), now_ns));
        }
        let [own, _] = self.observers.as_ref().ok_or("this environment cannot query nodes")?;
        own.clock(node).await
    }

    fn runs(&self, node: NodeId) -> bool {
        self.nodes.is_up(node)
    }

    async fn start(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        let network = self.network.clone();
        let start = move |machine: &mut MachineTools<'_>, evidence: &mut Evidence| {
            let began = Instant::now();
            network
                .iter()
                .try_for_each(|network| network.turn_on(node))
                .map_err(|error| failed(&format!("cannot boot the machine of {node}"), error))?;
            let started = machine.nodes.start(node);
            evidence.took(began.elapsed());
            match started {
                Ok(pid) => {
                    evidence.number(format!("{node}_pid"), u64::from(pid));
                    evidence.say(format!(
                        "{node} is running as process {pid} (start number {}).",
                        machine.nodes.starts(node)
                    ));
                    Ok(true)
                }
                Err(ProcessError::Running(_)) => Ok(false),
                Err(error) => Err(harness_error(error)),
            }
        };
        self.run_blocking(evidence, start).await
    }

    async fn kill(&self, evidence: &mut Evidence, nodes: &[NodeId], moment: KillTime) -> HarnessResult<bool> {
        let nodes = nodes.to_vec();
        let recorder = Arc::clone(&self.recorder);
        let kill = move |machine: &mut MachineTools<'_>, evidence: &mut Evidence| {
            if let (KillTime::Acknowledged, Some(recorder)) = (moment, recorder.get()) {
                wait_for_acknowledgement(recorder);
            }
            machine.kill(evidence, &nodes, || {})
        };
        self.run_blocking(evidence, kill).await
    }

    async fn terminate(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<bool> {
        let nodes = nodes.to_vec();
        let within = self.leave_within;
        let is_own_node = self.operator.is_none();
        self.run_blocking(evidence, move |machine, evidence| machine.terminate(evidence, &nodes, within, is_own_node))
            .await
    }

    fn may_end(&self, node: NodeId, may: bool) -> HarnessResult<()> {
        self.nodes.may_end(node, may).map_err(harness_error)
    }

    async fn pause(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<Option<PausedProcess>> {
        let pause = move |machine: &mut MachineTools<'_>, evidence: &mut Evidence| match machine.pause(node) {
            Ok(seen) => {
                if let Ok(links) = &machine.tools.links {
                    links.pauses(node);
                }
                evidence.took(seen.took);
                evidence.number(format!("{node}_stopped_us"), micros(seen.took));
                evidence.say(format!(
                    "{node} (process {}): all {} threads stopped after {} us.",
                    seen.pid,
                    seen.threads,
                    micros(seen.took)
                ));
                Ok(Some(PausedProcess { process: seen.pid.into(), used: seen.cpu_ns }))
            }
            Err(ProcessError::NotRunning(_)) => Ok(None),
            Err(error) => Err(harness_error(error)),
        };
        self.run_blocking(evidence, pause).await
    }

    async fn stood_still(
        &self,
        evidence: &mut Evidence,
        node: NodeId,
        since: PausedProcess,
    ) -> HarnessResult<Option<bool>> {
        if self.nodes.pid(node).map(u64::from) != Some(since.process) {
            return Ok(None);
        }
        let (stopped, threads, cpu_ns) = self.nodes.thread_stats(node).map_err(harness_error)?;
        let used = cpu_ns.saturating_sub(since.used);
        evidence.number(format!("{node}_cpu_while_paused_ns"), used);
        evidence.say(format!(
            "{node}: {stopped} of {threads} threads were still stopped at the end of the pause, and the process \
             used {used} ns of CPU time during it."
        ));
        Ok(Some(stopped == threads && used <= CPU_SLACK_NS))
    }

    async fn resume(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        let resume = move |machine: &mut MachineTools<'_>, evidence: &mut Evidence| match machine.nodes.proceed(node) {
            Ok(seen) => {
                if let Ok(links) = &machine.tools.links {
                    links.on_resume(node);
                }
                evidence.number(format!("{node}_running_us"), micros(seen.took));
                Ok(true)
            }
            Err(ProcessError::Unmoved { state, .. }) => {
                evidence.say(format!("{node} {state}."));
                Ok(false)
            }
            Err(error) => Err(harness_error(error)),
        };
        self.run_blocking(evidence, resume).await
    }

    async fn run_fault_command(&self, node: NodeId, name: &str, step: Step) -> Option<Result<String, ActionError>> {
        self.run_subject_command(node, name, step).await
    }

    fn use_upgrade(&self, node: NodeId) -> HarnessResult<()> {
        self.switch_to_upgrade(node)
    }

    async fn block(&self, evidence: &mut Evidence, pairs: &BTreeSet<Pair>) -> HarnessResult<bool> {
        let pairs = pairs.clone();
        self.run_blocking(evidence, move |machine, evidence| machine.tools.partitions.block(evidence, pairs)).await
    }

    async fn dropped(&self) -> HarnessResult<BTreeMap<Pair, u64>> {
        lock(&self.tools).partitions.dropped().cloned()
    }

    async fn send_probes(&self, pairs: &[Pair]) -> HarnessResult<()> {
        self.probe(pairs, &PacketFilter::default()).await
    }

    async fn set_filter(&self, evidence: &mut Evidence, pairs: &[Pair], filter: &PacketFilter) -> HarnessResult<()> {
        let pairs = pairs.to_vec();
        let filter = filter.clone();
        self.run_blocking(evidence, move |machine, evidence| {
            machine.tools.partitions.set_filter(evidence, pairs, filter)
        })
        .await
    }

    async fn probe_filter(&self, pairs: &[Pair], filter: &PacketFilter) -> HarnessResult<()> {
        self.probe(pairs, filter).await
    }

    async fn silence(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<()> {
        self.turn_off(evidence, nodes)
    }

    async fn change_addresses(&self, evidence: &mut Evidence, nodes: &[NodeId], swap: bool) -> HarnessResult<bool> {
        self.move_nodes(evidence, nodes.to_vec(), swap).await
    }

    fn update_names(&self, nodes: &[NodeId]) {
        if let Some(network) = &self.network {
            for &node in nodes {
                network.names.publish(node);
            }
        }
    }

    async fn set_lookups(
        &self,
        evidence: &mut Evidence,
        nodes: &[NodeId],
        failure: Option<LookupFailure>,
    ) -> HarnessResult<bool> {
        self.fail_lookups(evidence, nodes.to_vec(), failure).await
    }

    async fn limit_packet_size(&self, evidence: &mut Evidence, bytes: u16) -> HarnessResult<()> {
        let blocked = lock(&self.tools).partitions.obstructed();
        self.in_emulator(evidence, move |links, evidence| links.set_mtu(evidence, bytes, &blocked))
            .await?
            .map_err(|error| HarnessError(error.0))
    }

    async fn impair(
        &self,
        evidence: &mut Evidence,
        pairs: &[Pair],
        conditions: LinkConditions,
        blocked: &BTreeSet<Pair>,
    ) -> HarnessResult<Result<(), ActionError>> {
        let pairs = pairs.to_vec();
        let blocked = blocked | &lock(&self.tools).partitions.obstructed();
        self.in_emulator(evidence, move |links, evidence| links.inject(evidence, &pairs, conditions, &blocked)).await
    }

    async fn restore_links(&self, evidence: &mut Evidence, blocked: &BTreeSet<Pair>) -> HarnessResult<()> {
        let blocked = blocked | &lock(&self.tools).partitions.obstructed();
        self.in_emulator(evidence, move |links, evidence| links.heal(evidence, &blocked))
            .await?
            .map_err(|error| HarnessError(error.0))
    }

    async fn disrupt_connections(
        &self,
        evidence: &mut Evidence,
        pairs: &[Pair],
        disruption: Disruption,
    ) -> HarnessResult<Result<(), ActionError>> {
        let pairs = pairs.to_vec();
        self.in_emulator(evidence, move |links, evidence| links.disrupt(evidence, &pairs, disruption)).await
    }

    async fn restore_connections(&self, evidence: &mut Evidence) -> HarnessResult<()> {
        self.in_emulator(evidence, BadLinks::end_disruption).await?.map_err(|error| HarnessError(error.0))
    }

    async fn empty_disk(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        self.run_blocking(evidence, move |machine, evidence| machine.empty_disk(evidence, node)).await
    }

    async fn back_up_disk(&self, fault: &str, node: NodeId) -> HarnessResult<()> {
        let time = self.now();
        let unused = &mut Evidence::new(fault, Step::Inject);
        let backup = self.run_blocking(unused, move |machine, _| machine.back_up_disk(node)).await?;
        lock(&self.backups).add(fault, node, time, backup);
        Ok(())
    }

    fn backup_time(&self, fault: &str, node: NodeId) -> Option<u64> {
        lock(&self.backups).time(fault, node)
    }

    async fn restore_disk(&self, evidence: &mut Evidence, fault: &str, node: NodeId) -> HarnessResult<u64> {
        let upgraded_at = lock(&self.upgraded_at).get(&node).copied();
        if let Some(operator) = self.operator.as_ref()
            && self.backup_time(fault, node) < upgraded_at
        {
            operator.repeat_upgrade(node);
        }

        let backup = lock(&self.backups).take(fault, node)?;
        self.run_blocking(evidence, move |machine, evidence| machine.restore_disk(evidence, node, backup)).await
    }

    async fn is_empty(&self, evidence: &mut Evidence, node: NodeId) -> HarnessResult<bool> {
        let is_empty = move |machine: &mut MachineTools<'_>, evidence: &mut Evidence| {
            let found =
                contents(&machine.disk(node)?).map_err(|error| failed(&format!("the disk of {node}"), error))?;
            evidence.number("files_before_start", found.files);
            evidence.say(match found.files {
                0 => format!("The disk of {node} was still empty when the node restarted."),
                files => format!("The disk of {node} contained {files} files again before the node restarted."),
            });
            Ok(found.files == 0)
        };
        self.run_blocking(evidence, is_empty).await
    }

    async fn set_disks(&self, nodes: &[NodeId], mode: DiskMode) -> HarnessResult<Option<Syncs>> {
        let Some(disks) = self.emulated_disks(nodes) else { return Ok(None) };
        let mut syncs = Syncs::default();
        for disk in disks {
            syncs = syncs.and(disk.set_mode(mode).map_err(|error| failed("a disk", error))?);
        }
        Ok(Some(syncs))
    }

    fn disk_failure_mode(&self) -> FailureMode {
        let disk = self.nodes.all().into_iter().find_map(|node| served(&self.nodes, node));
        disk.map_or(FailureMode::Permanent, |disk| disk.options().failure_mode)
    }

    fn has_waiting_syncs(&self, nodes: &[NodeId]) -> bool {
        self.emulated_disks(nodes).is_some_and(|disks| disks.iter().any(|disk| disk.has_waiting_syncs()))
    }

    fn has_unsynced(&self, nodes: &[NodeId]) -> bool {
        self.emulated_disks(nodes).is_some_and(|disks| disks.iter().any(|disk| disk.has_unsynced()))
    }

    async fn cut_power(&self, evidence: &mut Evidence, nodes: &[NodeId], torn: Option<u64>) -> HarnessResult<bool> {
        let nodes = nodes.to_vec();
        let needs_files = self.needs_files;
        self.run_blocking(evidence, move |machine, evidence| machine.cut_power(evidence, &nodes, torn, needs_files))
            .await
    }

    async fn damage_disk(&self, evidence: &mut Evidence, node: NodeId, seed: u64) -> HarnessResult<u64> {
        let damage = move |machine: &mut MachineTools<'_>, evidence: &mut Evidence| {
            let locations =
                damage(&machine.disk(node)?, seed).map_err(|error| failed(&format!("the disk of {node}"), error))?;
            evidence.say(format!("Corrupted {locations} locations on the disk of {node}."));
            Ok(locations)
        };
        self.run_blocking(evidence, damage).await
    }

    async fn skew_clocks(&self, evidence: &mut Evidence, clocks: &[ClockSkew]) -> HarnessResult<()> {
        if self.operator.is_some() {
            let clocks = clocks.to_vec();
            return self
                .run_blocking(evidence, move |machine, evidence| machine.skew_process_clocks(evidence, &clocks))
                .await;
        }
        let reference_ns = nanoseconds_now();
        for &ClockSkew { node, offset_ns, drift_ppb } in clocks {
            let written = Correction { offset_ns, drift_ppb, reference_ns }.write(self.clock_file(node)?);
            written.map_err(|error| failed(&format!("the clock correction of {node}"), error))?;
            evidence.say(format!(
                "The wall clock of {node} was set to an offset of {offset_ns} ns and a drift of {drift_ppb} ppb."
            ));
        }
        Ok(())
    }

    async fn set_clocks_right(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> HarnessResult<bool> {
        if self.operator.is_some() {
            let nodes = nodes.to_vec();
            return self
                .run_blocking(evidence, move |machine, evidence| machine.set_clocks_right(evidence, &nodes))
                .await;
        }
        let mut held = true;
        for &node in nodes {
            match fs::remove_file(self.clock_file(node)?) {
                Ok(()) => {}
                // The file was removed externally, so the fault did not last until now.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    held = false;
                    evidence.say(format!("The clock skew of {node} had already been removed."));
                }
                Err(error) => return Err(failed(&format!("the clock correction of {node}"), error)),
            }
        }
        Ok(held)
    }
}

fn nanoseconds_now() -> u64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since_epoch.as_nanos()).unwrap_or(u64::MAX)
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn harness_error(error: impl std::fmt::Display) -> HarnessError {
    HarnessError(error.to_string())
}

fn failed(what: &str, error: impl std::fmt::Display) -> HarnessError {
    HarnessError(format!("{what}: {error}"))
}

/// Returns the disk of a node, unless it is a plain directory.
fn served(nodes: &Nodes, node: NodeId) -> Option<Arc<Disk>> {
    match nodes.places(node)?.disk {
        DiskPlace::Served(disk) => Some(disk),
        DiskPlace::Plain(_) => None,
    }
}

/// Returns as soon as a write is acknowledged, or after a timeout. This spins, because data that
/// was acknowledged too early reaches the disk within a fraction of a millisecond.
fn wait_for_acknowledgement(recorder: &Recorder) {
    let begun = Instant::now();
    let before = recorder.acknowledged_writes();
    while recorder.acknowledged_writes() == before && begun.elapsed() < ACKNOWLEDGEMENT_TIMEOUT {
        std::hint::spin_loop();
    }
}

#[cfg(test)]
#[path = "machine_tests.rs"]
mod tests;
