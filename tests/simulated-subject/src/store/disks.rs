//! Delays and holds the syncs of the nodes' disks.

use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::{DiskMode, Syncs};

use super::Store;

/// A disk whose syncs take a long time. Its node does nothing else while it waits.
pub(crate) struct SlowDisk {
    delay: Duration,
    /// The time at which the running sync completes.
    due: Option<Duration>,
    completed: u64,
}

impl Store {
    /// Changes the mode of a disk, and returns the slow syncs since the previous change.
    pub(crate) fn set_disk_mode(&mut self, node: NodeId, mode: DiskMode) -> Syncs {
        let node = self.node_mut(node);
        let previous = node.slow_disk.take();
        if previous.is_some() {
            node.disk.sync();
        }
        node.holds_syncs = mode != DiskMode::Well;
        if let DiskMode::Slow(delay) = mode {
            node.slow_disk = Some(SlowDisk { delay, due: None, completed: 0 });
        }

        let Some(SlowDisk { delay, completed, .. }) = previous else { return Syncs::default() };
        let delay_ns = delay.as_nanos() as u64;
        Syncs { done: completed, took_ns: completed * delay_ns, shortest_ns: delay_ns, ..Syncs::default() }
    }

    /// Begins and completes the slow syncs that are due.
    pub(super) fn continue_slow_syncs(&mut self) {
        for node in &mut self.nodes {
            let Some(slow) = &mut node.slow_disk else { continue };
            if node.disk.has_unsynced() && *slow.due.get_or_insert(self.now + slow.delay) <= self.now {
                node.disk.sync();
                slow.due = None;
                slow.completed += 1;
            }
        }
    }
}
