//! The frontier, and the search from one end of an operation to the next.

use std::hash::{DefaultHasher, Hash, Hasher};

use super::trail::{self, NOTHING, Trails};
use crate::util::hash::{Table, hash_pair};
use crate::verdict::budget::{Budget, step_limit_reached, time_limit_reached};
use crate::verdict::reason::{Inconclusive, Reason};

/// Operations under way at once, indeterminate ones included.
const SLOTS: usize = 128;
/// Those of them that only calls that have to take effect may use.
const RESERVED: u32 = 32;
/// Ways of one state that a new one is compared with.
const COMPARED_MAX: usize = 256;
/// Work between two questions whether to stop: states made, each of them more the larger it is.
const WORK_PER_QUESTION: u64 = 128;
/// Bytes of a state that are as much work as making one.
const BYTES_PER_WORK: u64 = 1 << 10;

/// Bytes of states above which those that are not needed any more are looked for at the end of each call.
const FORGOTTEN_BYTES: u64 = 16 << 20;

/// What a call has to do with the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It leaves the state as it is.
    Observes,
    /// The state after it does not depend on the one before, and it is always possible.
    Overwrites,
    /// Anything else.
    Changes,
}

/// A deterministic data type: a pure step function.
pub trait SequentialModel {
    /// All that matters of what happened before.
    type State: Clone + Eq + Hash;
    /// What is called, with what it returned as far as that is known.
    type Call;

    /// The state after a call; `None` if the call can't have returned what it did.
    fn step(&self, state: &Self::State, call: &Self::Call) -> Option<Self::State>;

    /// What the call has to do with the state.
    fn effect(&self, call: &Self::Call) -> Effect;

    /// Whether both do the same to every state.
    fn is_same(&self, a: &Self::Call, b: &Self::Call) -> bool;

    /// Whether an observing call may still fit after calls that overwrite nothing. May say true too often.
    fn may_still_fit(&self, state: &Self::State, call: &Self::Call) -> bool {
        let _ = (state, call);
        true
    }
}

/// A call of a history.
#[derive(Clone, Debug)]
pub struct Called<C> {
    /// What was called.
    pub call: C,
    /// When it began. One call was before another if it ended at a smaller time than the other began.
    pub began: u64,
    /// When it ended; `None`: indeterminate.
    pub ended: Option<u64>,
    /// Whether it need not have happened.
    pub optional: bool,
}

/// How far the search may go.
#[derive(Clone, Copy, Debug)]
pub struct Limits<'b> {
    /// Steps, memory and the caller's deadline.
    pub budget: &'b Budget,
}

/// What the search found; `Why` says why it did not find out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended<Why = String> {
    /// There is an order that explains everything.
    Linearizable,
    /// There is none: the call at this position can't have ended as it did.
    Impossible(usize),
    /// Not found out, for this reason.
    Unknown(Why),
}

/// When a call is likely to take effect, compared with others under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Turn {
    /// Its place in an order that is likely.
    pub(crate) place: u32,
    /// It comes after those calls of lower places that have ended before this moment.
    pub(crate) since: u64,
    /// It comes before those calls of higher places that began after this moment.
    pub(crate) until: u64,
}

/// What a search does beyond its answer; by default nothing.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SearchHints<'g> {
    /// Ways that are kept at most: beyond it those that are least out of turn. An order that is not found may exist then.
    pub(crate) width: usize,
    /// Of each call; empty: nothing is likely.
    pub(crate) turns: &'g [Option<Turn>],
    /// Whether the order found is wanted.
    pub(crate) records_order: bool,
    /// Whether a call that can't have ended as it did is left out, and the search goes on.
    pub(crate) skips_misfits: bool,
}

impl Default for SearchHints<'_> {
    fn default() -> Self {
        SearchHints { width: usize::MAX, turns: &[], records_order: false, skips_misfits: false }
    }
}

/// What a guided search found.
#[derive(Clone, Debug)]
pub(crate) struct Explored {
    pub(crate) ended: Ended<Inconclusive>,
    /// Whether ways were given up, so that what is not found may exist.
    pub(crate) narrowed: bool,
    /// If it is linearizable and the order was wanted: positions of the calls.
    pub(crate) order: Vec<u32>,
    /// Positions of the calls that were left out.
    pub(crate) left_out: Vec<u32>,
    pub(crate) steps: u64,
}

/// One way to explain what has happened so far. A call under way is in neither mask while it has not taken effect and has to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Way {
    state: u32,
    /// End of its trail, where the order is wanted.
    trail: u32,
    /// How often a call took effect before another whose turn was earlier.
    strain: u32,
    /// Took effect, and may not again.
    used: u128,
    /// Need not take effect (any more), and may.
    free: u128,
}

impl Way {
    /// Whether it can explain all that the other can.
    fn covers(&self, other: &Way) -> bool {
        self.state == other.state && ((self.used ^ other.used) | other.free) & !self.free == 0
    }

    fn has_done(&self, slot: usize) -> bool {
        (self.used | self.free) >> slot & 1 == 1
    }

    fn clear(&mut self, slot: usize) {
        self.used &= !(1 << slot);
        self.free &= !(1 << slot);
    }
}

/// Ways of which none covers another, as far as that was looked at.
#[derive(Default)]
struct Ways {
    ways: Vec<(Way, bool)>,
    next: Vec<u32>,
    /// State, and the last way of it.
    states: Vec<(u32, u32)>,
    table: Table,
}

impl Ways {
    /// Adds a way unless another covers it; gives the number of those compared.
    fn add(&mut self, way: Way) -> (bool, u64) {
        let new = self.ways.len() as u32;
        let states = &self.states;
        let hash = |state: u32| hash_pair(u64::from(state), 0);
        let group = self.table.find_or_insert(
            hash(way.state),
            states.len() as u32,
            |at| states[at as usize].0 == way.state,
            |at| hash(states[at as usize].0),
        ) as usize;
        if group == self.states.len() {
            self.states.push((way.state, u32::MAX));
        }
        let mut at = self.states[group].1;
        let mut compared = 0;
        while at != u32::MAX && compared < COMPARED_MAX {
            let (known, dead) = &mut self.ways[at as usize];
            if !*dead {
                if known.covers(&way) {
                    return (false, compared as u64);
                }
                *dead = way.covers(known);
            }
            compared += 1;
            at = self.next[at as usize];
        }
        self.ways.push((way, false));
        self.next.push(self.states[group].1);
        self.states[group].1 = new;
        (true, compared as u64)
    }

    /// Bytes that it takes, those of the next growth included.
    fn bytes(&self) -> u64 {
        room(&self.ways) + room(&self.next) + 3 * room(&self.states)
    }

    /// Those that no other covers.
    fn living(self) -> Vec<Way> {
        self.ways.into_iter().filter(|(_, dead)| !dead).map(|(way, _)| way).collect()
    }
}

/// Keeps so many ways: those that are least out of turn.
fn keep_likeliest(ways: &mut Vec<Way>, width: usize) {
    ways.sort_by_key(|way| (way.strain, way.used.count_ones()));
    ways.truncate(width);
}

/// Bytes of a list that will soon be longer.
fn room<T>(list: &Vec<T>) -> u64 {
    let is_nearly_full = list.len() + WORK_PER_QUESTION as usize > list.capacity();
    (list.capacity() * size_of::<T>()) as u64 * if is_nearly_full { 2 } else { 1 }
}

/// Hashes a state, and counts what goes into the hash: about the bytes that a state of any type takes.
#[derive(Default)]
struct Measure {
    hasher: DefaultHasher,
    bytes: u64,
}

impl Hasher for Measure {
    fn write(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len() as u64;
        self.hasher.write(bytes);
    }

    fn finish(&self) -> u64 {
        self.hasher.finish()
    }
}

/// States by number, each kept once.
struct States<S> {
    all: Vec<S>,
    hashes: Vec<u64>,
    table: Table,
    /// Bytes of all of them.
    bytes: u64,
    /// Bytes of those that were made, kept or not.
    made: u64,
}

impl<S: Clone + Eq + Hash> States<S> {
    fn number(&mut self, state: S) -> u32 {
        let mut measure = Measure::default();
        state.hash(&mut measure);
        self.made += measure.bytes;
        let (number, is_new) = self.find(&state, measure.finish());
        if is_new {
            self.keep(state, measure.finish(), measure.bytes);
        }
        number
    }

    fn find(&mut self, state: &S, hash: u64) -> (u32, bool) {
        let (all, hashes) = (&self.all, &self.hashes);
        let new = all.len() as u32;
        let is_it = |known: u32| hashes[known as usize] == hash && all[known as usize] == *state;
        let number = self.table.find_or_insert(hash, new, is_it, |known| hashes[known as usize]);
        (number, number == new)
    }

    fn keep(&mut self, state: S, hash: u64, bytes: u64) {
        self.all.push(state);
        self.hashes.push(hash);
        // Each is an entry of three lists that may be half full, beside what it holds elsewhere.
        self.bytes += bytes + 2 * (size_of::<S>() + size_of::<u64>() + size_of::<u32>()) as u64;
    }

    /// Lets go of all but the wanted ones; gives the new number of each of those.
    fn retain(&mut self, is_wanted: &[bool]) -> Vec<u32> {
        let (all, hashes) = (std::mem::take(&mut self.all), std::mem::take(&mut self.hashes));
        (self.table, self.bytes) = (Table::default(), 0);
        let mut numbers = vec![u32::MAX; all.len()];
        for (at, (state, hash)) in all.into_iter().zip(hashes).enumerate().filter(|(at, _)| is_wanted[*at]) {
            numbers[at] = self.find(&state, hash).0;
            let mut measure = Measure::default();
            state.hash(&mut measure);
            self.keep(state, hash, measure.bytes);
        }
        numbers
    }
}

/// Whether the calls can have taken effect one after the other, each between its beginning and its end, from one of
/// `initial` on. The calls stand in the order of their beginnings.
pub fn linearize<M: SequentialModel>(
    model: &M,
    initial: &[M::State],
    calls: &[Called<M::Call>],
    limits: Limits<'_>,
) -> Ended {
    match explore(model, initial, calls, limits, SearchHints::default()).ended {
        Ended::Linearizable => Ended::Linearizable,
        Ended::Impossible(failed) => Ended::Impossible(failed),
        Ended::Unknown(why) => Ended::Unknown(why.message),
    }
}

/// The same, guided. An order is given for one initial state only.
pub(crate) fn explore<M: SequentialModel>(
    model: &M,
    initial: &[M::State],
    calls: &[Called<M::Call>],
    limits: Limits<'_>,
    guide: SearchHints<'_>,
) -> Explored {
    assert!(initial.len() == 1 || !guide.records_order, "an order begins with one state");
    let mut search = Search::new(model, calls, limits, guide);
    for state in initial {
        let state = search.states.number(state.clone());
        search.frontier.push(Way { state, trail: NOTHING, strain: 0, used: 0, free: 0 });
    }
    let ended = search.run();
    let found = search.frontier.first().filter(|_| guide.records_order && ended == Ended::Linearizable);
    let order = found.map(|way| {
        let trail = search.trails.to(way.trail);
        trail::order(model, &initial[0], calls, &trail, &search.gone)
    });
    Explored {
        ended,
        narrowed: search.narrowed,
        order: order.unwrap_or_default(),
        left_out: search.gone,
        steps: search.steps,
    }
}

struct Search<'s, M: SequentialModel> {
    model: &'s M,
    calls: &'s [Called<M::Call>],
    limits: Limits<'s>,
    guide: SearchHints<'s>,
    trails: Trails,
    narrowed: bool,
    /// Calls that were left out.
    gone: Vec<u32>,
    states: States<M::State>,
    frontier: Vec<Way>,
    /// Call in each slot.
    slots: [u32; SLOTS],
    slot_of: Vec<u8>,
    live: u128,
    overwriting: u128,
    observing: u128,
    /// Some optional call found no slot: what is impossible without it may be possible with it.
    left_out: bool,
    now: u64,
    steps: u64,
    /// What was done since it was last asked whether to stop.
    work: u64,
    /// Required observing calls by end, to look ahead; the first that has not ended.
    observations: Vec<u32>,
    next_observation: usize,
    /// The observation that ways of this end were given up for.
    no_future_for: Option<u32>,
    /// Beginnings and ends of overwriting calls, sorted.
    overwrites_begin: Vec<u64>,
    overwrites_end: Vec<u64>,
}

impl<'s, M: SequentialModel> Search<'s, M> {
    fn new(model: &'s M, calls: &'s [Called<M::Call>], limits: Limits<'s>, guide: SearchHints<'s>) -> Search<'s, M> {
        let with = |effect: Effect| calls.iter().filter(move |call| model.effect(&call.call) == effect);
        let mut observations: Vec<u32> = (0..calls.len() as u32)
            .filter(|at| {
                let call = &calls[*at as usize];
                model.effect(&call.call) == Effect::Observes && call.ended.is_some() && !call.optional
            })
            .collect();
        observations.sort_by_cached_key(|at| calls[*at as usize].ended);
        let mut overwrites_begin: Vec<u64> = with(Effect::Overwrites).map(|call| call.began).collect();
        let mut overwrites_end: Vec<u64> =
            with(Effect::Overwrites).map(|call| call.ended.unwrap_or(u64::MAX)).collect();
        overwrites_begin.sort_unstable();
        overwrites_end.sort_unstable();
        Search {
            model,
            calls,
            limits,
            guide,
            trails: Trails::default(),
            narrowed: false,
            gone: Vec::new(),
            states: States { all: Vec::new(), hashes: Vec::new(), table: Table::default(), bytes: 0, made: 0 },
            frontier: Vec::new(),
            slots: [u32::MAX; SLOTS],
            slot_of: vec![u8::MAX; calls.len()],
            live: 0,
            overwriting: 0,
            observing: 0,
            left_out: false,
            now: 0,
            steps: 0,
            work: 0,
            observations,
            next_observation: 0,
            no_future_for: None,
            overwrites_begin,
            overwrites_end,
        }
    }

    /// Goes through the history event by event.
    fn run(&mut self) -> Ended<Inconclusive> {
        // Beginnings before ends where times touch: then calls overlap.
        let mut events: Vec<(u64, bool, u32)> = Vec::with_capacity(self.calls.len() * 2);
        for (at, call) in self.calls.iter().enumerate() {
            events.push((call.began, false, at as u32));
            events.extend(call.ended.map(|ended| (ended, true, at as u32)));
        }
        events.sort_unstable();
        for (time, is_end, call) in events {
            self.now = time;
            let slot = self.slot_of[call as usize];
            let before = if self.guide.skips_misfits && is_end { self.frontier.clone() } else { Vec::new() };
            let done = if is_end { self.end(call) } else { self.begin(call) };
            match done {
                Ok(true) => {}
                Ok(false) if self.left_out => {
                    return Ended::Unknown(Inconclusive::new(
                        Reason::Undecided,
                        format!(
                            "More than {SLOTS} operations were in flight or indeterminate at once, so the search omitted some. In a campaign, set a shorter `key_life`."
                        ),
                    ));
                }
                Ok(false) if self.guide.skips_misfits => self.leave_out(call, slot, before),
                Ok(false) => return Ended::Impossible(self.no_future_for.unwrap_or(call) as usize),
                Err(why) => return Ended::Unknown(why),
            }
            self.forget_states();
        }
        Ended::Linearizable
    }

    /// Goes on as if the call that has ended had never been.
    fn leave_out(&mut self, call: u32, slot: u8, before: Vec<Way>) {
        self.gone.push(call);
        let mut ways = Ways::default();
        for mut way in before {
            way.clear(usize::from(slot));
            ways.add(way);
        }
        self.frontier = ways.living();
    }

    fn spend(&mut self, steps: u64, open: &Ways, ended: &Ways) -> Result<(), Inconclusive> {
        self.steps += steps;
        self.work += 1;
        let budget = self.limits.budget;
        if self.steps > budget.steps_max {
            return Err(step_limit_reached(budget));
        }
        if self.work + self.states.made / BYTES_PER_WORK < WORK_PER_QUESTION {
            return Ok(());
        }
        (self.work, self.states.made) = (0, 0);
        if self.states.bytes + room(&self.frontier) + open.bytes() + ended.bytes() > budget.memory_bytes_max {
            let sentence = format!(
                "The search reached its memory limit of {} MB. Raise `--memory`, or set a shorter `key_life` in the campaign.",
                budget.memory_bytes_max >> 20
            );
            return Err(Inconclusive::new(Reason::Memory, sentence));
        }
        if budget.is_over() { Err(time_limit_reached()) } else { Ok(()) }
    }

    /// A call begins. False never.
    fn begin(&mut self, at: u32) -> Result<bool, Inconclusive> {
        let call = &self.calls[at as usize];
        let effect = self.model.effect(&call.call);
        let is_free = call.optional || call.ended.is_none();
        if is_free && effect == Effect::Observes {
            return Ok(true);
        }
        if is_free && self.live.count_zeros() <= RESERVED {
            self.left_out = true;
            return Ok(true);
        }
        if self.live == u128::MAX {
            let sentence = format!(
                "More than {SLOTS} operations were in flight or indeterminate at once. In a campaign, use fewer clients or set a shorter `key_life`."
            );
            return Err(Inconclusive::new(Reason::Undecided, sentence));
        }
        let slot = (!self.live).trailing_zeros() as usize;
        let bit = 1_u128 << slot;
        self.slots[slot] = at;
        self.slot_of[at as usize] = slot as u8;
        self.live |= bit;
        match effect {
            Effect::Overwrites => self.overwriting |= bit,
            Effect::Observes => self.observing |= bit,
            Effect::Changes => {}
        }
        self.work += if is_free { 0 } else { self.frontier.len() as u64 };
        for way in &mut self.frontier {
            let fits = || self.model.step(&self.states.all[way.state as usize], &call.call).is_some();
            if is_free || (effect == Effect::Observes && fits()) {
                way.free |= bit;
            }
        }
        Ok(true)
    }

    /// A call ends: every way in which it took effect stays. False if there is none.
    fn end(&mut self, at: u32) -> Result<bool, Inconclusive> {
        while let Some(first) = self.observations.get(self.next_observation)
            && self.calls[*first as usize].ended <= Some(self.now)
            && *first != at
            && self.slot_of[*first as usize] == u8::MAX
        {
            self.next_observation += 1;
        }
        let slot = self.slot_of[at as usize];
        if slot == u8::MAX {
            // It found no slot, or observes and is optional.
            return Ok(true);
        }
        let slot = slot as usize;
        self.no_future_for = None;
        let mut ended = Ways::default();
        let mut open = Ways::default();
        for way in std::mem::take(&mut self.frontier) {
            if way.has_done(slot) {
                self.keep(&open, &mut ended, way, slot)?;
            }
            if !self.is_through(&way, slot) {
                open.add(way);
            }
        }
        let mut next = 0;
        while next < open.ways.len() {
            let (way, dead) = open.ways[next];
            next += 1;
            if !dead {
                self.expand(way, slot, &mut open, &mut ended)?;
            }
        }
        let bit = 1_u128 << slot;
        self.live &= !bit;
        self.overwriting &= !bit;
        self.observing &= !bit;
        self.slots[slot] = u32::MAX;
        self.slot_of[at as usize] = u8::MAX;
        self.frontier = ended.living();
        if self.frontier.len() > self.guide.width {
            keep_likeliest(&mut self.frontier, self.guide.width);
            self.narrowed = true;
        }
        Ok(!self.frontier.is_empty())
    }

    /// Whether nothing more can become of a call that ends: a change that is free may still be the last thing seen before.
    fn is_through(&self, way: &Way, slot: usize) -> bool {
        way.used >> slot & 1 == 1 || (self.observing & way.free) >> slot & 1 == 1
    }

    fn keep(&mut self, open: &Ways, ended: &mut Ways, mut way: Way, slot: usize) -> Result<(), Inconclusive> {
        way.clear(slot);
        let (_, compared) = ended.add(way);
        self.spend(1 + compared, open, ended)
    }

    /// All that one more call can lead to.
    fn expand(&mut self, way: Way, slot: usize, open: &mut Ways, ended: &mut Ways) -> Result<(), Inconclusive> {
        let possible = self.live & !self.observing & !way.used;
        let mut left = possible;
        while left != 0 {
            let candidate = left.trailing_zeros() as usize;
            left &= left - 1;
            if self.is_behind_another(way, candidate, possible) {
                continue;
            }
            let call = &self.calls[self.slots[candidate] as usize].call;
            let Some(state) = self.model.step(&self.states.all[way.state as usize], call) else {
                self.spend(1, open, ended)?;
                continue;
            };
            let bit = 1_u128 << candidate;
            let (used, free) = (way.used | bit, way.free & !bit);
            let strain = way.strain + self.out_of_turn(&way, candidate);
            let mut after = Way { state: self.states.number(state), trail: way.trail, strain, used, free };
            if self.guide.records_order {
                after.trail = self.trails.add(way.trail, self.slots[candidate], self.now);
            }
            if self.overwriting & bit != 0 {
                after.free |= self.overwriting & !after.used;
            }
            let mut reads = self.observing & !after.free;
            while reads != 0 {
                let read = reads.trailing_zeros() as usize;
                reads &= reads - 1;
                let call = &self.calls[self.slots[read] as usize].call;
                if self.model.step(&self.states.all[after.state as usize], call).is_some() {
                    after.free |= 1 << read;
                }
            }
            if !self.has_future(&after) {
                self.spend(1, open, ended)?;
                continue;
            }
            if after.has_done(slot) && !(way.has_done(slot) && after.free >> slot & 1 == 1) {
                self.keep(open, ended, after, slot)?;
            }
            if !self.is_through(&after, slot) {
                let (_, compared) = open.add(after);
                self.spend(1 + compared, open, ended)?;
            }
        }
        Ok(())
    }

    /// Calls that have to take effect and have not, though their turn is before that of this one.
    fn out_of_turn(&self, way: &Way, candidate: usize) -> u32 {
        let turn = |slot: usize| self.guide.turns.get(self.slots[slot] as usize).copied().flatten();
        let Some(own) = turn(candidate) else { return 0 };
        let began = self.calls[self.slots[candidate] as usize].began;
        let mut left = self.live & !way.used & !way.free;
        let mut earlier = 0;
        while left != 0 {
            let other = left.trailing_zeros() as usize;
            left &= left - 1;
            let ended = self.calls[self.slots[other] as usize].ended.unwrap_or(u64::MAX);
            let is_before = |turn: Turn| turn.place < own.place && turn.until < began && ended < own.since;
            earlier += u32::from(turn(other).is_some_and(is_before));
        }
        earlier
    }

    /// Whether another call that does the same should go first: it ends earlier (or has the lower slot), and is free or not
    /// just as this one.
    fn is_behind_another(&self, way: Way, candidate: usize, possible: u128) -> bool {
        let call = &self.calls[self.slots[candidate] as usize];
        let is_free = |slot: usize| way.free >> slot & 1;
        let order = |slot: usize| (self.calls[self.slots[slot] as usize].ended.unwrap_or(u64::MAX), slot);
        let mut others = possible & !(1 << candidate);
        while others != 0 {
            let other = others.trailing_zeros() as usize;
            others &= others - 1;
            if is_free(other) == is_free(candidate)
                && order(other) < order(candidate)
                && self.model.is_same(&self.calls[self.slots[other] as usize].call, &call.call)
            {
                return true;
            }
        }
        false
    }

    /// Whether the first observation that is still to come can be made, unless something overwrites the state before.
    fn has_future(&mut self, way: &Way) -> bool {
        if self.guide.skips_misfits {
            // Whether that observation stays is not known yet.
            return true;
        }
        let is_made = |at: &&u32| {
            let slot = self.slot_of[**at as usize];
            let over = self.calls[**at as usize].ended < Some(self.now);
            over || (slot != u8::MAX && way.free >> slot & 1 == 1)
        };
        let Some(observation) = self.observations[self.next_observation..].iter().find(|at| !is_made(at)) else {
            return true;
        };
        let number = *observation;
        let observation = &self.calls[number as usize];
        let ended = observation.ended.unwrap_or(u64::MAX);
        let begun = self.overwrites_begin.partition_point(|begin| *begin <= ended);
        let over = self.overwrites_end.partition_point(|end| *end < self.now);
        let fits = begun > over || self.model.may_still_fit(&self.states.all[way.state as usize], &observation.call);
        if !fits {
            self.no_future_for = Some(number);
        }
        fits
    }

    /// Lets go of states that no way is in any more, and of trails that lead to none.
    fn forget_states(&mut self) {
        self.trails.forget(self.frontier.iter_mut().map(|way| &mut way.trail));
        let many = self.states.all.len() >= 1024 + 8 * self.frontier.len();
        // A few large states are as much as many small ones.
        let large = self.states.bytes >= FORGOTTEN_BYTES && self.states.all.len() > 2 * self.frontier.len();
        if !many && !large {
            return;
        }
        let mut is_wanted = vec![false; self.states.all.len()];
        self.frontier.iter().for_each(|way| is_wanted[way.state as usize] = true);
        let numbers = self.states.retain(&is_wanted);
        self.frontier.iter_mut().for_each(|way| way.state = numbers[way.state as usize]);
    }
}
