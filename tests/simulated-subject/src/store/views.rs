//! The membership protocol: each node probes the members in its view, and tries to reconnect to the others.

use std::time::Duration;

use hearsay_core::NodeId;
use serde_json::Value;

use super::Store;
use crate::bug::Bug;

/// The longest interval between two probes of a member.
const PROBE_INTERVAL_MAX: Duration = Duration::from_millis(500);
/// The number of packets in one probe, so that a lossy link does not look like a failure.
const ATTEMPTS: usize = 20;
/// The number of consecutive probes that a member must miss before it is dropped.
const MISSES_MAX: u32 = 3;

impl Store {
    /// Returns the members that an active node considers alive.
    pub(super) fn view(&mut self, node: NodeId) -> Value {
        if self.suffers(Bug::ViewFlaps) && node == NodeId(1) && !self.now.as_secs().is_multiple_of(4) {
            self.note_effect(format!("{node} dropped its peers for no reason"));
            return vec![node.to_string()].into();
        }
        let misses = self.process(node).misses.clone();
        let peers = misses.iter().filter(|(peer, misses)| **misses < MISSES_MAX && !self.is_suspected(**peer));
        peers.map(|(peer, _)| peer).chain([&node]).map(ToString::to_string).collect()
    }

    /// Returns whether the news of a node's failure has caught up with it after its restart.
    fn is_suspected(&self, node: NodeId) -> bool {
        let Some((from, until)) = self.case.timing.stale_suspicion else { return false };
        let state = self.node(node);
        let Some(process) = &state.process else { return false };
        state.starts > 1 && (process.ready_at + from..process.ready_at + until).contains(&self.now)
    }

    /// Sends the probes of an active node that are due. A node joins through every peer that it has never met.
    pub(super) fn probe_members(&mut self, node: NodeId) {
        let interval = self.case.timing.repair_interval;
        let is_probing = self.is_due(interval.min(PROBE_INTERVAL_MAX));
        let is_reconnecting = self.is_due(interval);
        for peer in self.peers(node) {
            match self.process(node).misses.get(&peer).copied() {
                Some(MISSES_MAX) if !is_reconnecting => {}
                Some(MISSES_MAX) if self.has(Bug::StaysSplit) => self.note_split(node, peer),
                Some(MISSES_MAX) => self.probe(node, peer),
                _ if is_probing => self.probe(node, peer),
                _ => {}
            }
        }
    }

    fn probe(&mut self, node: NodeId, peer: NodeId) {
        if (0..ATTEMPTS).any(|_| self.call(node, peer)) {
            self.process(node).misses.insert(peer, 0);
            self.process(peer).misses.insert(node, 0);
        } else if let Some(misses) = self.process(node).misses.get_mut(&peer) {
            *misses = MISSES_MAX.min(*misses + 1);
        }
    }

    /// Notes an effect if two nodes could talk, but each has dropped the other.
    fn note_split(&mut self, node: NodeId, peer: NodeId) {
        if self.is_available_to(node, peer) && self.process(peer).misses.get(&node) == Some(&MISSES_MAX) {
            self.note_effect(format!("{node} did not reconnect to {peer}"));
        }
    }
}
