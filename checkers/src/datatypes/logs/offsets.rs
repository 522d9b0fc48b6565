//! The order of each key's messages, from the offsets that sends and polls named.
//!
//! Offsets may have gaps (transactions leave marks that nobody sees), so what counts is the *place*: how many offsets of
//! the key are known below it. A send places its messages if it is ok, or if it is indeterminate and an ok poll showed one
//! of its messages: it was committed as a whole then. Every poll places what it returned, however its operation ended.

use super::messages::{Messages, Moved, Step};
use crate::history::event::Outcome;

/// What is known of one message.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Fate {
    /// A send of it is ok.
    pub(super) sent: bool,
    /// A send of it is indeterminate.
    pub(super) maybe_sent: bool,
    /// A send of it failed.
    pub(super) failed: bool,
    /// An ok operation polled it.
    pub(super) polled: bool,
    /// One that sent it was committed.
    pub(super) committed: bool,
    /// Sends of it that did not fail: values may repeat.
    pub(super) sends: u32,
}

/// A message at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slot {
    pub(super) key: u32,
    pub(super) offset: i64,
    pub(super) message: u32,
    /// Offsets of the key that are known below.
    pub(super) place: u32,
}

/// The order of all messages.
pub(super) struct Order {
    /// By message.
    pub(super) fates: Vec<Fate>,
    /// Sorted.
    pub(super) slots: Vec<Slot>,
    /// Per message the first and the last of its slots, and how many it has.
    of: Vec<(u32, u32, u32)>,
}

impl Order {
    pub(super) fn new(messages: &Messages<'_, '_>) -> Order {
        let mut fates = vec![Fate::default(); messages.all.len()];
        for step in &messages.steps {
            let outcome = step.operation.outcome;
            for moved in messages.moved_by(step) {
                let fate = &mut fates[moved.message as usize];
                fate.sends += u32::from(moved.is_send && outcome != Outcome::Fail);
                match (moved.is_send, outcome) {
                    (true, Outcome::Ok) => fate.sent = true,
                    (true, Outcome::Info) => fate.maybe_sent = true,
                    (true, Outcome::Fail) => fate.failed = true,
                    (false, outcome) => fate.polled |= outcome == Outcome::Ok,
                }
            }
        }
        let mut slots = Vec::new();
        for step in &messages.steps {
            let moved = messages.moved_by(step);
            let committed = is_committed(step, moved, &fates);
            for moved in moved.iter().filter(|moved| committed || !moved.is_send) {
                fates[moved.message as usize].committed |= moved.is_send;
                let key = messages.key_of(moved.message);
                slots.extend(moved.offset.map(|offset| Slot { key, offset, message: moved.message, place: 0 }));
            }
        }
        slots.sort_unstable();
        slots.dedup();
        let mut of = vec![(0, 0, 0); messages.all.len()];
        for at in 0..slots.len() {
            if at > 0 && slots[at].key == slots[at - 1].key {
                slots[at].place = slots[at - 1].place + u32::from(slots[at].offset != slots[at - 1].offset);
            }
            let (first, last, count) = &mut of[slots[at].message as usize];
            (*first, *last, *count) = (if *count == 0 { at as u32 } else { *first }, at as u32, *count + 1);
        }
        Order { fates, slots, of }
    }

    /// The slots of a message that come first and last, and how many there are.
    pub(super) fn slots_of(&self, message: u32) -> Option<(&Slot, &Slot, u32)> {
        let (first, last, count) = self.of[message as usize];
        (count > 0).then(|| (&self.slots[first as usize], &self.slots[last as usize], count))
    }

    /// Where an operation saw or put a message; without an offset, where it is if it is in one place.
    pub(super) fn place_of(&self, messages: &Messages<'_, '_>, moved: &Moved) -> Option<&Slot> {
        let (first, _, count) = self.slots_of(moved.message)?;
        let Some(offset) = moved.offset else { return (count == 1).then_some(first) };
        let key = messages.key_of(moved.message);
        let sought = (key, offset, moved.message);
        let at = self.slots.binary_search_by_key(&sought, |slot| (slot.key, slot.offset, slot.message));
        at.ok().map(|at| &self.slots[at])
    }

    /// A message that stands between two places of a key.
    pub(super) fn between(&self, before: &Slot, after: &Slot) -> Option<&Slot> {
        let at = self.slots.partition_point(|slot| (slot.key, slot.place) <= (before.key, before.place));
        self.slots.get(at).filter(|slot| (slot.key, slot.place) < (after.key, after.place))
    }
}

/// Whether what an operation sent is surely there.
fn is_committed(step: &Step<'_, '_>, moved: &[Moved], fates: &[Fate]) -> bool {
    match step.operation.outcome {
        Outcome::Ok => true,
        Outcome::Info => moved.iter().any(|moved| moved.is_send && fates[moved.message as usize].polled),
        Outcome::Fail => false,
    }
}
