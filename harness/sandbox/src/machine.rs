//! What can be done to real processes, their network, disks and clocks, with the evidence that it was.
//!
//! Invariants: **a change of the blocked pairs is one atomic kernel transaction**; nothing here takes its own success for granted: it reads
//! back from the kernel, and looks at the processes.
//!
//! | primitive | evidence |
//! |---|---|
//! | kill, cut power | the process's status says signal 9; what the disk had not synced |
//! | terminate | ended within the time for it, our own nodes with exit code 0 |
//! | pause | all threads stopped; CPU time the same at the end as at the start |
//! | block | the kernel's set, read back; packets dropped, by pair |
//! | bad links | packets held, lost and doubled; no rule left, nothing held, probes quick ([`super::links`]) |
//!
//! What blocks does so on a thread of its own, one thing after the other.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use async_trait::async_trait;
use futures::future::LocalBoxFuture;
use hearsay_core::{ClientRequest, ClientResponse, NodeId};
use hearsay_node::clock_correction::Correction;

use super::addresses;
use super::firewall::{AddressPair, Firewall};
use super::links::BadLinks;
use super::node_disk::{contents, damage, empty};
use super::observer::Observer;
use super::process::{DiskPlace, Ended, Nodes, ProcessError};
use super::process_clock;
use crate::Operator;
use crate::disk::{Disk, Loss};
use crate::recorder::Recorder;
use hearsay_faults::link::LinkConditions;
use hearsay_faults::{
    ClockSkew, DiskMode, Done, Evidence, HarnessError, KillTime, Pair, PausedProcess, Primitives, Reading, Syncs,
    micros,
};

/// How long a node may take to end after it was asked to, unless the run says otherwise.
const LEAVE_WITHIN: Duration = Duration::from_secs(10);
/// Longest wait, before a kill, for the acknowledgement that it strikes after.
const STRIKE_WITHIN: Duration = Duration::from_millis(100);
/// CPU time that may pass between the look that found all threads stopped and the kernel's last bookkeeping of it.
const CPU_SLACK_NS: u64 = 1_000_000;

/// The machine that nodes run on, as the harness has it in hand.
pub struct Machine {
    began: Mutex<Instant>,
    nodes: Nodes,
    tools: Arc<Mutex<Tools>>,
    /// The nodes' words, along the harness's own path and along that of the clients.
    observers: Option<[Arc<Observer>; 2]>,
    /// Who knows of nodes that say nothing of themselves.
    operator: Option<Arc<dyn Operator>>,
    /// Where each node looks for the correction of its wall clock.
    clock_files: BTreeMap<NodeId, PathBuf>,
    leave_within: Duration,
    recorder: Arc<OnceLock<Recorder>>,
}

struct Tools {
    firewall: Box<dyn Firewall>,
    /// Or why this machine has none.
    links: Result<BadLinks, String>,
}

impl Machine {
    /// One with a firewall that blocks nothing, and these nodes.
    pub fn new(firewall: Box<dyn Firewall>, nodes: Nodes) -> Machine {
        let links = Err("link faults are not enabled for this run".to_owned());
        Machine {
            began: Mutex::new(Instant::now()),
            nodes,
            tools: Arc::new(Mutex::new(Tools { firewall, links })),
            observers: None,
            operator: None,
            clock_files: BTreeMap::new(),
            leave_within: LEAVE_WITHIN,
            recorder: Arc::default(),
        }
    }

    /// The same, with links that can be made bad; an error is why this machine can't, with the mend: such faults are then left out, and the
    /// evidence says so.
    pub fn with_links(self, links: Result<BadLinks, String>) -> Machine {
        lock(&self.tools).links = links;
        self
    }

    /// The same, with nodes that can be asked: along the harness's own path, and along that of the clients.
    pub fn with_observers(self, own: Arc<Observer>, clients: Arc<Observer>) -> Machine {
        Machine { observers: Some([own, clients]), ..self }
    }

    /// The same, with nodes that say nothing of themselves.
    pub fn with_operator(self, operator: Arc<dyn Operator>) -> Machine {
        Machine { operator: Some(operator), ..self }
    }

    /// The same, with wall clocks that can be put off.
    pub fn with_clock_files(self, clock_files: BTreeMap<NodeId, PathBuf>) -> Machine {
        Machine { clock_files, ..self }
    }

    /// How long a node may take to end after it was asked to.
    pub fn with_leave_within(self, leave_within: Duration) -> Machine {
        Machine { leave_within, ..self }
    }

    /// From now on time is counted as this recorder does, and acknowledgements are heard of.
    pub(super) fn follow(&self, recorder: &Recorder) {
        *lock(&self.began) = recorder.start();
        let first = self.recorder.set(recorder.clone());
        assert!(first.is_ok(), "a run has one history");
    }

    /// Does what takes its time on a thread of its own.
    async fn act<T: Send + 'static>(
        &self,
        evidence: &mut Evidence,
        act: impl FnOnce(&mut MachineTools<'_>, &mut Evidence) -> Done<T> + Send + 'static,
    ) -> Done<T> {
        let (tools, nodes) = (Arc::clone(&self.tools), self.nodes.clone());
        let mut noted = evidence.clone();
        let acted = tokio::task::spawn_blocking(move || {
            let mut tools = lock(&tools);
            let result = act(&mut MachineTools { tools: &mut tools, nodes: &nodes }, &mut noted);
            (result, noted)
        });
        let (result, noted) = acted.await.map_err(|error| failed("a fault's thread stopped unexpectedly", error))?;
        *evidence = noted;
        result
    }

    fn clock_file(&self, node: NodeId) -> Done<&Path> {
        let missing = || HarnessError(format!("{node} was started without a clock correction file"));
        self.clock_files.get(&node).map(PathBuf::as_path).ok_or_else(missing)
    }

    fn served(&self, nodes: &[NodeId]) -> Option<Vec<Arc<Disk>>> {
        nodes.iter().map(|&node| served(&self.nodes, node)).collect()
    }
}

/// The tools, in use.
pub(super) struct MachineTools<'a> {
    tools: &'a mut Tools,
    pub(super) nodes: &'a Nodes,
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

    fn nodes_tell(&self) -> bool {
        self.operator.is_none()
    }

    async fn ask(&self, node: NodeId, request: ClientRequest) -> Result<ClientResponse, String> {
        let [own, _] = self.observers.as_ref().ok_or("this environment cannot query nodes")?;
        own.ask(node, &request).await
    }

    async fn reach(&self, node: NodeId) -> Result<(), String> {
        if let Some(operator) = &self.operator {
            return operator.serves(node).await;
        }
        let [_, clients] = self.observers.as_ref().ok_or("this environment cannot query nodes")?;
        clients.ask(node, &ClientRequest::Status).await.map(drop)
    }

    async fn leader(&self) -> Option<NodeId> {
        self.operator.as_ref()?.leader().await
    }

    fn decommission(&self, node: NodeId) -> Option<LocalBoxFuture<'_, Result<(), String>>> {
        Some(self.operator.as_ref()?.decommission(node)?)
    }

    async fn read_clock(&self, node: NodeId) -> Result<Reading, String> {
        if self.operator.is_some() {
            let pid = self.nodes.pid(node).ok_or_else(|| format!("{node} is not running"))?;
            let offset_ns = process_clock::offset_ns(pid).map_err(|error| error.to_string())?;
            let now_ns = nanoseconds_now();
            return Ok(Reading::between(now_ns, now_ns.saturating_add_signed(offset_ns), now_ns));
        }
        let [own, _] = self.observers.as_ref().ok_or("this environment cannot query nodes")?;
        own.clock(node).await
    }

    fn runs(&self, node: NodeId) -> bool {
        self.nodes.pid(node).is_some()
    }

    async fn start(&self, evidence: &mut Evidence, node: NodeId) -> Done<bool> {
        let start = move |hands: &mut MachineTools<'_>, evidence: &mut Evidence| {
            let began = Instant::now();
            let started = hands.nodes.start(node);
            evidence.took(began.elapsed());
            match started {
                Ok(pid) => {
                    evidence.number(format!("{node}_pid"), u64::from(pid));
                    evidence.say(format!(
                        "{node} is running as process {pid} (start number {}).",
                        hands.nodes.starts(node)
                    ));
                    Ok(true)
                }
                Err(ProcessError::Running(_)) => Ok(false),
                Err(error) => Err(of(error)),
            }
        };
        self.act(evidence, start).await
    }

    async fn kill(&self, evidence: &mut Evidence, nodes: &[NodeId], moment: KillTime) -> Done<bool> {
        let (nodes, recorder) = (nodes.to_vec(), Arc::clone(&self.recorder));
        let kill = move |hands: &mut MachineTools<'_>, evidence: &mut Evidence| {
            if let (KillTime::Acknowledged, Some(recorder)) = (moment, recorder.get()) {
                wait_for_acknowledgement(recorder);
            }
            hands.kill(evidence, &nodes, || {})
        };
        self.act(evidence, kill).await
    }

    async fn terminate(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> Done<bool> {
        let (nodes, within, is_ours) = (nodes.to_vec(), self.leave_within, self.operator.is_none());
        self.act(evidence, move |hands, evidence| hands.terminate(evidence, &nodes, within, is_ours)).await
    }

    fn may_end(&self, node: NodeId, may: bool) -> Done<()> {
        self.nodes.may_end(node, may).map_err(of)
    }

    async fn pause(&self, evidence: &mut Evidence, node: NodeId) -> Done<Option<PausedProcess>> {
        let pause = move |hands: &mut MachineTools<'_>, evidence: &mut Evidence| match hands.nodes.pause(node) {
            Ok(seen) => {
                hands.tools.links.iter().for_each(|links| links.pauses(node));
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
            Err(error) => Err(of(error)),
        };
        self.act(evidence, pause).await
    }

    async fn stood_still(&self, evidence: &mut Evidence, node: NodeId, since: PausedProcess) -> Done<Option<bool>> {
        if self.nodes.pid(node).map(u64::from) != Some(since.process) {
            return Ok(None);
        }
        let (stopped, threads, cpu_ns) = self.nodes.look(node).map_err(of)?;
        let used = cpu_ns.saturating_sub(since.used);
        evidence.number(format!("{node}_cpu_while_paused_ns"), used);
        evidence.say(format!(
            "{node}: {stopped} of {threads} threads were still stopped at the end of the pause, and the process \
             used {used} ns of CPU time during it."
        ));
        Ok(Some(stopped == threads && used <= CPU_SLACK_NS))
    }

    async fn resume(&self, evidence: &mut Evidence, node: NodeId) -> Done<bool> {
        let resume = move |hands: &mut MachineTools<'_>, evidence: &mut Evidence| match hands.nodes.proceed(node) {
            Ok(seen) => {
                hands.tools.links.iter().for_each(|links| links.goes_on(node));
                evidence.number(format!("{node}_running_us"), micros(seen.took));
                Ok(true)
            }
            Err(ProcessError::Unmoved { state, .. }) => {
                evidence.say(format!("{node} {state}."));
                Ok(false)
            }
            Err(error) => Err(of(error)),
        };
        self.act(evidence, resume).await
    }

    async fn block(&self, evidence: &mut Evidence, pairs: &BTreeSet<Pair>) -> Done<bool> {
        let wanted: BTreeSet<AddressPair> = pairs.iter().map(to_addresses).collect();
        let block = move |hands: &mut MachineTools<'_>, evidence: &mut Evidence| {
            let firewall = &mut hands.tools.firewall;
            let began = Instant::now();
            firewall.apply(&wanted).map_err(of)?;
            evidence.took(began.elapsed());
            let as_wanted = firewall.blocked().map_err(of)? == wanted;
            evidence.say(format!(
                "One {} transaction took {} us. The rules read back from the kernel {}.",
                firewall.name(),
                evidence.took_us,
                if as_wanted { "match" } else { "do NOT match" },
            ));
            Ok(as_wanted)
        };
        self.act(evidence, block).await
    }

    async fn dropped(&self) -> Done<BTreeMap<Pair, u64>> {
        let drops = lock(&self.tools).firewall.drops().map_err(of)?;
        let named = |((from, to), count)| Some(((addresses::owner(from)?, addresses::owner(to)?), count));
        Ok(drops.into_iter().filter_map(named).collect())
    }

    async fn impair(
        &self,
        evidence: &mut Evidence,
        pairs: &[Pair],
        conditions: LinkConditions,
        blocked: &BTreeSet<Pair>,
    ) -> Done<Result<(), String>> {
        let (pairs, blocked) = (pairs.to_vec(), blocked.clone());
        let impair = move |hands: &mut MachineTools<'_>, evidence: &mut Evidence| match &mut hands.tools.links {
            Ok(links) => links.inject(evidence, &pairs, conditions, &blocked).map(Ok).map_err(of),
            Err(reason) => Ok(Err(reason.clone())),
        };
        self.act(evidence, impair).await
    }

    async fn restore_links(&self, evidence: &mut Evidence, blocked: &BTreeSet<Pair>) -> Done<()> {
        let blocked = blocked.clone();
        let restore = move |hands: &mut MachineTools<'_>, evidence: &mut Evidence| {
            hands.tools.links.as_mut().expect("they were made bad here").heal(evidence, &blocked).map_err(of)
        };
        self.act(evidence, restore).await
    }

    async fn empty_disk(&self, evidence: &mut Evidence, node: NodeId) -> Done<bool> {
        let empty_disk = move |hands: &mut MachineTools<'_>, evidence: &mut Evidence| {
            let disk = hands.disk(node)?;
            let broken = |error: io::Error| failed(&format!("the disk of {node}"), error);
            let before = contents(&disk).map_err(broken)?;
            empty(&disk).map_err(broken)?;
            hands.nodes.power_off(node);
            let after = contents(&disk).map_err(broken)?;
            evidence.number("files_removed", before.files);
            evidence.number("bytes_removed", before.bytes);
            evidence.say(format!(
                "Removed {} files ({} bytes) from the disk of {node}; {} remain.",
                before.files, before.bytes, after.files
            ));
            Ok(before.files > 0 && after.files == 0)
        };
        self.act(evidence, empty_disk).await
    }

    async fn is_empty(&self, evidence: &mut Evidence, node: NodeId) -> Done<bool> {
        let is_empty = move |hands: &mut MachineTools<'_>, evidence: &mut Evidence| {
            let found = contents(&hands.disk(node)?).map_err(|error| failed(&format!("the disk of {node}"), error))?;
            evidence.number("files_before_start", found.files);
            evidence.say(match found.files {
                0 => format!("The disk of {node} was still empty when the node restarted."),
                files => format!("The disk of {node} contained {files} files again before the node restarted."),
            });
            Ok(found.files == 0)
        };
        self.act(evidence, is_empty).await
    }

    async fn set_disks(&self, nodes: &[NodeId], mode: DiskMode) -> Done<Option<Syncs>> {
        let Some(disks) = self.served(nodes) else { return Ok(None) };
        let mut met = Syncs::default();
        for disk in disks {
            met = met.and(disk.set_mode(mode).map_err(|error| failed("a disk", error))?);
        }
        Ok(Some(met))
    }

    fn has_unsynced(&self, nodes: &[NodeId]) -> bool {
        self.served(nodes).is_some_and(|disks| disks.iter().any(|disk| disk.has_unsynced()))
    }

    async fn cut_power(&self, evidence: &mut Evidence, nodes: &[NodeId], torn: Option<u64>) -> Done<bool> {
        let nodes = nodes.to_vec();
        self.act(evidence, move |hands, evidence| hands.cut_power(evidence, &nodes, torn)).await
    }

    async fn damage_disk(&self, evidence: &mut Evidence, node: NodeId, seed: u64) -> Done<u64> {
        let damage = move |hands: &mut MachineTools<'_>, evidence: &mut Evidence| {
            let places = match hands.disk(node)? {
                DiskPlace::Served(disk) => disk.damage(seed),
                DiskPlace::Plain(directory) => {
                    damage(&directory, seed).map_err(|error| failed(&format!("the disk of {node}"), error))?
                }
            };
            evidence.say(format!("Corrupted {places} locations on the disk of {node}."));
            Ok(places)
        };
        self.act(evidence, damage).await
    }

    async fn skew_clocks(&self, evidence: &mut Evidence, clocks: &[ClockSkew]) -> Done<()> {
        if self.operator.is_some() {
            let clocks = clocks.to_vec();
            return self.act(evidence, move |hands, evidence| hands.put_clocks_off(evidence, &clocks)).await;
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

    async fn set_clocks_right(&self, evidence: &mut Evidence, nodes: &[NodeId]) -> Done<bool> {
        if self.operator.is_some() {
            let nodes = nodes.to_vec();
            return self.act(evidence, move |hands, evidence| hands.set_clocks_right(evidence, &nodes)).await;
        }
        let mut held = true;
        for &node in nodes {
            match fs::remove_file(self.clock_file(node)?) {
                Ok(()) => {}
                // Somebody else took it back, so our fault did not hold until now.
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

impl MachineTools<'_> {
    fn disk(&self, node: NodeId) -> Done<DiskPlace> {
        self.nodes.places(node).map(|places| places.disk).ok_or_else(|| of(ProcessError::Unknown(node)))
    }

    /// Kills those that run; true when all of them did and died of it. `signalled` is done between the signals and the wait for the ends.
    fn kill(&mut self, evidence: &mut Evidence, nodes: &[NodeId], signalled: impl FnOnce()) -> Done<bool> {
        let (up, down): (Vec<NodeId>, Vec<NodeId>) =
            nodes.iter().copied().partition(|&node| self.nodes.pid(node).is_some());
        for node in &down {
            evidence.say(format!("{node} was not running, so there was nothing to kill."));
        }
        let began = Instant::now();
        let ended = match self.nodes.kill_and(&up, signalled) {
            Ok(ended) => ended,
            // It ended by itself since we looked; the stream of deaths has it.
            Err(ProcessError::NotRunning(node)) => {
                evidence.say(format!("{node} exited unexpectedly before it could be killed."));
                return Ok(false);
            }
            Err(error) => return Err(of(error)),
        };
        evidence.took(began.elapsed());
        let mut bit = down.is_empty() && !nodes.is_empty();
        for (node, Ended { pid, status, took }) in ended {
            self.tools.links.iter().for_each(|links| links.goes_on(node));
            evidence.number(format!("{node}_reaped_us"), micros(took));
            evidence
                .say(format!("{node} (process {pid}) exited with {status} and was reaped after {} us.", micros(took)));
            bit &= status.signal() == Some(9);
        }
        Ok(bit)
    }

    /// Asks nodes to end; true when all of them ran, and ended in time. Our own nodes do so with exit code 0; of other programs some say by
    /// theirs that a signal ended them.
    fn terminate(&mut self, evidence: &mut Evidence, nodes: &[NodeId], within: Duration, is_ours: bool) -> Done<bool> {
        let (up, down): (Vec<NodeId>, Vec<NodeId>) =
            nodes.iter().copied().partition(|&node| self.nodes.pid(node).is_some());
        let mut in_order = down.is_empty() && !nodes.is_empty();
        let began = Instant::now();
        let stopped = self.nodes.stop(&up, within);
        evidence.took(began.elapsed());
        let ended = match stopped {
            Ok(ended) => ended,
            // It ended by itself since we looked; the stream of deaths has it.
            Err(ProcessError::NotRunning(node)) => {
                evidence.say(format!("{node} exited unexpectedly before it could be asked to shut down."));
                return Ok(false);
            }
            Err(ProcessError::Unmoved { node, .. }) => {
                let left: Vec<NodeId> = up.iter().copied().filter(|&node| self.nodes.pid(node).is_some()).collect();
                self.nodes.kill(&left).map_err(of)?;
                let within = within.as_secs_f64();
                evidence.say(format!("{node} had not exited {within:.0} s after the shutdown request and was killed."));
                return Ok(false);
            }
            Err(error) => return Err(of(error)),
        };
        for node in down {
            evidence.say(format!("{node} was not running, so it could not shut down."));
        }
        for (node, Ended { pid, status, took }) in ended {
            evidence.number(format!("{node}_ended_us"), micros(took));
            evidence.say(format!(
                "{node} (process {pid}) exited with {status} {} us after the shutdown request.",
                micros(took)
            ));
            in_order &= status.success() || !is_ours;
        }
        Ok(in_order)
    }

    fn cut_power(&mut self, evidence: &mut Evidence, nodes: &[NodeId], torn: Option<u64>) -> Done<bool> {
        let disks: Vec<(NodeId, Arc<Disk>)> =
            nodes.iter().filter_map(|&node| Some((node, served(self.nodes, node)?))).collect();
        let mut cuts = Vec::new();
        let killed = self.kill(evidence, nodes, || cuts.extend(disks.iter().map(|(_, disk)| disk.cut())));
        // Also when a kill failed: no disk stays without power.
        cuts.resize_with(disks.len(), Default::default);
        let (mut all, mut syncs_held, mut held_for) = (Loss::default(), 0, Duration::ZERO);
        for ((node, disk), cut) in disks.iter().zip(cuts) {
            self.nodes.record_power_cut(*node);
            let loss = disk.restore(torn.map(|seed| seed ^ u64::from(node.0) << 32));
            let Loss { files, bytes_lost, bytes_kept, changes_lost, changes_kept } = loss;
            (syncs_held, held_for) = (syncs_held + cut.syncs_held, held_for.max(cut.held_for));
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
        evidence.number("syncs_held", syncs_held);
        evidence.number("held_us", micros(held_for));
        evidence.number("bytes_lost", all.bytes_lost);
        evidence.number("bytes_kept", all.bytes_kept);
        evidence.number("changes_lost", all.changes_lost);
        evidence.number("changes_kept", all.changes_kept);
        let struck = all.is_anything() || syncs_held > 0;
        if !struck {
            evidence.say("There was no unsynced data.");
        }
        Ok(killed && struck)
    }
}

fn nanoseconds_now() -> u64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since_epoch.as_nanos()).unwrap_or(u64::MAX)
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn of(error: impl std::fmt::Display) -> HarnessError {
    HarnessError(error.to_string())
}

fn failed(what: &str, error: impl std::fmt::Display) -> HarnessError {
    HarnessError(format!("{what}: {error}"))
}

fn to_addresses(&(from, to): &Pair) -> AddressPair {
    (addresses::endpoint(from), addresses::endpoint(to))
}

/// The disk of a node, if it can lose power.
fn served(nodes: &Nodes, node: NodeId) -> Option<Arc<Disk>> {
    match nodes.places(node)?.disk {
        DiskPlace::Served(disk) => Some(disk),
        DiskPlace::Plain(_) => None,
    }
}

/// Returns right after a client has heard that a write is durable, or after a while when none does. Spins, because what an early
/// acknowledgement puts at risk is on disk a fraction of a millisecond later.
fn wait_for_acknowledgement(recorder: &Recorder) {
    let begun = Instant::now();
    let before = recorder.acknowledged_writes();
    while recorder.acknowledged_writes() == before && begun.elapsed() < STRIKE_WITHIN {
        std::hint::spin_loop();
    }
}

#[cfg(test)]
#[path = "machine_tests.rs"]
mod tests;
