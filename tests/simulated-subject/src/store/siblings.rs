//! Registers that keep concurrent values. Each write or delete is a cell, which lists the cells that it replaces.

use std::collections::BTreeSet;

use hearsay_core::NodeId;
use serde_json::Value;

use super::Store;
use super::node::{Key, Token, Write};
use super::requests::Response;
use crate::bug::Bug;

impl Store {
    /// Returns the values of a replica that no write has replaced.
    fn live_siblings(&self, replica: NodeId, key: Key) -> Vec<&Write> {
        let cells = || self.node(replica).disk.cells_of(key);
        let is_replaced = |write: &Write| cells().any(|other| other.replaced.contains(&write.stamp));
        cells().filter(|write| !write.value.is_null() && !is_replaced(write)).collect()
    }

    /// Reads a replica. The context covers every write of which the replica knows.
    pub(super) fn siblings(&self, replica: NodeId, key: Key) -> Response {
        let known = self.node(replica).disk.cells_of(key).flat_map(|write| write.replaced.iter().chain([&write.stamp]));
        let result = Value::from_iter(self.live_siblings(replica, key).into_iter().map(|write| write.value.clone()));
        Response { result, version: None, context: known.copied().collect() }
    }

    /// Returns the stamps that a write through `replica` replaces.
    pub(super) fn siblings_to_replace(
        &mut self,
        replica: NodeId,
        key: Key,
        token: &Token,
        is_delete: bool,
    ) -> BTreeSet<u64> {
        if self.has(Bug::KeepsSiblings) && !token.context.is_empty() {
            self.note_effect(format!("{replica} kept a sibling that a client had replaced"));
            return BTreeSet::new();
        }
        if !(self.has(Bug::DropsSiblings) || (is_delete && self.has(Bug::DeletesSiblings))) {
            return token.context.clone();
        }
        if self.live_siblings(replica, key).iter().any(|write| !token.context.contains(&write.stamp)) {
            self.note_effect(format!("{replica} dropped a sibling that the client had not seen"));
        }
        &token.context | &self.siblings(replica, key).context
    }
}
