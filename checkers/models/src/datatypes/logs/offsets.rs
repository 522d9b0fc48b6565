//! Orders each key's messages by the offsets that sends and polls reported.
//!
//! Offsets may have gaps, because transactions write invisible markers. Messages are therefore
//! compared by *rank*: the number of known offsets below them on their key. The offsets that a send
//! reported are used if the send succeeded, or if it is indeterminate and a successful poll
//! returned one of its messages, which shows that it committed. The offsets that a poll reported
//! are used regardless of its outcome.

use super::messages::{Messages, Occurrence, Step};
use hearsay_history::event::Outcome;

/// The known facts about one message.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Status {
    /// Whether a send of the message succeeded.
    pub(super) sent: bool,
    /// Whether a send of the message is indeterminate.
    pub(super) maybe_sent: bool,
    /// Whether a send of the message failed.
    pub(super) failed: bool,
    /// Whether a successful operation polled the message.
    pub(super) polled: bool,
    /// Whether an operation that sent the message committed.
    pub(super) committed: bool,
    /// The number of sends that did not fail. Values may repeat.
    pub(super) sends: u32,
}

/// A message at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slot {
    pub(super) key: u32,
    pub(super) offset: i64,
    pub(super) message: u32,
    /// The number of known offsets below this one on the same key.
    pub(super) rank: u32,
}

/// The order of all messages.
pub(super) struct Order {
    /// The facts about each message, indexed by message number.
    pub(super) statuses: Vec<Status>,
    /// All slots, sorted by key and offset.
    pub(super) slots: Vec<Slot>,
    /// For each message, the indices of its first and last slots, and its number of slots.
    ranges: Vec<(u32, u32, u32)>,
}

impl Order {
    /// Determines the status and the slots of every message from the parsed operations (steps).
    pub(super) fn new(messages: &Messages) -> Order {
        let mut statuses = vec![Status::default(); messages.all.len()];
        for step in &messages.steps {
            let outcome = step.operation.outcome;
            for occurrence in messages.occurrences_of(step) {
                let status = &mut statuses[occurrence.message as usize];
                status.sends += u32::from(occurrence.is_send && outcome != Outcome::Fail);
                match (occurrence.is_send, outcome) {
                    (true, Outcome::Ok) => status.sent = true,
                    (true, Outcome::Info) => status.maybe_sent = true,
                    (true, Outcome::Fail) => status.failed = true,
                    (false, outcome) => status.polled |= outcome == Outcome::Ok,
                }
            }
        }

        let mut slots = Vec::with_capacity(messages.all.len());
        // Most occurrences of a message repeat its previous offset, and need not be sorted.
        let mut previous_offsets = vec![None; messages.all.len()];
        for step in &messages.steps {
            let occurrences = messages.occurrences_of(step);
            let committed = is_committed(step, occurrences, &statuses);
            for occurrence in occurrences.iter().filter(|occurrence| committed || !occurrence.is_send) {
                statuses[occurrence.message as usize].committed |= occurrence.is_send;
                let message = occurrence.message;
                if let Some(offset) = occurrence.offset
                    && previous_offsets[message as usize].replace(offset) != Some(offset)
                {
                    slots.push(Slot { key: messages.key_of(message), offset, message, rank: 0 });
                }
            }
        }
        slots.sort_unstable();
        slots.dedup();

        let mut ranges = vec![(0, 0, 0); messages.all.len()];
        for at in 0..slots.len() {
            if at > 0 && slots[at].key == slots[at - 1].key {
                slots[at].rank = slots[at - 1].rank + u32::from(slots[at].offset != slots[at - 1].offset);
            }
            let (first, last, count) = &mut ranges[slots[at].message as usize];
            *first = if *count == 0 { at as u32 } else { *first };
            *last = at as u32;
            *count += 1;
        }
        Order { statuses, slots, ranges }
    }

    /// Returns the first slot, the last slot and the number of slots of a message.
    #[inline]
    pub(super) fn slots_of(&self, message: u32) -> Option<(&Slot, &Slot, u32)> {
        let (first, last, count) = self.ranges[message as usize];
        (count > 0).then(|| (&self.slots[first as usize], &self.slots[last as usize], count))
    }

    /// Returns the slot at which an operation sent or polled a message. Without an offset, returns
    /// the message's slot if it has exactly one.
    pub(super) fn slot_of_occurrence(&self, messages: &Messages, occurrence: &Occurrence) -> Option<&Slot> {
        let (first, _, count) = self.slots_of(occurrence.message)?;
        let Some(offset) = occurrence.offset else { return (count == 1).then_some(first) };
        if first.offset == offset {
            return Some(first);
        }
        let key = messages.key_of(occurrence.message);
        let sought = (key, offset, occurrence.message);
        let at = self.slots.binary_search_by_key(&sought, |slot| (slot.key, slot.offset, slot.message));
        at.ok().map(|at| &self.slots[at])
    }

    /// Returns a message that lies strictly between two slots of a key.
    pub(super) fn between(&self, before: &Slot, after: &Slot) -> Option<&Slot> {
        let at = self.slots.partition_point(|slot| (slot.key, slot.rank) <= (before.key, before.rank));
        self.slots.get(at).filter(|slot| (slot.key, slot.rank) < (after.key, after.rank))
    }
}

/// Whether an operation's sends definitely took effect.
fn is_committed(step: &Step, occurrences: &[Occurrence], statuses: &[Status]) -> bool {
    match step.operation.outcome {
        Outcome::Ok => true,
        Outcome::Info => {
            occurrences.iter().any(|occurrence| occurrence.is_send && statuses[occurrence.message as usize].polled)
        }
        Outcome::Fail => false,
    }
}
