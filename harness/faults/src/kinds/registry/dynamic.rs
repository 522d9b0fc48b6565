//! A form of [`Kind`] that can be used without knowing the type of the kind.
//!
//! Each method forwards to the [`Kind`] method that documents it. `make` injects a fault and `heal`
//! undoes it. `bit_words` describes the evidence that the fault took effect, and `healed_words`
//! describes how it was healed.

use std::any::Any;

use futures::future::LocalBoxFuture;
use hearsay_core::NodeId;

use crate::kind::{FaultContext, Kind, Pairs};
use crate::{ActiveFaults, Evidence, HarnessResult, Requirements, RingChange};

/// The [`Kind::State`] of an active fault of any kind.
pub(crate) type State = Box<dyn Any + Send>;

/// The associated constants of a [`Kind`].
pub(crate) struct Constants {
    pub(crate) name: &'static str,
    pub(super) is_background: bool,
    pub(super) needs_disks: bool,
    pub(super) takes_down: bool,
    pub(super) acts_during_injection: bool,
    pub(super) is_procedure: bool,
    pub(super) is_down_throughout: bool,
    pub(super) erases_disk: bool,
    pub(super) disrupts_connections: bool,
    pub(super) of_pairs: Option<Pairs<'static>>,
}

impl Constants {
    pub(super) fn of<K: Kind>() -> Constants {
        Constants {
            name: K::NAME,
            is_background: K::IS_BACKGROUND,
            needs_disks: K::NEEDS_DISKS,
            takes_down: K::TAKES_DOWN,
            acts_during_injection: K::ACTS_DURING_INJECTION,
            is_procedure: K::IS_PROCEDURE,
            is_down_throughout: K::IS_DOWN_THROUGHOUT,
            erases_disk: K::ERASES_DISK,
            disrupts_connections: K::DISRUPTS_CONNECTIONS,
            of_pairs: K::OF_PAIRS,
        }
    }
}

/// The methods of [`Kind`], as a trait object. `F` is the type that holds a fault of any kind.
pub(super) trait DynKind<F> {
    fn title(&self) -> String;
    fn empties(&self) -> bool;
    fn ring_change(&self) -> Option<RingChange>;
    fn with_ring_change(&self, change: RingChange) -> F;
    fn problems(&self, duration_ms: u64) -> Vec<String>;
    fn take_effect(&self, nodes: &[NodeId], active: &mut ActiveFaults);
    fn require(&self, nodes: &[NodeId], required: &mut Requirements);
    fn make<'a>(
        self: Box<Self>,
        context: &'a FaultContext<'_>,
        evidence: &'a mut Evidence,
    ) -> LocalBoxFuture<'a, HarnessResult<State>>;
    fn heal<'a>(
        self: Box<Self>,
        state: State,
        context: &'a FaultContext<'_>,
        evidence: &'a mut Evidence,
    ) -> LocalBoxFuture<'a, HarnessResult<()>>;
    fn bit_words(&self, made: &Evidence, healed: Option<&Evidence>) -> String;
    fn healed_words(&self, healed: &Evidence) -> String;
}

impl<F, K: Kind<State: Send> + Into<F> + 'static> DynKind<F> for K {
    fn title(&self) -> String {
        Kind::title(self)
    }

    fn empties(&self) -> bool {
        Kind::empties(self)
    }

    fn ring_change(&self) -> Option<RingChange> {
        Kind::ring_change(self)
    }

    fn with_ring_change(&self, change: RingChange) -> F {
        let mut changed = self.clone();
        changed.take_ring_change(change);
        changed.into()
    }

    fn problems(&self, duration_ms: u64) -> Vec<String> {
        Kind::problems(self, duration_ms)
    }

    fn take_effect(&self, nodes: &[NodeId], active: &mut ActiveFaults) {
        Kind::take_effect(self, nodes, active);
    }

    fn require(&self, nodes: &[NodeId], required: &mut Requirements) {
        Kind::require(self, nodes, required);
    }

    fn make<'a>(
        self: Box<Self>,
        context: &'a FaultContext<'_>,
        evidence: &'a mut Evidence,
    ) -> LocalBoxFuture<'a, HarnessResult<State>> {
        Box::pin(async move { Ok(Box::new(Kind::make(&*self, context, evidence).await?) as State) })
    }

    fn heal<'a>(
        self: Box<Self>,
        state: State,
        context: &'a FaultContext<'_>,
        evidence: &'a mut Evidence,
    ) -> LocalBoxFuture<'a, HarnessResult<()>> {
        let state = state.downcast::<K::State>().expect("a fault is healed with the state that it returned");
        Box::pin(async move { Kind::heal(&*self, *state, context, evidence).await })
    }

    fn bit_words(&self, made: &Evidence, healed: Option<&Evidence>) -> String {
        Kind::bit_words(self, made, healed)
    }

    fn healed_words(&self, healed: &Evidence) -> String {
        Kind::healed_words(self, healed)
    }
}
