//! The encoding of newer messages in protocol version 1.
//!
//! A node of that version closes a connection on which it receives an unknown variant. Newer
//! messages therefore travel as older messages that a node without the feature ignores.
//!
//! A [`ProximityMessage`] is a `Shuffle` whose origin is n0, which is never a member:
//!
//! | `ttl` | Message | `nodes` |
//! |---|---|---|
//! | 0, 1 | PING, PONG | nonce |
//! | 2, 3 | OFFER, REPLACE | initiator, old neighbor, cost before, cost after |
//! | 4, 5, 6 | SWITCH, ACCEPT, REFUSE | initiator, old neighbor |
//!
//! A [`RetirementReport`] is an unrequested `Vouch` of [`ActorId::FLOOR`]. Its only vector holds the
//! progress, with the step as the `life` of an actor.
//!
//! An answer loses its crash vector. A recovery or SWIM message that was queued before the version was known is
//! dropped, and a heartbeat takes its place.

use alloc::vec;

use super::PeerMessage;
use super::causal::CausalMessage;
use super::dissemination::{DisseminationMessage, HyParViewMessage};
use super::proximity::{Costs, ProximityMessage, TradeId};
use super::retirement::{RetirementReport, RetirementStep};
use crate::common::codec::CodecError;
use crate::common::types::NodeId;
use crate::storage::causal::{ActorId, ExchangeMessage, RangeClocks, VersionVector};

/// The origin of a shuffle that carries a [`ProximityMessage`].
const MARKER: NodeId = NodeId(0);

pub(super) fn downgrade(message: &PeerMessage) -> Option<PeerMessage> {
    match message {
        PeerMessage::InView { view, message } => {
            Some(PeerMessage::InView { view: *view, message: downgrade(message)?.into() })
        }
        PeerMessage::Dissemination(DisseminationMessage::Proximity(message)) => {
            Some(PeerMessage::Dissemination(DisseminationMessage::HyParView(encode_proximity(*message))))
        }
        PeerMessage::Retirement(report) => Some(PeerMessage::Causal(encode_retirement(report))),
        PeerMessage::Answer { message, .. } => Some((**message).clone()),
        PeerMessage::Recovery(_) | PeerMessage::Swim(_) => Some(PeerMessage::Heartbeat),
        _ => None,
    }
}

pub(super) fn upgrade(message: PeerMessage) -> Result<PeerMessage, CodecError> {
    match message {
        PeerMessage::InView { view, message } => Ok(PeerMessage::InView { view, message: upgrade(*message)?.into() }),
        PeerMessage::Dissemination(DisseminationMessage::HyParView(message)) => {
            Ok(PeerMessage::Dissemination(decode_hyparview(message)))
        }
        PeerMessage::Causal(message) => Ok(decode_causal(message)),
        PeerMessage::Dissemination(DisseminationMessage::Proximity(_))
        | PeerMessage::Retirement(_)
        | PeerMessage::Answer { .. }
        | PeerMessage::Recovery(_)
        | PeerMessage::Swim(_) => Err(CodecError::Malformed),
        message => Ok(message),
    }
}

pub(crate) fn encode_proximity(message: ProximityMessage) -> HyParViewMessage {
    let with_costs = |id: TradeId, costs: Costs| vec![id.initiator, id.old, NodeId(costs.before), NodeId(costs.after)];
    let (ttl, nodes) = match message {
        ProximityMessage::Ping(nonce) => (0, vec![NodeId(nonce)]),
        ProximityMessage::Pong(nonce) => (1, vec![NodeId(nonce)]),
        ProximityMessage::Offer(id, costs) => (2, with_costs(id, costs)),
        ProximityMessage::Replace(id, costs) => (3, with_costs(id, costs)),
        ProximityMessage::Switch(id) => (4, vec![id.initiator, id.old]),
        ProximityMessage::Accept(id) => (5, vec![id.initiator, id.old]),
        ProximityMessage::Refuse(id) => (6, vec![id.initiator, id.old]),
    };
    HyParViewMessage::Shuffle { origin: MARKER, ttl, nodes }
}

/// Returns the proximity message that `message` carries, or else `message` itself.
pub(crate) fn decode_hyparview(message: HyParViewMessage) -> DisseminationMessage {
    decode_proximity(&message).map_or(DisseminationMessage::HyParView(message), DisseminationMessage::Proximity)
}

fn decode_proximity(message: &HyParViewMessage) -> Option<ProximityMessage> {
    let HyParViewMessage::Shuffle { origin: MARKER, ttl, nodes } = message else { return None };
    Some(match (ttl, &nodes[..]) {
        (0, &[NodeId(nonce)]) => ProximityMessage::Ping(nonce),
        (1, &[NodeId(nonce)]) => ProximityMessage::Pong(nonce),
        (2, &[initiator, old, NodeId(before), NodeId(after)]) => {
            ProximityMessage::Offer(TradeId { initiator, old }, Costs { before, after })
        }
        (3, &[initiator, old, NodeId(before), NodeId(after)]) => {
            ProximityMessage::Replace(TradeId { initiator, old }, Costs { before, after })
        }
        (4, &[initiator, old]) => ProximityMessage::Switch(TradeId { initiator, old }),
        (5, &[initiator, old]) => ProximityMessage::Accept(TradeId { initiator, old }),
        (6, &[initiator, old]) => ProximityMessage::Refuse(TradeId { initiator, old }),
        _ => return None,
    })
}

pub(crate) fn encode_retirement(report: &RetirementReport) -> CausalMessage {
    let mut vector = VersionVector::default();
    for &(node, step, epoch) in &report.progress {
        vector.raise(ActorId { node, life: step as u64 }, epoch);
    }
    CausalMessage::Exchange(ExchangeMessage::Vouch {
        question: report.is_reply.into(),
        actor: ActorId::FLOOR,
        mark: report.now,
        clocks: RangeClocks::uniform(vector),
    })
}

/// Returns the retirement report that `message` carries, or else `message` itself.
pub(crate) fn decode_causal(message: CausalMessage) -> PeerMessage {
    decode_retirement(&message).map_or(PeerMessage::Causal(message), PeerMessage::Retirement)
}

fn decode_retirement(message: &CausalMessage) -> Option<RetirementReport> {
    let CausalMessage::Exchange(message) = message else { return None };
    let ExchangeMessage::Vouch { question, actor: ActorId::FLOOR, mark, clocks } = message else { return None };
    let progress = clocks.as_uniform()?.iter().filter_map(|(actor, epoch)| match actor.life {
        0 => Some((actor.node, RetirementStep::Entered, epoch)),
        1 => Some((actor.node, RetirementStep::Drained, epoch)),
        _ => None,
    });
    Some(RetirementReport { progress: progress.collect(), now: *mark, is_reply: *question != 0 })
}

#[cfg(test)]
#[path = "version1_tests.rs"]
pub(crate) mod tests;
