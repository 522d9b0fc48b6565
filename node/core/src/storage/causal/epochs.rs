//! Creates the actors of a store, and forgets the retired ones. A *dot* identifies a write by its creator,
//! the *actor*, and a counter.
//!
//! A process cannot tell whether its store is a restored backup, whose counter would repeat dots. Every
//! process therefore writes as a new actor. The ID of an actor contains an *epoch*, and one clock entry,
//! the *floor*, covers all dots of all actors of lower epochs. `repair::retirement` raises the floor.
//!
//! Invariant: no actor creates a dot once any node's floor is above its epoch. Every member has entered an
//! epoch before it becomes a floor, so a process that has heard the epoch of an intact peer ensures that without
//! a clock. Until then, its stored epoch may be outdated, so it dates its actors ahead of its wall clock. No floor
//! passes the wall clock of any member.

use alloc::vec::Vec;

use super::actor::EPOCH_MAX;
use super::{ActorId, CausalStore, codec};
use crate::common::hash::hash_of;
use crate::common::types::WallTime;
use crate::planted;
use crate::storage::batch::WriteBatch;
use crate::storage::disk_format;

/// The wall-clock time from one epoch to the next.
const EPOCH_SECONDS: u64 = 16;
/// The number of epochs by which the clock of an isolated, restored node may be behind: one hour.
const MARGIN: u64 = 3_600 / EPOCH_SECONDS + 1;
/// A clock before this epoch, which began in 2020, has not been set.
const PLAUSIBLE_MIN: u64 = 1_600_000_000 / EPOCH_SECONDS;
/// The number of former actors in a clock that justifies their retirement.
const FORMER_ACTORS_MAX: usize = 8;

/// Returns the highest epoch that a node may enter at this time.
pub(crate) fn epoch_at(wall: WallTime) -> u64 {
    (wall.0 / 1_000_000_000 / EPOCH_SECONDS).min(EPOCH_MAX)
}

/// The state from which a process creates actors.
#[derive(Debug, Default)]
pub(super) struct Epochs {
    /// No actor of this node creates dots in a lower epoch.
    entered: u64,
    /// Whether `entered` reflects the epochs of all members.
    is_confirmed: bool,
    /// The highest epoch that a peer has reported to this process.
    heard: Option<u64>,
    /// The number of writers that this process has created.
    writers: u64,
    /// Whether deletes have waited for missing dots during a whole round of exchanges.
    pub(super) is_stalled: bool,
}

impl CausalStore {
    /// Gives a starting process its own actor and log marks. `stored` is the epoch on the disk.
    pub(crate) fn start_writing(&mut self, stored: u64, wall: WallTime) {
        self.epochs.entered = stored.max(1);
        self.replace_writer(self.epoch_for_new_actor(wall));
        if !planted!(self.planted, RestoreRepeatsMarks) {
            self.log.set_gap(u32::from_be_bytes(hash_of(&[&self.incarnation.to_be_bytes()])));
        }
    }

    /// Returns the lowest epoch in which this node may create dots.
    pub(crate) fn entered_epoch(&self) -> u64 {
        self.epochs.entered
    }

    /// Returns the highest epoch that this node or a peer is known to have entered.
    pub(crate) fn newest_epoch(&self) -> u64 {
        self.epochs.entered.max(self.epochs.heard.unwrap_or(0))
    }

    pub(crate) fn has_heard_epoch(&self) -> bool {
        self.epochs.heard.is_some() || planted!(self.planted, EpochFromClock)
    }

    /// Stops creating dots below the epoch of a peer, even if the wall clock does not let this node enter it.
    pub(crate) fn hear_epoch(&mut self, epoch: u64, wall: WallTime) {
        if planted!(self.planted, EpochFromClock) {
            return;
        }
        self.epochs.heard = self.epochs.heard.max(Some(epoch.min(EPOCH_MAX)));
        if self.writer.epoch() < self.newest_epoch() {
            self.replace_writer(self.epoch_for_new_actor(wall));
        }
    }

    pub(crate) fn is_epoch_confirmed(&self) -> bool {
        self.epochs.is_confirmed
    }

    pub(crate) fn epoch_for_new_actor(&self, wall: WallTime) -> u64 {
        match epoch_at(wall) {
            // The previous epoch can be retired without waiting for the clock.
            now if self.epochs.is_confirmed => now.saturating_sub(1).max(self.newest_epoch()),
            ..PLAUSIBLE_MIN => EPOCH_MAX,
            now => now.max(self.newest_epoch()).saturating_add(MARGIN),
        }
    }

    /// Stops creating dots in epochs below `epoch`, which no floor may exceed.
    pub(crate) fn enter_epoch(&mut self, epoch: u64, wall: WallTime, durable: &mut WriteBatch) {
        if epoch > self.epochs.entered {
            self.epochs.entered = epoch.min(EPOCH_MAX);
            durable.put(disk_format::EPOCH.into(), self.epochs.entered.to_be_bytes().into());
        }
        let was_confirmed = core::mem::replace(&mut self.epochs.is_confirmed, true);
        if self.writer.epoch() < self.epochs.entered || (!was_confirmed && self.clock.base(self.writer) == 0) {
            self.replace_writer(self.epoch_for_new_actor(wall));
        }
    }

    /// Becomes a new actor if a peer or a client knows a higher `counter` of the current actor, as after
    /// a machine was reverted together with its memory. `floor` comes from the same source.
    pub(super) fn note_own_counter(&mut self, counter: u64, floor: u64) {
        if counter > self.clock.base(self.writer) && !self.keeps_actor() {
            self.replace_writer(self.writer.epoch().max(floor));
        }
    }

    /// Returns whether a planted bug makes every process write as the actor of its store.
    pub(super) fn keeps_actor(&self) -> bool {
        planted!(self.planted, CounterReused) || planted!(self.planted, RestoreRepeatsDots)
    }

    fn replace_writer(&mut self, epoch: u64) {
        self.epochs.writers += 1;
        let drawn = u64::from_be_bytes(hash_of(&[&self.incarnation.to_be_bytes(), &self.epochs.writers.to_be_bytes()]));
        let (epoch, drawn) = if self.keeps_actor() { (EPOCH_MAX, self.actor.life) } else { (epoch, drawn) };
        self.writer = ActorId::in_epoch(self.actor.node, epoch, drawn);
        self.note_contact();
    }

    /// Returns whether a floor at `epoch` would shorten the clock enough, or let deletes be forgotten.
    pub(crate) fn needs_floor(&self, epoch: u64) -> bool {
        let mut nodes: Vec<_> =
            self.clock.actors().filter(|actor| actor.is_below(epoch)).map(|actor| actor.node).collect();
        let actors = nodes.len();
        nodes.dedup();
        nodes.retain(|node| self.ring.is_member(*node));

        let is_awaited = |(actor, counter): (ActorId, u64)| actor.is_below(epoch) && self.clock.base(actor) < counter;
        actors - nodes.len() >= FORMER_ACTORS_MAX || (self.epochs.is_stalled && self.awaited.iter().any(is_awaited))
    }

    /// Forgets the actors below `floor`. The store must account for all of their dots.
    pub(crate) fn raise_floor(&mut self, floor: u64, durable: &mut WriteBatch) {
        let retired: Vec<ActorId> = self.clock.actors().filter(|actor| actor.is_below(floor)).collect();
        self.clock.raise(ActorId::FLOOR, floor);
        for actor in retired.into_iter().chain([ActorId::FLOOR]) {
            codec::put_clock(durable, actor, &self.clock);
        }
        self.log.raise_floor(floor);
        self.strip_range_clocks(durable);
        self.strip_step(durable);
    }
}
