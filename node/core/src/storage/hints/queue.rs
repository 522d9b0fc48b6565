//! The queues: one per owner, in memory and on the way to the disk.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::codec::{hint_key, hint_value};
use super::content::{ContainerUpdate, HintContent};
use crate::common::counters::Counters;
use crate::common::types::{Key, NodeId, NodeMap, Version, WallTime};
use crate::planted;
use crate::planted::Planted;
use crate::ring::Ring;
use crate::storage::batch::WriteBatch;

/// Bytes that a record takes besides its key and value.
const RECORD_BYTES: u64 = 64;
/// Records looked at in one step of the sweep.
const SWEEP_RECORDS: usize = 512;

/// Who made the record, and so what it is worth.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HintKind {
    /// A coordinator; it counts for nothing but `any`.
    Hint,
    /// A fallback replica; it was counted, and is read.
    Fallback,
}

/// Something kept for another node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredHint {
    pub(crate) content: HintContent,
    /// When its life began: see [`HintContent::born`].
    pub(crate) born: WallTime,
    /// The grace of tombstones when it was kept.
    pub(crate) ttl_ms: u64,
    pub(crate) kind: HintKind,
}

impl StoredHint {
    fn bytes(&self, key: &Key) -> u64 {
        (key.0.len() + self.content.payload_bytes()) as u64 + RECORD_BYTES
    }

    /// Takes over what another record of the same key and owner says.
    fn join(&mut self, other: &StoredHint) {
        if !self.content.merge(&other.content) {
            (self.born, self.ttl_ms) = (other.born, other.ttl_ms);
        }
        self.kind = self.kind.max(other.kind);
    }
}

/// What became of what was to be kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HintOutcome {
    /// It, or something that says all of it and more, is kept.
    Kept,
    /// The queue of its owner is full, or there is no queue that it could wait in.
    Full,
    /// Its owner has been out of reach for too long.
    OutsideWindow,
    /// It is older than the time to live.
    Expired,
}

#[derive(Debug, Default)]
struct Queue {
    held: BTreeMap<Key, StoredHint>,
    bytes: u64,
    /// When the first record came since the owner was last in reach.
    since: Option<WallTime>,
    /// What was kept before the ring last changed.
    former: BTreeSet<Key>,
    /// Who holds any of those keys.
    former_holders: BTreeSet<NodeId>,
}

/// A record on its way to other queues.
struct Reassignment {
    key: Key,
    held: StoredHint,
    heirs: Vec<NodeId>,
    /// This node has it nowhere else.
    is_last: bool,
}

/// What is kept for the other nodes.
#[derive(Debug)]
pub(crate) struct HintQueues {
    queues: NodeMap<Queue>,
    bytes_max: u64,
    window_ms: u64,
    grace_ms: u64,
    /// Where the next step of the sweep goes on.
    sweep_after: Option<(NodeId, Key)>,
    planted: Planted,
}

impl HintQueues {
    pub(crate) fn new(bytes_max: u64, window_ms: u64, grace_ms: u64, planted: Planted) -> HintQueues {
        HintQueues { queues: NodeMap::new(), bytes_max, window_ms, grace_ms, sweep_after: None, planted }
    }

    /// Another length of the window, for hints from now on.
    pub(crate) fn set_window(&mut self, window_ms: u64) {
        self.window_ms = window_ms;
    }

    /// A record of the store at boot, or what was another owner's: it was taken once and is not refused now.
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

    /// Hands what is kept to others: `heirs` says for whom the record of an owner is kept from now on. Answers what is left for
    /// `identity` itself, and how many records changed hands.
    pub(crate) fn reassign(
        &mut self,
        identity: NodeId,
        heirs: impl Fn(NodeId, &Key) -> Vec<NodeId>,
        durable: &mut WriteBatch,
    ) -> (Vec<(Key, HintContent)>, u64) {
        let (mut own, mut moved) = (Vec::new(), Vec::new());
        for (owner, queue) in &mut self.queues {
            queue.held.retain(|key, held| {
                let mut heirs = heirs(*owner, key);
                let stays = heirs.contains(owner);
                if !stays {
                    queue.bytes -= held.bytes(key);
                    durable.deletes.push(hint_key(*owner, key));
                }
                if heirs != [*owner] {
                    let is_own = heirs.contains(&identity);
                    own.extend(is_own.then(|| (key.clone(), held.content.clone())));
                    heirs.retain(|heir| ![identity, *owner].contains(heir));
                    moved.push(Reassignment {
                        key: key.clone(),
                        held: held.clone(),
                        heirs,
                        is_last: !stays && !is_own,
                    });
                }
                stays
            });
        }
        let count = moved.len() as u64;
        self.adopt(moved, durable);
        self.queues.retain(|_, queue| !queue.held.is_empty());
        (own, count)
    }

    /// Keeps records for those of their heirs that have room, durably with the output being made. Last copies go first, each to the
    /// shortest queue, and are never refused: a write may have been acknowledged for them.
    fn adopt(&mut self, bequests: Vec<Reassignment>, durable: &mut WriteBatch) {
        let mut puts = BTreeMap::new();
        let mut keep = |queues: &mut HintQueues, heir: NodeId, Reassignment { key, held, .. }: &Reassignment| {
            queues.recover(heir, key.clone(), held.clone());
            puts.insert(hint_key(heir, key), hint_value(&queues.queues[&heir].held[key]));
        };
        let bytes = |queues: &HintQueues, heir: &NodeId| queues.queues.get(heir).map_or(0, |queue| queue.bytes);
        for bequest in bequests.iter().filter(|bequest| bequest.is_last) {
            if let Some(heir) = bequest.heirs.iter().min_by_key(|heir| bytes(self, heir)) {
                keep(self, *heir, bequest);
            }
        }
        for bequest in &bequests {
            for heir in &bequest.heirs {
                if bytes(self, heir) + bequest.held.bytes(&bequest.key) <= self.bytes_max {
                    keep(self, *heir, bequest);
                }
            }
        }
        // Deletes are carried out after the puts.
        durable.deletes.retain(|deleted| !puts.contains_key(deleted));
        durable.puts.extend(puts);
    }

    /// Keeps each update for one of its owners at least, without asking for a window.
    pub(crate) fn force_put(
        &mut self,
        updates: Vec<(Vec<NodeId>, Key, HintContent)>,
        wall: WallTime,
        durable: &mut WriteBatch,
    ) {
        let ttl_ms = self.grace_ms;
        let held =
            |content: HintContent| StoredHint { born: content.born(wall), content, ttl_ms, kind: HintKind::Hint };
        let bequest = |(heirs, key, content)| Reassignment { key, held: held(content), heirs, is_last: true };
        self.adopt(updates.into_iter().map(bequest).collect(), durable);
    }

    /// The ring is another, in which `ring` says who holds what: whatever is kept now was kept before.
    pub(crate) fn begin_view(&mut self, ring: &Ring) {
        for (_, queue) in &mut self.queues {
            queue.former = queue.held.keys().cloned().collect();
            queue.former_holders = queue.former.iter().flat_map(|key| ring.replicas(key)).copied().collect();
        }
    }

    /// Whether something may be kept, for whomever, of a key that `holder` holds and from before the ring last changed.
    pub(crate) fn has_hints_from_earlier_view(&self, holder: NodeId) -> bool {
        self.queues.values().any(|queue| !queue.former.is_empty() && queue.former_holders.contains(&holder))
    }

    /// Keeps something for its owner, durably with the output being made. Fallbacks' copies know no window: they were
    /// asked for.
    #[allow(clippy::too_many_arguments)] // What it is, when, and where the effects go.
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
        let born = content.born(wall);
        let mut held = StoredHint { content, born, ttl_ms: self.grace_ms, kind };
        if self.is_expired(&held, wall) {
            counters.hints_expired += 1;
            return HintOutcome::Expired;
        }
        let (window_ms, bytes_max) = (self.window_ms, self.bytes_max);
        let queue = self.queues.entry(owner).or_default();
        let since = *queue.since.get_or_insert(wall);
        if kind == HintKind::Hint && wall.0.saturating_sub(since.0) / 1_000_000 > window_ms {
            counters.hints_outside_window += 1;
            return HintOutcome::OutsideWindow;
        }
        let former = queue.held.get(key);
        if let Some(former) = former {
            let says_more = held.content.merge(&former.content);
            if !says_more && former.kind >= kind {
                return HintOutcome::Kept;
            }
            if !says_more || planted!(self.planted, HintKeepsOldest) {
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

    /// What is kept under a key that can be read: the greatest version whoever owns it.
    pub(crate) fn newest(&self, key: &Key, wall: WallTime) -> Option<&Version> {
        let held = self.queues.values().filter_map(|queue| queue.held.get(key));
        held.filter(|held| !self.is_expired(held, wall)).filter_map(|held| held.content.version()).max()
    }

    /// The same under `dcc`: all containers that are kept under a key, joined.
    pub(crate) fn joined(&self, key: &Key) -> Option<ContainerUpdate> {
        let held = self.queues.values().filter_map(|queue| queue.held.get(key));
        held.filter_map(|held| held.content.parcel()).cloned().reduce(|mut all, ContainerUpdate { container, dots }| {
            all.join(&container, &dots);
            all
        })
    }

    /// The next records for an owner, in key order, behind `after`: at most so many, and so many bytes of them (but at
    /// least one). The expired are left out.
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

    /// Removes a record if it still holds this; more has come meanwhile otherwise, and stays. The record.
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

    /// The owner was heard of: the window begins anew.
    pub(crate) fn mark_reachable(&mut self, owner: NodeId) {
        if let Some(queue) = self.queues.get_mut(&owner) {
            queue.since = None;
            if queue.held.is_empty() {
                self.queues.remove(&owner);
            }
        }
    }

    /// One step of the sweep over all records: removes the expired. Answers how many fallbacks' copies were among them:
    /// writes that were counted.
    pub(crate) fn sweep(&mut self, wall: WallTime, durable: &mut WriteBatch, counters: &mut Counters) -> u64 {
        let mut expired = Vec::new();
        let (mut looked_at, mut last) = (0, None);
        let (first, after) = match &self.sweep_after {
            Some((owner, key)) => (*owner, Some(key.clone())),
            None => (NodeId(0), None),
        };
        'step: for (owner, queue) in self.queues.iter().filter(|(owner, _)| **owner >= first) {
            let after = after.as_ref().filter(|_| *owner == first);
            let bound = after.map_or(core::ops::Bound::Unbounded, core::ops::Bound::Excluded);
            for (key, held) in queue.held.range::<Key, _>((bound, core::ops::Bound::Unbounded)) {
                looked_at += 1;
                last = Some((*owner, key.clone()));
                if self.is_expired(held, wall) {
                    expired.push((*owner, key.clone(), held.content.clone()));
                }
                if looked_at == SWEEP_RECORDS {
                    break 'step;
                }
            }
        }
        self.sweep_after = last.filter(|_| looked_at == SWEEP_RECORDS);
        let mut stand_ins = 0;
        for (owner, key, content) in expired {
            let held = self.remove(owner, &key, &content, durable).expect("seen just now");
            counters.hints_expired += 1;
            stand_ins += u64::from(held.kind == HintKind::Fallback);
        }
        stand_ins
    }

    /// Owners that something is kept for, with records and bytes.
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
        // At the very grace a tombstone may go already.
        age_ms >= held.ttl_ms.min(self.grace_ms)
    }
}
