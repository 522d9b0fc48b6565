//! Takes all layers through a change of the members, in the required order.
//!
//! A *hint* is a write that a node stores for an unreachable replica. A *view* is one version of
//! the member list.
//!
//! [`crate::membership::view_change`] decides when the view changes and lists the invariants.

use super::Replica;
use crate::api::client::ClientResponse;
use crate::api::error::ClientError;
use crate::api::peer::RingMessage;
use crate::api::status::RingReport;
use crate::common::types::NodeId;
use crate::coordination::Coordinator;
use crate::membership::view_change::MergedMembers;
use crate::planted;
use crate::repair::Repair;
use crate::ring::topology::MemberMap;

impl Replica {
    /// Switches every layer to the view of `members`. `is_from_peer` means that another node made the change.
    fn switch_view(&mut self, members: MemberMap, is_from_peer: bool) {
        let change = self.membership.begin_view_change(&mut self.node, members);
        let identity = self.node.identity;
        if is_from_peer && change.former.is_member(identity) && !self.membership.topology().is_member(identity) {
            self.on_evicted();
        } else if is_from_peer {
            self.hand_over_moved_ranges(&change.former);
        }

        let topology = self.membership.topology();
        self.storage.on_view_change(&change.former, topology, self.node.identity, &mut self.node.output.durable);
        self.repair.on_view_change(&self.node, topology);
        // This node has forgotten a step of its own, or has just replaced or removed another node.
        let has_lost_disk = match is_from_peer {
            true => topology.is_member(identity) && topology.phase(identity) != change.former.phase(identity),
            false => change.former.present().any(|node| node != identity && !topology.is_member(node)),
        };
        self.with_repair(|repair, cx| repair.restart_recoveries(cx, has_lost_disk));
        self.with_coordinator(Coordinator::on_view_change);
        let has_departure = change.former.present().any(|node| !self.membership.topology().is_member(node));
        self.membership.finish_view_change(&mut self.node, change);
        // A node that has left does not wait for unreachable peers, and no anti-entropy would inform them.
        if has_departure && self.node.config.replication == 1 && !planted!(self.node.planted, DepartureNotSpread) {
            self.membership.send_members_to_all(&mut self.node);
        }
        self.with_repair(Repair::forget_learned_deletes);
        self.with_repair(Repair::update_repairs);
        self.request_pending_comparisons();
        self.handoff.on_view_change(&mut self.node, &self.membership, &mut self.storage);
        self.with_coordinator(Coordinator::restart_requests);
    }

    /// Applies a change that originates at this node, and sends it to the peers.
    fn change_members(&mut self, members: MemberMap) {
        self.switch_view(members, false);
        self.membership.send_members_to_all(&mut self.node);
    }

    /// Applies the change that a client asked for, unless it was refused, and returns the response.
    pub(super) fn apply_requested_change(&mut self, planned: Result<MemberMap, ClientError>) -> ClientResponse {
        match planned {
            Err(error) => return ClientResponse::Failed(error),
            Ok(members) if members != *self.membership.topology().members() => self.change_members(members),
            Ok(_) => {}
        }
        ClientResponse::Ring(self.ring_report())
    }

    /// Answers the requests to remove a member that are decided. Returns whether there were any.
    pub(super) fn finish_removals(&mut self) -> bool {
        let mut has_answered = false;
        while let Some((request_id, planned)) = self.membership.take_decided_removal(&mut self.node) {
            let response = self.apply_requested_change(planned);
            self.node.reply(request_id, response);
            has_answered = true;
        }
        has_answered
    }

    /// Answers the decided removals, and sends or repeats the messages of the others.
    pub(super) fn continue_removals(&mut self) {
        self.finish_removals();
        self.membership.send_removal_messages(&mut self.node);
    }

    pub(super) fn ring_report(&self) -> RingReport {
        let hint_owners = self.handoff.queues().pending().map(|(owner, ..)| owner);
        self.membership.ring_report(hint_owners)
    }

    /// Reports this node's progress in a ring change, and takes the steps of its join or leave that
    /// are due.
    pub(super) fn advance_ring_change(&mut self) {
        if !self.membership.topology().is_changing() {
            return;
        }
        self.membership.report_fully_synced(&mut self.node);
        // At most two steps can be due at once, because each step resets the condition of the next.
        for _ in 0..2 {
            let has_hints = self.handoff.queues().pending().next().is_some();
            let Some(members) = self.membership.plan_next_step(&self.node, has_hints) else { return };
            self.change_members(members);
        }
    }

    /// Requests a Merkle session with every peer that membership or a client is waiting for.
    pub(super) fn request_pending_comparisons(&mut self) {
        let mut peers = self.membership.pending_comparisons();
        peers.extend(self.repair.requested_peers());
        for peer in peers {
            self.request_comparison(peer);
        }
    }

    pub(super) fn request_comparison(&mut self, peer: NodeId) {
        self.drive_repair(|repair, cx| repair.request_fresh_session(cx, peer));
    }

    /// Handles a membership message. `Seen` reports a peer's progress in a view. `AnythingKept`
    /// asks
    /// whether this node still holds hints for the sender, and `NothingKept` answers that none
    /// remain.
    pub(super) fn on_ring_message(&mut self, from: NodeId, message: RingMessage) {
        let current = self.membership.topology().view();
        match message {
            RingMessage::Members(members) => self.on_peer_members(from, &members),
            RingMessage::Seen { view, settled } if view == current => self.on_peer_in_view(from, settled),
            RingMessage::AnythingKept { view } if view == current => {
                self.handoff.on_hint_query(&mut self.node, &mut self.membership, from, view);
            }
            RingMessage::NothingKept { view } if view == current => {
                self.with_repair(|repair, cx| repair.on_no_hints(cx, from))
            }
            RingMessage::Seen { .. } | RingMessage::AnythingKept { .. } | RingMessage::NothingKept { .. } => {
                self.membership.send_members(&mut self.node, from);
            }
        }
        self.advance_ring_change();
    }

    /// Merges a peer's member map, and replies with this node's map if the two still differ.
    fn on_peer_members(&mut self, from: NodeId, theirs: &MemberMap) {
        match self.membership.merge_peer_members(&mut self.node, from, theirs) {
            MergedMembers::Invalid => return,
            MergedMembers::SameView => {}
            MergedMembers::NewView(members) => self.switch_view(members, true),
        }
        if self.membership.has_view_of(theirs) {
            self.on_peer_in_view(from, self.membership.is_peer_fully_synced(from));
            self.membership.send_progress(&mut self.node, from);
        } else {
            self.membership.send_members(&mut self.node, from);
        }
    }

    /// Records that `peer` has reached the current view. On its first report, resends the requests
    /// that it ignored. `settled` means that the peer has finished synchronizing its data.
    fn on_peer_in_view(&mut self, peer: NodeId, settled: bool) {
        if !self.membership.record_in_view(peer, settled) {
            return;
        }
        // The peer ignored the messages that it received before it reached this view.
        self.with_coordinator(|coordinator, cx| coordinator.on_peer_in_view(cx, peer));
        self.with_coordinator(|coordinator, cx| coordinator.repeat_epoch_request(cx, peer));
        self.with_repair(|repair, cx| repair.on_peer_in_view(cx, peer));
        self.membership.request_consent(&mut self.node, peer);
        if self.membership.pending_comparisons().contains(&peer) {
            self.request_comparison(peer);
        }
    }
}
