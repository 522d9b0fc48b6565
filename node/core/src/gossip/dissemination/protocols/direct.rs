//! Direct mail: the origin sends a broadcast to every member, and no node forwards it.
//!
//! The *origin* is the node that publishes the broadcast, and its cost grows with the cluster. If
//! it crashes partway, the remaining members depend on the periodic digest exchange to fetch the
//! broadcast.

use alloc::vec::Vec;

use super::{Broadcast, Context};
use crate::api::peer::dissemination::{DisseminationMessage, MessageId};
use crate::common::types::NodeId;

#[derive(Debug)]
pub(in crate::gossip::dissemination) struct Direct;

impl Broadcast for Direct {
    fn publish(&mut self, context: &mut Context<'_>, id: MessageId) {
        let all: Vec<NodeId> = context.peers.iter().collect();
        for peer in all {
            context.send_gossip(peer, id);
        }
    }

    /// Does nothing, because a broadcast from the digest exchange is not forwarded either.
    fn learned(&mut self, _context: &mut Context<'_>, _from: NodeId, _id: MessageId) {}

    fn on_message(&mut self, context: &mut Context<'_>, from: NodeId, message: DisseminationMessage) -> bool {
        let DisseminationMessage::Gossip { round, message } = message else { return false };
        context.receive(from, round, message);
        true
    }
}
