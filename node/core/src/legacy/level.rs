//! The released methods that compute with an encoded level.

use crate::api::client::Level;

impl Level {
    /// Returns whether the level counts replicas by zone. This enum cannot gain a variant, so these levels
    /// are counts that no cluster can meet. Code that knows no zones therefore refuses them.
    #[inline]
    pub fn counts_zones(self) -> bool {
        matches!(self, Level::LOCAL_ONE | Level::LOCAL_QUORUM | Level::EACH_QUORUM)
    }

    /// Returns the number of replicas required for a key with `replication` replicas. If the result
    /// exceeds `replication`, the request is rejected.
    #[inline]
    pub fn needed(self, replication: usize) -> usize {
        match self {
            Level::One => 1,
            Level::Two => 2,
            Level::Three => 3,
            Level::Quorum => replication / 2 + 1,
            Level::All => replication,
            Level::Count(n) => usize::from(n),
            // The write coordinator may count a hint instead of this replica.
            Level::Any => 1,
        }
    }
}
