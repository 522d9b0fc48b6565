//! View changes. The *member map* lists each member and its phase of joining or leaving, and a
//! *view* identifies one version of that map. This module switches between views, advances this
//! node's own join or leave, and spreads the changes to peers.
//!
//! A node that gains a range of keys must compare its data with the range's other owners by a
//! Merkle tree exchange. The range is *unsynced* until then. A node is *fully synced* when it has
//! no comparison left to do in the current view. Messages call this state `settled`. A node's
//! *natural* ranges are the ranges for which it serves requests.
//!
//! [`crate::ring::topology`] explains why the protocol is safe. This module adds these rules:
//!
//! - A view change happens within one output. The members are durable before any message is sent in
//!   the new view, and earlier messages of that output keep the tag of the old view.
//! - Member maps spread on demand. A message from another view, or a new link, makes both sides
//!   exchange their maps. A joining or leaving node resends its map until all peers have seen it.
//!   These messages are rate-limited per peer.
//! - Keys that this node no longer holds leave memory immediately and are deleted from the disk in
//!   small steps.
//!
//! `storage::causal::ring_changes` describes the effect on containers and clocks under `dcc`.
//!
//! A view change takes time proportional to the number of stored keys, because it rebuilds the
//! Merkle trees.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::Membership;
use super::failure_detector::Liveness;
use crate::api::io::{Event, Lane, Link};
use crate::api::peer::{PeerMessage, RingMessage};
use crate::common::coverage::CoverageProbe;
use crate::common::hash::hash_of;
use crate::common::types::{NodeId, NodeMap, Time};
use crate::context::NodeContext;
use crate::planted;
use crate::ring::topology::{
    MemberMap, Phase, RingMember, Topology, View, is_usable, merge_members, unknown_predecessor,
};
use crate::ring::{RangeId, Token, TokenRange};
use crate::storage::disk_format;

/// The minimum interval between sending the same view to the same peer.
const RESEND_MEMBERS_MS: u64 = 250;
/// The number of live neighbors from which a node relies on them to learn of a distant ring change.
const RELAYING_NEIGHBORS_MIN: usize = 6;
/// The maximum number of linked non-members to track.
const NON_MEMBERS_MAX: usize = 1_024;

/// This node's progress through a ring change.
#[derive(Debug, Default)]
pub(super) struct RingChange {
    /// The owned ranges that are not synchronized yet, each with the peers still to compare with.
    pub(super) unsynced_ranges: BTreeMap<RangeId, BTreeSet<NodeId>>,
    /// The peers still to compare with in order to fill the ranges that this node will own.
    fill_sources: BTreeSet<NodeId>,
    /// The total number of comparisons required in this view.
    pub(super) comparisons: usize,
    /// The members that must be fully synced before this leaving node advances to its next phase.
    pub(super) awaited: BTreeSet<NodeId>,
    /// The peers known to be in this view. The value is `true` if the peer is fully synced.
    pub(super) peers_in_view: NodeMap<bool>,
    /// Whether this node has informed the joining and leaving nodes that it is fully synced. It
    /// reports once and then only on ticks, because two such nodes would otherwise answer each
    /// other forever.
    has_reported_settled: bool,
    /// Whether this node has logged that a member does not know the node that it should replace.
    has_reported_stranger: bool,
    /// The time at which each peer was last sent the members of this view.
    members_sent_at: NodeMap<Time>,
    /// The linked nodes that are not members.
    non_members: BTreeSet<NodeId>,
}

impl RingChange {
    /// Creates the state at boot. If `needs_sync` is set, all ranges that the node serves start out
    /// unsynced.
    pub(super) fn at_boot(cx: &NodeContext, topology: &Topology, needs_sync: bool) -> RingChange {
        let identity = cx.identity;
        let mut change = RingChange::default();
        if needs_sync {
            for range in topology.natural_ranges(identity) {
                change.unsynced_ranges.insert(range.id(), topology.sources(identity, range));
            }
            change.sync_former_ranges(cx, topology);
        }
        change.begin_view(topology, identity);
        change
    }

    /// Makes a node that is not ready also synchronize the ranges that it is handing over. It may have lost
    /// its disk, and their new owners may not have a second copy yet.
    fn sync_former_ranges(&mut self, cx: &NodeContext, topology: &Topology) {
        for range in topology.held().owned_token_ranges(cx.identity) {
            let token = Token(range.until);
            let is_former = topology.has_served(cx.identity, token)
                && !topology.natural().replicas_at(token).contains(&cx.identity);
            if is_former && !planted!(cx.planted, FormerRangesNotRefilled) {
                self.unsynced_ranges.insert(range.id(), topology.sources(cx.identity, range));
            }
        }
    }

    /// Resets the per-view state, and determines the comparisons that the new view requires.
    fn begin_view(&mut self, topology: &Topology, identity: NodeId) {
        self.unsynced_ranges.retain(|_, sources| !sources.is_empty());
        self.fill_sources = if topology.is_member(identity) { topology.fill_from(identity) } else { BTreeSet::new() };
        self.awaited = topology.awaited(identity);
        self.has_reported_settled = false;
        self.peers_in_view.clear();
        self.members_sent_at.clear();
        self.comparisons = self.comparing_with().len();
    }

    /// Returns whether every owned range is synchronized.
    pub(super) fn all_ranges_synced(&self) -> bool {
        self.unsynced_ranges.is_empty()
    }

    /// Returns whether `node` is linked but is not a member.
    pub(super) fn non_members(&self) -> impl Iterator<Item = NodeId> {
        self.non_members.iter().copied()
    }

    pub(super) fn is_linked_non_member(&self, node: NodeId) -> bool {
        self.non_members.contains(&node)
    }

    /// Returns the peers that this node must still compare its data with.
    pub(super) fn comparing_with(&self) -> BTreeSet<NodeId> {
        self.unsynced_ranges.values().flatten().chain(&self.fill_sources).copied().collect()
    }

    /// Records a finished comparison with `peer`. A range is synced when no peer remains for it, and
    /// `second_round` names no peers to compare it with again.
    pub(super) fn on_compared(&mut self, peer: NodeId, mut second_round: impl FnMut(RangeId) -> BTreeSet<NodeId>) {
        self.fill_sources.remove(&peer);
        self.unsynced_ranges.retain(|range, sources| {
            if sources.remove(&peer) && sources.is_empty() {
                *sources = second_round(*range);
            }
            !sources.is_empty()
        });
    }
}

/// A view change between [`Membership::begin_view_change`] and [`Membership::finish_view_change`].
pub(crate) struct ViewChange {
    /// The topology of the previous view.
    pub(crate) former: Topology,
    /// Whether this node could serve reads of all its ranges before the change.
    was_ready: bool,
}

/// The result of merging a peer's members with this node's members.
pub(crate) enum MergedMembers {
    /// The peer's members are invalid and were ignored.
    Invalid,
    /// At most addresses changed, and those changes are already applied.
    SameView,
    /// The caller must switch to the view of these members.
    NewView(MemberMap),
}

impl Membership {
    /// Returns whether this node has no comparison left to do in the current view.
    pub(super) fn is_fully_synced(&self) -> bool {
        self.catching_up_from.is_empty()
            && self.change.unsynced_ranges.is_empty()
            && self.change.fill_sources.is_empty()
    }

    /// Returns whether this node has left and every live peer knows it, so that its process can
    /// exit. Two peers must know it, or one lost disk could make the cluster wait for this node forever.
    pub(crate) fn has_left(&self, cx: &NodeContext) -> bool {
        if self.topology.phase(self.identity) != Some(Phase::Left) {
            return false;
        }
        let peers = self.detector.statuses();
        let needs_two = peers.len() > 1 && cx.config.replication > 1 && !planted!(cx.planted, DepartureOnOneDisk);
        let witnesses = self.change.peers_in_view.keys().filter(|peer| self.topology.is_member(**peer)).count();
        let knows = |peer: NodeId| self.change.peers_in_view.contains_key(&peer);
        witnesses > usize::from(needs_two) && peers.iter().all(|peer| !peer.alive || knows(peer.peer))
    }

    /// Tags the output's untagged ownership-dependent messages with the current view.
    pub(crate) fn tag_output_with_view(&self, cx: &mut NodeContext) {
        let view = self.topology.view();
        if view == View::INITIAL {
            return;
        }
        for send in &mut cx.output.send {
            if send.message.is_about_owners() {
                let message = core::mem::replace(&mut send.message, PeerMessage::Heartbeat);
                send.message = PeerMessage::InView { view, message: message.into() };
            }
        }
    }

    /// Switches to the view of `members`. The caller updates the other layers and then calls
    /// [`Membership::finish_view_change`].
    pub(crate) fn begin_view_change(&mut self, cx: &mut NodeContext, members: MemberMap) -> ViewChange {
        self.tag_output_with_view(cx);
        let config = cx.config.clone();
        let zones = self.topology.zones().clone();
        let topology = Topology::build(members, &config.members, config.vnodes, config.replication, zones, cx.planted);
        let former = core::mem::replace(&mut self.topology, topology);
        let identity = self.identity;
        let was_ready = self.is_ready();

        let mut unsynced_ranges = BTreeMap::new();
        for range in self.topology.natural_ranges(identity) {
            let was_synced = |old: &TokenRange| {
                former.natural().replicas_at(Token(old.until)).contains(&identity)
                    && !self.change.unsynced_ranges.contains_key(&old.id())
            };
            if !former.overlapping(range).iter().all(was_synced) && !planted!(cx.planted, JoinServesUnsure) {
                unsynced_ranges.insert(range.id(), self.topology.sources(identity, range));
            }
        }
        self.change.unsynced_ranges = unsynced_ranges;
        // A node that joined later starts in the phase `Joining` again after a lost disk.
        if !was_ready || former.phase(identity) == Some(Phase::Joining) {
            self.change.sync_former_ranges(cx, &self.topology);
        }
        self.second_rounds.clear();
        self.removals.on_view_change(|node| self.topology.is_member(node));
        self.change.begin_view(&self.topology, identity);

        self.ring = self.topology.natural().clone();
        self.ring_fingerprint = view_fingerprint(&self.initial_fingerprint, self.topology.view());
        cx.counters.ring_changes += 1;
        if self.topology.changing().count() > 1 {
            cx.counters.hit(CoverageProbe::TwoChanges);
        }
        ViewChange { former, was_ready }
    }

    /// Updates the failure detector, persists the new members and reports the change.
    pub(crate) fn finish_view_change(&mut self, cx: &mut NodeContext, change: ViewChange) {
        let ViewChange { former, was_ready } = change;
        let identity = self.identity;
        let neighbours = self.topology.held().neighbours(identity);
        let present: BTreeSet<NodeId> = self.topology.present().filter(|node| *node != identity).collect();
        if !self.catching_up_from.is_empty() {
            self.catching_up_from = neighbours.iter().copied().filter(|node| present.contains(node)).collect();
        }
        self.detector.on_members(&present, &neighbours);

        let new_members: Vec<NodeId> = self.change.non_members.intersection(&present).copied().collect();
        for node in new_members {
            self.change.non_members.remove(&node);
            self.detector.on_link(node, Link::Up, cx.now.time, &mut cx.counters, &mut cx.output.events);
        }

        cx.output.durable.puts.push(disk_format::ring_entry(self.topology.members()));
        if self.is_ready() {
            self.persist_caught_up(cx);
            if !was_ready {
                cx.output.events.push(Event::CaughtUp);
            }
        }

        self.report_addresses(cx);
        cx.output.events.push(Event::Ring(self.describe_change(&former)));
        self.warn_if_staying(cx);
    }

    /// Returns a log message that lists the members whose phase differs from `former`.
    fn describe_change(&self, former: &Topology) -> String {
        let mut description = String::from("the ring changes:");
        for (node, member) in self.topology.members() {
            if former.phase(*node) != Some(member.phase) {
                description += &format!(" {node} is {},", member.phase.name());
            }
        }
        description.pop();
        description
    }

    /// Informs the joining and leaving nodes, once per view, that this node has all its data.
    pub(crate) fn report_fully_synced(&mut self, cx: &mut NodeContext) {
        if self.is_fully_synced() && !core::mem::replace(&mut self.change.has_reported_settled, true) {
            self.send_progress_to_changing(cx);
        }
    }

    /// Returns the member map in which this node has advanced to the next phase of its join or
    /// leave, or `None` if it must wait.
    pub(crate) fn plan_next_step(&self, cx: &NodeContext, has_hints: bool) -> Option<MemberMap> {
        let next = self.next_phase(cx, has_hints)?;
        let mut members = self.topology.members().clone();
        let own = members.get_mut(&self.identity).expect("a node is in its own map");
        own.phase = next;
        if let Some(replaced) = own.replaces
            && next == Phase::Entering
        {
            let gone = RingMember { phase: Phase::Left, ..RingMember::founder() };
            members.entry(replaced).or_insert(gone).phase = Phase::Left;
        }
        Some(members)
    }

    /// Returns the next phase of this node's join or leave, if the conditions for it are met.
    fn next_phase(&self, cx: &NodeContext, has_hints: bool) -> Option<Phase> {
        let change = &self.change;
        // A member that is being replaced never completes its own change.
        let is_dead = |node| self.topology.is_being_replaced(node) && !planted!(cx.planted, DeadMemberBlocksRing);
        let others = || self.topology.changing().filter(|(node, _)| *node != self.identity && !is_dead(*node));
        let is_other_change_active = || others().any(|(_, phase)| matches!(phase, Phase::Entering | Phase::Exiting));
        let all_synced = || {
            let settled = |node: &NodeId| change.peers_in_view.get(node) == Some(&true);
            change.awaited.iter().all(settled) || planted!(cx.planted, LeavesTooEarly)
        };
        let replaced_is_dead = || {
            let replaced = self.topology.members().get(&self.identity).and_then(|member| member.replaces);
            replaced.is_none_or(|node| {
                !self.topology.is_member(node) || self.detector.liveness(node, cx.now.time) == Liveness::Dead
            })
        };
        // Hints would be lost with this process, so a node that holds any stays in `Leaving`. That
        // phase does not block other nodes from joining or leaving.
        let is_drained = (!has_hints && !self.lacks_copies) || planted!(cx.planted, LeavesWithKept);
        let has_successors = || self.has_enough_successors(cx) || planted!(cx.planted, LeavesNotOrdered);

        match self.own_phase() {
            Phase::Joining
                if change.fill_sources.is_empty()
                    && !change.peers_in_view.is_empty()
                    && !is_other_change_active()
                    && unknown_predecessor(self.topology.members(), self.identity).is_none()
                    && replaced_is_dead() =>
            {
                Some(Phase::Entering)
            }
            Phase::Entering if change.all_ranges_synced() => Some(Phase::Normal),
            Phase::Leaving if all_synced() && !is_other_change_active() && is_drained && has_successors() => {
                Some(Phase::Exiting)
            }
            Phase::Exiting if all_synced() && is_drained => Some(Phase::Left),
            _ => None,
        }
    }

    /// Sends the members to `peer`, unless they were sent recently. Returns whether it sent them.
    pub(crate) fn send_members(&mut self, cx: &mut NodeContext, peer: NodeId) -> bool {
        let now = cx.now.time;
        let is_recent = |at: &Time| now.since_ms(*at) < RESEND_MEMBERS_MS;
        if peer == self.identity || self.change.members_sent_at.get(&peer).is_some_and(is_recent) {
            return false;
        }
        self.change.members_sent_at.insert(peer, now);
        let mut members = self.topology.members().clone();
        // The addresses of members that have left are not needed.
        for member in members.values_mut().filter(|member| member.phase == Phase::Left) {
            member.address.clear();
            member.moves = 0;
        }
        self.send(cx, peer, Lane::Data, PeerMessage::Ring(RingMessage::Members(members)));
        true
    }

    /// Sends the members to every watched peer that has not seen this view.
    pub(crate) fn send_members_to_all(&mut self, cx: &mut NodeContext) {
        let unseen = |peer: &NodeId| {
            // A dead peer learns of the view when its link comes up.
            !self.change.peers_in_view.contains_key(peer)
                && self.detector.liveness(*peer, cx.now.time) != Liveness::Dead
        };
        let peers: Vec<NodeId> = self.detector.statuses().iter().map(|peer| peer.peer).filter(unseen).collect();
        for peer in peers {
            self.send_members(cx, peer);
        }
    }

    /// Sends `peer` this node's view and whether this node is fully synced in it.
    pub(crate) fn send_progress(&mut self, cx: &mut NodeContext, peer: NodeId) {
        let message = RingMessage::Seen { view: self.topology.view(), settled: self.is_fully_synced() };
        self.send(cx, peer, Lane::Control, PeerMessage::Ring(message));
    }

    /// Reports this node's progress to the joining and leaving nodes.
    pub(super) fn send_progress_to_changing(&mut self, cx: &mut NodeContext) {
        let identity = self.identity;
        let changing = self.topology.changing().map(|(node, _)| node).filter(|node| *node != identity);
        let mut recipients: BTreeSet<NodeId> = changing.collect();

        // Only the neighbors of a changing node take part in its change. In a large cluster, the other
        // members would overwhelm it, so each of them compares views with one of its own neighbors.
        if cx.config.is_large() && !self.own_phase().is_changing() {
            let neighbors = self.topology.held().neighbours(identity);
            let alive: Vec<NodeId> = neighbors.iter().copied().filter(|node| self.detector.is_alive(*node)).collect();
            if alive.len() >= RELAYING_NEIGHBORS_MIN {
                let tick = cx.now.time.since_ms(Time(0)) / cx.config.heartbeats_ms().0;
                recipients.retain(|node| neighbors.contains(node));
                recipients.insert(alive[(tick + u64::from(identity.0)) as usize % alive.len()]);
            }
        }

        for node in recipients {
            self.send_progress(cx, node);
        }
    }

    /// Repeats the messages of a ring change. Runs once per heartbeat interval.
    pub(crate) fn on_ring_tick(&mut self, cx: &mut NodeContext) {
        self.announce_moves(cx);
        let own = self.own_phase();
        if self.topology.is_changing() {
            self.send_progress_to_changing(cx);
        }
        if own.is_changing() || own == Phase::Left {
            self.send_members_to_all(cx);
        }

        // An initial member that responds may have been replaced without knowing it.
        self.seeds.retain(|seed| self.topology.phase(*seed).is_none());
        if let Some(&seed) = self.seeds.first() {
            self.seeds.rotate_left(1);
            self.send_members(cx, seed);
        }
    }

    /// Reports the current view to a newly linked peer, unless it is the initial view.
    pub(crate) fn on_ring_link(&mut self, cx: &mut NodeContext, peer: NodeId) {
        self.moves.on_linked(peer);
        if self.topology.view() != View::INITIAL {
            self.send_progress(cx, peer);
        }
    }

    /// Tracks the link to a node that is not a member.
    pub(crate) fn on_non_member_link(&mut self, peer: NodeId, state: Link) {
        if state == Link::Down {
            self.change.non_members.remove(&peer);
        } else if self.change.non_members.len() < NON_MEMBERS_MAX {
            self.change.non_members.insert(peer);
            self.moves.on_linked(peer);
        }
    }

    /// Handles a message that was rejected because it belongs to another view.
    pub(crate) fn on_other_view(&mut self, cx: &mut NodeContext, from: NodeId) {
        cx.counters.ring_other_view += 1;
        cx.counters.hit(CoverageProbe::OtherView);
        self.send_members(cx, from);
    }

    /// Merges the members that a peer sent into a copy of this node's members.
    pub(crate) fn merge_peer_members(
        &mut self,
        cx: &mut NodeContext,
        from: NodeId,
        theirs: &MemberMap,
    ) -> MergedMembers {
        let mut members = self.topology.members().clone();
        let changed = is_usable(theirs) && merge_members(&mut members, theirs);
        if !is_usable(theirs) || !is_usable(&members) {
            cx.counters.note_invalid();
            return MergedMembers::Invalid;
        }
        if let Some(replaced) = unknown_predecessor(&members, self.identity)
            && !core::mem::replace(&mut self.change.has_reported_stranger, true)
        {
            cx.output.events.push(Event::Warning(format!(
                "this node cannot join, because {from} knows no member {replaced}\n\
                 help: correct `join.replaces` and restart this node; `hearsay ring` lists the members"
            )));
        }
        // The sender repeats its request, so it can join once either side has heard of its predecessor.
        if self.topology.phase(from).is_none() && unknown_predecessor(&members, from).is_some() {
            self.send_members(cx, from);
            return MergedMembers::Invalid;
        }
        if !self.has_view_of(&members) {
            return MergedMembers::NewView(members);
        }
        if changed {
            self.topology.with_addresses_of(&members);
            self.report_addresses(cx);
        }
        MergedMembers::SameView
    }

    /// Returns whether `members` describes the current view. Addresses are not part of a view.
    pub(crate) fn has_view_of(&self, members: &MemberMap) -> bool {
        let entry = |(node, member): (&NodeId, &RingMember)| (*node, member.phase, member.replaces);
        self.topology.members().iter().map(entry).eq(members.iter().map(entry))
    }

    /// Returns whether `peer` has reported that it has all its data in the current view.
    pub(crate) fn is_peer_fully_synced(&self, peer: NodeId) -> bool {
        self.change.peers_in_view.get(&peer) == Some(&true)
    }

    /// Records that `peer` is in the current view. Returns whether this is its first such report.
    pub(crate) fn record_in_view(&mut self, peer: NodeId, settled: bool) -> bool {
        self.change.peers_in_view.insert(peer, settled).is_none()
    }
}

/// Returns the fingerprint of a ring, derived from the configured ring and the view.
pub(crate) fn view_fingerprint(initial_fingerprint: &[u8; 32], view: View) -> [u8; 32] {
    if view == View::INITIAL { *initial_fingerprint } else { hash_of(&[initial_fingerprint, &view.0.to_be_bytes()]) }
}
