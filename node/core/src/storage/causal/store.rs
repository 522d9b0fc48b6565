//! The store of a replica under the conflict policy `dcc` (dotted causal containers). It combines
//! three parts:
//!
//! - The *node clock* lists the dots that this node has seen. A *dot* identifies a write by its
//!   creator, the *actor*, and a counter.
//! - Each key has a *container* with its concurrent values (*siblings*) and a *vector* of the dots
//!   seen for the key. *Stripping* removes the vector entries that the clock covers, and *filling*
//!   restores them.
//! - The *dot log* maps recent dots to their keys, so that other replicas can fetch the writes that
//!   they lack.
//!
//! `codec` describes the disk layout. A dot is persisted in either its log entry or its actor's
//! clock entry. The stored clock is the union of both, so a write does not rewrite a clock entry.
//!
//! Invariants:
//! - Stored containers are stripped, and returned containers are filled. A container is filled
//!   *before* incoming dots enter the clock. Otherwise, it would appear to have seen them and would
//!   drop their values.
//! - Containers without values are not in the table or its Merkle trees, so a replica that has
//!   forgotten a delete compares equal to one that has not.
//! - Every change is in the write batch of the same call.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::codec::CausalContent;
use super::epochs::Epochs;
use super::ring_changes::ChangedRing;
use super::{ActorId, Container, Dot, DotLog, NodeClock, RangeClocks, VersionVector, Watermarks, codec};
use crate::common::collect::sorted_distinct;
use crate::common::counters::counters;
use crate::common::types::{Key, NodeId, Value};
use crate::planted;
use crate::planted::Planted;
use crate::ring::{Ring, Token};
use crate::storage::batch::WriteBatch;
use crate::storage::disk_format;
use crate::storage::index_key::IndexKey;
use crate::storage::table::Table;

/// The maximum number of siblings. A coordinator refuses a write that would exceed it.
pub(crate) const SIBLINGS_MAX: usize = 32;
/// The number of keys examined per stripping step, and of dots per pruning step.
pub(super) const STEP: usize = 1_024;
/// The number of unstripped keys or logged dots above which the garbage collection speeds up.
const BACKLOG_MIN: usize = 8 * STEP;

/// A filled container sent to another replica, with the dots that it accounts for but has no values
/// for.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Update {
    /// The key.
    pub key: Key,
    /// The filled container.
    pub container: Container,
    /// The dots of this key that belong to deletes or overwritten values.
    pub dots: Vec<Dot>,
}

/// The settings of a causal store.
#[derive(Clone, Copy, Debug)]
pub struct CausalConfig {
    /// Depth of the Merkle trees.
    pub merkle_depth: u8,
    /// The maximum number of dots in the log.
    pub log_max: usize,
    /// A planted bug.
    pub planted: Planted,
}

counters! {
    /// Counters of a causal store and its exchanges.
    pub struct CausalCounters as "causal_";
    /// Writes and deletes that made a dot here.
    dots_made,
    /// Containers from other replicas that contained new information.
    updates_applied,
    /// Containers from other replicas that contained no new information.
    updates_stale,
    /// Invalid containers from other replicas, which were ignored.
    updates_invalid,
    /// Containers without values that were removed for good.
    containers_removed,
    /// Log entries removed because all replicas of the key know the dot.
    dots_pruned,
    /// Log entries removed because the log was full.
    dots_dropped,
    /// Exchanges that finished.
    exchanges_finished,
    /// Exchanges that needed a full comparison because the peer's log was insufficient.
    exchanges_compared,
    /// Containers sent in answers to exchanges.
    updates_sent,
    /// Containers received in exchanges.
    updates_received,
}

impl CausalCounters {
    /// Every counter with its name.
    pub fn by_name(&self) -> [(&'static str, u64); 11] {
        self.named()
    }
}

/// The reason why a write was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WriteRefused {
    /// The key has too many or too large siblings that the write has not seen. The field is their
    /// number.
    #[error("the key has {0} siblings that this write has not seen: read it, and write with the context of that read")]
    Siblings(usize),
}

/// The causal store of one replica.
#[derive(Debug)]
pub struct CausalStore {
    /// Identifies this store in exchanges, until its disk is lost.
    pub(super) actor: ActorId,
    /// The actor that creates dots.
    pub(super) writer: ActorId,
    pub(super) epochs: Epochs,
    /// A number that is unique to this process.
    pub(super) incarnation: u64,
    /// The ring that lists the holders of each key.
    pub(super) ring: Arc<Ring>,
    /// Present while the ring differs from the configured ring.
    pub(super) changed: Option<ChangedRing>,
    pub(super) planted: Planted,
    pub(super) clock: NodeClock,
    pub(super) range_clocks: RangeClocks,
    /// The dots that deletes were waiting for at the last call of [`CausalStore::is_behind`].
    pub(super) awaited: VersionVector,
    pub(super) log: DotLog,
    log_max: usize,
    /// The last clock that each neighbor reported.
    pub(super) watermarks: Watermarks,
    /// The log mark of each neighbor's current actor at the last full comparison with it.
    pub(super) compared: BTreeMap<ActorId, u64>,
    /// Containers with values.
    pub(super) table: Table<Container>,
    /// Containers without values.
    pub(super) bare: BTreeMap<Key, Container>,
    /// Keys whose stored vector is not empty.
    pub(super) unstripped: BTreeSet<IndexKey>,
    /// The position at which the next stripping step resumes.
    pub(super) strip_after: Option<Key>,
    /// The position at which the next pruning step resumes.
    pub(super) prune_after: Option<Dot>,
    /// The actor's counter when the process started or last heard from a peer in its view.
    pub(super) counter_at_contact: u64,
    /// The later counters whose writes need the acknowledgment of a peer, in ascending order.
    pub(super) unacknowledged: Vec<u64>,
    /// The dots of evicted nodes whose values this store has written again.
    pub(super) late_dots: NodeClock,
    /// Whether this process has had a link to any member.
    pub(super) was_linked: bool,
    pub(super) counters: CausalCounters,
}

impl CausalStore {
    /// Opens the store of `node` from its disk content. If the disk is empty, this creates an actor
    /// from the incarnation number `life`, which must not have been used before.
    pub fn load(
        node: NodeId,
        life: u64,
        ring: Arc<Ring>,
        config: CausalConfig,
        content: CausalContent,
        durable: &mut WriteBatch,
    ) -> CausalStore {
        let CausalConfig { merkle_depth, log_max, planted } = config;
        let life = if planted!(planted, CounterReused) { 0 } else { life };
        let actor = content.life.map_or_else(|| ActorId::of_store(node, life), |life| ActorId { node, life });
        if content.life.is_none() {
            durable.put(codec::LIFE.into(), actor.life.to_be_bytes().into());
        }

        let mut store = CausalStore {
            actor,
            writer: actor,
            epochs: Epochs::default(),
            incarnation: life,
            planted,
            clock: content.whole_clock(),
            range_clocks: content.range_clocks,
            awaited: VersionVector::default(),
            log: DotLog::after_mark(content.log_mark),
            log_max: log_max.max(1),
            watermarks: Watermarks::default(),
            compared: content.compared,
            table: Table::new(&ring.owned_token_ranges(node), merkle_depth).with(planted),
            bare: BTreeMap::new(),
            unstripped: BTreeSet::new(),
            strip_after: None,
            prune_after: None,
            counters: CausalCounters::default(),
            counter_at_contact: 0,
            unacknowledged: Vec::new(),
            late_dots: NodeClock::default(),
            was_linked: true,
            changed: None,
            ring,
        };

        for (dot, key) in content.log {
            store.log.insert(dot, key);
        }
        for (key, container) in content.containers {
            let token = Token::of_key(&key);
            if store.table.owns_token(token) {
                store.store_in_memory(token, key, container);
            }
        }
        store.note_contact();
        store
    }

    /// Returns the actor that creates this store's dots.
    #[expect(clippy::misnamed_getters, reason = "the name is released, and the field `actor` creates no dots")]
    pub fn actor(&self) -> ActorId {
        self.writer
    }

    /// The node clock.
    pub fn clock(&self) -> &NodeClock {
        &self.clock
    }

    /// The dot log.
    pub fn log(&self) -> &DotLog {
        &self.log
    }

    /// The counters.
    pub fn counters(&self) -> &CausalCounters {
        &self.counters
    }

    /// The containers with values, with their Merkle trees. Vectors in it are stripped.
    pub fn table(&mut self) -> &mut Table<Container> {
        &mut self.table
    }

    /// Returns the table for reading.
    pub fn table_ref(&self) -> &Table<Container> {
        &self.table
    }

    /// Returns the number of containers without values that cannot be removed until the clock
    /// advances.
    pub fn bare_len(&self) -> usize {
        self.bare.len()
    }

    /// Whether this node is a replica of the key.
    pub fn owns(&self, key: &Key) -> bool {
        self.table.owns(key)
    }

    /// Returns the filled container of `key`, which has no values if the key is absent.
    pub fn get(&self, key: &Key) -> Container {
        self.get_at(Token::of_key(key), key)
    }

    fn get_at(&self, token: Token, key: &Key) -> Container {
        let mut container = self.stored_at(token, key).cloned().unwrap_or_default();
        let authors = self.authors_at(token);
        if !planted!(self.planted, StripWithoutFill) && self.speaks_at(token) {
            container.fill(&self.clock, authors);
        }
        if let Some(vector) = self.range_clocks.vector_at(token) {
            container.fill_by(vector.iter(), authors);
        }
        container
    }

    /// Checks whether a write with `context` would be accepted.
    ///
    /// # Errors
    /// Returns an error if the siblings that the write has not seen are too many or too large.
    pub fn check_write(&self, key: &Key, context: &VersionVector, value: Option<&Value>) -> Result<(), WriteRefused> {
        let Some(value) = value else { return Ok(()) };
        let stored = self.stored(key).map_or(&[][..], Container::values);
        let unseen = || stored.iter().filter(|(dot, _)| !context.contains(*dot));
        let bytes: usize = unseen().map(|(_, value)| value.0.len()).sum();
        let count = unseen().count();
        let fits = count == 0 || (count < SIBLINGS_MAX && bytes + value.0.len() <= Value::LENGTH_MAX);
        if fits { Ok(()) } else { Err(WriteRefused::Siblings(count)) }
    }

    /// Applies a client's write, or a delete if `value` is `None`. Returns the update for the other
    /// replicas.
    ///
    /// # Panics
    /// Panics if this node does not replicate the key or its clock is not valid for the key.
    pub fn write(
        &mut self,
        key: &Key,
        value: Option<Value>,
        context: &VersionVector,
        durable: &mut WriteBatch,
    ) -> Update {
        let token = Token::of_key(key);
        assert!(self.table.owns_token(token) && self.speaks_at(token), "a dot for a key outside the owned ranges");
        let mut container = self.get_at(token, key);

        let mut seen = if planted!(self.planted, ContextIgnored) {
            VersionVector::default()
        } else {
            self.credible_context(context, &container)
        };
        if planted!(self.planted, SiblingsDropped) {
            seen.join(container.vector());
        }

        self.note_own_counter(seen.get(self.writer), seen.floor());
        let dot = Dot { actor: self.writer, counter: self.clock.base(self.writer) + 1 };
        let has_value = value.is_some();
        container.write(&seen, dot, value);
        self.record_dot(dot, key, durable);
        assert_eq!(self.clock.base(self.writer), dot.counter, "own dots are made in order");
        self.counters.dots_made += 1;

        let update = Update {
            key: key.clone(),
            container: container.clone(),
            dots: if has_value { Vec::new() } else { [dot].into() },
        };
        self.put(token, key.clone(), container, durable);
        self.enforce_log_limit(durable);
        update
    }

    /// Merges an update from another replica. Returns whether it changed the store, or `None` if it
    /// is invalid and was ignored.
    pub fn apply(&mut self, update: Update, durable: &mut WriteBatch) -> Option<bool> {
        let Update { key, container, dots } = update;
        let token = Token::of_key(&key);
        if !self.is_valid_update(token, &key, &container, &dots) {
            self.counters.updates_invalid += 1;
            return None;
        }

        self.note_own_counter(container.vector().get(self.writer), container.vector().floor());
        let new_dots = sorted_distinct(container.dots().chain(dots).filter(|dot| !self.clock.contains(*dot)));
        if planted!(self.planted, ClockBeforeFill) {
            for dot in &new_dots {
                self.record_dot(*dot, &key, durable);
            }
        }

        let before = self.get_at(token, &key);
        let joined = before.joined_with(container);
        let changed = joined != before || !new_dots.is_empty();
        for dot in new_dots {
            self.record_dot(dot, &key, durable);
        }

        if changed {
            self.counters.updates_applied += 1;
            self.put(token, key, joined, durable);
            self.enforce_log_limit(durable);
        } else {
            self.counters.updates_stale += 1;
        }
        Some(changed)
    }

    /// Returns whether a correct replica could have sent the update.
    fn is_valid_update(&self, token: Token, key: &Key, container: &Container, dots: &[Dot]) -> bool {
        if !(1..=Key::LENGTH_MAX).contains(&key.0.len()) || !self.table.owns_token(token) {
            return false;
        }
        let authors = self.authors_at(token);
        // The planted bug keeps its actor after a rollback, and its own dots must stay in order.
        let is_reused = |dot: Dot| dot.actor == self.writer && dot.counter > self.clock.base(self.writer);
        container.is_whole(authors)
            && container.values().iter().all(|(_, value)| value.0.len() <= Value::LENGTH_MAX)
            && dots
                .iter()
                .all(|dot| dot.counter > 0 && container.accounts_for(*dot) && authors.contains(&dot.actor.node))
            && !(self.keeps_actor() && container.dots().chain(dots.iter().copied()).any(is_reused))
    }

    /// Strips a bounded number of containers that still have vector entries, and removes those that
    /// become empty.
    pub fn strip_step(&mut self, durable: &mut WriteBatch) {
        use core::ops::Bound;
        let begin = self.strip_after.take().map_or(Bound::Unbounded, Bound::Excluded);
        let keys: Vec<Key> =
            self.unstripped.range::<Key, _>((begin, Bound::Unbounded)).take(STEP).map(IndexKey::key).cloned().collect();
        self.strip_after = if keys.len() == STEP { keys.last().cloned() } else { None };
        for key in keys {
            let token = Token::of_key(&key);
            let mentioned = self.stored_at(token, &key).map(|container| container.vector().clone()).unwrap_or_default();
            self.claim_non_replica_dots(&mentioned, durable);
            let container = self.get_at(token, &key);
            self.put(token, key, container, durable);
        }
    }

    /// Removes a bounded number of logged dots that all other replicas of their key are known to
    /// have.
    pub fn prune_step(&mut self, durable: &mut WriteBatch) {
        let dots: Vec<(Dot, bool)> = self
            .log
            .iter_after(self.prune_after)
            .take(STEP)
            .map(|(dot, key)| {
                let mut others = self.ring.replicas(key).iter().filter(|node| **node != self.actor.node);
                let knows = |node: &NodeId| self.watermarks.knows(*node, dot);
                let all = if planted!(self.planted, DotLogPrunedEarly) { others.any(knows) } else { others.all(knows) };
                (dot, all)
            })
            .collect();
        self.prune_after = if dots.len() == STEP { dots.last().map(|(dot, _)| *dot) } else { None };
        let pruned: Vec<Dot> = dots.into_iter().filter(|(_, all)| *all).map(|(dot, _)| dot).collect();
        self.counters.dots_pruned += pruned.len() as u64;
        self.remove_from_log(&pruned, durable);
    }

    /// Runs additional steps of garbage collection if a bulk load or a transfer has left far more garbage than the
    /// exchanges collect. Returns whether another step is worthwhile soon.
    pub(crate) fn collect_backlog(&mut self, durable: &mut WriteBatch) -> bool {
        let before = self.unstripped.len() + self.log.len();
        if self.unstripped.len() > BACKLOG_MIN {
            self.strip_step(durable);
        }
        // A node that is still receiving a transfer would store its large clock in every step.
        if self.log.len() > BACKLOG_MIN && self.clock.words() <= STEP {
            self.prune_step(durable);
        }
        self.unstripped.len() + self.log.len() + STEP / 4 <= before
    }

    /// Accounts for every dot of `actor` up to `base`, after the neighbor has sent all updates for
    /// them. This has no effect until the store is settled.
    pub(super) fn claim(&mut self, actor: ActorId, base: u64, durable: &mut WriteBatch) {
        if self.is_settled() && base > self.clock.base(actor) && actor != self.writer {
            self.clock.raise(actor, base);
            codec::put_clock(durable, actor, &self.clock);
        }
    }

    /// Records a full comparison with a neighbor that began when its log had `mark`.
    pub(super) fn record_comparison(&mut self, actor: ActorId, mark: u64, durable: &mut WriteBatch) {
        // Keep only the current actor of each neighbor.
        let former: Vec<ActorId> =
            self.compared.keys().filter(|a| a.node == actor.node && **a != actor).copied().collect();
        for former in former {
            self.compared.remove(&former);
            durable.deletes.push(codec::compared_key(former));
        }
        self.compared.insert(actor, mark);
        durable.put(codec::compared_key(actor), mark.to_be_bytes().into());
        self.check_settled(durable);
    }

    /// Adds a dot to the clock and the log.
    fn record_dot(&mut self, dot: Dot, key: &Key, durable: &mut WriteBatch) {
        if self.clock.add(dot) {
            self.log.insert(dot, key.clone());
            durable.put(codec::log_key(dot), key.0.clone());
        }
    }

    /// Drops entries from the dot log until it is within its size limit.
    fn enforce_log_limit(&mut self, durable: &mut WriteBatch) {
        // Each drop stores the clock, which is large in a node that catches up. A large log drops many dots at once.
        let excess = if self.log.len() > self.log_max { self.log_max / STEP } else { 0 };
        let mut dropped = Vec::new();
        while self.log.len() > self.log_max - excess {
            dropped.extend(self.log.drop_first());
        }
        if !dropped.is_empty() {
            self.counters.dots_dropped += dropped.len() as u64;
            self.remove_from_log(&dropped, durable);
            durable.put(codec::LOG_MARK.into(), self.log.mark().to_be_bytes().into());
        }
    }

    /// Removes log entries and persists their dots in the clock entries instead.
    pub(super) fn remove_from_log(&mut self, dots: &[Dot], durable: &mut WriteBatch) {
        let mut actors = BTreeSet::new();
        for dot in dots {
            self.log.remove(*dot);
            durable.deletes.push(codec::log_key(*dot));
            actors.insert(dot.actor);
        }
        for actor in actors {
            codec::put_clock(durable, actor, &self.clock);
        }
    }

    /// Returns the stripped container of `key`, with or without values.
    pub(super) fn stored(&self, key: &Key) -> Option<&Container> {
        self.stored_at(Token::of_key(key), key)
    }

    fn stored_at(&self, token: Token, key: &Key) -> Option<&Container> {
        self.table.get_at(token, key).or_else(|| self.bare.get(key))
    }

    /// Strips and stores a filled container, or removes it if it is empty after stripping.
    fn put(&mut self, token: Token, key: Key, mut container: Container, durable: &mut WriteBatch) {
        if self.speaks_at(token) {
            container.strip(&self.clock);
        }
        if let Some(vector) = self.range_clocks.vector_at(token) {
            container.strip_by(|actor| vector.get(actor));
        }
        if planted!(self.planted, EmptyContainerRemovedEarly) && container.values().is_empty() {
            container = Container::default();
        }

        match self.stored_at(token, &key) {
            Some(stored) if *stored == container => return,
            None if container.is_empty() => return,
            _ => {}
        }

        if container.is_empty() {
            self.counters.containers_removed += 1;
            durable.deletes.push(disk_format::data_key(&key));
        } else {
            durable.put(disk_format::data_key(&key), disk_format::encode_with_prefix(codec::FORMAT, &container));
        }
        self.store_in_memory(token, key, container);
    }

    /// Puts a stripped container into the collection where it belongs, without writing to the disk.
    fn store_in_memory(&mut self, token: Token, key: Key, container: Container) {
        if container.vector().is_empty() {
            self.unstripped.remove(&key);
        } else {
            self.unstripped.insert(IndexKey::new(key.clone()));
        }
        if !container.values().is_empty() {
            self.bare.remove(&key);
            self.table.put_at(token, key, container);
            return;
        }
        self.table.remove(&key);
        if container.is_empty() {
            self.bare.remove(&key);
        } else {
            self.bare.insert(key, container);
        }
    }
}
