//! The frozen types and deprecated names that keep programs written for earlier releases compiling.

pub(crate) mod fault;
pub(crate) mod variant;

use hearsay_core::NodeId;

use crate::{Evidence, RingChange};

pub use fault::{Fault, KINDS};
pub use variant::{FaultKind, Variant};

impl Fault {
    /// The former name of [`Fault::is_background`].
    #[deprecated(note = "use `is_background`")]
    #[inline]
    pub fn is_beside(&self) -> bool {
        self.is_background()
    }

    /// The former name of [`Fault::set_processes`].
    #[deprecated(note = "use `set_processes`")]
    #[inline]
    pub fn take_nodes(&mut self, nodes: &[NodeId]) {
        self.set_processes(nodes);
    }

    /// The former name of [`Fault::set_ring_change`].
    #[deprecated(note = "use `set_ring_change`")]
    #[inline]
    pub fn take_ring_change(&mut self, change: RingChange) {
        self.set_ring_change(change);
    }

    /// The former name of [`Fault::effect_summary`].
    #[deprecated(note = "use `effect_summary`")]
    #[inline]
    pub fn told_bit(&self, injected: &Evidence, healed: Option<&Evidence>) -> String {
        self.effect_summary(injected, healed)
    }

    /// The former name of [`Fault::heal_summary`].
    #[deprecated(note = "use `heal_summary`")]
    #[inline]
    pub fn told_healed(&self, healed: &Evidence) -> String {
        self.heal_summary(healed)
    }
}

impl FaultKind {
    /// The former name of [`FaultKind::is_background`].
    #[deprecated(note = "use `is_background`")]
    #[inline]
    pub fn is_beside(&self) -> bool {
        self.is_background()
    }
}

impl RingChange {
    /// The former name of [`RingChange::leaving_node`].
    #[deprecated(note = "use `leaving_node`")]
    #[inline]
    pub fn goes(self) -> Option<NodeId> {
        self.leaving_node()
    }

    /// The former name of [`RingChange::joining_node`].
    #[deprecated(note = "use `joining_node`")]
    #[inline]
    pub fn comes(self) -> Option<NodeId> {
        self.joining_node()
    }
}

impl<R: rand::Rng> crate::link::Line<R> {
    /// The former name of [`Self::on_resume`].
    #[deprecated(note = "use `on_resume`")]
    #[inline]
    pub fn goes_on(&mut self, now_ns: u64) -> u64 {
        self.on_resume(now_ns)
    }
}

/// The successors of the types that hold a fault of any kind. They gain a variant for each new kind,
/// whereas the types of the same names in the crate's root hold only the kinds of release 0.1.0.
pub mod v2 {
    pub use crate::internal::{FAULT_KINDS, FAULT_SPECS, Fault, FaultKind, KINDS, Variant, read_kind};
}

/// The former name of `HarnessResult`.
pub use crate::primitives::HarnessResult as Done;
