//! Disk syncs: their duration, the effects of disk faults, and the release of waiting outputs.
//!
//! A node writes in *batches*, and a sync makes the pending batches durable. The node's messages
//! and responses (its *outputs*) wait until all earlier batches are durable, and are then
//! *released*, which means sent. A *ticket* is the sequence number of a batch. A *hiccup* is a
//! random extra delay of a sync.

use hearsay_core::NodeId;
use rand::Rng;

use crate::world::node::Process;
use crate::world::node_index;
use crate::world::{Event, World};
use hearsay_faults::{DiskMode, Syncs};

/// The nanoseconds after which a sync counts as stalled. A shorter sync always runs to its end.
const STALL_MIN: u64 = 1_500_000_000;

impl World {
    /// Starts a sync, if batches are pending and the disk is idle, and schedules its completion.
    pub(crate) fn begin_sync(&mut self, id: NodeId) {
        let now = self.now();
        let disk = self.settings.disk;
        let node = &mut self.nodes[node_index(id)];
        if !node.disk.begin_sync() {
            return;
        }
        let random = node.disk_noise.at(now).next_u64();
        // Scales the low 16 bits of `bits` to a number in `0..below`.
        let share = |bits: u64, below: u64| ((bits & 0xffff) * below) >> 16;
        let mut duration = disk.sync_ns + share(random, disk.jitter_ns);
        if share(random >> 16, 1_000) < u64::from(disk.hiccups_per_thousand) {
            duration += share(random >> 32, disk.hiccup_ns);
        }
        if let DiskMode::Slow(by) = node.disk_mode {
            duration += u64::try_from(by.as_nanos()).unwrap_or(u64::MAX);
        }
        node.sync_began = now;
        self.schedule_sync(id, now + duration);
    }

    fn schedule_sync(&mut self, id: NodeId, due: u64) {
        let node = &mut self.nodes[node_index(id)];
        node.sync_due = Some(due);
        self.queue.push(due, Event::Synced { node: id, starts: node.starts });
    }

    /// Completes a sync that a long delay holds up, as a real disk does when its mode changes.
    pub(crate) fn end_stalled_sync(&mut self, id: NodeId) {
        let now = self.now();
        let node = &self.nodes[node_index(id)];
        if node.exists() && node.sync_due.is_some_and(|due| due > now && due - node.sync_began > STALL_MIN) {
            self.schedule_sync(id, now);
        }
    }

    /// Handles the completion of a sync that the process with start number `starts` began.
    pub(crate) fn synced(&mut self, id: NodeId, starts: u64) {
        let now = self.now();
        let node = &mut self.nodes[node_index(id)];
        if node.starts != starts || !node.exists() || node.sync_due.take_if(|due| *due <= now).is_none() {
            return;
        }
        match node.disk_mode {
            DiskMode::Well | DiskMode::Slow(_) => {}
            // The sync hangs until the process dies.
            DiskMode::Holding => return,
            DiskMode::Refusing | DiskMode::Full => {
                node.syncs.refused += 1;
                // A node must not acknowledge data that it cannot make durable, so it exits, like
                // the real node. The batches of the failed sync are lost.
                self.end_process(id, |disk| disk.power_cut(None::<fn(usize) -> usize>));
                return;
            }
        }
        if node.process == Process::Paused {
            // `resume` handles the completed sync.
            node.sync_completion_pending = true;
            return;
        }
        self.release_synced(id);
        self.handle_queued_events(id);
        self.schedule_deadline(id);
    }

    /// Makes the synced batches durable, starts the next sync and releases the waiting outputs.
    pub(crate) fn release_synced(&mut self, id: NodeId) {
        let node = &mut self.nodes[node_index(id)];
        node.counters.batches += node.disk.synced();
        node.counters.commits += 1;
        // The statistics cover only syncs that began under the current disk mode.
        if node.sync_began >= node.disk_mode_since {
            let took_ns = self.queue.now() - node.sync_began;
            node.syncs = node.syncs.and(Syncs { done: 1, took_ns, shortest_ns: took_ns, refused: 0 });
        }
        let now = self.queue.now();
        let durable = node.disk.durable();
        self.hash.trace(|trace| trace.synced(now, id, durable));
        self.begin_sync(id);
        loop {
            let node = &mut *self.nodes[node_index(id)];
            let Some((_, mut effects)) = node.unreleased.pop_front_if(|(ticket, _)| node.disk.is_durable(*ticket))
            else {
                return;
            };
            self.release_effects(id, &mut effects);
            self.spare = effects;
        }
    }
}
