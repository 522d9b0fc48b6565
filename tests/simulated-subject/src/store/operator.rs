//! The commands of an operator, and the work that a node reports as pending.

use hearsay_core::NodeId;
use serde_json::{Value, json};

use super::Store;
use super::network::Push;
use super::node::Write;
use super::requests::Failure;
use crate::bug::Bug;

impl Store {
    /// Runs the command `repair` or `flush` for a node.
    pub(crate) fn maintain(&mut self, node: NodeId, command: &str) -> Result<(), Failure> {
        if !self.is_serving(node) {
            return Err(Failure::Unavailable);
        }

        // A repair covers the peers that it reaches. A command may omit others only if the store outlives a node.
        let mut replicas = Vec::from_iter(self.ids());
        replicas.retain(|peer| self.is_serving(*peer) && (*peer == node || self.call(node, *peer)));
        let has_all = replicas.len() == self.nodes.len();
        let writes = Vec::from_iter(replicas.iter().flat_map(|peer| self.node(*peer).disk.cells.values()).cloned());
        let is_repaired = |write: &&Write| command == "repair" && self.is_replica(node, write.cell.key);
        for write in Vec::from_iter(writes.iter().filter(is_repaired)) {
            for replica in &replicas {
                self.copy(*replica, write);
            }
        }
        let has_majority = 2 * replicas.len() > self.nodes.len();
        if has_all || (self.case.design.outlives_node && has_majority) { Ok(()) } else { Err(Failure::Unavailable) }
    }

    fn copy(&mut self, replica: NodeId, write: &Write) {
        let disk = &self.node(replica).disk;
        if !self.is_replica(replica, write.cell.key) || !disk.lacks(write) {
            return;
        }
        if self.has(Bug::RepairSkipsTombstones) && write.value.is_null() {
            if !disk.value(write.cell).is_null() {
                self.note_missed_write(replica, write, format!("a repair left a deleted value on {replica}"));
            }
        } else if self.case.timing.transfer.is_zero() {
            self.merge(replica, write);
        } else {
            let due = self.now + self.case.timing.transfer;
            self.network.pushes.push(Push { to: replica, due, write: write.clone() });
        }
    }

    /// Counts the writes that are on their way to the other nodes as the hints of a node.
    pub(super) fn pending_work(&self, node: NodeId) -> Value {
        let hints = self.network.pushes.iter().filter(|push| push.to != node).count();
        json!({"hints": hints, "transfers": u64::from(!self.node(node).disk.has_joined)})
    }
}
