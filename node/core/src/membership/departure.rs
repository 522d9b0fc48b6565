//! Orders concurrent requests to leave, so that every zone keeps enough members for its replicas.
//!
//! Several nodes can accept `leave` before they hear of each other. A leaving node still serves its ranges. It
//! gives them up only after enough *successors* have confirmed its view. A successor is a serving member of
//! its zone that is not leaving, or that is leaving and has a lower ID.
//!
//! A successor that leaves too does so in the same view or in a later view. If nodes relied on each other in a
//! cycle, they would all be leaving in the same view, and each would have a lower ID than the previous node.
//! The last node to leave therefore has successors that stay.

use alloc::format;

use super::Membership;
use crate::api::io::Event;
use crate::common::types::NodeId;
use crate::context::NodeContext;
use crate::ring::topology::Phase;

impl Membership {
    /// Returns the number of replicas of each key in the zone of `node`.
    pub(super) fn zone_replication(&self, cx: &NodeContext, node: NodeId) -> usize {
        usize::from(*self.topology.zones().factors().get(self.topology.zone_of(node)).unwrap_or(&cx.config.replication))
    }

    fn successors(&self) -> impl Iterator<Item = NodeId> + '_ {
        let is_successor = |node: &NodeId| match self.topology.phase(*node) {
            Some(Phase::Entering | Phase::Normal) => true,
            Some(Phase::Leaving) => *node < self.identity,
            _ => false,
        };
        let zone = self.topology.zone_of(self.identity);
        self.topology.present().filter(move |node| self.topology.zone_of(*node) == zone).filter(is_successor)
    }

    /// Returns whether this leaving node may give up its ranges.
    pub(super) fn has_enough_successors(&self, cx: &NodeContext) -> bool {
        let staying = self.successors().filter(|node| self.removals.candidate() != Some(*node));
        let confirmed = staying.filter(|node| self.change.peers_in_view.contains_key(node));
        confirmed.count() >= self.zone_replication(cx, self.identity)
    }

    /// Returns whether this node cannot complete its leave until another node joins.
    fn must_stay(&self, cx: &NodeContext) -> bool {
        self.own_phase() == Phase::Leaving && self.successors().count() < self.zone_replication(cx, self.identity)
    }

    pub(super) fn warn_if_staying(&self, cx: &mut NodeContext) {
        if self.must_stay(cx) {
            cx.output.events.push(Event::Warning(format!(
                "{} keeps serving its ranges, because other nodes are leaving too and too few would remain\n\
                 help: let another node join; this node then completes its leave",
                self.identity
            )));
        }
    }
}
