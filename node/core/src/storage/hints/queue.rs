//! The hint queues. A *hint* is a write that this node stores for an unreachable replica, the
//! hint's *owner*. There is one queue per owner, with one record per key. Every change is also
//! added to a write batch, which makes it durable.
//!
//! The *hint window* is the time after which no new hints are stored for an unreachable owner. The
//! *grace period* is the time for which replicas remember a delete, and it limits a hint's time to
//! live.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::codec::{hint_key, hint_value};
use super::content::{ContainerUpdate, HintContent};
use crate::common::collect::by_insertion;
use crate::common::counters::Counters;
use crate::common::types::{Key, NodeId, NodeMap, Version, WallTime};
use crate::planted;
use crate::planted::Planted;
use crate::ring::Ring;
use crate::storage::batch::WriteBatch;

/// The size charged for a record in addition to its key and value.
const RECORD_BYTES: u64 = 64;
/// The number of records examined per sweep step.
const SWEEP_RECORDS: usize = 512;

/// The role in which this node stored a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HintKind {
    /// Stored as coordinator. It counts only toward the level `any`.
    Hint,
    /// Stored as a fallback replica. It counted toward the write's level and serves reads.
    Fallback,
}

/// A write stored for another node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredHint {
    pub(crate) content: HintContent,
    /// The start of the time to live (see [`HintContent::ttl_start`]).
    pub(crate) born: WallTime,
    /// The tombstone grace period at the time of storing.
    pub(crate) ttl_ms: u64,
    pub(crate) kind: HintKind,
}

impl StoredHint {
    fn bytes(&self, key: &Key) -> u64 {
        (key.0.len() + self.content.payload_bytes()) as u64 + RECORD_BYTES
    }

    /// Merges another record of the same key and owner.
    fn join(&mut self, other: &StoredHint) {
        if !self.content.merge(&other.content) {
            self.born = other.born;
            self.ttl_ms = other.ttl_ms;
        }
        self.kind = self.kind.max(other.kind);
    }
}

/// The result of an attempt to store a hint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HintOutcome {
    /// The hint, or one that supersedes it, is stored.
    Kept,
    /// The owner's queue is full, or no queue can take the hint.
    Full,
    /// The owner has been unreachable for longer than the hint window.
    OutsideWindow,
    /// The hint is older than its time to live.
    Expired,
}

/// The records for one owner.
#[derive(Debug, Default)]
struct Queue {
    held: BTreeMap<Key, StoredHint>,
    bytes: u64,
    /// The time of the first record since the owner was last reachable.
    since: Option<WallTime>,
    /// The keys that were queued before the last ring change.
    former: BTreeSet<Key>,
    /// The nodes that hold any of those keys.
    earlier_view_holders: BTreeSet<NodeId>,
}

/// A record that is moving to the queues of other owners.
struct Reassignment {
    key: Key,
    held: StoredHint,
    new_owners: Vec<NodeId>,
    /// Whether this is the node's only copy of the record.
    is_only_copy: bool,
}

/// The hints that a node stores for all other nodes.
#[derive(Debug)]
pub(crate) struct HintQueues {
    queues: NodeMap<Queue>,
    bytes_max: u64,
    window_ms: u64,
    grace_ms: u64,
    /// The position after which the next sweep step resumes.
    sweep_after: Option<(NodeId, Key)>,
    planted: Planted,
}

impl HintQueues {
    pub(crate) fn new(bytes_max: u64, window_ms: u64, grace_ms: u64, planted: Planted) -> HintQueues {
        HintQueues { queues: NodeMap::new(), bytes_max, window_ms, grace_ms, sweep_after: None, planted }
    }

    /// Sets the hint window for future hints.
    pub(crate) fn set_window(&mut self, window_ms: u64) {
        self.window_ms = window_ms;
    }

    /// Inserts a record recovered at boot or moved from another queue. It was accepted before, so
    /// no limit applies.
    pub(crate) fn recover(&mut self, owner: NodeId, key: Key, mut held: StoredHint) {
        let queue = self.queues.entry(owner).or_default();
        queue.since = Some(queue.since.map_or(held.born, |since| since.min(held.born)));
        if let Some(former) = queue.held.get(&key) {
            queue.bytes -= former.bytes(&key);
            held.join(former);
        }
        queue.bytes += held.bytes(&key);
        queue.held.insert(key, held);
    }

    /// Moves each record to the owners that `new_owners` returns for its current owner and key.
    /// Returns the records that now belong to `identity`, and the number of moved records.
    pub(crate) fn reassign(
        &mut self,
        identity: NodeId,
        new_owners: impl Fn(NodeId, &Key) -> Vec<NodeId>,
        durable: &mut WriteBatch,
    ) -> (Vec<(Key, HintContent)>, u64) {
        let mut own = Vec::new();
        let mut moved = Vec::new();
        for (owner, queue) in &mut self.queues {
            queue.held.retain(|key, held| {
                let mut new_owners = new_owners(*owner, key);
                let stays = new_owners.contains(owner);
                if !stays {
                    queue.bytes -= held.bytes(key);
                    durable.deletes.push(hint_key(*owner, key));
                }
                if new_owners != [*owner] {
                    let is_own = new_owners.contains(&identity);
                    own.extend(is_own.then(|| (key.clone(), held.content.clone())));
                    new_owners.retain(|new_owner| ![identity, *owner].contains(new_owner));
                    moved.push(Reassignment {
                        key: key.clone(),
                        held: held.clone(),
                        new_owners,
                        is_only_copy: !stays && !is_own,
                    });
                }
                stays
            });
        }

        let count = moved.len() as u64;
        self.place_records(moved, durable);
        self.queues.retain(|_, queue| !queue.held.is_empty());
        (own, count)
    }

    /// Stores each record durably for those of its new owners whose queues have capacity. A record
    /// of which this node has no other copy is placed first, in the shortest of its queues, even if
    /// that queue is full. A write may have been acknowledged because of that record, so it must
    /// not be lost.
    fn place_records(&mut self, moves: Vec<Reassignment>, durable: &mut WriteBatch) {
        let mut puts = BTreeMap::new();
        let mut store_for =
            |queues: &mut HintQueues, new_owner: NodeId, Reassignment { key, held, .. }: &Reassignment| {
                queues.recover(new_owner, key.clone(), held.clone());
                puts.insert(hint_key(new_owner, key), hint_value(&queues.queues[&new_owner].held[key]));
            };
        let bytes =
            |queues: &HintQueues, new_owner: &NodeId| queues.queues.get(new_owner).map_or(0, |queue| queue.bytes);

        for reassignment in moves.iter().filter(|reassignment| reassignment.is_only_copy) {
            if let Some(new_owner) = reassignment.new_owners.iter().min_by_key(|new_owner| bytes(self, new_owner)) {
                store_for(self, *new_owner, reassignment);
            }
        }

        for reassignment in &moves {
            for new_owner in &reassignment.new_owners {
                if bytes(self, new_owner) + reassignment.held.bytes(&reassignment.key) <= self.bytes_max {
                    store_for(self, *new_owner, reassignment);
                }
            }
        }

        // Deletes are applied after puts and would undo them.
        durable.deletes.retain(|deleted| !puts.contains_key(deleted));
        durable.puts.extend(puts);
    }

    /// Stores each update for at least one of its owners, ignoring the hint window.
    pub(crate) fn force_put(
        &mut self,
        updates: Vec<(Vec<NodeId>, Key, HintContent)>,
        wall: WallTime,
        durable: &mut WriteBatch,
    ) {
        let ttl_ms = self.grace_ms;
        let held =
            |content: HintContent| StoredHint { born: content.ttl_start(wall), content, ttl_ms, kind: HintKind::Hint };
        let reassignment =
            |(new_owners, key, content)| Reassignment { key, held: held(content), new_owners, is_only_copy: true };
        self.place_records(updates.into_iter().map(reassignment).collect(), durable);
    }

    /// Marks all current records as belonging to an earlier view. `ring` lists the holders in the
    /// new view.
    pub(crate) fn begin_view(&mut self, ring: &Ring) {
        for (_, queue) in &mut self.queues {
            queue.former = by_insertion(queue.held.keys().cloned());
            queue.earlier_view_holders = queue.former.iter().flat_map(|key| ring.replicas(key)).copied().collect();
        }
    }

    /// Returns whether any queue may have a record from an earlier view for a key that `holder`
    /// holds.
    pub(crate) fn has_hints_from_earlier_view(&self, holder: NodeId) -> bool {
        self.queues.values().any(|queue| !queue.former.is_empty() && queue.earlier_view_holders.contains(&holder))
    }

    pub(crate) fn has_fallback_copies(&self) -> bool {
        self.queues.values().flat_map(|queue| queue.held.values()).any(|held| held.kind == HintKind::Fallback)
    }

    /// Returns whether any record has a write or a delete by an actor below this epoch.
    pub(crate) fn has_dot_below(&self, epoch: u64) -> bool {
        let held = self.queues.values().flat_map(|queue| queue.held.values());
        let updates = held.filter_map(|held| held.content.container_update());
        updates
            .flat_map(|update| update.container.dots().chain(update.dots.iter().copied()))
            .any(|dot| dot.actor.is_below(epoch))
    }

    /// Stores a record durably for `owner`. The hint window does not apply to fallback copies,
    /// because a coordinator requested them.
    #[allow(clippy::too_many_arguments)] // The arguments are the record, the time, and the destinations of the effects.
    pub(crate) fn put(
        &mut self,
        owner: NodeId,
        key: &Key,
        content: HintContent,
        kind: HintKind,
        wall: WallTime,
        durable: &mut WriteBatch,
        counters: &mut Counters,
    ) -> HintOutcome {
        let born = content.ttl_start(wall);
        let mut held = StoredHint { content, born, ttl_ms: self.grace_ms, kind };
        if self.is_expired(&held, wall) {
            counters.hints_expired += 1;
            return HintOutcome::Expired;
        }

        let window_ms = self.window_ms;
        let bytes_max = self.bytes_max;
        let queue = self.queues.entry(owner).or_default();
        let since = *queue.since.get_or_insert(wall);
        if kind == HintKind::Hint && wall.0.saturating_sub(since.0) / 1_000_000 > window_ms {
            counters.hints_outside_window += 1;
            return HintOutcome::OutsideWindow;
        }

        let former = queue.held.get(key);
        if let Some(former) = former {
            let adds_data = held.content.merge(&former.content);
            if !adds_data && former.kind >= kind {
                return HintOutcome::Kept;
            }
            if !adds_data || planted!(self.planted, HintKeepsOldest) {
                held.content = former.content.clone();
                held.born = former.born;
            }
            held.kind = kind.max(former.kind);
        }

        let bytes = queue.bytes - former.map_or(0, |former| former.bytes(key)) + held.bytes(key);
        if bytes > bytes_max {
            match kind {
                HintKind::Hint => counters.hints_dropped += 1,
                HintKind::Fallback => counters.stand_in_writes_refused += 1,
            }
            return HintOutcome::Full;
        }

        queue.bytes = bytes;
        durable.put(hint_key(owner, key), hint_value(&held));
        queue.held.insert(key.clone(), held);
        match kind {
            HintKind::Hint => counters.hints_stored += 1,
            HintKind::Fallback => counters.stand_in_writes += 1,
        }
        HintOutcome::Kept
    }

    /// Returns the greatest unexpired version of `key` in any queue.
    pub(crate) fn newest(&self, key: &Key, wall: WallTime) -> Option<&Version> {
        let held = self.queues.values().filter_map(|queue| queue.held.get(key));
        held.filter(|held| !self.is_expired(held, wall)).filter_map(|held| held.content.version()).max()
    }

    /// Returns the join of the containers of `key` in all queues, under `dcc`.
    pub(crate) fn joined(&self, key: &Key) -> Option<ContainerUpdate> {
        let held = self.queues.values().filter_map(|queue| queue.held.get(key));
        held.filter_map(|held| held.content.container_update()).cloned().reduce(
            |mut all, ContainerUpdate { container, dots }| {
                all.join(&container, &dots);
                all
            },
        )
    }

    /// Returns the first unexpired records for `owner` in key order, within both limits. The first
    /// record is included even if it exceeds `bytes_max`.
    pub(crate) fn batch(
        &self,
        owner: NodeId,
        records_max: usize,
        bytes_max: u64,
        wall: WallTime,
    ) -> Vec<(Key, HintContent)> {
        let mut bytes = 0;
        let held = self.queues.get(&owner).into_iter().flat_map(|queue| &queue.held);
        held.filter(|(_, held)| !self.is_expired(held, wall))
            .filter(|(_, held)| !(planted!(self.planted, StandInNeverHandsOver) && held.kind == HintKind::Fallback))
            .take(records_max)
            .take_while(|(key, held)| {
                let first = bytes == 0;
                bytes += held.bytes(key);
                first || bytes <= bytes_max
            })
            .map(|(key, held)| (key.clone(), held.content.clone()))
            .collect()
    }

    /// Removes and returns a record if it still equals `content`. A record that has been updated in
    /// the meantime stays.
    pub(crate) fn remove(
        &mut self,
        owner: NodeId,
        key: &Key,
        content: &HintContent,
        durable: &mut WriteBatch,
    ) -> Option<StoredHint> {
        let planted = self.planted;
        let queue = self.queues.get_mut(&owner)?;
        queue.held.get(key).filter(|held| held.content == *content || planted!(planted, HintAckRemovesNewer))?;
        let held = queue.held.remove(key)?;
        queue.former.remove(key);
        queue.bytes -= held.bytes(key);
        durable.deletes.push(hint_key(owner, key));
        Some(held)
    }

    /// Restarts the hint window of `owner`, which is reachable again.
    pub(crate) fn mark_reachable(&mut self, owner: NodeId) {
        if let Some(queue) = self.queues.get_mut(&owner) {
            queue.since = None;
            if queue.held.is_empty() {
                self.queues.remove(&owner);
            }
        }
    }

    /// Runs one bounded step of the sweep that removes expired records. Returns the number of
    /// removed fallback copies, which had counted toward a write's level.
    pub(crate) fn sweep(&mut self, wall: WallTime, durable: &mut WriteBatch, counters: &mut Counters) -> u64 {
        let mut expired = Vec::new();
        let mut examined = 0;
        let mut last = None;
        let (first, after) = match &self.sweep_after {
            Some((owner, key)) => (*owner, Some(key.clone())),
            None => (NodeId(0), None),
        };

        'step: for (owner, queue) in self.queues.iter().filter(|(owner, _)| **owner >= first) {
            let after = if *owner == first { after.as_ref() } else { None };
            let bound = after.map_or(core::ops::Bound::Unbounded, core::ops::Bound::Excluded);
            for (key, held) in queue.held.range::<Key, _>((bound, core::ops::Bound::Unbounded)) {
                examined += 1;
                last = Some((*owner, key.clone()));
                if self.is_expired(held, wall) {
                    expired.push((*owner, key.clone(), held.content.clone()));
                }
                if examined == SWEEP_RECORDS {
                    break 'step;
                }
            }
        }
        self.sweep_after = if examined == SWEEP_RECORDS { last } else { None };

        let mut fallback_copies = 0;
        for (owner, key, content) in expired {
            let held = self.remove(owner, &key, &content, durable).expect("the entry was just looked up");
            counters.hints_expired += 1;
            fallback_copies += u64::from(held.kind == HintKind::Fallback);
        }
        fallback_copies
    }

    /// Returns each owner that has pending hints, with their number and total bytes.
    pub(crate) fn pending(&self) -> impl Iterator<Item = (NodeId, u64, u64)> + '_ {
        let queues = self.queues.iter().filter(|(_, queue)| !queue.held.is_empty());
        queues.map(|(owner, queue)| (*owner, queue.held.len() as u64, queue.bytes))
    }

    pub(crate) fn is_empty(&self, owner: NodeId) -> bool {
        self.queues.get(&owner).is_none_or(|queue| queue.held.is_empty())
    }

    fn is_expired(&self, held: &StoredHint, wall: WallTime) -> bool {
        if planted!(self.planted, ExpiredHintSent) || !held.content.expires() {
            return false;
        }
        let age_ms = wall.0.saturating_sub(held.born.0) / 1_000_000;
        // A tombstone may already be gone exactly at the end of the grace period.
        age_ms >= held.ttl_ms.min(self.grace_ms)
    }
}
