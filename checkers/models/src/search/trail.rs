//! Records the calls that each configuration applied, and reconstructs a linearization from them.
//!
//! A *configuration* is one candidate state of the linearizability search, and the *frontier* is
//! the set of current configurations. The *trail* of a configuration is the sequence of calls that
//! led to it.
//!
//! The search does not apply reads or unobserved overwrites explicitly, so a trail omits them.
//! Reconstruction inserts a read where the state matches it, and an unobserved overwrite just
//! before another overwrite. Each call thereby gets a point within its interval, so the order
//! respects real time.
//!
//! Memory use is linear in the number of calls. The configurations of a frontier share most of
//! their trails, and unreachable steps are collected periodically.

use super::frontier::{Called, Effect};

/// The number of steps below which no garbage is collected.
const COLLECTION_THRESHOLD: usize = 1 << 18;
/// The index that marks an empty trail.
pub(crate) const EMPTY_TRAIL: u32 = u32::MAX;

/// A call that took effect.
#[derive(Clone, Copy, Debug)]
struct Step {
    /// The index of the previous step on the trail.
    before: u32,
    call: u32,
    /// The history time at which the search applied the call.
    now: u64,
}

/// The trails of all configurations, stored as a tree. Each configuration refers to its last step.
#[derive(Debug, Default)]
pub(crate) struct Trails {
    taken: Vec<Step>,
    /// The number of steps that survived the last garbage collection.
    retained: usize,
}

impl Trails {
    /// Appends a step to the trail that ends at `before`, and returns the index of the new step.
    pub(crate) fn add(&mut self, before: u32, call: u32, now: u64) -> u32 {
        self.taken.push(Step { before, call, now });
        self.taken.len() as u32 - 1
    }

    /// Drops the steps that are unreachable from `ends`, and renumbers `ends`. Does nothing until
    /// the number of steps has doubled since the last collection.
    pub(crate) fn forget<'e>(&mut self, ends: impl Iterator<Item = &'e mut u32>) {
        if self.taken.len() < COLLECTION_THRESHOLD.max(2 * self.retained) {
            return;
        }

        let ends: Vec<&mut u32> = ends.collect();
        let mut new_index = vec![EMPTY_TRAIL; self.taken.len()];
        for end in &ends {
            let mut at = **end;
            while at != EMPTY_TRAIL && new_index[at as usize] == EMPTY_TRAIL {
                new_index[at as usize] = 0;
                at = self.taken[at as usize].before;
            }
        }

        // A step's predecessor has a lower index, so it is already renumbered.
        let mut retained = 0;
        for at in 0..self.taken.len() {
            if new_index[at] == EMPTY_TRAIL {
                continue;
            }
            let mut taken = self.taken[at];
            if taken.before != EMPTY_TRAIL {
                taken.before = new_index[taken.before as usize];
            }
            self.taken[retained] = taken;
            new_index[at] = retained as u32;
            retained += 1;
        }
        self.taken.truncate(retained);
        self.retained = retained;

        for end in ends.into_iter().filter(|end| **end != EMPTY_TRAIL) {
            *end = new_index[*end as usize];
        }
    }

    /// Returns the calls of the trail that ends at `end`, oldest first, with their times.
    pub(crate) fn to(&self, end: u32) -> Vec<(u32, u64)> {
        let mut trail = Vec::new();
        let mut at = end;
        while at != EMPTY_TRAIL {
            let Step { before, call, now } = self.taken[at as usize];
            trail.push((call, now));
            at = before;
        }
        trail.reverse();
        trail
    }
}

/// Expands a trail to an order of all calls. Optional, indeterminate and `skipped` calls are
/// included only if they are on the trail.
///
/// The trail lacks two kinds of required calls, which the search does not apply one by one. A read
/// is inserted as soon as it has started and the state matches it. A write whose value was never
/// observed is inserted just before the next write that replaces the state.
///
/// `apply` replays a call on the model's current state, and returns false if that is impossible.
pub(crate) fn order(
    apply: &mut dyn FnMut(u32) -> bool,
    calls: &[Called<Effect>],
    trail: &[(u32, u64)],
    skipped: &[u32],
) -> Vec<u32> {
    let mut is_placed: Vec<bool> = calls.iter().map(|call| call.optional || call.ended.is_none()).collect();
    for call in trail.iter().map(|(call, _)| call).chain(skipped) {
        is_placed[*call as usize] = true;
    }
    // The calls are sorted by invocation time.
    let mut others = (0..calls.len() as u32).filter(|call| !is_placed[*call as usize]).peekable();
    // The calls that have started and are not on the trail, but have no position yet.
    let mut waiting: Vec<u32> = Vec::new();
    let mut order = Vec::with_capacity(calls.len());

    for position in 0..=trail.len() {
        let next = trail.get(position);
        let until = next.map_or(u64::MAX, |(_, now)| *now);
        while let Some(call) = others.next_if(|call| calls[*call as usize].began <= until) {
            waiting.push(call);
        }

        waiting.retain(|at| {
            let fits = calls[*at as usize].call == Effect::Observes && apply(*at);
            if fits {
                order.push(*at);
            }
            !fits
        });

        let Some((call, _)) = next else { break };
        if calls[*call as usize].call == Effect::Overwrites {
            waiting.retain(|at| {
                let is_unseen = calls[*at as usize].call == Effect::Overwrites;
                if is_unseen {
                    order.push(*at);
                }
                !is_unseen
            });
        }
        order.push(*call);
        let is_possible = apply(*call);
        assert!(is_possible, "a call that the search applied can be replayed");
    }

    assert!(waiting.is_empty(), "the search explained a call that has no place in its order");
    order
}
