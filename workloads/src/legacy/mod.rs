//! The released forms of items that have changed. Current code does not use them.

mod campaigns;
mod level;
mod specs;
mod workload;

pub use campaigns::{all_campaigns, campaigns};
pub use level::Level;
pub use specs::*;
pub use workload::WorkloadSpec;

use crate::DataKind;

/// The checkers of the nodes' end state, which apply to every workload. The state is collected only
/// if a campaign has an expectation for one of them. They are part of
/// [`crate::WorkloadSpec::checkers_on_demand`].
pub const END_CHECKERS: &[&str] = &["hints-drained", "dot-log-bounded", "second-exchange-empty", "gossip-cost"];

/// The name of [`PublishSpec`] in earlier releases.
#[deprecated(note = "use `PublishSpec`")]
pub type NewsSpec = PublishSpec;

impl DataKind {
    /// The former name of [`DataKind::is_fully_replicated`].
    #[deprecated(note = "use `is_fully_replicated`")]
    #[inline]
    pub fn is_news(self) -> bool {
        self.is_fully_replicated()
    }
}

impl crate::Settings {
    /// Returns an integer or a duration.
    #[inline]
    pub fn number(&self, name: &str) -> Option<u64> {
        self.stored_number(name)
    }
}
