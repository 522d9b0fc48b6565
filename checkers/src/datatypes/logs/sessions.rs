//! Who goes back in a log or passes over a part of it: pairs of neighbours within an operation, and from one operation of
//! a process to the next.
//!
//! Within one operation all messages of a key that it polled follow each other in the log, and all that it sent rise. A
//! process goes on where its last ok poll of the key ended: one that failed or stayed open is rolled back. That ends where
//! its consumer gets other keys (`assign` or `subscribe` without the key), starts again (`crash`, an indeterminate poll,
//! `:seek-to-beginning?`) or was rebalanced. Sends of one process rise from one operation to the next, too.

use std::collections::BTreeMap;

use super::messages::{Did, From, Messages, Moved, Step, is_session};
use super::offsets::{Order, Slot};
use crate::history::event::Outcome;
use crate::history::recording::Process;

/// Two neighbours in an operation or a process that are none in the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Jump {
    /// Numbers of the steps; equal within one operation.
    pub(super) steps: (usize, usize),
    pub(super) before: Slot,
    pub(super) after: Slot,
}

/// What was found of one kind.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Found {
    pub(super) count: u64,
    pub(super) first: Option<Jump>,
}

impl Found {
    fn add(&mut self, found: Jump) {
        self.count += 1;
        self.first.get_or_insert(found);
    }
}

/// Went back, and passed over something, for each way to move.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Jumps {
    pub(super) back: Found,
    pub(super) skip: Found,
}

impl Jumps {
    fn compare(&mut self, steps: (usize, usize), before: Option<&Slot>, after: Option<&Slot>) {
        let (Some(before), Some(after)) = (before, after) else { return };
        let found = Jump { steps, before: *before, after: *after };
        if after.place <= before.place {
            self.back.add(found);
        } else if after.place > before.place + 1 {
            self.skip.add(found);
        }
    }
}

/// All jumps of a history.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sessions {
    pub(super) polls_within: Jumps,
    pub(super) sends_within: Jumps,
    pub(super) polls: Jumps,
    pub(super) sends: Jumps,
}

/// Per process and key: the step that moved last, and where it ended.
type Cursors<'r> = BTreeMap<(&'r Process, u32), (usize, Slot)>;

impl Sessions {
    pub(super) fn new<'r>(messages: &Messages<'_, 'r>, order: &Order) -> Sessions {
        let mut found = Sessions::default();
        let (mut polled, mut sent): (Cursors<'r>, Cursors<'r>) = (BTreeMap::new(), BTreeMap::new());
        for (at, step) in messages.steps.iter().enumerate() {
            let process = step.operation.process();
            match &step.did {
                Did::Crash => {
                    keep(&mut polled, process, |_| false);
                    keep(&mut sent, process, |_| false);
                }
                Did::Assign { keys, rewinds, .. } if step.operation.outcome != Outcome::Fail => {
                    keep(&mut polled, process, |key| !rewinds && keys.contains(&key));
                    keep(&mut sent, process, |key| keys.contains(&key));
                }
                Did::Assign { .. } => {}
                Did::Move(from) => {
                    let polls = found.one(messages, order, at, step, false);
                    let sends = found.one(messages, order, at, step, true);
                    if !is_session(process) {
                        continue;
                    }
                    if *from == From::Cursor {
                        go_on(&mut found.polls, &mut polled, at, step, &polls);
                        if step.operation.outcome == Outcome::Info {
                            keep(&mut polled, process, |_| false);
                        }
                    }
                    if step.operation.outcome != Outcome::Fail {
                        go_on(&mut found.sends, &mut sent, at, step, &sends);
                    }
                }
            }
        }
        found
    }

    /// Looks within an operation; returns per key where it began and ended.
    fn one(
        &mut self,
        messages: &Messages<'_, '_>,
        order: &Order,
        at: usize,
        step: &Step<'_, '_>,
        is_send: bool,
    ) -> BTreeMap<u32, (Option<Slot>, Option<Slot>)> {
        let jumps = if is_send { &mut self.sends_within } else { &mut self.polls_within };
        let mut ends: BTreeMap<u32, (Option<Slot>, Option<Slot>)> = BTreeMap::new();
        let of_kind = |moved: &&Moved| moved.is_send == is_send;
        for moved in messages.moved_by(step).iter().filter(of_kind) {
            let key = messages.key_of(moved.message);
            let slot = order.place_of(messages, moved).copied();
            let Some((_, last)) = ends.get_mut(&key) else {
                ends.insert(key, (slot, slot));
                continue;
            };
            if is_send || !step.rebalanced.contains(&key) {
                jumps.compare((at, at), last.as_ref(), slot.as_ref());
            }
            *last = slot;
        }
        ends
    }
}

/// Compares where an operation began with where the one before of its process ended, and remembers where it ended.
fn go_on<'r>(
    jumps: &mut Jumps,
    cursors: &mut Cursors<'r>,
    at: usize,
    step: &Step<'_, 'r>,
    ends: &BTreeMap<u32, (Option<Slot>, Option<Slot>)>,
) {
    let process = step.operation.process();
    for (key, (first, last)) in ends {
        let before = cursors.get(&(process, *key)).filter(|_| !step.rebalanced.contains(key));
        if let Some((before, slot)) = before {
            jumps.compare((*before, at), Some(slot), first.as_ref());
        }
        if step.operation.is_ok() {
            match last {
                Some(last) => cursors.insert((process, *key), (at, *last)),
                None => cursors.remove(&(process, *key)),
            };
        }
    }
}

/// Forgets where a process is in the keys that it does not keep.
fn keep<'r>(cursors: &mut Cursors<'r>, process: &'r Process, keeps: impl Fn(u32) -> bool) {
    let of_process = cursors.range((process, 0)..=(process, u32::MAX)).map(|((_, key), _)| *key);
    let forgotten: Vec<u32> = of_process.filter(|key| !keeps(*key)).collect();
    for key in forgotten {
        cursors.remove(&(process, key));
    }
}
