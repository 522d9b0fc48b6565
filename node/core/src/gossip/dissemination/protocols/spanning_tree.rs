//! Broadcast over a static spanning tree. It takes N-1 messages for N members, and the tree is
//! never repaired.
//!
//! The tree is laid out like a heap over the sorted member list: the parent of node i is node
//! (i-1)/`fan_out`. A broadcast can start at any node, and is forwarded on every link except the
//! one on which it arrived. One dead node cuts off its subtree, so this protocol is the baseline
//! for self-repairing trees such as Plumtree.

use alloc::vec::Vec;

use super::{Broadcast, Context};
use crate::api::peer::dissemination::{DisseminationMessage, MessageId};
use crate::common::types::NodeId;

#[derive(Debug)]
pub(in crate::gossip::dissemination) struct Tree {
    fan_out: usize,
}

impl Tree {
    pub(in crate::gossip::dissemination) fn new(fan_out: usize) -> Tree {
        Tree { fan_out }
    }

    /// The tree neighbors of `identity`, the parent first.
    fn links(&self, members: &[NodeId], identity: NodeId) -> Vec<NodeId> {
        let Ok(index) = members.binary_search(&identity) else { return Vec::new() };
        let parent = (index > 0).then(|| members[(index - 1) / self.fan_out]);
        let first = (index * self.fan_out + 1).min(members.len());
        let children = &members[first..(first + self.fan_out).min(members.len())];
        parent.into_iter().chain(children.iter().copied()).collect()
    }

    /// Sends a broadcast to all tree neighbors except `from`.
    fn forward(&self, context: &mut Context<'_>, id: MessageId, from: Option<NodeId>) {
        for peer in self.links(context.peers.members(), context.identity) {
            if Some(peer) != from {
                context.send_gossip(peer, id);
            }
        }
    }
}

impl Broadcast for Tree {
    fn publish(&mut self, context: &mut Context<'_>, id: MessageId) {
        self.forward(context, id, None);
    }

    /// Forwards a broadcast that arrived through the periodic digest exchange, because this node
    /// may be in a subtree that was cut off.
    fn learned(&mut self, context: &mut Context<'_>, from: NodeId, id: MessageId) {
        self.forward(context, id, Some(from));
    }

    fn on_message(&mut self, context: &mut Context<'_>, from: NodeId, message: DisseminationMessage) -> bool {
        let DisseminationMessage::Gossip { round, message } = message else { return false };
        let id = message.id;
        if context.receive(from, round, message) {
            self.forward(context, id, Some(from));
        }
        true
    }
}
