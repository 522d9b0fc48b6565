//! Detects polls and sends that go backwards in a log or skip part of it, within one operation and
//! between consecutive operations of a process.
//!
//! Within an operation, the polled messages of a key must be contiguous, and the sent messages must
//! have increasing offsets. Sends must also increase across a process's operations. A process
//! resumes where its last successful poll of the key ended, because other polls are rolled back.
//! Its position is forgotten if it loses the key (`assign` or `subscribe`), restarts (`crash`, an
//! indeterminate poll or `:seek-to-beginning?`), or is rebalanced.

use std::collections::BTreeMap;

use super::messages::{Action, Messages, Occurrence, Start, Step, is_session};
use super::offsets::{Order, Slot};
use hearsay_history::event::Outcome;
use hearsay_history::recording::Process;

/// Two messages that are consecutive in an operation or a process, but not in the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Jump {
    /// The indices of the two steps. They are equal for a jump within one operation.
    pub(super) steps: (usize, usize),
    pub(super) before: Slot,
    pub(super) after: Slot,
}

/// The number of jumps of one kind, and the first of them.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct JumpTally {
    pub(super) count: u64,
    pub(super) first: Option<Jump>,
}

impl JumpTally {
    fn add(&mut self, found: Jump) {
        self.count += 1;
        self.first.get_or_insert(found);
    }
}

/// The backward jumps and the skips of one kind of operation.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Jumps {
    pub(super) back: JumpTally,
    pub(super) skip: JumpTally,
}

impl Jumps {
    /// Records a jump unless `after` directly follows `before` in the log.
    fn compare(&mut self, steps: (usize, usize), before: Option<&Slot>, after: Option<&Slot>) {
        let (Some(before), Some(after)) = (before, after) else { return };
        let found = Jump { steps, before: *before, after: *after };
        if after.rank <= before.rank {
            self.back.add(found);
        } else if after.rank > before.rank + 1 {
            self.skip.add(found);
        }
    }
}

/// All jumps of a history.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sessions {
    /// Jumps between the polled messages of one operation.
    pub(super) polls_within: Jumps,
    /// Jumps between the sent messages of one operation.
    pub(super) sends_within: Jumps,
    /// Jumps between consecutive polls of a process.
    pub(super) polls: Jumps,
    /// Jumps between consecutive sends of a process.
    pub(super) sends: Jumps,
}

/// For each key, the last step of one process that used the key and the slot at which it ended.
type Cursors = BTreeMap<u32, (usize, Slot)>;

impl Sessions {
    /// Finds all jumps in one pass over the operations (steps).
    pub(super) fn new(messages: &Messages, order: &Order) -> Sessions {
        let mut found = Sessions::default();
        let mut cursors: BTreeMap<&Process, (Cursors, Cursors)> = BTreeMap::new();
        for (step_index, step) in messages.steps.iter().enumerate() {
            let process = &step.operation.process;
            let (polled, sent) = cursors.entry(process).or_default();
            match &step.action {
                Action::Crash => {
                    polled.clear();
                    sent.clear();
                }
                Action::Assign { keys, rewinds, .. } if step.operation.outcome != Outcome::Fail => {
                    polled.retain(|key, _| !rewinds && keys.contains(key));
                    sent.retain(|key, _| keys.contains(key));
                }
                Action::Assign { .. } => {}
                Action::SendOrPoll(from) => {
                    let polls = found.check_operation(messages, order, step_index, step, false);
                    let sends = found.check_operation(messages, order, step_index, step, true);
                    if !is_session(process) {
                        continue;
                    }

                    if *from == Start::Cursor {
                        advance_cursors(&mut found.polls, polled, step_index, step, &polls);
                        if step.operation.outcome == Outcome::Info {
                            polled.clear();
                        }
                    }
                    if step.operation.outcome != Outcome::Fail {
                        advance_cursors(&mut found.sends, sent, step_index, step, &sends);
                    }
                }
            }
        }
        found
    }

    /// Checks for jumps within an operation. Returns its first and last slot on each key.
    fn check_operation(
        &mut self,
        messages: &Messages,
        order: &Order,
        step_index: usize,
        step: &Step,
        is_send: bool,
    ) -> BTreeMap<u32, (Option<Slot>, Option<Slot>)> {
        let jumps = if is_send { &mut self.sends_within } else { &mut self.polls_within };
        let mut first_and_last_slots: BTreeMap<u32, (Option<Slot>, Option<Slot>)> = BTreeMap::new();
        let of_kind = |occurrence: &&Occurrence| occurrence.is_send == is_send;
        for occurrence in messages.occurrences_of(step).iter().filter(of_kind) {
            let key = messages.key_of(occurrence.message);
            let slot = order.slot_of_occurrence(messages, occurrence).copied();
            let Some((_, last)) = first_and_last_slots.get_mut(&key) else {
                first_and_last_slots.insert(key, (slot, slot));
                continue;
            };
            if is_send || !step.rebalanced.contains(&key) {
                jumps.compare((step_index, step_index), last.as_ref(), slot.as_ref());
            }
            *last = slot;
        }
        first_and_last_slots
    }
}

/// Compares an operation's first slots with its process's cursors, and advances the cursors.
fn advance_cursors(
    jumps: &mut Jumps,
    cursors: &mut Cursors,
    step_index: usize,
    step: &Step,
    first_and_last_slots: &BTreeMap<u32, (Option<Slot>, Option<Slot>)>,
) {
    for (key, (first, last)) in first_and_last_slots {
        let before = if step.rebalanced.contains(key) { None } else { cursors.get(key) };
        if let Some((before, slot)) = before {
            jumps.compare((*before, step_index), Some(slot), first.as_ref());
        }
        if step.operation.is_ok() {
            match last {
                Some(last) => cursors.insert(*key, (step_index, *last)),
                None => cursors.remove(key),
            };
        }
    }
}
