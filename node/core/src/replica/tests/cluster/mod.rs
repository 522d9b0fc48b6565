//! A deterministic in-memory cluster of replicas, disks and links, driven by one event queue.
//!
//! Disks sync with a delay, and a crash loses some or all unsynced writes. A write can therefore be
//! durable without having been acknowledged. Outputs are released in order, each after its durable
//! part is synced. On every release, the cluster asserts that acknowledged or returned data is
//! already on the disk.

mod durability;
mod inspect;
mod operations;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use std::println;

use rand::{Rng, RngExt};
use rand_chacha::ChaCha8Rng;

use crate::api::peer::causal::CausalMessage;
use crate::api::peer::{OperationId, PeerMessage};
use crate::common::rng::sub_stream;
use crate::replica::tests::prelude::*;
use crate::storage::causal::Update;
use crate::storage::disk_format;

const MS: u64 = 1_000_000;
const EPOCH_NS: u64 = 1_700_000_000_000_000_000;

enum ClusterEvent {
    Deadline { node: NodeId, start: u64 },
    Arrive { from: NodeId, to: NodeId, message: PeerMessage },
    Release { node: NodeId, start: u64 },
    Connect { from: NodeId, to: NodeId },
    LinkLost { a: NodeId, b: NodeId },
    LossNoticed { node: NodeId, peer: NodeId },
}

struct Pending {
    output: Output,
    at: u64,
}

#[derive(Default)]
struct Disk {
    entries: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl Disk {
    fn apply(&mut self, batch: WriteBatch) {
        self.entries.extend(batch.puts);
        for key in batch.deletes {
            self.entries.remove(&key);
        }
    }

    fn version(&self, key: &Key) -> Option<Version> {
        let store_key = disk_format::data_key(key);
        let value = self.entries.get(&store_key)?;
        let recovered = RecoveredState { entries: alloc::vec![(store_key, value.clone())] };
        let content = crate::storage::recovery::decode(recovered, Conflict::Lww);
        Some(content.expect("the node's own entry decodes").data.remove(0).1)
    }
}

struct SimNode {
    replica: Option<Replica>,
    /// The number of starts. Events scheduled before the latest start are ignored.
    start: u64,
    disk: Disk,
    pending: VecDeque<Pending>,
    armed: Option<u64>,
    /// The offset of the wall clock in nanoseconds.
    skew: i64,
    events: Vec<Event>,
    /// Outputs made so far.
    outputs: u64,
}

/// A simulated cluster with fault injection.
pub(super) struct TestCluster {
    pub(super) config: ClusterConfig,
    /// The zones of every node that starts afterwards.
    pub(super) zones: crate::ZoneReplication,
    seed: u64,
    rng: ChaCha8Rng,
    now: u64,
    sequence: u64,
    queue: BTreeMap<(u64, u64), ClusterEvent>,
    nodes: BTreeMap<NodeId, SimNode>,
    /// The linked pairs, with the smaller ID first.
    links: BTreeSet<(NodeId, NodeId)>,
    /// The paused nodes and their deferred events.
    paused: BTreeMap<NodeId, Vec<ClusterEvent>>,
    /// Lost links that the first of the pair has not noticed yet.
    unnoticed: BTreeSet<(NodeId, NodeId)>,
    /// Messages waiting for a link that is being made.
    dialing: BTreeMap<(NodeId, NodeId), Vec<PeerMessage>>,
    /// The blocked (sender, receiver) pairs.
    cut: BTreeSet<(NodeId, NodeId)>,
    writes_sent: BTreeMap<(NodeId, NodeId, OperationId), (Key, Version)>,
    reads_sent: BTreeMap<(NodeId, NodeId, OperationId), Key>,
    updates_sent: BTreeMap<(NodeId, NodeId, OperationId), Vec<Update>>,
    fallback_updates_sent: BTreeMap<(NodeId, NodeId, OperationId), (NodeId, Update)>,
    /// Maps (coordinator, fallback, operation) to the owner, key and version of a fallback write.
    fallback_writes_sent: BTreeMap<(NodeId, NodeId, OperationId), (NodeId, Key, Version)>,
    merges_sent: BTreeMap<(NodeId, NodeId, OperationId), Vec<(Key, Version)>>,
    /// Messages released so far, by kind.
    pub(super) sent: BTreeMap<&'static str, u64>,
    /// The nodes for which incoming writes are dropped. `n0` stands for all nodes.
    pub(super) lost_writes: BTreeSet<NodeId>,
    /// The nodes whose new links have version 2 of the peer protocol.
    pub(super) with_version_2: BTreeSet<NodeId>,
    /// The join parameters of the nodes that the configuration does not list.
    pub(super) joining: BTreeMap<NodeId, Joining>,
    /// A node to crash when its output count reaches this number, before that output is released.
    pub(super) crash_after: Option<(NodeId, u64)>,
    /// The number of crashes that `crash_after` has triggered.
    pub(super) triggered_crashes: u64,
    /// The bug to plant in every node that starts afterwards.
    pub(super) planted: Planted,
    requests: BTreeMap<RequestId, (NodeId, u64)>,
    pub(super) replies: BTreeMap<RequestId, ClientResponse>,
    /// A hash of every output, for comparing two runs.
    pub(super) trace: Option<blake3::Hasher>,
}

impl TestCluster {
    pub(super) fn new(config: ClusterConfig, seed: u64) -> TestCluster {
        TestCluster::planted(config, seed, Planted::NONE)
    }

    pub(super) fn planted(config: ClusterConfig, seed: u64, planted: Planted) -> TestCluster {
        let mut bytes = [0; 32];
        bytes[..8].copy_from_slice(&seed.to_be_bytes());
        let mut cluster = TestCluster {
            seed,
            rng: sub_stream(&bytes, "cluster"),
            now: 0,
            sequence: 0,
            queue: BTreeMap::new(),
            nodes: BTreeMap::new(),
            links: BTreeSet::new(),
            paused: BTreeMap::new(),
            unnoticed: BTreeSet::new(),
            dialing: BTreeMap::new(),
            cut: BTreeSet::new(),
            writes_sent: BTreeMap::new(),
            reads_sent: BTreeMap::new(),
            updates_sent: BTreeMap::new(),
            fallback_updates_sent: BTreeMap::new(),
            fallback_writes_sent: BTreeMap::new(),
            merges_sent: BTreeMap::new(),
            sent: BTreeMap::new(),
            joining: BTreeMap::new(),
            crash_after: None,
            triggered_crashes: 0,
            lost_writes: BTreeSet::new(),
            with_version_2: BTreeSet::new(),
            planted,
            requests: BTreeMap::new(),
            replies: BTreeMap::new(),
            trace: None,
            zones: Default::default(),
            config,
        };

        for node in cluster.members() {
            let disk = Disk::default();
            let pending = VecDeque::new();
            let node_state = SimNode {
                replica: None,
                start: 0,
                disk,
                pending,
                armed: None,
                skew: 0,
                events: Vec::new(),
                outputs: 0,
            };
            cluster.nodes.insert(node, node_state);
        }

        for node in cluster.members() {
            cluster.start(node);
        }
        cluster
    }

    /// Adds a joining node without starting it.
    pub(super) fn add(&mut self, node: NodeId, replaces: Option<NodeId>) {
        let node_state = SimNode {
            replica: None,
            start: 0,
            disk: Disk::default(),
            pending: VecDeque::new(),
            armed: None,
            skew: 0,
            events: Vec::new(),
            outputs: 0,
        };
        assert!(self.nodes.insert(node, node_state).is_none(), "{node} already exists");
        self.joining.insert(node, Joining { replaces, address: Vec::new() });
    }

    /// Returns all nodes, including added ones.
    pub(super) fn all(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }

    /// Returns the topology that a running node knows.
    pub(super) fn topology(&self, node: NodeId) -> &ring::topology::Topology {
        self.nodes[&node].replica.as_ref().expect("the node is running").membership.topology()
    }

    /// Returns whether a node has finished leaving.
    pub(super) fn has_left(&self, node: NodeId) -> bool {
        self.nodes[&node].replica.as_ref().is_some_and(Replica::has_left)
    }

    /// Returns whether a node has synchronized the key's range.
    #[cfg(feature = "planted-bugs")]
    pub(super) fn is_sure(&self, node: NodeId, key: &Key) -> bool {
        self.nodes[&node].replica.as_ref().expect("the node is running").membership.has_synced(key)
    }

    /// Returns the number of outputs that a node has produced.
    pub(super) fn outputs(&self, node: NodeId) -> u64 {
        self.nodes[&node].outputs
    }

    /// Starts a cluster and waits until every node has caught up.
    pub(super) fn ready(config: ClusterConfig, seed: u64) -> TestCluster {
        TestCluster::ready_planted(config, seed, Planted::NONE)
    }

    pub(super) fn ready_planted(config: ClusterConfig, seed: u64, planted: Planted) -> TestCluster {
        let mut cluster = TestCluster::planted(config, seed, planted);
        cluster.run_until("every node is ready", 30_000, |cluster| {
            cluster.members().iter().all(|node| cluster.is_ready(*node))
        });
        cluster
    }

    pub(super) fn members(&self) -> Vec<NodeId> {
        self.config.members.clone()
    }

    fn now_of(&self, node: NodeId) -> Now {
        let wall = (EPOCH_NS + self.now).saturating_add_signed(self.nodes[&node].skew);
        Now { time: Time(self.now), wall: WallTime(wall) }
    }

    fn schedule(&mut self, delay: u64, event: ClusterEvent) {
        self.sequence += 1;
        self.queue.insert((self.now + delay, self.sequence), event);
    }

    // ---- nodes

    pub(super) fn start(&mut self, node: NodeId) {
        let now = self.now_of(node);
        let seed = {
            let mut seed = [0; 32];
            self.rng.fill_bytes(&mut seed);
            seed
        };
        let incarnation = self.rng.next_u64();
        let state = self.nodes.get_mut(&node).expect("member");
        assert!(state.replica.is_none(), "{node} is already running");
        state.start += 1;
        state.armed = None;
        let entries = state.disk.entries.iter().map(|(key, value)| (key.clone(), value.clone())).collect();
        let recovered = RecoveredState { entries };
        let cluster = Cluster::new(self.config.clone()).expect("the configuration is valid");
        let cluster = cluster.with_zones(self.zones.clone()).expect("the zones are valid");
        let joining = self.joining.get(&node).cloned();
        let (replica, output) =
            Replica::start(&cluster, joining, self.planted, node, incarnation, recovered, seed, now).expect("boot");
        state.replica = Some(replica);
        self.take(node, output);
    }

    /// Kills a node like SIGKILL. Unreleased outputs are lost, but the oldest of them may still be
    /// durable.
    pub(super) fn crash(&mut self, node: NodeId) {
        let state = self.nodes.get_mut(&node).expect("member");
        if state.replica.take().is_none() {
            return;
        }
        self.paused.remove(&node);
        let durable = self.rng.random_range(0..=state.pending.len());
        for pending in state.pending.drain(..).take(durable) {
            state.disk.apply(pending.output.durable);
        }
        for (a, b) in self.links.clone() {
            if a == node || b == node {
                self.links.remove(&(a, b));
                let observer = if a == node { b } else { a };
                self.unnoticed.insert((observer, node));
                self.unnoticed.remove(&(node, observer));
                self.schedule(20 * MS, ClusterEvent::LossNoticed { node: observer, peer: node });
            }
        }
        self.dialing.retain(|(from, _), _| *from != node);
    }

    /// Pauses a node like SIGSTOP and defers its events.
    pub(super) fn pause(&mut self, node: NodeId) {
        if self.is_up(node) && !self.paused.contains_key(&node) {
            self.paused.insert(node, Vec::new());
            for (a, b) in self.links.clone() {
                if a == node || b == node {
                    self.schedule(3_000 * MS, ClusterEvent::LinkLost { a, b });
                }
            }
        }
    }

    pub(super) fn resume(&mut self, node: NodeId) {
        for event in self.paused.remove(&node).into_iter().flatten() {
            self.schedule(0, event);
        }
    }

    pub(super) fn is_paused(&self, node: NodeId) -> bool {
        self.paused.contains_key(&node)
    }

    /// Erases the disk of a node, which must be down.
    pub(super) fn wipe(&mut self, node: NodeId) {
        let state = self.nodes.get_mut(&node).expect("member");
        assert!(state.replica.is_none(), "{node} runs");
        state.disk = Disk::default();
    }

    pub(super) fn is_up(&self, node: NodeId) -> bool {
        self.nodes[&node].replica.is_some()
    }

    pub(super) fn is_ready(&self, node: NodeId) -> bool {
        self.nodes[&node].replica.as_ref().is_some_and(|replica| replica.membership.is_ready())
    }

    pub(super) fn set_skew_ms(&mut self, node: NodeId, skew_ms: i64) {
        self.nodes.get_mut(&node).expect("member").skew = skew_ms * MS as i64;
    }

    // ---- links

    pub(super) fn cut(&mut self, from: NodeId, to: NodeId) {
        self.cut.insert((from, to));
        let pair = (from.min(to), from.max(to));
        if self.links.contains(&pair) {
            // The link closes after its idle timeout.
            self.schedule(3_000 * MS, ClusterEvent::LinkLost { a: pair.0, b: pair.1 });
        }
    }

    pub(super) fn cut_both(&mut self, a: NodeId, b: NodeId) {
        self.cut(a, b);
        self.cut(b, a);
    }

    /// Partitions `side` from the other members.
    pub(super) fn partition(&mut self, side: &[NodeId]) {
        for a in self.members() {
            for b in self.members() {
                if side.contains(&a) && !side.contains(&b) {
                    self.cut_both(a, b);
                }
            }
        }
    }

    pub(super) fn heal(&mut self) {
        self.cut.clear();
    }

    /// Drops the messages from `from` to `to` while the link appears to be up.
    pub(super) fn lose_silently(&mut self, from: NodeId, to: NodeId) {
        self.cut.insert((from, to));
    }

    pub(super) fn stop_losing(&mut self, from: NodeId, to: NodeId) {
        self.cut.remove(&(from, to));
    }

    pub(super) fn links_of(&self, node: NodeId) -> Vec<NodeId> {
        let ends = self.links.iter().filter(|(a, b)| *a == node || *b == node);
        ends.map(|(a, b)| if *a == node { *b } else { *a }).collect()
    }

    /// Removes members from the configuration. All nodes must be down.
    pub(super) fn leave(&mut self, gone: &[NodeId]) {
        assert!(self.nodes.values().all(|state| state.replica.is_none()), "a running node knows the former members");
        self.config.members.retain(|node| !gone.contains(node));
        self.nodes.retain(|node, _| !gone.contains(node));
    }

    // ---- clients

    pub(super) fn request(&mut self, node: NodeId, request: ClientRequest) -> RequestId {
        self.sequence += 1;
        let id = RequestId(self.sequence);
        self.requests.insert(id, (node, self.nodes[&node].start));
        if self.is_up(node) {
            self.feed(node, Input::Client { request_id: id, request });
        }
        id
    }

    /// Waits for a response. Returns `None` if the request's node crashed.
    pub(super) fn wait(&mut self, id: RequestId) -> Option<ClientResponse> {
        let until = self.now + 10_000 * MS;
        loop {
            if let Some(response) = self.replies.get(&id) {
                return Some(response.clone());
            }
            let (node, start) = self.requests[&id];
            if !self.is_up(node) || self.nodes[&node].start != start {
                return None;
            }
            assert!(self.now < until, "seed {}: {node} never answered {id:?}", self.seed);
            self.step();
        }
    }

    pub(super) fn call(&mut self, node: NodeId, request: ClientRequest) -> Option<ClientResponse> {
        let id = self.request(node, request);
        self.wait(id)
    }

    pub(super) fn put(&mut self, node: NodeId, key: &Key, value: &str, level: Level) -> Option<ClientResponse> {
        let value = Value(value.as_bytes().to_vec());
        self.call(node, ClientRequest::Put { key: key.clone(), value, level })
    }

    pub(super) fn get(&mut self, node: NodeId, key: &Key, level: Level) -> Option<ClientResponse> {
        self.call(node, ClientRequest::Get { key: key.clone(), level })
    }

    // ---- time

    /// Runs until `node` has produced `outputs` more outputs or `is_done` holds. Returns `true` in
    /// the latter case.
    pub(super) fn run_outputs(&mut self, node: NodeId, outputs: u64, is_done: impl Fn(&TestCluster) -> bool) -> bool {
        let until = self.nodes[&node].outputs + outputs;
        while self.nodes[&node].outputs < until {
            if is_done(self) {
                return true;
            }
            self.step();
        }
        false
    }

    pub(super) fn run_ms(&mut self, ms: u64) {
        let until = self.now + ms * MS;
        while self.queue.first_key_value().is_some_and(|((at, _), _)| *at <= until) {
            self.step();
        }
        self.now = until;
    }

    /// Runs until `condition` holds.
    pub(super) fn run_until(&mut self, description: &str, limit_ms: u64, condition: impl Fn(&TestCluster) -> bool) {
        self.step_until(description, limit_ms, &condition);
    }

    /// The body of `run_until`, which is not compiled again for each condition.
    fn step_until(&mut self, description: &str, limit_ms: u64, condition: &dyn Fn(&TestCluster) -> bool) {
        let until = self.now + limit_ms * MS;
        while !condition(self) {
            if self.now >= until {
                let waiting: Vec<String> = self.members().iter().map(|node| self.describe(*node)).collect();
                panic!("seed {}: not within {limit_ms} ms: {description}\n{}", self.seed, waiting.join("\n"));
            }
            self.step();
        }
    }

    fn describe(&self, node: NodeId) -> String {
        match &self.nodes[&node].replica {
            None => format!("{node}: down"),
            Some(replica) => format!("{node}: catching up from {:?}", replica.membership.catching_up_from()),
        }
    }

    fn step(&mut self) {
        let Some(((at, _), event)) = self.queue.pop_first() else { panic!("the event queue is empty") };
        self.now = at;

        let happens_to = match event {
            ClusterEvent::Deadline { node, .. } | ClusterEvent::Release { node, .. } => Some(node),
            ClusterEvent::Arrive { to: node, .. } | ClusterEvent::LossNoticed { node, .. } => Some(node),
            ClusterEvent::Connect { from: node, .. } => Some(node),
            ClusterEvent::LinkLost { .. } => None,
        };
        if let Some(held) = happens_to.and_then(|node| self.paused.get_mut(&node)) {
            held.push(event);
            return;
        }

        match event {
            ClusterEvent::Deadline { node, start } => {
                let state = self.nodes.get_mut(&node).expect("member");
                if state.start == start && state.replica.is_some() && state.armed.is_some_and(|armed| armed <= at) {
                    state.armed = None;
                    self.feed(node, Input::Deadline);
                }
            }
            ClusterEvent::Arrive { from, to, message } => {
                let linked = self.links.contains(&(from.min(to), from.max(to)));
                if linked && !self.cut.contains(&(from, to)) && self.is_up(to) {
                    let bare = message.bare();
                    let lost = self.lost_writes.contains(&to) || self.lost_writes.contains(&NodeId(0));
                    let is_write = matches!(
                        bare,
                        PeerMessage::Write { .. }
                            | PeerMessage::StandInWrite { .. }
                            | PeerMessage::Causal(CausalMessage::Write { .. } | CausalMessage::StandInWrite { .. })
                    );
                    if lost && is_write {
                        return;
                    }

                    if let PeerMessage::Write { operation, key, version } = bare {
                        self.writes_sent.insert((from, to, *operation), (key.clone(), version.clone()));
                    }
                    if let PeerMessage::Causal(CausalMessage::Write { operation, update }) = bare {
                        self.updates_sent.insert((from, to, *operation), alloc::vec![update.clone()]);
                    }
                    if let PeerMessage::Causal(CausalMessage::StandInWrite { operation, owner, update }) = bare {
                        self.fallback_updates_sent.insert((from, to, *operation), (*owner, update.clone()));
                    }
                    if let PeerMessage::Causal(CausalMessage::HandOver { operation, updates }) = bare {
                        self.updates_sent.insert((from, to, *operation), updates.clone());
                    }
                    if let PeerMessage::Read { operation, key, .. } = bare {
                        self.reads_sent.insert((from, to, *operation), key.clone());
                    }
                    if let PeerMessage::StandInWrite { operation, owner, key, version } = bare {
                        let write = (*owner, key.clone(), version.clone());
                        self.fallback_writes_sent.insert((from, to, *operation), write);
                    }
                    if let PeerMessage::StandInRead { operation, key, .. } = bare {
                        self.reads_sent.insert((from, to, *operation), key.clone());
                    }
                    if let PeerMessage::Merge { operation, entries } = bare {
                        self.merges_sent.insert((from, to, *operation), entries.clone());
                    }

                    // Encode and decode the frame, as the real transport does.
                    let frame = codec::encode(&message);
                    let message = codec::decode(&frame).expect("a locally encoded frame decodes");
                    self.feed(to, Input::Peer { from, message });
                }
            }
            ClusterEvent::Release { node, start } => {
                if self.nodes[&node].start == start && self.is_up(node) {
                    self.release(node);
                }
            }
            ClusterEvent::Connect { from, to } => self.connect(from, to),
            ClusterEvent::LinkLost { a, b } => {
                let cut = self.cut.contains(&(a, b)) || self.cut.contains(&(b, a));
                let broken = cut || self.is_paused(a) || self.is_paused(b);
                if broken && self.links.remove(&(a, b)) {
                    self.link_changed(a, b, Link::Down);
                }
            }
            ClusterEvent::LossNoticed { node, peer } => self.notice_loss(node, peer),
        }
    }

    fn notice_loss(&mut self, node: NodeId, peer: NodeId) {
        if self.unnoticed.remove(&(node, peer)) && self.is_up(node) {
            self.feed(node, Input::Link { peer, state: Link::Down });
        }
    }

    fn exchange_hellos(&mut self, a: NodeId, b: NodeId) {
        for (node, peer) in [(a, b), (b, a)] {
            let incarnation = self.nodes[&peer].replica.as_ref().expect("the peer runs").node.incarnation;
            let replica = self.nodes.get_mut(&node).and_then(|node| node.replica.as_mut());
            let replica = replica.expect("the node runs");
            replica.on_hello(peer, incarnation);
            if self.with_version_2.contains(&peer) || self.with_version_2.contains(&node) {
                replica.limit_to_version_2(peer);
            }
        }
    }

    fn link_changed(&mut self, a: NodeId, b: NodeId, state: Link) {
        if state == Link::Up {
            self.exchange_hellos(a, b);
        }
        for (node, peer) in [(a, b), (b, a)] {
            if self.is_paused(node) {
                assert!(state == Link::Down, "a stopped node makes no link");
                self.unnoticed.insert((node, peer));
                self.schedule(0, ClusterEvent::LossNoticed { node, peer });
            } else if self.is_up(node) {
                self.feed(node, Input::Link { peer, state });
            }
        }
    }

    fn connect(&mut self, from: NodeId, to: NodeId) {
        let Some(messages) = self.dialing.remove(&(from, to)) else { return };
        let pair = (from.min(to), from.max(to));
        let open = !self.cut.contains(&(from, to)) && !self.cut.contains(&(to, from)) && !self.is_paused(to);
        if self.links.contains(&pair) || (open && self.is_up(from) && self.is_up(to)) {
            if self.links.insert(pair) {
                self.notice_loss(from, to);
                self.notice_loss(to, from);
                self.link_changed(pair.0, pair.1, Link::Up);
            }
            for message in messages {
                self.transmit(from, to, message);
            }
        } else if self.is_up(from) {
            self.feed(from, Input::Link { peer: to, state: Link::Down });
        }
    }

    fn transmit(&mut self, from: NodeId, to: NodeId, message: PeerMessage) {
        if self.links.contains(&(from.min(to), from.max(to))) {
            let delay = self.rng.random_range(MS / 10..2 * MS);
            self.schedule(delay, ClusterEvent::Arrive { from, to, message });
            return;
        }
        let open = !self.cut.contains(&(from, to)) && !self.cut.contains(&(to, from)) && self.is_up(to);
        let waiting = self.dialing.entry((from, to)).or_default();
        waiting.push(message);
        if waiting.len() == 1 {
            let delay = if open { 3 * MS } else { 400 * MS };
            self.schedule(delay, ClusterEvent::Connect { from, to });
        }
    }

    /// Injects a message as if `from` had sent it.
    pub(super) fn deliver(&mut self, from: NodeId, to: NodeId, message: PeerMessage) {
        self.schedule(0, ClusterEvent::Arrive { from, to, message });
    }

    // ---- replicas and their disks

    fn feed(&mut self, node: NodeId, input: Input) {
        let now = self.now_of(node);
        let replica = self.nodes.get_mut(&node).and_then(|state| state.replica.as_mut()).expect("the node is running");
        let output = replica.step(now, input);
        self.take(node, output);
    }

    fn take(&mut self, node: NodeId, output: Output) {
        if let Some(trace) = &mut self.trace {
            trace.update(format!("{} {node} {output:?}", self.now).as_bytes());
        }
        let delay = if output.durable.is_empty() { 0 } else { self.rng.random_range(MS / 2..3 * MS) };
        let state = self.nodes.get_mut(&node).expect("member");
        let at = state.pending.back().map_or(0, |last| last.at).max(self.now + delay);
        state.outputs += 1;
        state.pending.push_back(Pending { output, at });
        let start = state.start;
        let deadline = state.replica.as_ref().and_then(Replica::next_deadline).map(|time| time.0.max(self.now));
        let arm = deadline.filter(|deadline| state.armed != Some(*deadline));
        if arm.is_some() {
            state.armed = arm;
        }
        self.schedule(at - self.now, ClusterEvent::Release { node, start });
        if let Some(deadline) = arm {
            self.schedule(deadline - self.now, ClusterEvent::Deadline { node, start });
        }
        if self.crash_after == Some((node, self.nodes[&node].outputs)) {
            self.crash_after = None;
            self.triggered_crashes += 1;
            self.crash(node);
        }
    }

    fn release(&mut self, node: NodeId) {
        loop {
            let state = self.nodes.get_mut(&node).expect("member");
            if state.pending.front().is_none_or(|pending| pending.at > self.now) {
                return;
            }
            let output = state.pending.pop_front().expect("the entry was just looked up").output;
            state.disk.apply(output.durable);
            for event in output.events {
                if std::env::var_os("HEARSAY_TEST_EVENTS").is_some() {
                    println!("{:>9.3} ms {node} {event:?}", self.now as f64 / MS as f64);
                }
                state.events.push(event);
            }
            for send in output.send {
                *self.sent.entry(kind(&send.message)).or_default() += 1;
                self.check_durable(node, &send);
                self.transmit(node, send.to, send.message);
            }
            for (id, response) in output.reply {
                assert!(self.replies.insert(id, response).is_none(), "{id:?} was answered twice");
            }
        }
    }
}

fn kind(message: &PeerMessage) -> &'static str {
    match message {
        PeerMessage::Heartbeat => "heartbeat",
        PeerMessage::Write { .. } => "write",
        PeerMessage::WriteAck { .. } | PeerMessage::WriteSuperseded { .. } => "write_ack",
        PeerMessage::Expiry(_) => "expiry",
        PeerMessage::Read { .. } => "read",
        PeerMessage::ReadReply { .. } => "read_reply",
        PeerMessage::Sync(_) => "sync",
        PeerMessage::Recovery(_) => "recovery",
        PeerMessage::Swim(_) => "swim",
        PeerMessage::StandInWrite { .. } => "stand_in_write",
        PeerMessage::StandInRead { .. } => "stand_in_read",
        PeerMessage::Merge { .. } => "merge",
        PeerMessage::MergeAck { .. } => "merge_ack",
        PeerMessage::Scan { .. } => "scan",
        PeerMessage::ScanReply { .. } => "scan_reply",
        PeerMessage::Causal(_) | PeerMessage::Retirement(_) => "causal",
        PeerMessage::Dissemination(_) => "dissemination",
        PeerMessage::Metadata(_) => "metadata",
        PeerMessage::InView { message, .. } | PeerMessage::Answer { message, .. } => kind(message),
        PeerMessage::Ring(_) => "ring",
    }
}

/// Builds a key from a string.
pub(super) fn key(name: &str) -> Key {
    Key(name.as_bytes().to_vec())
}

/// Returns the configuration of a cluster with few tokens and shallow Merkle trees.
pub(super) fn config(members: u16, replication: u8) -> ClusterConfig {
    ClusterConfig {
        members: (1..=members).map(NodeId).collect(),
        replication,
        vnodes: 4,
        merkle_depth: 4,
        ..ClusterConfig::default()
    }
}
