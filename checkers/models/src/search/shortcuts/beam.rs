//! Looks for a linearization of a register with a beam search. It cannot prove a violation.
//!
//! The search follows the rules of the complete search ([`crate::search`]), but keeps only the few
//! configurations with the fewest obligations. A history with repeated values usually has many
//! linearizations, so one of those configurations almost always survives. If none does, the search
//! returns to an earlier point and passes the difficult part with a wider beam.

use std::collections::VecDeque;

use crate::search::frontier::Called;
use crate::search::specs::register::RegisterCall;
use crate::verdict::budget::Budget;

/// A set of slots. Each call in flight has one slot.
type Mask = u128;

/// The usual number of configurations.
const WIDTH: usize = 3;
/// The number of attempts at one difficult part. Each is wider and starts earlier than the last.
const ATTEMPTS_MAX: u32 = 7;
/// The number of events between two points to which the search can return.
const CHECKPOINT_EVENTS: usize = 16;
/// Only this many of the latest indeterminate calls can take effect.
const INDETERMINATE_MAX: usize = 12;

/// A call enters or leaves its slot.
#[derive(Clone, Copy)]
struct Event {
    call: u32,
    slot: u8,
}

/// Returns the events in time order, or `None` if there are too few slots.
fn schedule(calls: &[Called<RegisterCall>]) -> Option<Vec<Event>> {
    let mut times = Vec::with_capacity(2 * calls.len());
    for (call, called) in (0_u32..).zip(calls) {
        if is_required(called) || !matches!(called.call, RegisterCall::Read(_)) {
            // At equal times invocations sort first, so such calls count as concurrent.
            times.push(sort_key(called.began, false, call));
            times.extend(called.ended.map(|ended| sort_key(ended.max(called.began), true, call)));
        }
    }
    times.sort_unstable();

    let mut events = Vec::with_capacity(times.len());
    let mut slots = vec![0; calls.len()];
    let mut live: Mask = 0;
    let mut indeterminate = VecDeque::new();
    for key in times {
        let call = key as u32;
        let is_end = key >> u32::BITS & 1 == 1;
        if !is_end {
            slots[call as usize] = live.trailing_ones() as u8;
        }
        let event = Event { call, slot: slots[call as usize] };
        live ^= Mask::checked_shl(1, event.slot.into())?;
        events.push(event);

        if calls[call as usize].ended.is_none() {
            indeterminate.push_back(event);
        }
        if indeterminate.len() > INDETERMINATE_MAX {
            let oldest = indeterminate.pop_front()?;
            live ^= 1 << oldest.slot;
            events.push(oldest);
        }
    }
    Some(events)
}

/// Packs an event into one number, because numbers sort several times faster than tuples.
fn sort_key(time: u64, is_end: bool, call: u32) -> u128 {
    u128::from(time) << u64::BITS | u128::from(is_end) << u32::BITS | u128::from(call)
}

fn is_required(call: &Called<RegisterCall>) -> bool {
    call.ended.is_some() && !call.optional
}

/// One way to linearize the events so far.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Config {
    /// An estimate of how hard it is to continue.
    cost: u32,
    value: u32,
    /// The changes that have taken effect.
    used: Mask,
    /// The calls that must still take effect.
    owed: Mask,
}

impl Config {
    /// Whether every continuation of `other` is also possible from this configuration.
    fn covers(&self, other: &Config) -> bool {
        self.value == other.value && (self.used & !other.used) | (self.owed & !other.owed) == 0
    }
}

/// The calls in flight that mention one value.
#[derive(Clone, Copy, Default)]
struct Mentions {
    reads: Mask,
    expects: Mask,
    stores: Mask,
}

/// A write or a compare-and-set in flight.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Change {
    ended: u64,
    slot: u8,
    value: u32,
}

/// The calls in flight.
#[derive(Default)]
struct InFlight {
    live: Mask,
    writes: Mask,
    reads: Mask,
    indeterminate: Mask,
    by_value: Vec<Mentions>,
    /// Sorted by completion time.
    changes: Vec<Change>,
}

impl InFlight {
    /// Adds the call or removes it, so a second use undoes the first.
    fn toggle(&mut self, called: &Called<RegisterCall>, slot: u8) {
        let bit = 1 << slot;
        self.live ^= bit;
        if called.ended.is_none() {
            self.indeterminate ^= bit;
        }
        let value = match called.call {
            RegisterCall::Read(value) => {
                self.reads ^= bit;
                self.by_value[value as usize].reads ^= bit;
                return;
            }
            RegisterCall::Write(value) => {
                self.writes ^= bit;
                value
            }
            RegisterCall::CompareAndSet(expected, value) => {
                self.by_value[expected as usize].expects ^= bit;
                value
            }
        };
        self.by_value[value as usize].stores ^= bit;

        let change = Change { ended: called.ended.unwrap_or(u64::MAX), slot, value };
        match self.changes.binary_search(&change) {
            Ok(at) => drop(self.changes.remove(at)),
            Err(at) => self.changes.insert(at, change),
        }
    }

    /// Offers a configuration to a beam, which is sorted by cost.
    fn offer(&self, beam: &mut Vec<Config>, width: usize, mut config: Config) {
        let Config { used, owed, .. } = config;
        config.cost = 2 * (owed & !self.writes).count_ones()
            + (owed & !self.writes & !self.reads).count_ones()
            + (used & self.writes).count_ones()
            + 3 * (used & self.indeterminate).count_ones();

        let at = beam.partition_point(|other| other.cost <= config.cost);
        if at < width && !beam[..at].iter().any(|other| other.covers(&config)) {
            beam.truncate(width - 1);
            beam.insert(at, config);
        }
    }
}

/// The configurations, and two buffers for extending them.
#[derive(Default)]
struct Beam {
    configs: Vec<Config>,
    open: Vec<Config>,
    extended: Vec<Config>,
    steps: u64,
}

impl Beam {
    fn begin(&mut self, called: &Called<RegisterCall>, bit: Mask) {
        for config in &mut self.configs {
            if is_required(called) && called.call != RegisterCall::Read(config.value) {
                config.owed |= bit;
            }
        }
    }

    /// Extends each configuration by calls in flight until the call in the slot `bit` is done.
    fn end(&mut self, flight: &InFlight, bit: Mask, width: usize) {
        if self.configs.iter().all(|config| config.owed & bit == 0 && (config.used | flight.reads) & bit != 0) {
            for config in &mut self.configs {
                config.used &= !bit;
            }
            return;
        }

        let Beam { configs, open, extended, steps } = self;
        std::mem::swap(configs, open);
        configs.clear();
        let mut finish = |config: Config| flight.offer(configs, width, Config { used: config.used & !bit, ..config });
        open.retain(|config| {
            if config.owed & bit == 0 {
                finish(*config);
            }
            config.owed & bit != 0 || (config.used | flight.reads) & bit == 0
        });

        while !open.is_empty() {
            for config in open.drain(..) {
                let mut possible = (flight.writes | flight.by_value[config.value as usize].expects) & !config.used;
                *steps += u64::from(1 + possible.count_ones()) * width as u64;
                for &Change { slot, value, .. } in &flight.changes {
                    let own = 1 << slot;
                    if possible & own == 0 {
                        continue;
                    }
                    let mentions = &flight.by_value[value as usize];
                    let is_write = flight.writes & own != 0;
                    // Among equivalent calls, the one that completes first takes effect first.
                    possible &= !(mentions.stores & if is_write { flight.writes } else { !flight.writes }) | bit;

                    // Every other write may have happened, unobserved, just before this one.
                    let hidden = if is_write { flight.writes } else { own };
                    let used = config.used | own;
                    let after = Config { cost: 0, value, used, owed: config.owed & !hidden & !mentions.reads };
                    let pays = (config.owed ^ after.owed) & !flight.writes;
                    if own == bit || pays & bit != 0 {
                        finish(after);
                    } else if pays != 0 || mentions.expects & !used != 0 {
                        if config.owed & !after.owed & bit != 0 {
                            finish(after);
                        }
                        flight.offer(extended, width, after);
                    }
                }
            }
            std::mem::swap(open, extended);
        }
    }
}

/// Returns `true` if it finds a linearization. The calls use numbers below `values` as their values.
pub(crate) fn finds_order(calls: &[Called<RegisterCall>], values: u32, initial: u32, budget: &Budget) -> bool {
    let Some(events) = schedule(calls) else { return false };
    let mut flight = InFlight { by_value: vec![Mentions::default(); values as usize], ..InFlight::default() };
    let mut beam = Beam { configs: vec![Config { cost: 0, value: initial, used: 0, owed: 0 }], ..Beam::default() };
    // The configurations before each checkpoint, and the place at which each list starts.
    let mut saved = Vec::new();
    let mut checkpoints = Vec::new();
    // The last event that no configuration explained, and the number of attempts at it.
    let mut obstacle = 0;
    let mut attempts = 0;

    let mut next = 0;
    while let Some(&Event { call, slot }) = events.get(next) {
        if next > obstacle + CHECKPOINT_EVENTS {
            attempts = 0;
        }
        if next == checkpoints.len() * CHECKPOINT_EVENTS {
            if beam.steps > budget.steps_max || (checkpoints.len().is_multiple_of(64) && budget.is_over()) {
                return false;
            }
            checkpoints.push(saved.len());
            saved.extend(beam.configs.iter().take(WIDTH));
        }

        let called = &calls[call as usize];
        if flight.live & 1 << slot == 0 {
            beam.begin(called, 1 << slot);
        } else {
            beam.end(&flight, 1 << slot, WIDTH << attempts);
        }
        flight.toggle(called, slot);
        next += 1;

        if beam.configs.is_empty() {
            if attempts == ATTEMPTS_MAX {
                return false;
            }
            obstacle = obstacle.max(next);
            attempts += 1;

            let checkpoint = checkpoints.len().saturating_sub(1 << attempts);
            checkpoints.push(saved.len());
            beam.configs.extend(&saved[checkpoints[checkpoint]..checkpoints[checkpoint + 1]]);
            saved.truncate(checkpoints[checkpoint]);
            checkpoints.truncate(checkpoint);
            for event in events[checkpoint * CHECKPOINT_EVENTS..next].iter().rev() {
                flight.toggle(&calls[event.call as usize], event.slot);
            }
            next = checkpoint * CHECKPOINT_EVENTS;
        }
    }
    beam.steps <= budget.steps_max
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::search::{CasRegister, Ended, Limits, linearize};

    const VALUES: u32 = 4;

    /// The kind of a call, two values, and the time before and after its effect.
    type Choice = (u8, u32, u32, u64, u64);

    /// Builds the calls of an atomic register. Those of kind 0 read an arbitrary value.
    fn calls(choices: &[Choice]) -> Vec<Called<RegisterCall>> {
        let mut value = 0;
        let mut calls = Vec::new();
        for (time, &(kind, first, second, before, after)) in (100..).zip(choices) {
            let call = match kind {
                0 => RegisterCall::Read(first),
                1..=8 => RegisterCall::Read(value),
                9..=14 => RegisterCall::Write(second),
                15 => RegisterCall::CompareAndSet(first, second),
                _ => RegisterCall::CompareAndSet(value, second),
            };
            if matches!(call, RegisterCall::Write(_)) || call == RegisterCall::CompareAndSet(value, second) {
                value = second;
            }
            let ended = (kind != 14 && kind != 15).then_some(time + after);
            calls.push(Called { call, began: time - before, ended, optional: kind == 13 });
        }
        calls.sort_by_key(|call| call.began);
        calls
    }

    fn choices(first_kind: u8, spread: u64, length: usize) -> impl Strategy<Value = Vec<Choice>> {
        prop::collection::vec((first_kind..19, 0..VALUES, 0..VALUES, 0..spread, 0..spread), 0..length)
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(hearsay_soak::cases(20_000)) })]

        #[test]
        fn an_order_is_found_only_if_the_complete_search_finds_one(choices in choices(0, 3, 40)) {
            let calls = calls(&choices);
            let budget = Budget::default();
            let is_linearizable = linearize(&CasRegister, &[0], &calls, Limits { budget: &budget }) == Ended::Linearizable;
            prop_assert!(is_linearizable || !finds_order(&calls, VALUES, 0, &budget));
        }
    }

    #[test]
    fn a_long_history_with_many_concurrent_and_indeterminate_calls_has_an_order() {
        let choice = |number: u64| {
            let random = hearsay_history::util::hash::hash_pair(number, 1);
            let [kind, first, second, before, after, ..] = random.to_be_bytes();
            (
                1 + kind % 18,
                u32::from(first) % VALUES,
                u32::from(second) % VALUES,
                (before % 25).into(),
                (after % 25).into(),
            )
        };
        let calls = calls(&Vec::from_iter((0..5_000).map(choice)));
        assert!(finds_order(&calls, VALUES, 0, &Budget::default()));
        assert!(!finds_order(&calls, VALUES, 0, &Budget { steps_max: 100, ..Budget::default() }));
    }
}
