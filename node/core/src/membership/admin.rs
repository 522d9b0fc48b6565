//! Administrative client requests: reporting on the ring, leaving it, and removing dead members.
//! A member passes through these phases: `Joining`, `Entering`, `Normal`, `Leaving`, `Exiting` and
//! `Left`. The `plan_` methods validate a request and return the new member map. They do not apply
//! the map.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::Membership;
use super::failure_detector::Liveness;
use crate::api::error::{ClientError, ClientErrorKind};
use crate::api::status::{MemberReport, RingReport};
use crate::common::types::NodeId;
use crate::context::NodeContext;
use crate::ring::topology::{MemberMap, Phase, RingMember};
use crate::ring::{Token, TokenRange};

impl Membership {
    /// Describes the ring. `hint_owners` are the nodes for which this node holds hints.
    pub(crate) fn ring_report(&self, hint_owners: impl Iterator<Item = NodeId>) -> RingReport {
        let held = self.topology.held();
        let member = |(node, member): (&NodeId, &RingMember)| {
            let ranges = self.ring.owned_token_ranges(*node);
            let width: u128 = ranges.iter().map(|range| range.width()).sum();
            MemberReport {
                node: *node,
                phase: member.phase,
                replaces: member.replaces,
                address: member.address.clone(),
                ranges: ranges.len() as u64,
                share: u32::try_from((width * 10_000) >> 64).expect("at most the whole ring"),
            }
        };

        let pending = |range: &TokenRange| !self.topology.pending(Token(range.until)).is_empty();
        let change = &self.change;
        let comparing_with: Vec<NodeId> = change.comparing_with().into_iter().collect();
        let comparisons_total = change.comparisons as u64;
        let synced_members = change.awaited.len() - self.awaited_members().count();

        RingReport {
            node: self.identity,
            view: self.topology.view().0,
            members: self.topology.members().iter().map(member).collect(),
            ranges_pending: held.ranges().filter(pending).count() as u64,
            ranges_unsure: change.unsynced_ranges.len() as u64,
            compared: (comparisons_total.saturating_sub(comparing_with.len() as u64), comparisons_total),
            comparing_with,
            taken_over: (synced_members as u64, change.awaited.len() as u64),
            kept_for: if self.is_leaving() { hint_owners.collect() } else { Vec::new() },
        }
    }

    /// Returns the members that must still take over this node's ranges, or start serving them,
    /// before it takes its next step out of the ring.
    pub(crate) fn awaited_members(&self) -> impl Iterator<Item = NodeId> + '_ {
        let change = &self.change;
        change.awaited.iter().copied().filter(|node| change.peers_in_view.get(node) != Some(&true))
    }

    /// Returns the member map in which this node has begun to leave, or the reason why it cannot
    /// leave.
    pub(crate) fn plan_leave(&self, cx: &mut NodeContext) -> Result<MemberMap, ClientError> {
        let refusal = match self.own_phase() {
            Phase::Joining | Phase::Entering => Some(format!("{} is joining: wait until it is normal", self.identity)),
            // A leave waits for the members that are down.
            Phase::Normal => self.too_few_members_message(cx, self.identity, &|_| true),
            // The node is already leaving or has left.
            Phase::Leaving | Phase::Exiting | Phase::Left => None,
        };
        if let Some(message) = refusal {
            return Err(cx.counters.error(ClientErrorKind::Refused, message));
        }
        let next = if self.own_phase() == Phase::Normal { Phase::Leaving } else { self.own_phase() };
        Ok(self.members_with(self.identity, next))
    }

    /// Returns the member map in which the dead `node` has left, or the reason why it cannot be
    /// removed.
    pub(super) fn plan_removal(&self, cx: &mut NodeContext, node: NodeId) -> Result<MemberMap, ClientError> {
        let refusal = match self.topology.phase(node) {
            None => Some(format!("{node} is not a member\nhelp: run `ring` to list the members")),
            Some(Phase::Left) => None,
            Some(_) if self.own_phase() == Phase::Left => {
                Some(format!("{} has left the cluster\nhelp: ask another node", self.identity))
            }
            Some(_) if node == self.identity => {
                Some(format!("{node} cannot remove itself\nhelp: use `ring leave` instead"))
            }
            Some(_) if self.detector.liveness(node, cx.now.time) != Liveness::Dead => {
                Some(format!("{node} is not marked down\nhelp: run `ring leave` on it, or stop it first"))
            }
            Some(_) if self.needs_majority(node) => {
                self.shortfall_message(cx, node, &|member| self.is_usable(member, cx.now.time))
            }
            Some(_) => None,
        };
        match refusal {
            Some(message) => Err(cx.counters.error(ClientErrorKind::Refused, message)),
            None => Ok(self.members_with(node, Phase::Left)),
        }
    }

    /// Returns whether the removal of `node` would take a serving member from the ring.
    pub(super) fn needs_majority(&self, node: NodeId) -> bool {
        matches!(self.topology.phase(node), Some(Phase::Entering | Phase::Normal | Phase::Leaving))
    }

    /// Returns an error message if the reached members are too few to remove `node`.
    pub(super) fn shortfall_message(
        &self,
        cx: &NodeContext,
        node: NodeId,
        is_reached: &dyn Fn(NodeId) -> bool,
    ) -> Option<String> {
        self.too_few_members_message(cx, node, is_reached).or_else(|| self.minority_message(is_reached))
    }

    /// Returns an error message if fewer reached members than the replication factor would remain without
    /// `node`.
    fn too_few_members_message(
        &self,
        cx: &NodeContext,
        node: NodeId,
        is_reached: &dyn Fn(NodeId) -> bool,
    ) -> Option<String> {
        let zones = self.topology.zones();
        let zone = self.topology.zone_of(node);
        let stays = |(other, member): &(&NodeId, &RingMember)| {
            **other != node
                && self.topology.zone_of(**other) == zone
                && matches!(member.phase, Phase::Entering | Phase::Normal)
                && is_reached(**other)
        };
        let remaining = self.topology.members().iter().filter(stays).count();
        let replication = self.zone_replication(cx, node);
        let place = if zones.is_empty() { String::new() } else { format!(" in the zone {}", zones.name(zone)) };
        (remaining < replication).then(|| {
            // An ordinary join would wait for the dead node.
            let help = if node == self.identity {
                "let another join first".into()
            } else {
                format!("start the members that are down, or start a new node with `join.replaces: {node}`")
            };
            format!("without {node} there are {remaining} nodes{place} for {replication} replicas of each key: {help}")
        })
    }

    /// Returns an error message if the other side of a partition could remove members too. The side with the
    /// lowest ID wins a tie.
    fn minority_message(&self, is_reached: &dyn Fn(NodeId) -> bool) -> Option<String> {
        let is_reached = |node: &NodeId| is_reached(*node);
        let members = self.topology.present().count();
        let reached = self.topology.present().filter(is_reached).count();
        let tiebreak = self.topology.present().take(1).filter(is_reached).count();
        (2 * reached + tiebreak <= members).then(|| {
            format!(
                "{} reaches only {reached} of {members} members, so it may be cut off\n\
                 help: ask a node that reaches most members, or replace the dead members with new nodes",
                self.identity
            )
        })
    }

    /// Returns a copy of the members in which `node` has the given phase.
    fn members_with(&self, node: NodeId, phase: Phase) -> MemberMap {
        let mut members = self.topology.members().clone();
        members.get_mut(&node).expect("the caller checked that the node is a member").phase = phase;
        members
    }
}
