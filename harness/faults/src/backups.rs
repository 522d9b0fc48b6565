//! The backups that an environment keeps for `restore` faults.

use std::collections::BTreeMap;

use hearsay_core::NodeId;

use crate::{HarnessError, HarnessResult};

/// Copies of disks with their times, by fault and node. A fault has several backups if its target is
/// chosen only at the injection.
#[derive(Debug)]
pub struct Backups<B> {
    by_fault: BTreeMap<String, BTreeMap<NodeId, (u64, B)>>,
}

impl<B> Default for Backups<B> {
    fn default() -> Backups<B> {
        Backups { by_fault: BTreeMap::new() }
    }
}

impl<B> Backups<B> {
    /// Stores a backup that was made at `time`.
    pub fn add(&mut self, fault: &str, node: NodeId, time: u64, backup: B) {
        self.by_fault.entry(fault.to_owned()).or_default().insert(node, (time, backup));
    }

    /// Returns the time at which a backup was made.
    pub fn time(&self, fault: &str, node: NodeId) -> Option<u64> {
        Some(self.by_fault.get(fault)?.get(&node)?.0)
    }

    /// Removes all backups of a fault, and returns its backup of `node`.
    ///
    /// # Errors
    /// Returns an error if that backup does not exist.
    pub fn take(&mut self, fault: &str, node: NodeId) -> HarnessResult<B> {
        let found = self.by_fault.remove(fault).and_then(|mut by_node| by_node.remove(&node));
        found.map(|(_, backup)| backup).ok_or_else(|| HarnessError(format!("{node} has no backup")))
    }
}
