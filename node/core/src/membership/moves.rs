//! Spreads the new address of a member that joined later. The initial members are in every configuration file.
//!
//! A node whose entry differs from its `join.address` counts a move, and a merge keeps the entry with more moves.
//! Addresses are not part of a view, so each node passes a change on to its peers, and repeats it on every new link.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::Membership;
use crate::common::types::NodeId;
use crate::context::NodeContext;
use crate::ring::topology::{Phase, RingMember};
use crate::storage::disk_format;

#[derive(Debug, Default)]
pub(super) struct Moves {
    /// The `join.address` of this process, or nothing for an initial member.
    own_address: Vec<u8>,
    /// The members that have moved, each with the number of its moves and its address.
    known: Vec<(NodeId, u32, Vec<u8>)>,
    /// The peers that may not know all of them.
    unaware: BTreeSet<NodeId>,
}

impl Moves {
    pub(super) fn on_linked(&mut self, peer: NodeId) {
        if !self.known.is_empty() {
            self.unaware.insert(peer);
        }
    }
}

impl Membership {
    pub(crate) fn set_own_address(&mut self, address: Vec<u8>) {
        self.moves.own_address = address;
    }

    /// Gives the driver the addresses of members that are not in the configuration.
    pub(crate) fn report_addresses(&mut self, cx: &mut NodeContext) {
        let mut moved = Vec::new();
        for (&node, member) in self.topology.members().iter().filter(|(_, member)| member.phase != Phase::Left) {
            if node != self.identity && !member.address.is_empty() {
                cx.output.addresses.push((node, member.address.clone()));
            }
            if member.moves > 0 {
                moved.push((node, member.moves, member.address.clone()));
            }
        }

        if moved != self.moves.known {
            self.moves.known = moved;
            self.moves.unaware.extend(self.detector.statuses().iter().map(|status| status.peer));
            // A replaced node still has to reach its successor, in order to hand its data over.
            self.moves.unaware.extend(self.change.non_members());
            cx.output.durable.puts.push(disk_format::ring_entry(self.topology.members()));
        }
    }

    /// Corrects this node's entry, and sends the members to the peers that may have missed a move. The entry can
    /// become outdated after the start, because a node that has lost its disk learns it from its peers.
    pub(super) fn announce_moves(&mut self, cx: &mut NodeContext) {
        let own = &self.moves.own_address;
        if (1..=RingMember::MOVED_ADDRESS_MAX).contains(&own.len())
            && let Some(member) =
                self.topology.members().get(&self.identity).filter(|member| member.phase != Phase::Left)
            && member.address != *own
        {
            let moved = RingMember { address: own.clone(), moves: member.moves.saturating_add(1), ..member.clone() };
            self.topology.with_addresses_of(&[(self.identity, moved)].into());
            self.report_addresses(cx);
        }

        for peer in core::mem::take(&mut self.moves.unaware) {
            if !self.send_members(cx, peer) {
                self.moves.unaware.insert(peer);
            }
        }
    }
}
