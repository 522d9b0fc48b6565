//! Requests under `dcc` while the ring changes.
//!
//! As under last-write-wins: who serves a key counts, who will serve it is sent its writes, too, and every request in work
//! begins again with the replicas of the new view. A write keeps its dot: it is the same write, and who has it already notices.
//!
//! Only who is sure of a range, and whose clock speaks for it, makes dots there: another does not know what it would overwrite, and
//! may have made dots for the key before it lost it. It forwards, as who is no replica does.
//!
//! Left out: a write that was forwarded when the members changed is not forwarded again: whoever has it may carry it out.

use alloc::format;
use alloc::vec::Vec;

use super::Replica;
use super::siblings::SiblingState;
use crate::api::client::{ClientError, ClientErrorKind};
use crate::api::io::Lane;
use crate::api::peer::{PeerMessage, RingMessage};
use crate::common::coverage::CoverageProbe;
use crate::common::types::{Key, NodeId};
use crate::coordination::{Unacknowledged, Work};
use crate::membership::failure_detector::Liveness;
use crate::ring::Token;
use crate::ring::topology::{Phase, Topology, View};
use crate::storage::causal::Members;
use crate::storage::hints::content::Content;
use crate::storage::joinable::Siblings;

impl SiblingState {
    /// What the store of `identity` has to know of the members.
    pub(crate) fn members(topology: &Topology, identity: NodeId) -> Members {
        let ever = topology.members().keys().copied().collect();
        Members { ever, keepers: topology.keepers(identity), view: topology.view() }
    }
}

impl Replica {
    /// Whether this node may coordinate writes of the key itself.
    pub(crate) fn makes_dots(&self, key: &Key) -> bool {
        self.ring.is_replica(self.identity, key) && self.is_sure_of(key) && self.sibling_store().speaks_for(key)
    }

    /// Whom to forward a write to: somebody near, and rather one that has served the key for long. `None`: only this node is left.
    pub(crate) fn best_coordinator(&self, key: &Key, usable: Vec<NodeId>) -> Option<NodeId> {
        let token = Token::of_key(key);
        let others = usable.into_iter().filter(|node| *node != self.identity);
        others.min_by_key(|node| {
            (self.detector.liveness(*node, self.now.time), !self.topology.has_served(*node, token), *node)
        })
    }

    /// The answer where nobody is found who may coordinate a write.
    pub(crate) fn nobody_makes_dots(&mut self) -> ClientError {
        self.counters.mark(CoverageProbe::WriteUnavailable);
        let message = format!("{} has not made sure of the range of this key yet: try again later", self.identity);
        self.counters.error(ClientErrorKind::Unavailable, message)
    }

    /// The members are others: so is what the store holds, and what its clock speaks for.
    pub(crate) fn move_causal_store(&mut self, former: &Topology) {
        let Some(siblings) = &mut self.siblings else { return };
        let members = SiblingState::members(&self.topology, self.identity);
        let is_out = self.topology.phase(self.identity) == Some(Phase::Left);
        if let Some(missed) = self.topology.missed_since(former, self.identity) {
            siblings.store.move_to(missed.into(), members.clone(), is_out, &mut self.output.durable);
        }
        siblings.store.move_to(self.topology.held().clone(), members, is_out, &mut self.output.durable);
        siblings.exchanges.on_ring();
        siblings.proxy_actors.end_all();
        self.keep_unfinished_writes();
    }

    /// Keeps what was written in a former view and may reach nobody who holds its key now but by this node's sending it again.
    fn keep_unfinished_writes(&mut self) {
        let missed = self.take_unacknowledged::<Siblings>();
        let is_held = |key: &Key| self.sibling_store().owns(key);
        let written = self.coordinator.siblings.operations.values().filter_map(|operation| match &operation.work {
            Work::Write(write) if !is_held(&operation.key) => Some((&operation.key, &write.update)),
            _ => None,
        });
        let mut updates: Vec<(Vec<NodeId>, Key, Content)> = Vec::new();
        for (key, update) in written {
            let holders = self.topology.held().replicas(key);
            updates.push((holders.to_vec(), key.clone(), Content::Parcel(update.clone())));
        }
        for Unacknowledged { key, update, waiting, .. } in missed {
            let owners = waiting.values().copied().filter(|owner| *owner != self.identity).collect();
            updates.push((owners, key, Content::Parcel(update)));
        }
        self.handoff.queues.insist(updates, self.now.wall, &mut self.output.durable);
    }

    /// Asks those members that have not said yet that they keep nothing for this node from before this view.
    pub(crate) fn ask_keepers(&mut self) {
        let keepers = self.siblings.as_ref().map_or_else(Vec::new, |siblings| siblings.store.keepers());
        let view = self.topology.view();
        for keeper in keepers {
            // Who is dead is asked when it is back.
            if self.detector.liveness(keeper, self.now.time) != Liveness::Dead {
                self.send(keeper, Lane::Control, PeerMessage::Ring(RingMessage::AnythingKept { view }));
            }
        }
    }

    /// A member wants to know whether something is kept for it.
    pub(crate) fn on_anything_kept(&mut self, from: NodeId, view: View) {
        if !self.handoff.queues.has_former(from) && !self.handoff.has_transferred {
            self.send(from, Lane::Control, PeerMessage::Ring(RingMessage::NothingKept { view }));
        }
    }

    /// A member keeps nothing for this node from before this view.
    pub(crate) fn on_nothing_kept(&mut self, from: NodeId) {
        let Some(siblings) = &mut self.siblings else { return };
        if siblings.store.keepers() == [from] {
            // What is being compared may have begun before all was handed over.
            siblings.exchanges.on_ring();
        }
        siblings.store.on_nothing_kept(from, &mut self.output.durable);
    }

    /// A peer is in this view now: it is compared with.
    pub(crate) fn on_causal_seen(&mut self, peer: NodeId) {
        let Some(siblings) = &mut self.siblings else { return };
        siblings.exchanges.abandon(peer);
        if self.topology.held().neighbours(self.identity).contains(&peer) {
            self.start_exchange(peer);
        }
    }
}
