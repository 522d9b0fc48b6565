//! The linearizability search: just-in-time linearization over a frontier of configurations (Lowe
//! 2017).
//!
//! A *linearization* is an order of the calls that respects real time and explains every result.
//! The search processes invocations and completions in time order. Each in-flight call has one of
//! 128 slots. A *configuration* is a model state and two bit masks over the slots. One mask marks
//! the calls that have taken effect. The other marks the *free* calls, which may take effect but
//! need not.
//!
//! The *frontier* is the set of configurations that explain the events so far. When a call
//! completes, each configuration is extended by in-flight calls until that call has taken effect.
//! An empty frontier proves a violation. *Lookahead* drops a configuration early if it cannot
//! explain the next read.
//!
//! Invariant: every linearization of the history so far is covered by a configuration in the
//! frontier. There are two exceptions. If an optional call gets no slot, an empty frontier gives
//! `Unknown`. If a width limit drops configurations, `Explored::narrowed` is set. The parent module
//! lists the pruning rules.

use std::hash::Hash;

use hearsay_support::sizes::format_size;

use super::state_space::{ModelSpace, StateSpace, States, Usage};
use super::trail::{self, EMPTY_TRAIL, Trails};
use crate::verdict::budget::{Budget, step_limit_reached, time_limit_reached};
use crate::verdict::reason::{Inconclusive, Reason};
use hearsay_history::util::hash::{Table, hash_pair};

/// The maximum number of calls in flight at once, including indeterminate calls.
const SLOTS: usize = 128;
/// The number of slots that are reserved for calls that must take effect.
const RESERVED: u32 = 32;
/// The maximum number of configurations with the same state that a new one is compared with.
const COMPARED_MAX: usize = 256;
/// The units of work between budget checks. Creating a state costs one unit, and more if the state
/// is large.
const WORK_PER_BUDGET_CHECK: u64 = 128;
/// The number of state bytes that count as one unit of work.
const BYTES_PER_WORK: u64 = 1 << 10;

/// The total size of states, in bytes, above which unused states are collected more eagerly.
const COLLECTION_THRESHOLD_BYTES: u64 = 16 << 20;

/// How a call affects the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The call leaves the state unchanged.
    Observes,
    /// The call is always possible, and the new state does not depend on the old state.
    Overwrites,
    /// The call affects the state in any other way.
    Changes,
}

/// A deterministic data type, specified by a pure step function.
pub trait SequentialModel {
    /// The state of the object.
    type State: Clone + Eq + Hash;
    /// An operation with its arguments and, if known, its result.
    type Call;

    /// Returns the state after `call`, or `None` if the call's result is impossible in `state`.
    fn step(&self, state: &Self::State, call: &Self::Call) -> Option<Self::State>;

    /// Returns how the call affects the state.
    fn effect(&self, call: &Self::Call) -> Effect;

    /// Returns true if both calls have the same effect on every state.
    fn is_same(&self, a: &Self::Call, b: &Self::Call) -> bool;

    /// Returns false only if an observing call cannot succeed in any state that is reachable from
    /// `state` without an overwrite. Returning true is always safe.
    fn may_still_fit(&self, state: &Self::State, call: &Self::Call) -> bool {
        let _ = (state, call);
        true
    }
}

/// A call with its time interval.
#[derive(Clone, Debug)]
pub struct Called<C> {
    /// The operation.
    pub call: C,
    /// The invocation time. A call precedes another if it ended strictly before the other began.
    pub began: u64,
    /// The completion time, or `None` if the call is indeterminate.
    pub ended: Option<u64>,
    /// Whether a linearization may omit the call.
    pub optional: bool,
}

/// The resource limits of a search.
#[derive(Clone, Copy, Debug)]
pub struct Limits<'b> {
    /// The limits on steps and memory, and the caller's deadline.
    pub budget: &'b Budget,
}

/// The result of a search. `Why` is the type of the reason for an inconclusive result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended<Why = String> {
    /// A linearization exists.
    Linearizable,
    /// No linearization exists: the result of the call at this index is impossible.
    Impossible(usize),
    /// The search was inconclusive for the given reason.
    Unknown(Why),
}

/// A heuristic priority that says when a call probably took effect, relative to concurrent calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Turn {
    /// The call's rank in the likely order.
    pub(crate) place: u32,
    /// The call is expected after lower-ranked calls that completed before this time.
    pub(crate) since: u64,
    /// The call is expected before higher-ranked calls that started after this time.
    pub(crate) until: u64,
}

/// Options for a search. The default is an exhaustive search that records no order.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SearchHints<'g> {
    /// The maximum size of the frontier. The configurations that follow `turns` best are retained,
    /// so a narrowed search can miss a linearization.
    pub(crate) width: usize,
    /// The priority of each call, or empty if there is no heuristic.
    pub(crate) turns: &'g [Option<Turn>],
    /// Whether to return the linearization.
    pub(crate) records_order: bool,
    /// Whether to skip a call whose result is impossible and continue.
    pub(crate) skips_misfits: bool,
}

impl Default for SearchHints<'_> {
    fn default() -> Self {
        SearchHints { width: usize::MAX, turns: &[], records_order: false, skips_misfits: false }
    }
}

/// The detailed result of a search.
#[derive(Clone, Debug)]
pub(crate) struct Explored {
    pub(crate) ended: Ended<Inconclusive>,
    /// Whether the width limit dropped configurations. If so, a failure proves nothing.
    pub(crate) narrowed: bool,
    /// The call indices in linearization order, if an order was requested and found.
    pub(crate) order: Vec<u32>,
    /// The indices of the calls that were skipped.
    pub(crate) omitted: Vec<u32>,
    pub(crate) steps: u64,
}

/// One way to linearize the history so far. An in-flight call that must still take effect is in
/// neither mask.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Config {
    /// The ID of the model state in `States`.
    state: u32,
    /// The last step of the *trail*, which lists the calls that led to this configuration. It is
    /// used only if the order is recorded.
    trail: u32,
    /// How often a call took effect before another call with an earlier turn.
    inversions: u32,
    /// The slots of calls that have taken effect and cannot do so again.
    used: u128,
    /// The slots of calls that may take effect but need not.
    free: u128,
}

impl Config {
    /// Returns true if every continuation of `other` is also possible from this configuration.
    fn covers(&self, other: &Config) -> bool {
        self.state == other.state && ((self.used ^ other.used) | other.free) & !self.free == 0
    }

    /// Returns true if the call in `slot` has taken effect or need not.
    fn has_done(&self, slot: usize) -> bool {
        (self.used | self.free) >> slot & 1 == 1
    }

    /// Removes a slot from both masks, so that another call can use it.
    fn clear(&mut self, slot: usize) {
        self.used &= !(1 << slot);
        self.free &= !(1 << slot);
    }
}

/// A set of configurations that drops covered members, within the limit of `COMPARED_MAX`
/// comparisons.
#[derive(Default)]
struct ConfigSet {
    /// Each configuration, and whether a later one covers it.
    configs: Vec<(Config, bool)>,
    /// Links each configuration to the previous one with the same state.
    next: Vec<u32>,
    /// Each state ID with the index of its newest configuration.
    states: Vec<(u32, u32)>,
    table: Table,
}

impl ConfigSet {
    /// Adds a configuration unless another covers it. Returns whether it was added, and the number
    /// of comparisons.
    fn add(&mut self, config: Config) -> (bool, u64) {
        let new = self.configs.len() as u32;
        let states = &self.states;
        let hash = |state: u32| hash_pair(u64::from(state), 0);
        let group = self.table.find_or_insert(
            hash(config.state),
            states.len() as u32,
            |at| states[at as usize].0 == config.state,
            |at| hash(states[at as usize].0),
        ) as usize;
        if group == self.states.len() {
            self.states.push((config.state, u32::MAX));
        }

        let mut at = self.states[group].1;
        let mut compared = 0;
        while at != u32::MAX && compared < COMPARED_MAX {
            let (existing, is_covered) = &mut self.configs[at as usize];
            if !*is_covered {
                if existing.covers(&config) {
                    return (false, compared as u64);
                }
                *is_covered = config.covers(existing);
            }
            compared += 1;
            at = self.next[at as usize];
        }

        self.configs.push((config, false));
        self.next.push(self.states[group].1);
        self.states[group].1 = new;
        (true, compared as u64)
    }

    /// Returns the memory use in bytes, including an imminent reallocation.
    fn bytes(&self) -> u64 {
        allocated_bytes(&self.configs) + allocated_bytes(&self.next) + 3 * allocated_bytes(&self.states)
    }

    /// Returns the configurations that no other covers.
    fn into_uncovered(self) -> Vec<Config> {
        self.configs.into_iter().filter(|(_, is_covered)| !is_covered).map(|(config, _)| config).collect()
    }
}

/// Retains the `width` configurations that follow the heuristic order best.
fn keep_likeliest(configs: &mut Vec<Config>, width: usize) {
    configs.sort_by_cached_key(|config| u64::from(config.inversions) << 32 | u64::from(config.used.count_ones()));
    configs.truncate(width);
}

/// Returns the allocated bytes of a vector, doubled if the vector is about to grow.
fn allocated_bytes<T>(list: &Vec<T>) -> u64 {
    let is_nearly_full = list.len() + WORK_PER_BUDGET_CHECK as usize > list.capacity();
    (list.capacity() * size_of::<T>()) as u64 * if is_nearly_full { 2 } else { 1 }
}

/// Decides whether the calls are linearizable, starting from one of the `initial` states. The calls
/// must be sorted by invocation time.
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

/// Runs the search with the given hints. Recording an order requires a single initial state.
pub(crate) fn explore<M: SequentialModel>(
    model: &M,
    initial: &[M::State],
    calls: &[Called<M::Call>],
    limits: Limits<'_>,
    hints: SearchHints<'_>,
) -> Explored {
    assert!(initial.len() == 1 || !hints.records_order, "an order begins with one state");
    let mut space = ModelSpace { model, calls, states: States::new() };
    let mut usage = Usage::default();
    let mut frontier = Vec::new();
    for state in initial {
        let state = space.states.intern(state.clone(), &mut usage);
        frontier.push(Config { state, trail: EMPTY_TRAIL, inversions: 0, used: 0, free: 0 });
    }
    let mut effects = Vec::with_capacity(calls.len());
    for Called { call, began, ended, optional } in calls {
        effects.push(Called { call: model.effect(call), began: *began, ended: *ended, optional: *optional });
    }

    let mut search = Search::new(&mut space, usage, frontier, &effects, limits, hints);
    let ended = search.run();
    let found = if hints.records_order && ended == Ended::Linearizable { search.frontier.first() } else { None };
    let order = found.map(|config| {
        let mut state = initial[0].clone();
        let mut apply = |call: u32| {
            let Some(after) = model.step(&state, &calls[call as usize].call) else { return false };
            if effects[call as usize].call != Effect::Observes {
                state = after;
            }
            true
        };
        trail::order(&mut apply, &effects, &search.trails.to(config.trail), &search.skipped)
    });
    Explored {
        ended,
        narrowed: search.narrowed,
        order: order.unwrap_or_default(),
        omitted: search.skipped,
        steps: search.steps,
    }
}

/// The state of a running search.
struct Search<'s> {
    space: &'s mut dyn StateSpace,
    /// The effect and the interval of each call.
    calls: &'s [Called<Effect>],
    limits: Limits<'s>,
    hints: SearchHints<'s>,
    trails: Trails,
    /// Whether the width limit has dropped a configuration.
    narrowed: bool,
    /// The calls that were skipped because their results are impossible.
    skipped: Vec<u32>,
    usage: Usage,
    frontier: Vec<Config>,
    /// The index of the call in each slot.
    slots: [u32; SLOTS],
    /// The slot of each call, or `u8::MAX` if it has none.
    slot_of: Vec<u8>,
    /// The mask of occupied slots. The next two masks are subsets of it.
    live: u128,
    /// The slots of calls that replace the state regardless of its old value.
    overwriting: u128,
    /// The slots of calls that leave the state unchanged.
    observing: u128,
    /// Whether an optional call got no slot. If so, an empty frontier does not prove a violation.
    dropped_optional_call: bool,
    /// The time of the event that is being processed.
    now: u64,
    steps: u64,
    /// The units of work since the last budget check.
    work: u64,
    /// The required observing calls, sorted by completion time, for lookahead.
    observations: Vec<u32>,
    /// The index in `observations` at which lookahead starts.
    next_observation: usize,
    /// The observation for which lookahead pruned a configuration during the current completion.
    pruned_by: Option<u32>,
    /// The sorted invocation times of overwriting calls. The next field has their completion times.
    overwrites_begin: Vec<u64>,
    overwrites_end: Vec<u64>,
}

impl<'s> Search<'s> {
    fn new(
        space: &'s mut dyn StateSpace,
        usage: Usage,
        frontier: Vec<Config>,
        calls: &'s [Called<Effect>],
        limits: Limits<'s>,
        hints: SearchHints<'s>,
    ) -> Search<'s> {
        let with = |effect: Effect| calls.iter().filter(move |call| call.call == effect);
        let mut observations: Vec<u32> = (0..calls.len() as u32)
            .filter(|at| {
                let call = &calls[*at as usize];
                call.call == Effect::Observes && call.ended.is_some() && !call.optional
            })
            .collect();
        observations.sort_by_cached_key(|at| calls[*at as usize].ended.map_or((0, 0), |ended| (1, ended)));

        let mut overwrites_begin: Vec<u64> = with(Effect::Overwrites).map(|call| call.began).collect();
        let mut overwrites_end: Vec<u64> =
            with(Effect::Overwrites).map(|call| call.ended.unwrap_or(u64::MAX)).collect();
        overwrites_begin.sort_unstable();
        overwrites_end.sort_unstable();

        Search {
            space,
            calls,
            limits,
            hints,
            trails: Trails::default(),
            narrowed: false,
            skipped: Vec::new(),
            usage,
            frontier,
            slots: [u32::MAX; SLOTS],
            slot_of: vec![u8::MAX; calls.len()],
            live: 0,
            overwriting: 0,
            observing: 0,
            dropped_optional_call: false,
            now: 0,
            steps: 0,
            work: 0,
            observations,
            next_observation: 0,
            pruned_by: None,
            overwrites_begin,
            overwrites_end,
        }
    }

    /// Processes all invocations and completions in time order.
    fn run(&mut self) -> Ended<Inconclusive> {
        // At equal times invocations sort first, so such calls count as concurrent.
        let mut events: Vec<(u64, bool, u32)> = Vec::with_capacity(self.calls.len() * 2);
        for (at, call) in self.calls.iter().enumerate() {
            events.push((call.began, false, at as u32));
            events.extend(call.ended.map(|ended| (ended, true, at as u32)));
        }
        events.sort_unstable();

        for (time, is_end, call) in events {
            self.now = time;
            let slot = self.slot_of[call as usize];
            let before = if self.hints.skips_misfits && is_end { self.frontier.clone() } else { Vec::new() };
            let done = if is_end { self.end(call) } else { self.begin(call) };
            match done {
                Ok(true) => {}
                Ok(false) if self.dropped_optional_call => {
                    return Ended::Unknown(Inconclusive::new(
                        Reason::Undecided,
                        format!(
                            "More than {SLOTS} operations were in flight or indeterminate at once, so the search omitted some. In a campaign, set a shorter `key_life`."
                        ),
                    ));
                }
                Ok(false) if self.hints.skips_misfits => self.skip_call(call, slot, before),
                Ok(false) => return Ended::Impossible(self.pruned_by.unwrap_or(call) as usize),
                Err(why) => return Ended::Unknown(why),
            }
            self.collect_garbage();
        }
        Ended::Linearizable
    }

    /// Skips a call that just completed, by restoring the frontier from before its completion.
    fn skip_call(&mut self, call: u32, slot: u8, before: Vec<Config>) {
        self.skipped.push(call);
        let mut configs = ConfigSet::default();
        for mut config in before {
            config.clear(usize::from(slot));
            configs.add(config);
        }
        self.frontier = configs.into_uncovered();
    }

    /// Charges `steps` to the budget, and periodically checks the memory limit and the deadline.
    fn spend(&mut self, steps: u64, open: &ConfigSet, ended: &ConfigSet) -> Result<(), Inconclusive> {
        self.steps += steps;
        self.work += 1;
        let budget = self.limits.budget;
        if self.steps > budget.steps_max {
            return Err(step_limit_reached(budget));
        }
        if self.work + self.usage.created_bytes / BYTES_PER_WORK < WORK_PER_BUDGET_CHECK {
            return Ok(());
        }
        self.work = 0;
        self.usage.created_bytes = 0;
        if self.usage.bytes + allocated_bytes(&self.frontier) + open.bytes() + ended.bytes() > budget.memory_bytes_max {
            let message = format!(
                "The search reached its memory limit of {}. Raise `--memory`, or set a shorter `key_life` in the campaign.",
                format_size(budget.memory_bytes_max)
            );
            return Err(Inconclusive::new(Reason::Memory, message));
        }
        if budget.is_over() { Err(time_limit_reached()) } else { Ok(()) }
    }

    /// Assigns a slot to a call that starts. Never returns `Ok(false)`.
    fn begin(&mut self, at: u32) -> Result<bool, Inconclusive> {
        let call = &self.calls[at as usize];
        let effect = call.call;
        let is_free = call.optional || call.ended.is_none();
        if is_free && effect == Effect::Observes {
            return Ok(true);
        }
        if is_free && self.live.count_zeros() <= RESERVED {
            self.dropped_optional_call = true;
            return Ok(true);
        }
        if self.live == u128::MAX {
            let message = format!(
                "More than {SLOTS} operations were in flight or indeterminate at once. In a campaign, use fewer clients or set a shorter `key_life`."
            );
            return Err(Inconclusive::new(Reason::Undecided, message));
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
        for config in &mut self.frontier {
            let fits = || self.space.possible(config.state, &self.slots, bit) != 0;
            if is_free || (effect == Effect::Observes && fits()) {
                config.free |= bit;
            }
        }
        Ok(true)
    }

    /// Completes a call, and retains the configurations in which it can have taken effect. Returns
    /// false if there are none.
    fn end(&mut self, at: u32) -> Result<bool, Inconclusive> {
        // Move the start of the lookahead past the observations that have already completed.
        while let Some(first) = self.observations.get(self.next_observation)
            && self.calls[*first as usize].ended <= Some(self.now)
            && *first != at
            && self.slot_of[*first as usize] == u8::MAX
        {
            self.next_observation += 1;
        }

        let slot = self.slot_of[at as usize];
        if slot == u8::MAX {
            // The call got no slot, or it is an optional observation.
            return Ok(true);
        }
        let slot = slot as usize;
        self.pruned_by = None;

        // `ended` collects the next frontier. `open` holds the configurations still to be extended.
        let mut ended = ConfigSet::default();
        let mut open = ConfigSet::default();
        for config in std::mem::take(&mut self.frontier) {
            if config.has_done(slot) {
                self.add_to_next_frontier(&open, &mut ended, config, slot)?;
            }
            if !self.is_settled(&config, slot) {
                open.add(config);
            }
        }

        let mut next = 0;
        while next < open.configs.len() {
            let (config, is_covered) = open.configs[next];
            next += 1;
            if !is_covered {
                self.expand(config, slot, &mut open, &mut ended)?;
            }
        }

        let bit = 1_u128 << slot;
        self.live &= !bit;
        self.overwriting &= !bit;
        self.observing &= !bit;
        self.slots[slot] = u32::MAX;
        self.slot_of[at as usize] = u8::MAX;

        self.frontier = ended.into_uncovered();
        if self.frontier.len() > self.hints.width {
            keep_likeliest(&mut self.frontier, self.hints.width);
            self.narrowed = true;
        }
        Ok(!self.frontier.is_empty())
    }

    /// Returns true if the completing call needs no further expansion. A free change does need it,
    /// because the change may still take effect last.
    fn is_settled(&self, config: &Config, slot: usize) -> bool {
        config.used >> slot & 1 == 1 || (self.observing & config.free) >> slot & 1 == 1
    }

    /// Adds a configuration to the next frontier, without the slot of the completing call.
    fn add_to_next_frontier(
        &mut self,
        open: &ConfigSet,
        ended: &mut ConfigSet,
        mut config: Config,
        slot: usize,
    ) -> Result<(), Inconclusive> {
        config.clear(slot);
        let (_, compared) = ended.add(config);
        self.spend(1 + compared, open, ended)
    }

    /// Generates every configuration that results from applying one more in-flight call.
    fn expand(
        &mut self,
        config: Config,
        slot: usize,
        open: &mut ConfigSet,
        ended: &mut ConfigSet,
    ) -> Result<(), Inconclusive> {
        let possible = self.live & !self.observing & !config.used;
        let mut remaining = possible;
        while remaining != 0 {
            let candidate = remaining.trailing_zeros() as usize;
            remaining &= remaining - 1;
            if self.has_earlier_equivalent(config, candidate, possible) {
                continue;
            }

            let Some(state) = self.space.step(config.state, self.slots[candidate], &mut self.usage) else {
                self.spend(1, open, ended)?;
                continue;
            };

            let bit = 1_u128 << candidate;
            let used = config.used | bit;
            let free = config.free & !bit;
            let inversions = config.inversions + self.out_of_turn(&config, candidate);
            let mut after = Config { state, trail: config.trail, inversions, used, free };
            if self.hints.records_order {
                after.trail = self.trails.add(config.trail, self.slots[candidate], self.now);
            }

            // Any other pending overwrite may have happened, unobserved, just before this one.
            if self.overwriting & bit != 0 {
                after.free |= self.overwriting & !after.used;
            }

            // A pending observation that matches the new state may have happened now, so it becomes
            // free.
            after.free |= self.space.possible(after.state, &self.slots, self.observing & !after.free);

            if !self.passes_lookahead(&after) {
                self.spend(1, open, ended)?;
                continue;
            }
            if after.has_done(slot) && !(config.has_done(slot) && after.free >> slot & 1 == 1) {
                self.add_to_next_frontier(open, ended, after, slot)?;
            }
            if !self.is_settled(&after, slot) {
                let (_, compared) = open.add(after);
                self.spend(1 + compared, open, ended)?;
            }
        }
        Ok(())
    }

    /// Counts the required calls that have not taken effect although their turn precedes the
    /// candidate's.
    fn out_of_turn(&self, config: &Config, candidate: usize) -> u32 {
        let turn = |slot: usize| self.hints.turns.get(self.slots[slot] as usize).copied().flatten();
        let Some(own) = turn(candidate) else { return 0 };
        let began = self.calls[self.slots[candidate] as usize].began;
        let mut remaining = self.live & !config.used & !config.free;
        let mut earlier = 0;
        while remaining != 0 {
            let other = remaining.trailing_zeros() as usize;
            remaining &= remaining - 1;
            let ended = self.calls[self.slots[other] as usize].ended.unwrap_or(u64::MAX);
            let is_before = |turn: Turn| turn.place < own.place && turn.until < began && ended < own.since;
            earlier += u32::from(turn(other).is_some_and(is_before));
        }
        earlier
    }

    /// Returns true if an equivalent call should go first (symmetry reduction). That call completes
    /// earlier, or has a lower slot in a tie, and both calls are free or both are required.
    fn has_earlier_equivalent(&self, config: Config, candidate: usize, possible: u128) -> bool {
        let is_free = |slot: usize| config.free >> slot & 1;
        let order = |slot: usize| (self.calls[self.slots[slot] as usize].ended.unwrap_or(u64::MAX), slot);
        let mut others = possible & !(1 << candidate);
        while others != 0 {
            let other = others.trailing_zeros() as usize;
            others &= others - 1;
            if is_free(other) == is_free(candidate)
                && order(other) < order(candidate)
                && self.space.is_same(self.slots[other], self.slots[candidate])
            {
                return true;
            }
        }
        false
    }

    /// Returns false if the next required observation is impossible from this configuration and no
    /// overwrite can come before it.
    fn passes_lookahead(&mut self, config: &Config) -> bool {
        if self.hints.skips_misfits {
            // The observation may be skipped later, so it cannot be used for pruning.
            return true;
        }
        let is_satisfied = |at: &&u32| {
            let slot = self.slot_of[**at as usize];
            let completed = self.calls[**at as usize].ended < Some(self.now);
            completed || (slot != u8::MAX && config.free >> slot & 1 == 1)
        };
        let Some(observation) = self.observations[self.next_observation..].iter().find(|at| !is_satisfied(at)) else {
            return true;
        };
        let number = *observation;
        let observation = &self.calls[number as usize];
        let ended = observation.ended.unwrap_or(u64::MAX);
        let begun = self.overwrites_begin.partition_point(|begin| *begin <= ended);
        let completed = self.overwrites_end.partition_point(|end| *end < self.now);
        let fits = begun > completed || self.space.may_still_fit(config.state, number);
        if !fits {
            self.pruned_by = Some(number);
        }
        fits
    }

    /// Frees the states and trail steps that the frontier does not refer to.
    fn collect_garbage(&mut self) {
        self.trails.forget(self.frontier.iter_mut().map(|config| &mut config.trail));
        let many = self.usage.states >= 1024 + 8 * self.frontier.len();
        // A few large states use as much memory as many small ones.
        let large = self.usage.bytes >= COLLECTION_THRESHOLD_BYTES && self.usage.states > 2 * self.frontier.len();
        if !many && !large {
            return;
        }
        let mut is_wanted = vec![false; self.usage.states];
        for config in &self.frontier {
            is_wanted[config.state as usize] = true;
        }
        let numbers = self.space.retain(&is_wanted, &mut self.usage);
        for config in &mut self.frontier {
            config.state = numbers[config.state as usize];
        }
    }
}
