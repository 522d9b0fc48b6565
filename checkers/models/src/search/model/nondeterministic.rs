//! Models with several possible next states, such as a cache that may evict, a queue that may
//! deliver twice, or an underspecified system.
//!
//! The power set construction treats the set of all possible states as one state. The deterministic
//! search therefore applies unchanged, and its answer is exact.

use std::collections::BTreeSet;
use std::hash::Hash;

use super::{Call, Model};
use hearsay_history::recording::datum::Datum;

/// A data type whose operations may lead to several states. [`AnyOf`] turns it into a [`Model`].
pub trait NondeterministicModel: Sync {
    /// The state of the object.
    type State: Clone + Ord + Hash;

    /// Returns the possible states before the first operation.
    fn initial(&self) -> Vec<Self::State>;

    /// Returns the possible states after `call`. The result is empty if the call's result is
    /// impossible in `state`.
    fn step(&self, state: &Self::State, call: &Call) -> Vec<Self::State>;

    /// Returns the object that the call applies to. See [`Model::key`].
    fn key(&self, call: &Call) -> Option<Datum> {
        call.key.clone()
    }

    /// Returns an error message if the model has stopped working. See [`Model::failure`].
    fn failure(&self) -> Option<String> {
        None
    }

    /// Describes the call for an explanation. See [`Model::describe`].
    fn describe(&self, call: &Call) -> String {
        call.to_string()
    }
}

/// Adapts a nondeterministic model to a deterministic one whose state is the set of possible
/// states.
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
