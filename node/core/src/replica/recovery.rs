//! Routes the messages and events that protect writes against a lost disk.

use super::Replica;
use crate::api::io::Lane;
use crate::api::peer::PeerMessage;
use crate::api::peer::recovery::{CrashVector, RecoveryMessage};
use crate::common::types::NodeId;
use crate::planted;
use crate::repair::handoff::HintedHandoff;
use crate::repair::{self, Repair};
use crate::ring::topology::Phase;

impl Replica {
    /// Names the process at the other end of a new link. A driver calls this before it reports that the link is up.
    pub fn on_hello(&mut self, peer: NodeId, incarnation: u64) {
        self.membership.on_hello(peer, incarnation);
        self.repair.expiry.on_hello(peer);
    }

    /// Reports that the process of the last [`Replica::on_hello`] has only version 2 of the peer protocol.
    pub fn limit_to_version_2(&mut self, peer: NodeId) {
        self.membership.limit_to_version_2(peer);
    }

    /// Handles the epoch of a peer. A joining peer may know no more about the cluster than this node.
    pub(super) fn on_peer_epoch(&mut self, peer: NodeId, epoch: u64) {
        if self.membership.topology().phase(peer) != Some(Phase::Joining)
            || planted!(self.node.planted, EpochFromNewcomer)
        {
            self.with_coordinator(|coordinator, cx| coordinator.on_peer_epoch(cx, epoch));
        }
    }

    /// Handles the process at the other end of a link that came up.
    pub(super) fn on_linked_process(&mut self, peer: NodeId) {
        self.with_coordinator(|coordinator, cx| coordinator.on_linked(cx, peer));
        self.with_handoff(|repair, cx, handoff| repair.request_step(cx, handoff, peer));
    }

    /// Handles a replica's answer that has a crash vector.
    pub(super) fn on_answer(&mut self, from: NodeId, vector: CrashVector, message: PeerMessage) {
        let Some(id) = message.answered_operation() else { return self.node.counters.note_invalid() };
        if self.storage.is_dcc() {
            self.storage.causal_mut().note_contact();
        }
        self.with_coordinator(|coordinator, cx| coordinator.on_crash_vector(cx, from, id, vector));
        self.route_message(from, message);
    }

    pub(super) fn on_recovery_message(&mut self, from: NodeId, message: RecoveryMessage) {
        match message {
            RecoveryMessage::AskEpoch | RecoveryMessage::Epoch(_) if !self.storage.is_dcc() => {
                self.node.counters.note_invalid();
            }
            RecoveryMessage::AskEpoch => {
                let reply = RecoveryMessage::Epoch(self.storage.causal().newest_epoch());
                self.membership.send(&mut self.node, from, Lane::Control, PeerMessage::Recovery(reply));
            }
            RecoveryMessage::Epoch(epoch) => self.on_peer_epoch(from, epoch),
            RecoveryMessage::Removal(number, step) => {
                self.membership.on_removal_step(&mut self.node, from, number, step);
                if self.finish_removals() {
                    self.membership.send_removal_messages(&mut self.node);
                }
            }
            _ => self.with_handoff(|repair, cx, handoff| repair.on_recovery_message(cx, handoff, from, message)),
        }
    }

    /// Makes a call to the repair layer that reads the stored hints.
    pub(super) fn with_handoff(&mut self, call: impl FnOnce(&mut Repair, &mut repair::Context<'_>, &HintedHandoff)) {
        let Replica { node, membership, storage, repair, handoff, .. } = self;
        call(repair, &mut repair::Context { node, membership, storage }, handoff);
    }
}
