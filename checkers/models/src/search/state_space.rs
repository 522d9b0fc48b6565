//! Hides the types of a model behind numbers, so that one compiled search serves every model.
//!
//! A state is identified by the ID that interning gave it, and a call by its index.

use std::hash::{Hash, Hasher};

use super::frontier::{Called, SequentialModel};
use hearsay_history::util::hash::{Table, hash_bytes, hash_pair};

/// A model with its calls and the states that a search has reached.
pub(super) trait StateSpace {
    /// Returns the state after a call, or `None` if the call's result is impossible in `state`.
    fn step(&mut self, state: u32, call: u32, usage: &mut Usage) -> Option<u32>;

    /// Returns the bits of `mask` whose calls are possible in `state`. `slots` has the call of each
    /// bit.
    fn possible(&self, state: u32, slots: &[u32], mask: u128) -> u128;

    /// See [`SequentialModel::is_same`].
    fn is_same(&self, first: u32, second: u32) -> bool;

    /// See [`SequentialModel::may_still_fit`].
    fn may_still_fit(&self, state: u32, call: u32) -> bool;

    /// Drops the unwanted states, and returns a map from old IDs to new IDs.
    fn retain(&mut self, is_wanted: &[bool], usage: &mut Usage) -> Vec<u32>;
}

/// The memory that the states of a search use.
#[derive(Default)]
pub(super) struct Usage {
    /// The number of stored states.
    pub(super) states: usize,
    /// The estimated size of all stored states, in bytes.
    pub(super) bytes: u64,
    /// The bytes of all states created since the last budget check, including duplicates.
    pub(super) created_bytes: u64,
}

/// The state space of a [`SequentialModel`].
pub(super) struct ModelSpace<'m, M: SequentialModel> {
    pub(super) model: &'m M,
    pub(super) calls: &'m [Called<M::Call>],
    pub(super) states: States<M::State>,
}

impl<M: SequentialModel> StateSpace for ModelSpace<'_, M> {
    fn step(&mut self, state: u32, call: u32, usage: &mut Usage) -> Option<u32> {
        let after = self.model.step(&self.states.all[state as usize], &self.calls[call as usize].call)?;
        Some(self.states.intern(after, usage))
    }

    fn possible(&self, state: u32, slots: &[u32], mut mask: u128) -> u128 {
        let state = &self.states.all[state as usize];
        let mut possible = 0;
        while mask != 0 {
            let slot = mask.trailing_zeros() as usize;
            mask &= mask - 1;
            if self.model.step(state, &self.calls[slots[slot] as usize].call).is_some() {
                possible |= 1 << slot;
            }
        }
        possible
    }

    fn is_same(&self, first: u32, second: u32) -> bool {
        self.model.is_same(&self.calls[first as usize].call, &self.calls[second as usize].call)
    }

    fn may_still_fit(&self, state: u32, call: u32) -> bool {
        self.model.may_still_fit(&self.states.all[state as usize], &self.calls[call as usize].call)
    }

    fn retain(&mut self, is_wanted: &[bool], usage: &mut Usage) -> Vec<u32> {
        self.states.retain(is_wanted, usage)
    }
}

/// A hasher that also counts its input bytes, which estimates the size of a state of any type.
#[derive(Default)]
struct MeasuringHasher {
    hash: u64,
    bytes: u64,
}

impl Hasher for MeasuringHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len() as u64;
        self.hash = hash_pair(self.hash.rotate_left(26), hash_bytes(bytes));
    }

    fn finish(&self) -> u64 {
        self.hash
    }
}

/// Interns model states as integer IDs.
pub(super) struct States<S> {
    all: Vec<S>,
    hashes: Vec<u64>,
    table: Table,
}

impl<S: Clone + Eq + Hash> States<S> {
    pub(super) fn new() -> States<S> {
        States { all: Vec::new(), hashes: Vec::new(), table: Table::default() }
    }

    /// Returns the ID of a state, and stores the state if it is new.
    pub(super) fn intern(&mut self, state: S, usage: &mut Usage) -> u32 {
        let mut measure = MeasuringHasher::default();
        state.hash(&mut measure);
        usage.created_bytes += measure.bytes;
        let (number, is_new) = self.find(&state, measure.finish());
        if is_new {
            self.store(state, measure.finish(), measure.bytes, usage);
        }
        number
    }

    /// Returns the ID of a state and whether the ID is new. The caller must then call `store`.
    fn find(&mut self, state: &S, hash: u64) -> (u32, bool) {
        let all = &self.all;
        let hashes = &self.hashes;
        let new = all.len() as u32;
        let is_match = |existing: u32| hashes[existing as usize] == hash && all[existing as usize] == *state;
        let number = self.table.find_or_insert(hash, new, is_match, |existing| hashes[existing as usize]);
        (number, number == new)
    }

    fn store(&mut self, state: S, hash: u64, bytes: u64, usage: &mut Usage) {
        self.all.push(state);
        self.hashes.push(hash);
        usage.states += 1;
        // In addition to its heap data, a state has an entry in three containers that may be half
        // full.
        usage.bytes += bytes + 2 * (size_of::<S>() + size_of::<u64>() + size_of::<u32>()) as u64;
    }

    fn retain(&mut self, is_wanted: &[bool], usage: &mut Usage) -> Vec<u32> {
        let States { all, hashes, .. } = std::mem::replace(self, States::new());
        usage.states = 0;
        usage.bytes = 0;
        let mut numbers = vec![u32::MAX; all.len()];
        for (at, (state, hash)) in all.into_iter().zip(hashes).enumerate().filter(|(at, _)| is_wanted[*at]) {
            numbers[at] = self.find(&state, hash).0;
            let mut measure = MeasuringHasher::default();
            state.hash(&mut measure);
            self.store(state, hash, measure.bytes, usage);
        }
        numbers
    }
}
