//! Deprecated names of current items.

use crate::common::coverage::{CoverageCounts, CoverageProbe, Trigger};
use crate::common::types::NodeId;
use crate::ring::topology::View;
use crate::storage::causal::ActorId;

/// The former name of [`CoverageProbe`].
#[deprecated(note = "use `CoverageProbe`")]
pub type Mark = CoverageProbe;

/// The former name of [`CoverageCounts`].
#[deprecated(note = "use `CoverageCounts`")]
pub type Marks = CoverageCounts;

/// The former name of [`Trigger`].
#[deprecated(note = "use `Trigger`")]
pub type Reach = Trigger;

impl CoverageProbe {
    /// The former name of [`CoverageProbe::trigger`].
    #[deprecated(note = "use `trigger`")]
    #[inline]
    pub fn reach(self) -> Trigger {
        self.trigger()
    }
}

impl View {
    /// The former name of [`View::INITIAL`].
    #[deprecated(note = "use `INITIAL`")]
    pub const FOUNDERS: View = View::INITIAL;
}

impl ActorId {
    /// The former name of [`ActorId::proxy`].
    #[deprecated(note = "use `proxy`")]
    #[inline]
    pub fn guest(node: NodeId, view: View, drawn: u64) -> ActorId {
        ActorId::proxy(node, view, drawn)
    }

    /// The former name of [`ActorId::is_proxy`].
    #[deprecated(note = "use `is_proxy`")]
    #[inline]
    pub fn is_guest(self) -> bool {
        self.is_proxy()
    }

    /// The former name of [`ActorId::is_proxy_of_the_past`].
    #[deprecated(note = "use `is_proxy_of_the_past`")]
    #[inline]
    pub fn is_guest_of_the_past(self, view: View) -> bool {
        self.is_proxy_of_the_past(view)
    }
}
