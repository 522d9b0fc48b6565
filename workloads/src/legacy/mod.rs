//! Deprecated aliases that keep programs written for earlier releases compiling.

mod campaigns;
mod workload;

pub use campaigns::campaigns;
pub use workload::WorkloadSpec;

use crate::{DataKind, PublishSpec};

/// The name of [`PublishSpec`] in earlier releases.
#[deprecated(note = "use `PublishSpec`")]
pub type NewsSpec = PublishSpec;

impl DataKind {
    /// The former name of [`DataKind::is_fully_replicated`].
    #[deprecated(note = "use `is_fully_replicated`")]
    pub fn is_news(self) -> bool {
        self.is_fully_replicated()
    }
}

impl crate::Settings {
    /// Returns an integer or a duration.
    pub fn number(&self, name: &str) -> Option<u64> {
        self.stored_number(name)
    }
}

impl crate::Level {
    /// Returns the number of replicas needed if a key has `replication` of them. A result above
    /// `replication` means that the level cannot be met.
    pub fn needed(self, replication: u8) -> u8 {
        match self {
            Self::Count(count) => count,
            named => named.replicas(replication).expect("only a count encodes a level of zones"),
        }
    }
}
