//! Events by (time, sequence): of two at one time, the one that was planned first comes first.
//!
//! Most of what waits are timers far ahead, and most of what happens is near. So only near events are in a heap; the others lie unsorted
//! in the slots of a timing wheel (Varghese and Lauck, 1987) until their slot is next.
//!
//! The heap holds places in a table, not the events, so that moving within it stays cheap; time, sequence and place are one number, so
//! that comparing does, too.
//!
//! Invariant: the first event of the heap is the first of all.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

/// Bits of a place: more events than fit into memory wait at once.
const PLACE_BITS: u32 = 28;
/// A slot is 2^22 ns long, about 4 ms.
const SLOT_BITS: u32 = 22;
/// Most slots, about a minute. The few events beyond wait in the heap.
const SLOTS_MAX: u64 = 1 << 14;

/// What is to come.
#[derive(Debug)]
pub(super) struct EventQueue<E> {
    /// Time in the upper half; sequence and place in the lower one.
    heap: BinaryHeap<Reverse<u128>>,
    events: Vec<Option<E>>,
    free: Vec<u32>,
    /// Events with their time and sequence, by slot.
    wheel: VecDeque<Vec<(u64, u64, E)>>,
    /// The number of its first slot.
    first_slot: u64,
    planned: u64,
    now: u64,
}

impl<E> EventQueue<E> {
    pub(super) fn new() -> EventQueue<E> {
        let (heap, wheel) = (BinaryHeap::new(), VecDeque::new());
        EventQueue { heap, events: Vec::new(), free: Vec::new(), wheel, first_slot: 0, planned: 0, now: 0 }
    }

    /// The time of the last event taken, or that was waited for.
    pub(super) fn now(&self) -> u64 {
        self.now
    }

    /// Plans an event at `time`, or now if that is past.
    pub(super) fn push(&mut self, time: u64, event: E) {
        let (time, sequence) = (time.max(self.now), self.planned);
        self.planned += 1;
        if self.wheel.is_empty() {
            self.first_slot = (self.now >> SLOT_BITS) + 1;
        }
        match (time >> SLOT_BITS).checked_sub(self.first_slot) {
            Some(slot @ ..SLOTS_MAX) => {
                if self.wheel.len() <= slot as usize {
                    self.wheel.resize_with(slot as usize + 1, Vec::new);
                }
                self.wheel[slot as usize].push((time, sequence, event));
                self.turn_wheel();
            }
            _ => self.push_to_heap(time, sequence, event),
        }
    }

    fn push_to_heap(&mut self, time: u64, sequence: u64, event: E) {
        let place = self.free.pop().unwrap_or_else(|| {
            self.events.push(None);
            u32::try_from(self.events.len() - 1).expect("memory ends before four thousand million events wait")
        });
        self.events[place as usize] = Some(event);
        assert!(place >> PLACE_BITS == 0 && sequence >> (64 - PLACE_BITS) == 0, "more events than a run can have");
        self.heap.push(Reverse(u128::from(time) << 64 | u128::from(sequence << PLACE_BITS | u64::from(place))));
    }

    /// Empties slots into the heap until its first event is before all that are left.
    fn turn_wheel(&mut self) {
        while self.next_time().is_none_or(|next| next >> SLOT_BITS >= self.first_slot)
            && let Some(slot) = self.wheel.pop_front()
        {
            self.first_slot += 1;
            for (time, sequence, event) in slot {
                self.push_to_heap(time, sequence, event);
            }
        }
    }

    /// The time of the next event.
    pub(super) fn next_time(&self) -> Option<u64> {
        self.heap.peek().map(|Reverse(next)| (next >> 64) as u64)
    }

    /// The next event, and two of which one comes behind it unless another is planned before.
    pub(super) fn upcoming(&self) -> impl Iterator<Item = &E> {
        self.heap.iter().take(3).filter_map(|Reverse(entry)| self.events[place_of(*entry) as usize].as_ref())
    }

    /// Takes the next event: its sequence number and itself.
    pub(super) fn pop(&mut self) -> Option<(u64, E)> {
        let Reverse(next) = self.heap.pop()?;
        let (time, order, place) = ((next >> 64) as u64, next as u64, place_of(next));
        assert!(time >= self.now, "time runs forward");
        self.now = time;
        self.turn_wheel();
        self.free.push(place);
        let event = self.events[place as usize].take().expect("a place in the heap holds an event");
        Some((order >> PLACE_BITS, event))
    }

    /// Lets time pass until `time`; no event may be due before.
    pub(super) fn wait_until(&mut self, time: u64) {
        assert!(self.next_time().is_none_or(|next| next >= time), "an event is due first");
        self.now = self.now.max(time);
    }
}

fn place_of(entry: u128) -> u32 {
    entry as u32 & ((1 << PLACE_BITS) - 1)
}

/// Turns a queue of nothing but events over: the next is taken and another planned, so that `pending` wait all the time. What
/// a simulator of ordered events costs at least; the sum only keeps the compiler from leaving it out.
pub fn turn_bare_queue(pending: usize, turns: u64) -> u64 {
    let mut queue: EventQueue<[u64; 4]> = EventQueue::new();
    // Numbers without visible order: a multiplicative generator is enough for times.
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut draw = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        state >> 33
    };
    for number in 0..pending as u64 {
        queue.push(draw(), [number; 4]);
    }
    let mut sum = 0;
    for _ in 0..turns {
        let Some((sequence, event)) = queue.pop() else { break };
        sum += sequence ^ event[3];
        queue.push(queue.now() + draw(), event);
    }
    sum
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_far_and_very_far_events_come_as_from_a_sorted_set() {
        use rand::Rng;
        let mut noise = crate::noise::Noise::new(1, "test", &[]);
        let (mut queue, mut sorted) = (EventQueue::new(), std::collections::BTreeSet::new());
        for number in 0..50_000 {
            if noise.next_u64() % 100 < 49 {
                let time = queue.now() + (noise.next_u64() >> (25 + noise.next_u64() % 39));
                queue.push(time, number);
                sorted.insert((time, number));
            } else {
                assert_eq!(queue.pop().map(|(_, number)| (queue.now(), number)), sorted.pop_first());
            }
            assert_eq!(queue.next_time(), sorted.first().map(|(time, _)| *time));
        }
    }

    #[test]
    fn by_time_then_by_order_of_planning() {
        let mut queue = EventQueue::new();
        for (time, name) in [(5, "c"), (3, "a"), (5, "d"), (3, "b")] {
            queue.push(time, name);
        }
        let mut taken = Vec::new();
        while let Some((_, name)) = queue.pop() {
            taken.push((queue.now(), name));
            if name == "a" {
                queue.push(1, "late");
            }
        }
        assert_eq!(taken, [(3, "a"), (3, "b"), (3, "late"), (5, "c"), (5, "d")]);
    }
}
