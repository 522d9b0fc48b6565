//! [`Replica`], which owns the layers of a node and routes inputs to them.
//!
//! ```text
//! client requests        peer messages, links        timers
//!        \______________________|______________________/
//!               |               |              |
//!         coordination        repair         gossip
//!               |               |              |
//!        hinted handoff         |              |
//!               |_______________|______________|
//!                  storage, membership -> Output
//! ```
//!
//! A layer calls only the layers below it, which it borrows through a context struct. Work that spans
//! layers, such as a view change, is sequenced here.
//!
//! *Catching up.* A node that boots without the durable mark that it has compared itself with every other replica of its
//! ranges (it is new, or it lost its disk) takes and acknowledges writes and coordinates, but answers no replica read: what
//! it lacks would pass for "never written". It runs a Merkle session with each neighbour, then writes the mark. The mark
//! names the ring it holds for, so a changed membership or replication means catching up again.
//! Guarantee: with one replica of a range at a time in this state, no acknowledged write is lost from sight. Two at once may
//! compare with each other's loss; that is outside what N copies can give.
//!
//! Invariants:
//! - One `handle` is one output; what it sends or answers states nothing that is not in its `durable` part or an earlier one's.
//! - No message of a peer makes this panic: what is impossible is counted and ignored.

mod boot;
pub(crate) mod cluster;
mod routing;
mod status;
#[cfg(test)]
mod tests;
mod view_change;

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::api::io::{Input, Output};
use crate::common::types::{NodeId, Now, Time};
use crate::config::ClusterConfig;
use crate::context::NodeContext;
use crate::coordination::Coordinator;
use crate::gossip::Gossip;
use crate::membership::Membership;
use crate::planted::Planted;
use crate::repair::Repair;
use crate::repair::handoff::HintedHandoff;
use crate::storage::Storage;
use crate::{coordination, gossip, repair};

/// How a node comes into a cluster that runs already.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Joining {
    /// The dead member whose place it takes.
    pub replaces: Option<NodeId>,
    /// Where others reach it: opaque to the core, at most [`crate::ring::topology::RingMember::ADDRESS_MAX`] bytes. Empty: they know.
    pub address: Vec<u8>,
}

/// A node of the cluster as a state machine.
#[derive(Debug)]
#[repr(C)] // The fields that every input touches come first. This saves cache misses in large simulations.
pub struct Replica {
    gossip: Gossip,
    node: NodeContext,
    membership: Membership,
    repair: Repair,
    storage: Storage,
    coordinator: Coordinator,
    handoff: HintedHandoff,
}

impl Replica {
    /// Takes one input; the caller carries out the output.
    pub fn handle(&mut self, now: Now, input: Input) -> Output {
        self.take_input(now, input);
        core::mem::take(&mut self.node.output)
    }

    /// The same into an empty output of the caller, who drains it and so uses its memory for every input.
    pub fn handle_into(&mut self, now: Now, input: Input, output: &mut Box<Output>) {
        core::mem::swap(&mut self.node.output, output);
        self.take_input(now, input);
        core::mem::swap(&mut self.node.output, output);
    }

    /// The bug planted in it.
    pub fn planted(&self) -> Planted {
        self.node.planted
    }

    /// When to call `handle` with [`Input::Deadline`] at the latest.
    pub fn next_deadline(&self) -> Option<Time> {
        Time::earlier(Time::earlier(self.node.timers.next(), self.repair.next_deadline()), self.gossip.next_deadline())
    }

    /// Whether this node has left and everybody who is alive knows: its process has nothing more to do.
    pub fn has_left(&self) -> bool {
        self.membership.has_left()
    }

    fn with_coordinator<T>(&mut self, call: impl FnOnce(&mut Coordinator, &mut coordination::Context<'_>) -> T) -> T {
        let Replica { node, membership, storage, handoff, coordinator, .. } = self;
        call(coordinator, &mut coordination::Context { node, membership, storage, handoff })
    }

    fn with_repair<T>(&mut self, call: impl FnOnce(&mut Repair, &mut repair::Context<'_>) -> T) -> T {
        let Replica { node, membership, storage, repair, .. } = self;
        call(repair, &mut repair::Context { node, membership, storage })
    }

    /// Makes a call to the repair layer that can finish Merkle sessions, which a join or leave may be
    /// waiting for.
    fn drive_repair(&mut self, call: impl FnOnce(&mut Repair, &mut repair::Context<'_>)) {
        self.with_repair(call);
        self.advance_ring_change();
    }

    fn with_gossip<T>(&mut self, call: impl FnOnce(&mut Gossip, &mut gossip::Context<'_>) -> T) -> T {
        let Replica { node, membership, repair, handoff, gossip, .. } = self;
        let on_reconfigure = &mut |config: &ClusterConfig, now| {
            repair.reconfigure(config, now);
            handoff.reconfigure(config);
        };
        call(gossip, &mut gossip::Context { node, membership, on_reconfigure })
    }
}
