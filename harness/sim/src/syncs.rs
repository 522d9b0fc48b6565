//! Syncs of simulated disks: how long they take, what faults make of them, and what waits for them.

use hearsay_core::NodeId;
use rand::Rng;

use super::node::Process;
use super::world::place;
use super::world::{Event, World};
use hearsay_faults::{DiskMode, Syncs};

impl World {
    pub(super) fn begin_sync(&mut self, id: NodeId) {
        let (now, disk) = (self.now(), self.settings.disk);
        let node = &mut self.nodes[place(id)];
        if !node.disk.begin_sync() {
            return;
        }
        let drawn = node.disk_noise.at(now).next_u64();
        let share = |bits: u64, below: u64| ((bits & 0xffff) * below) >> 16;
        let mut takes = disk.sync_ns + share(drawn, disk.jitter_ns);
        if share(drawn >> 16, 1_000) < u64::from(disk.hiccups_per_thousand) {
            takes += share(drawn >> 32, disk.hiccup_ns);
        }
        if let DiskMode::Slow(by) = node.disk_mode {
            takes += u64::try_from(by.as_nanos()).unwrap_or(u64::MAX);
        }
        node.sync_began = now;
        let starts = node.starts;
        self.queue.push(now + takes, Event::Synced { node: id, starts });
    }

    pub(super) fn synced(&mut self, id: NodeId, starts: u64) {
        let node = &mut self.nodes[place(id)];
        if node.starts != starts || !node.exists() {
            return;
        }
        match node.disk_mode {
            DiskMode::Well | DiskMode::Slow(_) => {}
            // It ends with the process: until then nobody hears of it.
            DiskMode::Holding => return,
            DiskMode::Refusing | DiskMode::Full => {
                node.syncs.refused += 1;
                // What it can't make durable it may not acknowledge: the node ends, as the real one does. A disk that could not
                // take it does not have it.
                self.end_process(id, |disk| disk.power_cut(None::<fn(usize) -> usize>));
                return;
            }
        }
        if node.process == Process::Paused {
            node.synced_unseen = true;
            return;
        }
        self.release_synced(id);
        self.take_waiting(id);
        self.plan_deadline(id);
    }

    pub(super) fn release_synced(&mut self, id: NodeId) {
        let node = &mut self.nodes[place(id)];
        node.counters.batches += node.disk.synced();
        node.counters.commits += 1;
        if node.sync_began >= node.disk_mode_since {
            let took_ns = self.queue.now() - node.sync_began;
            node.syncs = node.syncs.and(Syncs { done: 1, took_ns, shortest_ns: took_ns, refused: 0 });
        }
        let (now, durable) = (self.queue.now(), node.disk.durable());
        self.hash.trace(|trace| trace.synced(now, id, durable));
        self.begin_sync(id);
        loop {
            let node = &mut *self.nodes[place(id)];
            let Some((_, mut effects)) = node.unreleased.pop_front_if(|(ticket, _)| node.disk.is_durable(*ticket))
            else {
                return;
            };
            self.carry_out(id, &mut effects);
            self.spare = effects;
        }
    }
}
