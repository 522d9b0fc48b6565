//! Spreads writes in the background. A write is pushed to each replica once, and anti-entropy repairs the rest: in
//! each round, a node reads the new entries in the logs of its peers.

use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_faults::Endpoint;

use super::network::Push;
use super::node::{Cell, Key, Process, Write};
use super::{SECOND_NODE, Store};
use crate::bug::Bug;

/// The number of missing writes that a node copies from one peer in a tick, which is 2,000 in a second.
const COPIES_PER_TICK: usize = 50;
/// The key that [`Bug::RefillSkipsOneKey`] omits. It follows the keys of Hearsay's probes.
const SKIPPED_KEY: Key = Key(7);
const HINT_INTERVAL: Duration = Duration::from_secs(2);
const TOMBSTONE_LIFE: Duration = Duration::from_secs(1);

/// The result of reading a peer's log for one tick.
enum Pull {
    Complete,
    Unfinished,
    Failed,
}

impl Store {
    /// Sends a write to the replicas that lack it.
    pub(super) fn push(&mut self, from: NodeId, write: &Write) {
        for to in self.peers(from) {
            if self.is_replica(to, write.cell.key)
                && self.node(to).disk.lacks(write)
                && !self.ignores(to, from)
                && let Some(delay) = self.network.transmit((Endpoint::Node(from), Endpoint::Node(to)))
            {
                let due = self.now + self.case.timing.latency + delay;
                self.network.pushes.push(Push { due, to, write: write.clone() });
            }
        }
    }

    /// Delivers the pushes that are due. A paused node gets them when it resumes.
    pub(super) fn deliver_pushes(&mut self) {
        let mut dropped = Vec::new();
        for push in std::mem::take(&mut self.network.pushes) {
            let is_paused = self.node(push.to).process.as_ref().is_some_and(|process| process.is_paused);
            if push.due > self.now || is_paused {
                self.network.pushes.push(push);
            } else if self.is_active(push.to) {
                self.merge(push.to, &push.write);
            } else {
                dropped.push(push.write);
            }
        }
        // A push can be the last copy of a write that its sender has lost.
        self.note_lost_writes(&dropped);
    }

    /// Continues the anti-entropy of an active node. A node without data asks its peers until all have answered.
    pub(super) fn repair(&mut self, node: NodeId) {
        if self.case.design.needs_operator && self.node(node).disk.has_joined {
            return;
        }
        let now = self.now;
        if now >= self.process(node).next_round {
            self.process(node).next_round = now + self.case.timing.repair_interval;
            self.process(node).pending_peers = self.peers(node);
            self.process(node).rounds += 1;
        } else if !self.node(node).disk.has_joined && self.process(node).rounds > 0 {
            self.process(node).pending_peers = self.process(node).unread_peers.clone();
        }

        for peer in std::mem::take(&mut self.process(node).pending_peers) {
            match self.pull(node, peer) {
                Pull::Complete => self.process(node).unread_peers.retain(|unread| *unread != peer),
                Pull::Unfinished => self.process(node).pending_peers.push(peer),
                Pull::Failed => {}
            }
        }
        if self.process(node).unread_peers.is_empty() {
            self.node_mut(node).disk.has_joined = true;
        }
    }

    fn pull(&mut self, node: NodeId, peer: NodeId) -> Pull {
        if !self.call(node, peer) {
            return Pull::Failed;
        }
        let mut cursor = self.process(node).cursors.get(&peer).copied().unwrap_or(0);
        let source = &self.node(peer).disk;
        let mut missing = Vec::new();
        while let Some(write) = source.log.get(cursor)
            && missing.len() < COPIES_PER_TICK
        {
            cursor += 1;
            let is_needed = self.is_replica(node, write.cell.key) && self.node(node).disk.lacks(write);
            if is_needed && source.cells.get(&write.cell) == Some(write) {
                missing.push(write.clone());
            }
        }
        let result = if cursor < source.log.len() { Pull::Unfinished } else { Pull::Complete };

        self.process(node).cursors.insert(peer, cursor);
        for write in missing {
            if self.skips_repair(node, &write) || self.ignores(node, peer) {
                self.note_skipped_repair(node, &write);
            } else {
                self.merge(node, &write);
            }
        }
        result
    }

    /// Returns whether the bug keeps a node from taking any data from a peer.
    fn ignores(&self, node: NodeId, peer: NodeId) -> bool {
        let state = self.node(node);
        state.process.as_ref().is_some_and(|process| match self.case.bug {
            Some(Bug::IgnoresRestarted) => process.restarted_peers.contains(&peer),
            Some(Bug::StopsFollowing) => node == SECOND_NODE && state.starts > 1 && process.unread_peers.is_empty(),
            _ => process.is_deaf,
        })
    }

    /// Returns whether the bug keeps anti-entropy from giving a write to a node.
    fn skips_repair(&self, node: NodeId, write: &Write) -> bool {
        let state = self.node(node);
        let predates_wipe = write.stamp <= state.wiped_after;
        match self.case.bug {
            Some(Bug::NoAntiEntropy | Bug::ReadRepairOnly) => state.disk.has_joined,
            Some(Bug::RepairsOnlyAtStartup) => state.process.as_ref().is_some_and(|it| it.unread_peers.is_empty()),
            Some(Bug::SyncSkipsTombstones) => write.value.is_null(),
            Some(Bug::OnlyHintsCarryDeletes) => write.value.is_null() && !self.has_hints,
            Some(Bug::CursorSurvivesWipe) => predates_wipe,
            Some(Bug::RefillSkipsOneKey) => predates_wipe && write.cell.key == SKIPPED_KEY,
            _ => false,
        }
    }

    fn note_skipped_repair(&mut self, node: NodeId, write: &Write) {
        let is_in_flight = self.network.pushes.iter().any(|push| push.to == node && push.write.cell == write.cell);
        // The node gets the write from any peer that it does not ignore.
        let is_source = |peer: &NodeId| !self.ignores(node, *peer) && !self.node(*peer).disk.lacks(write);
        let has_source = !self.skips_repair(node, write) && self.peers(node).iter().any(is_source);
        let is_outdated = *self.node(node).disk.value(write.cell) != write.value && !is_in_flight && !has_source;
        if is_outdated && self.skipped_repairs.insert((node, write.stamp)) {
            self.note_missed_write(node, write, format!("anti-entropy left an outdated value on {node}"));
        }
    }

    /// Gives some replicas the newest writes of a key that any of them has.
    pub(super) fn synchronize(&mut self, replicas: &[NodeId], key: Key) {
        let cells = |replica: &NodeId| self.node(*replica).disk.cells_of(key);
        let stamps = |replica: &NodeId| cells(replica).map(|write| write.stamp);
        if replicas.iter().all(|replica| *replica == replicas[0] || stamps(replica).eq(stamps(&replicas[0]))) {
            return;
        }
        let is_missing = |write: &&Write| replicas.iter().any(|replica| self.node(*replica).disk.lacks(write));
        for write in Vec::from_iter(replicas.iter().flat_map(cells).filter(is_missing).cloned()) {
            for replica in replicas {
                self.merge(*replica, &write);
            }
        }
    }

    /// With [`Bug::ReadRepairOnly`], exchanges a key between the replica that was read and the others.
    pub(super) fn repair_after_read(&mut self, replica: NodeId, key: Key) {
        if !self.has(Bug::ReadRepairOnly) {
            return;
        }
        for peer in self.peers(replica) {
            if self.is_replica(peer, key) && self.call(replica, peer) {
                self.synchronize(&[replica, peer], key);
            }
        }
    }

    /// With [`Bug::HintFlaps`], keeps the first value that a write replaces during a partition.
    pub(super) fn keep_hint(&mut self, replica: NodeId, cell: Cell) {
        if self.has(Bug::HintFlaps) && self.hint.is_none() && !self.network.blocked.is_empty() {
            let replaced = self.node(replica).disk.cells.get(&cell).filter(|write| !write.value.is_null());
            self.hint = replaced.map(|write| (replica, write.clone()));
        }
    }

    /// Applies the bugs that change a replica in the background.
    pub(super) fn damage_replicas(&mut self) {
        if self.has(Bug::DeafAfterPause) || self.has(Bug::DeafUntilReconnect) {
            let reconnects = self.has(Bug::DeafUntilReconnect) && !self.network.blocked.is_empty();
            for process in self.nodes.iter_mut().filter_map(|node| node.process.as_mut()) {
                if process.is_deaf && reconnects {
                    process.cursors.clear();
                }
                process.is_deaf = (process.is_deaf || process.is_paused) && !reconnects;
            }
        }
        if self.is_due(HINT_INTERVAL)
            && let Some((node, hint)) = self.hint.clone().filter(|(node, _)| self.is_active(*node))
            && self.case.timing.hint_life.is_none_or(|life| self.now < Duration::from_micros(hint.stamp) + life)
            && let Some(replaced) = self.node_mut(node).disk.cells.insert(hint.cell, hint.clone())
            && replaced.stamp > hint.stamp
        {
            // Anti-entropy then finds the newer value again.
            self.process(node).cursors.clear();
            self.note_effect(format!("a hint reverted a value on {node}"));
        }
        if self.has(Bug::TombstonesPurged) && self.is_due(TOMBSTONE_LIFE) {
            for node in self.ids() {
                self.purge_tombstones(node);
            }
        }
    }

    fn purge_tombstones(&mut self, node: NodeId) {
        let oldest_stamp = self.now.saturating_sub(TOMBSTONE_LIFE).as_micros() as u64;
        let is_expired = |_: &Cell, write: &mut Write| write.value.is_null() && write.stamp < oldest_stamp;
        for (cell, tombstone) in Vec::from_iter(self.node_mut(node).disk.cells.extract_if(.., is_expired)) {
            let has_value = |other: &super::Node| other.disk.lacks(&tombstone) && !other.disk.value(cell).is_null();
            if self.nodes.iter().all(|other| other.disk.lacks(&tombstone)) && self.nodes.iter().any(has_value) {
                self.note_effect(format!("{node} purged the last tombstone of a value that a replica still has"));
            }
        }
    }

    pub(super) fn process(&mut self, node: NodeId) -> &mut Process {
        self.node_mut(node).process.as_mut().expect("the node is active")
    }
}
