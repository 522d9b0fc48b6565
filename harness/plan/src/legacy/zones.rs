//! The released method that takes the settings of a cluster.

use hearsay_core::{Cluster, ClusterConfig, ConfigError};

use crate::Zones;

impl Zones {
    /// Returns Hearsay's own cluster in these zones.
    ///
    /// # Errors
    /// Returns an error if the configuration is invalid or does not fit the zones.
    #[inline]
    pub fn cluster(&self, config: &ClusterConfig) -> Result<Cluster, ConfigError> {
        Cluster::new(config.clone())?.with_zones(self.replication()?)?.with_near_neighbors(self.near_neighbors)
    }
}
