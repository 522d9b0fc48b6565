//! The model store: replicas that merge timestamped writes, with anti-entropy and an optional leader.
//!
//! An operation takes effect at one instant on the replicas that it reaches. [`Store::tick`] does the background
//! work. The store notes the first effect of its bug from its own state, and shares no code with the checkers.

mod disks;
mod election;
mod network;
mod node;
mod operator;
mod repair;
mod requests;
mod scans;
mod siblings;
mod views;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::resume_unwind;
use std::sync::{Arc, Mutex, MutexGuard, TryLockError};
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;
use tokio::time::Instant;

use self::election::Election;
use self::network::Network;
use self::node::{Cell, Node, Process};
pub(crate) use self::node::{Disk, Key, Token, Write};
pub(crate) use self::requests::{Reception, is_write};
use crate::bug::{Bug, Onset};
use crate::case::Case;
use crate::design::{DataType, Storage};

/// The interval of the background work.
pub(crate) const TICK: Duration = Duration::from_millis(25);
/// The interval at which a node with [`Bug::NoFsync`] syncs its disk.
const FLUSH_INTERVAL: Duration = Duration::from_secs(5);
/// The longest time for which a node with an empty disk waits before it asks for data.
const JOIN_DELAY_MAX: Duration = Duration::from_secs(1);
/// The node that the bugs of a single node affect.
const SECOND_NODE: NodeId = NodeId(2);
/// The size of the largest value that [`Bug::LargeValuesNotSynced`] syncs.
const SMALL_VALUE_MAX: usize = 500;
/// The time after a kill in which another one triggers [`Bug::SecondCrashIsFatal`].
const SECOND_CRASH_WITHIN: Duration = Duration::from_secs(3);
/// A time that no run reaches.
const NEVER: Duration = Duration::from_secs(1 << 30);

/// The store, shared by the clients and the machine.
#[derive(Clone)]
pub(crate) struct SharedStore(Arc<Mutex<Store>>);

impl SharedStore {
    /// Starts all nodes with empty disks.
    pub(crate) fn start(case: &Case, parameters: &BTreeMap<String, String>) -> SharedStore {
        let mut store = Store {
            case: *case,
            snapshot_every: parameters.get("snapshot_every").and_then(|it| it.parse().ok()).unwrap_or(usize::MAX),
            has_hints: parameters.get("hints").is_none_or(|hints| hints == "true"),
            began: Instant::now(),
            now: Duration::ZERO,
            ticked_at: Duration::ZERO,
            nodes: (0..case.design.nodes).map(|_| Node::default()).collect(),
            network: Network::new(case.seed),
            election: Election::default(),
            keys: BTreeMap::new(),
            last_stamp: 0,
            promised: BTreeMap::new(),
            hint: None,
            hurt_at: None,
            shed_writes: 0,
            effect: None,
            effect_times: Vec::new(),
            skipped_repairs: BTreeSet::new(),
        };
        for node in store.ids() {
            store.start(node);
        }
        SharedStore(Arc::new(Mutex::new(store)))
    }

    /// Returns the store at the current time. A run has one thread, so waiting for the lock would be a deadlock.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Store> {
        let mut store = match self.0.try_lock() {
            Ok(store) => store,
            Err(TryLockError::WouldBlock) => panic!("the store is already in use"),
            // The first panic has printed its message, and this ends the other tasks silently.
            Err(TryLockError::Poisoned(_)) => resume_unwind(Box::new("the store has panicked")),
        };
        store.now = store.began.elapsed();
        store
    }
}

/// The state of all nodes.
pub(crate) struct Store {
    case: Case,
    snapshot_every: usize,
    has_hints: bool,
    began: Instant,
    /// The time since `began`.
    now: Duration,
    ticked_at: Duration,
    nodes: Vec<Node>,
    pub(crate) network: Network,
    election: Election,
    /// The number of each key.
    keys: BTreeMap<String, Key>,
    last_stamp: u64,
    /// The newest write of each cell that a client has seen acknowledged or has read.
    promised: BTreeMap<Cell, Write>,
    /// The stale write that [`Bug::HintFlaps`] delivers again and again.
    hint: Option<(NodeId, Write)>,
    /// The time of the first partition or restart.
    hurt_at: Option<Duration>,
    /// The number of writes that [`Bug::ShedsWrites`] has seen.
    shed_writes: u64,
    effect: Option<(Instant, String)>,
    effect_times: Vec<Instant>,
    /// The stamps of the writes that a repair has left out on each node.
    skipped_repairs: BTreeSet<(NodeId, u64)>,
}

impl Store {
    /// Does the background work that is due.
    pub(crate) fn tick(&mut self) {
        if !self.network.blocked.is_empty() {
            self.hurt_at.get_or_insert(self.now);
        }
        if self.suffers(Bug::LeavesRing) {
            self.note_effect(format!("{SECOND_NODE} left the ring"));
        }
        self.continue_slow_syncs();
        self.deliver_pushes();
        self.elect();
        for node in self.ids() {
            if self.is_active(node) {
                self.execute_late_writes(node);
                self.repair(node);
                if self.case.design.data_type == DataType::Membership {
                    self.probe_members(node);
                }
            }
        }
        self.damage_replicas();
        if self.is_due(FLUSH_INTERVAL) {
            for node in self.nodes.iter_mut().filter(|node| !node.holds_syncs) {
                node.disk.sync();
            }
        }
        self.ticked_at = self.now;
    }

    /// Starts a node. Returns `false` if it was already running.
    pub(crate) fn start(&mut self, node: NodeId) -> bool {
        if self.runs(node) {
            return false;
        }
        if self.node(node).starts > 0 {
            self.hurt_at.get_or_insert(self.now);
        }
        let timing = self.case.timing;
        let hangs = (self.has(Bug::HangsAtRestart) && self.node(node).starts > 0) || self.node(node).is_ruined;
        if hangs {
            self.note_effect(format!("{node} never finished its start"));
        }

        let ready_at = if hangs { NEVER } else { self.now + timing.start };
        let join_delay = timing.repair_interval.min(JOIN_DELAY_MAX);
        let first_round = if self.node(node).disk.has_joined { ready_at } else { ready_at + join_delay };
        let process = Process::new(ready_at, first_round, self.peers(node));
        self.node_mut(node).process = Some(process);
        self.node_mut(node).starts += 1;
        self.node_mut(node).disk.is_formatted = true;
        // The log may have become shorter, so the peers read it again.
        for peer in self.nodes.iter_mut().filter_map(|peer| peer.process.as_mut()) {
            let was_known = peer.cursors.remove(&node).is_some();
            peer.restarted_peers.extend(was_known.then_some(node));
        }
        true
    }

    /// Ends a node's process. Returns `false` if it was not running.
    pub(crate) fn kill(&mut self, node: NodeId) -> bool {
        if self.case.design.storage == Storage::Memory {
            self.wipe(node);
        }
        self.suffer_kill(node);
        self.node_mut(node).process.take().is_some()
    }

    /// Applies the bugs that damage the disk of a node when it is killed.
    fn suffer_kill(&mut self, node: NodeId) {
        let now = self.now;
        let was_killed_recently =
            self.node_mut(node).killed_at.replace(now).is_some_and(|at| now < at + SECOND_CRASH_WITHIN);
        match self.case.bug {
            Some(Bug::SecondCrashIsFatal) => self.node_mut(node).is_ruined |= was_killed_recently,
            Some(Bug::FlushIsNotAtomic) => self.node_mut(node).is_ruined |= self.node(node).is_flushing,
            Some(Bug::SnapshotIsPartial) => {
                let first_kept = self.node(node).disk.writes().saturating_sub(self.snapshot_every);
                let discarded = self.node_mut(node).disk.discard(|position, _| position < first_kept);
                self.note_lost_writes(&discarded);
            }
            _ => {}
        }
    }

    /// Erases a node's data.
    pub(crate) fn wipe(&mut self, node: NodeId) {
        self.node_mut(node).wiped_after = self.last_stamp;
        self.replace_disk(node, Disk::default());
    }

    /// Gives a node another disk, and returns its former disk.
    pub(crate) fn replace_disk(&mut self, node: NodeId, disk: Disk) -> Disk {
        let former = std::mem::replace(&mut self.node_mut(node).disk, disk);
        self.note_lost_writes(&former.log);
        former
    }

    /// Discards the unsynced writes of some stopped nodes, and returns their number.
    pub(crate) fn discard_unsynced(&mut self, nodes: &[NodeId]) -> usize {
        let mut discarded = Vec::new();
        for &node in nodes {
            self.node_mut(node).holds_syncs = false;
            discarded.extend(self.node_mut(node).disk.discard_unsynced());
            if self.has(Bug::LargeValuesNotSynced) {
                let is_large = |write: &Write| write.value.as_str().is_some_and(|text| text.len() > SMALL_VALUE_MAX);
                discarded.extend(self.node_mut(node).disk.discard(|_, write| is_large(write)));
            }
        }
        self.note_lost_writes(&discarded);
        discarded.len()
    }

    /// Notes an effect if a fault has `discarded` the last copy of a write that a client relies on.
    fn note_lost_writes(&mut self, discarded: &[Write]) {
        let is_lost = |write: &Write| {
            self.promised.get(&write.cell) == Some(write)
                && self.nodes.iter().all(|node| node.disk.lacks(write))
                && self.nodes.iter().any(|node| *node.disk.value(write.cell) != write.value)
                && !self.network.pushes.iter().any(|push| push.write == *write && self.runs(push.to))
        };
        if discarded.iter().any(is_lost) {
            self.note_effect("a fault destroyed the last copy of an acknowledged write".to_owned());
        }
    }

    pub(crate) fn runs(&self, node: NodeId) -> bool {
        self.node(node).process.is_some()
    }

    /// Returns whether a node has written anything to its disk.
    pub(crate) fn has_files(&self, node: NodeId) -> bool {
        self.case.design.storage == Storage::Disk && self.node(node).disk.is_formatted
    }

    pub(crate) fn has(&self, bug: Bug) -> bool {
        self.case.bug == Some(bug)
    }

    /// Returns whether a bug that needs a fault has begun.
    fn suffers(&self, bug: Bug) -> bool {
        self.has(bug) && self.hurt_at.is_some()
    }

    /// Records that the store has done something that a correct store never does. Only the first effect keeps its description.
    pub(crate) fn note_effect(&mut self, description: String) {
        self.effect.get_or_insert((self.began + self.now, description));
        self.effect_times.push(self.began + self.now);
    }

    /// Records that a node still lacks a write. The cause is the fault at the time of that write, unless a wipe has erased it.
    fn note_missed_write(&mut self, node: NodeId, write: &Write, description: String) {
        let was_erased = write.stamp <= self.node(node).wiped_after;
        self.effect.get_or_insert((self.began + self.now, description));
        self.effect_times.push(self.began + if was_erased { self.now } else { Duration::from_micros(write.stamp) });
    }

    /// Describes the first effect. Its time counts from `load_began`, like the times in the history.
    pub(crate) fn effect(&self, load_began: Option<Instant>) -> Option<String> {
        let (time, description) = self.effect.as_ref()?;
        Some(match load_began.and_then(|began| time.checked_duration_since(began)) {
            Some(time) => format!("{description} at {:.3} s", time.as_secs_f64()),
            None => format!("{description} before the workload"),
        })
    }

    /// Returns the times since `load_began` at which a fault has triggered the bug.
    pub(crate) fn trigger_times(&self, load_began: Option<Instant>) -> Vec<Duration> {
        let times = match self.case.bug.and_then(Bug::onset) {
            None => Vec::new(),
            Some(Onset::FirstDisruption) => Vec::from_iter(self.hurt_at.map(|time| self.began + time)),
            Some(Onset::FirstEffect) => Vec::from_iter(self.effect_times.first().copied()),
            Some(Onset::EachEffect) => self.effect_times.clone(),
        };
        Vec::from_iter(times.into_iter().filter_map(|time| time.checked_duration_since(load_began?)))
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.case.design.nodes).map(NodeId)
    }

    pub(crate) fn node(&self, node: NodeId) -> &Node {
        &self.nodes[usize::from(node.0) - 1]
    }

    pub(crate) fn node_mut(&mut self, node: NodeId) -> &mut Node {
        &mut self.nodes[usize::from(node.0) - 1]
    }

    fn peers(&self, node: NodeId) -> Vec<NodeId> {
        self.ids().filter(|peer| *peer != node).collect()
    }

    /// Returns whether work with this interval is due in the current tick.
    fn is_due(&self, interval: Duration) -> bool {
        self.now.as_millis() / interval.as_millis() > self.ticked_at.as_millis() / interval.as_millis()
    }

    /// Returns whether a node has started, and is neither paused nor waiting for its disk.
    fn is_active(&self, node: NodeId) -> bool {
        let state = self.node(node);
        let is_running = state.process.as_ref().is_some_and(|it| !it.is_paused && it.ready_at <= self.now);
        is_running && (self.has(Bug::NoFsync) || !state.disk.has_unsynced())
    }

    /// Returns whether a node is active and has its data.
    fn is_serving(&self, node: NodeId) -> bool {
        let refusal = self.case.timing.refusal.filter(|_| node == SECOND_NODE);
        let refuses = refusal.is_some_and(|(from, to)| (from..to).contains(&self.now));
        self.is_active(node) && !refuses && (self.node(node).disk.has_joined || self.has(Bug::ServesWhileJoining))
    }

    /// Returns whether a node can expect answers from a serving node, as a perfect failure detector would report.
    fn is_available_to(&self, from: NodeId, to: NodeId) -> bool {
        self.is_serving(to) && self.network.connects(from, to)
    }

    /// Sends a request and its response, and returns whether both arrived.
    fn call(&mut self, from: NodeId, to: NodeId) -> bool {
        let request = (Endpoint::Node(from), Endpoint::Node(to));
        let response = (Endpoint::Node(to), Endpoint::Node(from));
        self.network.transmit(request).is_some() && self.is_active(to) && self.network.transmit(response).is_some()
    }

    /// Returns whether a node stores a key. The replicas of a key are consecutive nodes.
    fn is_replica(&self, node: NodeId, key: Key) -> bool {
        let design = &self.case.design;
        let has_left = node == SECOND_NODE && self.suffers(Bug::LeavesRing);
        !has_left && (key.0 + u32::from(node.0)) % u32::from(design.nodes) < u32::from(design.replicas)
    }

    /// Stores a write at a node, unless the node has a newer one.
    fn merge(&mut self, node: NodeId, write: &Write) {
        let syncs_at_once = !self.has(Bug::NoFsync) && !self.node(node).holds_syncs;
        let disk = &mut self.node_mut(node).disk;
        if disk.lacks(write) {
            disk.put(write.clone());
            if syncs_at_once {
                disk.sync();
            }
        }
    }
}
