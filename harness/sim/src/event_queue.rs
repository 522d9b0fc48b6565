//! Events by (time, sequence): of two at one time, the one that was planned first comes first.
//!
//! Most of what waits are timers far ahead, and most of what happens is near. So only what is planned shortly before its time is in a
//! heap; the others lie in the slots of a timing wheel (Varghese and Lauck, 1987), each of which is sorted when it is next.
//!
//! The heap holds places in a table, not the events, so that moving within it stays cheap; time, sequence and place are one number, so
//! that comparing does, too.
//!
//! Invariant: the first of all events is the first of the heap or of the sorted slot.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

/// Bits of a place: more events than fit into memory wait at once.
const PLACE_BITS: u32 = 28;
/// A slot is 2^22 ns long, about 4 ms.
const SLOT_BITS: u32 = 22;
/// Most slots, about a minute. The few events beyond wait in the heap.
const SLOTS_MAX: u64 = 1 << 14;
/// Room for so many events at most is used for another slot.
const REUSED_EVENTS_MAX: usize = 64;

/// Events behind their time and sequence, as the heap has them.
type Slot<E> = Vec<([u64; 2], E)>;

/// What is to come.
#[derive(Debug)]
pub(super) struct EventQueue<E> {
    /// Time in the upper half; sequence and place in the lower one.
    heap: BinaryHeap<Reverse<u128>>,
    events: Vec<Option<E>>,
    free: Vec<u32>,
    /// What is left of the slot before the wheel's first one, the first event last.
    sorted: Slot<E>,
    wheel: VecDeque<Slot<E>>,
    /// Slots that were emptied, for their memory.
    emptied: Vec<Slot<E>>,
    /// The number of its first slot.
    first_slot: u64,
    planned: u64,
    now: u64,
}

impl<E> EventQueue<E> {
    pub(super) fn new() -> EventQueue<E> {
        let (heap, events, free, sorted, wheel, emptied) = Default::default();
        EventQueue { heap, events, free, sorted, wheel, emptied, first_slot: 0, planned: 0, now: 0 }
    }

    /// The time of the last event taken, or that was waited for.
    pub(super) fn now(&self) -> u64 {
        self.now
    }

    /// Plans an event at `time`, or now if that is past.
    pub(super) fn push(&mut self, time: u64, event: E) {
        assert!(self.planned >> (64 - PLACE_BITS) == 0, "more events than a run can have");
        let (time, order) = (time.max(self.now), self.planned << PLACE_BITS);
        self.planned += 1;
        if self.wheel.is_empty() && self.sorted.is_empty() {
            self.first_slot = (self.now >> SLOT_BITS) + 1;
        }
        if let Some(slot @ ..SLOTS_MAX) = (time >> SLOT_BITS).checked_sub(self.first_slot) {
            if self.wheel.len() <= slot as usize {
                self.wheel.resize_with(slot as usize + 1, Vec::new);
            }
            let slot = &mut self.wheel[slot as usize];
            if slot.capacity() == 0 {
                *slot = self.emptied.pop().unwrap_or_default();
            }
            slot.push(([time, order], event));
            return self.turn_wheel();
        }
        let place = self.free.pop().unwrap_or_else(|| {
            assert!(self.events.len() >> PLACE_BITS == 0, "more events wait than memory holds");
            self.events.push(None);
            self.events.len() as u32 - 1
        });
        self.events[place as usize] = Some(event);
        self.heap.push(Reverse(key([time, order | u64::from(place)])));
    }

    /// Sorts the next slot that holds anything, unless the heap has something before it.
    #[inline]
    fn turn_wheel(&mut self) {
        while self.sorted.is_empty()
            && self.next_time().is_none_or(|next| next >> SLOT_BITS >= self.first_slot)
            && let Some(mut slot) = self.wheel.pop_front()
        {
            self.first_slot += 1;
            slot.sort_unstable_by_key(|(at, _)| Reverse(key(*at)));
            let emptied = std::mem::replace(&mut self.sorted, slot);
            // Large ones would end up in every slot.
            if (1..=REUSED_EVENTS_MAX).contains(&emptied.capacity()) {
                self.emptied.push(emptied);
            }
        }
    }

    /// The keys of the first events of the sorted slot and of the heap; the greatest of all where there is none.
    fn firsts(&self) -> [u128; 2] {
        [self.sorted.last().map_or(u128::MAX, |(at, _)| key(*at)), self.heap.peek().map_or(u128::MAX, |first| first.0)]
    }

    /// The time of the next event.
    pub(super) fn next_time(&self) -> Option<u64> {
        let [sorted, heap] = self.firsts();
        (sorted != heap).then_some((sorted.min(heap) >> 64) as u64)
    }

    /// The next event, and some of which one comes behind it unless another is planned before.
    pub(super) fn upcoming(&self) -> [Option<&E>; 4] {
        let sorted = |behind| self.sorted.iter().nth_back(behind).map(|(_, event)| event);
        let heap = |at| self.events[place_of(self.heap.as_slice().get::<usize>(at)?.0) as usize].as_ref();
        match self.firsts() {
            [first, of_heap] if first < of_heap => [sorted(0), sorted(1), sorted(2), heap(0)],
            _ => [heap(0), heap(1), heap(2), sorted(0)],
        }
    }

    /// Takes the next event: its sequence number and itself.
    #[inline]
    pub(super) fn pop(&mut self) -> Option<(u64, E)> {
        let [sorted, heap] = self.firsts();
        let event = if sorted < heap {
            self.sorted.pop()?.1
        } else {
            let place = place_of(self.heap.pop()?.0);
            self.free.push(place);
            self.events[place as usize].take().expect("a place in the heap holds an event")
        };
        let next = sorted.min(heap);
        assert!((next >> 64) as u64 >= self.now, "time runs forward");
        self.now = (next >> 64) as u64;
        self.turn_wheel();
        Some((next as u64 >> PLACE_BITS, event))
    }

    /// Lets time pass until `time`; no event may be due before.
    pub(super) fn wait_until(&mut self, time: u64) {
        assert!(self.next_time().is_none_or(|next| next >= time), "an event is due first");
        self.now = self.now.max(time);
    }
}

fn key([time, order]: [u64; 2]) -> u128 {
    u128::from(time) << 64 | u128::from(order)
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
