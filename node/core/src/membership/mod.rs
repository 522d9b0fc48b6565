//! The membership layer. It tracks which nodes form the cluster, which of them are alive, and
//! whether this node has the data that it is responsible for.
//!
//! Keys are hashed onto a ring that is divided into *ranges*, and each range is replicated by
//! several nodes, its *owners*. This module uses the following terms:
//!
//! - A *neighbor* is a node that shares at least one range with this node.
//! - A *view* identifies one version of the member list. Each step of a join or leave creates a new
//!   view.
//! - A *link* is an open connection to a peer.
//! - A *comparison* is a Merkle tree exchange that repairs all differences between two nodes.
//! - A node is *catching up* after it starts with an empty disk, until it has finished a comparison
//!   with every neighbor.
//! - A range that the node gains in a view change is *unsynced* until the node has finished a
//!   comparison with the range's other current and former owners.
//!
//! A node does not serve reads while it is catching up, and it does not serve reads of an unsynced
//! range.
//!
//! [`failure_detector`] tracks the liveness of peers. [`view_change`] moves the node from one set of
//! members to the next, and [`admin`] handles the client requests that start such a change. [`links`]
//! is the connection state machine that drivers run. The ring itself is in [`crate::ring`].

mod admin;
mod departure;
pub(crate) mod failure_detector;
pub mod links;
pub(crate) mod moves;
mod processes;
mod removal;
pub(crate) mod view_change;

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;

use self::failure_detector::{FailureDetector, HeartbeatActions, Liveness, SwimCounters, Traffic};
use self::moves::Moves;
use self::processes::PeerProcess;
use self::removal::Removals;
use self::view_change::{RingChange, view_fingerprint};
use crate::api::io::{Event, Lane, Link, Send};
use crate::api::peer::PeerMessage;
use crate::api::peer::swim::SwimMessage;
use crate::api::status::PeerStatus;
use crate::common::types::{Key, NodeId, NodeMap, Time};
use crate::config::Detection;
use crate::context::NodeContext;
use crate::ring::topology::{Phase, Topology, View};
use crate::ring::{RangeId, Ring, Token};
use crate::storage::disk_format;

/// The maximum number of members that a node monitors on behalf of failed nodes.
const ADOPTED_MAX: usize = 64;
/// A node with at most this many neighbors always monitors its successor.
const FEW_NEIGHBORS: usize = 16;

/// The members of the cluster and their liveness, as this node knows them.
#[derive(Debug)]
#[repr(C)] // The fields that every input touches come first.
pub(crate) struct Membership {
    /// The ID of this node.
    identity: NodeId,
    /// The members of the current view, and the ranges that each member stores.
    topology: Topology,
    detector: FailureDetector,
    /// The ring of the members that serve requests.
    ring: Arc<Ring>,
    /// The neighbors that this node must still compare its data with after a start with an empty disk.
    catching_up_from: BTreeSet<NodeId>,
    /// This node's progress in the current view, including its unsynced ranges.
    change: RingChange,
    /// The ranges whose second round of comparisons has begun. `None` stands for catching up.
    second_rounds: BTreeSet<Option<RangeId>>,
    /// A hash of the current ring. It is stored on the disk when the node has caught up, so that a
    /// restarted node can tell whether it caught up in this ring.
    ring_fingerprint: [u8; 32],
    /// A hash of the ring that the configuration describes, before any join or leave.
    initial_fingerprint: [u8; 32],
    /// The configured later members that the current view lacks. This node contacts them in turn.
    seeds: Vec<NodeId>,
    processes: NodeMap<PeerProcess>,
    /// Whether this node leads a recovery of the fallback copies that were lost with a disk.
    lacks_copies: bool,
    removals: Removals,
    moves: Moves,
}

impl Membership {
    /// Creates the layer at boot. `is_new` means that the disk was empty. `caught_up` means that
    /// the disk records a finished comparison with every neighbor in the current ring.
    pub(crate) fn new(
        cx: &NodeContext,
        topology: Topology,
        initial_fingerprint: [u8; 32],
        disk_was_empty: bool,
        caught_up: bool,
    ) -> Membership {
        let identity = cx.identity;
        let config = &cx.config;
        let now = cx.now.time;
        let is_initial_view = topology.view() == View::INITIAL;
        // `held` is the ring that lists every node that stores a range, including future and former
        // owners. `natural`, below, is the ring of the owners that serve requests.
        let neighbors = topology.held().neighbours(identity);
        let (interval_ms, timeout_ms) = config.heartbeats_ms();

        // In a full mesh, which small clusters use, every node keeps a link to every other node.
        let is_full_mesh = config.is_full_mesh(topology.members().len());
        let mut detector = if is_full_mesh {
            let others = topology.present().filter(|member| *member != identity);
            FailureDetector::watching_all(others, &neighbors, interval_ms, timeout_ms, now)
        } else {
            FailureDetector::watching_neighbors(&neighbors, interval_ms, timeout_ms, now)
        };

        if config.detection == Detection::Phi {
            detector = detector.with_phi(config.phi_threshold);
        }
        if config.detection == Detection::Swim {
            detector = detector.with_swim(cx);
        } else if config.rotates_probes() {
            detector = detector.with_rotation();
        }
        if is_initial_view && disk_was_empty && !is_full_mesh {
            detector.await_higher_ids(identity);
        }
        // Planted bugs are deliberate defects that test builds can enable.
        detector.planted = cx.planted;

        Membership {
            identity,
            detector,
            ring: topology.natural().clone(),
            catching_up_from: if caught_up || !is_initial_view {
                BTreeSet::new()
            } else {
                neighbors.into_iter().collect()
            },
            change: RingChange::at_boot(cx, &topology, !is_initial_view && !caught_up),
            ring_fingerprint: view_fingerprint(&initial_fingerprint, topology.view()),
            initial_fingerprint,
            seeds: Vec::new(),
            processes: NodeMap::new(),
            lacks_copies: false,
            removals: Removals::default(),
            moves: Moves::default(),
            second_rounds: BTreeSet::new(),
            topology,
        }
    }

    pub(crate) fn set_seeds(&mut self, seeds: Vec<NodeId>) {
        self.seeds = seeds;
    }

    /// Monitors the members that follow this node in the order of IDs, up to the first live one.
    ///
    /// In a large cluster, only its neighbors monitor a node. If they fail with it or are on its side of
    /// a partition, its nearest live predecessor must notice the failure instead. Each failure mark
    /// admits more successors, so the number of rounds grows slowly with the number of failures.
    pub(crate) fn adopt_successors(&mut self, is_marked_down: impl Fn(NodeId) -> bool) {
        // With many neighbors per node, only a large failure can remove all monitors of a member.
        let (marked, neighbors) = self.detector.count_failed_neighbors(&is_marked_down);
        let mut limit = if marked * 2 > neighbors { marked } else { usize::from(neighbors <= FEW_NEIGHBORS) };
        let mut adopted = Vec::new();

        let members = self.topology.members();
        for (&node, member) in members.range(self.identity..).skip(1).chain(members.range(..self.identity)) {
            if adopted.len() >= limit.min(ADOPTED_MAX) {
                break;
            } else if member.phase == Phase::Left {
                continue;
            } else if is_marked_down(node) {
                limit += 2;
                continue;
            }
            adopted.push(node);
            if self.detector.is_alive(node) {
                break;
            }
        }
        self.detector.adopt(&adopted);
    }

    pub(crate) fn topology(&self) -> &Topology {
        &self.topology
    }

    /// Returns the ring of the members that serve requests.
    pub(crate) fn ring(&self) -> &Ring {
        &self.ring
    }

    /// Returns the failure detector's current opinion of `peer`.
    pub(crate) fn liveness(&self, peer: NodeId, now: Time) -> Liveness {
        self.detector.liveness(peer, now)
    }

    /// Returns whether `node` is this node or a peer that is not marked down.
    pub(crate) fn is_usable(&self, node: NodeId, now: Time) -> bool {
        node == self.identity || self.liveness(node, now) != Liveness::Dead
    }

    /// Returns the state of every peer that the failure detector watches.
    pub(crate) fn peer_statuses(&self) -> Vec<PeerStatus> {
        self.detector.statuses()
    }

    /// Returns the same peers for a status report, in which indirect probes count too.
    pub(crate) fn reported_peer_statuses(&self) -> Vec<PeerStatus> {
        self.detector.reported_statuses()
    }

    pub(crate) fn swim_counters(&self) -> Option<&SwimCounters> {
        self.detector.swim_counters()
    }

    /// Returns whether `node` has a link to this node without being a member.
    pub(crate) fn is_linked_non_member(&self, node: NodeId) -> bool {
        self.change.is_linked_non_member(node)
    }

    /// Returns the neighbors that this node must still compare its data with after losing its disk.
    pub(crate) fn catching_up_from(&self) -> &BTreeSet<NodeId> {
        &self.catching_up_from
    }

    /// Returns all peers that this node must still compare its data with, for any reason.
    pub(crate) fn pending_comparisons(&self) -> BTreeSet<NodeId> {
        let mut peers = self.change.comparing_with();
        peers.extend(&self.catching_up_from);
        peers
    }

    /// Returns the peers from which this node must catch up or synchronize a range before it serves reads.
    pub(crate) fn sources(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.change.unsynced_ranges.values().flatten().chain(&self.catching_up_from).copied()
    }

    /// Records that a comparison with `peer` has finished, and returns the peers to compare with again.
    /// `was_requested` means that the comparison began after the latest request for it.
    ///
    /// Under `dcc`, a delete leaves no record, so a peer reveals it only to a node that has the deleted
    /// value. A node that `may_lack_deletes` may have fetched such a value from one source after it had
    /// compared itself with the others. It therefore compares itself with all sources a second time.
    pub(crate) fn on_compared(
        &mut self,
        peer: NodeId,
        was_requested: bool,
        may_lack_deletes: bool,
    ) -> BTreeSet<NodeId> {
        let mut again = BTreeSet::new();
        let identity = self.identity;
        let topology = &self.topology;
        if !was_requested && !self.second_rounds.is_empty() {
            return again;
        }
        let mut second_round = |range: Option<RangeId>| {
            if !may_lack_deletes || !self.second_rounds.insert(range) {
                return BTreeSet::new();
            }
            let sources: BTreeSet<NodeId> = match range.and_then(|range| topology.held().range(range)) {
                Some(range) => topology.sources(identity, range),
                None => topology.held().neighbours(identity).into_iter().collect(),
            };
            again.extend(&sources);
            sources
        };

        if self.catching_up_from.remove(&peer) && self.catching_up_from.is_empty() {
            self.catching_up_from = second_round(None);
        }
        self.change.on_compared(peer, |range| second_round(Some(range)));
        again
    }

    /// Returns this node's lifecycle phase, such as joining, normal or leaving.
    pub(super) fn own_phase(&self) -> Phase {
        self.topology.phase(self.identity).expect("a node is in its own map")
    }

    /// Returns whether this node has synchronized the key's range, or has always owned it.
    pub(crate) fn has_synced(&self, key: &Key) -> bool {
        self.change.all_ranges_synced()
            || !self.change.unsynced_ranges.contains_key(&self.topology.held().range_at(Token::of_key(key)).id())
    }

    /// Returns the nodes that will own the key but do not own it yet.
    pub(crate) fn pending_owners(&self, key: &Key) -> Vec<NodeId> {
        if self.topology.is_changing() { self.topology.pending(Token::of_key(key)) } else { Vec::new() }
    }

    /// Returns whether this node answers reads of a key that it owns.
    pub(crate) fn can_serve_reads(&self, key: &Key) -> bool {
        self.catching_up_from.is_empty() && self.has_synced(key)
    }

    /// Returns whether this node is leaving the ring permanently.
    pub(crate) fn is_leaving(&self) -> bool {
        matches!(self.own_phase(), Phase::Leaving | Phase::Exiting)
    }

    pub(crate) fn set_lacks_copies(&mut self, lacks_copies: bool) {
        self.lacks_copies = lacks_copies;
    }

    /// Returns whether this node has recovered from any lost disk, so that another disk may be lost.
    pub(crate) fn is_ready(&self) -> bool {
        self.serves_all_ranges() && !self.lacks_copies
    }

    /// Returns whether this node can serve reads of all its ranges: it has caught up, has no
    /// unsynced range, and is past the first phase of joining.
    pub(crate) fn serves_all_ranges(&self) -> bool {
        self.catching_up_from.is_empty()
            && self.change.all_ranges_synced()
            && self.topology.phase(self.identity) != Some(Phase::Joining)
    }

    /// Sends a message to a peer. All layers send through here, so that the failure detector sees it.
    pub(crate) fn send(&mut self, cx: &mut NodeContext, to: NodeId, lane: Lane, message: PeerMessage) {
        assert!(to != self.identity, "a node sent a message to itself");
        self.detector.on_sent(to, Traffic::of(&message), cx.now.time);
        self.detector.await_answer(to, &message, cx.now.time);
        cx.output.send.push(Send { to, lane, message });
    }

    /// Sends the heartbeats that are due. Also closes the idle links, except those to peers for
    /// which `is_needed` returns `true`. Returns the peers whose links were closed because they timed out.
    pub(crate) fn send_heartbeats(&mut self, cx: &mut NodeContext, is_needed: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        let HeartbeatActions { heartbeats, hang_up, timed_out } =
            self.detector.tick(cx.now.time, &is_needed, &mut cx.counters, &mut cx.output.events);
        for peer in hang_up {
            cx.counters.links_given_up += 1;
            cx.output.hang_up.push(peer);
        }
        for peer in heartbeats {
            cx.counters.heartbeats_sent += 1;
            self.send(cx, peer, Lane::Control, PeerMessage::Heartbeat);
        }
        let mut probes = self.detector.tick_swim(cx, is_needed);
        probes.retain(|(peer, _)| !timed_out.contains(peer));
        self.send_probes(cx, probes);
        cx.output.hang_up.extend(&timed_out);
        timed_out
    }

    /// Handles a message of SWIM. These messages count as heartbeats.
    pub(crate) fn on_swim(&mut self, cx: &mut NodeContext, from: NodeId, message: SwimMessage) {
        cx.counters.heartbeats_received += 1;
        let probes = self.detector.on_swim(cx, from, message, |node| self.topology.is_member(node));
        self.send_probes(cx, probes);
    }

    fn send_probes(&mut self, cx: &mut NodeContext, probes: Vec<(NodeId, SwimMessage)>) {
        for (peer, message) in probes {
            cx.counters.heartbeats_sent += 1;
            self.send(cx, peer, Lane::Control, PeerMessage::Swim(message));
        }
    }

    /// Records durably that this node has caught up, and logs the event.
    pub(crate) fn record_caught_up(&mut self, cx: &mut NodeContext) {
        self.persist_caught_up(cx);
        cx.output.events.push(Event::CaughtUp);
    }

    /// Records durably that this node has caught up, without logging.
    pub(super) fn persist_caught_up(&mut self, cx: &mut NodeContext) {
        cx.output.durable.puts.push(disk_format::caught_up_entry(self.ring_fingerprint));
    }

    /// Informs the failure detector that a peer sent a message.
    pub(crate) fn on_heard(&mut self, cx: &mut NodeContext, from: NodeId, message: &PeerMessage) {
        self.detector.on_heard(from, Traffic::of(message), cx.now.time, &mut cx.counters, &mut cx.output.events);
    }

    /// Informs the failure detector that the link to a member came up or went down.
    pub(crate) fn on_link(&mut self, cx: &mut NodeContext, peer: NodeId, state: Link) {
        self.detector.on_link(peer, state, cx.now.time, &mut cx.counters, &mut cx.output.events);
    }

    /// Counts a heartbeat, and answers it if the peer expects an answer.
    pub(crate) fn on_heartbeat(&mut self, cx: &mut NodeContext, from: NodeId) {
        cx.counters.heartbeats_received += 1;
        if self.detector.answers_heartbeat(from, cx.now.time) {
            cx.counters.heartbeats_sent += 1;
            self.send(cx, from, Lane::Control, PeerMessage::Heartbeat);
        }
    }
}
