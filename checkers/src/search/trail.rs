//! How the search came to a way: the calls that it let take effect, from which an order of all calls is made.
//!
//! The search lets a call take effect only when it has to, and never those that are explained anyway: a call that observes
//! a state that was there while it was under way, and one whose overwriting nobody saw. They are put in here: the first where
//! the state fits, the second just before another call that overwrites everything. So each call gets a moment between its
//! beginning and its end, and the order keeps real time.
//!
//! Memory is linear in the calls: the ways of a frontier have nearly all of their trails in common, and the rest is
//! forgotten from time to time.

use super::frontier::{Called, Effect, SequentialModel};

/// Steps kept before the first look at what can be forgotten.
const KEPT_MIN: usize = 1 << 18;
/// The end of a trail on which nothing has been taken.
pub(crate) const NOTHING: u32 = u32::MAX;

/// A call that took effect.
#[derive(Clone, Copy, Debug)]
struct Taken {
    /// The one before it on the trail.
    before: u32,
    call: u32,
    /// The moment of the history at which the search let it take effect.
    now: u64,
}

/// The trails of all ways; each way knows its end.
#[derive(Debug, Default)]
pub(crate) struct Trails {
    taken: Vec<Taken>,
    kept: usize,
}

impl Trails {
    /// A trail that goes on from `before`.
    pub(crate) fn add(&mut self, before: u32, call: u32, now: u64) -> u32 {
        self.taken.push(Taken { before, call, now });
        self.taken.len() as u32 - 1
    }

    /// Forgets what leads to none of these ends, if that is worth it; the ends are given their new numbers.
    pub(crate) fn forget<'e>(&mut self, ends: impl Iterator<Item = &'e mut u32>) {
        if self.taken.len() < KEPT_MIN.max(2 * self.kept) {
            return;
        }
        let ends: Vec<&mut u32> = ends.collect();
        let mut number = vec![NOTHING; self.taken.len()];
        for end in &ends {
            let mut at = **end;
            while at != NOTHING && number[at as usize] == NOTHING {
                number[at as usize] = 0;
                at = self.taken[at as usize].before;
            }
        }
        // What leads to a step stands before it.
        let mut kept = 0;
        for at in 0..self.taken.len() {
            if number[at] == NOTHING {
                continue;
            }
            let mut taken = self.taken[at];
            if taken.before != NOTHING {
                taken.before = number[taken.before as usize];
            }
            self.taken[kept] = taken;
            number[at] = kept as u32;
            kept += 1;
        }
        self.taken.truncate(kept);
        self.kept = kept;
        for end in ends.into_iter().filter(|end| **end != NOTHING) {
            *end = number[*end as usize];
        }
    }

    /// The calls that took effect on the trail that ends there, the first one first, and when.
    pub(crate) fn to(&self, end: u32) -> Vec<(u32, u64)> {
        let mut trail = Vec::new();
        let mut at = end;
        while at != NOTHING {
            let Taken { before, call, now } = self.taken[at as usize];
            trail.push((call, now));
            at = before;
        }
        trail.reverse();
        trail
    }
}

/// The order of all calls that a trail stands for. Calls that may never have been, and those of `left_out`, are in it only
/// if they took effect.
pub(crate) fn order<M: SequentialModel>(
    model: &M,
    initial: &M::State,
    calls: &[Called<M::Call>],
    trail: &[(u32, u64)],
    left_out: &[u32],
) -> Vec<u32> {
    let mut is_placed: Vec<bool> = calls.iter().map(|call| call.optional || call.ended.is_none()).collect();
    trail.iter().map(|(call, _)| call).chain(left_out).for_each(|call| is_placed[*call as usize] = true);
    // Calls stand in the order of their beginnings.
    let mut others = (0..calls.len() as u32).filter(|call| !is_placed[*call as usize]).peekable();
    let mut waiting: Vec<u32> = Vec::new();
    let mut state = initial.clone();
    let mut order = Vec::with_capacity(calls.len());
    for place in 0..=trail.len() {
        let next = trail.get(place);
        let until = next.map_or(u64::MAX, |(_, now)| *now);
        while let Some(call) = others.next_if(|call| calls[*call as usize].began <= until) {
            waiting.push(call);
        }
        waiting.retain(|at| {
            let call = &calls[*at as usize].call;
            let fits = model.effect(call) == Effect::Observes && model.step(&state, call).is_some();
            if fits {
                order.push(*at);
            }
            !fits
        });
        let Some((call, _)) = next else { break };
        let taken = &calls[*call as usize].call;
        if model.effect(taken) == Effect::Overwrites {
            waiting.retain(|at| {
                let is_unseen = model.effect(&calls[*at as usize].call) == Effect::Overwrites;
                if is_unseen {
                    order.push(*at);
                }
                !is_unseen
            });
        }
        order.push(*call);
        state = model.step(&state, taken).expect("what took effect in the search does so again");
    }
    assert!(waiting.is_empty(), "the search explained a call that has no place in its order");
    order
}
