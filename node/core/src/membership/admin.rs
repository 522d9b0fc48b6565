//! What clients ask about the ring, and want changed: reports, leaving, removing the dead.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::failure_detector::Liveness;
use crate::api::client::ClientResponse;
use crate::api::io::RequestId;
use crate::api::status::{MemberReport, RingReport};
use crate::common::types::NodeId;
use crate::replica::Replica;
use crate::ring::topology::{MemberMap, Phase, RingMember};
use crate::ring::{Token, TokenRange};

impl Replica {
    /// The ring as this node sees it.
    pub(crate) fn ring_report(&self) -> RingReport {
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
        let host = &self.membership;
        let comparing_with: Vec<NodeId> = host.comparing_with().into_iter().collect();
        let to_do = host.comparisons as u64;
        let settled = host.awaited.len() - self.awaited_members().count();
        RingReport {
            node: self.identity,
            view: self.topology.view().0,
            members: self.topology.members().iter().map(member).collect(),
            ranges_pending: held.ranges().filter(pending).count() as u64,
            ranges_unsure: host.unsure.len() as u64,
            compared: (to_do.saturating_sub(comparing_with.len() as u64), to_do),
            comparing_with,
            taken_over: (settled as u64, host.awaited.len() as u64),
            kept_for: if self.is_leaving() {
                self.handoff.queues.pending().map(|(owner, ..)| owner).collect()
            } else {
                Vec::new()
            },
        }
    }

    /// Who has to take over from this node, or to serve what it had, before it takes its next step out of the ring.
    pub(crate) fn awaited_members(&self) -> impl Iterator<Item = NodeId> + '_ {
        let host = &self.membership;
        host.awaited.iter().copied().filter(|node| host.seen.get(node) != Some(&true))
    }

    /// A client wants this node to leave for good.
    pub(crate) fn leave(&mut self, request_id: RequestId) {
        let refusal = match self.own_phase() {
            Phase::Joining | Phase::Entering => Some(format!("{} is joining: wait until it is normal", self.identity)),
            Phase::Normal => self.too_few_without(self.identity),
            // It is on its way already, or gone.
            Phase::Leaving | Phase::Exiting | Phase::Left => None,
        };
        let begin = refusal.is_none() && self.own_phase() == Phase::Normal;
        self.answer_change(request_id, refusal, |members, identity| {
            if let Some(member) = members.get_mut(&identity).filter(|_| begin) {
                member.phase = Phase::Leaving;
            }
        });
    }

    /// A client wants a dead member to be out for good.
    pub(crate) fn remove_member(&mut self, request_id: RequestId, node: NodeId) {
        let refusal = match self.topology.phase(node) {
            None => Some(format!("{node} is not a member\nhelp: run `ring` to list the members")),
            Some(Phase::Left) => None,
            Some(_) if node == self.identity => {
                Some(format!("{node} cannot remove itself\nhelp: use `ring leave` instead"))
            }
            Some(_) if self.detector.liveness(node, self.now.time) != Liveness::Dead => {
                Some(format!("{node} is not marked down\nhelp: run `ring leave` on it, or stop it first"))
            }
            Some(Phase::Normal | Phase::Leaving | Phase::Entering) => self.too_few_without(node),
            Some(Phase::Joining | Phase::Exiting) => None,
        };
        self.answer_change(request_id, refusal, |members, _| {
            members.get_mut(&node).expect("looked up above").phase = Phase::Left;
        });
    }

    fn too_few_without(&self, node: NodeId) -> Option<String> {
        let stays = |(other, member): &(&NodeId, &RingMember)| {
            **other != node && matches!(member.phase, Phase::Entering | Phase::Normal)
        };
        let left = self.topology.members().iter().filter(stays).count();
        let replication = usize::from(self.config.replication);
        (left < replication).then(|| {
            format!(
                "without {node} there are {left} nodes for {replication} replicas of each key: let another join first"
            )
        })
    }

    fn answer_change(
        &mut self,
        request_id: RequestId,
        refusal: Option<String>,
        change: impl FnOnce(&mut MemberMap, NodeId),
    ) {
        if let Some(message) = refusal {
            return self.output.reply.push((request_id, self.counters.refusal(message)));
        }
        let mut members = self.topology.members().clone();
        change(&mut members, self.identity);
        if members != *self.topology.members() {
            self.change_members(members);
        }
        self.output.reply.push((request_id, ClientResponse::Ring(self.ring_report())));
    }
}
