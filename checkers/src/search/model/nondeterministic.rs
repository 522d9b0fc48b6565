//! Models of which several next states are possible: a cache that may evict, a queue that may deliver twice, a system of
//! which the documentation leaves something open.
//!
//! All states that are possible at one moment are taken together as one state (the power set). So the search stays as it
//! is, and its answer is exact.

use std::collections::BTreeSet;
use std::hash::Hash;

use super::{Call, Model};
use crate::history::recording::datum::Datum;

/// A data type whose operations may lead to several states. [`AnyOf`] makes a [`Model`] of it.
pub trait NondeterministicModel: Sync {
    /// All that matters of what happened before.
    type State: Clone + Ord + Hash;

    /// What the object may be before the first operation.
    fn initial(&self) -> Vec<Self::State>;

    /// What the object may be after an operation; none if it can't have returned what it did.
    fn step(&self, state: &Self::State, call: &Call) -> Vec<Self::State>;

    /// As [`Model::key`].
    fn key(&self, call: &Call) -> Option<Datum> {
        call.key.clone()
    }

    /// As [`Model::failure`].
    fn failure(&self) -> Option<String> {
        None
    }

    /// As [`Model::describe`].
    fn describe(&self, call: &Call) -> String {
        call.to_string()
    }
}

/// A nondeterministic model as a deterministic one, whose state is all that is possible.
#[derive(Clone, Copy, Debug, Default)]
pub struct AnyOf<M>(pub M);

impl<M: NondeterministicModel> Model for AnyOf<M> {
    type State = BTreeSet<M::State>;

    fn initial(&self) -> BTreeSet<M::State> {
        self.0.initial().into_iter().collect()
    }

    fn step(&self, states: &BTreeSet<M::State>, call: &Call) -> Option<BTreeSet<M::State>> {
        let after: BTreeSet<M::State> = states.iter().flat_map(|state| self.0.step(state, call)).collect();
        (!after.is_empty()).then_some(after)
    }

    fn key(&self, call: &Call) -> Option<Datum> {
        self.0.key(call)
    }

    fn failure(&self) -> Option<String> {
        self.0.failure()
    }

    fn describe(&self, call: &Call) -> String {
        self.0.describe(call)
    }
}
