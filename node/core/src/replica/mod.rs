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
//! A layer calls only the layers below it, which it borrows through a context struct. Work that
//! spans layers, such as a view change, is sequenced here.
//!
//! A new node, or one that lost its disk, must *catch up*. It accepts writes and coordinates
//! requests, but serves no replica reads, because missing data would look like an absent key. It
//! runs a Merkle session with every neighbor and then stores a marker. The marker identifies the
//! ring, so a change of membership or replication requires catching up again. No acknowledged write
//! is lost as long as only one replica of a range catches up at a time. Two such replicas may
//! synchronize with each other's incomplete state.
//!
//! Invariants:
//! - Each `step` call returns one output. Its messages and replies depend only on state in its
//!   own or an earlier `durable` part.
//! - No peer message causes a panic. Invalid messages are counted and ignored.

mod boot;
pub(crate) mod cluster;
mod eviction;
mod inspect;
mod migrate;
mod outdated_ring;
mod placement;
mod recovery;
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
use crate::repair::expiry::Outdated;
use crate::repair::handoff::HintedHandoff;
use crate::storage::Storage;
use crate::{coordination, gossip, repair};

/// The parameters with which a node joins a running cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Joining {
    /// The dead member that this node replaces.
    pub replaces: Option<NodeId>,
    /// The node's address, which is opaque to the core and at most
    /// [`crate::ring::topology::RingMember::ADDRESS_MAX`] bytes long. It is empty if peers already
    /// know it.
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
    /// Handles one input. The caller must execute the returned output.
    pub fn step(&mut self, now: Now, input: Input) -> Output {
        self.take_input(now, input);
        core::mem::take(&mut self.node.output)
    }

    /// Works like [`Replica::step`], but fills the caller's empty `output`, so that its
    /// allocations are reused.
    pub fn step_into(&mut self, now: Now, input: Input, output: &mut Box<Output>) {
        core::mem::swap(&mut self.node.output, output);
        self.take_input(now, input);
        core::mem::swap(&mut self.node.output, output);
    }

    /// Returns the planted bug, if any.
    pub fn planted_bug(&self) -> Planted {
        self.node.planted
    }

    /// Returns the time at which [`Input::Deadline`] is due.
    pub fn next_deadline(&self) -> Option<Time> {
        if self.outdated().is_some() {
            return None;
        }
        Time::earlier(Time::earlier(self.node.timers.next(), self.repair.next_deadline()), self.gossip.next_deadline())
    }

    /// Returns whether this node has left and all live members know it, so that its process can
    /// exit.
    pub fn has_left(&self) -> bool {
        self.membership.has_left(&self.node) && !self.is_handing_over()
    }

    /// Returns the reason why this node serves nothing until an operator has rebuilt it. Its process should exit.
    pub fn outdated(&self) -> Option<Outdated> {
        self.repair.expiry.outdated(self.node.identity)
    }

    /// Names members that joined after the initial ones. The node contacts them until it has
    /// learned of their joins.
    pub fn set_seeds(&mut self, seeds: Vec<NodeId>) {
        self.membership.set_seeds(seeds);
    }

    fn with_coordinator<T>(&mut self, call: impl FnOnce(&mut Coordinator, &mut coordination::Context<'_>) -> T) -> T {
        let Replica { node, membership, storage, handoff, coordinator, .. } = self;
        call(coordinator, &mut coordination::Context { node, membership, storage, handoff })
    }

    fn with_repair<T>(&mut self, call: impl FnOnce(&mut Repair, &mut repair::Context<'_>) -> T) -> T {
        let Replica { node, membership, storage, repair, .. } = self;
        call(repair, &mut repair::Context { node, membership, storage })
    }

    /// Makes a call to the repair layer that can finish Merkle sessions, which a join or leave may
    /// be waiting for.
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
