//! The event queue, ordered by time and then by the order of scheduling.
//!
//! Most pending events are distant timers, but most processed events were scheduled shortly before
//! they are due. Only these near events go into a binary heap. Distant events go into a timing
//! wheel (Varghese and Lauck, 1987): a sequence of *slots*, each of which holds the unsorted events
//! of about 4 ms. A slot is sorted when it becomes the next one.
//!
//! The heap stores indices into a table instead of events, which makes moves cheap. Time, sequence
//! number and index are packed into one integer, which makes comparisons cheap.
//!
//! Invariant: the earliest event is at the top of the heap or at the end of the sorted slot.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

/// The number of bits in a table index. This allows more pending events than fit in memory.
const INDEX_BITS: u32 = 28;
/// A slot spans 2^22 ns, about 4 ms.
const SLOT_BITS: u32 = 22;
/// The maximum number of slots, about one minute. The few later events go into the heap.
const SLOTS_MAX: u64 = 1 << 14;
/// The largest capacity of an emptied slot that is kept for reuse.
const REUSED_EVENTS_MAX: usize = 64;

/// Events with their time and sequence number, in the same encoding as the heap's keys.
type Slot<E> = Vec<([u64; 2], E)>;

/// A priority queue of future events. It also holds the virtual clock.
#[derive(Debug)]
pub(crate) struct EventQueue<E> {
    /// Keys with the time in the upper half, and the sequence number and index in the lower half.
    heap: BinaryHeap<Reverse<u128>>,
    /// The events to which the heap's keys refer.
    events: Vec<Option<E>>,
    /// The unused indices of `events`.
    free: Vec<u32>,
    /// The remaining events of the slot before the wheel's first slot, with the earliest event
    /// last.
    sorted: Slot<E>,
    /// The unsorted slots, in order of time.
    wheel: VecDeque<Slot<E>>,
    /// Empty slots whose allocations can be reused.
    emptied: Vec<Slot<E>>,
    /// The number of the wheel's first slot.
    first_slot: u64,
    /// The number of events scheduled so far, which is the next sequence number.
    scheduled: u64,
    now: u64,
}

impl<E> EventQueue<E> {
    pub(crate) fn new() -> EventQueue<E> {
        let (heap, events, free, sorted, wheel, emptied) = Default::default();
        EventQueue { heap, events, free, sorted, wheel, emptied, first_slot: 0, scheduled: 0, now: 0 }
    }

    /// Returns the current virtual time, which `pop` and `wait_until` advance.
    pub(crate) fn now(&self) -> u64 {
        self.now
    }

    /// Schedules an event at `time`, or at the current time if `time` has passed.
    pub(crate) fn push(&mut self, time: u64, event: E) {
        assert!(self.scheduled >> (64 - INDEX_BITS) == 0, "more events than a run can have");
        let time = time.max(self.now);
        let order = self.scheduled << INDEX_BITS;
        self.scheduled += 1;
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
            return self.advance_wheel();
        }
        let index = self.free.pop().unwrap_or_else(|| {
            assert!(self.events.len() >> INDEX_BITS == 0, "more events wait than memory holds");
            self.events.push(None);
            self.events.len() as u32 - 1
        });
        self.events[index as usize] = Some(event);
        self.heap.push(Reverse(pack_key([time, order | u64::from(index)])));
    }

    /// Sorts the next non-empty slot, unless the heap has an earlier event.
    #[inline]
    fn advance_wheel(&mut self) {
        while self.sorted.is_empty()
            && self.next_time().is_none_or(|next| next >> SLOT_BITS >= self.first_slot)
            && let Some(mut slot) = self.wheel.pop_front()
        {
            self.first_slot += 1;
            slot.sort_unstable_by_key(|(at, _)| Reverse(pack_key(*at)));
            let emptied = std::mem::replace(&mut self.sorted, slot);
            // If large allocations were reused, every slot would eventually hold one.
            if (1..=REUSED_EVENTS_MAX).contains(&emptied.capacity()) {
                self.emptied.push(emptied);
            }
        }
    }

    /// Returns the earliest keys of the sorted slot and of the heap, or `u128::MAX` where empty.
    fn earliest_keys(&self) -> [u128; 2] {
        [
            self.sorted.last().map_or(u128::MAX, |(at, _)| pack_key(*at)),
            self.heap.peek().map_or(u128::MAX, |first| first.0),
        ]
    }

    /// Returns the time of the next event.
    pub(crate) fn next_time(&self) -> Option<u64> {
        let [sorted, heap] = self.earliest_keys();
        (sorted != heap).then_some((sorted.min(heap) >> 64) as u64)
    }

    /// Returns the next event and three candidates for the event after it, for prefetching.
    pub(crate) fn upcoming(&self) -> [Option<&E>; 4] {
        let sorted = |offset| self.sorted.iter().nth_back(offset).map(|(_, event)| event);
        let heap = |at| self.events[unpack_index(self.heap.as_slice().get::<usize>(at)?.0) as usize].as_ref();
        match self.earliest_keys() {
            [first, heap_first] if first < heap_first => [sorted(0), sorted(1), sorted(2), heap(0)],
            _ => [heap(0), heap(1), heap(2), sorted(0)],
        }
    }

    /// Removes the next event and returns it with its sequence number.
    #[inline]
    pub(crate) fn pop(&mut self) -> Option<(u64, E)> {
        let [sorted, heap] = self.earliest_keys();
        let event = if sorted < heap {
            self.sorted.pop()?.1
        } else {
            let index = unpack_index(self.heap.pop()?.0);
            self.free.push(index);
            self.events[index as usize].take().expect("a place in the heap holds an event")
        };
        let next = sorted.min(heap);
        assert!((next >> 64) as u64 >= self.now, "time runs forward");
        self.now = (next >> 64) as u64;
        self.advance_wheel();
        Some((next as u64 >> INDEX_BITS, event))
    }

    /// Advances the clock to `time`. No event may be due earlier.
    pub(crate) fn wait_until(&mut self, time: u64) {
        assert!(self.next_time().is_none_or(|next| next >= time), "an event is due first");
        self.now = self.now.max(time);
    }
}

/// Packs a time and the order among events at that time into one sortable key.
fn pack_key([time, order]: [u64; 2]) -> u128 {
    u128::from(time) << 64 | u128::from(order)
}

/// Extracts the index into `EventQueue::events` from a heap key.
fn unpack_index(entry: u128) -> u32 {
    entry as u32 & ((1 << INDEX_BITS) - 1)
}

/// Benchmarks the event queue alone, which is a lower bound for the cost of a simulator.
///
/// Each of the `turns` pops one event and schedules another, so `pending` events are always queued.
/// The returned sum only prevents the compiler from removing the work.
pub fn benchmark_queue(pending: usize, turns: u64) -> u64 {
    let mut queue: EventQueue<[u64; 4]> = EventQueue::new();
    // A linear congruential generator is good enough for event times.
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
    fn near_and_distant_events_pop_in_the_same_order_as_from_a_sorted_set() {
        use rand::Rng;
        let mut noise = crate::random::noise::Noise::new(1, "test", &[]);
        let mut queue = EventQueue::new();
        let mut sorted = std::collections::BTreeSet::new();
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
    fn events_are_ordered_by_time_then_by_scheduling_order() {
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
