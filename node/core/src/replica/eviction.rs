//! Handles a node that was replaced or removed, and that runs again or was only cut off.
//!
//! The members report their view whenever such an *evicted* node contacts them. The node then refuses
//! requests. It may have acknowledged writes in the meantime, so it turns its records into
//! hints for their current replicas, and exits when they are delivered. A hint expires before the
//! tombstone of a later delete does, so old records resurrect nothing.
//!
//! Under `dcc`, one replica receives each record (see `storage::causal::late_values`).

use alloc::format;
use alloc::vec::Vec;

use super::Replica;
use crate::api::io::Event;
use crate::common::types::{Key, NodeId};
use crate::coordination::Coordinator;
use crate::planted;
use crate::ring::topology::Phase;
use crate::storage::hints::content::{ContainerUpdate, HintContent};

impl Replica {
    /// Reports the current view to `peer` if it has left. The report also shows that this node is alive.
    pub(super) fn notify_if_departed(&mut self, peer: NodeId) {
        if self.membership.topology().phase(peer) == Some(Phase::Left) {
            self.membership.send_progress(&mut self.node, peer);
        }
    }

    /// Starts the handover. The view must have changed, and the store must still have its records.
    pub(super) fn on_evicted(&mut self) {
        self.with_coordinator(Coordinator::abandon_causal_writes);

        let identity = self.node.identity;
        let topology = self.membership.topology();
        let hint = |key: &Key, content: HintContent| (topology.heirs(key), key.clone(), content);
        let hints = match self.causal_store() {
            _ if planted!(self.node.planted, EvictedKeepsWrites) => Vec::new(),
            Some(store) => store
                .containers_to_hand_over()
                .map(|(key, container)| hint(key, ContainerUpdate { container, dots: Vec::new() }.into()))
                .collect(),
            None => {
                self.storage.lww().table.scan(None).map(|(key, version)| hint(key, version.clone().into())).collect()
            }
        };
        self.handoff.store_unconditionally(&mut self.node, hints);

        let successor = topology.members().iter().find(|(_, member)| member.replaces == Some(identity));
        let cause =
            successor.map_or("was removed from the cluster".into(), |(node, _)| format!("was replaced by {node}"));
        self.node.output.events.push(Event::Warning(format!(
            "{identity} {cause}, so it serves no more requests\nhelp: let it run until it has handed over its data and \
             exits; to use this machine again, start a node with a new name, an empty data directory and a `join` section"
        )));
    }

    /// Returns whether a node that has left must still deliver records before it exits.
    pub(super) fn is_handing_over(&self) -> bool {
        self.handoff.queues().pending().next().is_some() && !planted!(self.node.planted, LeavesWithKept)
    }
}
